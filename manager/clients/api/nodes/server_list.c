// Lists the servers. A server is a mux and a host of one name, or one of the two, with the manager at its address.
#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/model/node_state.h"
#include "manager/clients/api/base/page.h"
#include "manager/clients/api/facts/host_nodes.h"
#include "manager/clients/api/nodes/node_json.h"
#include "manager/clients/api/nodes/nodes.h"
#include "manager/clients/api/nodes/server_quorum.h"
#include "manager/clients/documents/json_values.h"
#include "manager/core/machines/lost_server.h"

struct server_parts {
	json_t *roles;
	json_t *silent; // the roles that do not answer
};

static void add_role(struct server_parts *p, const char *role, bool answers)
{
	json_array_append_new(p->roles, json_string(role));
	if (!answers)
		json_array_append_new(p->silent, json_string(role));
}

static bool node_answers(const struct node_status *node)
{
	return node != nullptr && !node_is_unreachable(node);
}

static const char *describe_state(const struct server_parts *p)
{
	if (json_array_size(p->silent) == 0)
		return "up";
	return json_array_size(p->silent) == json_array_size(p->roles) ? "down" : "degraded";
}

static const char *describe_manager(const struct cluster_view *view, const struct replica_view *r)
{
	static const char *const names[] = { [MEMBER_VOTES] = "voter",
		                                 [MEMBER_JOINS] = "joining",
		                                 [MEMBER_LEAVES] = "leaving",
		                                 [MEMBER_STANDS_BY] = "standby" };
	if (r == nullptr)
		return nullptr;
	return r == cluster_view_leader(view) ? "leader" : names[r->info.state];
}

static const char *describe_drain(const struct store *state, const struct node_info *mux, const struct node_info *host)
{
	const bool is_mux_drained = mux != nullptr && node_lookup_mux_drain(state, mux->name) != nullptr;
	const bool is_host_drained = host != nullptr && host->drain != HOST_IN_SERVICE;
	if (!is_mux_drained && !is_host_drained)
		return nullptr;
	if (mux != nullptr && !is_mux_drained)
		return "host";
	return host != nullptr && !is_host_drained ? "mux" : "all";
}

static const char *describe_progress(const struct node_status *mux, const struct node_status *host)
{
	const char *of_host = host != nullptr ? host_drain_state(host->census.drain, host) : nullptr;
	if (mux != nullptr && node_state_parse(mux->state) == NODE_DRAINING)
		return "draining";
	return of_host != nullptr ? of_host : "drained";
}

static json_t *make_held(const struct store *state, const struct node_status *mux)
{
	json_t *held = json_array();
	for (uint32_t i = 0; mux != nullptr && i < mux->announce.n_held; i++) {
		const struct vip_config *vip = store_lookup_vip(state, &mux->announce.held[i]);
		if (vip != nullptr)
			json_array_append_new(held, json_pack("{s:o, s:s?}", "vip", json_from_addr(&vip->vip), "name",
			                                      vip->name[0] != '\0' ? vip->name : nullptr));
	}
	return held;
}

static json_t *make_server(const struct api_call *call, const struct cluster_view *view, const struct node_info *node)
{
	const struct store *state = &call->state;
	const struct node_info *mux = store_lookup_mux(state, node->name);
	const struct node_info *host = store_lookup_host(state, node->name);
	const struct node_status *mux_status = node_list_lookup(&call->nodes, ROLE_MUX, node->name);
	const struct node_status *host_status = node_list_lookup(&call->nodes, ROLE_AGENT, node->name);
	const char *drained = describe_drain(state, mux, host);
	const struct replica_view *manager = server_quorum_member(view, lost_server_manager_of(state, node));
	struct server_parts p = { json_array(), json_array() };
	if (manager != nullptr)
		add_role(&p, "manager", manager->has_answered);
	if (mux != nullptr)
		add_role(&p, "mux", node_answers(mux_status));
	if (host != nullptr)
		add_role(&p, "agent", node_answers(host_status));
	return json_pack("{s:s, s:o, s:o, s:s, s:o, s:s?, s:s?, s:s?, s:o, s:i}", "name", node->name, "address",
	                 json_from_addr(&node->addr), "roles", p.roles, "state", describe_state(&p), "silent", p.silent,
	                 "manager", describe_manager(view, manager), "drained", drained, "drain",
	                 drained != nullptr ? describe_progress(mux_status, host_status) : nullptr, "holds",
	                 make_held(state, mux_status), "n_held",
	                 mux_status != nullptr ? (int)mux_status->announce.held_vips : 0);
}

static void mark_isolated(const struct node_list *nodes, json_t *servers)
{
	const struct node_status *mux = node_find_isolated(nodes);
	for (size_t i = 0; mux != nullptr && json_array_size(servers) > 1 && i < json_array_size(servers); i++)
		if (strcmp(json_get_text(json_array_get(servers, i), "name"), mux->name) == 0)
			json_object_set_new(json_array_get(servers, i), "cut_off", json_true());
}

// Fetches the managers, muxes and hosts, and the VIPs that the muxes hold. A brief list of nodes would lack those VIPs,
// and most of the healthy hosts.
static int fetch_servers(struct api_call *call, struct cluster_view *view)
{
	const struct nodes_request which = { .detail = DETAIL_NONZERO, .vip_page = 1 };
	TRY(cluster_view_ask(call->managers, false, view, &call->err));
	TRY(client_list_nodes(call->client, &which, &call->nodes, &call->err));
	TRY(api_query(call, query_all(OBJECT_MUX, 0)));
	TRY(api_query_more(call, query_all(OBJECT_HOST, 0)));
	TRY(api_query_more(call, query_all(OBJECT_MANAGER, 0)));
	for (uint32_t i = 0; i < call->nodes.n; i++) {
		const struct announce_status *a = &call->nodes.items[i].announce;
		const struct query held = { .kind = OBJECT_VIP, .by = QUERY_KEY, .n_addrs = a->n_held, .addrs = a->held };
		if (a->n_held > 0)
			TRY(api_query_more(call, held));
	}
	return 0;
}

int nodes_list_servers(struct api_call *call, json_t *args, json_t **ret_result)
{
	const struct store *state = &call->state;
	SCOPED_MEMORY struct cluster_view *view = memory_array(1, sizeof *view);
	if (view == nullptr)
		return error_set(&call->err, ERR_NO_MEMORY, "out of memory");
	TRY(fetch_servers(call, view));
	json_t *items = json_array();
	for (uint32_t i = 0; i < state->muxes.n; i++)
		json_array_append_new(items, make_server(call, view, store_mux(state, i)));
	for (uint32_t i = 0; i < state->hosts.n; i++)
		if (store_lookup_mux(state, store_host(state, i)->name) == nullptr)
			json_array_append_new(items, make_server(call, view, store_host(state, i)));
	mark_isolated(&call->nodes, items);
	*ret_result = page_cut(items, args, "name");
	return 0;
}
