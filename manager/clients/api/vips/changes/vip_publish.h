// Creates a VIP from its ports and backends. The cluster's state supplies the pool, family, tenant and network.
#pragma once

#include "manager/clients/api/base/operation.h"

NODISCARD int vip_publish_run(struct api_call *call, json_t *args, json_t **ret_result);
