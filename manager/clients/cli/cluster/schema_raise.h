// Takes the cluster to a later schema (common/model/schema.h), once all of its programs know it.
#pragma once

#include "manager/clients/api/plan/schema_step.h"
#include "manager/clients/cli/shell/command.h"

// Raises the cluster's schema to at most *schema, and sets *schema to the one that the cluster is then at. All managers
// must answer. The leader refuses while a connected mux or agent would misunderstand the resulting state. Call
// cli_connect first.
NODISCARD int schema_raise(struct cli *cli, uint32_t *schema, bool *ret_is_raised, struct error *err);

// Submits a step from schema_step_up_to, unless the schema stays. It is a dry run if the command is one.
NODISCARD int schema_take_step(struct cli *cli, const struct schema_step *step, struct error *err);

// Submits changes together with the schema step that they need, and prints any error. The caller keeps the changes.
enum status schema_submit(struct cli *cli, const struct change_list *changes, uint64_t *ret_version,
                          bool *ret_is_unchanged);

// Submits one change together with the schema step that it needs. The caller reports a failure. Call cli_connect first.
NODISCARD int schema_send_change(struct cli *cli, struct change *change, struct error *err);
