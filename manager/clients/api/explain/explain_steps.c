#include "manager/clients/api/explain/explain_steps.h"

#include <stdarg.h>
#include <string.h>

#include "common/model/value_text.h"
#include "manager/clients/api/facts/mux_verdict.h"
#include "common/model/node_state.h"
#include "common/model/objects/machine.h"
#include "common/packet/drop.h"
#include "common/packet/encap.h"
#include "common/packet/headers.h"
#include "manager/clients/api/explain/explain_packet.h"
#include "manager/clients/api/facts/dip_health.h"
#include "manager/clients/api/facts/gap_view.h"
#include "manager/clients/api/facts/segment_view.h"

#define SHARES_PER_LINE 4

const char *explain_reason_text(const char *name)
{
	for (uint32_t i = 0; i < DROP_REASON_COUNT; i++)
		if (strcmp(drop_reason_name((enum drop_reason)i), name) == 0)
			return drop_reason_text((enum drop_reason)i);
	return name;
}

// ---- building steps ----

static json_t *last_of(const json_t *list)
{
	return json_array_get(list, json_array_size(list) - 1);
}

static void begin_step(json_t *steps, const char *place, const char *name)
{
	json_array_append_new(steps, json_pack("{s:s, s:s?, s:n, s:n, s:n, s:b, s:[]}", "place", place, "name", name,
	                                       "outcome", "text", "warning", "reply", false, "lines"));
}

// Adds a line to the last step.
__attribute__((format(printf, 3, 4))) static void say_line(json_t *steps, const char *topic, const char *format, ...)
{
	va_list args;
	va_start(args, format);
	json_array_append_new(json_object_get(last_of(steps), "lines"),
	                      json_pack("{s:s, s:o}", "topic", topic, "text", json_vsprintf(format, args)));
	va_end(args);
}

// Gives the last step its outcome and its summary.
__attribute__((format(printf, 3, 4))) static void conclude_step(json_t *steps, const char *outcome, const char *format,
                                                                ...)
{
	va_list args;
	va_start(args, format);
	json_object_set_new(last_of(steps), "outcome", json_string(outcome));
	json_object_set_new(last_of(steps), "text", json_vsprintf(format, args));
	va_end(args);
}

static const char *last_text(const json_t *steps)
{
	return json_get_text(last_of(json_object_get(last_of(steps), "lines")), "text");
}

// Makes the last line the warning of its step.
static void warn_of_last(json_t *steps)
{
	json_object_set_new(last_of(steps), "warning", json_string(last_text(steps)));
}

// ---- to a VIP ----

static bool may_route(const struct explain_trace *t, const struct node_status *mux)
{
	const enum announce_gap gap = mux_verdict_reported_gaps(mux, &t->vip->vip).route;
	return !t->vip->announced.is_by_pool || announce_gap_row(gap)->level >= LEVEL_ANNOUNCED;
}

// Formats the muxes in this state that may route the VIP, as "mux1", "mux1 and mux2" or "mux1, mux2, mux3 and 3 more".
// Returns their number.
static uint32_t format_muxes(const struct explain_trace *t, enum node_state state, char *buf, size_t size)
{
	const struct node_list *muxes = t->muxes;
	const char *names[3];
	uint32_t n = 0;
	buf[0] = '\0';
	for (uint32_t i = 0; i < muxes->n; i++)
		if (node_state_parse(muxes->items[i].state) == state && may_route(t, &muxes->items[i]) && n++ < 3)
			names[n - 1] = muxes->items[i].name;
	for (uint32_t i = 0; i < n && i < 3; i++) {
		const size_t used = strlen(buf);
		const char *before = i == 0 ? "" : i + 1 == n ? " and " : ", ";
		text_format(buf + used, size - used, "%s%s", before, names[i]);
	}
	if (n > 3)
		text_format(buf + strlen(buf), size - strlen(buf), " and %u more", n - 3);
	return n;
}

// Returns true if routers may have a route to the VIP. The state "announcing" does not prove that, because a mux
// without BGP has that state too. A packet that has arrived does prove it.
static bool may_have_route(const struct explain_trace *t)
{
	for (uint32_t i = 0; i < t->muxes->n; i++)
		if (mux_verdict_may_attract(mux_verdict_of(&t->muxes->items[i], t->state, t->vip)))
			return true;
	return !t->vip->announced.is_by_pool && explain_trace_arrivals(t).n_packets > 0;
}

