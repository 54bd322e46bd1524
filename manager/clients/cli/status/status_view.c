#include "manager/clients/cli/status/status_view.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "manager/clients/api/status/findings.h"
#include "manager/clients/cli/shell/member_names.h"
#include "manager/clients/documents/json_values.h"

bool status_view_has_colours(void)
{
	const char *no = getenv("NO_COLOR");
	return isatty(STDOUT_FILENO) && (no == nullptr || no[0] == '\0');
}

static uint32_t count_of(const json_t *object, const char *field)
{
	return (uint32_t)json_get_number(object, field);
}

static bool has_note(const json_t *notes, enum note_type type)
{
	for (size_t i = 0; i < json_array_size(notes); i++)
		if (strcmp(json_get_text(json_array_get(notes, i), "what"), note_rows[type].word) == 0)
			return true;
	return false;
}

static void print_verdict(uint32_t n, uint32_t n_away, bool has_lost_manager, bool has_colours, FILE *out)
{
	const char *colour = n_away > 0 || has_lost_manager ? COLOUR_YELLOW : COLOUR_GREEN;
	if (n > 0)
		colour = COLOUR_RED;
	fputs(has_colours ? colour : "", out);
	if (n > 0)
		fprintf(out, "%u thing%s wrong", n, n == 1 ? " is" : "s are");
	else if (n_away > 0)
		fprintf(out, "nothing has failed, but %u VIP%s withdrawn or diverted", n_away, n_away == 1 ? " is" : "s are");
	else
		fputs(has_lost_manager ? "nothing has failed, but only one manager is left" : "all is well", out);
	fprintf(out, "%s\n", has_colours ? COLOUR_NONE : "");
}

static void print_effects(const json_t *effects, FILE *out)
{
	char subject[FINDING_SUBJECT_BYTES];
	const size_t n = json_array_size(effects);
	for (size_t i = 0; i < n && i < FINDINGS_SHOWN_PER_KIND; i++) {
		const json_t *f = json_array_get(effects, i);
		finding_format_subject(member_names_in_field(f, "object"), json_get_text(f, "name"), json_get_text(f, "tenant"),
		                       subject);
		fprintf(out, "      %s: %s\n", subject, member_names_in_field(f, "text"));
	}
	if (n > FINDINGS_SHOWN_PER_KIND)
		fprintf(out, "      and %zu more effects; `-o json` has all\n", n - FINDINGS_SHOWN_PER_KIND);
}

// Returns the findings that no other finding explains. Adds the others to `effects`, in one list for each object that
// causes them.
static json_t *sort_out_effects(const json_t *findings, json_t *effects)
{
	json_t *causes = json_array();
	for (size_t i = 0; i < json_array_size(findings); i++) {
		json_t *f = json_array_get(findings, i);
		const char *cause = json_string_value(json_object_get(f, "caused_by"));
		if (cause != nullptr && json_object_get(effects, cause) == nullptr)
			json_object_set_new(effects, cause, json_array());
		json_array_append(cause != nullptr ? json_object_get(effects, cause) : causes, f);
	}
	return causes;
}

static void print_finding(const json_t *f, bool has_colours, FILE *out)
{
	char subject[FINDING_SUBJECT_BYTES];
	finding_format_subject(member_names_in_field(f, "object"), json_get_text(f, "name"), json_get_text(f, "tenant"),
	                       subject);
	const bool is_failure = strcmp(json_get_text(f, "severity"), "fail") == 0;
	const char *colour = is_failure ? COLOUR_RED : COLOUR_YELLOW;
	fprintf(out, "%s%s%s  %s: %s; see `anantactl %s`\n", has_colours ? colour : "", is_failure ? "FAIL" : "warn",
	        has_colours ? COLOUR_NONE : "", subject, member_names_in_field(f, "text"),
	        member_names_in_field(f, "command"));
}

static const char *kind_at(const json_t *findings, size_t i)
{
	return json_get_text(json_array_get(findings, i), "what");
}

static void print_findings(const json_t *findings, json_t *effects, bool has_colours, FILE *out)
{
	uint32_t n = 0; // of this kind, so far
	for (size_t i = 0; i < json_array_size(findings); i++) {
		const char *object = json_get_text(json_array_get(findings, i), "object");
		if (n++ < FINDINGS_SHOWN_PER_KIND) {
			print_finding(json_array_get(findings, i), has_colours, out);
			if (strcmp(kind_at(findings, i), fault_rows[FAULT_ROUTER_DOWN].word) != 0) // its text sums them up
				print_effects(json_object_get(effects, object), out);
			json_object_del(effects, object);
		}
		if (strcmp(kind_at(findings, i + 1), kind_at(findings, i)) == 0)
			continue;
		if (n > FINDINGS_SHOWN_PER_KIND)
			fprintf(out, "      and %u more like this; `-o json` has all\n", n - FINDINGS_SHOWN_PER_KIND);
		n = 0;
	}
}

