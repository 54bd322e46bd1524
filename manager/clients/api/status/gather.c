#include "manager/clients/api/status/gather.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/base/reason.h"
#include "common/base/scope.h"
#include "common/io/os/clock.h"
#include "common/model/node_state.h"
#include "common/tls/credentials.h"
#include "manager/clients/api/facts/caller.h"
#include "manager/clients/api/facts/host_nodes.h"
#include "manager/clients/api/status/servers.h"
#include "manager/clients/rpc/traffic_fetch.h"
#include "manager/core/state/addr_list.h"

#define MANAGER_ANSWER_MS 2000 // a manager that takes longer counts as unreachable

// Fills the view from the open connection, and returns true if that leads to the leader and the caller is a tenant. A
// tenant's overview says nothing about followers, so this spares it a TLS handshake with each manager.
static bool ask_leader_alone(struct client *c, struct cluster_view *view)
{
	const struct message request = { .type = MESSAGE_CLUSTER_REQUEST };
	struct error err = {};
	struct message reply;
	if (!client_is_idle(c) || client_request(c, &request, MESSAGE_CLUSTER_REPLY, &reply, &err) != 0)
		return false;
	view->n = 1;
	view->items[0] = (struct replica_view){ .has_answered = true, .reply = reply.cluster };
	message_fini(&reply);
	return view->items[0].reply.is_leader && cluster_reply_is_filtered(&view->items[0].reply);
}

static int ask_managers(struct api_call *call, enum gather_extent extent, struct cluster_view *view)
{
	struct client_config config = *call->managers;
	if (extent == GATHER_WORST && ask_leader_alone(call->client, view))
		return 0;
	if (config.timeout_ms > MANAGER_ANSWER_MS)
		config.timeout_ms = MANAGER_ANSWER_MS;
	int code = cluster_view_ask(&config, false, view, &call->err);
	// The leader may have lost its power a moment ago. By the end of the wait for it, the others have noticed.
	const struct replica_view *hidden = code == 0 ? cluster_view_hidden_leader(view) : nullptr;
	if (hidden != nullptr && !server_of_manager_runs(hidden))
		code = cluster_view_ask(&config, false, view, &call->err);
	// Right after a sign-in, a follower may not know the token yet. It counts as answering, with an empty reply.
	for (uint32_t i = 0; i < view->n; i++)
		view->items[i].has_answered |= error_reason(&view->items[i].err) == REASON_TOKEN_UNVERIFIED;
	return code;
}

// Fetches the VIPs that have a fault, and the totals. If the caller gets no totals, all its VIPs and DIPs are fetched,
// so that they can be counted.
static int get_all_vips(struct api_call *call, struct status_facts *facts)
{
	const int code =
		api_query(call, (struct query){ .kind = OBJECT_VIP, .by = QUERY_TROUBLE, .with = WITH_DIPS | WITH_POLICY });
	facts->totals = client_totals(call->client);
	if (code != 0)
		return code;
	if (!facts->totals.is_known) {
		TRY(api_query_more(call, query_all(OBJECT_VIP, WITH_DIPS)));
		TRY(api_query_more(call, query_all(OBJECT_DIP, 0)));
	}
	return traffic_fetch_findings(call->client, nullptr, &call->failing, &call->err);
}

// Asks for the counts of VIPs by health until the leader has them. A new leader needs several requests to grade all
// VIPs.
static int request_counts(struct api_call *call, struct message *ret_reply)
{
	const struct message request = { .type = MESSAGE_FINDINGS_REQUEST, .findings_request.wants_census = true };
	const uint64_t end_ms = clock_ms(CLOCK_MONOTONIC) + call->managers->timeout_ms;
	do {
		TRY(client_request(call->client, &request, MESSAGE_FINDINGS_REPLY, ret_reply, &call->err));
		if (ret_reply->findings.census.is_known)
			return 0;
		message_fini(ret_reply);
	} while (clock_ms(CLOCK_MONOTONIC) < end_ms);
	return error_because(&call->err, REASON_BUSY, "the leader is still counting the VIPs; try again");
}

static int get_worst_vips(struct api_call *call, struct status_facts *facts)
{
	const struct cluster_reply *leader = cluster_view_best(facts->managers);
	struct message reply;
	TRY(request_counts(call, &reply));
	const struct vip_grade_counts *census = &reply.findings.census;
	const struct query worst = {
		.kind = OBJECT_VIP, .by = QUERY_KEY, .with = WITH_DIPS, .n_addrs = census->n_worst, .addrs = census->worst
	};
	const int code = api_query(call, census->n_worst > 0 ? worst : query_all(OBJECT_CLUSTER, 0));
	facts->totals = (struct query_totals){ .is_known = true, .n_vips = census->n_vips };
	facts->totals.n_stopped = (uint32_t)cluster_reply_counter(leader, "dips_stopped", 0);
	facts->totals.n_attached = (uint32_t)cluster_reply_counter(leader, "used_dips", 0) - facts->totals.n_stopped;
	memory_free(reply.findings.census.worst);
	call->failing = reply.findings; // the call frees the items
	call->failing.census.worst = nullptr;
	call->failing.census.n_worst = 0;
	return code;
}

