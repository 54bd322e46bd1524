// The traffic in `vip show`.
#pragma once

#include <jansson.h>

// Prints the traffic of a VipStatus, or nothing if the VIP has had no traffic.
void traffic_view_print(const json_t *status);
