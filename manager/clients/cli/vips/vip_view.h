// The text of `vip show`.
#pragma once

#include <jansson.h>

// Takes a VipStatus with its document and all its DIPs.
void vip_view_print(const json_t *status);
void vip_view_print_move(const json_t *result); // of vip.move