// The events show how a mux has left, also after a change of leader.
static void get_events(struct gathering *g, struct api_call *call)
{
	struct error err = {};
	bool is_needed = false;
	for (uint32_t i = 0; !g->facts.is_partial && i < call->nodes.n; i++)
		is_needed |= node_state_parse(call->nodes.items[i].state) == NODE_DOWN;
	if (is_needed && client_get_events(call->client, 0, &g->events, &err) == 0)
		g->facts.events = &g->events;
}

// Returns true if a manager or mux is missing. Only then are the muxes' addresses needed, which show which programs
// share a server.
static bool misses_program(const struct cluster_view *managers, const struct node_list *nodes)
{
	const struct cluster_reply *leader = cluster_view_best(managers);
	bool is_missing = leader->n_replicas == 1 && leader->lineage.n_managers > 1;
	for (uint32_t i = 0; i < managers->n; i++)
		is_missing |= !managers->items[i].has_answered;
	for (uint32_t i = 0; i < nodes->n && nodes->items[i].role == ROLE_MUX; i++)
		is_missing |= node_is_unreachable(&nodes->items[i]);
	return is_missing;
}

// Adds the muxes to call->state. This needs a separate store, because the request for the nodes has ended the series of
// queries for call->state.
static int add_muxes(struct api_call *call)
{
	SCOPED(store_fini) struct store muxes = {};
	TRY(client_query(call->client, query_all(OBJECT_MUX, 0), &muxes, &call->err));
	for (uint32_t i = 0; i < muxes.muxes.n; i++) {
		struct change put = { .key = object_key_of(OBJECT_MUX, store_mux(&muxes, i)), .node = *store_mux(&muxes, i) };
		if (store_apply(&call->state, &put) != 0)
			return error_set(&call->err, ERR_NO_MEMORY, "out of memory");
	}
	return 0;
}

// If the query fails, the networks stay without findings.
static void get_networks(struct gathering *g, struct api_call *call, enum gather_extent extent)
{
	enum { N_EXAMPLES = 10 };
	struct error err = {};
	const struct query query = { .kind = OBJECT_NETWORK,
		                         .by = QUERY_TROUBLE,
		                         .limit = extent == GATHER_WORST ? N_EXAMPLES : 0 };
	if (!client_has_networks(call->client) || client_query(call->client, query, &g->networks, &err) != 0)
		return;
	g->facts.networks = &g->networks;
	g->facts.silent_resolvers = client_last_page(call->client)->silent_resolvers;
}

// Lists the VIPs that may have a fault. If the muxes report a whole range of addresses, only the list of all VIPs shows
// which VIPs are affected.
static int list_suspects(struct gathering *g, struct api_call *call)
{
	const struct vip_facts facts = status_facts_of_vips(&g->facts);
	struct store all = {};
	bool has_more;
	int code = vip_verdict_list_suspects(&facts, &g->suspects, &has_more);
	if (code == 0 && has_more) // after an error, the findings still name the range
		has_more = client_query(call->client, query_all(OBJECT_VIP, 0), &all, &(struct error){}) == 0;
	for (uint32_t i = 0; code == 0 && has_more && i < all.vips.n; i++)
		if (vip_verdict_of_route(&facts, &store_vip(&all, i)->vip).cause != nullptr)
			code = addr_list_append(&g->suspects, &store_vip(&all, i)->vip);
	store_fini(&all);
	addr_list_make_set(&g->suspects);
	g->facts.suspects = g->suspects;
	return code == 0 ? 0 : error_set(&call->err, ERR_NO_MEMORY, "out of memory");
}

// A brief status lacks the DIPs, whose connections show whether a host is still draining.
static void add_dips_of_drained(struct api_call *call)
{
	const struct nodes_request which = { .role = ROLE_AGENT, .detail = DETAIL_NONZERO, .state = "drained" };
	SCOPED(node_list_fini) struct node_list drained = {};
	for (struct node_status *host = call->nodes.items; host < call->nodes.items + call->nodes.n; host++) {
		if (host->census.drain != HOST_DRAINED || host->n_dips > 0)
			continue;
		if (drained.n == 0 && client_list_nodes(call->client, &which, &drained, &(struct error){}) != 0)
			return;
		struct node_status *full = (struct node_status *)node_list_lookup(&drained, ROLE_AGENT, host->name);
		if (full != nullptr) {
			memory_free(host->dips);
			host->dips = TAKE(full->dips);
			host->n_dips = TAKE(full->n_dips);
		}
	}
}