static bool is_routed(const struct explain_trace *t, const struct store_mark *blackhole, uint32_t n_announcing)
{
	if (t->vip->vm.is_direct)
		return true;
	if ((blackhole != nullptr && blackhole->info.mux[0] == '\0') || explain_trace_is_withdrawn(t))
		return false;
	for (uint32_t i = 0; i < t->muxes->n; i++)
		if (t->muxes->items[i].arrivals.is_held)
			return true;
	return (!segment_view_applies(t->muxes) || t->vip->announced.by_bgp) && n_announcing > 0 && may_have_route(t);
}

static void say_route(json_t *steps, const struct explain_trace *t)
{
	const struct announce_gaps gaps = gap_view_reported(t->muxes, &t->vip->vip);
	char text[SEGMENT_VIEW_TEXT_BYTES];
	char muxes[SEGMENT_VIEW_TEXT_BYTES];
	char vip[IP_ADDR_TEXT_BYTES];
	ip_addr_format(&t->query.dst, vip);
	uint32_t n = format_muxes(t, NODE_ANNOUNCING, muxes, sizeof muxes);
	if (n == 0) // routers keep using a draining mux while they have no other
		n = format_muxes(t, NODE_DRAINING, muxes, sizeof muxes);
	const struct store_mark *blackhole = store_lookup_vip_mark(t->state, OBJECT_VIP_BLACKHOLE, &t->vip->vip);
	begin_step(steps, "router", nullptr);
	if (t->vip->vm.is_direct)
		say_line(steps, "route",
		         "the VM's host announces %s; muxes only forward packets that arrive by a shorter prefix", vip);
	else if (blackhole != nullptr && blackhole->info.mux[0] != '\0')
		say_line(steps, "route", "%s is withdrawn at %s, which it floods; the other muxes announce it", vip,
		         blackhole->info.mux);
	else if (blackhole != nullptr)
		say_line(steps, "route", "%s is black-holed: no mux announces it", vip);
	else if (explain_trace_is_withdrawn(t))
		say_line(steps, "route",
		         "%s is withdrawn, since all its backends are down; muxes still forward packets that reach them", vip);
	else if (store_lookup_vip_mark(t->state, OBJECT_VIP_DIVERT, &t->vip->vip) != nullptr)
		say_line(steps, "route", "%s is diverted: routers send its packets to be scrubbed first", vip);
	else if (t->vip->announced.is_by_pool && announce_gaps_level(gaps) < LEVEL_ANNOUNCED)
		say_line(steps, "route", "no mux announces %s: %s", vip,
		         gap_view_explain(t->muxes, t->state, &t->vip->vip, gaps, text));
	else if (segment_view_applies(t->muxes) && t->vip->announced.by_bgp && n > 0)
		say_line(steps, "route", "%s, and routers get its route from %s",
		         segment_view_format(t->muxes, &t->vip->vip, text), muxes);
	else if (segment_view_applies(t->muxes))
		say_line(steps, "route", "%s", segment_view_format(t->muxes, &t->vip->vip, muxes));
	else if (n == 0)
		say_line(steps, "route", "no mux announces %s, so its packets do not reach the site", vip);
	else if (!may_have_route(t))
		say_line(steps, "route", "no mux announces %s: %s", vip, segment_view_explain(t->muxes, &t->vip->vip, false));
	else if (n == 1)
		say_line(steps, "route", "%s announces %s", muxes, vip);
	else
		say_line(steps, "route", "%s announce %s; routers choose one of them for each connection", muxes, vip);
	conclude_step(steps, is_routed(t, blackhole, n) ? "passed" : "dropped", "%s", last_text(steps));
}

static void say_endpoint(json_t *steps, const struct explain_trace *t, const struct endpoint *e)
{
	char text[IP_ADDR_TEXT_BYTES];
	const uint32_t percent = dip_health_start_percent(t->state, &t->vip->vip, e, &t->at_mux.owner);
	const struct endpoint_dip *owner = endpoint_lookup_dip(e, &t->at_mux.owner);
	if (e->last_port != 0)
		say_line(steps, "ports", "%s has the ports %s; the backend gets the one that the client asked for", e->name,
		         endpoint_ports_format(e, text));
	if (owner != nullptr && owner->is_backup)
		say_line(steps, "backup", "%s is a backup, and too few other backends are eligible",
		         ip_addr_format(&owner->dip, text));
	if (e->balance == BALANCE_LOAD)
		say_line(steps, "balance",
		         "if the bucket's owner is busy, it may pass a new connection to a backend with less load");
	if (percent < 100)
		say_line(steps, "slow start", "%s has %u %% of its weight so far", ip_addr_format(&t->at_mux.owner, text),
		         percent);
}

