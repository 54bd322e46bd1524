// What a change of the configuration would do, before it is made: computed here, from the leader's state and by the managers' own
// state machine, of which a copy makes the change.
//
//   refusals      are those of the managers, but for leases of SNAT ranges, which the state does not show here
//   buckets       of an endpoint that have another owner afterwards, by the tables of muxes and agents (bucket_moves.h)
//   connections   from the agents' counts of flows per DIP, which are of all VIPs and endpoints of the DIP together: `leaving` is the sum over
//                 the DIPs that get no new connections of the endpoint any more, an upper bound; `moved`, over those that stay, each one's
//                 count times the share of its buckets that it loses, an estimate. Null where an agent does not answer. All
//                 of them go on, for drain_s at least (docs/internals/connection-survival.md), unless the endpoint goes
//
// A plan is a JSON document of the shape Plan (manager/clients/api/vips/changes/changes_operations.c).
#pragma once

#include <jansson.h>

#include "manager/clients/rpc/client.h"
#include "manager/core/state/protections.h"

#define PLAN_PART_CHANGES 1024 // plan_apply takes a long list in parts of this size

// The parts of plan_apply, for several commands on one copy of the state. ERR_NO_MEMORY.
struct cluster_state;
NODISCARD int plan_copy_objects(const struct store *from, struct cluster_state *to);
NODISCARD int plan_copy_changes(const struct change_list *from, struct change_list *to);

// *ret_after is what the state would be, for store_fini. Refusals as cluster_state_apply, ERR_NO_MEMORY. The changes stay the
// caller's. The key of an unplaced VIP becomes its address in *ret_after, which need not be the one that the managers choose.
NODISCARD int plan_apply(const struct store *before, const struct change_list *changes, uint64_t now_ms,
                         struct store *ret_after, struct error *err);

// The same with the time and terms of a command that has no changes of its own.
NODISCARD int plan_apply_as(const struct store *before, const struct change_list *changes, struct state_command command,
                            struct store *ret_after, struct error *err);

// `hosts`: what agents say; NULL: they were not asked. NULL when memory is short.
json_t *plan_make(const struct store *before, const struct store *after, const struct change_list *changes,
                  uint32_t n_unchanged, const struct node_list *hosts);

// The same without the list "vips": `take` borrows the plan of each VIP instead. False: out of memory.
typedef bool plan_take_fn(json_t *vip, void *user);
json_t *plan_make_by(const struct store *before, const struct store *after, const struct change_list *changes,
                     uint32_t n_unchanged, const struct node_list *hosts, plan_take_fn *take, void *user);

// The warnings alone, of all VIPs that change, as an array of strings that begin with the VIP: what `apply` says. `schema`: to which the cluster is raised with the
// changes; 0: to none. NULL when the managers would refuse the changes, which they say themselves, or memory is short.
json_t *plan_warnings(struct store *before, const struct change_list *changes, uint32_t schema, uint64_t now_ms);

// Puts the sentences before the other warnings of the list, and returns the list.
json_t *plan_add_lost(json_t *warnings, const struct lost_protections *lost);

// Appends each warning to the list, behind the name `of`, and frees them.
void plan_add_warnings(json_t *list, const char *of, json_t *warnings);

// Does the plan change anything?
bool plan_has_change(const json_t *plan);
