// Changes that the leader derives from a VIP as it is (manager/core/edits/vip_edits.h).
#pragma once

#include "manager/clients/api/base/operation.h"

int vip_editing_give(struct api_call *call, json_t *args, json_t **ret_result);
int vip_editing_take(struct api_call *call, json_t *args, json_t **ret_result);
int vip_editing_set_policy(struct api_call *call, json_t *args, json_t **ret_result);
int vip_editing_set_serve(struct api_call *call, json_t *args, json_t **ret_result);
int vip_editing_roll_back(struct api_call *call, json_t *args, json_t **ret_result);
int vip_editing_add_backend(struct api_call *call, json_t *args, json_t **ret_result);
int vip_editing_remove_backend(struct api_call *call, json_t *args, json_t **ret_result);

// True: the text is an IPv6 prefix, which give and take accept in place of an address.
bool vip_editing_parse_prefix(const char *text, struct ip_prefix *ret_prefix);
