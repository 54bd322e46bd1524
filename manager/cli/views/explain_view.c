#include "manager/cli/views/explain_view.h"

#include <stdarg.h>
#include <string.h>

#include "common/model/defaults.h"
#include "common/model/objects/machine.h"
#include "common/packet/drop.h"
#include "common/packet/headers.h"
#include "manager/api/facts/dip_health.h"
#include "manager/api/facts/segment_view.h"
#include "manager/api/facts/vip_arrivals.h"

static const char *const verdict_names[] = {
	[EXPLAIN_DROPPED] = "dropped",   [EXPLAIN_SENT] = "sent", [EXPLAIN_DELIVERED] = "delivered",
	[EXPLAIN_ANSWERED] = "answered", [EXPLAIN_HELD] = "held", [EXPLAIN_OWN] = "own",
};

// "" of a program of a later version.
static const char *verdict_name(uint8_t verdict)
{
	return verdict < sizeof verdict_names / sizeof *verdict_names ? verdict_names[verdict] : "";
}

const char *explain_reason_text(const char *name)
{
	for (uint32_t i = 0; i < DROP_REASON_COUNT; i++)
		if (strcmp(drop_reason_name((enum drop_reason)i), name) == 0)
			return drop_reason_text((enum drop_reason)i);
	return name;
}

static const char *format_protocol(uint8_t protocol, char buf[8])
{
	const char *name = protocol == IP_PROTO_ICMP ? "icmp" : protocol_name(protocol);
	if (name != NULL)
		return name;
	(void)text_format(buf, 8, "%u", protocol);
	return buf;
}

// With its port, if it has one.
#define PLACE_BYTES IP_ENDPOINT_TEXT_BYTES
static const char *format_place(const struct ip_addr *addr, uint16_t port, char buf[PLACE_BYTES])
{
	return port != 0 ? ip_endpoint_format(addr, port, buf) : ip_addr_format(addr, buf);
}

// Limits that were removed since no longer count.
static struct arrivals_sum find_arrivals(const struct explain_trace *t)
{
	if (t->vip == NULL)
		return (struct arrivals_sum){ 0 };
	struct arrivals_sum sum = vip_arrivals_sum(t->muxes, &t->vip->vip);
	sum.is_limited &= t->vip->limits.burst_ms != 0;
	return sum;
}

// ---- for programs ----

static void put_addr(json_t *o, const char *key, const struct ip_addr *addr)
{
	json_object_set_new(o, key, ip_addr_is_unspecified(addr) ? json_null() : json_from_addr(addr));
}

static void put_text(json_t *o, const char *key, const char *text)
{
	json_object_set_new(o, key, text[0] != '\0' ? json_string(text) : json_null());
}

static void put_number(json_t *o, const char *key, uint32_t value)
{
	json_object_set_new(o, key, json_integer(value));
}

static json_t *make_dips(const struct explain_answer *a)
{
	json_t *dips = json_array();
	for (uint32_t i = 0; i < a->n_dips; i++)
		json_array_append_new(dips, json_from_addr(&a->dips[i].dip));
	return dips;
}

static json_t *make_shares(const struct explain_answer *a)
{
	json_t *shares = json_array();
	for (uint32_t i = 0; i < a->n_dips; i++)
		json_array_append_new(shares, json_pack("{s:o, s:I}", "dip", json_from_addr(&a->dips[i].dip), "buckets",
		                                        (json_int_t)a->dips[i].n_buckets));
	return shares;
}

static bool is_withdrawn(const struct explain_trace *t)
{
	return t->vip != NULL && vip_history_is_withdrawn(store_lookup_history(t->state, &t->vip->vip));
}

