// Binds a command to its operation: operands and options become arguments, and failures get the command line's words.
#pragma once

#include "manager/clients/cli/shell/call.h"

// Fills cli->args from the operands and options for which the command's operation has an argument. It checks each value
// against its row's type, so that a wrong one is reported even where no managers are given.
NODISCARD enum status binding_read(struct cli *cli, const char *const *operands);

// Runs the operation of a command that has no function of its own, and prints the result.
enum status binding_run(struct cli *cli);

// ---- for commands that have a function. They may change cli->args first ----

// Runs an operation with cli->args, and passes its outcome through cli_conclude.
NODISCARD enum status cli_perform(struct cli *cli, const char *operation, json_t **ret_result);

// Handles the outcome of cli_try: it reports a failure, or prints the plan of --dry-run. In both cases the command is
// finished, and *result is NULL.
NODISCARD enum status cli_conclude(struct cli *cli, struct error *err, json_t **result);

// Reports an error as cli_report does, but names the option in place of the operation's argument.
enum status cli_report_argument(const struct cli *cli, struct error *err);

// Runs an operation by cli_perform, and prints the result as JSON or as the command's row specifies. If the result is a
// page, it prints the page's items.
enum status cli_show(struct cli *cli, const char *operation);

// Ends a command that has printed sums over nodes. If `n` of those have not answered, it warns and fails.
enum status cli_report_missing(uint32_t n, const char *noun);

// Sets an argument to the items of "a,b", unless `text` is NULL.
void cli_put_list(json_t *args, const char *argument, const char *text);

// Sets an argument to the option's number, if the option is given.
NODISCARD enum status cli_put_number(const struct cli *cli, const char *option, const char *argument, json_t *args);

// Clears the argument "groups" if `--groups none` has been refused as a group's name. Returns true if the caller must
// send cli->args again.
// The word is tried as a name first because released versions read it so, and such a group may be a VM's only firewall.
bool cli_clear_groups(struct cli *cli, const struct error *refusal);
