#include "manager/clients/api/explain/explain_trace.h"

#include <string.h>

#include "common/model/limits.h"
#include "common/model/node_state.h"
#include "common/model/value_text.h"
#include "common/packet/headers.h"
#include "manager/clients/rpc/network_cache.h"

const struct explain_answer *explain_trace_end(const struct explain_trace *t)
{
	if (t->network != nullptr && t->has_mux && t->n_hops == 1)
		return &t->at_mux;
	if (t->n_hops > 0)
		return &t->hops[t->n_hops - 1].answer;
	return t->has_mux ? &t->at_mux : nullptr;
}

// Returns the mux to ask: the VIP's holder, or else a mux that announces VIPs, or else any mux that answers.
static const char *choose_mux(const struct node_list *muxes)
{
	const char *best = "";
	for (uint32_t i = 0; i < muxes->n; i++)
		if (muxes->items[i].arrivals.is_held)
			return muxes->items[i].name;
	for (uint32_t i = 0; i < muxes->n; i++) {
		const struct node_status *mux = &muxes->items[i];
		if (node_state_parse(mux->state) == NODE_ANNOUNCING)
			return mux->name;
		if (!node_state_is_unreachable(node_state_parse(mux->state)))
			best = mux->name;
	}
	return best;
}

static int ask_mux(struct client *c, struct explain_trace *t, const struct explain_query *query)
{
	struct explain_query q = *query;
	q.role = ROLE_MUX;
	text_copy(q.name, sizeof q.name, t->mux);
	t->has_mux = client_explain(c, &q, &t->at_mux, &t->err) == 0;
	return t->err.code;
}

// Returns the DIP whose packets are sent to this address, which is either the DIP itself or its `via`.
static const struct dip_info *find_dip(const struct store *state, const struct ip_addr *to)
{
	const struct dip_info *dip = store_lookup_dip(state, to);
	for (uint32_t i = 0; dip == nullptr && i < state->dips.n; i++)
		if (ip_addr_equal(&store_dip(state, i)->via, to))
			dip = store_dip(state, i);
	return dip;
}

static int fetch_object(struct client *c, struct explain_trace *t, enum object_kind kind, const struct ip_addr *addr)
{
	const struct object_key key = object_key_of_addr(kind, addr);
	if (ip_addr_is_unspecified(addr) || store_lookup(t->state, &key) != nullptr)
		return 0;
	return client_query_more(c, query_addr(kind, QUERY_KEY, addr, 0), t->state, &t->err);
}

static int ask_host(struct client *c, struct explain_trace *t, const char *host, const struct explain_query *query)
{
	struct explain_hop *hop = &t->hops[t->n_hops];
	struct explain_query q = *query;
	q.role = ROLE_AGENT;
	text_copy(q.name, sizeof q.name, host);
	if (client_explain(c, &q, &hop->answer, &t->err) != 0) {
		text_copy(t->silent_host, sizeof t->silent_host, host);
		return t->err.code;
	}
	text_copy(hop->host, sizeof hop->host, host);
	t->n_hops++;
	return fetch_object(c, t, OBJECT_DIP, &hop->answer.dip);
}

// Follows an encapsulated packet from host to host. It comes from a mux, from an agent that knows which backend may
// have the connection, or along a route.
static void follow_tunnel(struct client *c, struct explain_trace *t, const struct explain_answer *first)
{
	uint32_t n_asked = 0;
	for (const struct explain_answer *last = first; last->verdict == EXPLAIN_SENT && n_asked++ < LIMIT_DIPS_PER_VIP;
	     last = explain_trace_end(t)) {
		if (fetch_object(c, t, OBJECT_DIP, &last->to) != 0)
			return;
		const struct dip_info *dip = find_dip(t->state, &last->to);
		if (dip == nullptr) {
			t->is_unattached = true;
			error_set(&t->err, ERR_NOT_FOUND, "%s is not attached to any host, so packets to it are lost",
			          IP_ADDR_TEXT(&last->to));
			return;
		}
		const struct explain_query query = { .inner = last->outer };
		t->n_hops -= t->n_hops == EXPLAIN_HOPS_MAX; // a long search reuses the last entry, to show where it ends
		if (ask_host(c, t, dip->host, &query) != 0)
			return;
	}
}

static void run_inbound(struct client *c, struct explain_trace *t)
{
	if (ask_mux(c, t, &t->query) == 0)
		follow_tunnel(c, t, &t->at_mux);
}

// Asks a mux about the destination's reply if that goes to the VIP's port, and not to the DIP itself.
static void ask_about_answer(struct client *c, struct explain_trace *t)
{
	const struct explain_answer *a = &t->hops[0].answer;
	const struct explain_query answer = { .src = t->query.dst,
		                                  .dst = a->vip,
		                                  .src_port = t->query.dst_port,
		                                  .dst_port = a->vip_port,
		                                  .protocol = t->query.protocol };
	const struct vip_config *vip = store_lookup_vip(t->state, &a->vip);
	if (a->verdict == EXPLAIN_SENT && vip != nullptr && !vip->vm.is_direct)
		(void)ask_mux(c, t, &answer);
}

