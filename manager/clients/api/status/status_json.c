#include "manager/clients/api/status/status_json.h"

#include <stdcountof.h>
#include <string.h>

#include "common/base/scope.h"
#include "common/model/schema.h"
#include "manager/clients/api/facts/host_nodes.h"
#include "manager/clients/api/facts/role_view.h"
#include "manager/clients/api/facts/copy_source.h"
#include "manager/clients/api/facts/vip_arrivals.h"
#include "manager/clients/api/facts/vip_traffic.h"
#include "manager/clients/api/status/cluster_notes.h"
#include "manager/core/state/vip_health.h"
#include "manager/clients/documents/json_values.h"

#define HOSTS_FOR_PREFIXES 200 // from so many on, telling every agent of every host costs noticeably

// Lists the VIPs that use a DIP of another tenant. That is not a fault: an operator wrote the pair, or it was stored
// before DIPs had owners.
static json_t *make_foreign_dips(const struct store *state)
{
	json_t *list = json_array();
	for (uint32_t i = 0; state != nullptr && state->policies.n > 0 && i < state->vips.n; i++) {
		const struct vip_config *vip = store_vip(state, i);
		SCOPED(addr_list_fini) struct addr_list dips = {};
		const int code = addr_list_of_dips(vip, &dips);
		for (uint32_t k = 0; code == 0 && k < dips.n; k++) {
			const char *owner = store_owner(state, &dips.items[k]);
			if (owner[0] != '\0' && strcmp(owner, vip->tenant) != 0 &&
			    !store_is_disowned(state, &vip->vip, &dips.items[k]))
				json_array_append_new(list,
				                      json_pack("{s:o, s:s, s:o, s:s}", "vip", json_from_addr(&vip->vip), "tenant",
				                                vip->tenant, "dip", json_from_addr(&dips.items[k]), "owner", owner));
		}
	}
	return list;
}

static json_t *make_away(const struct store *state)
{
	json_t *list = json_array();
	for (uint32_t i = 0; state != nullptr && i < state->vips.n; i++) {
		const struct ip_addr *vip = &store_vip(state, i)->vip;
		const char *away = vip_health_away(state, vip);
		if (away != nullptr)
			json_array_append_new(list, json_pack("{s:o, s:s}", "vip", json_from_addr(vip), "what", away));
	}
	return list;
}

static json_t *make_link(const struct finding *f)
{
	static const char *const kinds[] = { "vip", "mux", "host", "pool" };
	for (size_t i = 0; i < countof(kinds); i++) {
		const char *name = finding_name_of(f, kinds[i]);
		if (name != nullptr)
			return json_pack("{s:s, s:s%}", "kind", kinds[i], "name", name, strcspn(name, " "));
	}
	return json_null();
}

json_t *status_json_finding(const struct finding *f)
{
	struct ip_addr vip;
	json_t *finding =
		json_pack("{s:s, s:s, s:s, s:s, s:o, s:s, s:s, s:o}", "severity", finding_severity_name(f), "what", f->what,
	              "object", f->object, "text", f->text, "since", json_from_time(f->since_ms), "command", f->command,
	              "repair", f->repair, "link", make_link(f));
	if (f->cause[0] != '\0')
		json_object_set_new(finding, "caused_by", json_string(f->cause));
	if (finding_get_vip(f, &vip))
		json_object_update_new(finding, json_pack("{s:o, s:s*, s:s*}", "vip", json_from_addr(&vip), "name",
		                                          f->vip_name[0] != '\0' ? f->vip_name : nullptr, "tenant",
		                                          f->tenant[0] != '\0' ? f->tenant : nullptr));
	return finding;
}

static json_t *make_tally(const struct tally *t)
{
	json_t *object = json_object();
	for (uint32_t i = 0; i < t->n_words; i++)
		json_object_set_new(object, t->words[i].word, json_integer(t->words[i].n));
	return object;
}

void status_json_put_counts(json_t *document, const struct status_summary *s, bool has_state)
{
	json_object_set_new(document, "managers",
	                    json_pack("{s:i, s:i, s:o}", "members", (int)s->n_members, "answering", (int)s->n_answering,
	                              "leader", s->leader != 0 ? json_integer((json_int_t)s->leader) : json_null()));
	if (s->n_with_backup > 0)
		json_object_set_new(
			json_object_get(document, "managers"), "backups",
			json_pack("{s:I, s:i}", "age_s", (json_int_t)s->backup_age_s, "managers", (int)s->n_with_backup));
	if (!has_state) {
		json_object_update_new(document, json_pack("{s:n, s:n, s:n}", "muxes", "hosts", "vips"));
		return;
	}
	json_object_set_new(document, "muxes",
	                    json_pack("{s:i, s:o, s:i, s:i}", "known", (int)s->muxes.n, "states", make_tally(&s->muxes),
	                              "bgp_sessions", (int)s->n_sessions, "bgp_sessions_up", (int)s->n_sessions_up));
	json_object_set_new(document, "hosts",
	                    json_pack("{s:i, s:o}", "known", (int)s->hosts.n, "states", make_tally(&s->hosts)));
	const uint32_t *n = s->n_vips_in;
	json_object_set_new(
		document, "vips",
		json_pack("{s:i, s:i, s:i, s:i, s:i, s:i, s:i, s:b}", "configured", (int)s->n_vips, "healthy",
	              (int)n[VIP_STATE_HEALTHY], "reduced", (int)n[VIP_STATE_REDUCED], "down", (int)n[VIP_STATE_DOWN],
	              "failing", (int)(n[VIP_STATE_FAILING] + n[VIP_STATE_UNREACHABLE]), "unreachable",
	              (int)n[VIP_STATE_UNREACHABLE], "away", (int)n[VIP_STATE_AWAY], "announced", s->n_announcing > 0));
	if (n[VIP_STATE_UNKNOWN] > 0)
		json_object_set_new(json_object_get(document, "vips"), "unknown", json_integer(n[VIP_STATE_UNKNOWN]));
}

