// Finds VIPs that no mux announces or no router delivers, and muxes of one segment that do not hear each other.
#include "common/model/node_state.h"
#include "common/model/objects/compatibility.h"
#include "manager/clients/api/status/evaluate.h"
#include "manager/clients/api/facts/gap_view.h"
#include "manager/clients/api/facts/route_view.h"

// A mux that is out of service announces nothing. It may still be the only one with BGP, and then its own finding says
// enough.
static bool has_say(const struct node_status *mux, const struct vip_run *run)
{
	const bool lacks_bgp = !run->is_on_segment && announce_gaps_of_run(run).route == GAP_NO_BGP;
	return lacks_bgp || node_state_has_routes(node_state_parse(mux->state));
}

// Cuts a mux's run down to what all muxes list, and merges their gaps. False: one of them announces its first VIP, or
// an earlier mux has a run with the same start.
static bool intersect(const struct node_list *nodes, uint32_t mux_idx, struct vip_run *run)
{
	struct announce_gaps gaps = ANNOUNCE_GAPS_OF_NO_MUX;
	for (uint32_t i = 0; i < nodes->n && nodes->items[i].role == ROLE_MUX; i++) {
		const struct node_status *mux = &nodes->items[i];
		const struct vip_run *other = announce_lookup_run(&mux->announce, &run->first);
		if (!has_say(mux, other != NULL ? other : run))
			continue;
		if (other == NULL || other->is_on_segment != run->is_on_segment)
			return false;
		if (i < mux_idx && ip_addr_equal(&other->first, &run->first))
			return false;
		if (ip_addr_compare(&other->last, &run->last) < 0)
			run->last = other->last;
		gaps = announce_gaps_merge(gaps, announce_gaps_of_run(other));
	}
	run->segment_gap = gaps.segment;
	run->route_gap = gaps.route;
	return announce_gaps_level(gaps) < LEVEL_ANNOUNCED;
}

static int add_run(const struct node_list *nodes, const struct vip_run *run, struct findings *f)
{
	char addr[IP_ADDR_TEXT_BYTES];
	char object[80];
	char command[96];
	char others[80] = "";
	char why[GAP_VIEW_TEXT_BYTES];
	(void)text_format(object, sizeof object, "vip %s", ip_addr_format(&run->first, addr));
	(void)text_format(command, sizeof command, "vip show %s", addr);
	if (!ip_addr_equal(&run->first, &run->last))
		(void)text_format(others, sizeof others, " or the VIPs up to %s", ip_addr_format(&run->last, addr));
	return findings_add(f, FAULT_VIP_UNANNOUNCED, 0, object, command, "no mux announces it%s: %s", others,
	                    gap_view_explain(nodes, &run->first, announce_gaps_of_run(run), why));
}

static int evaluate_runs(const struct node_list *nodes, uint32_t mux_idx, struct findings *f)
{
	const struct node_status *mux = &nodes->items[mux_idx];
	const struct announce_status *a = &mux->announce;
	int code = 0;
	for (uint32_t i = 0; code == 0 && i < a->n_unannounced + a->n_impaired; i++) {
		struct vip_run run = i < a->n_unannounced ? a->unannounced[i] : a->impaired[i - a->n_unannounced];
		if (has_say(mux, &run) && intersect(nodes, mux_idx, &run))
			code = add_run(nodes, &run, f);
	}
	return code;
}

static const struct node_status *find_mux_at(const struct node_list *nodes, const struct ip_addr *addr)
{
	for (uint32_t i = 0; i < nodes->n && nodes->items[i].role == ROLE_MUX; i++) {
		const struct announce_status *a = &nodes->items[i].announce;
		if (ip_addr_equal(&a->subnet.prefix.addr, addr) || ip_addr_equal(&a->subnet6.prefix.addr, addr))
			return &nodes->items[i];
	}
	return NULL;
}

// Only a mux that is seeking others is expected to be heard.
static int evaluate_unheard(const struct node_list *nodes, const struct node_status *mux, struct findings *f)
{
	char addr[IP_ADDR_TEXT_BYTES];
	char object[80];
	char command[96];
	for (uint32_t i = 0; i < mux->announce.n_unheard; i++) {
		const struct node_status *peer = find_mux_at(nodes, &mux->announce.unheard[i]);
		if (peer == NULL || peer->announce.n_unheard == 0)
			continue;
		(void)text_format(object, sizeof object, "mux %s", mux->name);
		(void)text_format(command, sizeof command, "mux show %s", mux->name);
		return findings_add(f, FAULT_SEGMENT_PARTED, 0, object, command,
		                    "it exchanges no hellos with mux %s at %s, so both answer for the same VIPs", peer->name,
		                    ip_addr_format(&mux->announce.unheard[i], addr));
	}
	return 0;
}

static int add_undelivered(const struct node_list *nodes, const struct node_status *mux, struct findings *f)
{
	const struct announce_status *a = &mux->announce;
	char addr[IP_ADDR_TEXT_BYTES];
	char object[80];
	char command[96];
	char others[48] = "";
	int code = 0;
	if (a->undelivered_vips > a->n_undelivered)
		(void)text_format(others, sizeof others, " (one of up to %u such VIPs)", a->undelivered_vips);
	for (uint32_t i = 0; code == 0 && i < a->n_undelivered; i++) {
		if (!route_view_speaks_for_undelivered(nodes, mux, &a->undelivered[i]))
			continue;
		(void)text_format(object, sizeof object, "vip %s", ip_addr_format(&a->undelivered[i], addr));
		(void)text_format(command, sizeof command, "vip show %s", addr);
		code = findings_add(f, FAULT_VIP_UNDELIVERED, 0, object, command, ROUTE_VIEW_UNDELIVERED "%s", others);
	}
	return code;
}

int evaluate_announcing(const struct status_facts *facts, struct findings *f)
{
	const struct node_list *nodes = facts->nodes;
	int code = 0;
	for (uint32_t i = 0; code == 0 && i < nodes->n && nodes->items[i].role == ROLE_MUX; i++) {
		if (compatibility_has(facts->state, BEHAVIOUR_LOST_PINGS_FAIL))
			code = add_undelivered(nodes, &nodes->items[i], f);
		if (code == 0)
			code = evaluate_unheard(nodes, &nodes->items[i], f);
		if (code == 0 && facts->live == NULL)
			code = evaluate_runs(nodes, i, f);
	}
	return code;
}
