// Changes that the leader derives from a VIP as it is (manager/core/edits/vip_edits.h).
#pragma once

#include "manager/clients/api/base/operation.h"

// Assigns a whole VIP (a floating IP) to one VM.
int vip_editing_give(struct api_call *call, json_t *args, json_t **ret_result);
// Takes a whole VIP (a floating IP) away from its VM.
int vip_editing_take(struct api_call *call, json_t *args, json_t **ret_result);
// Sets the response to a VIP that overloads muxes.
int vip_editing_set_policy(struct api_call *call, json_t *args, json_t **ret_result);
// Chooses whether all servers or only the holder serve a VIP.
int vip_editing_set_serve(struct api_call *call, json_t *args, json_t **ret_result);
int vip_editing_roll_back(struct api_call *call, json_t *args, json_t **ret_result);
int vip_editing_add_backend(struct api_call *call, json_t *args, json_t **ret_result);
int vip_editing_remove_backend(struct api_call *call, json_t *args, json_t **ret_result);

// Parses an IPv6 prefix shorter than /128, which vip.give and vip.take accept in place of an address. Returns false if
// the text is anything else.
bool vip_editing_parse_prefix(const char *text, struct ip_prefix *ret_prefix);
