// The operation vip.move: asks a VIP's active server to hand over to a standby, and waits until it has.
#pragma once

#include "manager/clients/api/base/operation.h"

int vip_move_run(struct api_call *call, json_t *args, json_t **ret_result);

// Recovers from the failed lookup of a name that has matched an IPv4 and an IPv6 VIP that move together: returns one of
// the two, and clears call->err. Returns NULL after any other failure.
const struct vip_config *vip_move_choose_family(struct api_call *call);