// Follows a packet within a private network. Both ends belong to the tenant, so the trace goes on to the receiver.
static void follow_in_network(struct client *c, struct explain_trace *t)
{
	char text[IP_ADDR_TEXT_BYTES];
	const struct ip_addr *dst = &t->query.dst;
	if (t->vip != nullptr) {
		run_inbound(c, t);
		return;
	}
	if (fetch_object(c, t, OBJECT_DIP, dst) != 0)
		return;
	const struct dip_info *receiver = store_lookup_dip(t->state, dst);
	if (receiver != nullptr) {
		(void)ask_host(c, t, receiver->host, &t->query);
		return;
	}
	const char *problem = subnet_address_problem(&t->network->blocks[network_find_block(t->network, dst)], dst);
	t->is_unattached = true;
	ip_addr_format(dst, text);
	if (problem != nullptr)
		error_set(&t->err, ERR_NOT_FOUND, "no VM gets packets to %s: %s. A network is routed, and has no broadcast",
		          text, problem);
	else
		error_set(&t->err, ERR_NOT_FOUND, "no running VM has %s, so packets to it are lost", text);
}

bool explain_trace_is_tunnelled_to_vip(const struct explain_trace *t)
{
	return t->vip != nullptr && ip_addr_equal(&t->vip->vip, &t->hops[0].answer.next_hop);
}

static void follow_route(struct client *c, struct explain_trace *t)
{
	if (explain_trace_is_tunnelled_to_vip(t)) {
		struct explain_query query = t->query;
		query.src = ip_addr_is_unspecified(&query.source) ? query.src : query.source;
		query.inner = t->hops[0].answer.outer;
		if (ask_mux(c, t, &query) == 0)
			follow_tunnel(c, t, &t->at_mux);
		return;
	}
	const struct network *network = network_cache_match(c, &t->query.src);
	for (uint32_t i = 0; network != nullptr && t->network == nullptr && i < network->n_routes; i++) {
		const struct optional_prefix *route = &network->routes[i].destination;
		if (ip_prefix_contains(&route->prefix, &t->query.dst) && route->prefix.bits >= t->route.prefix.bits)
			t->route = *route;
	}
	if (fetch_object(c, t, OBJECT_DIP, &t->hops[0].answer.next_hop) == 0)
		follow_tunnel(c, t, &t->hops[0].answer);
}

static void ask_closed_vm(struct client *c, struct explain_trace *t)
{
	struct explain_query query = t->query;
	query.src = ip_addr_is_unspecified(&query.source) ? query.src : query.source;
	(void)ask_host(c, t, store_lookup_dip(t->state, &query.dst)->host, &query);
}

static void run_outbound(struct client *c, struct explain_trace *t)
{
	const struct dip_info *dip = store_lookup_dip(t->state, &t->query.src);
	struct explain_query query = t->query;
	query.is_from_vm = true;
	if (ask_host(c, t, dip->host, &query) != 0)
		return;
	if (!ip_addr_is_unspecified(&t->hops[0].answer.next_hop))
		follow_route(c, t);
	else if (t->network != nullptr && t->hops[0].answer.verdict == EXPLAIN_SENT)
		follow_in_network(c, t);
	else if (t->is_to_closed_vm && t->hops[0].answer.verdict == EXPLAIN_SENT)
		ask_closed_vm(c, t);
	else if (fetch_object(c, t, OBJECT_VIP, &t->hops[0].answer.vip) == 0)
		ask_about_answer(c, t);
}

static void trace_once(struct client *c, struct explain_trace *t, bool is_first)
{
	t->query.is_first = is_first;
	t->err = (struct error){};
	t->n_hops = 0;
	t->has_mux = false;
	if (t->is_outbound)
		run_outbound(c, t);
	else if (t->is_to_closed_vm)
		ask_closed_vm(c, t);
	else
		run_inbound(c, t);
}

static bool is_known(const struct explain_trace *t)
{
	for (uint32_t i = 0; i < t->n_hops; i++)
		if (t->hops[i].answer.flow[0] != '\0' && !t->hops[i].answer.begins)
			return true;
	return false;
}

void explain_trace_run(struct client *c, struct explain_trace *t)
{
	const bool may_be_known = t->query.protocol == IP_PROTO_TCP && !t->is_example;
	text_copy(t->mux, sizeof t->mux, choose_mux(t->muxes));
	if (may_be_known)
		trace_once(c, t, false);
	if (!may_be_known || (t->err.code == 0 && !is_known(t)))
		trace_once(c, t, t->query.protocol == IP_PROTO_TCP);
}

// Earlier drops do not count as a limit if the VIP's limits have been removed since.
struct arrivals_sum explain_trace_arrivals(const struct explain_trace *t)
{
	if (t->vip == nullptr)
		return (struct arrivals_sum){};
	struct arrivals_sum sum = vip_arrivals_sum(t->muxes, &t->vip->vip);
	sum.is_limited &= t->vip->limits.burst_ms != 0;
	return sum;
}

bool explain_trace_is_withdrawn(const struct explain_trace *t)
{
	return t->vip != nullptr && vip_history_is_withdrawn(store_lookup_history(t->state, &t->vip->vip));
}
