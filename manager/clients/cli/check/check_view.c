#include "manager/clients/cli/check/check_view.h"

#include <string.h>

#include "common/model/value_text.h"
#include "common/packet/headers.h"
#include "manager/clients/api/explain/explain_steps.h"
#include "manager/clients/cli/shell/command.h"
#include "manager/clients/cli/shell/member_names.h"

static const char *const stage_names[CHECK_STAGES + 1] = { "client", "router", "mux", "host", "vm", "back", nullptr };
static const char *const outcome_names[] = {
	[CHECK_TIMED_OUT] = "timed out",     [CHECK_CONNECTED] = "connected", [CHECK_REFUSED] = "refused",
	[CHECK_UNREACHABLE] = "unreachable", [CHECK_NOT_SENT] = "not sent",
};

static const struct endpoint *endpoint_of(const struct check *c)
{
	return c->config != nullptr ? vip_config_match_endpoint(c->config, c->protocol, c->port) : nullptr;
}

// Returns the port at the path's DIP, or 0 if the DIP is unknown or plays no part.
static uint16_t port_at_dip(const struct check *c, const struct check_path *p)
{
	const struct endpoint *e = endpoint_of(c);
	const struct endpoint_dip *d = e != nullptr && e->last_port == 0 ? endpoint_lookup_dip(e, &p->first->dip) : nullptr;
	if (p->stage <= CHECK_MUX || ip_addr_is_unspecified(&p->first->dip))
		return 0;
	return d != nullptr ? d->port : c->port;
}

// mux_of, host_of and drop_of return NULL if the path has no such name.
static const char *mux_of(const struct check_path *p)
{
	return p->has_one_mux && p->first->mux[0] != '\0' ? p->first->mux : nullptr;
}

static const char *host_of(const struct check_path *p)
{
	return p->stage > CHECK_MUX && p->first->host[0] != '\0' ? p->first->host : nullptr;
}

static const char *drop_of(const struct check_path *p)
{
	return p->first->drop[0] != '\0' && p->first->drop_stage == p->stage ? p->first->drop : nullptr;
}

static uint32_t count_dips(const struct check *c)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < c->n; i++) {
		uint32_t first = 0;
		while (!ip_addr_equal(&c->connections[first].dip, &c->connections[i].dip))
			first++;
		n += first == i && !ip_addr_is_unspecified(&c->connections[i].dip);
	}
	return n;
}

static bool has_failed_own_call(const struct check *c)
{
	if (c->config == nullptr || c->config->calls_itself_as_vip || c->config->n_snat_dips > 0)
		return false;
	for (const struct check_connection *k = c->connections; k < c->connections + c->n; k++)
		if (k->outcome != CHECK_CONNECTED && k->is_server && ip_addr_equal(&k->dip, &c->local))
			return true;
	return false;
}

static json_t *make_notes(const struct check *c, const struct check_verdict *v)
{
	json_t *notes = json_array();
	const struct endpoint *e = endpoint_of(c);
	const uint32_t n_dips = count_dips(c);
	const struct check_connection *seen = nullptr;
	for (uint32_t i = 0; seen == nullptr && i < c->n; i++)
		seen = c->connections[i].seen_port != 0 ? &c->connections[i] : nullptr;
	if (c->blind.code != 0)
		json_array_append_new(notes, json_string(cli_shown(c->blind.text)));
	if (seen != nullptr && !ip_addr_equal(&seen->seen_addr, &c->local))
		json_array_append_new(
			notes, json_sprintf("this machine is behind NAT: the site sees it as %s", IP_ADDR_TEXT(&seen->seen_addr)));
	if (seen == nullptr && c->is_captured && v->n_succeeded > 0)
		json_array_append_new(
			notes,
			json_string(
				"the site did not see these connections: NAT or a proxy hides them, or another machine answers"));
	if (e != nullptr && n_dips > 0 && n_dips < e->n_dips)
		json_array_append_new(
			notes, json_sprintf("the connections tested %u of the endpoint's %u backends", n_dips, e->n_dips));
	if (has_failed_own_call(c))
		json_array_append_new(notes, json_string("this server sees its own calls from a link-local address. If it "
		                                         "admits only its subnet, use `anantactl vip set --self-source vip`"));
	if (c->has_limit_drops && v->n_succeeded == c->n)
		json_array_append_new(notes, json_string("the VIP's limits dropped packets during the check"));
	return notes;
}

// ---- text ----

