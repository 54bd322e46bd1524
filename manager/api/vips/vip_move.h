// The operation vip.move: asks a VIP's active server to hand over to a standby, and waits until it has.
#pragma once

#include "manager/api/base/operation.h"

int vip_move_run(struct api_call *call, json_t *args, json_t **ret_result);
