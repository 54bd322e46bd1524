#include "manager/clients/api/facts/vip_verdict.h"

#include "common/base/scope.h"
#include "common/base/sorted.h"
#include "common/model/node_state.h"
#include "common/model/value_text.h"
#include "manager/clients/api/facts/gap_view.h"
#include "manager/clients/api/facts/mux_verdict.h"
#include "manager/clients/api/facts/route_view.h"
#include "manager/clients/rpc/live_view.h"

// ---- the decision ----

static bool is_mux_at(const struct node_list *nodes, uint32_t i)
{
	return nodes != nullptr && i < nodes->n && nodes->items[i].role == ROLE_MUX;
}

static bool is_in_service(const struct node_status *mux)
{
	return node_state_has_routes(node_state_parse(mux->state));
}

static bool mux_announces(const struct node_status *mux, const struct ip_addr *vip)
{
	return is_in_service(mux) && announce_gaps_level(mux_verdict_reported_gaps(mux, vip)) >= LEVEL_ANNOUNCED;
}

// Returns the reason why no mux announces the VIP, or NULL if one does.
static const struct fault_row *find_announcing_fault(const struct node_list *nodes, const struct ip_addr *vip)
{
	bool has_mux = false;
	for (uint32_t i = 0; is_mux_at(nodes, i); i++) {
		if (mux_announces(&nodes->items[i], vip))
			return nullptr;
		has_mux |= is_in_service(&nodes->items[i]);
	}
	return &fault_rows[has_mux ? FAULT_VIP_UNANNOUNCED : FAULT_NO_MUX];
}

struct vip_verdict vip_verdict_of_route(const struct vip_facts *facts, const struct ip_addr *vip)
{
	struct vip_verdict v = { .vip = *vip, .state = VIP_STATE_HEALTHY };
	if (facts->nodes == nullptr)
		return v;
	if (facts->live == nullptr) // without a leader, a mux that does not report may still serve
		v.cause = find_announcing_fault(facts->nodes, vip);
	if (v.cause == nullptr && route_view_is_undelivered(facts->nodes, vip))
		v.cause = &fault_rows[FAULT_VIP_UNDELIVERED];
	if (v.cause != nullptr)
		v.state = VIP_STATE_UNREACHABLE;
	return v;
}

bool vip_verdict_lacks_muxes(const struct vip_facts *facts)
{
	return vip_verdict_of_route(facts, &(struct ip_addr){}).cause == &fault_rows[FAULT_NO_MUX];
}

// Marks the VIP as failing or unreachable if a mux that announces it cannot reach its DIPs. One such mux is enough,
// since the routers give each mux a share of the clients.
static void evaluate_dips(const struct vip_facts *facts, struct vip_verdict *v)
{
	const struct node_list *nodes = facts->nodes;
	for (uint32_t i = 0; is_mux_at(nodes, i); i++) {
		const struct announce_status *a = &nodes->items[i].announce;
		const struct unreached_vip *u =
			sorted_lookup(&v->vip, a->unreached, a->n_unreached, sizeof *u, ip_addr_compare_items);
		if (u == nullptr || !mux_announces(&nodes->items[i], &v->vip))
			continue;
		if (facts->live != nullptr && u->cause == UNREACHED_HOST) // without a leader, the mux turns to spare DIPs
			continue;
		v->state = u->n_unreached < u->n_dips ? VIP_STATE_FAILING : VIP_STATE_UNREACHABLE;
		v->cause = &fault_rows[FAULT_DIPS_UNREACHED];
		v->unreached = u;
		v->mux = &nodes->items[i];
		return;
	}
}

// Returns the state that follows from the health of the DIPs and from the VIP's marks.
static enum vip_state state_by_health(const struct vip_facts *facts, const struct vip_config *vip)
{
	static const enum vip_state of_grade[] = { [GRADE_DOWN] = VIP_STATE_DOWN,
		                                       [GRADE_AWAY] = VIP_STATE_AWAY,
		                                       [GRADE_REDUCED] = VIP_STATE_REDUCED,
		                                       [GRADE_WHOLE] = VIP_STATE_HEALTHY };
	static const enum vip_state of_live[] = { [LIVE_DOWN] = VIP_STATE_DOWN,
		                                      [LIVE_UNKNOWN] = VIP_STATE_UNKNOWN,
		                                      [LIVE_REDUCED] = VIP_STATE_REDUCED,
		                                      [LIVE_SERVED] = VIP_STATE_HEALTHY };
	if (facts->live != nullptr)
		return of_live[live_view_vip(facts->live, facts->troubled, vip).grade];
	const struct vip_health h = vip_health_among(facts->troubled, vip);
	return of_grade[vip_health_grade(&h)];
}

