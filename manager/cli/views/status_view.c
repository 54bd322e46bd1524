#include "manager/cli/views/status_view.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "manager/api/status/drained_hosts.h"
#include "manager/api/status/summary.h"
#include "manager/cli/views/cluster_notes.h"
#include "manager/api/facts/vip_arrivals.h"
#include "manager/api/facts/vip_health.h"
#include "manager/api/facts/vip_traffic.h"
#include "manager/core/state/addr_list.h"

bool status_view_has_colours(void)
{
	const char *no = getenv("NO_COLOR");
	return isatty(STDOUT_FILENO) && (no == NULL || no[0] == '\0');
}

// VIPs that use a DIP of another tenant: an operator wrote the pair, or it is older than SCHEMA_OWNERS. That is no fault.
static json_t *make_foreign_dips(const struct store *state)
{
	json_t *list = json_array();
	for (uint32_t i = 0; state != NULL && state->policies.n > 0 && i < state->vips.n; i++) {
		const struct vip_config *vip = store_vip(state, i);
		struct addr_list dips = { 0 };
		const int code = addr_list_of_dips(vip, &dips);
		for (uint32_t k = 0; code == 0 && k < dips.n; k++) {
			const char *owner = store_owner(state, &dips.items[k]);
			if (owner[0] != '\0' && strcmp(owner, vip->tenant) != 0 &&
			    !store_is_disowned(state, &vip->vip, &dips.items[k]))
				json_array_append_new(list,
				                      json_pack("{s:o, s:s, s:o, s:s}", "vip", json_from_addr(&vip->vip), "tenant",
				                                vip->tenant, "dip", json_from_addr(&dips.items[k]), "owner", owner));
		}
		addr_list_fini(&dips);
	}
	return list;
}

static json_t *make_away(const struct store *state)
{
	json_t *list = json_array();
	for (uint32_t i = 0; state != NULL && i < state->vips.n; i++) {
		const struct ip_addr *vip = &store_vip(state, i)->vip;
		const char *away = vip_health_away(state, vip);
		if (away != NULL)
			json_array_append_new(list, json_pack("{s:o, s:s}", "vip", json_from_addr(vip), "what", away));
	}
	return list;
}

static struct unused_vips find_unused(const struct status_facts *facts)
{
	struct unused_vips unused = { 0 };
	if (facts->state != NULL && facts->nodes != NULL)
		unused_vips_add(&unused, facts->nodes, facts->state);
	return unused;
}

// ---- text ----

static void print_verdict(uint32_t n, uint32_t n_away, bool has_colours, FILE *out)
{
	const char *colour = n > 0 ? COLOUR_RED : n_away > 0 ? COLOUR_YELLOW : COLOUR_GREEN;
	fputs(has_colours ? colour : "", out);
	if (n == 0 && n_away > 0)
		fprintf(out, "nothing has failed, but %u VIP%s withdrawn or diverted", n_away, n_away == 1 ? " is" : "s are");
	else if (n == 0)
		fputs("all is well", out);
	else
		fprintf(out, "%u thing%s wrong", n, n == 1 ? " is" : "s are");
	fprintf(out, "%s\n", has_colours ? COLOUR_NONE : "");
}

static void print_finding(const struct finding *f, bool has_colours, FILE *out)
{
	const bool is_failure = f->kind->severity == SEVERITY_FAIL;
	const char *colour = is_failure ? COLOUR_RED : COLOUR_YELLOW;
	fprintf(out, "%s%s%s  %s: %s; see `anantactl %s`\n", has_colours ? colour : "", is_failure ? "FAIL" : "warn",
	        has_colours ? COLOUR_NONE : "", f->object, f->text, f->command);
}

static void print_findings(const struct findings *findings, bool has_colours, FILE *out)
{
	uint32_t n = 0; // of this kind, so far
	for (uint32_t i = 0; i < findings->n; i++) {
		const bool is_last = i + 1 == findings->n || findings->items[i + 1].kind != findings->items[i].kind;
		if (n++ < FINDINGS_SHOWN_PER_KIND)
			print_finding(&findings->items[i], has_colours, out);
		if (!is_last)
			continue;
		if (n > FINDINGS_SHOWN_PER_KIND)
			fprintf(out, "      and %u more like this; `-o json` has all\n", n - FINDINGS_SHOWN_PER_KIND);
		n = 0;
	}
}

// "2 announcing, 1 down"
static void print_tally(const struct tally *t, const char *separator, FILE *out)
{
	for (uint32_t i = 0; i < t->n_words; i++)
		fprintf(out, "%s%u%s%s", i == 0 ? "" : ", ", t->words[i].n, separator, t->words[i].word);
	fputs(t->n == 0 ? "none\n" : "\n", out);
}

