#include "manager/clients/api/facts/gap_view.h"

#include "manager/clients/api/facts/mux_verdict.h"
#include "common/model/node_state.h"
#include "common/model/objects/announced.h"
#include "manager/clients/api/facts/segment_view.h"

struct announce_gaps gap_view_reported(const struct node_list *nodes, const struct ip_addr *vip)
{
	struct announce_gaps gaps = ANNOUNCE_GAPS_OF_NO_MUX;
	bool has_report = false;
	for (uint32_t i = 0; i < nodes->n && nodes->items[i].role == ROLE_MUX; i++) {
		if (!node_state_has_routes(node_state_parse(nodes->items[i].state)))
			continue;
		gaps = announce_gaps_merge(gaps, mux_verdict_reported_gaps(&nodes->items[i], vip));
		has_report = true;
	}
	return has_report ? gaps : (struct announce_gaps){};
}

struct announce_gaps gap_view_predict(const struct node_status *mux, const struct store *site,
                                      const struct vip_config *vip)
{
	struct announce_gaps gaps = {};
	struct vip_config copy = *vip;
	copy.announced = (struct vip_announcement){};
	if (announced_derive(site, &copy, mux->name) == 0)
		gaps = mux_verdict_find_gaps(mux, site, &copy);
	announced_forget(&copy);
	return gaps;
}

// Returns the name of the pool whose advertisements decide how the VIP is announced, or NULL if there is none.
static const char *find_deciding_pool(const struct store *site, const struct ip_addr *addr)
{
	const struct vip_config *vip = store_lookup_vip(site, addr);
	const struct pool *pool = announced_pool_of(site, &(struct vip_config){ .vip = *addr });
	if (pool != nullptr)
		return pool->name;
	if (vip == nullptr || !vip->announced.is_by_pool)
		return nullptr;
	return vip->pool[0] != '\0' ? vip->pool : "POOL";
}

static bool is_on_segment_without_bgp(const struct node_list *nodes, const struct ip_addr *vip)
{
	bool is_on_link = false;
	for (uint32_t i = 0; i < nodes->n && nodes->items[i].role == ROLE_MUX; i++) {
		if (nodes->items[i].announce.routing == ROUTING_BGP)
			return false;
		is_on_link |= announce_is_on_any_link(&nodes->items[i].announce, vip);
	}
	return is_on_link;
}

const char *gap_view_advise(const struct node_list *nodes, const struct store *site, const struct ip_addr *vip,
                            struct announce_gaps gaps, char buf[GAP_VIEW_TEXT_BYTES])
{
	const enum announce_gap gap = announce_gaps_worst(gaps);
	if (gap == GAP_NO_SUBNET)
		return nullptr;
	if (gap != GAP_NO_BGP || gaps.segment != GAP_UNUSED)
		return announce_gap_row(gap)->repair;
	const char *pool = find_deciding_pool(site, vip);
	if (pool == nullptr || !is_on_segment_without_bgp(nodes, vip))
		return nullptr;
	text_format(buf, GAP_VIEW_TEXT_BYTES,
	            "it lies in a mux's subnet, so run `anantactl pool set %s --announce segment`", pool);
	return buf;
}

const char *gap_view_explain(const struct node_list *nodes, const struct store *site, const struct ip_addr *vip,
                             struct announce_gaps gaps, char buf[GAP_VIEW_TEXT_BYTES])
{
	char text[GAP_VIEW_TEXT_BYTES];
	const enum announce_gap gap = announce_gaps_worst(gaps);
	const char *repair = gap_view_advise(nodes, site, vip, gaps, text);
	if (repair == nullptr)
		return segment_view_explain(nodes, vip, gap == GAP_NO_SUBNET);
	text_format(buf, GAP_VIEW_TEXT_BYTES, "%s; %s", announce_gap_row(gap)->cause, repair);
	return buf;
}
