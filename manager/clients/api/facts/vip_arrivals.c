#include "manager/clients/api/facts/vip_arrivals.h"

#include "common/base/reason.h"
#include "common/base/scope.h"
#include "common/base/sorted.h"
#include "common/model/limits.h"
#include "common/model/node_state.h"
#include "manager/core/state/vip_health.h"

#define PAGES_MAX (LIMIT_VIPS / UNUSED_VIPS_MAX + 1)

int vip_arrivals_ask(struct client *c, const struct ip_addr *vip, struct node_list *muxes, struct error *err)
{
	const struct nodes_request which = { .role = ROLE_MUX, .detail = DETAIL_BRIEF, .vip_page = 1, .arrivals_of = *vip };
	node_list_fini(muxes);
	return client_list_nodes(c, &which, muxes, err);
}

int vip_arrivals_ask_all(struct client *c, struct node_list *muxes, struct error *err)
{
	struct ip_addr beyond_all; // muxes list their unused VIPs from this address on
	memset(&beyond_all, 0xff, sizeof beyond_all);
	return vip_arrivals_ask(c, &beyond_all, muxes, err);
}

bool vip_arrivals_forgive(struct error *err)
{
	if (error_reason(err) != REASON_BUSY)
		return false;
	*err = (struct error){};
	return true;
}

struct arrivals_sum vip_arrivals_sum(const struct node_list *muxes, const struct ip_addr *vip)
{
	struct arrivals_sum sum = { .is_whole = muxes->n > 0 };
	for (uint32_t i = 0; i < muxes->n; i++) {
		const struct node_status *mux = &muxes->items[i];
		const struct vip_arrivals *a = &mux->arrivals;
		for (uint32_t k = 0; k < mux->n_talkers; k++) {
			if (!ip_addr_equal(&mux->talkers[k].vip, vip))
				continue;
			sum.pps += mux->talkers[k].offered_pps;
			sum.is_limited |= mux->talkers[k].over_limit_pps > 0;
			sum.is_over_share |= mux->talkers[k].over_share_pps > 0;
		}
		if (!ip_addr_equal(&a->vip, vip)) {
			sum.is_whole &= node_state_parse(mux->state) == NODE_DOWN;
			continue;
		}
		sum.n_packets += a->n_packets;
		sum.n_over_limits += a->n_over_limits;
		sum.is_limited |= a->n_over_limits > 0 && a->limited_ago_s < LIMITED_LATELY_S;
	}
	return sum;
}

// ---- unused VIPs ----

static bool has_addr(const struct ip_addr *set, uint32_t n, const struct ip_addr *addr)
{
	return sorted_lookup(addr, set, n, sizeof *set, ip_addr_compare_items) != nullptr;
}

static bool is_explained(const struct store *troubled, const struct ip_addr *addr)
{
	const struct vip_config *vip = store_lookup_vip(troubled, addr);
	const struct vip_health h = vip != nullptr ? vip_health_of(troubled, vip) : (struct vip_health){};
	return !vip_health_is_served(&h);
}

void unused_vips_add(struct unused_vips *u, const struct node_list *nodes, const struct store *troubled)
{
	const struct node_status *muxes = nodes->items; // they come before the hosts
	uint32_t n_muxes = 0;
	bool is_cut = false;
	u->may_be_more = false;
	for (; n_muxes < nodes->n && muxes[n_muxes].role == ROLE_MUX; n_muxes++) {
		const struct vip_arrivals *a = &muxes[n_muxes].arrivals;
		if (!a->is_known)
			return;
		is_cut |= a->has_more_unused;
		u->has_routes |= muxes[n_muxes].announce.routing != ROUTING_NONE;
		if (n_muxes == 0 || a->counted_s < u->counted_s)
			u->counted_s = a->counted_s;
	}
	u->is_known = n_muxes > 0;
	u->may_be_more = is_cut;
	for (uint32_t i = 0; n_muxes > 0 && i < muxes[0].n_unused; i++) {
		const struct ip_addr *vip = &muxes[0].unused[i];
		uint32_t k = 1;
		while (k < n_muxes && has_addr(muxes[k].unused, muxes[k].n_unused, vip))
			k++;
		if (k == n_muxes && !is_explained(troubled, vip) && addr_list_append(&u->vips, vip) != 0)
			u->may_be_more = true;
	}
	addr_list_make_set(&u->vips);
}

// Returns true if no mux has cut off its list of unused VIPs before this VIP.
static bool is_covered(const struct node_list *muxes, const struct ip_addr *vip)
{
	for (uint32_t i = 0; i < muxes->n; i++) {
		const struct node_status *mux = &muxes->items[i];
		if (mux->arrivals.has_more_unused &&
		    (mux->n_unused == 0 || ip_addr_compare(&mux->unused[mux->n_unused - 1], vip) < 0))
			return false;
	}
	return true;
}

struct unused_vips unused_vips_fetch(struct client *c, const struct store *state, const struct store *troubled)
{
	struct unused_vips u = { .may_be_more = true };
	SCOPED(node_list_fini) struct node_list muxes = {};
	struct error err = {};
	for (uint32_t i = 0, n_pages = 0; u.may_be_more && i < state->vips.n && n_pages < PAGES_MAX; n_pages++) {
		if (vip_arrivals_ask(c, &store_vip(state, i++)->vip, &muxes, &err) != 0)
			break;
		unused_vips_add(&u, &muxes, troubled);
		while (i < state->vips.n && is_covered(&muxes, &store_vip(state, i)->vip))
			i++;
	}
	return u;
}

bool unused_vips_has(const struct unused_vips *u, const struct ip_addr *vip)
{
	return has_addr(u->vips.items, u->vips.n, vip);
}

void unused_vips_fini(struct unused_vips *u)
{
	addr_list_fini(&u->vips);
}

json_t *unused_vips_make_advice(const struct unused_vips *u)
{
	const uint32_t unit_s = u->counted_s < 120 ? 1 : u->counted_s < 7200 ? 60 : 3600;
	const char *unit = unit_s == 1 ? "s" : unit_s == 60 ? "min" : "h";
	const char *cause = u->has_routes ? "a router's prefix list may reject the route" : "a switch may filter ARP or ND";
	return json_pack(
		"[o, o]",
		json_sprintf("muxes count from their start, and the last one started %u %s ago", u->counted_s / unit_s, unit),
		json_sprintf("if clients have tried, %s; run `anantactl check VIP:PORT`", cause));
}
