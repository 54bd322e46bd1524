// anantactl grant ..., tenant ...: what certificates may do, and how much tenants may have.
#pragma once

#include "manager/cli/shell/command.h"

#define HOST_GRANT_OPTIONS (OPTION_PREFIXES | OPTION_TENANTS | OPTION_MAX_DIPS)

// Replaces the list by that of --tenants. A text that is NULL leaves it.
NODISCARD int read_tenant_list(const char *text, struct grant_tenant **list, uint32_t *n, struct error *err);

// Likewise for prefixes. Errors begin with `option`.
NODISCARD int read_prefix_list(const char *option, const char *text, struct ip_prefix **list, uint32_t *n,
                               struct error *err);
