// Binds a command to its operation: operands and options become arguments, and failures get the command line's words.
#pragma once

#include "manager/clients/cli/shell/call.h"

// Fills cli->args from the operands and options for which the command's operation has an argument. It checks each value
// against its row's type, so that a wrong one is reported even where no managers are given.
NODISCARD enum status binding_read(struct cli *cli, const char *const *operands);

// The whole work of a command that has no function.
enum status binding_run(struct cli *cli);

// ---- for commands that have a function. They may change cli->args first ----

// Runs an operation with cli->args, and passes its outcome through cli_conclude.
NODISCARD enum status cli_perform(struct cli *cli, const char *operation, json_t **ret_result);

// Follows cli_try. It reports a failure, or the plan of --dry-run. Then the command is finished, and *result is NULL.
NODISCARD enum status cli_conclude(struct cli *cli, struct error *err, json_t **result);

// cli_report, with the option's name in place of the argument's.
enum status cli_report_argument(const struct cli *cli, struct error *err);

// cli_perform, and then the result as JSON, or as the command's row says. A page gives its items.
enum status cli_show(struct cli *cli, const char *operation);

// Sets an argument to the items of "a,b", unless `text` is NULL.
void cli_put_list(json_t *args, const char *argument, const char *text);

// Sets an argument to the option's number, if the option is given.
NODISCARD enum status cli_put_number(const struct cli *cli, const char *option, const char *argument, json_t *args);

// Released versions read `--groups none` as a name, and such a group may be all that walls a VM in. So the word clears
// the list only after it has been refused as a name. Returns true if the caller is to send cli->args again.
bool cli_clear_groups(struct cli *cli, const struct error *refusal);
