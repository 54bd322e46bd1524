#include "manager/clients/api/facts/mux_verdict.h"

#include "common/base/sorted.h"
#include "common/model/conditions/conditions.h"
#include "common/model/event_object.h"
#include "common/model/node_state.h"

struct announce_gaps mux_verdict_reported_gaps(const struct node_status *mux, const struct ip_addr *vip)
{
	return announce_gaps_of_run(announce_lookup_run(&mux->announce, vip));
}

struct announce_gaps mux_verdict_find_gaps(const struct node_status *mux, const struct store *store,
                                           const struct vip_config *vip)
{
	const struct mux_means means = { &mux->announce, mux->sessions, mux->n_sessions,
		                             node_state_parse(mux->state) == NODE_ISOLATED };
	return announce_gaps_find(&means, store, vip);
}

enum mux_verdict mux_verdict_reported(const struct node_status *mux, const struct ip_addr *vip)
{
	const struct announce_status *a = &mux->announce;
	if (mux->arrivals.is_held && ip_addr_equal(&mux->arrivals.vip, vip))
		return VERDICT_ANNOUNCES;
	if (sorted_lookup(vip, a->held, a->n_held, sizeof *a->held, ip_addr_compare_items) != nullptr)
		return VERDICT_ANNOUNCES;
	const enum announce_level level = announce_gaps_level(mux_verdict_reported_gaps(mux, vip));
	if (level == LEVEL_NO_MEANS)
		return VERDICT_NO_MEANS;
	const enum node_state state = node_state_parse(mux->state);
	if (state == NODE_UNREACHABLE)
		return VERDICT_NO_ANSWER;
	return state == NODE_ANNOUNCING && level >= LEVEL_ANNOUNCED ? VERDICT_STANDS_BY : VERDICT_OUT_OF_SERVICE;
}

const struct trouble *mux_verdict_find_conflict(const struct node_status *mux, const struct ip_addr *vip)
{
	char object[NAME_BYTES];
	if (mux->n_troubles == 0)
		return nullptr;
	event_object_format_addr(EVENT_OBJECT_VIP, vip, object);
	return trouble_lookup(mux->troubles, mux->n_troubles, TROUBLE_VIP_CONFLICT, object);
}

// The mux knows more than its means show, such as its pool's advertisements, and a tenant does not see its means.
static struct announce_gaps choose_gaps(const struct node_status *mux, const struct store *store,
                                        const struct vip_config *vip)
{
	const struct vip_run *run = announce_lookup_run(&mux->announce, &vip->vip);
	const bool is_current = run != nullptr && run->is_on_segment == store_is_on_segment(store, vip);
	return is_current || vip->announced.is_by_pool ? announce_gaps_of_run(run) : mux_verdict_find_gaps(mux, store, vip);
}

enum mux_verdict mux_verdict_of(const struct node_status *mux, const struct store *store, const struct vip_config *vip)
{
	const enum mux_verdict reported = mux_verdict_reported(mux, &vip->vip);
	if (reported == VERDICT_ANNOUNCES || reported == VERDICT_NO_ANSWER)
		return reported;
	const struct announce_gaps gaps = choose_gaps(mux, store, vip);
	const enum announce_level level = announce_gaps_level(gaps);
	const enum node_state state = node_state_parse(mux->state);
	const bool has_route = store_is_routed(store, vip) && announce_gap_row(gaps.route)->level >= LEVEL_ANNOUNCED;
	if (level == LEVEL_NO_MEANS)
		return VERDICT_NO_MEANS;
	if (state == NODE_ANNOUNCING && level >= LEVEL_ANNOUNCED)
		return has_route ? VERDICT_ANNOUNCES : VERDICT_STANDS_BY;
	return state == NODE_DRAINING && has_route ? VERDICT_DRAINS : VERDICT_OUT_OF_SERVICE;
}
