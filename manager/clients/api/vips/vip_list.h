// The list of VIPs. The leader applies the filters, and a page fetches the health of its own VIPs only.
#pragma once

#include "manager/clients/api/base/operation.h"
#include "manager/clients/api/facts/vip_verdict.h"

// Lists a page of VIPs.
NODISCARD int vip_list_run(struct api_call *call, json_t *args, json_t **ret_result);

// Adds the VIP's "state" and "health" to an item of the list.
void vip_list_put_health(json_t *item, const struct vip_facts *facts, const struct vip_config *vip);
