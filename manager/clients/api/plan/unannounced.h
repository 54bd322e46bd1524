// Warns of VIPs that no mux could announce, when a change creates them or changes how they are announced. It also
// warns when a change takes ports of an address that a server already has (common/model/routes/overlap.h).
//
// Only the muxes know their subnets, their machines' addresses and whether they have BGP. It is only advice: without
// their answers there is no warning.
#pragma once

#include <jansson.h>

#include "manager/clients/rpc/client.h"

// Returns the warnings for a plan (plan.h), as an object that maps each VIP's address to a list of sentences. May
// return NULL.
json_t *unannounced_find_for_plan(struct client *c, const struct store *before, const struct change_list *changes);

// Appends the warnings about these changes to a list from plan_warnings. Does not wait for the muxes for an ordinary
// VIP of a BGP site. Ends the client's last query.
void unannounced_warn(struct client *c, const struct store *before, const struct change_list *changes,
                      json_t *warnings);

// Returns ERR_CONFLICT if the new settings return to BGP in a site whose muxes have none.
NODISCARD int unannounced_check_settings(struct client *c, const struct cluster_settings *before,
                                         const struct cluster_settings *after, struct error *err);
