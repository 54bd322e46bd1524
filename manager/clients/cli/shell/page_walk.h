// Reads a long list one page at a time.
#pragma once

#include "manager/clients/cli/shell/call.h"

// Runs the operation `name` by cli_call for each page, and passes each item to `on_item`. It takes ownership of `args`,
// and `on_item` only borrows the items.
NODISCARD enum status cli_walk(struct cli *cli, const char *name, json_t *args,
                               void (*on_item)(json_t *item, void *user), void *user);