static json_t *make_mux(const struct explain_trace *t)
{
	const struct explain_answer *a = &t->at_mux;
	if (!t->has_mux)
		return json_null();
	json_t *mux = json_object();
	put_text(mux, "name", t->mux);
	put_text(mux, "state", a->state);
	put_text(mux, "verdict", verdict_name(a->verdict));
	put_text(mux, "reason", a->reason);
	json_object_set_new(mux, "overloaded", json_boolean(a->is_overloaded));
	json_object_set_new(mux, "endpoint", json_boolean(a->has_endpoint));
	put_number(mux, "bucket", a->bucket);
	put_number(mux, "buckets", a->n_buckets);
	put_addr(mux, "owner", &a->owner);
	json_object_set_new(mux, "had_other_owners", json_boolean(a->had_others));
	json_object_set_new(mux, "pinned", json_boolean(a->is_pinned));
	json_object_set_new(mux, "leased", json_boolean(a->is_leased));
	json_object_set_new(mux, "whole", json_boolean(a->is_whole));
	put_addr(mux, "dip", &a->dip);
	put_addr(mux, "tunnel_from", &a->from);
	put_addr(mux, "tunnel_to", &a->to);
	json_object_set_new(mux, "shares", make_shares(a));
	return mux;
}

static json_t *make_host(const struct explain_hop *h)
{
	const struct explain_answer *a = &h->answer;
	json_t *host = json_object();
	put_text(host, "name", h->host);
	put_text(host, "verdict", verdict_name(a->verdict));
	put_text(host, "reason", a->reason);
	put_text(host, "flow", a->flow);
	json_object_set_new(host, "silent_s", a->flow[0] != '\0' ? json_integer(a->silent_s) : json_null());
	json_object_set_new(host, "begins", json_boolean(a->begins));
	json_object_set_new(host, "direct", json_boolean(a->is_direct));
	json_object_set_new(host, "whole", json_boolean(a->is_whole));
	json_object_set_new(host, "as_is", json_boolean(a->as_is));
	put_addr(host, "dip", &a->dip);
	put_number(host, "dip_port", a->dip_port);
	put_text(host, "interface", a->interface);
	put_number(host, "client_port_at_vm", a->shown_port);
	put_addr(host, "vip", &a->vip);
	put_number(host, "vip_port", a->vip_port);
	json_object_set_new(host, "owners", make_dips(a));
	put_addr(host, "sent_to", &a->to);
	const bool has_back = a->verdict == EXPLAIN_DELIVERED;
	put_text(host, "answer_verdict", has_back ? verdict_name(a->back) : "");
	put_text(host, "answer_reason", a->back_reason);
	return host;
}

static json_t *make_announcing(const struct node_list *muxes)
{
	json_t *names = json_array();
	for (uint32_t i = 0; i < muxes->n; i++)
		if (strcmp(muxes->items[i].state, "announcing") == 0)
			json_array_append_new(names, json_string(muxes->items[i].name));
	return names;
}

json_t *explain_view_json(const struct explain_trace *t)
{
	char protocol[8];
	const struct explain_answer *end = explain_trace_end(t);
	json_t *o = json_object();
	json_t *hosts = json_array();
	for (uint32_t i = 0; i < t->n_hops; i++)
		json_array_append_new(hosts, make_host(&t->hops[i]));
	put_text(o, "direction", t->is_outbound ? "outbound" : "inbound");
	put_addr(o, "source", &t->query.src);
	put_number(o, "source_port", t->query.src_port);
	put_addr(o, "destination", &t->query.dst);
	put_number(o, "destination_port", t->query.dst_port);
	put_text(o, "protocol", format_protocol(t->query.protocol, protocol));
	json_object_set_new(o, "example", json_boolean(t->is_example));
	put_text(o, "result", t->err.code == 0 && end != NULL ? verdict_name(end->verdict) : "");
	put_text(o, "reason", end != NULL ? end->reason : "");
	put_text(o, "error", t->err.code != 0 ? t->err.text : "");
	json_object_set_new(o, "announced_by",
	                    segment_view_applies(t->muxes) ? segment_view_holders(t->muxes) : make_announcing(t->muxes));
	json_object_set_new(o, "withdrawn", json_boolean(is_withdrawn(t)));
	if (is_withdrawn(t))
		json_array_clear(json_object_get(o, "announced_by"));
	json_object_set_new(o, "over_limits", json_boolean(find_arrivals(t).is_limited));
	json_object_set_new(o, "over_fair_share", json_boolean(find_arrivals(t).is_over_share));
	json_object_set_new(o, "mux", make_mux(t));
	json_object_set_new(o, "hosts", hosts);
	return o;
}

