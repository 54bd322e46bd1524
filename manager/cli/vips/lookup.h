// Finds the backend that a command line names.
#pragma once

#include "manager/cli/shell/command.h"

// Finds a name among the backends that this VIP can use, which need not exist yet. It replaces cli->state.
NODISCARD int lookup_backend_of_vip(struct cli *cli, const struct ip_addr *vip, const char *name,
                                    struct ip_addr *ret_dip, struct error *err);