static bool has_mark(const struct explain_answer *a, uint16_t bit)
{
	const uint8_t *outer = a->outer.packet;
	const bool is_tunnelled = a->verdict == EXPLAIN_SENT && a->outer.n_packet > ENCAP_BYTES;
	return is_tunnelled && encap_is_marked(be16_to(load16(outer + (outer[0] >> 4 == 6 ? 2 : 4))), bit);
}

static void say_bucket(json_t *steps, const struct explain_trace *t)
{
	const struct explain_answer *a = &t->at_mux;
	const struct endpoint *e =
		t->vip == nullptr ? nullptr : vip_config_match_endpoint(t->vip, t->query.protocol, t->query.dst_port);
	// In these endpoints, a flagged bucket or a pin does not show that the bucket had another owner.
	const bool may_be_elsewhere = has_mark(a, ENCAP_UNSETTLED) || (e != nullptr && e->balance == BALANCE_LOAD);
	if (a->n_buckets > 0)
		say_line(steps, "endpoint", "%s%sbucket %u of %u belongs to %s%s", e != nullptr ? e->name : "",
		         e != nullptr ? ": " : "", a->bucket, a->n_buckets, IP_ADDR_TEXT(&a->owner),
		         a->had_others && !may_be_elsewhere ? "; other backends owned it before" : "");
	else if (a->has_endpoint)
		say_line(steps, "endpoint", "%s has no backend available", e != nullptr ? e->name : "it");
	if (e != nullptr && a->n_buckets > 0)
		say_endpoint(steps, t, e);
	if (e != nullptr && t->vip->stays_at_holder)
		say_line(steps, "holder", "the VIP stays at its holder, so this mux prefers the backends on its own server");
	if (has_mark(a, ENCAP_STAND_IN))
		say_line(steps, "stand-in",
		         "this mux avoids an owner of the bucket, whose host it cannot reach or whose probe fails");
	if (a->is_pinned)
		say_line(steps, "pin", "the connection is pinned to %s%s", IP_ADDR_TEXT(&a->dip),
		         may_be_elsewhere ? "" : ", which had the bucket before");
	else if (a->passed_pin)
		say_line(steps, "pin", "the connection was pinned to a backend that can no longer answer");
	if (a->is_whole)
		say_line(steps, "whole", "%s has the whole address", IP_ADDR_TEXT(&a->dip));
	if (a->is_leased && !ip_addr_is_unspecified(&a->dip))
		say_line(steps, "lease", "%s has leased the port for its outbound connections", IP_ADDR_TEXT(&a->dip));
}

static void say_shares(json_t *steps, const struct explain_trace *t)
{
	const struct explain_answer *a = &t->at_mux;
	say_line(steps, "ports", "the client's port decides which backend gets a connection; this example uses port %u",
	         t->query.src_port);
	for (uint32_t first = 0; first < a->n_dips; first += SHARES_PER_LINE) {
		char line[SHARES_PER_LINE * (IP_ADDR_TEXT_BYTES + 16)] = "";
		for (uint32_t i = first; i < a->n_dips && i < first + SHARES_PER_LINE; i++)
			text_format(line + strlen(line), sizeof line - strlen(line), "%s%s %.1f %%", i > first ? ", " : "",
			            IP_ADDR_TEXT(&a->dips[i].dip), 100.0 * a->dips[i].n_buckets / a->n_buckets);
		say_line(steps, "", "%s", line);
	}
	if (a->n_dips == EXPLAIN_DIPS_MAX)
		say_line(steps, "", "only the %d largest shares are listed", EXPLAIN_DIPS_MAX);
}

static void say_policy(json_t *steps, const struct explain_trace *t)
{
	const struct arrivals_sum arrivals = explain_trace_arrivals(t);
	if (arrivals.is_limited)
		say_line(steps, "policy",
		         "limited: this packet would pass, but the VIP's limits have dropped others in the last %d s",
		         LIMITED_LATELY_S);
	else if (arrivals.is_over_share)
		say_line(
			steps, "policy",
			"limited: this packet would pass, but an overloaded mux is dropping others above the VIP's fair share");
	else
		say_line(steps, "policy", "admitted: no access list, limit or fair share blocks it");
	if (arrivals.is_limited || arrivals.is_over_share)
		warn_of_last(steps);
}