// ---- for people ----

__attribute__((format(printf, 2, 3))) static void say(const char *what, const char *format, ...)
{
	char text[1024];
	va_list args;
	va_start(args, format);
	text_vformat(text, sizeof text, format, args);
	va_end(args);
	printf("%-9s %s\n", what, text);
}

// "mux1", "mux1 and mux2", "mux1, mux2, mux3 and 3 more"
static void format_announcing(const struct node_list *muxes, char *buf, size_t size, uint32_t *ret_n)
{
	const char *names[3];
	uint32_t n = 0;
	buf[0] = '\0';
	for (uint32_t i = 0; i < muxes->n; i++)
		if (strcmp(muxes->items[i].state, "announcing") == 0 && n++ < 3)
			names[n - 1] = muxes->items[i].name;
	for (uint32_t i = 0; i < n && i < 3; i++) {
		const size_t used = strlen(buf);
		const char *before = i == 0 ? "" : i + 1 == n ? " and " : ", ";
		(void)text_format(buf + used, size - used, "%s%s", before, names[i]);
	}
	if (n > 3)
		(void)text_format(buf + strlen(buf), size - strlen(buf), " and %u more", n - 3);
	*ret_n = n;
}

static void say_route(const struct explain_trace *t)
{
	char muxes[SEGMENT_VIEW_TEXT_BYTES];
	char vip[IP_ADDR_TEXT_BYTES];
	uint32_t n;
	ip_addr_format(&t->query.dst, vip);
	format_announcing(t->muxes, muxes, sizeof muxes, &n);
	const struct store_mark *blackhole = store_lookup_vip_mark(t->state, OBJECT_VIP_BLACKHOLE, &t->vip->vip);
	if (t->vip->vm.is_direct)
		say("route", "the VM's host announces %s; muxes only forward packets that arrive by a shorter prefix", vip);
	else if (blackhole != NULL && blackhole->info.mux[0] != '\0')
		say("route", "%s is withdrawn at %s, which it floods; the other muxes announce it", vip, blackhole->info.mux);
	else if (blackhole != NULL)
		say("route", "%s is black-holed: no mux announces it", vip);
	else if (is_withdrawn(t))
		say("route", "%s is withdrawn, since all its DIPs are down; muxes still forward what reaches them", vip);
	else if (store_lookup_vip_mark(t->state, OBJECT_VIP_DIVERT, &t->vip->vip) != NULL)
		say("route", "%s is diverted: routers send its packets to be scrubbed first", vip);
	else if (segment_view_applies(t->muxes))
		say("route", "%s", segment_view_format(t->muxes, &t->vip->vip, muxes));
	else if (n == 0)
		say("route", "no mux announces %s: its packets do not come here", vip);
	else if (n == 1)
		say("route", "%s announces %s", muxes, vip);
	else
		say("route", "%s announce %s; routers choose one of them for each connection", muxes, vip);
	if (t->has_mux)
		say("mux", "%s was asked; it is %s%s", t->mux, t->at_mux.state,
		    t->at_mux.is_overloaded ? ", and overloaded" : "");
}

static void say_endpoint(const struct explain_trace *t, const struct endpoint *e)
{
	char text[IP_ADDR_TEXT_BYTES];
	const uint32_t percent = dip_health_start_percent(t->state, &t->vip->vip, e, &t->at_mux.owner);
	if (e->last_port != 0)
		say("ports", "%s has the ports %s; the VM gets the one that the client asked for", e->name,
		    endpoint_ports_format(e, text));
	if (percent < 100)
		say("slow start", "%s has %u %% of its weight so far", ip_addr_format(&t->at_mux.owner, text), percent);
}

