// The use of a VIP's ports: the leader knows the pool and the leases, and the agents know what is in use.
#pragma once

#include "manager/clients/api/base/operation.h"

NODISCARD int snat_usage_run(struct api_call *call, json_t *args, json_t **ret_result);
