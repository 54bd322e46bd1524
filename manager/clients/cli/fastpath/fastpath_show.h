// anantactl fastpath show: which share of each VIP's traffic leaves the muxes, as muxes and agents count it.
#pragma once

#include "manager/clients/cli/shell/command.h"

// Counters are since the programs started. `nodes`: muxes and hosts.
void fastpath_show_text(const struct store *state, const struct node_list *nodes);
json_t *fastpath_show_json(const struct store *state, const struct node_list *nodes); // for json_decref
