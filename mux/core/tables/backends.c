#include "mux/core/tables/backends.h"

#include <stdlib.h>

#include "common/model/objects/machine.h"
#include "common/packet/headers.h"

// ---- the endpoint ----

struct endpoint_view backends_view(const struct stand_in_source *from)
{
	struct endpoint_view v = { .from = from, .vip = store_lookup_history(from->store, &from->vip->vip) };
	v.history = vip_history_lookup(v.vip, from->config->protocol, from->config->port);
	return v;
}

bool backends_may_be_avoided(const struct stand_in_source *from)
{
	for (uint32_t i = 0; i < from->config->n_dips; i++) {
		const struct node_info *host = backend_lookup_host(from, &from->config->dips[i].dip);
		if (host != NULL && !host->awaits_agent && !host->knows_stand_ins)
			return false;
	}
	return store_muxes_know_stand_ins(from->store);
}

bool backends_have_flows_at_holders(const struct stand_in_source *from)
{
	return from->vip->stays_at_holder || keyed_array_lookup(&from->avoided->holder_vips, &from->vip->vip) != NULL;
}

bool backends_may_be_unsettled(const struct stand_in_source *from)
{
	if (from->avoided == NULL || from->config->n_dips == 0)
		return false;
	return backends_have_flows_at_holders(from) || from->avoided->dips.n + from->avoided->reports.n > 0;
}

// ---- one DIP ----

const struct backend_report *backend_lookup_report(const struct stand_in_source *from, const struct ip_addr *dip)
{
	const struct backend_key key = { from->vip->vip, *dip, from->config->port, from->config->protocol };
	return keyed_array_lookup(&from->avoided->reports, &key);
}

const struct node_info *backend_lookup_host(const struct stand_in_source *from, const struct ip_addr *dip)
{
	const struct dip_info *attached = store_lookup_dip(from->store, dip);
	return attached != NULL ? store_lookup_host(from->store, attached->host) : NULL;
}

bool backend_is_local(const struct stand_in_source *from, const struct ip_addr *dip)
{
	return node_info_shares(backend_lookup_host(from, dip), &from->avoided->own);
}

bool backend_is_written_off(const struct endpoint_view *v, const struct ip_addr *dip)
{
	return v->vip != NULL && (vip_history_is_silent(v->vip, dip) || vip_history_is_gone(v->vip, dip));
}

// The leader is there, or was lost so recently that the agents may not have reported their failing probes yet.
static enum backend_rank rank_after_leader(const struct stand_in_source *from, const struct backend *b)
{
	const bool has_leader = from->avoided->has_leader;
	const bool is_well = b->is_listed && !b->fails && b->reach != REACH_LOST;
	if (!b->is_present && (has_leader || !is_well || backends_must_pass_probe(from)))
		return RANK_NONE;
	if (b->reach == REACH_LOST)
		return RANK_LOST;
	if (b->fails)
		return RANK_FAILING;
	if (b->reach == REACH_RETURNING && !has_leader)
		return RANK_RETURNING;
	return b->is_present ? RANK_USUAL : RANK_SPARE;
}

static bool is_at_active_server(const struct stand_in_source *from, const struct backend *b)
{
	const struct holder_vip *held = keyed_array_lookup(&from->avoided->holder_vips, &from->vip->vip);
	return from->vip->stays_at_holder && !b->is_remote && held != NULL && held->is_held;
}

static enum backend_rank rank_on_own(const struct stand_in_source *from, const struct backend *b)
{
	if (!b->is_present && (!b->is_listed || b->lasting_reach == REACH_LOST))
		return RANK_NONE;
	if (b->reach == REACH_LOST)
		return b->lasting_reach == REACH_LOST ? RANK_GONE : RANK_LOST;
	if (b->fails)
		return b->is_present && !backends_must_pass_probe(from) ? RANK_FAILING : RANK_UNHEALTHY;
	if (b->reach == REACH_RETURNING)
		return RANK_RETURNING;
	// A spare that has become the active server stays so when the leader's choice recovers.
	return b->is_present || is_at_active_server(from, b) ? RANK_USUAL : RANK_SPARE;
}

static int compare_members(const void *dip, const void *member)
{
	return ip_addr_compare(dip, &((const struct maglev_member *)member)->dip);
}

// A host without one reports no failure, and must not pass for healthy.
static bool has_agent(const struct stand_in_source *from, const struct ip_addr *dip)
{
	const struct node_info *host = backend_lookup_host(from, dip);
	return host != NULL && !host->is_revoked && !host->awaits_agent;
}

struct backend backend_of(const struct endpoint_view *v, const struct ip_addr *dip)
{
	const struct stand_in_source *from = v->from;
	const struct avoided_dip *avoided = keyed_array_lookup(&from->avoided->dips, dip);
	const struct backend_report *report = backend_lookup_report(from, dip);
	const struct endpoint_dip *listed = endpoint_lookup_dip(from->config, dip);
	struct backend b = { .weight = listed != NULL ? listed->weight : 1,
		                 .is_present = listed != NULL,
		                 .is_listed = listed != NULL && has_agent(from, dip),
		                 .is_remote = from->vip->stays_at_holder && !backend_is_local(from, dip) };
	if (v->history != NULL) {
		const struct generation *g = endpoint_history_present(v->history);
		const struct maglev_member *member = bsearch(dip, g->members, g->n_members, sizeof *member, compare_members);
		b.is_present = member != NULL;
		b.weight = b.is_present ? member->weight : b.weight;
	}
	if (report != NULL) {
		b.stands_in = report->until_us[BACKEND_STANDS_IN] != 0;
		b.fails = v->may_avoid && report->until_us[BACKEND_FAILS] != 0;
		b.has_failed = report->has_failed;
	}
	if (avoided != NULL && v->may_avoid) {
		b.lasting_reach = avoided->reach[REACH_FOR_OTHERS];
		b.reach = from->config->protocol == IP_PROTO_TCP ? avoided->reach[REACH_FOR_TCP] : b.lasting_reach;
		b.is_given_up = b.reach == REACH_LOST && avoided->reach[REACH_FOR_RESETS] == REACH_LOST;
	}
	if (v->may_avoid && b.is_listed && !b.fails && b.reach == REACH_WHOLE && is_at_active_server(from, &b))
		b.is_wrongly_lost = backend_is_written_off(v, dip);
	b.is_present |= b.is_wrongly_lost;
	b.rank = from->avoided->is_on_its_own ? rank_on_own(from, &b) : rank_after_leader(from, &b);
	return b;
}
