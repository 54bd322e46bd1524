// Finds VIPs that no mux announces or no router delivers, and muxes of one segment that do not hear each other.
#include "common/model/node_state.h"
#include "manager/api/status/judges.h"
#include "manager/api/facts/route_view.h"
#include "manager/api/facts/segment_view.h"

// A mux that is out of service holds no segment VIP. It may still be the one with BGP, and then its own finding says enough.
static bool has_say(const struct node_status *mux, const struct vip_run *run)
{
	return !run->is_on_segment || node_state_has_routes(node_state_parse(mux->state));
}

static const struct vip_run *find_run(const struct announce_status *a, const struct vip_run *wanted)
{
	for (uint32_t i = 0; i < a->n_unannounced; i++) {
		const struct vip_run *run = &a->unannounced[i];
		if (run->is_on_segment == wanted->is_on_segment && ip_addr_compare(&run->first, &wanted->first) <= 0 &&
		    ip_addr_compare(&wanted->first, &run->last) <= 0)
			return run;
	}
	return NULL;
}

// Cuts a mux's run down to what all muxes list. False: one of them announces its first VIP, or an earlier mux has a run with the same start.
static bool intersect(const struct node_list *nodes, uint32_t mux_idx, struct vip_run *run)
{
	for (uint32_t i = 0; i < nodes->n && nodes->items[i].role == ROLE_MUX; i++) {
		if (!has_say(&nodes->items[i], run))
			continue;
		const struct vip_run *other = find_run(&nodes->items[i].announce, run);
		if (other == NULL || (i < mux_idx && ip_addr_equal(&other->first, &run->first)))
			return false;
		if (ip_addr_compare(&other->last, &run->last) < 0)
			run->last = other->last;
	}
	return true;
}

static int add_run(const struct node_list *nodes, const struct vip_run *run, struct findings *f)
{
	char addr[IP_ADDR_TEXT_BYTES];
	char object[80];
	char command[96];
	char others[80] = "";
	(void)text_format(object, sizeof object, "vip %s", ip_addr_format(&run->first, addr));
	(void)text_format(command, sizeof command, "vip show %s", addr);
	if (!ip_addr_equal(&run->first, &run->last))
		(void)text_format(others, sizeof others, " or the VIPs up to %s", ip_addr_format(&run->last, addr));
	return findings_add(f, FAULT_VIP_UNANNOUNCED, 0, object, command, "no mux announces it%s: %s", others,
	                    segment_view_explain(nodes, &run->first, run->is_on_segment));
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
static int judge_unheard(const struct node_list *nodes, const struct node_status *mux, struct findings *f)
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

// All muxes must agree, so the list of any one has the candidates.
static int add_undelivered(const struct node_list *nodes, const struct announce_status *a, struct findings *f)
{
	char addr[IP_ADDR_TEXT_BYTES];
	char object[80];
	char command[96];
	char others[48] = "";
	int code = 0;
	if (a->undelivered_vips > a->n_undelivered)
		(void)text_format(others, sizeof others, " (one of up to %u such VIPs)", a->undelivered_vips);
	for (uint32_t i = 0; code == 0 && i < a->n_undelivered; i++) {
		if (!route_view_is_undelivered(nodes, &a->undelivered[i]))
			continue;
		(void)text_format(object, sizeof object, "vip %s", ip_addr_format(&a->undelivered[i], addr));
		(void)text_format(command, sizeof command, "vip show %s", addr);
		code = findings_add(f, FAULT_VIP_UNDELIVERED, 0, object, command, ROUTE_VIEW_UNDELIVERED "%s", others);
	}
	return code;
}

static int evaluate_delivery(const struct node_list *nodes, struct findings *f)
{
	for (uint32_t i = 0; i < nodes->n && nodes->items[i].role == ROLE_MUX; i++)
		if (route_view_has_routes(&nodes->items[i]))
			return add_undelivered(nodes, &nodes->items[i].announce, f);
	return 0;
}

int judge_announcing(const struct status_facts *facts, struct findings *f)
{
	const struct node_list *nodes = facts->nodes;
	int code = evaluate_delivery(nodes, f);
	for (uint32_t i = 0; code == 0 && i < nodes->n && nodes->items[i].role == ROLE_MUX; i++) {
		const struct node_status *mux = &nodes->items[i];
		code = judge_unheard(nodes, mux, f);
		for (uint32_t k = 0; code == 0 && facts->live == NULL && k < mux->announce.n_unannounced; k++) {
			struct vip_run run = mux->announce.unannounced[k];
			if (has_say(mux, &run) && intersect(nodes, i, &run))
				code = add_run(nodes, &run, f);
		}
	}
	return code;
}
