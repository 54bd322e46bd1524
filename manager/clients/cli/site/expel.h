// anantactl server expel: removes a machine, revokes its identities, and replaces the issuer if it may hold it.
#pragma once

#include "manager/clients/cli/shell/command.h"

enum status expel_server(struct cli *cli, const char *operand);