struct vip_verdict vip_verdict_of(const struct vip_facts *facts, const struct vip_config *vip)
{
	struct vip_verdict v = { .vip = vip->vip, .state = state_by_health(facts, vip) };
	if (v.state == VIP_STATE_DOWN || v.state == VIP_STATE_AWAY)
		return v;
	const struct vip_verdict of_route = vip_verdict_of_route(facts, &vip->vip);
	const struct traffic_finding *traffic = traffic_findings_lookup(facts->failing, &vip->vip);
	// Clients that fail at a DIP show that some mux still forwards, although the managers do not hear from it.
	const bool is_refuted = traffic != nullptr && of_route.cause == &fault_rows[FAULT_NO_MUX];
	if (of_route.cause != nullptr && !is_refuted && !vip->vm.is_direct)
		return of_route;
	evaluate_dips(facts, &v);
	if (v.cause == nullptr && traffic != nullptr) {
		v.traffic = traffic;
		v.state = VIP_STATE_FAILING;
		v.cause = &fault_rows[traffic_finding_fault(v.traffic)];
	}
	return v;
}

struct vip_verdict vip_verdict_of_addr(const struct vip_facts *facts, const struct ip_addr *vip)
{
	const struct vip_config *known = store_lookup_vip(facts->troubled, vip);
	return vip_verdict_of(facts, known != nullptr ? known : &(struct vip_config){ .vip = *vip });
}

// ---- suspects ----

// Appends the first VIP of each run that has a fault. Most runs have none, since a mux lists all VIPs of other
// segments.
static int add_runs(const struct vip_facts *facts, const struct vip_run *runs, uint32_t n, struct addr_list *vips,
                    bool *has_more)
{
	for (const struct vip_run *run = runs; run < runs + n; run++) {
		if (vip_verdict_of_route(facts, &run->first).cause == nullptr)
			continue;
		*has_more |= !ip_addr_equal(&run->first, &run->last);
		if (addr_list_append(vips, &run->first) != 0)
			return ERR_NO_MEMORY;
	}
	return 0;
}

static int add_reported(const struct vip_facts *facts, const struct announce_status *a, struct addr_list *vips,
                        bool *has_more)
{
	TRY(add_runs(facts, a->unannounced, a->n_unannounced, vips, has_more));
	TRY(add_runs(facts, a->impaired, a->n_impaired, vips, has_more));
	for (uint32_t i = 0; i < a->n_undelivered; i++)
		TRY(addr_list_append(vips, &a->undelivered[i]));
	for (uint32_t i = 0; i < a->n_unreached; i++)
		TRY(addr_list_append(vips, &a->unreached[i].vip));
	return 0;
}

int vip_verdict_list_suspects(const struct vip_facts *facts, struct addr_list *vips, bool *ret_has_more)
{
	int code = 0;
	*ret_has_more = false;
	for (uint32_t i = 0; code == 0 && i < facts->failing->n; i++)
		if (traffic_finding_is_fault(&facts->failing->items[i]))
			code = addr_list_append(vips, &facts->failing->items[i].key.vip);
	for (uint32_t i = 0; code == 0 && is_mux_at(facts->nodes, i); i++)
		code = add_reported(facts, &facts->nodes->items[i].announce, vips, ret_has_more);
	addr_list_make_set(vips);
	return code;
}

// ---- words ----

static_assert(TRAFFIC_FINDING_TEXT_BYTES <= VIP_VERDICT_TEXT_BYTES && GAP_VIEW_TEXT_BYTES <= VIP_VERDICT_TEXT_BYTES,
              "the buffers have room for those texts");

const char *vip_state_name(enum vip_state state)
{
	static const char *const names[VIP_STATES] = { "down",    "away",    "unreachable", "failing",
		                                           "unknown", "reduced", "healthy" };
	return names[state];
}

static void explain_dips(const struct vip_verdict *v, char buf[VIP_VERDICT_TEXT_BYTES])
{
	static const char *const causes[] = {
		[UNREACHED_ROUTE] = "although that host answers",
		[UNREACHED_HOST] = "which gets no encapsulated packet at all",
		[UNREACHED_FAMILY] = "for whose address family the mux or that host has no address",
	};
	const struct unreached_vip *u = v->unreached;
	text_format(buf, VIP_VERDICT_TEXT_BYTES, "packets from mux %s do not reach %u of %u backends: %s%s on host %s, %s",
	            v->mux->name, u->n_unreached, u->n_dips, u->n_unreached > 1 ? "the first is " : "",
	            IP_ADDR_TEXT(&u->dip), u->host, causes[u->cause]);
}

