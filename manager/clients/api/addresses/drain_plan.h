// What a drain would leave without capacity: the shape DrainPlan. Pure.
#pragma once

#include "common/model/objects/store.h"
#include "manager/core/state/addr_list.h"
#include "manager/clients/documents/json_values.h"

#define DRAIN_LOSSES_MAX 100 // that are listed; all are counted

// Adds the empty fields to a result.
void drain_plan_begin(json_t *result);

// Takes the text. `endpoint` is NULL for the whole VIP.
void drain_plan_add(json_t *result, const struct ip_addr *vip, const char *endpoint, json_t *text);

// Adds each endpoint of the VIP that uses one of `dips`, a set, and has no other DIP that can take new connections. The state has the VIP's DIPs.
void drain_plan_add_endpoints(json_t *result, const struct store *state, const struct vip_config *vip,
                              const struct addr_list *dips);
