#include "hostagent/core/path/commit/refusal.h"

#include "hostagent/core/path/commit/open.h"
#include "hostagent/core/path/conntrack/failover.h"
#include "hostagent/core/path/conntrack/limits.h"

static bool drop_at_limit(const struct agent *a, const struct flow_tuple *t, struct decision *d)
{
	const enum limit_room room = limits_find_room(a, t);
	if (room < LIMIT_BACKEND_FULL)
		return false;
	return decide_drop(d, room == LIMIT_BACKEND_FULL ? DROP_BACKEND_FULL : DROP_CLIENT_LIMIT);
}

bool commit_refuse_syn(struct agent *a, const struct packet *p, struct decision *d)
{
	if (d->by != BY_ENDPOINT || d->state != FLOW_SYN || !drop_at_limit(a, &d->tuple, d))
		return false;
	metering_on_syn_over_limit(a, metering_meter_of_endpoint(a, &d->tuple));
	commit_reset_syn(a, p, d);
	return true;
}

bool commit_refuse_ack(struct agent *a, const struct packet *p, struct decision *d, struct flow_entry *flow)
{
	if (flow_entry_served_state(flow) != FLOW_SYN_ACK || (p->ip.tcp_flags & TCP_RST) != 0 ||
	    tcp_is_syn(p->ip.tcp_flags))
		return false;
	const struct flow_tuple t = flow_entry_tuple(&a->flows, flow);
	if (!drop_at_limit(a, &t, d))
		return false;
	metering_on_ack_over_limit(a, flow);
	if (flow_entry_has_fastpath(flow))
		fastpath_leave(a, flow);
	agent_flow_forbid(a, flow, d->reason == DROP_BACKEND_FULL ? FLOW_END_BACKEND_FULL : FLOW_END_CLIENT_LIMIT);
	failover_on_segment(a, p, flow);
	return true;
}
