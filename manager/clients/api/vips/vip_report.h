// The status of one VIP. Its size depends on "max_dips" and the number of endpoints, but not on the number of DIPs.
#pragma once

#include "manager/clients/api/base/operation.h"

NODISCARD int vip_report_run(struct api_call *call, json_t *args, json_t **ret_result);