static void say_bucket(const struct explain_trace *t)
{
	const struct explain_answer *a = &t->at_mux;
	const struct endpoint *e =
		t->vip == NULL ? NULL : vip_config_match_endpoint(t->vip, t->query.protocol, t->query.dst_port);
	char dip[IP_ADDR_TEXT_BYTES];
	if (a->n_buckets > 0)
		say("endpoint", "%s%sbucket %u of %u belongs to %s%s", e != NULL ? e->name : "", e != NULL ? ": " : "",
		    a->bucket, a->n_buckets, ip_addr_format(&a->owner, dip),
		    a->had_others ? "; other DIPs owned it before" : "");
	else if (a->has_endpoint)
		say("endpoint", "%s has no DIP that could be asked", e != NULL ? e->name : "it");
	if (e != NULL && a->n_buckets > 0)
		say_endpoint(t, e);
	if (a->is_pinned)
		say("pin", "the connection is pinned to %s, which had the bucket before", ip_addr_format(&a->dip, dip));
	else if (a->passed_pin)
		say("pin", "the connection was pinned to a DIP that cannot answer any more");
	if (a->is_whole)
		say("whole", "%s has the whole address", ip_addr_format(&a->dip, dip));
	if (a->is_leased && !ip_addr_is_unspecified(&a->dip))
		say("lease", "%s has leased the port for its connections to the outside", ip_addr_format(&a->dip, dip));
}

static void say_mux(const struct explain_trace *t)
{
	const struct explain_answer *a = &t->at_mux;
	char from[IP_ADDR_TEXT_BYTES];
	char to[IP_ADDR_TEXT_BYTES];
	if (a->verdict == EXPLAIN_DROPPED) {
		say("dropped", "by the mux: %s (drop_%s)", explain_reason_text(a->reason), a->reason);
		return;
	}
	const struct arrivals_sum arrivals = find_arrivals(t);
	if (arrivals.is_limited)
		say("policy", "limited: this packet would pass, but the VIP's limits have dropped others in the last %d s",
		    LIMITED_LATELY_S);
	else if (arrivals.is_over_share)
		say("policy",
		    "limited: this packet would pass, but an overloaded mux is dropping others above the VIP's fair share");
	else
		say("policy", "admitted: no access list, limit or fair share blocks it");
	say_bucket(t);
	if (a->verdict == EXPLAIN_SENT)
		say("tunnel", "%s -> %s", ip_addr_format(&a->from, from), ip_addr_format(&a->to, to));
	else if (a->reason[0] != '\0' && !a->has_endpoint)
		say("answered", "by the mux, which refuses the connection: the VIP has no endpoint for it (when_no_endpoint)");
	else if (a->reason[0] != '\0')
		say("answered", "by the mux, which refuses the connection: the endpoint has no eligible DIP");
	else
		say("answered", "by the mux itself");
}

static void say_flow(const struct explain_answer *a)
{
	if (a->is_whole)
		say("flow", "needs none: the VM has the whole address");
	else if (a->flow[0] != '\0')
		say("flow", "%s, silent for %u s%s%s", a->flow, a->silent_s,
		    a->is_direct ? ", direct between the hosts (Fastpath)" : "",
		    a->begins ? "; a new one would begin in its place" : "");
	else if (a->begins)
		say("flow", "would begin here");
	else
		say("flow", "is not known here");
}

