// The set of objects that a program holds: the managers' replicated state, and what muxes and agents know of it.
//
// Sorted arrays of pointers by key: lookup is O(log n), a put moves one page of pointers, iteration is in key order, which
// makes snapshots deterministic. Objects are immutable once put; a put replaces.
// Threads: one owner. Pointers given out stay valid until the object is replaced or removed.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "common/base/error.h"
#include "common/base/paged_array.h"
#include "common/model/objects/object.h"

// A mark with its key.
struct store_mark {
	struct object_key key;
	struct mark_info info;
};

struct store_epoch;

struct store {
	bool has_cluster;
	struct cluster_info cluster;
	bool has_settings;
	struct cluster_settings settings; // the defaults while there are none
	bool has_keys;
	struct cluster_keys keys; // all 0 while there are none
	uint64_t version; // of the state as a whole: that of the last applied change
	uint32_t
		schema; // of the managers' state: by which rules they judge it (common/model/schema.h); muxes and agents do not know
	struct paged_array vips; // struct vip_config *
	struct paged_array muxes; // struct node_info *
	struct paged_array hosts; // struct node_info *
	struct paged_array dips; // struct dip_info *: those that are attached
	struct paged_array stopped; // and the addresses of stopped VMs, which muxes and agents are not sent
	struct paged_array histories; // struct vip_history *
	struct paged_array drains; // struct store_mark *, as the following ones
	struct paged_array unhealthy;
	struct paged_array gone_hosts;
	struct paged_array mux_drains;
	struct paged_array diverted_vips;
	struct paged_array blackholed_vips;
	struct paged_array bindings;
	struct paged_array managers; // struct manager_info *
	struct paged_array groups; // struct security_group *
	struct paged_array policies; // struct dip_policy *
	struct paged_array freed_policies; // struct freed_policy *
	struct paged_array former_dips; // struct former_dip *
	struct paged_array networks; // struct network *
	struct paged_array block_rests; // struct block_rest *
	struct paged_array locator_rests; // struct locator_rest *
	struct paged_array grants; // struct grant *
	struct paged_array standings; // struct standing *
	struct paged_array quotas; // struct quota *
	struct paged_array pools; // struct pool *
	struct paged_array rests; // struct pool_rest *
	struct paged_array tokens; // struct token *
	struct paged_array joins; // struct join *
	struct paged_array access; // struct access_token *
	struct paged_array gateways; // struct http_gateway *
	// Set while the store is empty: it keeps only the first DIP_BRIEF_BYTES of each DIP, and readers must not look beyond them.
	// Changes that it gives out have 0 in the rest.
	bool has_brief_dips;
	bool is_view; // see store_freeze
	struct store_epoch *epoch; // keeps the objects that views still read; NULL: there is no view
};

void store_init(struct store *s);
void store_fini(struct store *s); // leaves an empty store

// Makes a view: a read-only store that keeps today's objects while `s` changes or ends. Any thread may read it. The thread that owns `s`
// ends it with store_fini. It costs a pointer for each object, and keeps the objects that are replaced meanwhile. ERR_NO_MEMORY.
NODISCARD int store_freeze(const struct store *s, struct store *ret_view);

static inline const void *store_at(const struct paged_array *objects, uint32_t i)
{
	return paged_array_at(objects, i);
}

// The objects of a kind of which there are many; of DIPs, the attached ones.
const struct paged_array *store_objects(const struct store *s, enum object_kind kind);

// The index of the first object of this array whose key is not below `key`.
uint32_t store_seek(const struct paged_array *objects, const struct object_key *key);

// Applies one change: puts a copy of the object, or removes it (removing what is absent is fine). The VIP of *c changes
// its owner and c->vip becomes NULL (a history likewise). ERR_NO_MEMORY: nothing was changed.
NODISCARD int store_apply(struct store *s, struct change *c);

// Applies a whole update to `version`: all changes to what is there, or, for a snapshot, in place of it. What the changes own
// moves into the store. ERR_NO_MEMORY: a snapshot leaves the store as it was; a delta may be half applied, and the store is
// good for a snapshot only.
NODISCARD int store_apply_update(struct store *s, struct change_list *changes, bool is_snapshot, uint64_t version);

// The object of any key; of a mark, its struct store_mark. NULL: there is none.
const void *store_lookup(const struct store *s, const struct object_key *key);

