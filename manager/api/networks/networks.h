// The operations on private networks and their members.
#pragma once

#include "manager/api/base/operation.h"

int networks_list(struct api_call *call, json_t *args, json_t **ret_result);
int networks_show(struct api_call *call, json_t *args, json_t **ret_result);
int networks_put(struct api_call *call, json_t *args, json_t **ret_result);
int networks_delete(struct api_call *call, json_t *args, json_t **ret_result);
int networks_start_member(struct api_call *call, json_t *args, json_t **ret_result);
int networks_prepare_member(struct api_call *call, json_t *args, json_t **ret_result);
int networks_stop_member(struct api_call *call, json_t *args, json_t **ret_result);

// ERR_NOT_FOUND for the network of the arguments. The managers get only a hash of its name, so they cannot say it.
int networks_refuse_unknown(const json_t *args, struct error *err);
