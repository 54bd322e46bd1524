// anantactl vm ..., and the commands of hosts that attach and detach VMs.
#pragma once

#include "manager/clients/cli/shell/command.h"

enum status attach_vm(struct cli *cli, const char *host);
enum status detach_vm(struct cli *cli, const char *host);