static void say_cache(json_t *steps, const struct explain_answer *a)
{
	if (a->is_cached)
		say_line(steps, "cache", "the kernel carries this flow by itself");
}

// Names the address to which a node really sends a member's packet, and says if the managers have another one.
static void say_locator(json_t *steps, const struct explain_trace *t, const struct explain_answer *a)
{
	char text[IP_ADDR_TEXT_BYTES];
	const struct dip_info *dip = store_lookup_dip(t->state, &a->to);
	if (ip_addr_is_unspecified(&a->locator))
		return;
	ip_addr_format(&a->locator, text);
	if (dip != nullptr && ip_addr_equal(&dip->locator, &a->locator))
		say_line(steps, "locator", "the fabric carries it to %s, an address of %s", text, dip->host);
	else
		say_line(steps, "locator", "the fabric carries it to %s, which is out of date", text);
}

static void say_mux(json_t *steps, const struct explain_trace *t)
{
	const struct explain_answer *a = &t->at_mux;
	char to[IP_ADDR_TEXT_BYTES];
	begin_step(steps, "mux", t->mux);
	say_line(steps, "mux", "%s was asked; it is %s%s", t->mux, a->state, a->is_overloaded ? " and overloaded" : "");
	if (a->n_dips > 0)
		say_shares(steps, t);
	if (a->verdict == EXPLAIN_DROPPED) {
		say_line(steps, "dropped", "by the mux: %s (drop_%s)", explain_reason_text(a->reason), a->reason);
		conclude_step(steps, "dropped", "%s", explain_reason_text(a->reason));
		return;
	}
	say_policy(steps, t);
	say_bucket(steps, t);
	if (a->verdict == EXPLAIN_SENT) {
		say_line(steps, "tunnel", "%s -> %s", IP_ADDR_TEXT(&a->from), ip_addr_format(&a->to, to));
		say_locator(steps, t, a);
		say_cache(steps, a);
		conclude_step(steps, "passed", "the mux sends the packet through a tunnel to %s", to);
	} else if (a->reason[0] != '\0') {
		const char *why = a->has_endpoint ? "the endpoint has no eligible backend"
		                                  : "the VIP has no endpoint for it (when_no_endpoint)";
		say_line(steps, "answered", "by the mux, which refuses the connection: %s", why);
		conclude_step(steps, "dropped", "the mux refuses the connection: %s", why);
	} else {
		say_line(steps, "answered", "by the mux itself");
		conclude_step(steps, "answered", "the mux answers the packet itself");
	}
}

static void say_flow(json_t *steps, const struct explain_answer *a)
{
	if (a->is_whole)
		say_line(steps, "flow", "none is needed: the VM has the whole address");
	else if (a->flow[0] != '\0')
		say_line(steps, "flow", "%s, idle for %u s%s%s", a->flow, a->silent_s,
		         a->is_direct ? ", direct between the hosts (Fastpath)" : "",
		         a->begins ? "; a new flow would replace it" : "");
	else if (a->begins)
		say_line(steps, "flow", "would begin here");
	else
		say_line(steps, "flow", "is not known here");
	say_cache(steps, a);
}

// Warns if the backend is unhealthy or its clients fail. An agent delivers a packet whether or not the service listens.
static void say_health(json_t *steps, const struct explain_trace *t, const struct ip_addr *dip)
{
	char health[DIP_HEALTH_TEXT_BYTES];
	const struct endpoint *e = vip_config_match_endpoint(t->vip, t->query.protocol, t->query.dst_port);
	if (e == nullptr)
		return;
	const struct dip_health h = dip_health_of_endpoint(t->state, &t->vip->vip, e, dip);
	if (h.unhealthy != nullptr || h.gone != nullptr) {
		say_line(steps, "health", "%s: %s", IP_ADDR_TEXT(dip), dip_health_format(&h, false, health));
		warn_of_last(steps);
	}
	for (uint32_t i = 0; i < t->failing.n; i++) {
		const struct traffic_finding *f = &t->failing.items[i];
		if (traffic_finding_is_fault(f) && f->key.protocol == e->protocol && f->key.port == e->port &&
		    (ip_addr_equal(&f->key.dip, dip) || f->n_failing_dips == f->n_dips)) {
			say_line(steps, "clients", "%s", TRAFFIC_FINDING_TEXT(f));
			warn_of_last(steps);
		}
	}
}

