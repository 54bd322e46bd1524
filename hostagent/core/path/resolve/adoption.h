// A VM's packet from an endpoint's port, whose flow nobody here knows: the flow begins from the VM's side.
#pragma once

#include "hostagent/core/path/packet/decision.h"

// Returns true if a VM's packet comes from a port that an endpoint uses at its DIP.
static HOT_PATH bool adoption_is_possible(const struct agent *a, const struct packet *p)
{
	return agent_config_is_served(a->config, p->ip.src, p->ip.src_port, ip_protocol_of_endpoint(p->ip.protocol));
}

// Adopts the unknown flow of a VM's packet from an endpoint's port. Returns true if it has decided.
bool adoption_resolve(const struct agent *a, const struct packet *p, struct decision *d);

// Adopts the unknown flow of a VM's packet from a VIP, if it fits an as_is endpoint that lists the DIP. It takes any
// packet from a VIP. Returns true if it has decided.
bool adoption_resolve_as_is(const struct agent *a, const struct packet *p, struct decision *d);
