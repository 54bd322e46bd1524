// Changes single fields of a VIP, and keeps the rest.
#pragma once

#include "manager/clients/api/base/operation.h"

NODISCARD int vip_patch_run(struct api_call *call, json_t *args, json_t **ret_result);