static void print_vips(const struct status_summary *s, FILE *out)
{
	if (s->n_vips == 0)
		fputs("none", out);
	else
		fprintf(out, "%u: %u healthy, %u with fewer DIPs, %u down", s->n_vips, s->n_vips_whole, s->n_vips_reduced,
		        s->n_vips_down);
	if (s->n_vips_failing > 0)
		fprintf(out, ", %u with failing clients", s->n_vips_failing);
	if (s->n_vips_away > 0)
		fprintf(out, ", %u withdrawn or diverted", s->n_vips_away);
	fputc('\n', out);
}

static void print_away(const struct store *state, FILE *out)
{
	json_t *list = make_away(state);
	const size_t n = json_array_size(list);
	for (size_t i = 0; i < n && i < FINDINGS_SHOWN_PER_KIND; i++) {
		const json_t *item = json_array_get(list, i);
		const char *vip = json_string_value(json_object_get(item, "vip"));
		const char *what = json_string_value(json_object_get(item, "what"));
		fprintf(out, "%-14s%s is %s%s; `anantactl vip restore %s` ends that\n", "", vip, what,
		        strcmp(what, "withdrawn") == 0 ? " (black-holed)" : "", vip);
	}
	if (n > FINDINGS_SHOWN_PER_KIND)
		fprintf(out, "%-14sand %zu more; `-o json` has all\n", "", n - FINDINGS_SHOWN_PER_KIND);
	json_decref(list);
}

static void print_unused(const struct status_facts *facts, FILE *out)
{
	char text[IP_ADDR_TEXT_BYTES];
	struct unused_vips u = find_unused(facts);
	for (uint32_t i = 0; i < u.vips.n && i < FINDINGS_SHOWN_PER_KIND; i++)
		fprintf(out, "%s%s", i == 0 ? "no packets    no mux has forwarded a packet for " : ", ",
		        ip_addr_format(&u.vips.items[i], text));
	if (u.vips.n > FINDINGS_SHOWN_PER_KIND)
		fprintf(out, " and %s%u more; see `anantactl vip list`", u.may_be_more ? "at least " : "",
		        u.vips.n - FINDINGS_SHOWN_PER_KIND);
	if (u.vips.n > 0) {
		fputc('\n', out);
		unused_vips_print_advice(&u, 14, out);
	}
	unused_vips_fini(&u);
}

static void print_denied(const struct traffic_findings *list, FILE *out)
{
	char object[NAME_BYTES];
	char text[TRAFFIC_FINDING_TEXT_BYTES];
	uint32_t n = 0;
	for (uint32_t i = 0; i < list->n; i++)
		if (!traffic_finding_is_fault(&list->items[i]) && n++ < FINDINGS_SHOWN_PER_KIND)
			fprintf(out, "%-14svip %s: %s\n", n == 1 ? "denied" : "",
			        traffic_finding_format_object(&list->items[i], object),
			        traffic_finding_format(&list->items[i], text));
	if (n > FINDINGS_SHOWN_PER_KIND)
		fprintf(out, "%-14sand %u more; `-o json` has all\n", "", n - FINDINGS_SHOWN_PER_KIND);
}

static void print_foreign_dips(const struct store *state, FILE *out)
{
	json_t *list = make_foreign_dips(state);
	const size_t n = json_array_size(list);
	for (size_t i = 0; i < n && i < FINDINGS_SHOWN_PER_KIND; i++) {
		const json_t *pair = json_array_get(list, i);
		fprintf(out, "%-14svip %s of %s uses %s of %s\n", i == 0 ? "foreign dips" : "",
		        json_string_value(json_object_get(pair, "vip")), json_string_value(json_object_get(pair, "tenant")),
		        json_string_value(json_object_get(pair, "dip")), json_string_value(json_object_get(pair, "owner")));
	}
	if (n > FINDINGS_SHOWN_PER_KIND)
		fprintf(out, "%-14sand %zu more; `-o json` has all\n", "", n - FINDINGS_SHOWN_PER_KIND);
	json_decref(list);
}

#define HOSTS_FOR_PREFIXES 200 // from so many on, telling every agent of every host costs noticeably

