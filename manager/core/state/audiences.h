// Which hosts each change concerns. Every replica derives this while it applies commands, so a new leader knows what each agent has missed.
//
//   topic           its objects                                           who follows it
//   CLUSTER         cluster, settings, keys, muxes, managers, standings   all
//   UNCOVERED       hosts and `via` DIPs outside the prefixes (covered.h) all
//   COVERED_HOSTS   the other hosts                                       agents from before SCHEMA_SCALE
//   ADDRESSES4, 6   the bare addresses of DIPs outside snat.never         hosts that translate for a DIP of that family
//   FASTPATH_VMS    whole VIPs that may use Fastpath, and their vias      hosts that have one
//   HOST            the DIPs that involve the host, and their policies    that host
//   NODE            the host's own object                                 that host, and its peers in moves
//   TENANT          its groups, policies and networks                     hosts of its DIPs, and of its VIPs with access lists
//   VIP             it, its history, and the vias of its servers          hosts of the DIPs that it holds or held, unless disowned
//
// Prefixes cover nothing before SCHEMA_SCALE, since a leader of an earlier version would send other objects.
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

// Derives everything anew from the store and its indexes. s->audiences may be all 0. ERR_NO_MEMORY.
NODISCARD int audiences_build(struct cluster_state *s);
void audiences_fini(struct audiences *a);

// The store has jumped to this version: every agent with an earlier one needs a snapshot.
void audiences_skip_to(struct audiences *a, uint64_t version);

// A command: begin, a note before each write to the store, commit if it has made a version, and end in any case.
// ERR_NO_MEMORY: the state is of no use any more.
void audiences_begin(struct audiences *a);
NODISCARD int audiences_note(struct cluster_state *s, const struct change *c);
NODISCARD int audiences_commit(struct cluster_state *s, const struct touched_list *touched);
void audiences_end(struct audiences *a);

// The DIP, if hosts that translate must know its address unless snat.never holds it. From SCHEMA_STAYS on that includes
// those of stopped VMs, so that a start or stop is no news to these hosts.
const struct dip_info *audiences_lookup_address(const struct store *store, const struct ip_addr *addr);

// The prefix of snat.never or networks.prefixes that holds the DIP, so that hosts need not know its address; or NULL.
const struct ip_prefix *audiences_find_cover(const struct cluster_settings *settings, const struct ip_addr *dip);

// The next DIP of the family without such a prefix, from *i on; NULL after the last. One search skips a whole prefix.
const struct dip_info *audiences_next_address(const struct store *store, const struct cluster_settings *settings,
                                              bool is_ip6, uint32_t *i);

// How many hosts get such DIPs, in the family with the most.
uint32_t audiences_count_address_followers(const struct cluster_state *s);

// Has the topic, which is a VIP's or NULL, this DIP among its vias?
bool audiences_has_via(const struct topic *vip, const struct ip_addr *dip);

static inline struct topic *audiences_addresses(const struct audiences *a, const struct ip_addr *dip)
{
	return a->single[ip_addr_is_v4(dip) ? TOPIC_ADDRESSES4 : TOPIC_ADDRESSES6];
}

static inline bool audiences_have_fastpath(const struct cluster_settings *settings)
{
	return settings->fastpath_is_on && settings->n_fastpath > 0;
}

// A node must not take a manager whose certificate was revoked for a leader.
static inline bool audiences_is_manager_standing(const struct object_key *key)
{
	return key->kind == OBJECT_STANDING && identity_id_role(&key->addr) == IDENTITY_MANAGER;
}
