// anantactl vm sync: passes an orchestrator's list of VMs to the local agent.
#pragma once

#include "manager/clients/cli/shell/command.h"

enum status sync_vms(struct cli *cli, const char *operand);
