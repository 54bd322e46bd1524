// anantactl server list and drain.
#pragma once

#include "manager/clients/cli/shell/command.h"

void server_print_list(const json_t *servers);
enum status server_drain(struct cli *cli, const char *name);
