// Checks the fields `prefer` and `sync_group` of a VIP.
//
// The managers accept any name in `prefer`, because a document may come before its server or outlive it. So a
// command refuses an unknown name as a typing error, and a document only gets a warning.
#pragma once

#include "manager/clients/api/base/operation.h"

// Returns true if `name` is not empty and no mux has that name. `muxes` must contain all muxes that the caller may see.
// A tenant sees none, so no name counts as unknown for a tenant.
bool holder_fields_is_unknown_server(const struct store *muxes, const char *name);

// Checks that the arguments "prefer" and "sync_group" are valid names, and that "prefer" names a server. May replace
// call->state.
NODISCARD int holder_fields_check(struct api_call *call, const json_t *args);
