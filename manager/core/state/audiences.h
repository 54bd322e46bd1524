// Which hosts each change concerns. Every replica derives this while it applies commands, so a new leader knows what each agent has missed.
//
//   topic           its objects                                           who follows it
//   CLUSTER         cluster, settings, keys, muxes, managers, and the     all
//                   revocation statuses of managers
//   UNCOVERED       hosts and `via` DIPs outside the prefixes (covered.h) all
//   ADDRESSES4, 6   the bare addresses of DIPs outside snat.never         hosts that translate for a DIP of that family
//   FASTPATH_VMS    whole VIPs that may use Fastpath, and their vias      hosts that have one
//   HOST            the DIPs that involve the host, and their policies    that host
//   NODE            the host's own object                                 that host, and its peers in moves
//   TENANT          its groups, policies and networks                     hosts of its DIPs, and of its VIPs with access lists
//   VIP             it, its history, and the vias of its servers          hosts of the DIPs that it holds or held, unless disowned
//
// Not replicated: after a restore the record begins at that version, and an agent with an older one gets a snapshot.
// Threads: as the state. Cost of a command: the DIPs of the hosts and VIPs that it touches, however many hosts follow a topic.
#pragma once

#include "manager/core/state/topics.h"
#include "manager/core/index/addr_index.h"
#include "manager/core/state/change_log.h"
#include "manager/core/state/name_table.h"

struct cluster_state;
struct store;

enum audiences_set { SET_VIAS, SET_UNCOVERED_VIAS, SET_FASTPATH_VMS }; // the keys of `sets`

struct audiences_note {
	struct topic *topic;
	struct object_key key;
};

struct audiences {
	struct topics topics;
	struct topic *single[TOPICS_SINGLE];
	struct addr_index sets;
	struct name_table uncovered_hosts;
	// As of the last version:
	struct cluster_settings settings;
	uint32_t schema;
	bool has_policies;
	// Of the command that is being applied:
	bool is_open;
	uint32_t n_notes;
	uint32_t capacity;
	struct audiences_note *notes;
	struct topic *stale;
};

// Rebuilds s->audiences, which may be all 0, from the store and its indexes. Returns ERR_NO_MEMORY if out of memory.
NODISCARD int audiences_build(struct cluster_state *s);
void audiences_fini(struct audiences *a);

// Records that the store has jumped to this version, so that every agent with an earlier one gets a snapshot.
void audiences_skip_to(struct audiences *a, uint64_t version);

// Starts tracking a command. Then call audiences_note before each write to the store, audiences_commit if the command
// has made a version, and audiences_end in any case.
void audiences_begin(struct audiences *a);
// Records the topics that a change concerns, before it is written to the store.
// Returns ERR_NO_MEMORY if out of memory, and the state is then unusable.
NODISCARD int audiences_note(struct cluster_state *s, const struct change *c);
// Publishes the command's changes to their topics at the store's new version, and updates the topics that hosts follow.
// Returns ERR_NO_MEMORY if out of memory, and the state is then unusable.
NODISCARD int audiences_commit(struct cluster_state *s, const struct touched_list *touched);
// Ends the tracking of a command, and frees its notes.
void audiences_end(struct audiences *a);

// Returns the prefix of snat.never or networks.prefixes that holds the DIP, or NULL if there is none. Hosts need not
// know the address of a DIP in such a prefix.
const struct ip_prefix *audiences_find_cover(const struct cluster_settings *settings, const struct ip_addr *dip);

// Returns the next DIP of this family, from index *i on, for which audiences_find_cover finds no prefix. Returns NULL
// after the last one. One search skips a whole prefix.
const struct dip_info *audiences_next_address(const struct store *store, const struct cluster_settings *settings,
                                              bool is_ip6, uint32_t *i);

// Returns how many hosts get the DIPs of audiences_next_address, in the family in which the most hosts do.
uint32_t audiences_count_address_followers(const struct cluster_state *s);

// Returns true if a VIP's topic has this DIP among its vias. The topic may be NULL.
bool audiences_has_via(const struct topic *vip, const struct ip_addr *dip);

// Returns the topic for the bare addresses of this DIP's family.
static inline struct topic *audiences_addresses(const struct audiences *a, const struct ip_addr *dip)
{
	return a->single[ip_addr_is_v4(dip) ? TOPIC_ADDRESSES4 : TOPIC_ADDRESSES6];
}

static inline bool audiences_have_fastpath(const struct cluster_settings *settings)
{
	return settings->fastpath_is_on && settings->n_fastpath > 0;
}

// Returns true if this is the key of a manager's revocation status. Nodes need these objects, because they must not
// accept a manager whose certificate was revoked as the leader.
static inline bool audiences_is_manager_standing(const struct object_key *key)
{
	return key->kind == OBJECT_STANDING && identity_id_role(&key->addr) == IDENTITY_MANAGER;
}
