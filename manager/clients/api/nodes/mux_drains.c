// Drains a mux: it asks routers to send its traffic elsewhere, serves on, and withdraws when no packet for a VIP comes any more.
#include <string.h>

#include "common/base/scope.h"
#include "common/model/value_text.h"
#include "manager/clients/api/base/warnings.h"
#include "manager/clients/api/facts/mux_verdict.h"
#include "common/model/node_state.h"
#include "common/model/objects/announced.h"
#include "common/model/stored_causes.h"
#include "manager/clients/api/addresses/drain_plan.h"
#include "manager/clients/api/facts/defaults.h"
#include "manager/clients/api/facts/host_nodes.h"
#include "manager/clients/api/nodes/node_json.h"
#include "manager/clients/api/nodes/nodes.h"

static bool is_drained_for_node(const struct api_call *call, const char *name)
{
	const struct store_mark *drain = node_lookup_mux_drain(&call->state, name);
	return drain != nullptr && cause_read_mark(drain->info.cause) == MARK_CAUSE_NODE_DRAIN;
}

static int submit_mux_drain(struct api_call *call, const json_t *args, bool is_delete, json_t **ret_result)
{
	struct object_key key;
	TRY(node_read_key(call, args, OBJECT_MUX, &key));
	if (!is_delete)
		TRY(api_query(call, query_name(OBJECT_MUX, QUERY_KEY, key.name, 0)));
	struct change change = { .key = object_key_of_name(OBJECT_MUX_DRAIN, key.name), .is_delete = is_delete };
	struct submission s = { .changes = { 1, 1, &change } };
	// A mark keeps its cause, and the chart's site would end a drain that it takes for its own.
	struct change replacement[] = { { .key = change.key, .is_delete = true }, change };
	if (!is_delete && is_drained_for_node(call, key.name))
		s.changes = (struct change_list){ 2, 2, replacement };
	TRY(api_submit(call, args, &s));
	*ret_result = node_make_change(&s, is_delete ? "undrained" : "draining", &key);
	return 0;
}

// ---- the plan ----

static bool is_other_undrained(const struct api_call *call, const struct node_status *mux, const char *drained)
{
	return strcmp(mux->name, drained) != 0 && node_lookup_mux_drain(&call->state, mux->name) == nullptr;
}

// A mux without a backend gets the route of a VIP that stays at its holder only once the others are drained.
static bool would_get_route(const struct store *state, const struct node_status *mux, const struct vip_config *vip)
{
	const struct pool *pool = announced_pool_of(state, vip);
	if (pool == nullptr || !vip->stays_at_holder || mux->announce.routing == ROUTING_NONE)
		return false;
	for (uint32_t i = 0; i < pool->n_advertisements; i++) {
		const struct advertisement *a = &pool->advertisements[i];
		if (a->by == ADVERTISE_BGP && advertisement_has_mux(a, mux->name) && announced_applies(a, vip))
			return node_state_parse(mux->state) == NODE_ANNOUNCING;
	}
	return false;
}

static bool has_successor(const struct api_call *call, const char *drained, const struct vip_config *vip)
{
	for (uint32_t i = 0; i < call->nodes.n; i++) {
		const struct node_status *mux = &call->nodes.items[i];
		const enum mux_verdict verdict = mux_verdict_of(mux, &call->state, vip);
		if (!is_other_undrained(call, mux, drained))
			continue;
		if (verdict == VERDICT_ANNOUNCES || verdict == VERDICT_STANDS_BY || would_get_route(&call->state, mux, vip))
			return true;
	}
	return false;
}

static bool is_same_subnet(const struct optional_prefix *a, const struct optional_prefix *b)
{
	return a->is_set == b->is_set &&
	       (!a->is_set || (a->prefix.bits == b->prefix.bits && ip_prefix_contains(&a->prefix, &b->prefix.addr)));
}

// Returns true if `other` can announce every VIP that `mux` can.
static bool can_replace(const struct announce_status *other, const struct announce_status *mux)
{
	if (other->n_unannounced + other->n_impaired > 0)
		return false;
	if (other->routing == ROUTING_BGP && mux->segment_vips == 0)
		return true;
	return other->routing == mux->routing && is_same_subnet(&other->subnet, &mux->subnet) &&
	       is_same_subnet(&other->subnet6, &mux->subnet6);
}

static int add_stranded_vips(struct api_call *call, const struct node_status *mux, json_t *result)
{
	TRY(api_query_more(call, query_all(OBJECT_VIP, 0)));
	TRY(api_query_more(call, query_all(OBJECT_POOL, 0)));
	for (uint32_t i = 0; i < call->state.vips.n; i++) {
		const struct vip_config *vip = store_vip(&call->state, i);
		if (!vip->vm.is_direct && mux_verdict_has_means(mux_verdict_of(mux, &call->state, vip)) &&
		    !has_successor(call, mux->name, vip))
			drain_plan_add(result, &vip->vip, nullptr,
			               json_sprintf("no other mux in service can announce VIP %s", IP_ADDR_TEXT(&vip->vip)));
	}
	return 0;
}