// Prints a line like "client --> router --> mux1 --X host2 ... 10.1.2.11:8080 ... back".
static void print_path(const struct check *c, const struct check_path *p, FILE *out)
{
	const uint16_t port = port_at_dip(c, p);
	const struct check_connection *k = p->first;
	const char *names[CHECK_STAGES] = { [CHECK_ROUTER] = c->is_on_segment ? "segment" : nullptr,
		                                [CHECK_MUX] = mux_of(p),
		                                [CHECK_HOST] = host_of(p),
		                                [CHECK_VM] = port != 0 ? member_name_of_addr(&k->dip, port) : nullptr };
	if (names[CHECK_VM] == nullptr)
		names[CHECK_VM] = k->is_server ? "server" : "VM";
	const char *outcome = outcome_names[k->outcome];
	if (k->outcome == CHECK_CONNECTED && p->cause != nullptr)
		outcome = "throttled";
	else if (k->outcome == CHECK_CONNECTED && c->protocol == IP_PROTO_UDP)
		outcome = "answered";
	fprintf(out, "%3u %-11s  client", p->n, outcome);
	for (uint32_t stage = CHECK_ROUTER; stage < CHECK_STAGES; stage++) {
		const bool is_unknown = p->cause != nullptr && p->stage == CHECK_STAGES && stage > k->reached;
		const char *arrow = is_unknown ? "-?-" : stage < p->stage ? "-->" : stage == p->stage ? "--X" : "...";
		if (stage != CHECK_MUX || c->config == nullptr || !c->config->vm.is_direct)
			fprintf(out, " %s %s", arrow, names[stage] != nullptr ? names[stage] : stage_names[stage]);
	}
	if (k->outcome == CHECK_CONNECTED)
		fprintf(out, "  (within %.1f ms)", (double)p->slowest_us / 1000);
	else if (k->outcome == CHECK_UNREACHABLE || k->outcome == CHECK_NOT_SENT)
		fprintf(out, "  (%s)", strerror(k->error));
	fputc('\n', out);
}

static bool is_same_failure(const struct check_path *a, const struct check_path *b)
{
	return a->cause == b->cause && (a->cause == nullptr || strcmp(a->first->drop, b->first->drop) == 0);
}

static void print_cause(const struct check_path *p, FILE *out)
{
	const char *drop = drop_of(p);
	fprintf(out, "FAIL  %s\n", p->cause->text);
	if (drop != nullptr)
		fprintf(out, "      drop_%s%s: %s\n", drop, p->first->is_predicted ? ", according to `explain`" : "",
		        explain_reason_text(drop));
	fprintf(out, "      %s\n", p->cause->advice);
}

void check_view_print(const struct check *c, const struct check_verdict *v, FILE *out)
{
	fprintf(out, "%s -> %s, %s: %u of %u connections succeeded\n",
	        ip_addr_is_unspecified(&c->local) ? "this machine" : IP_ADDR_TEXT(&c->local),
	        IP_ENDPOINT_TEXT(&c->vip, c->port), protocol_name(c->protocol), v->n_succeeded, c->n);
	for (uint32_t i = 0; i < v->n_paths; i++) {
		const struct check_path *p = &v->paths[i];
		if (i == 0 || !is_same_failure(p - 1, p))
			fputc('\n', out);
		print_path(c, p, out);
		if (p->cause != nullptr && (i + 1 == v->n_paths || !is_same_failure(p, p + 1)))
			print_cause(p, out);
	}
	if (c->outside_fault[0] != '\0')
		fprintf(out, "\nFAIL  outside clients fail: %s\n      %s\n", member_names_in(c->outside_fault),
		        c->outside_advice);
	json_auto_t *notes = make_notes(c, v);
	for (size_t i = 0; i < json_array_size(notes); i++)
		fprintf(out, "%snote  %s\n", i == 0 ? "\n" : "", json_string_value(json_array_get(notes, i)));
}

// ---- JSON ----

static json_t *make_path(const struct check *c, const struct check_path *p)
{
	char text[IP_ENDPOINT_TEXT_BYTES];
	const uint16_t port = port_at_dip(c, p);
	const char *dip = port != 0 ? ip_endpoint_format(&p->first->dip, port, text) : nullptr;
	const struct check_cause cause = p->cause != nullptr ? *p->cause : (struct check_cause){};
	return json_pack("{s:i, s:s, s:I, s:s?, s:s?, s:s?, s:s?, s:s?, s:s?, s:s?, s:s?}", "connections", (int)p->n,
	                 "outcome", outcome_names[p->first->outcome], "slowest_us", (json_int_t)p->slowest_us, "mux",
	                 mux_of(p), "host", host_of(p), "dip", dip, "failed_at", stage_names[p->stage], "cause", cause.word,
	                 "drop", drop_of(p), "text", cause.text, "advice", cause.advice);
}

json_t *check_view_json(const struct check *c, const struct check_verdict *v)
{
	json_t *paths = json_array();
	for (uint32_t i = 0; i < v->n_paths; i++)
		json_array_append_new(paths, make_path(c, &v->paths[i]));
	json_t *outside = nullptr;
	if (c->outside_fault[0] != '\0')
		outside = json_pack("{s:s, s:s}", "text", c->outside_fault, "advice", c->outside_advice);
	return json_pack("{s:b, s:o, s:o, s:i, s:s, s:i, s:i, s:b, s:o, s:o, s:o*}", "well", (int)v->is_well, "client",
	                 ip_addr_is_unspecified(&c->local) ? json_null() : json_from_addr(&c->local), "vip",
	                 json_from_addr(&c->vip), "port", (int)c->port, "protocol", protocol_name(c->protocol),
	                 "connections", (int)c->n, "succeeded", (int)v->n_succeeded, "captured", (int)c->is_captured,
	                 "paths", paths, "notes", make_notes(c, v), "outside", outside);
}
