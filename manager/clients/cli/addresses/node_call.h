// What the commands mux, host, dip and vm share.
#pragma once

#include "manager/clients/cli/shell/change_report.h"
#include "manager/clients/cli/shell/binding.h"

// For waiting: takes the arguments, and returns NULL if the managers do not answer. An unknown object gives an empty result.
json_t *node_poll(struct cli *cli, const char *operation, json_t *args);

// Leaves only the fields that the command has always printed: "dip host".
void node_keep_fields(json_t *result, const char *fields);

// Prints "warnings" as complaints, and removes them.
void node_complain_of_warnings(json_t *result);
