// What a drain would leave without capacity: the shape DrainPlan, and a warning for each loss.
#pragma once

#include "common/model/objects/store.h"
#include "manager/clients/api/plan/edit.h"
#include "manager/core/state/addr_list.h"
#include "manager/clients/documents/json_values.h"

#define DRAIN_LOSSES_MAX 100 // that are listed; all are counted

// Adds the fields of an empty DrainPlan to a result.
void drain_plan_begin(json_t *result);

// Records in the plan that an endpoint would be left without capacity, or the entire VIP if `endpoint` is NULL. Takes
// ownership of `text`.
void drain_plan_add(json_t *result, const struct ip_addr *vip, const char *endpoint, json_t *text);

// Adds to the plan each endpoint of the VIP that uses one of `dips` and has no other DIP that can take new connections.
// `dips` must be a set, and `state` must contain the VIP's DIPs.
void drain_plan_add_endpoints(json_t *result, const struct store *state, const struct vip_config *vip,
                              const struct addr_list *dips);

// Runs a drain. A real drain also gets the warnings of its plan, which can only be made beforehand.
NODISCARD int drain_plan_run(struct api_call *call, json_t *args, edit_fn *drain, json_t **ret_result);
