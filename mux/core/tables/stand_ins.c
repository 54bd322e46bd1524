#include "mux/core/tables/stand_ins.h"

#include <stdlib.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/base/sorted.h"
#include "common/packet/encap.h"

// ---- one DIP ----

static bool runs_mux(const struct endpoint_view *v, const struct ip_addr *dip)
{
	const struct dip_info *attached = store_lookup_dip(v->from->store, dip);
	return attached != nullptr && store_lookup_mux(v->from->store, attached->host) != nullptr;
}

// Returns true if a DIP that the managers have written off may have gone on serving on the other side of a partition,
// as a host that also runs a mux can. Once the managers call the host dead, that matters only if it answers again, or
// if this side is the one that is cut off: the clients then come back before any probe does.
static bool may_serve_apart(const struct endpoint_view *v, const struct ip_addr *dip, const struct backend *b)
{
	if (!backend_is_written_off(v, dip))
		return false;
	if (b->reach == REACH_LOST && vip_history_is_gone(v->vip, dip) && !v->from->avoided->is_cut_off)
		return false;
	return runs_mux(v, dip);
}

// Agents may learn that a server is silent before this mux does, or that it is back after this mux does.
static bool must_be_asked(const struct endpoint_view *v, const struct ip_addr *dip, const struct backend *b)
{
	if (backend_is_written_off(v, dip))
		return may_serve_apart(v, dip, b);
	return b->reach != REACH_WHOLE && runs_mux(v, dip);
}

static bool unsettles(const struct endpoint_view *v, const struct ip_addr *dip, const struct backend *b)
{
	if (b->reach == REACH_LOST)
		return b->is_present || !backend_is_written_off(v, dip) || may_serve_apart(v, dip, b);
	return b->stands_in || b->reach == REACH_RETURNING;
}

// ---- the endpoint ----

struct dip_walk {
	uint32_t n_listed;
	struct history_walk history;
};

// Returns the DIPs of the configuration and then those of the history, so some come several times. Returns NULL after
// the last.
static const struct ip_addr *next_dip(const struct endpoint_view *v, struct dip_walk *w)
{
	if (w->n_listed < v->from->config->n_dips)
		return &v->from->config->dips[w->n_listed++].dip;
	return v->history != nullptr ? endpoint_history_next_dip(v->history, &w->history) : nullptr;
}

static bool is_concerned(const struct endpoint_view *v)
{
	if (backends_have_flows_at_holders(v->from))
		return true;
	struct dip_walk w = {};
	for (const struct ip_addr *dip; (dip = next_dip(v, &w)) != nullptr;)
		if (keyed_array_lookup(&v->from->avoided->dips, dip) != nullptr ||
		    backend_lookup_report(v->from, dip) != nullptr)
			return true;
	return false;
}

static uint32_t count_members(const struct endpoint_view *v)
{
	return v->from->config->n_dips + (v->history != nullptr ? endpoint_history_count_members(v->history) : 0);
}

uint64_t stand_ins_fingerprint(const struct stand_in_source *from)
{
	if (!backends_may_be_unsettled(from))
		return 0;
	struct endpoint_view v = backends_view(from);
	if (!is_concerned(&v))
		return 0;
	backends_assess(&v);
	uint64_t f = from->avoided->has_leader + 2u * from->vip->stays_at_holder + 4u * backends_is_active_holder(from);
	f += 8u * from->vip->closes_on_failover + 16u * from->avoided->is_cut_off;
	bool is_unsettled = backends_have_flows_at_holders(from);
	enum backend_rank best = RANK_NONE;
	enum backend_rank worst_present = RANK_USUAL;
	struct dip_walk w = {};
	for (const struct ip_addr *dip; (dip = next_dip(&v, &w)) != nullptr;) {
		const struct backend b = backend_of(&v, dip);
		const uint64_t facts = (uint64_t)b.priority << 48 | (uint64_t)b.weight << 32 | (uint64_t)b.flaws << 16 |
		                       b.reach << 8 | b.is_given_up << 5 | b.is_listed << 4 | b.is_decided_here << 3 |
		                       b.has_returned << 2 | b.is_down << 6 | b.fails << 1 | b.is_remote;
		is_unsettled |= unsettles(&v, dip, &b);
		best = b.rank < best ? b.rank : best;
		worst_present = b.is_present && b.rank > worst_present ? b.rank : worst_present;
		f = hash_bytes(dip, sizeof *dip, hash_mix64(f + facts));
	}
	return is_unsettled || worst_present > best ? f | 1 : 0;
}

