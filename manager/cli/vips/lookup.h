// Finds the pool and the backends that a command line names, or leaves out.
#pragma once

#include "manager/cli/shell/command.h"

// Adds all pools to cli->state.
NODISCARD int lookup_fetch_pools(struct cli *cli, struct error *err);

// Without a name it is the only pool, or the one called "default". ERR_NOT_FOUND.
NODISCARD int lookup_pool(const struct store *state, const char *name, const struct pool **ret_pool, struct error *err);

// Finds a name among the backends that this VIP can use, which need not exist yet. It replaces cli->state.
NODISCARD int lookup_backend_of_vip(struct cli *cli, const struct ip_addr *vip, const char *name,
                                    struct ip_addr *ret_dip, struct error *err);
