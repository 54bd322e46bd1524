// The operations on the cluster's settings.
#pragma once

#include "manager/clients/api/base/operation.h"

int settings_show(struct api_call *call, json_t *args, json_t **ret_result);
int settings_list_versions(struct api_call *call, json_t *args, json_t **ret_result);
int settings_show_version(struct api_call *call, json_t *args, json_t **ret_result);
// Replaces all settings.
int settings_put(struct api_call *call, json_t *args, json_t **ret_result);
// Changes some settings by a JSON merge patch.
int settings_patch(struct api_call *call, json_t *args, json_t **ret_result);
// Changes settings, or single items of their lists, by assignments like KEY=VALUE.
int settings_assign(struct api_call *call, json_t *args, json_t **ret_result);
int settings_reset(struct api_call *call, json_t *args, json_t **ret_result);
int settings_roll_back(struct api_call *call, json_t *args, json_t **ret_result);

// Fetches the settings into call->state, and sets the call's ETag if the cluster keeps versions. Returns ERR_DENIED if
// the caller may not see the real settings.
NODISCARD int settings_fetch(struct api_call *call);

// Fetches the settings as they were at this version, replacing call->state. Returns ERR_NOT_FOUND if that version is
// not kept.
NODISCARD int settings_get_version(struct api_call *call, uint64_t version, struct cluster_settings *ret_settings);
