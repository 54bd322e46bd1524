#include "manager/clients/api/facts/host_nodes.h"

#include <string.h>

#include "common/io/rpc/manager_link.h"
#include "common/model/node_state.h"
#include "manager/clients/rpc/live_view.h"
#include "manager/core/joining/dormant.h"

bool node_is_unreachable(const struct node_status *node)
{
	return node_state_is_unreachable(node_state_parse(node->state));
}

const struct node_status *node_find_isolated(const struct node_list *nodes)
{
	const struct node_status *mux = nullptr; // muxes come first
	for (const struct node_status *node = nodes->items; node < nodes->items + nodes->n; node++) {
		if (node_is_unreachable(node))
			continue;
		if (mux == nullptr)
			mux = node;
		if (strcmp(node->name, mux->name) != 0 || node->n_alike > 0)
			return nullptr;
	}
	return mux != nullptr && mux->role == ROLE_MUX && node_is_cut_off(mux) ? mux : nullptr;
}

const char *host_drain_state(uint32_t drain, const struct node_status *host)
{
	for (uint32_t i = 0; drain == HOST_DRAINED && host != nullptr && i < host->n_dips; i++)
		if (host->dips[i].flows > 0)
			return "draining";
	return host_drain_name(drain);
}

const char *host_count_state(const struct store *state, const struct node_status *host)
{
	const struct object_key key = object_key_of_name(OBJECT_HOST_GONE, host->name);
	const struct store_mark *gone = state != nullptr ? store_lookup_mark(state, &key) : nullptr;
	const char *drain = host_drain_state(host->census.drain, host);
	if (gone != nullptr && mark_is_dormant(&gone->info))
		return "dormant";
	if (node_is_unreachable(host))
		return host->state;
	if (gone != nullptr && !store_mark_is_awaited(gone))
		return "gone";
	return drain != nullptr ? drain : host->state;
}

uint64_t node_find_lag(const struct store *state, const struct node_status *node)
{
	return state->version > node->version ? state->version - node->version : 0;
}

uint64_t node_sum_counter(const struct node_status *node, const char *name)
{
	uint64_t sum = 0;
	for (uint32_t i = 0; i < node->n_counters; i++)
		if (strcmp(node->counters[i].name, name) == 0)
			sum += node->counters[i].value;
	return sum;
}

const struct dip_status *node_lookup_dip(const struct node_status *host, const struct ip_addr *dip)
{
	for (uint32_t i = 0; host != nullptr && i < host->n_dips; i++)
		if (ip_addr_equal(&host->dips[i].dip, dip))
			return &host->dips[i];
	return nullptr;
}

json_t *node_make_sampled(const struct node_status *node)
{
	const uint64_t clock_us = node_sum_counter(node, LINK_CLOCK_COUNTER);
	return clock_us != 0 ? json_integer((json_int_t)(clock_us / 1000)) : json_null();
}

const char *node_find_move_obstacle(const struct node_status *host, uint64_t version)
{
	if (host == nullptr || node_is_unreachable(host))
		return "the agent of the new host does not answer";
	if (host->version < version)
		return "the agent of the new host has not heard of the move";
	return host->move_obstacle[0] != '\0' ? host->move_obstacle : nullptr;
}
