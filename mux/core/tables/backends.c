#include "mux/core/tables/backends.h"

#include <stdlib.h>

#include "common/model/objects/machine.h"
#include "common/packet/headers.h"

// ---- the endpoint ----

struct endpoint_view backends_view(const struct stand_in_source *from)
{
	struct endpoint_view v = { .from = from,
		                       .vip = store_lookup_history(from->store, &from->vip->vip),
		                       .priorities = { .first = 1, .last = LIMIT_PRIORITY } };
	v.history = vip_history_lookup(v.vip, from->config->protocol, from->config->port);
	return v;
}

void backends_assess(struct endpoint_view *v)
{
	const struct endpoint *e = v->from->config;
	if (endpoint_count_backups(e) == 0)
		return;
	struct priority_counts counts = {};
	for (const struct endpoint_dip *d = e->dips; d < e->dips + e->n_dips; d++) {
		const struct backend b = backend_of(v, &d->dip);
		const bool is_idle = b.is_present && !endpoint_history_serves(v->history, d);
		if (b.rank == RANK_USUAL && b.priority == endpoint_dip_priority(d) && !is_idle)
			counts.n_eligible[b.priority]++;
	}
	v->priorities = priorities_choose(e, &counts, priorities_find_kept(v->from->vip, e, e, v->history));
}

bool backends_have_flows_at_holders(const struct stand_in_source *from)
{
	return from->vip->stays_at_holder || keyed_array_lookup(&from->avoided->holder_vips, &from->vip->vip) != nullptr;
}

bool backends_is_active_holder(const struct stand_in_source *from)
{
	const struct holder_vip *held = keyed_array_lookup(&from->avoided->holder_vips, &from->vip->vip);
	return from->vip->stays_at_holder && held != nullptr && held->is_active;
}

bool backends_may_be_unsettled(const struct stand_in_source *from)
{
	if (from->avoided == nullptr || from->config->n_dips == 0)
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
	return attached != nullptr ? store_lookup_host(from->store, attached->host) : nullptr;
}

bool backend_is_local(const struct stand_in_source *from, const struct ip_addr *dip)
{
	return node_info_shares(backend_lookup_host(from, dip), &from->avoided->own);
}

bool backend_is_written_off(const struct endpoint_view *v, const struct ip_addr *dip)
{
	return v->vip != nullptr && (vip_history_is_silent(v->vip, dip) || vip_history_is_gone(v->vip, dip));
}

static int compare_members(const void *dip, const void *member)
{
	return ip_addr_compare(dip, &((const struct maglev_member *)member)->dip);
}

// Returns true if the leader has just heard from a host that this mux's probes may still count as lost. A stand-in would
// restart datagram flows until the next probe, so these follow the leader.
static bool leader_has_seen_return(const struct endpoint_view *v, const struct ip_addr *dip, bool is_present)
{
	const struct avoided *avoided = v->from->avoided;
	if (!avoided->has_leader || v->from->config->protocol == IP_PROTO_TCP)
		return false;
	if (keyed_array_lookup(&avoided->written_off, dip) == nullptr || backend_is_written_off(v, dip))
		return false;
	return is_present || (v->vip != nullptr && vip_history_has_dip(v->vip, dip));
}

// A host without one reports no failure, and must not pass for healthy.
static bool has_agent(const struct node_info *host)
{
	return host != nullptr && !host->is_revoked && !host->awaits_agent;
}

// Returns true if the VIP would rather serve nobody than use a DIP whose probe fails. That DIP may be a database's
// replica.
static bool must_pass_probe(const struct stand_in_source *from, const struct backend *b)
{
	return from->vip->when_all_down != ALL_DOWN_SEND && b->has_probe;
}

// Returns the flaws of a DIP that is or may be drained or removed. Only a history with wanted servers can say so.
// Otherwise any DIP that the leader has left out may be drained, and it is a spare at best.
static uint32_t find_drain(const struct endpoint_view *v, const struct ip_addr *dip, const struct backend *b,
                           bool serves)
{
	const struct stand_in_source *from = v->from;
	const bool is_server = node_info_shares(backend_lookup_host(from, dip), dip);
	if (!b->is_present && !b->is_listed)
		return FLAW_DETACHED;
	if (is_server && v->vip != nullptr && v->vip->n_wanted > 0 && (b->is_approved || serves || b->fails))
		return vip_history_is_wanted(v->vip, dip) ? 0 : FLAW_DRAINED;
	if (b->is_approved)
		return 0;
	// The active server stays so, whatever a leader thought that was cut off from it or is gone.
	const bool is_overruled = !from->avoided->has_leader || backend_is_written_off(v, dip);
	if (serves && is_overruled && !b->is_remote && backends_is_active_holder(from))
		return 0;
	const bool may_be_tried = b->reach != REACH_LOST && (serves || b->fails || !must_pass_probe(from, b));
	return !from->avoided->has_leader && may_be_tried ? FLAW_LEFT_OUT : FLAW_DETACHED;
}