static void say_vm(const struct explain_trace *t, const struct explain_answer *a)
{
	char place[PLACE_BYTES];
	char port[48] = "";
	const struct dip_info *dip = store_lookup_dip(t->state, &a->dip);
	if (a->shown_port != 0)
		(void)text_format(port, sizeof port, "; the %s sees client port %u", dip_info_is_machine(dip) ? "server" : "VM",
		                  a->shown_port);
	format_place(a->as_is ? &a->vip : &a->dip, a->dip_port, place);
	if (dip_info_is_machine(dip))
		say("server", "%s itself gets it at %s%s", dip->host, place, port);
	else
		say("VM", "%s gets it at %s, interface %s%s", dip != NULL ? dip->vm : "it", place, a->interface, port);
	if (a->back == EXPLAIN_SENT || a->back == EXPLAIN_DELIVERED)
		say("back", "answers leave the host as %s, past the muxes", format_place(&a->vip, a->vip_port, place));
	else
		say("back", "answers do not leave the host: %s (drop_%s)", explain_reason_text(a->back_reason), a->back_reason);
}

static void say_owners(const struct explain_answer *a)
{
	char text[EXPLAIN_DIPS_MAX * 4] = "";
	char dip[IP_ADDR_TEXT_BYTES];
	for (uint32_t i = 1; i < a->n_dips && i < 6; i++)
		(void)text_format(text + strlen(text), sizeof text - strlen(text), "%s%s", i > 1 ? ", " : "",
		                  ip_addr_format(&a->dips[i].dip, dip));
	if (text[0] != '\0')
		say("owners", "of the bucket before, the latest first: %s", text);
}

static void say_hop(const struct explain_trace *t, const struct explain_hop *h)
{
	const struct explain_answer *a = &h->answer;
	char to[IP_ADDR_TEXT_BYTES];
	say("host", "%s", h->host);
	say_owners(a);
	if (a->verdict == EXPLAIN_SENT) {
		say("flow", "is not known here; an earlier owner may have it: passed to %s", ip_addr_format(&a->to, to));
		return;
	}
	say_flow(a);
	if (a->verdict == EXPLAIN_DELIVERED)
		say_vm(t, a);
	else if (a->reason[0] != '\0')
		say("dropped", "by the agent: %s (drop_%s)", explain_reason_text(a->reason), a->reason);
}

static void say_shares(const struct explain_answer *a)
{
	char dip[IP_ADDR_TEXT_BYTES];
	for (uint32_t i = 0; i < a->n_dips; i++)
		printf("%s%s %.1f %%%s", i % 4 == 0 ? "          " : ", ", ip_addr_format(&a->dips[i].dip, dip),
		       100.0 * a->dips[i].n_buckets / a->n_buckets, i % 4 == 3 || i + 1 == a->n_dips ? "\n" : "");
}

static void say_wall(const char *text, const char *name, uint8_t setting)
{
	say("walls", "%s; the setting %s opens that%s", text, name, setting == WALL_DEFAULT ? DEFAULTS_HINT : "");
}

// Is the destination the DIP and port of an endpoint with an access list?
static bool is_guarded_dip(const struct explain_trace *t)
{
	const uint16_t port = t->query.dst_port;
	for (uint32_t i = 0; i < t->state->vips.n; i++) {
		const struct vip_config *vip = store_vip(t->state, i);
		for (uint32_t k = 0; k < vip->n_endpoints; k++) {
			const struct endpoint *e = &vip->endpoints[k];
			const struct endpoint_dip *dip = e->n_access > 0 ? endpoint_lookup_dip(e, &t->query.dst) : NULL;
			if (dip == NULL || (e->protocol != IP_PROTO_ANY && e->protocol != t->query.protocol))
				continue;
			if (e->last_port != 0 ? port >= e->port && port <= e->last_port : port == dip->port)
				return true;
		}
	}
	return false;
}

// The destination's host is not asked, so its wall is named without a verdict.
static void say_walls(const struct explain_trace *t, const struct explain_answer *a)
{
	const struct cluster_settings *s = &t->state->settings;
	const struct ip_prefix link_local = cluster_settings_link_local();
	const bool is_closed = strcmp(a->reason, drop_reason_name(DROP_INFRASTRUCTURE)) == 0;
	if (is_closed && s->link_local == WALL_CLOSED && ip_prefix_contains(&link_local, &t->query.dst))
		say_wall("169.254.0.0/16 is closed", "walls.link_local", s->link_local);
	else if (is_closed)
		say_wall("the infrastructure is closed", "walls.infrastructure", s->infrastructure);
	else if (store_wall_is_closed(t->state, s->dip_access) && is_guarded_dip(t))
		say_wall("the destination's host applies an endpoint's access lists to its DIP, too", "walls.dips",
		         s->dip_access);
}