static int ask_leader(struct gathering *g, struct api_call *call, enum gather_extent extent)
{
	struct status_facts *facts = &g->facts;
	struct nodes_request nodes = { .detail = DETAIL_BRIEF };
	if (extent == GATHER_WORST) // muxes list their unused VIPs from this address on
		memset(&nodes.arrivals_of, 0xff, sizeof nodes.arrivals_of);
	TRY(extent == GATHER_ALL ? get_all_vips(call, facts) : get_worst_vips(call, facts));
	TRY(api_query_more(call, query_all(OBJECT_HOST_GONE, 0)));
	TRY(api_query_more(call, query_all(OBJECT_POOL, WITH_PREFIXES)));
	facts->n_full_prefixes = client_last_page(call->client)->n_prefixes;
	memcpy(facts->full_prefixes, client_last_page(call->client)->prefixes, sizeof facts->full_prefixes);
	facts->nodes_asked.from_ms = clock_ms(CLOCK_REALTIME);
	TRY(client_list_nodes(call->client, &nodes, &call->nodes, &call->err));
	facts->nodes_asked.to_ms = clock_ms(CLOCK_REALTIME);
	if (!facts->is_partial && misses_program(g->managers, &call->nodes))
		TRY(add_muxes(call));
	facts->state = &call->state;
	facts->nodes = &call->nodes;
	facts->failing = call->failing;
	facts->live = client_live_view(call->client);
	facts->copy = client_copy_source(call->client);
	TRY(list_suspects(g, call));
	if (facts->live != nullptr)
		return 0;
	add_dips_of_drained(call);
	get_events(g, call);
	get_networks(g, call, extent);
	return 0;
}

// Fetches the names of VIPs that have findings but are not in the state. Clients can fail at a VIP whose stored state
// shows no fault, so the leader has not sent that VIP. If this query does not bring it either, the finding only lacks
// the name.
static void name_other_vips(struct api_call *call, struct findings *f)
{
	SCOPED(addr_list_fini) struct addr_list vips = {};
	struct error err = {};
	int code = 0;
	for (uint32_t i = 0; code == 0 && i < f->n; i++) {
		struct ip_addr vip;
		if (f->items[i].tenant[0] == '\0' && finding_get_vip(&f->items[i], &vip))
			code = addr_list_append(&vips, &vip);
	}
	const struct query query = { .kind = OBJECT_VIP, .by = QUERY_KEY, .n_addrs = vips.n, .addrs = vips.items };
	if (vips.n > 0 && client_query(call->client, query, &call->troubled, &err) == 0)
		findings_name_vips(f, &call->troubled);
}

static bool is_copy_available(const struct cluster_view *view)
{
	for (uint32_t i = 0; i < view->n; i++)
		if (view->items[i].offers_copy)
			return cluster_view_hidden_leader(view) == nullptr;
	return false;
}

// A manager waits out an election before it shows its copy, so a new leader may answer instead.
static int ask_state(struct gathering *g, struct api_call *call, enum gather_extent extent)
{
	if (cluster_view_leader(g->managers) != nullptr) {
		client_accept_copy(call->client, false);
		return ask_leader(g, call, extent);
	}
	if (!is_copy_available(g->managers))
		return 0;
	client_accept_copy(call->client, true);
	TRY(ask_leader(g, call, GATHER_ALL));
	if (g->facts.live != nullptr)
		return 0;
	const int code = ask_managers(call, extent, g->managers);
	g->facts.managers_asked.to_ms = clock_ms(CLOCK_REALTIME);
	return code;
}

int gathering_init(struct gathering *g, struct api_call *call, enum gather_extent extent)
{
	struct status_facts *facts = &g->facts;
	*g = (struct gathering){ .managers = memory_array(1, sizeof *g->managers) };
	if (g->managers == nullptr)
		return error_set(&call->err, ERR_NO_MEMORY, "out of memory");
	facts->managers = g->managers;
	facts->own = caller_has_token(call) ? nullptr : credentials_certificate(call->managers->credentials);
	facts->managers_asked.from_ms = clock_ms(CLOCK_REALTIME);
	TRY(ask_managers(call, extent, g->managers));
	facts->managers_asked.to_ms = clock_ms(CLOCK_REALTIME);
	facts->is_partial = cluster_reply_is_filtered(cluster_view_best(g->managers));
	const int code = ask_state(g, call, extent);
	if (code == ERR_VERSION || caller_is_refused(call, &call->err) || (code == ERR_DENIED && caller_has_token(call)))
		return code;
	if (code == ERR_DENIED) {
		error_copy(&g->refusal, &call->err);
		facts->refusal = &g->refusal;
	}
	call->err = (struct error){};
	facts->now_ms = clock_ms(CLOCK_REALTIME);
	if (findings_make(facts, &g->findings) != 0)
		return error_set(&call->err, ERR_NO_MEMORY, "out of memory");
	name_other_vips(call, &g->findings);
	return 0;
}

void gathering_fini(struct gathering *g)
{
	findings_fini(&g->findings);
	event_list_fini(&g->events);
	store_fini(&g->networks);
	addr_list_fini(&g->suspects);
	memory_free(g->managers);
}
