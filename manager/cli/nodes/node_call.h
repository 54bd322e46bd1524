// What the commands mux, host, dip and vm share: options become arguments, and errors and results get the command line's words.
#pragma once

#include "manager/cli/changes/change_report.h"

#define HOST_GRANT_OPTIONS (OPTION_PREFIXES | OPTION_TENANTS | OPTION_MAX_DIPS)
#define DIP_OR_NETWORK (OPTION_DIP | OPTION_NETWORK | OPTION_ADDRESS) // one of the first two is needed
#define POLICY_OPTIONS (OPTION_TENANT | OPTION_GROUPS | OPTION_EGRESS_PPS | OPTION_EGRESS_BPS)

// Each sets an argument, unless `text` is NULL. A list is "a,b", and "" is the empty one.
void node_put_list(json_t *args, const char *name, const char *text);
NODISCARD enum status node_put_addr(json_t *args, const char *name, const char *what, const char *text);

NODISCARD enum status node_put_policy(const struct cli *cli, json_t *args);

// Released versions read `--groups none` as a name, and such a group may be all that walls a VM in. So the word clears
// the list only after it has been refused as a name. Returns true if the caller is to send the arguments again.
bool node_clear_groups(const struct cli *cli, json_t *args, const struct error *refusal);

// Complains about a name that no mux or host can have.
NODISCARD enum status node_check_name(const char *noun, const char *name);

// cli_call and cli_report, with options in place of arguments in the complaint. The arguments stay the caller's.
NODISCARD enum status node_call(struct cli *cli, const char *operation, json_t *args, json_t **ret_result);
enum status node_report(struct error *err);

// For waiting: takes the arguments, and returns NULL if the managers do not answer. An unknown object gives an empty result.
json_t *node_poll(struct cli *cli, const char *operation, json_t *args);

// Leaves only the fields that the command has always printed: "dip host".
void node_keep_fields(json_t *result, const char *fields);

// Prints "warnings" as complaints, and removes them.
void node_complain_of_warnings(json_t *result);