void status_view_print(const struct status_facts *facts, const struct findings *findings, bool has_colours, FILE *out)
{
	struct status_summary s;
	status_summarise(facts, &s);
	print_verdict(findings->n, s.n_vips_away, has_colours, out);
	print_findings(findings, has_colours, out);
	cluster_notes_print(facts->managers, "note  ", out);
	fprintf(out, "\nmanagers      %u of %u answer, ", s.n_answering, s.n_members);
	if (s.leader != 0)
		fprintf(out, "manager %llu leads\n", (unsigned long long)s.leader);
	else
		fputs("none leads\n", out);
	if (facts->state != NULL) {
		fputs("muxes         ", out);
		print_tally(&s.muxes, " ", out);
		if (s.n_sessions > 0)
			fprintf(out, "bgp           %u of %u sessions up\n", s.n_sessions_up, s.n_sessions);
		fputs("hosts         ", out);
		print_tally(&s.hosts, " ", out);
		if (status_facts_are_whole(facts) && s.hosts.n >= HOSTS_FOR_PREFIXES &&
		    facts->state->settings.n_host_prefixes == 0)
			fputs("              every agent is told of every host; avoid that with `anantactl settings set "
			      "hosts.prefixes=PREFIX`\n",
			      out);
		drained_hosts_print(facts->nodes, out);
		fprintf(out, "dips          %u attached", s.n_dips);
		if (s.n_stopped > 0)
			fprintf(out, ", %u stopped", s.n_stopped);
		fputs("\nvips          ", out);
		print_vips(&s, out);
		print_away(facts->state, out);
		print_unused(facts, out);
		print_denied(&facts->failing, out);
		print_foreign_dips(facts->state, out);
	}
	if (s.certificate_days != UINT64_MAX)
		fprintf(out, "certificates  the first ends in %llu day%s, that of %s\n", (unsigned long long)s.certificate_days,
		        s.certificate_days == 1 ? "" : "s", s.certificate_of);
	if (s.versions.n > 0) {
		fputs("programs      ", out);
		print_tally(&s.versions, " of ", out);
	}
}

// ---- JSON ----

static json_t *make_finding(const struct finding *f)
{
	return json_pack("{s:s, s:s, s:s, s:s, s:o, s:s}", "severity", f->kind->severity == SEVERITY_FAIL ? "fail" : "warn",
	                 "what", f->what, "object", f->object, "text", f->text, "since", json_from_time(f->since_ms),
	                 "command", f->command);
}

static json_t *make_tally(const struct tally *t)
{
	json_t *object = json_object();
	for (uint32_t i = 0; i < t->n_words; i++)
		json_object_set_new(object, t->words[i].word, json_integer(t->words[i].n));
	return object;
}

static json_t *make_unused(const struct status_facts *facts)
{
	struct unused_vips u = find_unused(facts);
	json_t *list = json_array();
	for (uint32_t i = 0; i < u.vips.n; i++)
		json_array_append_new(list, json_from_addr(&u.vips.items[i]));
	unused_vips_fini(&u);
	return list;
}

json_t *status_view_json(const struct status_facts *facts, const struct findings *findings)
{
	struct status_summary s;
	json_t *list = json_array();
	const bool is_whole = facts->state != NULL;
	status_summarise(facts, &s);
	for (uint32_t i = 0; i < findings->n; i++)
		json_array_append_new(list, make_finding(&findings->items[i]));
	json_t *muxes = json_pack("{s:i, s:o, s:i, s:i}", "known", (int)s.muxes.n, "states", make_tally(&s.muxes),
	                          "bgp_sessions", (int)s.n_sessions, "bgp_sessions_up", (int)s.n_sessions_up);
	json_t *hosts =
		json_pack("{s:i, s:o, s:i}", "known", (int)s.hosts.n, "states", make_tally(&s.hosts), "dips", (int)s.n_dips);
	json_t *vips = json_pack("{s:i, s:i, s:i, s:i}", "configured", (int)s.n_vips, "healthy", (int)s.n_vips_whole,
	                         "reduced", (int)s.n_vips_reduced, "down", (int)s.n_vips_down);
	json_object_set_new(vips, "failing", json_integer(s.n_vips_failing));
	json_object_set_new(vips, "away", json_integer(s.n_vips_away));
	json_t *certificate = s.certificate_days == UINT64_MAX
	                          ? json_null()
	                          : json_pack("{s:s, s:I}", "of", s.certificate_of, "days", (json_int_t)s.certificate_days);
	json_t *document =
		json_pack("{s:b, s:o, s:{s:i, s:i, s:o}, s:O, s:O, s:O, s:o, s:o}", "well", (int)(findings->n == 0), "findings",
	              list, "managers", "members", (int)s.n_members, "answering", (int)s.n_answering, "leader",
	              s.leader != 0 ? json_integer((json_int_t)s.leader) : json_null(), "muxes",
	              is_whole ? muxes : json_null(), "hosts", is_whole ? hosts : json_null(), "vips",
	              is_whole ? vips : json_null(), "first_certificate", certificate, "programs", make_tally(&s.versions));
	json_object_set_new(document, "foreign_dips", make_foreign_dips(facts->state));
	json_object_set_new(document, "notes", cluster_notes_make(facts->managers));
	json_object_set_new(vips, "away_vips", make_away(facts->state));
	json_object_set_new(vips, "clients_denied", vip_traffic_make_findings(&facts->failing, false));
	json_object_set_new(vips, "without_packets", make_unused(facts));
	json_object_set_new(hosts, "maintenance", drained_hosts_json(facts->nodes));
	json_decref(muxes);
	json_decref(hosts);
	json_decref(vips);
	return document;
}
