// The hosts that an operator has drained or evacuated, in `anantactl status`. They are no finding. `nodes` may be NULL.
#pragma once

#include "manager/cli/shell/command.h"

void drained_hosts_print(const struct node_list *nodes, FILE *out); // a line, if there are any
json_t *drained_hosts_json(const struct node_list *nodes); // {"host2": "evacuated"}
