// The state that the files of this folder share.
//
// A group waits in at most one stage. It is settled while it waits in none, and only then are its Services written.
//
//   fact, retry --> DIRTY --plan--> a stage of commands, or LOOKUP --> SENT --answer--> DIRTY
//                     `--nothing to send--> settled --> check --> writes
#pragma once

#include <string.h>

#include "common/base/memory.h"
#include "common/model/objects/announce_gap.h"
#include "manager/core/index/object_index.h"
#include "manager/clients/kubernetes/core/sync/sync.h"
#include "manager/clients/kubernetes/core/sync/waiting.h"

#define SYNC_BATCH_VIPS 128

// Earlier stages go first.
enum sync_stage {
	STAGE_DIRTY, // by a fact about this group
	STAGE_DIRTY_BULK, // by a list, a Node or a retry
	STAGE_UPDATE,
	STAGE_LOOKUP,
	STAGE_KEEP, // before STAGE_PLACE, so that a pool does not give these addresses to others
	STAGE_PLACE, // creations, moves and deletions
	STAGE_UPDATE_BULK,
	STAGE_RETRY,
	STAGE_SENT,
	SYNC_STAGES,
};

// The changes that a VIP may need, in the order in which they are tried.
enum sync_attempt {
	ATTEMPT_KEEP, // get the address that a member's status has
	ATTEMPT_RETURN, // get the address that a member had before an uninstallation
	ATTEMPT_BACKENDS, // change only the DIPs, because the whole document was refused
	ATTEMPT_PUT,
	ATTEMPT_MOVE, // to the requested address or pool
	ATTEMPT_SWAP, // the same together with other VIPs, because they wait for each other
	ATTEMPT_DELETE,
	SYNC_ATTEMPTS,
};

struct sync_refusal {
	struct vip_config *vip;
	bool is_due; // the same document may be tried again
	char text[ERROR_TEXT_BYTES];
};

enum sync_serving { SERVING_UNKNOWN, SERVING_WANTED, SERVING_ASKED, SERVING_NO, SERVING_YES };

// One family of a group.
struct sync_slot {
	struct vip_config *vip; // as the managers have it; NULL: none
	struct ip_addr last_addr; // of the present or last VIP
	struct ip_addr deleted_addr; // of the last VIP that we deleted
	bool was_deleted_again; // the one before it had the same address
	struct vip_config *blocked_move; // from the last plan that settled; NULL: none
	struct sync_link blocked; // while it has one
	uint32_t list; // the last one that had the VIP
	enum sync_serving serving;
	const char *unserved_why;
	enum announce_gap gap; // with SERVING_NO and SERVING_YES
	const struct fault_row *fault; // with SERVING_YES, as in struct kube_checked_vip
	bool was_missed; // by the last review, or that found another gap or fault
	struct sync_refusal *refusals[SYNC_ATTEMPTS];
	struct kube_pool_set full; // the pools that have had no address for a new VIP since the last retry
};

struct sync_group {
	char name[VIP_NAME_BYTES];
	struct sync_slot slots[KUBE_FAMILIES];
	struct sync_queue members; // also those that only wait to lose the finalizer
	struct sync_link stage;
	struct sync_link check;
	struct sync_timer retry;
	uint32_t n_retries;
	uint64_t lookup; // the last one that asked for it
	bool is_fresh; // it has neither settled nor been changed since then
	bool is_unsure; // it needs a lookup
	bool is_suspect; // because a list disagreed
	bool is_urgent;
	bool is_refused;
	const struct sync_refusal *stuck; // while it is settled: why its VIPs may still serve former members
};

struct sync_alarm {
	const char *reason; // a literal; NULL: there is no alarm
	struct ip_addr node; // all 0: it concerns none
	char text[KUBE_PROBLEM_BYTES];
};

// A time of 0 means that its state does not hold.
struct sync_health {
	struct sync_alarm alarm; // for the condition
	struct mono_time differs_since; // the managers' facts give another reason
	struct mono_time outdated_since; // they give another node or cause
	struct mono_time up_since; // each port has a healthy node
	struct mono_time start_ends;
	uint64_t n_excused; // connections that failed until then
	bool have_probes_passed;
	bool was_diagnosed;
};

