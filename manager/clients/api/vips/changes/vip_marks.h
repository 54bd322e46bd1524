// Black holes and diversions. They are marks beside a VIP's document, so they do not change its ETag.
#pragma once

#include "manager/clients/api/base/operation.h"

int vip_marks_blackhole(struct api_call *call, json_t *args, json_t **ret_result);
int vip_marks_divert(struct api_call *call, json_t *args, json_t **ret_result);
// Ends a VIP's black hole or diversion, including one that the managers have set themselves.
int vip_marks_restore(struct api_call *call, json_t *args, json_t **ret_result);
