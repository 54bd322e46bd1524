// Takes the cluster to a later schema (common/model/schema.h), once all of its programs know it.
#pragma once

#include "manager/clients/cli/shell/command.h"

// Up to *schema at most, which becomes the one that the cluster is at. All managers must answer. The leader refuses while a mux or agent that is
// connected would misunderstand what the state holds then. It follows cli_connect.
NODISCARD int schema_raise(struct cli *cli, uint32_t *schema, bool *ret_is_raised, struct error *err);

// Submits changes, with the step that they need. They stay the caller's.
enum status schema_submit(struct cli *cli, const struct change_list *changes, uint64_t *ret_version,
                          bool *ret_is_unchanged);

// The same for one change, after cli_connect. It leaves a failure to the caller.
NODISCARD int schema_send_change(struct cli *cli, struct change *change, struct error *err);
