// Tenants are no objects: one exists while it has a VIP, a group or a quota.
#pragma once

#include "manager/clients/api/base/operation.h"

NODISCARD int tenants_list(struct api_call *call, json_t *args, json_t **ret_result);
NODISCARD int tenants_show(struct api_call *call, json_t *args, json_t **ret_result);
NODISCARD int tenants_set(struct api_call *call, json_t *args, json_t **ret_result);
NODISCARD int tenants_close(struct api_call *call, json_t *args, json_t **ret_result);
NODISCARD int tenants_sum_usage(struct api_call *call, json_t *args, json_t **ret_result);
NODISCARD int tenants_sum_traffic(struct api_call *call, json_t *args, json_t **ret_result);
