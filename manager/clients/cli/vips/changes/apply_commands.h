// What `anantactl vip`, `group`, `network` and `pool` have of documents.
#pragma once

#include "manager/clients/documents/config_diff.h"
#include "manager/clients/cli/shell/command.h"

enum status plan_vip(struct cli *cli, const char *operand);
enum status apply_groups(struct cli *cli, const char *operand);
enum status apply_networks(struct cli *cli, const char *operand);
enum status apply_pools(struct cli *cli, const char *operand);
enum status check_documents(struct cli *cli, const char *operand);

NODISCARD enum status read_scope(const struct cli *cli,
                                 struct config_scope *scope); // --tenant, --owner, --selector and --prune

// What -f names. On failure there is nothing to finish.
NODISCARD enum status read_documents(struct cli *cli, struct config_set *ret_set);
enum status apply_set(struct cli *cli, const struct config_set *set); // or plans it. It takes the set
enum status report_plan(const struct cli *cli, json_t *result); // prints only its "plan". It takes the result
void warn_of_documents(const struct config_set *set); // names ignored files and doubtful values