void status_view_print_notes(const json_t *notes, const char *before, FILE *out)
{
	for (size_t i = 0; i < json_array_size(notes); i++)
		fprintf(out, "%s%s\n", before, member_names_in_field(json_array_get(notes, i), "text"));
}

// Prints a line of counts, such as "2 announcing, 1 down".
static void print_tally(const char *title, json_t *tally, const char *separator, FILE *out)
{
	uint32_t n = 0;
	const char *word;
	json_t *count;
	fprintf(out, "%-14s", title);
	json_object_foreach(tally, word, count)
	{
		fprintf(out, "%s%lld%s%s", n++ == 0 ? "" : ", ", json_integer_value(count), separator, word);
	}
	fputs(n == 0 ? "none\n" : "\n", out);
}

static void print_maintenance(json_t *hosts, FILE *out)
{
	uint32_t n = 0;
	const char *name;
	json_t *drain;
	json_object_foreach(hosts, name, drain)
	{
		if (n++ < FINDINGS_SHOWN_PER_KIND)
			fprintf(out, "%s%s is %s", n == 1 ? "maintenance   " : ", ", name, json_string_value(drain));
	}
	if (n > FINDINGS_SHOWN_PER_KIND)
		fprintf(out, ", and %u more", n - FINDINGS_SHOWN_PER_KIND);
	if (n > 0)
		fputc('\n', out);
}

static void print_nodes(const json_t *muxes, const json_t *hosts, FILE *out)
{
	print_tally("muxes", json_object_get(muxes, "states"), " ", out);
	if (count_of(muxes, "bgp_sessions") > 0)
		fprintf(out, "bgp           %u of %u sessions up\n", count_of(muxes, "bgp_sessions_up"),
		        count_of(muxes, "bgp_sessions"));
	print_tally("hosts", json_object_get(hosts, "states"), " ", out);
	if (json_get_flag(hosts, "needs_prefixes"))
		fputs("              every agent is told of every host; avoid that with `anantactl settings set "
		      "hosts.prefixes=PREFIX`\n",
		      out);
	if (json_get_flag(hosts, "needs_snat_never"))
		fputs("              agents are told of every new DIP; name the DIPs' networks with `anantactl settings set "
		      "snat.never+=PREFIX`\n",
		      out);
	print_maintenance(json_object_get(hosts, "maintenance"), out);
	fprintf(out, "dips          %u attached", count_of(hosts, "dips"));
	if (count_of(hosts, "dips_stopped") > 0)
		fprintf(out, ", %u stopped", count_of(hosts, "dips_stopped"));
	if (count_of(hosts, "vms_displaced") > 0)
		fprintf(out, "; %u VM%s displaced, with a route outside the host's prefix", count_of(hosts, "vms_displaced"),
		        count_of(hosts, "vms_displaced") == 1 ? "" : "s");
	fputc('\n', out);
}

static void print_first(const char *title, const json_t *list, void (*print)(const json_t *item, FILE *out), FILE *out)
{
	const size_t n = json_array_size(list);
	for (size_t i = 0; i < n && i < FINDINGS_SHOWN_PER_KIND; i++) {
		fprintf(out, "%-14s", i == 0 ? title : "");
		print(json_array_get(list, i), out);
	}
	if (n > FINDINGS_SHOWN_PER_KIND)
		fprintf(out, "%-14sand %zu more; `-o json` has all\n", "", n - FINDINGS_SHOWN_PER_KIND);
}

static void print_away(const json_t *item, FILE *out)
{
	const char *vip = member_name_of_field(item, "vip");
	const char *what = json_get_text(item, "what");
	fprintf(out, "%s is %s%s; `anantactl vip restore %s` ends that\n", vip, what,
	        strcmp(what, "withdrawn") == 0 ? " (black-holed)" : "", vip);
}

static void print_roles(const json_t *item, FILE *out)
{
	const json_t *servers = json_object_get(item, "servers");
	fputs(member_name_of_field(item, "vip"), out);
	for (size_t i = 0; i < json_array_size(servers); i++) {
		const json_t *server = json_array_get(servers, i);
		fprintf(out, "%s %s %s", i == 0 ? ":" : ",", json_get_text(server, "name"), json_get_text(server, "role"));
		if (json_given(server, "blocker") != nullptr && !json_get_flag(server, "declared"))
			fputs(" (not ready)", out);
	}
	fputc('\n', out);
}

static void print_denied(const json_t *item, FILE *out)
{
	fprintf(out, "vip %s: %s\n", member_names_in_field(item, "object"), member_names_in_field(item, "text"));
}

static void print_foreign_dip(const json_t *item, FILE *out)
{
	fprintf(out, "vip %s of %s uses %s of %s\n", member_name_of_field(item, "vip"), json_get_text(item, "tenant"),
	        member_name_of_field(item, "dip"), json_get_text(item, "owner"));
}

