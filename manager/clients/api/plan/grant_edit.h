// Reads a grant from the arguments "tenants", "prefixes", "vip_prefixes", "verbs" and "max_dips".
#pragma once

#include "manager/clients/api/plan/edit.h"

// Builds the change that sets the grant of `who` from the arguments. Absent arguments keep the values of `old`. If
// `old` is NULL, a tenant gets the usual verbs and the tenant of its own name.
// The caller calls change_fini even after a failure. Invalid arguments are a bad request.
NODISCARD int grant_edit_read(struct api_call *call, const json_t *args, const struct identity *who,
                              const struct grant *old, struct change *ret_change);
