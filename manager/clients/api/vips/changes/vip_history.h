// The stored versions of a VIP.
#pragma once

#include "manager/clients/api/base/operation.h"

int vip_history_list(struct api_call *call, json_t *args, json_t **ret_result);
int vip_history_show(struct api_call *call, json_t *args, json_t **ret_result);