// ---- its table ----

struct draft {
	struct endpoint_view view;
	uint32_t n_dips;
	struct ip_addr *dips; // of the configuration and the history, ascending
	struct backend *backends; // of each
	uint32_t best; // the lowest backend_order
	struct owner_history owners;
	uint16_t *idx_of_owner; // where `dips` has each DIP of `owners`
	bool has_lost_owner;
	uint32_t n_stand_in_buckets;
	uint16_t *stand_ins; // of each bucket, an index into `dips`
};

static void draft_fini(struct draft *d)
{
	memory_free(d->dips);
	memory_free(d->backends);
	memory_free(d->idx_of_owner);
	memory_free(d->stand_ins);
	owner_history_fini(&d->owners);
}

static int list_dips(struct draft *d)
{
	uint32_t n = 0;
	struct dip_walk w = {};
	d->dips = memory_array(count_members(&d->view), sizeof *d->dips);
	d->backends = memory_array(count_members(&d->view), sizeof *d->backends);
	if (d->dips == nullptr || d->backends == nullptr)
		return ERR_NO_MEMORY;
	for (const struct ip_addr *dip; (dip = next_dip(&d->view, &w)) != nullptr;)
		d->dips[n++] = *dip;
	qsort(d->dips, n, sizeof *d->dips, ip_addr_compare_items);
	d->best = UINT32_MAX;
	for (uint32_t i = 0; i < n; i++) {
		if (d->n_dips > 0 && ip_addr_equal(&d->dips[i], &d->dips[d->n_dips - 1]))
			continue;
		const struct backend b = backend_of(&d->view, &d->dips[i]);
		d->best = backend_order(&b) < d->best ? backend_order(&b) : d->best;
		d->dips[d->n_dips] = d->dips[i];
		d->backends[d->n_dips++] = b;
	}
	return d->n_dips <= STAND_INS_DIPS_MAX ? 0 : ERR_LIMIT;
}

static uint16_t idx_of(const struct draft *d, const struct ip_addr *dip)
{
	const struct ip_addr *found = sorted_lookup(dip, d->dips, d->n_dips, sizeof *dip, ip_addr_compare_items);
	return (uint16_t)(found - d->dips);
}

// Lists the present DIPs, or else those of the best rank, and returns their number.
static uint32_t list_members(const struct draft *d, bool are_present, struct maglev_member *ret_members)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < d->n_dips; i++)
		if (are_present ? d->backends[i].is_present : backend_order(&d->backends[i]) == d->best)
			ret_members[n++] = (struct maglev_member){ .dip = d->dips[i], .weight = d->backends[i].weight };
	return n;
}

// Returns true if an earlier owner of a bucket would swallow new flows. Agents ask such an owner about a new flow,
// unless the managers have said that it cannot answer. An owner that has just returned with the leader may believe that
// it owns all buckets.
static bool would_swallow(const struct draft *d, uint16_t idx)
{
	const struct backend *b = &d->backends[idx];
	if (!b->is_present && b->has_returned)
		return true;
	return b->reach == REACH_LOST && !backend_is_written_off(&d->view, &d->dips[idx]);
}