static void begin_step_at(json_t *steps, const struct dip_info *dip)
{
	if (dip_info_is_machine(dip))
		begin_step(steps, "server", dip->host);
	else
		begin_step(steps, "vm", dip != nullptr ? dip->vm : nullptr);
}

// Adds a line if the sender is a backend of the endpoint that it connects to.
static void say_own_call(json_t *steps, const struct explain_trace *t)
{
	if (t->vip == nullptr)
		return;
	const struct endpoint *e = vip_config_match_endpoint(t->vip, t->query.protocol, t->query.dst_port);
	if (e == nullptr || endpoint_lookup_dip(e, &t->query.src) == nullptr)
		return;
	const bool is_server = dip_info_is_machine(store_lookup_dip(t->state, &t->query.src));
	const char *client = "the VIP as the client";
	if (is_server && t->vip->n_snat_dips > 0)
		client = "a link-local client";
	else if (is_server && !e->as_is && !t->vip->calls_itself_as_vip)
		client = "a link-local client; `anantactl vip set --self-source vip` shows it the VIP instead";
	say_line(steps, "itself", "the sender serves %s, too: if it gets its own connection, it sees %s", e->name, client);
}

static void say_vm(json_t *steps, const struct explain_trace *t, const struct explain_answer *a)
{
	char place[IP_ENDPOINT_TEXT_BYTES];
	char port[48] = "";
	const struct dip_info *dip = store_lookup_dip(t->state, &a->dip);
	if (a->shown_port != 0)
		text_format(port, sizeof port, "; the %s sees client port %u", dip_info_is_machine(dip) ? "server" : "VM",
		            a->shown_port);
	explain_place_format(a->as_is ? &a->vip : &a->dip, a->dip_port, place);
	begin_step_at(steps, dip);
	conclude_step(steps, "delivered", "the packet arrives at %s", place);
	if (dip_info_is_machine(dip))
		say_line(steps, "server", "%s itself gets it at %s%s", dip->host, place, port);
	else
		say_line(steps, "VM", "%s gets it at %s, interface %s%s", dip != nullptr ? dip->vm : "the VM", place,
		         a->interface, port);
	if (dip_info_is_machine(dip))
		say_own_call(steps, t);
	say_health(steps, t, &a->dip);
	if (a->back == EXPLAIN_SENT || a->back == EXPLAIN_DELIVERED) {
		say_line(steps, "back", "replies leave the host as %s and bypass the muxes",
		         explain_place_format(&a->vip, a->vip_port, place));
	} else {
		say_line(steps, "back", "replies do not leave the host: %s (drop_%s)", explain_reason_text(a->back_reason),
		         a->back_reason);
		warn_of_last(steps);
	}
}

static bool is_balanced_by_load(const struct explain_trace *t)
{
	const struct endpoint *e =
		t->vip != nullptr ? vip_config_match_endpoint(t->vip, t->query.protocol, t->query.dst_port) : nullptr;
	return e != nullptr && e->balance == BALANCE_LOAD;
}

static void say_owners(json_t *steps, const struct explain_trace *t, const struct explain_answer *a)
{
	char text[EXPLAIN_DIPS_MAX * 4] = "";
	for (uint32_t i = 1; i < a->n_dips && i < 6; i++)
		text_format(text + strlen(text), sizeof text - strlen(text), "%s%s", i > 1 ? ", " : "",
		            IP_ADDR_TEXT(&a->dips[i].dip));
	if (text[0] != '\0' && is_balanced_by_load(t))
		say_line(steps, "owners", "the bucket's candidate and earlier owners: %s", text);
	else if (text[0] != '\0')
		say_line(steps, "owners", "earlier owners of the bucket, newest first: %s", text);
}

