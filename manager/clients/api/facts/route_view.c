#include "manager/clients/api/facts/route_view.h"

#include "common/base/sorted.h"
#include "manager/clients/api/facts/mux_verdict.h"
#include "common/model/node_state.h"
#include "manager/core/state/vip_health.h"

#define NEEDS_COMMUNITY "routers stop its traffic only if they accept its BLACKHOLE route (65535:666) and discard by it"

bool route_view_has_routes(const struct node_status *mux)
{
	return node_state_parse(mux->state) == NODE_ANNOUNCING && mux->announce.routing != ROUTING_NONE;
}

bool route_view_announces(const struct node_status *mux, const struct ip_addr *vip)
{
	const enum announce_gap gap = mux_verdict_reported_gaps(mux, vip).route;
	return route_view_has_routes(mux) && announce_gap_row(gap)->level >= LEVEL_ANNOUNCED;
}

static bool reports_undelivered(const struct node_status *mux, const struct ip_addr *vip)
{
	const struct announce_status *a = &mux->announce;
	if (ip_addr_equal(&mux->arrivals.vip, vip))
		return mux->arrivals.is_undelivered;
	if (mux_verdict_reported_gaps(mux, vip).route == GAP_UNDELIVERED)
		return true;
	return sorted_lookup(vip, a->undelivered, a->n_undelivered, sizeof *vip, ip_addr_compare_items) != nullptr;
}

bool route_view_is_undelivered(const struct node_list *nodes, const struct ip_addr *vip)
{
	bool is_reported = false;
	for (uint32_t i = 0; i < nodes->n && nodes->items[i].role == ROLE_MUX; i++) {
		if (!route_view_announces(&nodes->items[i], vip))
			continue;
		if (!reports_undelivered(&nodes->items[i], vip))
			return false;
		is_reported = true;
	}
	return is_reported;
}

// Returns the name of the first mux with an aggregate around the VIP, or NULL.
static const char *find_aggregate(const struct node_list *nodes, const struct ip_addr *vip, bool must_be_announced,
                                  char ret_prefix[IP_PREFIX_TEXT_BYTES])
{
	for (uint32_t i = 0; i < nodes->n && nodes->items[i].role == ROLE_MUX; i++) {
		const struct node_status *mux = &nodes->items[i];
		for (uint32_t k = 0; k < mux->announce.n_aggregates; k++) {
			const struct aggregate *a = &mux->announce.aggregates[k];
			if (!a->route.is_set || !ip_prefix_contains(&a->route.prefix, vip))
				continue;
			if (must_be_announced && !(a->is_announced && route_view_has_routes(mux)))
				continue;
			ip_prefix_format(&a->route.prefix, ret_prefix);
			return mux->name;
		}
	}
	return nullptr;
}

const char *route_view_explain_cover(const struct node_list *nodes, const struct store *state,
                                     const struct vip_config *vip, char buf[ROUTE_VIEW_TEXT_BYTES])
{
	char prefix[IP_PREFIX_TEXT_BYTES];
	const bool is_black_holed = store_lookup_vip_mark(state, OBJECT_VIP_BLACKHOLE, &vip->vip) != nullptr;
	if (!is_black_holed && !generations_is_withdrawn(state, vip))
		return nullptr;
	const char *mux = find_aggregate(nodes, &vip->vip, true, prefix);
	if (mux == nullptr)
		return nullptr;
	text_format(buf, ROUTE_VIEW_TEXT_BYTES, "mux %s still announces the prefix %s, so %s", mux, prefix,
	            is_black_holed ? NEEDS_COMMUNITY : "routers keep sending its clients here");
	return buf;
}

const char *route_view_warn_of_cover(const struct node_list *nodes, const struct vip_config *vip,
                                     char buf[ROUTE_VIEW_TEXT_BYTES])
{
	char prefix[IP_PREFIX_TEXT_BYTES];
	const char *effect;
	if (vip->when_all_down == ALL_DOWN_WITHDRAW)
		effect =
			"when_all_down cannot withdraw it while that has another VIP. Choose an address outside routes.prefixes";
	else if (vip->on_overload == OVERLOAD_BLACKHOLE)
		effect = "in a flood " NEEDS_COMMUNITY;
	else
		return nullptr;
	const char *mux = find_aggregate(nodes, &vip->vip, false, prefix);
	if (mux == nullptr)
		return nullptr;
	text_format(buf, ROUTE_VIEW_TEXT_BYTES, "mux %s announces it by the prefix %s, so %s", mux, prefix, effect);
	return buf;
}
