// anantactl vip list and vip show.
#pragma once

#include "manager/clients/cli/shell/command.h"

enum status list_vips(struct cli *cli, const char *operand);
enum status show_vip(struct cli *cli, const char *operand);
