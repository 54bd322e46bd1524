#include "manager/clients/api/status/servers.h"

#include <string.h>

#include "common/base/reason.h"
#include "common/model/objects/machine.h"
#include "manager/clients/api/facts/host_nodes.h"

const char *server_at(const struct status_facts *facts, const char *endpoint)
{
	struct ip_addr addr;
	uint16_t port;
	if (facts->state == nullptr || ip_endpoint_parse(endpoint, &addr, &port, nullptr) != 0)
		return nullptr;
	for (uint32_t i = 0; i < facts->state->muxes.n; i++)
		if (node_info_shares(store_mux(facts->state, i), &addr))
			return store_mux(facts->state, i)->name;
	return nullptr;
}

bool server_has_mux(const struct status_facts *facts, const char *name)
{
	const struct node_info *mux = store_lookup_mux(facts->state, name);
	return mux != nullptr && mux->is_shared;
}

bool server_of_manager_runs(const struct replica_view *r)
{
	const enum reason reason = error_reason(&r->err);
	return r->has_answered || r->has_lost_data || r->err.code == ERR_DENIED || reason == REASON_PORT_CLOSED ||
	       reason == REASON_CONNECTION_LIMIT;
}

bool server_shows_life(const struct status_facts *facts, const char *name)
{
	const struct node_status *mux = node_list_lookup(facts->nodes, ROLE_MUX, name);
	if (mux != nullptr && !node_is_unreachable(mux))
		return true;
	for (const struct replica_view *r = facts->managers->items; r < facts->managers->items + facts->managers->n; r++) {
		const char *server = server_at(facts, r->info.api);
		if (server != nullptr && strcmp(server, name) == 0 && server_of_manager_runs(r))
			return true;
	}
	return false;
}
