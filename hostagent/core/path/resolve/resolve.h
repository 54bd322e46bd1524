// Stage 4: from a packet, its flow (d->flow) and a const agent to a decision.
//
// Each direction has one ordered list of resolvers. A resolver returns true when it has decided, and the list ends there. One that returns false
// may have noted something for those behind it: that the flow is stale, or that the packet is another local DIP's.
#pragma once

#include "hostagent/core/path/packet/decision.h"
#include "hostagent/core/path/resolve/routed.h"

// Runs the resolvers for a packet that does not come straight from a VM.
void resolve_inbound(const struct agent *a, const struct packet *p, struct decision *d);
// Runs the resolvers for a packet from a VM.
void resolve_outbound(const struct agent *a, const struct packet *p, struct decision *d);

// Returns the as_is flow of SNAT that a VM's packet belongs to or that its error is about, or NULL.
const struct flow_entry *resolve_leased_flow(const struct agent *a, const struct packet *p);

// Decides about a packet of the kinds from PACKET_LATER_FRAGMENT on, which need no flow.
void resolve_special(const struct agent *a, const struct packet *p, struct decision *d);

// Decides about a packet, with the resolvers for its kind and direction.
static HOT_PATH void resolve(const struct agent *a, const struct packet *p, struct decision *d)
{
	if (p->kind >= PACKET_LATER_FRAGMENT)
		resolve_special(a, p, d);
	else if (p->origin == FROM_VM)
		resolve_outbound(a, p, d);
	else
		resolve_inbound(a, p, d);
	if (p->origin == FROM_VM && d->rewrite != REWRITE_NONE && a->config->had_routes)
		routed_answer(a, p, d);
}
