// The list of VIPs. The leader applies the filters, and a page fetches the health of its own VIPs only.
// A leader up to 0.2.0 sends all objects, so its list is one page.
#pragma once

#include "manager/clients/api/base/operation.h"

NODISCARD int vip_list_run(struct api_call *call, json_t *args, json_t **ret_result);

// Adds "state" and "health". `troubled` is as for vip_health_among.
void vip_list_put_health(json_t *item, const struct store *troubled, const struct traffic_findings *findings,
                         const struct vip_config *vip);

// Corrects them by what the nodes say, unless `live` is NULL. The store has the VIP's DIPs.
void vip_list_put_live_health(json_t *item, const struct live_view *live, const struct store *state,
                              const struct vip_config *vip);