// A Service's name. It exists while it has a Service, a slice or a write.
struct sync_entry {
	char namespace[NAME_BYTES];
	char name[NAME_BYTES];
	const struct kube_service *service;
	const struct kube_slice **slices;
	uint32_t n_slices;
	uint32_t slices_capacity;
	struct sync_group *group; // NULL: the Service is none of our business
	struct sync_link member;
	bool is_wanted;
	uint64_t port_edit; // as in kube_member
	struct sync_link unwritten;
	struct sync_timer pause; // of writes
	struct sync_timer notice; // of an Event, while the Service has neither a class nor an address
	struct sync_timer
		proxy_delay; // runs while kube-proxy may lack the rules for a new Service, or for its first address
	bool is_delay_new; // that timer waits for the next step, which knows the time
	uint32_t n_writes; // since the status was last right
	bool is_being_written;
	bool has_changed; // since the last write began
	struct sync_health health;
	struct ip_addr unconfirmed[KUBE_FAMILIES]; // by a write whose result the watch has not brought
};

struct sync_source {
	struct paged_array objects; // by namespace and name; empty for the managers
	uint32_t list; // counts them
	bool is_listing;
	bool is_complete;
};

struct sync_sent {
	struct kube_sync_request request;
	enum sync_stage stage;
	struct ip_addr names[SYNC_BATCH_VIPS];
	size_t n_bytes;
	uint32_t n_items;
	struct sync_item {
		struct sync_group *group;
		enum sync_attempt attempt;
		struct vip_config *vip; // owned
	} items[SYNC_BATCH_VIPS];
};

struct kube_sync {
	struct kube_sync_config config;
	struct mono_time now;
	bool is_leader;
	bool awaits_finalize; // as in struct kube_group, like the next one
	bool lacks_affinity_timeouts;
	bool does_outage_concern_all;
	bool is_broken; // an allocation failed
	bool is_first_pass; // over the groups, after a list
	struct sync_source sources[KUBE_SOURCES];
	struct mono_time list_due;
	struct mono_time late_until; // an unanswered command may still take effect
	uint64_t version; // the managers' latest

	struct paged_array entries; // by namespace and name
	struct paged_array groups; // by name
	struct object_index holders; // groups by the addresses of their VIPs
	struct object_index claims; // entries by the addresses in their status
	struct object_index requests; // entries by the addresses that they request
	struct sync_queue blocked; // slots
	struct kube_dip *dips;
	uint32_t n_dips;
	struct change_list pool_list;
	struct pool **pools; // those of that list
	uint32_t n_pools;
	struct kube_pool_set full[KUBE_FAMILIES]; // by the refusals in the present run of requests
	struct kube_node_set *nodes;
	bool are_nodes_stale;
	uint32_t n_unknown_nodes;
	uint64_t n_port_edits;

	struct sync_queue stages[SYNC_STAGES];
	uint32_t batch_limits[SYNC_STAGES];
	struct sync_timers retries;
	struct sync_sent sent;
	uint64_t n_lookups;
	uint32_t n_updates; // requests of STAGE_UPDATE in a row
	uint32_t n_unanswered; // requests and lists in a row
	struct mono_time requests_due;

	struct sync_queue unchecked;
	struct kube_check check; // under way if it has VIPs
	bool wants_review;
	struct mono_time review_due;
	uint32_t review_idx; // of the next group

	struct kube_problems outage; // at most one
	struct sync_queue unwritten;
	struct sync_queue writes;
	struct sync_timers pauses;
	struct sync_timers notices;
	struct sync_timers proxy_delays;
	struct kube_sync_stats counters;
};

// Marks the state as broken if an allocation has failed. Returns `is_allocated`.
static inline bool sync_has_memory(struct kube_sync *s, bool is_allocated)
{
	s->is_broken |= !is_allocated;
	return is_allocated;
}

static inline bool sync_is_active(const struct kube_sync *s)
{
	for (enum kube_source i = 0; i < KUBE_SOURCES; i++)
		if (!s->sources[i].is_complete)
			return false;
	return s->is_leader && !s->is_broken;
}

static inline bool sync_may_act(const struct kube_sync *s)
{
	return sync_is_active(s) && !s->are_nodes_stale && !s->is_first_pass;
}

static inline bool sync_group_is_settled(const struct sync_group *g)
{
	return g->stage.queue == nullptr;
}

