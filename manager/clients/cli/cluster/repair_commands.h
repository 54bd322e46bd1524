// The repairs that go to single managers, leader or not (docs/internals/histories.md).
#pragma once

#include "manager/clients/cli/shell/command.h"

// Runs `anantactl cluster keep`: keeps the history of the named manager, and makes its rivals yield.
enum status repair_keep_history(struct cli *cli, const char *operand);

// Makes one manager bootstrap a new cluster if all managers that answer have lost their data. Call it before a restore.
NODISCARD int repair_found_cluster(const struct cli *cli, struct error *err);

// Sends one repair step to one manager. `about` is the address that the step needs, or "".
NODISCARD int repair_send(const struct cli *cli, const char *manager, enum repair_step step, const char *about,
                          struct error *err);

json_t *repair_make_rivals_json(const struct cluster_reply *reply);
