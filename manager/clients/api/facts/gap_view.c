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
	return has_report ? gaps : (struct announce_gaps){ 0 };
}

struct announce_gaps gap_view_predict(const struct node_status *mux, const struct store *site,
                                      const struct vip_config *vip)
{
	struct announce_gaps gaps = { 0 };
	struct vip_config copy = *vip;
	copy.announced = (struct vip_announcement){ 0 };
	if (announced_derive(site, &copy, mux->name) == 0)
		gaps = mux_verdict_find_gaps(mux, site, &copy);
	announced_forget(&copy);
	return gaps;
}

const char *gap_view_explain(const struct node_list *nodes, const struct ip_addr *vip, struct announce_gaps gaps,
                             char buf[GAP_VIEW_TEXT_BYTES])
{
	const enum announce_gap gap = announce_gaps_worst(gaps);
	const struct announce_gap_row *row = announce_gap_row(gap);
	if (gap == GAP_NO_SUBNET || (gap == GAP_NO_BGP && gaps.segment == GAP_UNUSED))
		return segment_view_explain(nodes, vip, gap == GAP_NO_SUBNET);
	(void)text_format(buf, GAP_VIEW_TEXT_BYTES, "%s; %s", row->cause, row->repair);
	return buf;
}
