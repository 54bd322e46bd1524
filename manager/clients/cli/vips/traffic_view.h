// The traffic in `vip show`.
#pragma once

#include <jansson.h>

// Takes a VipStatus. It prints nothing for a VIP that has had no traffic.
void traffic_view_print(const json_t *status);