const struct vip_config *store_lookup_vip(const struct store *s, const struct ip_addr *vip);
// The same, or the VIP whose prefix contains the address.
const struct vip_config *store_match_vip(const struct store *s, const struct ip_addr *addr);
// The host that has this outside address; NULL: none.
const struct node_info *store_find_outside(const struct store *s, const struct ip_addr *addr);
const struct node_info *store_lookup_mux(const struct store *s, const char *name);
const struct node_info *store_lookup_host(const struct store *s, const char *name);
const struct dip_info *store_lookup_dip(const struct store *s, const struct ip_addr *dip); // if it is attached
const struct dip_info *store_lookup_address(const struct store *s, const struct ip_addr *dip); // attached or stopped

// The tenant of the VIP, group or network that has this address or id; NULL: there is none.
const char *store_document_tenant(const struct store *s, const struct ip_addr *id);

// The DIP's tenant; "": it has none.
const char *store_owner(const struct store *s, const struct ip_addr *dip);

// Does the change make a shared address (dip_sharing.h), claim one, or name one in any other way?
bool store_concerns_sharing(const struct store *s, const struct change *c);

// Has the DIP passed to an owner whose VMs this VIP may not use?
bool store_is_disowned(const struct store *s, const struct ip_addr *vip, const struct ip_addr *dip);

// The DIP as this VIP sees it. NULL: it is not attached, or disowned.
const struct dip_info *store_lookup_member(const struct store *s, const struct ip_addr *vip, const struct ip_addr *dip);

// The i-th binding of the VIP, from 0; NULL after the last.
const struct store_mark *store_binding_of(const struct store *s, const struct ip_addr *vip, uint32_t i);

// Gives a DIP that says no MAC the one of its VM, if the VM has one at the same interface already, by this DIP or that of the other family.
void store_complete_mac(const struct store *s, struct dip_info *dip);
const struct vip_history *store_lookup_history(const struct store *s, const struct ip_addr *vip);
const struct manager_info *store_lookup_manager(const struct store *s, uint64_t id);
const struct security_group *store_lookup_group(const struct store *s, const struct ip_addr *id);
const struct network *store_lookup_network(const struct store *s, const struct ip_addr *id);
const struct dip_policy *store_lookup_policy(const struct store *s, const struct ip_addr *dip);
const struct pool *store_lookup_pool(const struct store *s, const char *name);
const struct pool_rest *store_lookup_rest(const struct store *s, const struct ip_addr *addr);
const struct grant *store_lookup_grant(const struct store *s, const struct identity *who);
const struct standing *store_lookup_standing(const struct store *s, const struct identity *who);
const struct quota *store_lookup_quota(const struct store *s, const char *tenant);

// Do hosts speak for their own VMs only, and does each have a key of its own?
static inline bool store_enforces_ownership(const struct store *s)
{
	return s->settings.ownership == OWNERSHIP_DEFAULT ? s->cluster.began_owned
	                                                  : s->settings.ownership != OWNERSHIP_OPEN;
}

// Which flow hash would hold for IPv6 with this enum hash6_setting (common/model/flow_hash.h)?
static inline bool store_would_key_hash6(const struct store *s, uint8_t setting)
{
	return setting == HASH6_DEFAULT ? s->cluster.began_owned : setting == HASH6_KEYED;
}

static inline bool store_has_keyed_hash6(const struct store *s)
{
	return store_would_key_hash6(s, s->settings.ip6_hash);
}

// What a setting of the walls (enum wall_setting) means in this cluster.
static inline bool store_wall_is_closed(const struct store *s, uint8_t setting)
{
	return setting == WALL_DEFAULT ? s->cluster.began_closed : setting != WALL_OPEN;
}

// Resolves walls.link_local or walls.other_addresses, which are open by default below SCHEMA_EXPLICIT.
static inline bool store_new_wall_is_closed(const struct store *s, uint8_t setting)
{
	return setting == WALL_DEFAULT ? s->cluster.began_fully_closed : setting != WALL_OPEN;
}

// Is the DIP drained of this VIP, alone or with all others? NULL: it is not.
const struct store_mark *store_lookup_drain(const struct store *s, const struct ip_addr *dip,
                                            const struct ip_addr *vip);

// Does the probe of this endpoint fail at the DIP? NULL: it does not, as far as is known.
struct endpoint;
const struct store_mark *store_lookup_unhealthy(const struct store *s, const struct ip_addr *dip,
                                                const struct ip_addr *vip, const struct endpoint *e);

// Likewise for one of the endpoint's own backends, which may be an instance.
const struct store_mark *store_lookup_backend_health(const struct store *s, const struct ip_addr *vip,
                                                     const struct endpoint *e, const struct endpoint_dip *d);

