#include "manager/clients/api/status/summary.h"

#include <string.h>

#include "common/io/rpc/manager_link.h"
#include "common/io/rpc/status_report.h"
#include "common/model/node_state.h"
#include "manager/clients/api/facts/host_nodes.h"
#include "manager/clients/rpc/live_view.h"
#include "manager/core/state/vip_health.h"

static void count(struct tally *t, const char *word, uint32_t n)
{
	uint32_t i = 0;
	while (i < t->n_words && strcmp(t->words[i].word, word) != 0)
		i++;
	if (i == TALLY_WORDS_MAX)
		i--;
	else if (i == t->n_words)
		(void)text_format(t->words[t->n_words++].word, sizeof t->words[i].word, "%s", word);
	t->words[i].n += n;
	t->n += n;
}

static void look_at_certificate(struct status_summary *s, uint64_t days, const char *kind, const char *name)
{
	if (days >= s->certificate_days)
		return;
	s->certificate_days = days;
	(void)text_format(s->certificate_of, sizeof s->certificate_of, "%s %s", kind, name);
}

static void summarise_managers(const struct cluster_view *managers, struct status_summary *s)
{
	const struct replica_view *leader = cluster_view_leader(managers);
	bool knows_members = false; // somebody says who is one; else all that were asked count
	for (uint32_t i = 0; i < managers->n; i++)
		knows_members = knows_members || managers->items[i].is_member;
	s->leader = leader != NULL ? leader->info.id : 0;
	for (uint32_t i = 0; i < managers->n; i++) {
		const struct replica_view *r = &managers->items[i];
		char id[24];
		s->n_members += r->is_member || !knows_members;
		s->n_answering += r->is_member && r->has_answered;
		if (!r->has_answered)
			continue;
		(void)text_format(id, sizeof id, "%llu", (unsigned long long)r->info.id);
		if (r->reply.program_version[0] != '\0')
			count(&s->versions, r->reply.program_version, 1);
		look_at_certificate(s, cluster_reply_counter(&r->reply, LINK_CERTIFICATE_COUNTER, UINT64_MAX), "manager", id);
	}
}

static void summarise_node(const struct store *state, const struct node_status *node, struct status_summary *s)
{
	const bool is_mux = node->role == ROLE_MUX;
	const uint32_t n = 1 + node->n_alike;
	const enum node_state own = node_state_parse(node->state);
	count(is_mux ? &s->muxes : &s->hosts, is_mux ? node->state : host_count_state(state, node), n);
	s->n_announcing += own == NODE_ANNOUNCING || own == NODE_DRAINING;
	s->n_sessions += n * node->n_sessions; // of a silent mux, the leader lists those that it had
	s->n_muxes_unknown += is_mux && node_is_unreachable(node) && node->n_sessions == 0;
	if (node_is_unreachable(node))
		return;
	s->n_displaced += (uint32_t)counter_value(node->counters, node->n_counters, STATUS_DISPLACED_COUNTER, 0);
	if (node->program_version[0] != '\0') // it is not reported to tenants and placers
		count(&s->versions, node->program_version, n);
	for (uint32_t i = 0; i < node->n_sessions; i++)
		s->n_sessions_up += n * node->sessions[i].is_up;
	look_at_certificate(s, counter_value(node->counters, node->n_counters, LINK_CERTIFICATE_COUNTER, UINT64_MAX),
	                    is_mux ? "mux" : "host", node->name);
}

static void summarise_state(const struct store *state, struct query_totals totals, struct status_summary *s)
{
	s->n_dips = totals.n_attached;
	s->n_stopped = totals.n_stopped;
	s->n_vips = totals.n_vips > state->vips.n ? totals.n_vips : state->vips.n; // VIPs may go between two pages
	s->n_vips_whole = s->n_vips - state->vips.n;
	for (uint32_t i = 0; i < state->vips.n; i++) {
		const struct vip_health h = vip_health_of(state, store_vip(state, i));
		const enum vip_grade grade = vip_health_grade(&h);
		s->n_vips_whole += grade == GRADE_WHOLE;
		s->n_vips_down += grade == GRADE_DOWN;
		s->n_vips_away += grade == GRADE_AWAY;
	}
	s->n_vips_reduced = s->n_vips - s->n_vips_whole - s->n_vips_down - s->n_vips_away;
}

// Takes the failing VIPs out of the counts of healthy and reduced ones. A VIP that is not in the state is otherwise
// healthy.
static void summarise_failing(const struct store *state, const struct traffic_findings *failing,
                              struct status_summary *s)
{
	for (uint32_t i = 0; i < failing->n; i++) {
		const struct traffic_finding *f = &failing->items[i];
		if (traffic_findings_lookup(failing, &f->key.vip) != f)
			continue;
		const struct vip_config *vip = store_lookup_vip(state, &f->key.vip);
		const struct vip_health h = vip != NULL ? vip_health_of(state, vip) : (struct vip_health){ 0 };
		uint32_t *n = vip_health_grade(&h) == GRADE_WHOLE ? &s->n_vips_whole : &s->n_vips_reduced;
		if (vip_health_is_served(&h) && *n > 0) {
			--*n;
			s->n_vips_failing++;
		}
	}
}

static void copy_vip_counts(const struct vip_grade_counts *c, struct status_summary *s)
{
	s->n_vips = c->n_vips;
	s->n_vips_down = c->n_down;
	s->n_vips_away = c->n_away;
	s->n_vips_failing = c->n_failing;
	s->n_vips_reduced = c->n_reduced;
	s->n_vips_whole = c->n_vips - c->n_down - c->n_away - c->n_failing - c->n_reduced;
}

static void count_live_vips(const struct status_facts *facts, struct status_summary *s)
{
	uint32_t n[LIVE_SERVED + 1] = { 0 };
	for (uint32_t i = 0; i < facts->state->vips.n; i++)
		n[live_view_vip(facts->live, facts->state, store_vip(facts->state, i)).grade]++;
	s->n_vips_whole = n[LIVE_SERVED];
	s->n_vips_reduced = n[LIVE_REDUCED];
	s->n_vips_unknown = n[LIVE_UNKNOWN];
	s->n_vips_down = n[LIVE_DOWN];
	s->n_vips_away = 0;
}

void status_summarise(const struct status_facts *facts, struct status_summary *ret_summary)
{
	struct status_summary s = { .certificate_days = UINT64_MAX };
	summarise_managers(facts->managers, &s);
	for (uint32_t i = 0; facts->nodes != NULL && i < facts->nodes->n; i++)
		summarise_node(facts->state, &facts->nodes->items[i], &s);
	if (s.n_sessions > 0) // a leader that has never heard from a mux does not know its sessions, so assume one
		s.n_sessions += s.n_muxes_unknown;
	if (facts->state != NULL) {
		summarise_state(facts->state, status_facts_totals(facts), &s);
		summarise_failing(facts->state, &facts->failing, &s);
	}
	if (facts->state != NULL && facts->live != NULL)
		count_live_vips(facts, &s);
	if (facts->failing.census.is_known)
		copy_vip_counts(&facts->failing.census, &s);
	*ret_summary = s;
}
