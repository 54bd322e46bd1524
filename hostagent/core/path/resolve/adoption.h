// A VM's packet from an endpoint's port, whose flow nobody here knows: the flow begins from the VM's side.
#pragma once

#include "hostagent/core/path/packet/decision.h"

static HOT_PATH bool adoption_is_possible(const struct agent *a, const struct packet *p)
{
	return agent_config_is_served(a->config, p->ip.src, p->ip.src_port, ip_protocol_of_endpoint(p->ip.protocol));
}

bool adoption_resolve(const struct agent *a, const struct packet *p, struct decision *d);

// Any packet from a VIP. It must fit an as_is endpoint that lists the DIP.
bool adoption_resolve_as_is(const struct agent *a, const struct packet *p, struct decision *d);
