// The operations on the cluster's settings.
#pragma once

#include "manager/clients/api/base/operation.h"

int settings_show(struct api_call *call, json_t *args, json_t **ret_result);
int settings_list_versions(struct api_call *call, json_t *args, json_t **ret_result);
int settings_show_version(struct api_call *call, json_t *args, json_t **ret_result);
int settings_put(struct api_call *call, json_t *args, json_t **ret_result);
int settings_patch(struct api_call *call, json_t *args, json_t **ret_result);
int settings_assign(struct api_call *call, json_t *args, json_t **ret_result);
int settings_reset(struct api_call *call, json_t *args, json_t **ret_result);
int settings_roll_back(struct api_call *call, json_t *args, json_t **ret_result);

// Into call->state, with their ETag if the cluster keeps versions. ERR_DENIED: the caller does not see the real settings.
NODISCARD int settings_fetch(struct api_call *call);

// Replaces call->state.
NODISCARD int settings_get_version(struct api_call *call, uint64_t version, struct cluster_settings *ret_settings);
