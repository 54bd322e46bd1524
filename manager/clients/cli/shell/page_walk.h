// Reads a long list one page at a time.
#pragma once

#include "manager/clients/cli/shell/call.h"

// cli_call for each page of the operation. It takes the arguments; the items are borrowed.
NODISCARD enum status cli_walk(struct cli *cli, const char *name, json_t *args,
                               void (*on_item)(json_t *item, void *user), void *user);
