// The operation vip.move: asks a VIP's active server to hand over to a standby, and waits until it has.
#pragma once

#include "manager/clients/api/base/operation.h"

int vip_move_run(struct api_call *call, json_t *args, json_t **ret_result);

// After the look-up of a name has failed: if it has found an IPv4 and an IPv6 VIP that move together, this returns one
// of them and clears the error. Otherwise it returns NULL.
const struct vip_config *vip_move_choose_family(struct api_call *call);
