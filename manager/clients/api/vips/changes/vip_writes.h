// Puts and deletions of one VIP. Each costs a few small requests, whatever the cluster's size.
#pragma once

#include "manager/clients/api/plan/submit.h"

int vip_writes_create(struct api_call *call, json_t *args, json_t **ret_result);
int vip_writes_put(struct api_call *call, json_t *args, json_t **ret_result);
int vip_writes_delete(struct api_call *call, json_t *args, json_t **ret_result);