static void say_hop(json_t *steps, const struct explain_trace *t, const struct explain_hop *h)
{
	const struct explain_answer *a = &h->answer;
	char to[IP_ADDR_TEXT_BYTES];
	begin_step(steps, "host", h->host);
	say_line(steps, "host", "%s", h->host);
	say_owners(steps, t, a);
	if (a->verdict == EXPLAIN_SENT && is_balanced_by_load(t)) {
		say_line(steps, "flow", "%s, so the packet goes to %s",
		         t->query.is_first ? "the bucket's owner and its candidate compare their loads" : "is not served here",
		         ip_addr_format(&a->to, to));
		conclude_step(steps, "passed", "the endpoint balances by load, and the agent forwards the packet to %s", to);
		return;
	}
	if (a->verdict == EXPLAIN_SENT) {
		say_line(steps, "flow", "is not known here, so the packet goes to an earlier owner, %s",
		         ip_addr_format(&a->to, to));
		conclude_step(steps, "passed", "the agent does not know the connection, and forwards the packet to %s", to);
		return;
	}
	say_flow(steps, a);
	if (a->verdict == EXPLAIN_DELIVERED) {
		conclude_step(steps, "passed", "the agent unwraps the packet and delivers it");
		say_vm(steps, t, a);
	} else if (a->reason[0] != '\0') {
		say_line(steps, "dropped", "by the agent: %s (drop_%s)", explain_reason_text(a->reason), a->reason);
		conclude_step(steps, "dropped", "%s", explain_reason_text(a->reason));
	} else if (a->verdict == EXPLAIN_HELD) {
		conclude_step(steps, "held", "the agent holds the packet");
	} else {
		conclude_step(steps, "answered", "the agent handles the packet itself");
	}
}

// ---- from a VM ----

static void say_wall(json_t *steps, const char *text, const char *name)
{
	say_line(steps, "walls", "%s; the setting %s opens that", text, name);
}

// Returns true if the destination is the DIP and port of an endpoint that has an access list.
static bool is_guarded_dip(const struct explain_trace *t)
{
	const uint16_t port = t->query.dst_port;
	for (uint32_t i = 0; i < t->state->vips.n; i++) {
		const struct vip_config *vip = store_vip(t->state, i);
		for (uint32_t k = 0; k < vip->n_endpoints; k++) {
			const struct endpoint *e = &vip->endpoints[k];
			const struct endpoint_dip *dip = e->n_access > 0 ? endpoint_lookup_dip(e, &t->query.dst) : nullptr;
			if (dip == nullptr || (e->protocol != IP_PROTO_ANY && e->protocol != t->query.protocol))
				continue;
			if (e->last_port != 0 ? port >= e->port && port <= e->last_port : port == dip->port)
				return true;
		}
	}
	return false;
}

// Names the firewall setting that affects the packet. The destination's host is not asked, so its firewall is named
// without a verdict.
static void say_walls(json_t *steps, const struct explain_trace *t, const struct explain_answer *a)
{
	const struct cluster_settings *s = &t->state->settings;
	const struct ip_prefix link_local = cluster_settings_link_local();
	const bool is_closed = strcmp(a->reason, drop_reason_name(DROP_INFRASTRUCTURE)) == 0;
	if (strcmp(a->reason, drop_reason_name(DROP_BLOCKED)) == 0)
		say_line(steps, "walls",
		         "a rule of walls.blocked matches; an operator lifts it with `anantactl tenant set NAME --exempt`");
	else if (is_closed && store_new_wall_is_closed(t->state, s->link_local) &&
	         ip_prefix_contains(&link_local, &t->query.dst))
		say_wall(steps, "169.254.0.0/16 is closed", "walls.link_local");
	else if (is_closed)
		say_wall(steps, "the infrastructure is closed", "walls.infrastructure");
	else if (store_wall_is_closed(t->state, s->dip_access) && is_guarded_dip(t))
		say_wall(steps, "the destination's host applies an endpoint's access lists to its DIP, too", "walls.dips");
}

// Returns true if the text of this drop reason already says that the sender is notified.
static bool says_told(const char *reason)
{
	return strcmp(reason, drop_reason_name(DROP_SNAT_EXHAUSTED)) == 0 ||
	       strcmp(reason, drop_reason_name(DROP_SNAT_UNSUPPORTED)) == 0;
}

static bool is_translated(const struct explain_trace *t, const struct explain_answer *a)
{
	return !ip_addr_is_unspecified(&a->vip) && !ip_addr_equal(&a->vip, &t->query.src);
}

static void say_sender(json_t *steps, const struct explain_trace *t, const struct explain_hop *h)
{
	const struct dip_info *dip = store_lookup_dip(t->state, &t->query.src);
	char place[IP_ENDPOINT_TEXT_BYTES];
	begin_step_at(steps, dip);
	conclude_step(steps, "passed", "the packet starts at %s",
	              explain_place_format(&t->query.src, t->query.src_port, place));
	if (t->n_hops == 0)
		return;
	if (dip_info_is_machine(dip))
		say_line(steps, "server", "%s itself sends it", h->host);
	else
		say_line(steps, "VM", "%s, interface %s of %s", dip->vm, h->answer.interface, h->host);
}