const char *vip_verdict_explain(const struct vip_facts *facts, const struct vip_verdict *v,
                                char buf[VIP_VERDICT_TEXT_BYTES])
{
	if (v->traffic != nullptr)
		(void)traffic_finding_format(v->traffic, buf);
	else if (v->unreached != nullptr)
		explain_dips(v, buf);
	else if (v->cause == &fault_rows[FAULT_VIP_UNANNOUNCED])
		text_format(
			buf, VIP_VERDICT_TEXT_BYTES, "no mux announces it: %s",
			GAP_VIEW_EXPLAIN_TEXT(facts->nodes, facts->troubled, &v->vip, gap_view_reported(facts->nodes, &v->vip)));
	else if (v->cause == &fault_rows[FAULT_VIP_UNDELIVERED])
		text_copy(buf, VIP_VERDICT_TEXT_BYTES, ROUTE_VIEW_UNDELIVERED);
	else
		text_copy(buf, VIP_VERDICT_TEXT_BYTES, "no mux is announcing VIPs");
	return buf;
}

// Formats an address as a prefix. Views leave that form as it is, so it shows the fabric's address of a member, too.
static const char *format_route(const struct ip_addr *addr, char buf[IP_PREFIX_TEXT_BYTES])
{
	return ip_prefix_format(&(struct ip_prefix){ *addr, ip_addr_is_v4(addr) ? 32 : 128 }, buf);
}

// Returns the option of `router config` that lets routers accept the route which brings this VIP.
static const char *find_router_option(const struct cluster_settings *s, const struct ip_addr *vip)
{
	const bool is_covered = s->has_locators && cluster_settings_network_prefix(s, vip) != nullptr;
	return is_covered ? "--network-prefixes" : "--vip-prefixes";
}

const char *vip_verdict_advise(const struct vip_facts *facts, const struct vip_verdict *v,
                               char buf[VIP_VERDICT_TEXT_BYTES])
{
	char route[IP_PREFIX_TEXT_BYTES];
	const struct unreached_vip *u = v->unreached;
	if (v->cause == &fault_rows[FAULT_VIP_UNANNOUNCED]) {
		const struct announce_gaps gaps = gap_view_reported(facts->nodes, &v->vip);
		const char *repair = gap_view_advise(facts->nodes, facts->troubled, &v->vip, gaps, buf);
		return repair != nullptr ? repair : v->cause->repair;
	}
	if (v->cause == &fault_rows[FAULT_VIP_UNDELIVERED]) {
		text_format(buf, VIP_VERDICT_TEXT_BYTES,
		            "let the routers accept a route for %s from the muxes: check their prefix lists "
		            "(`%s` of `anantactl router config`), import policies and address families",
		            format_route(&v->vip, route), find_router_option(&facts->troubled->settings, &v->vip));
		return buf;
	}
	if (u == nullptr)
		return v->cause->repair;
	if (u->cause == UNREACHED_HOST)
		return "check that the host runs, and let IP protocols 4 and 41 pass between the muxes and it";
	if (u->cause == UNREACHED_FAMILY)
		return "give the muxes and that host an address and a gateway of the DIP's family";
	text_format(buf, VIP_VERDICT_TEXT_BYTES,
	            "let every router accept a route for %s from host %s (`--vm-prefixes` of `anantactl router "
	            "config`), and let IP protocols 4 and 41 pass to that address",
	            format_route(&u->tunnel_dst, route), u->host);
	return buf;
}

const char *vip_verdict_format(const struct vip_verdict *v, const struct vip_health *h, char buf[VIP_HEALTH_TEXT_BYTES])
{
	if (v->cause == nullptr)
		return vip_health_format(h, buf);
	text_format(buf, VIP_HEALTH_TEXT_BYTES, "%s (%s)", v->state == VIP_STATE_FAILING ? "clients fail" : "unreachable",
	            v->cause->word);
	return buf;
}

json_t *vip_verdict_make_json(const struct vip_facts *facts, const struct vip_verdict *v)
{
	char text[VIP_VERDICT_TEXT_BYTES];
	char repair[VIP_VERDICT_TEXT_BYTES];
	if (v->cause == nullptr)
		return json_pack("{s:s}", "state", vip_state_name(v->state));
	return json_pack("{s:s, s:s, s:s, s:s}", "state", vip_state_name(v->state), "cause", v->cause->word, "text",
	                 vip_verdict_explain(facts, v, text), "repair", vip_verdict_advise(facts, v, repair));
}