static inline bool sync_group_has_vip(const struct sync_group *g)
{
	return g->slots[KUBE_IPV4].vip != nullptr || g->slots[KUBE_IPV6].vip != nullptr;
}

static inline struct sync_entry *sync_member(struct sync_link *l)
{
	return SYNC_OWNER(l, struct sync_entry, member);
}

// ---- objects.c ----

// Removes the source's objects that its latest list did not have.
void sync_objects_sweep(struct kube_sync *s, enum kube_source source);
// Decides again for each Service whether it is wanted, and which group it belongs to.
void sync_objects_regroup(struct kube_sync *s);
// Rebuilds the node set from the Nodes and DIPs, and wakes all groups if it has changed.
void sync_objects_index_nodes(struct kube_sync *s);
void sync_objects_fini(struct kube_sync *s);
void sync_entry_drop_if_unused(struct kube_sync *s, struct sync_entry *e);

// ---- groups.c ----

struct sync_group *sync_group_lookup(const struct kube_sync *s, const char *name);
// Returns the index of the first group whose name does not sort before `name`.
uint32_t sync_group_seek(const struct kube_sync *s, const char *name);
// Returns the group of this name, and creates it if necessary. Returns NULL if out of memory.
struct sync_group *sync_group_insert(struct kube_sync *s, const char *name);
// Returns true if any member of the group is a Service that this controller should serve.
bool sync_group_is_wanted(const struct sync_group *g);
void sync_group_remove(struct kube_sync *s, struct sync_group *g);
// Marks a settled group as dirty, so that it is planned again. `is_urgent` puts it before the bulk work. `g` may be
// NULL.
void sync_group_wake(struct kube_sync *s, struct sync_group *g, bool is_urgent);
// Marks the group as needing a lookup of its VIPs at the managers. `g` may be NULL.
void sync_group_need_lookup(struct kube_sync *s, struct sync_group *g);
// Makes the group's refused changes and failed checks due again, and wakes the group.
void sync_group_retry(struct kube_sync *s, struct sync_group *g);
void sync_groups_wake(struct kube_sync *s);
// Handles each known VIP that the managers' latest list did not have.
void sync_groups_sweep(struct kube_sync *s);
// Wakes the group that holds the address, and the groups of all Services that claim or request it.
void sync_address_wake(struct kube_sync *s, const struct ip_addr *addr);
void sync_slot_forget_refusal(struct sync_slot *slot, enum sync_attempt attempt);
void sync_slot_forget_refusals(struct sync_slot *slot);

// Records the group's VIP of this family as the managers have it, or NULL for none, and takes ownership of `vip`.
// Returns true if that is a change.
bool sync_group_set_vip(struct kube_sync *s, struct sync_group *g, enum kube_family f, struct vip_config *vip);

// ---- sharing.c ----

// Chooses the group's name for a Service with an optional share key: an existing group that it can join, or a new name.
void sync_sharing_name(const struct kube_sync *s, const struct sync_entry *e, char ret_name[VIP_NAME_BYTES]);

// ---- swaps.c ----

// Notes a move that waits for an address, so that the slot may swap with a VIP that has it. NULL clears the move.
void sync_set_blocked_move(struct kube_sync *s, struct sync_slot *slot, const struct vip_config *moved);

// ---- checks.c ----

// Queues a check that the group's VIP of this family is served, unless that is known or already requested.
void sync_check_want(struct kube_sync *s, struct sync_group *g, enum kube_family f);

// ---- requests.c ----

struct sync_plan;

// Moves the group to the stage of its next request. Returns false if it needs no request.
bool sync_requests_stage(struct kube_sync *s, struct sync_group *g, const struct sync_plan *plan);
void sync_requests_clear(struct sync_sent *sent);

// ---- writes.c ----

// A write that follows so many without effect waits for its backoff, even if the Service changes.
#define SYNC_PROMPT_WRITES 4

// Queues the writes that follow from a group's settling.
void sync_writes_queue(struct kube_sync *s, struct sync_group *g, const struct sync_plan *plan);
void sync_writes_fini(struct kube_sync *s);

// Starts or stops the timer for the Event of a Service that waits for a load balancer without a class. Call it after
// each change of the entry.
void sync_notice_update(struct kube_sync *s, struct sync_entry *e);
// Queues the Events that are due for Services that wait for a load balancer without a class.
void sync_notices_step(struct kube_sync *s);