// Adds the step of the sender's host. Returns false if the packet goes no further.
static bool say_first_host(json_t *steps, const struct explain_trace *t, const struct explain_hop *h)
{
	const struct explain_answer *a = &h->answer;
	const bool is_refused = a->verdict == EXPLAIN_DROPPED || a->verdict == EXPLAIN_ANSWERED;
	char place[IP_ENDPOINT_TEXT_BYTES] = "";
	begin_step(steps, "host", h->host);
	if (is_translated(t, a))
		say_flow(steps, a);
	if (a->verdict == EXPLAIN_ANSWERED && a->reason[0] == '\0') {
		say_line(steps, "answered", "by the agent itself");
		conclude_step(steps, "answered", "the agent answers the packet itself");
	} else if (is_refused) {
		say_line(steps, "refused", "%s (drop_%s)%s", explain_reason_text(a->reason), a->reason,
		         a->verdict == EXPLAIN_ANSWERED && !says_told(a->reason) ? "; the sender is told" : "");
		conclude_step(steps, "dropped", "%s", explain_reason_text(a->reason));
	} else if (a->verdict == EXPLAIN_HELD) {
		say_line(steps, "held", "until the managers lease a SNAT port to the DIP");
		conclude_step(steps, "held", "the packet waits for a SNAT port");
	} else if (is_translated(t, a)) {
		say_line(steps, "source", "it leaves as %s", explain_place_format(&a->vip, a->vip_port, place));
		conclude_step(steps, "passed", "the packet leaves with the source %s", place);
	} else {
		say_line(steps, "source", "it leaves with the sender's own address");
		conclude_step(steps, "passed", "the agent does not change the source");
	}
	say_walls(steps, t, a);
	say_locator(steps, t, a);
	return !is_refused && a->verdict != EXPLAIN_HELD;
}

static void say_onward(json_t *steps, const struct explain_trace *t, const struct explain_answer *a)
{
	if (a->verdict == EXPLAIN_DELIVERED) {
		begin_step(steps, "vm", nullptr);
		say_line(steps, "way", "to another backend on the same host");
		conclude_step(steps, "delivered", "the packet arrives at a DIP on the same host");
	} else {
		begin_step(steps, "router", nullptr);
		conclude_step(steps, "passed", "the network routes the packet to %s", IP_ADDR_TEXT(&t->query.dst));
	}
	if (!is_translated(t, a))
		say_own_call(steps, t);
	if (!t->has_mux && t->err.code == 0)
		say_line(steps, "back", "replies reach %s without passing a mux",
		         IP_ADDR_TEXT(is_translated(t, a) ? &a->vip : &t->query.src));
}

static void say_reply(json_t *steps, const struct explain_trace *t)
{
	const struct explain_answer *a = &t->at_mux;
	begin_step(steps, "mux", t->mux);
	json_object_set_new(last_of(steps), "reply", json_true());
	if (a->verdict == EXPLAIN_SENT)
		say_line(steps, "back", "every mux sends replies to %s", IP_ADDR_TEXT(&a->dip));
	else
		say_line(steps, "back", "replies are dropped by %s: %s (drop_%s)", t->mux, explain_reason_text(a->reason),
		         a->reason);
	conclude_step(steps, a->verdict == EXPLAIN_SENT ? "passed" : "dropped", "%s", last_text(steps));
}

static void say_receiver(json_t *steps, const struct explain_trace *t, const struct ip_addr *receiver)
{
	char place[IP_ENDPOINT_TEXT_BYTES];
	const struct explain_hop *h = &t->hops[t->n_hops - 1];
	const struct dip_info *dip = store_lookup_dip(t->state, receiver);
	const struct explain_answer *a = &h->answer;
	begin_step(steps, "host", h->host);
	say_line(steps, "host", "%s", h->host);
	if (a->verdict != EXPLAIN_DELIVERED) {
		say_line(steps, "dropped", "by the agent: %s (drop_%s)", explain_reason_text(a->reason), a->reason);
		conclude_step(steps, "dropped", "%s", explain_reason_text(a->reason));
		return;
	}
	conclude_step(steps, "passed", "the agent delivers the packet");
	begin_step_at(steps, dip);
	explain_place_format(&t->query.dst, t->query.dst_port, place);
	say_line(steps, "VM", "%s gets it at %s, interface %s", dip->vm, place, dip->interface);
	conclude_step(steps, "delivered", "the packet arrives at %s", place);
}

