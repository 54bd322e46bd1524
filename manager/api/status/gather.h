// Asks the managers what `status` and `doctor` judge.
#pragma once

#include "manager/api/status/findings.h"
#include "manager/cli/shell/command.h"

// The facts point into `cli` and static memory, and are good until the next call. Without a leader, or without its answer, only the managers'
// own words are there. STATUS_USAGE and STATUS_UNREACHABLE have complained.
NODISCARD enum status status_gather(struct cli *cli, struct status_facts *ret_facts);

// What the command exits with: STATUS_UNREACHABLE without a leader, STATUS_WRONG with findings.
enum status status_of_findings(const struct status_facts *facts, const struct findings *findings);
