// Runs operations (manager/clients/api) for commands.
#pragma once

#include "manager/clients/api/base/operation.h"
#include "manager/clients/cli/shell/command.h"

// Takes the arguments. It complains about a failure. The result is the caller's.
NODISCARD enum status cli_call(struct cli *cli, const char *name, json_t *args, json_t **ret_result);

// The same, but the operation's failure is left in ret_call->err, with STATUS_DONE and no result.
NODISCARD enum status cli_try(struct cli *cli, const char *name, json_t *args, struct api_call *ret_call,
                              json_t **ret_result);

// A word of the command line as an argument; NULL gives null, which counts as absent. Bytes that are not UTF-8 are escaped.
json_t *cli_word(const char *text);