static void print_unused(const json_t *vips, FILE *out)
{
	const json_t *list = json_object_get(vips, "without_packets");
	const json_t *advice = json_object_get(vips, "advice");
	const size_t n = json_array_size(list);
	for (size_t i = 0; i < n && i < FINDINGS_SHOWN_PER_KIND; i++)
		fprintf(out, "%s%s", i == 0 ? "no packets    no mux has forwarded a packet for " : ", ",
		        member_name_of(json_string_value(json_array_get(list, i))));
	if (n > FINDINGS_SHOWN_PER_KIND)
		fprintf(out, " and %s%zu more; see `anantactl vip list`",
		        json_get_flag(vips, "more_without_packets") ? "at least " : "", n - FINDINGS_SHOWN_PER_KIND);
	if (n > 0)
		fputc('\n', out);
	for (size_t i = 0; i < json_array_size(advice); i++)
		fprintf(out, "%-14s%s\n", "", member_names_in(json_string_value(json_array_get(advice, i))));
}

static void print_vips(const json_t *vips, FILE *out)
{
	fputs("vips          ", out);
	if (count_of(vips, "configured") == 0)
		fputs("none", out);
	else
		fprintf(out, "%u: %u healthy, %u with fewer backends, %u down", count_of(vips, "configured"),
		        count_of(vips, "healthy"), count_of(vips, "reduced"), count_of(vips, "down"));
	if (count_of(vips, "unknown") > 0)
		fprintf(out, ", %u unknown", count_of(vips, "unknown"));
	if (count_of(vips, "unreachable") > 0)
		fprintf(out, ", %u unreachable", count_of(vips, "unreachable"));
	if (count_of(vips, "failing") > count_of(vips, "unreachable"))
		fprintf(out, ", %u with failing clients", count_of(vips, "failing") - count_of(vips, "unreachable"));
	if (count_of(vips, "away") > 0)
		fprintf(out, ", %u withdrawn or diverted", count_of(vips, "away"));
	fputc('\n', out);
	print_first("", json_object_get(vips, "away_vips"), print_away, out);
	print_unused(vips, out);
	print_first("roles", json_object_get(vips, "roles"), print_roles, out);
	print_first("denied", json_object_get(vips, "clients_denied"), print_denied, out);
}

static void print_backups(const json_t *managers, FILE *out)
{
	const json_t *backups = json_object_get(managers, "backups");
	const uint32_t n_minutes = (uint32_t)(json_get_number(backups, "age_s") / 60);
	if (backups == nullptr)
		return;
	fprintf(out, "backups       on %u of %u managers, the newest ", count_of(backups, "managers"),
	        count_of(managers, "members"));
	if (n_minutes == 0)
		fputs("less than a minute old\n", out);
	else
		fprintf(out, "%u %s old\n", n_minutes < 120 ? n_minutes : n_minutes / 60, n_minutes < 120 ? "min" : "h");
}

void status_view_print(const json_t *status, bool has_colours, FILE *out)
{
	json_auto_t *effects = json_object();
	json_auto_t *findings = sort_out_effects(json_object_get(status, "findings"), effects);
	const json_t *notes = json_object_get(status, "notes");
	const json_t *managers = json_object_get(status, "managers");
	const json_t *vips = json_object_get(status, "vips");
	const json_t *certificate = json_object_get(status, "first_certificate");
	print_verdict((uint32_t)json_array_size(findings), count_of(vips, "away"),
	              has_note(notes, CLUSTER_NOTE_MANAGER_LOST), has_colours, out);
	print_findings(findings, effects, has_colours, out);
	status_view_print_notes(notes, "note  ", out);
	fprintf(out, "\nmanagers      %u of %u answer, ", count_of(managers, "answering"), count_of(managers, "members"));
	if (json_get_number(managers, "leader") != 0)
		fprintf(out, "manager %llu leads\n", (unsigned long long)json_get_number(managers, "leader"));
	else
		fputs("none leads\n", out);
	if (json_is_object(vips)) {
		print_nodes(json_object_get(status, "muxes"), json_object_get(status, "hosts"), out);
		print_vips(vips, out);
		print_first("foreign dips", json_object_get(status, "foreign_dips"), print_foreign_dip, out);
	}
	if (json_get_flag(certificate, "renews"))
		fputs("certificates  renewed automatically\n", out);
	else if (json_is_object(certificate))
		fprintf(out, "certificates  the first expires in %u day%s, that of %s\n", count_of(certificate, "days"),
		        count_of(certificate, "days") == 1 ? "" : "s", json_get_text(certificate, "of"));
	print_backups(managers, out);
	if (json_object_size(json_object_get(status, "programs")) > 0)
		print_tally("programs", json_object_get(status, "programs"), " of ", out);
	const json_t *rollback = json_object_get(status, "rollback");
	if (json_get_flag(rollback, "possible"))
		fprintf(out, "rollback      possible, as far back as %s\n", json_get_text(rollback, "oldest_release"));
}
