// anantactl rejoin: gives a server a new manager, after its own was removed, has yielded or has lost its data.
#pragma once

#include "manager/clients/cli/shell/command.h"

enum status rejoin_server(struct cli *cli, const char *operand);
