// The managers' replicated state machine: what the cluster is configured to be, as a pure function of the commands that
// Raft has ordered. Every replica applies the same commands and comes to the same state, and to the same refusals.
//
//   a part of a transaction (staging.h) waits; with the commit all parts are one command
//   command: changes --rules_check_change--> refused (an error with the field, nothing changed)
//                    `----------------------> store, indexes, change log
//                     the rights of the author and the quotas of tenants are rules, too (manager/core/trust)
//            then    marks that are of nothing vanish, generations begin (generations.h); version + 1 if anything changed
//            then    events: what the changes came to, then those that the leader saw; they make no version
//            then    VIPs that are others than before get a version (vip_versions.h)
//            then    leases are brought in line with what changed (snat_state_reconcile)
//            then    operations on leases, each with its outcome; lease version + 1 if any lease changed
//
// A command without changes, operations and events is there for its time: what has been kept long enough is dropped
// (cluster_state_next_expire_ms says when there is something).
//
// Deterministic: no clock but the command's, no randomness, no iteration in the order of memory. The store, the
// leases, the events, the versions of VIPs and what is staged are the state; the indexes and the logs of changes are derived from it and from the commands since, and are in no snapshot.
// Threads: one owner. Cost of a command: O(log n) per change, plus the size of the lists that it holds, plus the SNAT DIPs of
// the VIPs that it touches.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "common/model/objects/command.h"
#include "common/model/schema_features.h"
#include "common/model/objects/store.h"
#include "manager/core/state/state_index.h"
#include "manager/core/snat/snat_outcome.h"
#include "manager/core/snat/snat_state.h"
#include "manager/core/state/audiences.h"
#include "manager/core/state/change_log.h"
#include "manager/core/state/endpoint_states.h"
#include "manager/core/state/events.h"
#include "manager/core/state/port_tracker.h"
#include "manager/core/state/staging.h"
#include "manager/core/state/vip_versions.h"

#define EXPIRIES_PER_COMMAND 500 // histories; the others wait for the next command

struct cluster_state {
	struct store
		store; // store.version counts the commands that changed something; store.schema is what managers may write
	struct state_index index; // derived
	struct addr_index doubted; // not replicated (dirty_vips.h)
	struct paged_array graded; // likewise
	struct endpoint_states endpoint_states; // derived
	struct change_log log; // for muxes
	struct audiences audiences; // for agents
	struct snat_state snat;
	struct name_table lease_digests; // derived (lease_digests.h)
	struct event_ring events;
	struct port_tracker ports; // only while a command is applied
	struct vip_versions versions;
	struct staged_list staged;
	uint64_t last_manager; // the highest number that a manager ever had
	uint32_t n_using[N_FEATURES]; // derived: documents that use a feature which muxes and agents must know
	uint32_t n_open_vms; // derived: by nic_rules_count_open
	uint32_t n_vips6; // derived: VIPs of IPv6
	uint32_t n_drained_hosts; // derived: HOST_DRAINED
	bool is_archived; // results list their events and uses of ports
	bool is_prediction; // a plan's copy, in which new backends pass their first probe at once
	bool hides_names; // only while a command is checked: its author may not learn of other tenants from a refusal
};

struct apply_result {
	uint64_t version; // of the state, after the command
	bool is_changed; // false: everything that it asked for was so already
	uint64_t lease_version; // after the command
	bool leases_changed;
	uint64_t event_seq; // of the last event, after the command
	struct event_list events; // that it has raised; this and the next only if the state is_archived
	struct port_use_list port_uses;
	struct event_list omitted_events; // that the leader summarises (event_storm.h)
	struct snat_outcome_list outcomes; // one for each operation, in their order
	struct touched_list unprobed; // the backends that await their first probe, by the keys of their marks
	// Of a command that has an author, for the audit record: each object that it has changed, as it was and as it is.
	struct change_list before;
	struct change_list after;
};

void apply_result_fini(struct apply_result *r);

NODISCARD int cluster_state_init(struct cluster_state *s);
void cluster_state_fini(struct cluster_state *s);

// Applies all changes of a command in their order, each under the rules of manager/core/state/rules.h, or none of them; then its
// operations, unless the changes were refused. VIPs are moved out of the command; one that commits a transaction holds all of its
// changes afterwards, a part none. The changes of DIPs that requests with a network came to are appended.
// *ret_result is the caller's to finish on
// success only. Refusals: ERR_INVALID, ERR_NOT_FOUND, ERR_CONFLICT, ERR_LIMIT, ERR_DENIED, the same on every replica.
// ERR_NO_MEMORY: the state is no longer that of the other replicas; the program must end.
NODISCARD int cluster_state_apply(struct cluster_state *s, struct state_command *command,
                                  struct apply_result *ret_result, struct error *err);

// A dry run: refuses what cluster_state_apply would, and leaves the state as it was, so one replica may call it alone. It does not run
// the changes of a transaction in parts. ERR_NO_MEMORY as above.
NODISCARD int cluster_state_try(struct cluster_state *s, struct state_command *command, bool *ret_is_changed,
                                struct error *err);

