// Checks the fields `prefer` and `sync_group` of a VIP.
//
// The managers accept any name in `prefer`, because a document may come before its server or outlive it. So a
// command refuses an unknown name as a typing error, and a document only gets a warning.
#pragma once

#include "manager/clients/api/base/operation.h"

// `muxes` has all that the caller may see. A tenant sees none, so no name is unknown to it.
bool holder_fields_is_unknown_server(const struct store *muxes, const char *name);

// One of the two arguments: "" if it is absent or "none".
const char *holder_fields_name(const json_t *args, const char *field);

// Refuses them unless they are names, and "prefer" that of a server. It may replace call->state.
NODISCARD int holder_fields_check(struct api_call *call, const json_t *args);
