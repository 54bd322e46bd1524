// Checks the field `prefer` of a VIP. The managers accept any name, because a document may come before its server or
// outlive it. So a command refuses an unknown name as a typing error, and a document only gets a warning.
#pragma once

#include "manager/api/base/operation.h"

// `muxes` has all that the caller may see. A tenant sees none, so no name is unknown to it.
bool preferred_server_is_unknown(const struct store *muxes, const char *name);

// The argument "prefer": "" if it is absent or "none".
const char *preferred_server_of(const json_t *args);

// Refuses that argument unless it names a server. It replaces call->state.
NODISCARD int preferred_server_check(struct api_call *call, const json_t *args);