// Everything that is replicated, in an order of its own that is the same on every replica. ERR_NO_MEMORY.
NODISCARD int cluster_state_get_snapshot(const struct cluster_state *s, struct state_snapshot *ret_snapshot);

// Becomes what a snapshot holds; VIPs are moved out of it. ERR_NO_MEMORY: *s is as it was.
NODISCARD int cluster_state_restore(struct cluster_state *s, struct state_snapshot *snapshot);

// The same in steps, into a new state, without a list of all objects. ERR_NO_MEMORY: the caller finishes the state.
NODISCARD int cluster_state_restore_begin(struct cluster_state *fresh, uint32_t schema);
NODISCARD int cluster_state_restore_object(struct cluster_state *fresh, struct change *object);
NODISCARD int cluster_state_restore_end(struct cluster_state *fresh, struct state_snapshot *snapshot);

// Becomes what a backup holds: all steps of cluster_state_adopt.h at once.
NODISCARD int cluster_state_adopt(struct cluster_state *s, struct state_snapshot *backup, uint64_t now_ms,
                                  struct error *err);

// Returns the schema that muxes and agents must know to follow the state, were it at `schema`. That is SCHEMA_OLDEST,
// unless the state holds something that the previous release would misunderstand.
uint32_t cluster_state_node_schema(const struct cluster_state *s, uint32_t schema);

// Works like cluster_state_node_schema, but includes the settings that a raise to `schema` would write.
uint32_t cluster_state_node_schema_after_raise(const struct cluster_state *s, uint32_t schema);

// Applies a change to the store and the indexes, without rules. ERR_NO_MEMORY.
NODISCARD int cluster_state_replace(struct cluster_state *s, struct change *c);

// Gives what an agent says of its host the outside addresses and the drain that an operator has set.
void cluster_state_keep_outside(const struct cluster_state *s, struct node_info *host);

// The VM's addresses in IPv4 and IPv6, for the answer to a request that names a network (change_names_network).
void cluster_state_get_members(const struct cluster_state *s, const struct identity *reader,
                               const struct dip_info *request, struct member_address ret_members[2]);

// Would the managers choose new addresses for this request? If so, cluster_state_explain_members adds the warnings to
// its answer once it has been applied.
bool cluster_state_is_new_nic(const struct cluster_state *s, const struct dip_info *request);
void cluster_state_explain_members(const struct cluster_state *s, struct member_address members[2]);

// Rewrites the DIPs in a refusal as ADDRESS%NETWORK, for the networks that the reader may know. `err` may be NULL.
void cluster_state_name_members(const struct cluster_state *s, const struct identity *reader, struct error *err);

// The i-th VIP that holds the DIP, in ascending order from 0; NULL after the last.
const struct vip_config *cluster_state_next_holder(const struct cluster_state *s, const struct ip_addr *dip,
                                                   uint32_t *i);

// The i-th history of a VIP that has the DIP in a generation, likewise; and whether that of this VIP has.
const struct vip_history *cluster_state_next_history(const struct cluster_state *s, const struct ip_addr *dip,
                                                     uint32_t *i);
bool cluster_state_history_has(const struct cluster_state *s, const struct ip_addr *vip, const struct ip_addr *dip);

// The i-th DIP attached on the host, in ascending order from 0; NULL after the last.
const struct dip_info *cluster_state_next_attached(const struct cluster_state *s, const char *host, uint32_t *i);

// The same of all DIPs that involve the host (dip_info_involves).
const struct dip_info *cluster_state_next_involved(const struct cluster_state *s, const char *host, uint32_t *i);

// The same with the addresses of stopped VMs.
const struct dip_info *cluster_state_next_address(const struct cluster_state *s, const char *host, uint32_t *i);

// A tenant's VIPs, groups and policies, and the policies of a group's members, likewise.
const struct vip_config *cluster_state_next_vip_of(const struct cluster_state *s, const char *tenant, uint32_t *i);
const struct security_group *cluster_state_next_group_of(const struct cluster_state *s, const char *tenant,
                                                         uint32_t *i);
const struct dip_policy *cluster_state_next_policy_of(const struct cluster_state *s, const char *tenant, uint32_t *i);
const struct dip_policy *cluster_state_next_member(const struct cluster_state *s, const struct ip_addr *group,
                                                   uint32_t *i);

// When an empty command changes a history next; UINT64_MAX: never.
uint64_t cluster_state_next_expire_ms(const struct cluster_state *s);

// The DIP whose packets are sent to this address of the other family; NULL: the address is no `via`.
const struct dip_info *cluster_state_lookup_via(const struct cluster_state *s, const struct ip_addr *via);

// The VIP from which the DIP's next request for ports would be served; when none of its VIPs has room, the first one. NULL: the
// DIP is in no `snat` list, or not attached.
const struct vip_config *cluster_state_snat_vip(const struct cluster_state *s, const struct ip_addr *dip);
