#include "manager/clients/api/status/summary.h"

#include <string.h>
#include <sys/param.h>

#include "common/io/rpc/manager_link.h"
#include "common/io/rpc/status_report.h"
#include "common/model/node_state.h"
#include "manager/clients/api/facts/host_nodes.h"

static void count(struct tally *t, const char *word, uint32_t n)
{
	uint32_t i = 0;
	while (i < t->n_words && strcmp(t->words[i].word, word) != 0)
		i++;
	if (i == TALLY_WORDS_MAX)
		text_copy(t->words[--i].word, sizeof t->words->word, "other");
	else if (i == t->n_words)
		text_format(t->words[t->n_words++].word, sizeof t->words[i].word, "%s", word);
	t->words[i].n += n;
	t->n += n;
}

static void look_at_certificate(struct status_summary *s, const struct counter *counters, uint32_t n_counters,
                                const char *kind, const char *name)
{
	const uint64_t days = counter_value(counters, n_counters, LINK_CERTIFICATE_COUNTER, UINT64_MAX);
	if (counter_value(counters, n_counters, LINK_CERTIFICATE_DUE_COUNTER, 0) != 0)
		s->renews_certificates = false;
	if (days >= s->certificate_days)
		return;
	s->certificate_days = days;
	text_format(s->certificate_of, sizeof s->certificate_of, "%s %s", kind, name);
}

static void summarise_managers(const struct cluster_view *managers, struct status_summary *s)
{
	const struct replica_view *leader = cluster_view_leader(managers);
	bool knows_members = false; // somebody says who is one; else all that were asked count
	for (uint32_t i = 0; i < managers->n; i++)
		knows_members = knows_members || managers->items[i].is_member;
	s->leader = leader != nullptr ? leader->info.id : 0;
	for (uint32_t i = 0; i < managers->n; i++) {
		const struct replica_view *r = &managers->items[i];
		char id[24];
		s->n_members += r->is_member || !knows_members;
		s->n_answering += r->is_member && r->has_answered;
		if (!r->has_answered)
			continue;
		text_format(id, sizeof id, "%llu", (unsigned long long)r->info.id);
		if (r->reply.program_version[0] != '\0')
			count(&s->versions, r->reply.program_version, 1);
		const uint64_t age_us = cluster_reply_counter(&r->reply, "backup_age_us", UINT64_MAX);
		if (age_us != UINT64_MAX && (s->n_with_backup++ == 0 || age_us / 1000000 < s->backup_age_s))
			s->backup_age_s = age_us / 1000000;
		look_at_certificate(s, r->reply.counters, r->reply.n_counters, "manager", id);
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
	look_at_certificate(s, node->counters, node->n_counters, is_mux ? "mux" : "host", node->name);
}

// Counts the VIPs of the state, and the suspects. Returns how many these are.
static uint32_t count_known_vips(const struct status_facts *facts, uint32_t n_in[VIP_STATES])
{
	const struct vip_facts of_vips = status_facts_of_vips(facts);
	uint32_t n = facts->state->vips.n;
	for (uint32_t i = 0; i < facts->state->vips.n; i++)
		n_in[vip_verdict_of(&of_vips, store_vip(facts->state, i)).state]++;
	for (uint32_t i = 0; i < facts->suspects.n; i++) {
		if (store_lookup_vip(facts->state, &facts->suspects.items[i]) != nullptr)
			continue;
		n_in[vip_verdict_of_addr(&of_vips, &facts->suspects.items[i]).state]++;
		n++;
	}
	return n;
}

// Sorts the omitted VIPs by the leader's counts. Those include the known VIPs, as the leader sees them without muxes.
static void count_omitted_vips(const struct status_facts *facts, uint32_t omitted[VIP_STATES])
{
	const struct vip_grade_counts *c = &facts->failing.census;
	const uint32_t counted[VIP_STATES] = { [VIP_STATE_DOWN] = c->n_down,
		                                   [VIP_STATE_AWAY] = c->n_away,
		                                   [VIP_STATE_FAILING] = c->n_failing,
		                                   [VIP_STATE_REDUCED] = c->n_reduced };
	struct status_facts of_leader = *facts;
	uint32_t known[VIP_STATES] = {};
	of_leader.nodes = nullptr;
	(void)count_known_vips(&of_leader, known);
	for (uint32_t i = 0; i < VIP_STATE_HEALTHY; i++) {
		omitted[i] = MIN(counted[i] - MIN(known[i], counted[i]), omitted[VIP_STATE_HEALTHY]);
		omitted[VIP_STATE_HEALTHY] -= omitted[i];
	}
}

static void summarise_state(const struct status_facts *facts, struct status_summary *s)
{
	const struct query_totals totals = status_facts_totals(facts);
	const struct vip_facts of_vips = status_facts_of_vips(facts);
	const uint32_t n_known = count_known_vips(facts, s->n_vips_in);
	s->n_dips = totals.n_attached;
	s->n_stopped = totals.n_stopped;
	s->n_vips = MAX(totals.n_vips, n_known); // VIPs may go between two pages
	uint32_t omitted[VIP_STATES] = { [VIP_STATE_HEALTHY] = s->n_vips - n_known };
	if (facts->failing.census.is_known)
		count_omitted_vips(facts, omitted);
	const bool lacks_muxes = vip_verdict_lacks_muxes(&of_vips);
	for (uint32_t i = 0; i < VIP_STATES; i++)
		s->n_vips_in[lacks_muxes && i > VIP_STATE_UNREACHABLE ? VIP_STATE_UNREACHABLE : i] += omitted[i];
}

// Returns true if every manager that answers has an issuer, and a certificate with so many days left is not overdue.
static bool is_renewal_on_time(const struct cluster_view *managers, uint64_t days_left)
{
	for (const struct replica_view *r = managers->items; r < managers->items + managers->n; r++) {
		const uint64_t least = cluster_reply_counter(&r->reply, "issuer_renewal_days", 0);
		if (r->has_answered && (least == 0 || days_left < least))
			return false;
	}
	return true;
}

void status_summarise(const struct status_facts *facts, struct status_summary *ret_summary)
{
	struct status_summary s = { .certificate_days = UINT64_MAX, .renews_certificates = true };
	summarise_managers(facts->managers, &s);
	for (uint32_t i = 0; facts->nodes != nullptr && i < facts->nodes->n; i++)
		summarise_node(facts->state, &facts->nodes->items[i], &s);
	s.renews_certificates &= is_renewal_on_time(facts->managers, s.certificate_days);
	if (s.n_sessions > 0) // a leader that has never heard from a mux does not know its sessions, so assume one
		s.n_sessions += s.n_muxes_unknown;
	if (facts->state != nullptr)
		summarise_state(facts, &s);
	*ret_summary = s;
}