// Adds the plan of a drain to the result. The VIPs are fetched only if no single mux can replace the drained mux.
static int add_plan(struct api_call *call, const char *name, json_t *result)
{
	const struct nodes_request which = { .role = ROLE_MUX, .detail = DETAIL_BRIEF };
	TRY(api_query(call, query_all(OBJECT_MUX, 0)));
	TRY(client_list_nodes(call->client, &which, &call->nodes, &call->err));
	const struct node_status *mux = node_list_lookup(&call->nodes, ROLE_MUX, name);
	bool is_needed = mux != nullptr && !node_is_unreachable(mux);
	json_t *left = json_array();
	for (uint32_t i = 0; i < call->nodes.n; i++) {
		const struct node_status *other = &call->nodes.items[i];
		if (!is_other_undrained(call, other, name) || node_state_parse(other->state) != NODE_ANNOUNCING)
			continue;
		json_array_append_new(left, json_string(other->name));
		is_needed = is_needed && !can_replace(&other->announce, &mux->announce);
	}
	if (json_array_size(left) == 0)
		json_object_set_new(result, "warnings", json_pack("[s]", "no other mux is announcing"));
	json_object_set_new(result, "muxes_left", left);
	drain_plan_begin(result);
	return is_needed ? add_stranded_vips(call, mux, result) : 0;
}

static bool has_advertisements(struct api_call *call)
{
	if (api_query(call, query_all(OBJECT_MUX, 0)) != 0)
		return false;
	if (defaults_fetch_pools(call->client, &call->state, &call->err) != 0)
		return false;
	for (uint32_t i = 0; i < call->state.pools.n; i++)
		if (((const struct pool *)store_at(&call->state.pools, i))->n_advertisements > 0)
			return true;
	return false;
}

// The managers refuse to drain the last mux of the site, but not the last one of a pool. The drain is accepted by now, so
// a failure here only costs the warnings.
static void warn_of_stranded_vips(struct api_call *call, const char *name, json_t *result)
{
	json_t *plan = json_object();
	if (has_advertisements(call) && add_plan(call, name, plan) == 0)
		warnings_merge(result, json_object_get(plan, "warnings"));
	call->err = (struct error){};
	json_decref(plan);
}

// ---- the operations ----

int nodes_drain_mux(struct api_call *call, json_t *args, json_t **ret_result)
{
	TRY(submit_mux_drain(call, args, false, ret_result));
	if (json_get_flag(args, "dry_run"))
		return add_plan(call, json_get_text(args, "name"), *ret_result);
	warn_of_stranded_vips(call, json_get_text(args, "name"), *ret_result);
	return 0;
}

int nodes_undrain_mux(struct api_call *call, json_t *args, json_t **ret_result)
{
	return submit_mux_drain(call, args, true, ret_result);
}

// Returns the number of packets that the mux has received, without those for the node itself.
static json_t *make_vip_packets(const struct node_status *mux)
{
	const uint64_t all = node_sum_counter(mux, "rx_packets");
	const uint64_t own = node_sum_counter(mux, "to_tap_packets") + node_sum_counter(mux, "segment_hellos_received");
	return node_is_unreachable(mux) ? json_null() : json_integer(all > own ? (json_int_t)(all - own) : 0);
}

int nodes_show_mux_drain(struct api_call *call, json_t *args, json_t **ret_result)
{
	struct object_key key;
	struct nodes_request which = { .role = ROLE_MUX, .detail = DETAIL_NONZERO, .vip_page = 1 };
	TRY(node_fetch(call, args, OBJECT_MUX, &key));
	memcpy(which.name, key.name, sizeof which.name);
	TRY(client_list_nodes(call->client, &which, &call->nodes, &call->err));
	if (call->nodes.n == 0 || store_lookup(&call->state, &key) == nullptr)
		return node_refuse_unknown(call, &key);
	const struct node_status *mux = call->nodes.items;
	const struct store_mark *drain = node_lookup_mux_drain(&call->state, key.name);
	const bool has_ended =
		drain != nullptr && mux->version >= drain_version(call, args) && node_state_parse(mux->state) == NODE_DRAINED;
	*ret_result =
		json_pack("{s:s, s:b, s:o, s:s, s:o, s:o, s:s?}", "mux", key.name, "drained", drain != nullptr, "since",
	              json_from_time(drain != nullptr ? drain->info.since_ms : 0), "state", mux->state, "packets",
	              make_vip_packets(mux), "sampled_ms", node_make_sampled(mux), "end", has_ended ? "drained" : nullptr);
	return 0;
}
