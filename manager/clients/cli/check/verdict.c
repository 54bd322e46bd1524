#include "manager/clients/cli/check/verdict.h"

#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>

#include "common/packet/drop.h"
#include "common/packet/headers.h"

static enum check_cause_type reword(enum check_cause_type cause, bool is_on_segment, bool is_server)
{
	if (is_on_segment && cause == CAUSE_NOT_ANNOUNCED)
		return CAUSE_NOT_ANNOUNCED_ON_SEGMENT;
	if (is_on_segment && cause == CAUSE_ROUTE_NOT_ACCEPTED)
		return CAUSE_ROUTE_NOT_ACCEPTED_ON_SEGMENT;
	if (is_on_segment && cause == CAUSE_ROUTE_LOST)
		return CAUSE_ROUTE_LOST_ON_SEGMENT;
	if (is_server && cause == CAUSE_PORT_CLOSED)
		return CAUSE_PORT_CLOSED_AT_SERVER;
	return is_server && cause == CAUSE_VM_SILENT ? CAUSE_VM_SILENT_AT_SERVER : cause;
}

static struct check_path fail(enum check_stage stage, enum check_cause_type cause)
{
	return (struct check_path){ .cause = &check_causes[cause], .stage = stage };
}

static bool lacks_endpoint(const struct check *c)
{
	return c->config != nullptr && !vip_config_has_vm(c->config) &&
	       vip_config_match_endpoint(c->config, c->protocol, c->port) == nullptr;
}

static enum check_cause_type cause_of_drop(const char *name)
{
	static const struct {
		enum drop_reason reason;
		enum check_cause_type cause;
	} rows[] = {
		{ DROP_OVER_VIP_PPS, CAUSE_LIMIT },        { DROP_OVER_VIP_BPS, CAUSE_LIMIT },
		{ DROP_OVER_VIP_SYN, CAUSE_LIMIT },        { DROP_ACCESS_DENIED, CAUSE_ACCESS_LIST },
		{ DROP_GROUP_IN, CAUSE_SECURITY_GROUP },   { DROP_ENDPOINT_REFUSING, CAUSE_ENDPOINT_DOWN },
		{ DROP_OVER_DIP_PPS, CAUSE_EGRESS_LIMIT }, { DROP_OVER_DIP_BPS, CAUSE_EGRESS_LIMIT },
		{ DROP_VM_CLOSED, CAUSE_VM_CLOSED },
	};
	for (size_t i = 0; i < countof(rows); i++)
		if (strcmp(name, drop_reason_name(rows[i].reason)) == 0)
			return rows[i].cause;
	return CAUSE_DROPPED;
}

// No node is known to have had a packet of the connection.
static struct check_path evaluate_unseen(const struct check *c, const struct check_connection *k, bool is_any_seen)
{
	const bool has_drop = k->drop[0] != '\0';
	// Muxes do not count for a VIP what they refuse, nor most of what they drop.
	const bool would_be_counted = k->outcome != CHECK_REFUSED && k->drop_stage != CHECK_MUX;
	const bool is_absent =
		(c->is_captured && (!c->may_miss_nat || is_any_seen)) || (c->has_no_arrivals && would_be_counted);
	if (c->is_blackholed)
		return fail(CHECK_ROUTER, CAUSE_BLACKHOLED);
	if (c->is_withdrawn)
		return fail(CHECK_ROUTER, CAUSE_VIP_WITHDRAWN);
	if (c->is_unannounced && (is_absent || !has_drop))
		return fail(CHECK_ROUTER, CAUSE_NOT_ANNOUNCED);
	if (is_absent && c->is_diverted)
		return fail(CHECK_ROUTER, CAUSE_DIVERTED);
	if (is_absent)
		return fail(CHECK_ROUTER, c->is_unused && !is_any_seen ? CAUSE_ROUTE_NOT_ACCEPTED : CAUSE_ROUTE_LOST);
	if (c->is_captured)
		return fail(CHECK_STAGES, CAUSE_NOT_SEEN);
	if (has_drop)
		return fail(k->drop_stage, cause_of_drop(k->drop));
	if (k->outcome == CHECK_REFUSED)
		return fail(CHECK_STAGES, CAUSE_REFUSED);
	return c->has_limit_drops && k->outcome == CHECK_TIMED_OUT ? fail(CHECK_MUX, CAUSE_LIMIT)
	                                                           : fail(CHECK_STAGES, CAUSE_UNKNOWN);
}

