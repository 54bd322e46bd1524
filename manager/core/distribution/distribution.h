// What one subscriber is told, and when: the state filtered to what it needs, as snapshots and deltas with versions.
//
//   a mux gets     the cluster, its settings and keys, all VIPs and their histories, all muxes, all hosts (they send pins), the DIPs that
//                  have a `via`, all leases
//   an agent gets  the objects of the topics that its host follows (audiences.h), and the leases of its DIPs. A DIP counts as attached on
//                  each host that has a part in its move
//
// A mux is due at every version, an agent only at those that concern its host.
//
// Where hosts have keys of their own, an agent gets its own one, and a mux gets all DIPs, to know for which a host speaks.
// Of the objects of trust, agents get the standings of managers. Muxes get all, so that a restore finds them there.
//
// Drains go to nobody: the present generations say what they come to. To nodes, a stopped VM's DIP is detached, and to agents a disowned
// DIP is not in its VIP.
//
// An update leads from one version to another; the subscriber acknowledges it when it has taken effect. At most one is
// under way to a subscriber, and what changes meanwhile goes together into the next: so a slow one costs no memory here.
// A delta may say "deleted" also of objects that the subscriber never had, which costs it nothing.
//
// Leases have a version of their own. A mux gets them at once. An agent gets them only up to the lease floor, the version that
// every live mux has acknowledged, so that a reply never meets a mux that does not know the lease:
//
//   on subscribing   all leases of its DIPs, as soon as the floor has come to what was there when it subscribed; until then the
//                    updates have no word of leases, and the agent keeps those that it has from the leader before.
//                    Nothing if its digest shows that it has them
//   later            what has changed, when distribution_note_leases says that something of its own has
//   a DIP attached   a renewal: all leases of that DIP, at the floor as when subscribing. While it was not attached, its leases were nobody's.
//                    For more than RENEWED_DIPS_MAX at once, all leases of the host
//   behind the ring  all leases again
//
// Threads: as the state. Pure: the caller sends.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "manager/core/state/cluster_state.h"

enum audience { AUDIENCE_MUX, AUDIENCE_AGENT };

#define RENEWED_DIPS_MAX 8
#define LEASE_FLOOR_NONE UINT64_MAX // what muxes get, and agents when there is no mux to wait for

struct distribution {
	enum audience audience;
	char node[NAME_BYTES]; // of the mux or host
	bool has_all_dips; // a mux was sent a snapshot with them
	bool has_base; // false: the subscriber holds nothing that a delta can build on
	bool is_greeted; // a first update was sent, which also tells it that it is subscribed
	bool is_in_flight; // sent_version and sent_lease_version are not acknowledged yet
	uint64_t sent_version; // what it holds, or will when the update under way has arrived
	uint64_t acked_version; // what it says that it holds
	// The caller sets these four:
	uint64_t asked_version; // an agent is due until it was sent this version, concerned or not
	bool is_resting; // changed objects do not make an agent due, so that the caller can gather them
	bool streams_snapshots; // a mux's snapshot comes without changes: the caller walks the store
	bool defers_changes; // a mux's delta comes with its keys alone: the caller uses distribution_copy_changes
	bool has_lease_base; // false: all leases are to be sent
	bool has_lease_updates; // an agent's: something of its own has changed
	uint64_t lease_base; // nothing of its own changed between sent_lease_version and this version
	uint64_t lease_updates_version; // up to which it has news
	uint64_t first_lease_version; // an agent gets no leases before the floor has come to this
	uint64_t sent_lease_version; // what it holds, or will; before leases were sent, what it says that it holds
	uint64_t acked_lease_version;
	uint32_t n_renewed;
	struct ip_addr renewed[RENEWED_DIPS_MAX]; // DIPs whose leases are all to be sent
};

struct distribution_update {
	uint64_t from_version; // 0: a snapshot
	uint64_t to_version;
	struct touched_list keys; // of a mux's delta
	struct change_list changes;
	uint64_t lease_version; // the leases are then those of this version
	bool replaces_leases; // `leases` are all that it holds then; else they are what changed, in this order
	struct lease_list leases; // those that have ended say so
};

void distribution_update_fini(struct distribution_update *u);

// What the subscriber says that it holds: versions of the state of a cluster. Other clusters, and versions that this state
// has not come to, count as nothing.
void distribution_init(struct distribution *d, enum audience audience, const char *node, uint64_t cluster_id,
                       uint64_t have_version, uint64_t have_lease_version, const struct cluster_state *s);

// After distribution_init: an agent says which leases it holds (lease_digest; 0: it does not say).
void distribution_take_digest(struct distribution *d, const struct cluster_state *s, uint64_t digest);

// Leases of DIPs on the agent's host have changed after the one lease version and up to the other, which is the floor now. To be
// said at each step of the floor that holds such a change, with the floor as it was before and as it is.
void distribution_note_leases(struct distribution *d, uint64_t after_version, uint64_t to_version);

// Does an agent wait for the floor to come to first_lease_version? Nothing else will say that it has become due: whoever raises
// the floor asks these agents.
static inline bool distribution_awaits_floor(const struct distribution *d)
{
	return d->audience == AUDIENCE_AGENT && (!d->has_lease_base || d->n_renewed > 0);
}

// Is there something to send now?
bool distribution_is_due(const struct distribution *d, const struct cluster_state *s, uint64_t lease_floor);

// Returns the number of changes of objects and leases that a mux was not sent yet, as far as the state remembers them.
uint64_t distribution_count_missed(const struct distribution *d, const struct cluster_state *s);

// The last version up to which the subscriber has acknowledged all that concerns it.
uint64_t distribution_version(const struct distribution *d, const struct cluster_state *s);

// Is this stored object in a mux's snapshot? Both functions read only `d` and the store, which may be a view.
bool distribution_mux_holds(const struct distribution *d, const struct store *store, const struct object_key *key);

// Makes a change what this subscriber gets. After ERR_NO_MEMORY the change is freed.
NODISCARD int distribution_personalise(const struct distribution *d, const struct store *store, struct change *c);

// The next update, when one is due; it counts as sent. What it holds is the caller's. ERR_NO_MEMORY: nothing has happened.
NODISCARD int distribution_take_update(struct distribution *d, const struct cluster_state *s, uint64_t lease_floor,
                                       struct distribution_update *ret_update);

// Appends the changes of at most `n` keys of a mux's delta to u->changes, from the key at `first` on. The state must not
// have changed since distribution_take_update. Returns ERR_NO_MEMORY if out of memory.
NODISCARD int distribution_copy_changes(const struct distribution *d, const struct store *store, uint32_t first,
                                        uint32_t n, struct distribution_update *u);

// ERR_INVALID: it acknowledges what was not sent; the subscription is of no use any more.
NODISCARD int distribution_on_ack(struct distribution *d, uint64_t version, uint64_t lease_version, struct error *err);