static int fold_owners(struct draft *d, struct maglev_member *room)
{
	struct generation only = { .n_members = list_members(d, true, room), .members = room };
	const struct endpoint_history of_config = { .n_generations = 1, .generations = &only };
	const struct vip_history no_history = {};
	const struct endpoint_view *v = &d->view;
	const struct fold_options options = { .depth = FOLD_ALL_OR_PRESENT };
	struct owner_history owners;
	if (v->history != nullptr)
		TRY(owner_history_fold(v->vip, v->history, &options, &owners));
	else
		TRY(owner_history_fold(&no_history, &of_config, &options, &owners));
	d->owners = owners;
	d->idx_of_owner = memory_array(owners.n_dips, sizeof *d->idx_of_owner);
	if (d->idx_of_owner == nullptr)
		return ERR_NO_MEMORY;
	for (uint32_t i = 0; i < owners.n_dips; i++) {
		d->idx_of_owner[i] = idx_of(d, &owners.dips[i]);
		d->has_lost_owner |= would_swallow(d, d->idx_of_owner[i]);
	}
	return 0;
}

static int choose_stand_ins(struct draft *d, struct maglev_member *room)
{
	const uint32_t n = list_members(d, false, room);
	d->n_stand_in_buckets = maglev_table_size(n);
	d->stand_ins = memory_array(d->n_stand_in_buckets, sizeof *d->stand_ins);
	if (d->stand_ins == nullptr || maglev_build(room, n, d->stand_ins, d->n_stand_in_buckets) != 0)
		return ERR_NO_MEMORY;
	for (uint32_t b = 0; b < d->n_stand_in_buckets; b++)
		d->stand_ins[b] = idx_of(d, &room[d->stand_ins[b]].dip);
	return 0;
}

// Returns true if the bucket's owner must not send a new flow to the bucket's candidate or to its earlier owners.
static bool has_lost_owner(const struct draft *d, uint32_t bucket)
{
	const struct owner_history *o = &d->owners;
	if (o->has_candidates && backend_order(&d->backends[d->idx_of_owner[o->owners[bucket][1]]]) != d->best)
		return true;
	if (o->all_have_more || o->earlier != nullptr || (o->has_more != nullptr && o->has_more[bucket]))
		return d->has_lost_owner;
	for (uint32_t i = 1; i < OWNERS_MAX && o->owners[bucket][i] != OWNER_NONE; i++)
		if (would_swallow(d, d->idx_of_owner[o->owners[bucket][i]]))
			return true;
	return false;
}

// Returns true if packets may go to the DIP, if only by a pin. TCP connections stay with a DIP whose probe fails or
// whose server stands by, and other flows leave it.
static bool takes_packets(const struct draft *d, uint32_t idx)
{
	const struct backend *b = &d->backends[idx];
	if (backend_order(b) == d->best)
		return true;
	const bool keeps_only_tcp = (b->fails && b->is_present) || b->is_remote;
	if (b->reach == REACH_LOST || (keeps_only_tcp && d->view.from->config->protocol != IP_PROTO_TCP))
		return false;
	if (!backend_is_written_off(&d->view, &d->dips[idx]) || may_serve_apart(&d->view, &d->dips[idx], b))
		return true;
	return b->is_listed && (b->reach == REACH_RETURNING || b->is_decided_here);
}

// Returns true if agents must begin every new flow where it arrives. An agent may have heard more from the lost leader
// than this mux has, and would pass its own buckets to a DIP that cannot serve. The mark would restart a UDP flow or a
// client with affinity whose earlier owner still serves.
static bool must_all_obey(const struct draft *d, const struct stand_in_table *t)
{
	const struct stand_in_source *from = d->view.from;
	bool avoids_member = false;
	for (const struct backend *b = d->backends; b < d->backends + d->n_dips; b++) {
		const bool may_be_member = b->is_present || (b->is_approved && b->reach == REACH_LOST); // an idle backup too
		avoids_member |= may_be_member && backend_order(b) != d->best;
	}
	const bool is_harmless = t->n_dips <= 1 || (from->config->protocol == IP_PROTO_TCP && !t->is_by_client);
	return !from->avoided->has_leader && avoids_member && is_harmless;
}

