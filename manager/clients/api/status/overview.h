// overview.show: a summary whose size does not depend on the number of VIPs, hosts or faults.
#pragma once

#include "manager/clients/api/base/operation.h"
#include "manager/clients/api/status/findings.h"

#define OVERVIEW_FINDINGS 50
#define OVERVIEW_FINDINGS_PER_KIND 10

NODISCARD int overview_show(struct api_call *call, json_t *args, json_t **ret_result);

// Returns the result of overview.show, except for "busiest". Removes the findings that do not concern the caller from
// *findings. `hosts` is passed to cluster_map_make. Pure.
json_t *overview_make(const struct status_facts *facts, struct findings *findings, const struct node_list *hosts);
