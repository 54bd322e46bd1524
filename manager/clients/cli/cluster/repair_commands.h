// The repairs that go to single managers, leader or not (docs/internals/histories.md).
#pragma once

#include "manager/clients/cli/shell/command.h"

// anantactl cluster keep
enum status repair_keep_history(struct cli *cli, const char *operand);

// Before a restore: if all managers that answer have lost their data, one of them founds a new cluster.
NODISCARD int repair_found_cluster(const struct cli *cli, struct error *err);

// `about` is the address that the step needs, or "".
NODISCARD int repair_send(const struct cli *cli, const char *manager, enum repair_step step, const char *about,
                          struct error *err);

json_t *repair_make_rivals_json(const struct cluster_reply *reply);