static void describe_hosts(json_t *hosts, const struct status_facts *facts, const struct status_summary *s)
{
	json_t *drained = json_object();
	for (uint32_t i = 0; i < facts->nodes->n; i++) {
		const char *drain = host_drain_state(facts->nodes->items[i].census.drain, &facts->nodes->items[i]);
		if (drain != nullptr)
			json_object_set_new(drained, facts->nodes->items[i].name, json_string(drain));
	}
	const bool needs_prefixes =
		!facts->is_partial && s->hosts.n >= HOSTS_FOR_PREFIXES && facts->state->settings.n_host_prefixes == 0;
	json_object_update_new(hosts, json_pack("{s:i, s:o, s:i, s:b}", "dips", (int)s->n_dips, "maintenance", drained,
	                                        "dips_stopped", (int)s->n_stopped, "needs_prefixes", needs_prefixes));
	json_object_set_new(hosts, "vms_displaced", json_integer(s->n_displaced));
	const uint64_t n_told = cluster_reply_counter(cluster_view_best(facts->managers), "address_audience", 0);
	json_object_set_new(hosts, "needs_snat_never", json_boolean(!facts->is_partial && n_told >= HOSTS_FOR_PREFIXES));
}

static void describe_vips(json_t *vips, const struct status_facts *facts)
{
	SCOPED(unused_vips_fini) struct unused_vips u = {};
	json_t *unused = json_array();
	unused_vips_add(&u, facts->nodes, facts->state);
	for (uint32_t i = 0; i < u.vips.n; i++)
		json_array_append_new(unused, json_from_addr(&u.vips.items[i]));
	json_object_set_new(vips, "away_vips", make_away(facts->state));
	json_object_set_new(vips, "roles", role_view_all(facts->nodes, facts->state));
	json_object_set_new(vips, "clients_denied", vip_traffic_make_findings(&facts->failing, false));
	json_object_set_new(vips, "without_packets", unused);
	json_object_set_new(vips, "more_without_packets", json_boolean(u.may_be_more));
	json_object_set_new(vips, "advice", u.vips.n > 0 ? unused_vips_make_advice(&u) : json_array());
}

static json_t *make_first_certificate(const struct status_summary *s)
{
	if (s->certificate_days == UINT64_MAX)
		return json_null();
	return json_pack("{s:s, s:I, s:b}", "of", s->certificate_of, "days", (json_int_t)s->certificate_days, "renews",
	                 s->renews_certificates);
}

static json_t *make_rollback(const struct cluster_view *managers)
{
	const struct cluster_reply *best = cluster_view_best(managers);
	if (best->cluster_id == 0) // no manager has a state yet
		return json_null();
	const uint32_t schema = (uint32_t)cluster_reply_counter(best, "schema", SCHEMA_OLDEST);
	const char *release = schema <= SCHEMA_OLDEST ? SCHEMA_OLDEST_RELEASE : nullptr;
	return json_pack("{s:b, s:s?, s:i}", "possible", release != nullptr, "oldest_release", release, "schema",
	                 (int)schema);
}

json_t *status_json_make(const struct status_facts *facts, const struct findings *findings,
                         struct list_printer *printer)
{
	struct status_summary s;
	json_auto_t *list = json_array();
	status_summarise(facts, &s);
	for (uint32_t i = 0; i < findings->n; i++)
		if (!api_list_append(printer, &list, status_json_finding(&findings->items[i])))
			return nullptr;
	json_t *document = json_pack("{s:b, s:o}", "well", findings->n == 0, "findings", TAKE(list));
	status_json_put_counts(document, &s, facts->state != nullptr);
	if (facts->state != nullptr) {
		describe_hosts(json_object_get(document, "hosts"), facts, &s);
		describe_vips(json_object_get(document, "vips"), facts);
	}
	json_object_set_new(document, "first_certificate", make_first_certificate(&s));
	json_object_set_new(document, "programs", make_tally(&s.versions));
	json_object_set_new(document, "rollback", make_rollback(facts->managers));
	json_object_set_new(document, "foreign_dips", make_foreign_dips(facts->state));
	if (facts->live != nullptr)
		json_object_set_new(document, "copy", copy_source_make(facts->copy));
	json_object_set_new(document, "notes", cluster_notes_of_site(facts, &s));
	return document;
}
