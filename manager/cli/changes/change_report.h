// Prints the results of operations that change something (the shape Change).
#pragma once

#include "manager/cli/shell/call.h"

// "group shop/db deleted (version 7)", where the result's field `noun` has the name; then change_report_end.
enum status change_report(struct cli *cli, const char *noun, json_t *result);

// After the command's own text: change_report_notes, --wait, and the JSON. Frees the result.
enum status change_report_end(struct cli *cli, json_t *result);

// Prints "schema", "warnings" and "blocked_endpoints" on stderr, as far as the output format wants them there.
void change_report_notes(const struct cli *cli, json_t *result);

// cli_call with --if-version, and change_report.
enum status cli_change(struct cli *cli, const char *operation, json_t *args, const char *noun);

// Sets the argument `name` to the option's number, if the option is given. It frees the arguments after a failure.
NODISCARD enum status cli_put_number(const struct cli *cli, option_set option, const char *name, json_t *args);

void print_warnings(const json_t *warnings);
void print_blocked_endpoints(const json_t *result);
void print_schema_raised(uint32_t schema); // nothing for 0
