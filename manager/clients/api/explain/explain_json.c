#include "manager/clients/api/explain/explain_json.h"

#include <stdcountof.h>
#include <string.h>

#include "manager/clients/api/facts/mux_verdict.h"
#include "common/model/node_state.h"
#include "common/packet/headers.h"
#include "manager/clients/api/explain/explain_steps.h"
#include "manager/clients/api/facts/segment_view.h"
#include "manager/clients/documents/json_values.h"

static const char *const verdict_names[] = {
	[EXPLAIN_DROPPED] = "dropped",   [EXPLAIN_SENT] = "sent", [EXPLAIN_DELIVERED] = "delivered",
	[EXPLAIN_ANSWERED] = "answered", [EXPLAIN_HELD] = "held", [EXPLAIN_OWN] = "own",
};

// Returns "" for a verdict that only a later version knows.
static const char *verdict_name(uint8_t verdict)
{
	return verdict < countof(verdict_names) ? verdict_names[verdict] : "";
}

static const char *format_protocol(uint8_t protocol, char buf[8])
{
	const char *name = protocol == IP_PROTO_ICMP ? "icmp" : protocol_name(protocol);
	if (name != nullptr)
		return name;
	text_format(buf, 8, "%u", protocol);
	return buf;
}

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
	json_object_set_new(mux, "cached", json_boolean(a->is_cached));
	put_addr(mux, "dip", &a->dip);
	put_addr(mux, "tunnel_from", &a->from);
	put_addr(mux, "tunnel_to", &a->to);
	put_addr(mux, "locator", &a->locator);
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
	json_object_set_new(host, "cached", json_boolean(a->is_cached));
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
	put_addr(host, "locator", &a->locator);
	put_addr(host, "next_hop", &a->next_hop);
	const bool has_back = a->verdict == EXPLAIN_DELIVERED;
	put_text(host, "answer_verdict", has_back ? verdict_name(a->back) : "");
	put_text(host, "answer_reason", a->back_reason);
	return host;
}

static bool announces(const struct explain_trace *t, const struct node_status *mux)
{
	if (t->vip != nullptr && t->vip->announced.is_by_pool)
		return mux_verdict_of(mux, t->state, t->vip) == VERDICT_ANNOUNCES;
	return segment_view_applies(t->muxes) ? mux->arrivals.is_held : node_state_parse(mux->state) == NODE_ANNOUNCING;
}

static json_t *make_announcing(const struct explain_trace *t)
{
	json_t *names = json_array();
	for (uint32_t i = 0; i < t->muxes->n; i++)
		if (announces(t, &t->muxes->items[i]))
			json_array_append_new(names, json_string(t->muxes->items[i].name));
	return names;
}

json_t *explain_json_make(const struct explain_trace *t)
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
	put_text(o, "result", t->err.code == 0 && end != nullptr ? verdict_name(end->verdict) : "");
	put_text(o, "reason", end != nullptr ? end->reason : "");
	put_text(o, "error", t->err.code != 0 ? t->err.text : "");
	json_object_set_new(o, "announced_by", make_announcing(t));
	json_object_set_new(o, "withdrawn", json_boolean(explain_trace_is_withdrawn(t)));
	if (explain_trace_is_withdrawn(t))
		json_array_clear(json_object_get(o, "announced_by"));
	json_object_set_new(o, "over_limits", json_boolean(explain_trace_arrivals(t).is_limited));
	json_object_set_new(o, "over_fair_share", json_boolean(explain_trace_arrivals(t).is_over_share));
	json_object_set_new(o, "mux", make_mux(t));
	json_object_set_new(o, "hosts", hosts);
	put_text(o, "error_code", t->err.code != 0 ? error_code_name(t->err.code) : "");
	json_object_set_new(o, "steps", explain_steps_make(t));
	return o;
}
