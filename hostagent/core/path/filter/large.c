#include "hostagent/core/path/conntrack/flows.h"
#include "hostagent/core/path/filter/filter.h"

#include "hostagent/core/path/packet/read_only.h"

// A flow that is half-open or has ended may not be the one that is meant, and a detour is reported to the muxes.
static bool is_for_one_packet(const struct agent *a, const struct packet *p, const struct decision *d)
{
	// A neighbor's frame may have been rewritten already, so its packets could not take the first pass again.
	const bool opens = decision_opens(d) && p->origin != FROM_NEIGHBOR;
	if (d->by >= BY_CHAIN || opens || (d->notes & NOTE_STALE) != 0)
		return true;
	return d->flow_op == OP_FOLLOW && p->origin == FROM_MUX &&
	       (flow_entry_is_half_open(d->flow) || agent_flow_is_over(d->flow) || chain_is_detour(p->mark));
}

void filter_large(const struct agent *a, const struct packet *p, struct decision *d)
{
	const bool is_for_vm = d->action == ACTION_TO_VM || (d->action == ACTION_AGAIN && d->again == FROM_NEIGHBOR) ||
	                       (d->action == ACTION_ROUTE && d->port != AGENT_NO_PORT);
	if (!is_for_one_packet(a, p, d) && (!is_for_vm || packet_fits_port(a, p, d->port)))
		return;
	decision_begin(d, p);
	decide_as_is(d, AGENT_CUT);
}