// Returns the flaws of a DIP's health, by its report or else by the leader's last decision.
static uint32_t find_health(const struct endpoint_view *v, const struct backend *b, bool serves)
{
	if (serves)
		return 0;
	if (b->fails || vip_history_is_down(v->vip, v->history))
		return FLAW_UNHEALTHY | (must_pass_probe(v->from, b) || !b->is_present ? FLAW_UNSAFE : 0);
	return b->reach == REACH_RETURNING && b->is_decided_here ? FLAW_UNPROVEN : 0;
}

// Without a probe, only the next clients can show that a failing DIP serves again.
static bool is_down(const struct endpoint_view *v, const struct backend *b, bool serves)
{
	if (!b->is_listed || (b->flaws & (FLAWS_UNABLE | FLAW_LOST)) != 0)
		return true;
	if (serves || b->fails)
		return b->fails && b->has_probe;
	const bool is_refusing = v->history != nullptr && v->history->is_refusing;
	return is_refusing || vip_history_is_withdrawn(v->vip) || (b->has_returned && b->has_probe);
}

static uint32_t choose_reach_kind(const struct stand_in_source *from)
{
	if (from->config->protocol != IP_PROTO_TCP)
		return REACH_FOR_OTHERS;
	return backend_has_sessions(from->vip, from->config) ? REACH_FOR_SESSIONS : REACH_FOR_TCP;
}

struct backend backend_of(const struct endpoint_view *v, const struct ip_addr *dip)
{
	const struct stand_in_source *from = v->from;
	const struct avoided_dip *avoided = keyed_array_lookup(&from->avoided->dips, dip);
	const struct backend_report *report = backend_lookup_report(from, dip);
	const struct endpoint_dip *listed = endpoint_lookup_dip(from->config, dip);
	const struct node_info *host = backend_lookup_host(from, dip);
	struct backend b = { .weight = listed != nullptr ? listed->weight : 1,
		                 .priority = priorities_of_address(from->config, v->history, dip),
		                 .has_probe = endpoint_is_probed(from->config, listed),
		                 .is_present = listed != nullptr,
		                 .is_listed = listed != nullptr && has_agent(host),
		                 .is_decided_here =
		                     !from->avoided->has_leader || (from->avoided->asks_reports && node_info_shares(host, dip)),
		                 .is_remote = from->vip->stays_at_holder && !backend_is_local(from, dip) };
	if (v->history != nullptr) {
		const struct generation *g = endpoint_history_present(v->history);
		const struct maglev_member *member = bsearch(dip, g->members, g->n_members, sizeof *member, compare_members);
		b.is_present = member != nullptr;
		b.weight = b.is_present ? member->weight : b.weight;
	}
	b.is_approved = b.is_present || endpoint_history_is_idle_backup(v->history, dip);
	uint32_t flaws = 0;
	if (avoided != nullptr && !leader_has_seen_return(v, dip, b.is_present)) {
		const enum reach lasting_reach = b.is_decided_here ? avoided->reach[REACH_FOR_OTHERS] : REACH_WHOLE;
		b.reach = avoided->reach[choose_reach_kind(from)];
		b.has_returned = lasting_reach == REACH_RETURNING;
		b.is_given_up = b.reach == REACH_LOST && avoided->reach[REACH_FOR_RESETS] == REACH_LOST;
		flaws = (b.reach == REACH_LOST ? FLAW_GONE : 0) | (lasting_reach == REACH_LOST ? FLAW_LOST : 0);
	}
	bool serves = false;
	if (report != nullptr) {
		b.stands_in = report->until_us[BACKEND_STANDS_IN] != 0;
		b.fails = report->until_us[BACKEND_FAILS] != 0;
		serves = b.reach != REACH_LOST && report->until_us[BACKEND_SERVES] != 0;
	}
	flaws |= find_drain(v, dip, &b, serves) | find_health(v, &b, serves);
	if (listed != nullptr)
		flaws |= backend_priority_flaw(v->priorities, b.priority, flaws);
	b.flaws = (uint16_t)flaws;
	// A host that still reports is only out of reach of tunnels, which must not make a drained server the last resort.
	b.rank = backend_rank_of(b.fails ? b.flaws & ~FLAW_LOST : b.flaws);
	b.is_down = is_down(v, &b, serves);
	return b;
}
