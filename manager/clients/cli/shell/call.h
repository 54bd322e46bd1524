// Runs operations (manager/clients/api) for commands.
#pragma once

#include "manager/clients/api/base/operation.h"
#include "manager/clients/cli/shell/command.h"

// Runs the operation `name`, and prints an error if it fails. It takes ownership of `args`, and the caller owns the
// result.
NODISCARD enum status cli_call(struct cli *cli, const char *name, json_t *args, json_t **ret_result);

// Runs the operation `name` as cli_call does, but does not report the operation's failure. It then sets ret_call->err,
// and returns STATUS_DONE without a result.
NODISCARD enum status cli_try(struct cli *cli, const char *name, json_t *args, struct api_call *ret_call,
                              json_t **ret_result);

// Converts a word of the command line into a JSON argument, and escapes bytes that are not UTF-8. NULL gives null,
// which counts as absent.
json_t *cli_word(const char *text);