// Adds the steps of a packet that follows a route of a private network. If the next hop is on the sender's host, one
// answer of that agent covers both the sender and the next hop.
static void say_routed(json_t *steps, const struct explain_trace *t, const struct ip_addr *next_hop)
{
	char via[IP_ADDR_TEXT_BYTES];
	ip_addr_format(next_hop, via);
	begin_step(steps, "host", t->hops[0].host);
	if (t->route.is_set)
		say_line(steps, "route", "%s via %s", IP_PREFIX_TEXT(&t->route.prefix), via);
	say_line(steps, "tunnel", "the packet goes unchanged to %s", via);
	say_locator(steps, t, &t->hops[0].answer);
	conclude_step(steps, "passed", "the agent sends the packet through a tunnel to %s", via);
	if (t->err.code == 0 && store_lookup_dip(t->state, next_hop) != nullptr)
		say_receiver(steps, t, next_hop);
}

// Adds the steps from the router to the VIP's backend. `first` is the index of the first hop after the mux.
static void say_way_to_vip(json_t *steps, const struct explain_trace *t, uint32_t first)
{
	say_route(steps, t);
	if (t->has_mux)
		say_mux(steps, t);
	for (uint32_t i = first; t->has_mux && i < t->n_hops; i++)
		say_hop(steps, t, &t->hops[i]);
}

static void say_way_from_vm(json_t *steps, const struct explain_trace *t)
{
	const struct explain_answer *first = &t->hops[0].answer;
	say_sender(steps, t, t->hops);
	if (t->n_hops > 0 && !ip_addr_is_unspecified(&first->next_hop)) {
		say_routed(steps, t, &first->next_hop);
		if (explain_trace_is_tunnelled_to_vip(t))
			say_way_to_vip(steps, t, 1);
		return;
	}
	if (t->n_hops == 0 || !say_first_host(steps, t, t->hops))
		return;
	const bool stays_in_network = t->network != nullptr && first->verdict == EXPLAIN_SENT;
	if (t->n_hops > 1 && (t->is_to_closed_vm || (stays_in_network && t->vip == nullptr))) {
		say_receiver(steps, t, &t->query.dst);
	} else if (!stays_in_network) {
		say_onward(steps, t, first);
		if (t->has_mux)
			say_reply(steps, t);
	} else if (t->vip != nullptr) {
		say_way_to_vip(steps, t, 1);
	}
}

static void say_error(json_t *steps, const struct explain_trace *t)
{
	const bool is_mux = !t->has_mux && !t->is_unattached && t->silent_host[0] == '\0';
	const char *name = is_mux ? t->mux : t->silent_host;
	begin_step(steps, is_mux ? "mux" : "host", name[0] != '\0' ? name : nullptr);
	json_object_set_new(last_of(steps), "reply", json_boolean(is_mux && t->is_outbound && t->network == nullptr));
	conclude_step(steps, t->is_unattached ? "dropped" : "unknown", "%s", t->err.text);
}

// Tells how to open a closed VM that has refused the packet.
static void say_way_to_open(json_t *steps, const struct explain_trace *t)
{
	const struct explain_answer *end = explain_trace_end(t);
	if (end == nullptr || strcmp(end->reason, drop_reason_name(DROP_VM_CLOSED)) != 0)
		return;
	if (t->vip != nullptr && vip_config_has_vm(t->vip))
		say_line(steps, "open", "name the port with `anantactl vip give %s %s --open`, or give the VM a security group",
		         IP_ADDR_TEXT(&t->vip->vip), IP_ADDR_TEXT(&t->vip->vm.dip));
	else
		say_line(steps, "open", "give the VM a security group, or run `anantactl dip set %s --firewall open`",
		         IP_ADDR_TEXT(&t->query.dst));
}

json_t *explain_steps_make(const struct explain_trace *t)
{
	json_t *steps = json_array();
	if (t->is_outbound)
		say_way_from_vm(steps, t);
	else if (!t->is_to_closed_vm)
		say_way_to_vip(steps, t, 0);
	else if (t->n_hops > 0)
		say_receiver(steps, t, &t->query.dst);
	say_way_to_open(steps, t);
	if (t->err.code != 0)
		say_error(steps, t);
	return steps;
}
