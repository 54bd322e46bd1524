// What is the same of muxes and hosts; node_commands.c.
#pragma once

#include "manager/cli/shell/command.h"

bool node_is_unreachable(const struct node_status *node);
uint64_t node_find_lag(const struct store *state,
                       const struct node_status *node); // how many versions it is behind the cluster

enum status list_hosts(struct cli *cli, const char *operand);
enum status show_host(struct cli *cli, const char *operand);
enum status remove_host(struct cli *cli, const char *operand);
