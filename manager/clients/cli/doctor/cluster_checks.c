#include "manager/clients/cli/doctor/cluster_checks.h"

#include <stdcountof.h>
#include <string.h>

#include "manager/clients/cli/status/status_view.h"
#include "manager/clients/cli/shell/command.h"

// In the order in which an operator would look: who is not connected cannot say what else is wrong.
static const struct {
	const char *name;
	enum subject subject;
	bool needs_leader;
	const char *ok;
} checks[] = {
	{ "managers", SUBJECT_MANAGERS, false, "all answer, and one leads" },
	{ "muxes", SUBJECT_MUXES, true, "all are connected, and follow the managers" },
	{ "hosts", SUBJECT_HOSTS, true, "all agents are connected, and take the interfaces of their DIPs" },
	{ "clocks", SUBJECT_CLOCKS, true, "no two differ by 2 s or more" },
	{ "certificates", SUBJECT_CERTIFICATES, true, "none has to be renewed now" },
	{ "gateways", SUBJECT_GATEWAYS, true, "they answer muxes and hosts" },
	{ "bgp", SUBJECT_BGP, true, "no mux reports a BGP or BFD session that is down" },
	{ "ecmp", SUBJECT_ECMP, true, "routers use all muxes, as far as there is traffic" },
	{ "paths", SUBJECT_PATHS, true, "full-size packets pass from all muxes to all hosts" },
	{ "dip-routes", SUBJECT_ROUTES, true, "routers forward each DIP to its host" },
	{ "addresses", SUBJECT_ADDRESSES, true, "no node reports a duplicate address" },
	{ "vips", SUBJECT_VIPS, true, "all DIPs get new connections, except drained ones and declared standbys" },
	{ "others", SUBJECT_OTHERS, true, "muxes and agents report no other trouble" },
};

static void add_findings(const char *check, enum subject subject, const struct findings *findings, struct report *r)
{
	char about[FINDING_SUBJECT_BYTES];
	const char *what = "";
	const char *router = nullptr; // one whose effects were left out
	uint32_t n = 0; // of this kind
	for (uint32_t i = 0; i < findings->n; i++) {
		const struct finding *f = &findings->items[i];
		if (f->kind->subject != subject)
			continue;
		if (f->is_summed_up) {
			router = f->cause;
			continue;
		}
		n = strcmp(f->what, what) == 0 ? n + 1 : 1;
		what = f->what;
		const enum check_word word = f->kind->severity == SEVERITY_FAIL ? CHECK_FAIL : CHECK_WARN;
		if (n <= FINDINGS_SHOWN_PER_KIND)
			report_add(r, check, word, f->repair, "%s: %s",
			           finding_format_subject(f->object, f->vip_name, f->tenant, about), f->text);
		else if (n == FINDINGS_SHOWN_PER_KIND + 1)
			report_add(r, check, word, nullptr, "and more like this: `anantactl status -o json` has all");
	}
	if (router != nullptr && n == 0)
		report_add(r, check, CHECK_WARN, nullptr, "affected by the loss of %s", router);
}

// No fault, since some sites run a metadata service for their VMs there.
static void advise_on_link_local(const struct store *s, struct report *r)
{
	report_add(r, "link-local", CHECK_OK, nullptr, "169.254.0.0/16 is %s",
	           store_new_wall_is_closed(s, s->settings.link_local)
	               ? "closed to guests"
	               : "open to guests; unless they need a metadata service there, run `anantactl "
	                 "settings set walls.link_local=closed`");
}

static bool needs_no_tunnels(const struct status_facts *facts)
{
	for (uint32_t i = 0; i < facts->nodes->n; i++)
		if (announce_needs_no_tunnels(&facts->nodes->items[i].announce))
			return true;
	return false;
}

void cluster_checks_run(const struct status_facts *facts, const struct findings *findings, struct report *r)
{
	const bool has_leader = facts->state != nullptr && facts->live == nullptr;
	for (size_t i = 0; i < countof(checks); i++) {
		const uint32_t n_bad = r->n_bad;
		add_findings(checks[i].name, checks[i].subject, findings, r);
		if (r->n_bad > n_bad)
			continue;
		if (checks[i].needs_leader && !has_leader)
			report_add(r, checks[i].name, CHECK_WARN, nullptr,
			           "unknown without a leader; run `anantactl doctor --local` on the machine");
		else if (checks[i].subject == SUBJECT_PATHS && needs_no_tunnels(facts))
			report_add(r, checks[i].name, CHECK_OK, nullptr, "every VIP stays at its holder, and needs no tunnel");
		else
			report_add(r, checks[i].name, CHECK_OK, nullptr, "%s", checks[i].ok);
	}
	if (has_leader)
		advise_on_link_local(facts->state, r);
}
