// The text of `vip show`.
#pragma once

#include <jansson.h>

// Prints a VipStatus, which must include its document and all its DIPs.
void vip_view_print(const json_t *status);
// Prints the result of vip.move.
void vip_view_print_move(const json_t *result);
