// Finds VIPs that no mux announces, that no router delivers or whose DIPs the muxes do not reach, and muxes of one
// segment that do not hear each other.
#include "common/base/scope.h"
#include "common/model/node_state.h"
#include "common/model/objects/announce_gap.h"
#include "common/model/value_text.h"
#include "manager/clients/api/status/evaluate.h"

// Returns true if a mux that does not answer may be the only one with BGP. Its own finding says enough then.
static bool may_lack_silent_mux(const struct node_list *nodes, const struct vip_run *run)
{
	if (run->is_on_segment || announce_gaps_of_run(run).route != GAP_NO_BGP)
		return false;
	for (uint32_t i = 0; i < nodes->n && nodes->items[i].role == ROLE_MUX; i++)
		if (node_state_is_unreachable(node_state_parse(nodes->items[i].state)))
			return true;
	return false;
}

// Returns the run that begins with an unannounced VIP, as far as all muxes in service list it.
static struct vip_run find_common_run(const struct node_list *nodes, const struct ip_addr *vip)
{
	struct vip_run common = {};
	for (uint32_t i = 0; i < nodes->n && nodes->items[i].role == ROLE_MUX; i++) {
		const struct vip_run *run = announce_lookup_run(&nodes->items[i].announce, vip);
		if (run == nullptr || !node_state_has_routes(node_state_parse(nodes->items[i].state)))
			continue;
		if (ip_addr_is_unspecified(&common.last) || ip_addr_compare(&run->last, &common.last) < 0)
			common = *run;
	}
	return common;
}

// Adds the finding for a verdict, with `more` after its text.
static int add_verdict(const struct vip_facts *facts, const struct vip_verdict *v, const char *more, struct findings *f)
{
	char addr[IP_ADDR_TEXT_BYTES];
	char object[80];
	char command[96];
	char text[VIP_VERDICT_TEXT_BYTES];
	text_format(object, sizeof object, "vip %s", ip_addr_format(&v->vip, addr));
	text_format(command, sizeof command, "vip show %s", addr);
	const int code = findings_add(f, (enum fault_type)(v->cause - fault_rows), 0, object, command, "%s%s",
	                              vip_verdict_explain(facts, v, text), more);
	return findings_advise(f, vip_verdict_advise(facts, v, text), code);
}

// Adds the finding about a VIP's route. It stands for the VIP's whole run, whose last address goes to *ret_last.
static int evaluate_route(const struct vip_facts *facts, const struct ip_addr *vip, struct ip_addr *ret_last,
                          struct findings *f)
{
	char more[96] = "";
	const struct vip_verdict v = vip_verdict_of_route(facts, vip);
	if (v.cause == nullptr || v.cause == &fault_rows[FAULT_NO_MUX])
		return 0;
	const struct vip_run run = find_common_run(facts->nodes, vip);
	if (v.cause == &fault_rows[FAULT_VIP_UNANNOUNCED] && may_lack_silent_mux(facts->nodes, &run))
		return 0;
	*ret_last = run.last;
	if (ip_addr_compare(&run.last, vip) > 0)
		text_format(more, sizeof more, " (likewise the VIPs up to %s)", IP_ADDR_TEXT(&run.last));
	return findings_blame(f, "all muxes", add_verdict(facts, &v, more, f));
}

static int evaluate_dips(const struct vip_facts *facts, const struct ip_addr *vip, struct findings *f)
{
	char host[80];
	const struct vip_verdict v = vip_verdict_of_addr(facts, vip);
	if (v.unreached == nullptr)
		return 0;
	text_format(host, sizeof host, "host %s", v.unreached->host);
	return findings_blame(f, host, add_verdict(facts, &v, "", f));
}

static const struct node_status *find_mux_at(const struct node_list *nodes, const struct ip_addr *addr)
{
	for (uint32_t i = 0; i < nodes->n && nodes->items[i].role == ROLE_MUX; i++) {
		const struct announce_status *a = &nodes->items[i].announce;
		if (ip_addr_equal(&a->subnet.prefix.addr, addr) || ip_addr_equal(&a->subnet6.prefix.addr, addr))
			return &nodes->items[i];
	}
	return nullptr;
}

// Adds a finding if the mux does not hear another mux of its segment. The other mux counts only if it misses a mux too,
// because only then is it expected to be heard.
static int evaluate_unheard(const struct node_list *nodes, const struct node_status *mux, struct findings *f)
{
	char object[80];
	char command[96];
	for (uint32_t i = 0; i < mux->announce.n_unheard; i++) {
		const struct node_status *peer = find_mux_at(nodes, &mux->announce.unheard[i]);
		if (peer == nullptr || peer->announce.n_unheard == 0)
			continue;
		text_format(object, sizeof object, "mux %s", mux->name);
		text_format(command, sizeof command, "mux show %s", mux->name);
		return findings_add(f, FAULT_SEGMENT_PARTED, 0, object, command,
		                    "it exchanges no hellos with mux %s at %s, so both answer for the same VIPs", peer->name,
		                    IP_ADDR_TEXT(&mux->announce.unheard[i]));
	}
	return 0;
}

int evaluate_announcing(const struct status_facts *facts, struct findings *f)
{
	const struct node_list *nodes = facts->nodes;
	const struct vip_facts of_vips = status_facts_of_vips(facts);
	struct ip_addr last = {}; // of the VIPs that the findings about routes cover so far
	for (uint32_t i = 0; i < facts->suspects.n; i++) {
		const struct ip_addr *vip = &facts->suspects.items[i];
		if (ip_addr_compare(vip, &last) > 0)
			TRY(evaluate_route(&of_vips, vip, &last, f));
		TRY(evaluate_dips(&of_vips, vip, f));
	}
	for (uint32_t i = 0; i < nodes->n && nodes->items[i].role == ROLE_MUX; i++)
		TRY(evaluate_unheard(nodes, &nodes->items[i], f));
	return 0;
}