// Do the DIP's security groups keep all clients from this endpoint? One open port of a range is enough to say no, and so is a group that the
// store lacks.
bool store_groups_block(const struct store *s, const struct endpoint *e, const struct endpoint_dip *d);

// Is the port of the DIP's VM closed on its host? NULL: it is not, as far as is known.
const struct store_mark *store_lookup_closed_port(const struct store *s, const struct ip_addr *dip);

static inline bool store_host_is_revoked(const struct store *s, const char *name)
{
	const struct node_info *host = store_lookup_host(s, name);
	return host != NULL && host->is_revoked;
}

// Is the host on which the DIP is attached gone, or do muxes not reach the host that its route leads to?
// NULL: neither, or the DIP is not attached.
const struct store_mark *store_lookup_gone_host(const struct store *s, const struct ip_addr *dip);

// Is the VIP diverted, or black-holed: by an operator, or else by the leader? NULL: it is not.
const struct store_mark *store_lookup_vip_mark(const struct store *s, enum object_kind kind, const struct ip_addr *vip);

// The mark with exactly this key. NULL: there is none.
const struct store_mark *store_lookup_mark(const struct store *s, const struct object_key *key);

// Of an OBJECT_HOST_GONE, or NULL.
bool store_mark_is_awaited(const struct store_mark *gone);

// The drain that the DIP has because its host is drained or evacuated; NULL: none.
const struct store_mark *store_lookup_evacuation(const struct store *s, const struct ip_addr *dip);

static inline const struct vip_history *store_history(const struct store *s, uint32_t i)
{
	return store_at(&s->histories, i);
}

// Of one of the arrays of marks.
static inline const struct store_mark *store_mark_at(const struct paged_array *marks, uint32_t i)
{
	return store_at(marks, i);
}

static inline const struct vip_config *store_vip(const struct store *s, uint32_t i)
{
	return store_at(&s->vips, i);
}

// Do muxes answer ARP or ND for the VIP? A whole prefix always uses BGP, and a direct VIP is left to its host.
bool store_is_on_segment(const struct store *s, const struct vip_config *vip);

// Does BGP announce it? A pool's advertisements can make both of these true, or neither.
bool store_is_routed(const struct store *s, const struct vip_config *vip);

static inline const struct node_info *store_mux(const struct store *s, uint32_t i)
{
	return store_at(&s->muxes, i);
}

static inline const struct node_info *store_host(const struct store *s, uint32_t i)
{
	return store_at(&s->hosts, i);
}

static inline const struct manager_info *store_manager(const struct store *s, uint32_t i)
{
	return store_at(&s->managers, i);
}

static inline const struct dip_info *store_dip(const struct store *s, uint32_t i)
{
	return store_at(&s->dips, i);
}

// All addresses: the attached ones, then those of stopped VMs.
static inline uint32_t store_n_addresses(const struct store *s)
{
	return s->dips.n + s->stopped.n;
}

static inline const struct dip_info *store_address(const struct store *s, uint32_t i)
{
	return i < s->dips.n ? store_at(&s->dips, i) : store_at(&s->stopped, i - s->dips.n);
}

static inline const struct security_group *store_group(const struct store *s, uint32_t i)
{
	return store_at(&s->groups, i);
}

static inline const struct dip_policy *store_policy(const struct store *s, uint32_t i)
{
	return store_at(&s->policies, i);
}

// The object of this key as a change: a put of a copy, or a delete when there is none. ERR_NO_MEMORY.
NODISCARD int store_get_change(const struct store *s, const struct object_key *key, struct change *ret_change);

// A position among all objects, in the order of store_get_all. All 0 is the start.
struct store_cursor {
	uint32_t array;
	uint32_t index;
};

// Gives the next object as a put, and false after the last. The change borrows what it points to: do not finish or alter it.
bool store_walk(const struct store *s, struct store_cursor *cursor, struct change *ret_borrowed);

// What the store copies of an object of this kind; 0 for those that changes own.
size_t store_object_bytes(const struct store *s, enum object_kind kind);

// How many objects store_walk gives before the one of this key; UINT32_MAX: there is none.
uint32_t store_rank(const struct store *s, const struct object_key *key);

// Has the store the very object that this change puts? Never of a deletion, a mark, or a kind of which there is one.
bool store_holds(const struct store *s, const struct change *c);

// All objects, as puts (cluster, settings, keys, VIPs, muxes, hosts, DIPs, histories,
// marks by kind, managers, groups, policies, grants, standings, quotas). ERR_NO_MEMORY leaves ret_list empty.
NODISCARD int store_get_all(const struct store *s, struct change_list *ret_list);

bool store_equal(const struct store *a, const struct store *b);