static struct check_path evaluate_connection(const struct check *c, const struct check_connection *k, bool is_any_seen)
{
	// A retransmission may get a connection past a limit, but its client has had to wait.
	if (k->outcome == CHECK_CONNECTED) {
		const bool is_limited =
			cause_of_drop(k->drop) == CAUSE_LIMIT || (!c->is_captured && c->has_limit_drops && k->time_us >= 1000000);
		return is_limited ? fail(CHECK_MUX, CAUSE_LIMIT) : (struct check_path){ .stage = CHECK_STAGES };
	}
	if (k->outcome == CHECK_NOT_SENT)
		return c->is_blackholed ? fail(CHECK_ROUTER, CAUSE_BLACKHOLED) : fail(CHECK_CLIENT, CAUSE_NOT_SENT);
	if (lacks_endpoint(c))
		return fail(CHECK_MUX, CAUSE_NO_ENDPOINT);
	if (k->reached == CHECK_CLIENT)
		return evaluate_unseen(c, k, is_any_seen);
	if (k->drop[0] != '\0' && k->drop_stage >= k->reached)
		return fail(k->drop_stage, cause_of_drop(k->drop));
	if (k->reached < CHECK_VM)
		return c->is_captured ? fail(CHECK_HOST, CAUSE_HOST_NOT_REACHED) : fail(CHECK_STAGES, CAUSE_UNKNOWN);
	if (k->outcome == CHECK_REFUSED)
		return fail(CHECK_VM, CAUSE_PORT_CLOSED);
	if (k->reached == CHECK_BACK)
		return fail(CHECK_BACK, CAUSE_NO_WAY_BACK);
	return fail(CHECK_VM,
	            c->protocol == IP_PROTO_UDP && k->outcome == CHECK_TIMED_OUT ? CAUSE_UDP_UNANSWERED : CAUSE_VM_SILENT);
}

static int compare_paths(const void *a, const void *b)
{
	const struct check_path *x = a;
	const struct check_path *y = b;
	int order = strcmp(x->cause != nullptr ? x->cause->word : "", y->cause != nullptr ? y->cause->word : "");
	if (order == 0 && x->cause != nullptr)
		order = strcmp(x->first->drop, y->first->drop);
	if (order == 0)
		order = (int)x->stage - (int)y->stage;
	if (order == 0 && x->stage > CHECK_MUX)
		order = ip_addr_compare(&x->first->dip, &y->first->dip);
	return order != 0 ? order : (int)x->first->outcome - (int)y->first->outcome;
}

void check_evaluate(const struct check *c, struct check_verdict *ret_verdict)
{
	struct check_verdict *v = ret_verdict;
	bool is_any_seen = false;
	v->n_succeeded = v->n_paths = 0;
	for (uint32_t i = 0; i < c->n; i++)
		is_any_seen |= c->connections[i].reached != CHECK_CLIENT;
	for (uint32_t i = 0; i < c->n; i++) {
		const struct check_connection *k = &c->connections[i];
		struct check_path *next = &v->paths[v->n_paths];
		*next = evaluate_connection(c, k, is_any_seen);
		if (next->cause != nullptr)
			next->cause = &check_causes[reword(next->cause->type, c->is_on_segment, k->is_server)];
		next->first = k;
		next->has_one_mux = true;
		struct check_path *p = v->paths;
		while (compare_paths(p, next) != 0)
			p++;
		v->n_paths += p == next;
		v->n_succeeded += p->cause == nullptr;
		p->n++;
		p->has_one_mux &= strcmp(p->first->mux, k->mux) == 0;
		p->slowest_us = k->time_us > p->slowest_us ? k->time_us : p->slowest_us;
	}
	v->is_well = v->n_succeeded == c->n && c->outside_fault[0] == '\0';
	qsort(v->paths, v->n_paths, sizeof *v->paths, compare_paths);
}
