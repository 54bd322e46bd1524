// anantactl vip create: completes the document of vip_line.h from the cluster's state, and submits it as `vip apply` does.
#pragma once

#include "manager/cli/shell/command.h"

enum status vip_create(struct cli *cli, const char *name);