// The sentences of these reasons already say that the VM is told.
static bool says_told(const char *reason)
{
	return strcmp(reason, drop_reason_name(DROP_SNAT_EXHAUSTED)) == 0 ||
	       strcmp(reason, drop_reason_name(DROP_SNAT_UNSUPPORTED)) == 0;
}

static void say_outbound(const struct explain_trace *t)
{
	const struct explain_hop *h = &t->hops[0];
	const struct explain_answer *a = &h->answer;
	const struct dip_info *dip = store_lookup_dip(t->state, &t->query.src);
	char place[PLACE_BYTES];
	if (dip_info_is_machine(dip))
		say("server", "%s itself sends it", h->host);
	else
		say("VM", "%s, interface %s of %s", dip->vm, a->interface, h->host);
	const bool is_refused = a->verdict == EXPLAIN_DROPPED || a->verdict == EXPLAIN_ANSWERED;
	const bool is_translated = !ip_addr_is_unspecified(&a->vip) && !ip_addr_equal(&a->vip, &t->query.src);
	if (is_translated)
		say_flow(a);
	if (is_refused)
		say("refused", "%s (drop_%s)%s", explain_reason_text(a->reason), a->reason,
		    a->verdict == EXPLAIN_ANSWERED && !says_told(a->reason) ? "; the VM is told" : "");
	else if (a->verdict == EXPLAIN_HELD)
		say("held", "until the managers have leased a port to it");
	else if (is_translated)
		say("source", "it leaves as %s", format_place(&a->vip, a->vip_port, place));
	else
		say("source", "it leaves with the VM's own address");
	say_walls(t, a);
	if (a->verdict == EXPLAIN_DELIVERED)
		say("way", "to another VM of the host");
	const struct endpoint *e =
		t->vip == NULL ? NULL : vip_config_match_endpoint(t->vip, t->query.protocol, t->query.dst_port);
	if (!is_refused && a->verdict != EXPLAIN_HELD && !is_translated && e != NULL &&
	    endpoint_lookup_dip(e, &t->query.src) != NULL)
		say("itself", "the VM serves %s, too: if it gets its own connection, it sees the VIP as the client", e->name);
	if (t->has_mux && t->at_mux.verdict == EXPLAIN_SENT)
		say("back", "every mux sends answers to %s", ip_addr_format(&t->at_mux.dip, place));
	else if (t->has_mux)
		say("back", "answers are dropped by %s: %s (drop_%s)", t->mux, explain_reason_text(t->at_mux.reason),
		    t->at_mux.reason);
	else if (!is_refused && a->verdict != EXPLAIN_HELD)
		say("back", "answers come to %s without a mux", ip_addr_format(is_translated ? &a->vip : &t->query.src, place));
}

void explain_view_print(const struct explain_trace *t)
{
	char src[PLACE_BYTES];
	char dst[PLACE_BYTES];
	char protocol[8];
	printf("%s -> %s, %s\n\n", format_place(&t->query.src, t->query.src_port, src),
	       format_place(&t->query.dst, t->query.dst_port, dst), format_protocol(t->query.protocol, protocol));
	if (t->is_outbound) {
		if (t->n_hops > 0)
			say_outbound(t);
		return;
	}
	say_route(t);
	if (!t->has_mux)
		return;
	if (t->at_mux.n_dips > 0) {
		say("ports", "the client's port decides which DIP gets a connection; this example uses port %u",
		    t->query.src_port);
		say_shares(&t->at_mux);
	}
	say_mux(t);
	for (uint32_t i = 0; i < t->n_hops; i++)
		say_hop(t, &t->hops[i]);
}
