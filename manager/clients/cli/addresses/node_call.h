// What the commands mux, host, dip and vm share.
#pragma once

#include "manager/clients/cli/shell/change_report.h"
#include "manager/clients/cli/shell/binding.h"

// Runs an operation for a command that waits, and takes ownership of `args`. Returns the result, an empty object if the
// target is unknown, or NULL if the managers do not answer.
json_t *node_poll(struct cli *cli, const char *operation, json_t *args);

// Reduces the result to the fields that the command has always printed. `fields` lists them like "dip host".
void node_keep_fields(json_t *result, const char *fields);

// Prints the result's "warnings" on stderr, and removes them from the result.
void node_print_warnings(json_t *result);