// Sizes nest (maglev.h), so a bucket of the larger table lies in one bucket of the smaller.
static void fill_buckets(const struct draft *d, const uint16_t *places, struct stand_in_table *t)
{
	// If the VIP stays at its holder, agents begin every flow where it arrives, and need no mark for that.
	const uint32_t marked = d->view.from->vip->stays_at_holder ? 0 : t->n_dips;
	const bool marks_all = must_all_obey(d, t);
	for (uint32_t b = 0; b < t->n_buckets; b++) {
		const uint32_t bucket = b / (t->n_buckets / d->owners.n_buckets);
		const uint16_t owner = d->idx_of_owner[d->owners.owners[bucket][0]];
		if (backend_order(&d->backends[owner]) != d->best)
			t->owners[b] = (uint16_t)(places[d->stand_ins[b / (t->n_buckets / d->n_stand_in_buckets)]] + marked);
		else
			t->owners[b] = (uint16_t)(places[owner] + (marks_all || has_lost_owner(d, bucket) ? marked : 0));
	}
}

// Returns true if this server's backend gets the clients, and every other server has been away for longer than a restart
// takes.
static bool has_taken_over(const struct draft *d)
{
	bool gets_clients = false;
	for (uint32_t i = 0; i < d->n_dips; i++) {
		const struct backend *b = &d->backends[i];
		if (b->is_remote && (b->flaws & FLAW_LOST) == 0 && !backend_is_written_off(&d->view, &d->dips[i]))
			return false;
		gets_clients |= !b->is_remote && backend_order(b) == d->best && !b->is_down;
	}
	return gets_clients;
}

// If a holder reaches only one DIP, a search gets lost. That protects the connections of a former holder that is only
// restarting. Afterwards it would keep their clients from getting a RST.
static uint16_t choose_mark(const struct draft *d)
{
	uint16_t mark = ENCAP_UNSETTLED;
	uint32_t n_reached = 0;
	uint32_t n_expected = 0; // they are reached, or may still return
	for (uint32_t i = 0; i < d->n_dips; i++) {
		if (must_be_asked(&d->view, &d->dips[i], &d->backends[i]))
			mark |= ENCAP_ASKS_SILENT;
		n_reached += d->backends[i].reach != REACH_LOST;
		n_expected += !d->backends[i].is_given_up;
	}
	const struct vip_config *vip = d->view.from->vip;
	const bool closes = vip->stays_at_holder && vip->closes_on_failover && has_taken_over(d);
	if (closes && n_reached <= 1)
		return 0;
	return backends_is_active_holder(d->view.from) && n_expected <= 1 ? 0 : mark;
}

static int fill_table(const struct draft *d, struct stand_in_table *t)
{
	t->mark = choose_mark(d);
	t->is_by_client = d->owners.is_by_client;
	t->n_buckets = d->owners.n_buckets > d->n_stand_in_buckets ? d->owners.n_buckets : d->n_stand_in_buckets;
	t->owners = memory_array(t->n_buckets, sizeof *t->owners);
	t->dips = memory_array(d->n_dips, sizeof *t->dips);
	SCOPED_MEMORY uint16_t *places = memory_array(d->n_dips, sizeof *places);
	if (t->owners == nullptr || t->dips == nullptr || places == nullptr)
		return ERR_NO_MEMORY;
	for (uint32_t i = 0; i < d->n_dips; i++) {
		places[i] = (uint16_t)t->n_dips;
		if (takes_packets(d, i))
			t->dips[t->n_dips++] = d->dips[i];
	}
	fill_buckets(d, places, t);
	return 0;
}

int stand_in_table_build(const struct stand_in_source *from, struct stand_in_table *ret_table)
{
	SCOPED(draft_fini) struct draft d = { .view = backends_view(from) };
	backends_assess(&d.view);
	*ret_table = (struct stand_in_table){};
	SCOPED_MEMORY struct maglev_member *room = memory_array(count_members(&d.view), sizeof *room);
	if (room == nullptr)
		return ERR_NO_MEMORY;
	TRY(list_dips(&d));
	TRY(fold_owners(&d, room));
	TRY(choose_stand_ins(&d, room));
	return fill_table(&d, ret_table);
}

void stand_in_table_fini(struct stand_in_table *t)
{
	memory_free(t->dips);
	memory_free(t->owners);
	*t = (struct stand_in_table){};
}
