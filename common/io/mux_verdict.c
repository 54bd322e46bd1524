#include "common/io/mux_verdict.h"

#include "common/base/sorted.h"
#include "common/model/conditions/conditions.h"
#include "common/model/event_object.h"
#include "common/model/node_state.h"

enum mux_verdict mux_verdict_reported(const struct node_status *mux, const struct ip_addr *vip)
{
	const struct announce_status *a = &mux->announce;
	if (mux->arrivals.is_held && ip_addr_equal(&mux->arrivals.vip, vip))
		return VERDICT_ANNOUNCES;
	if (sorted_lookup(vip, a->held, a->n_held, sizeof *a->held, ip_addr_compare_items) != NULL)
		return VERDICT_ANNOUNCES;
	// Only the first address of a run is certain to be a VIP.
	const struct vip_run *run =
		sorted_lookup(vip, a->unannounced, a->n_unannounced, sizeof *run, ip_addr_compare_items);
	if (run != NULL)
		return run->is_on_segment ? VERDICT_NO_SUBNET : VERDICT_NO_BGP;
	const enum node_state state = node_state_parse(mux->state);
	if (state == NODE_UNREACHABLE)
		return VERDICT_NO_ANSWER;
	return state == NODE_ANNOUNCING ? VERDICT_STANDS_BY : VERDICT_OUT_OF_SERVICE;
}

const struct trouble *mux_verdict_find_conflict(const struct node_status *mux, const struct ip_addr *vip)
{
	char object[NAME_BYTES];
	if (mux->n_troubles == 0)
		return NULL;
	event_object_format_addr(EVENT_OBJECT_VIP, vip, object);
	return trouble_lookup(mux->troubles, mux->n_troubles, TROUBLE_VIP_CONFLICT, object);
}

enum mux_verdict mux_verdict_of(const struct node_status *mux, const struct ip_addr *vip, bool is_on_segment)
{
	const enum mux_verdict reported = mux_verdict_reported(mux, vip);
	const enum mux_verdict unable = is_on_segment ? VERDICT_NO_SUBNET : VERDICT_NO_BGP;
	const enum node_state state = node_state_parse(mux->state);
	// The mux knows more than its means show, such as static routes, and a tenant does not see its means.
	if (reported == VERDICT_ANNOUNCES || reported == VERDICT_NO_ANSWER || reported == unable)
		return reported;
	if (!announce_is_possible(&mux->announce, vip, is_on_segment))
		return unable;
	if (state == NODE_ANNOUNCING)
		return is_on_segment ? VERDICT_STANDS_BY : VERDICT_ANNOUNCES;
	return state == NODE_DRAINING && !is_on_segment ? VERDICT_DRAINS : VERDICT_OUT_OF_SERVICE;
}
