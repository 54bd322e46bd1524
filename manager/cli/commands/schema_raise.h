// Takes the cluster to a later schema (common/model/schema.h), once all of its programs know it.
#pragma once

#include "manager/cli/shell/command.h"

// Up to *schema at most, which becomes the one that the cluster is at. All managers must answer. The leader refuses while a mux or agent that is
// connected would misunderstand what the state holds then.
enum status schema_raise(struct cli *cli, uint32_t *schema, bool *ret_is_raised);

// Submits changes, with the step that they need. They stay the caller's.
enum status schema_submit(struct cli *cli, const struct change_list *changes, uint64_t *ret_version,
                          bool *ret_is_unchanged);
