#include "mux/core/tables/stand_ins.h"

#include <stdlib.h>

#include "common/base/memory.h"
#include "common/base/sorted.h"
#include "common/model/history.h"
#include "common/model/objects/machine.h"
#include "common/model/vip.h"
#include "common/packet/encap.h"

enum rank { RANK_USUAL, RANK_RETURNING, RANK_SPARE, RANK_FAILING, RANK_LOST, RANK_NONE };

// An endpoint, with its history if it has one.
struct view {
	const struct stand_in_source *from;
	const struct vip_history *vip;
	const struct endpoint_history *history;
	bool may_avoid;
};

struct backend {
	enum reach reach;
	enum rank rank;
	uint16_t weight;
	bool is_present;
	bool is_listed; // by the configuration, and attached
	bool stands_in;
	bool is_remote; // the VIP stays at its holder, and this DIP is not on the mux's server
};

// ---- one DIP ----

static int compare_members(const void *dip, const void *member)
{
	return ip_addr_compare(dip, &((const struct maglev_member *)member)->dip);
}

static enum rank rank_of(const struct view *v, const struct backend *b, bool fails)
{
	if (!b->is_present) {
		const bool is_well = b->is_listed && !fails && b->reach != REACH_LOST;
		return is_well && !v->from->avoided->has_leader ? RANK_SPARE : RANK_NONE;
	}
	if (b->reach == REACH_LOST)
		return RANK_LOST;
	if (fails)
		return RANK_FAILING;
	return b->reach == REACH_RETURNING && !v->from->avoided->has_leader ? RANK_RETURNING : RANK_USUAL;
}

static const struct backend_report *lookup_report(const struct stand_in_source *from, const struct ip_addr *dip)
{
	const struct backend_key key = { *from->vip, *dip, from->config->port, from->config->protocol };
	return keyed_array_lookup(&from->avoided->reports, &key);
}

static bool is_local(const struct stand_in_source *from, const struct ip_addr *dip)
{
	const struct dip_info *attached = store_lookup_dip(from->store, dip);
	return attached != NULL && node_info_shares(store_lookup_host(from->store, attached->host), &from->avoided->own);
}

static struct backend backend_of(const struct view *v, const struct ip_addr *dip)
{
	const struct endpoint *config = v->from->config;
	const struct avoided_dip *avoided = keyed_array_lookup(&v->from->avoided->dips, dip);
	const struct backend_report *report = lookup_report(v->from, dip);
	const struct endpoint_dip *listed = endpoint_lookup_dip(config, dip);
	struct backend b = { .weight = listed != NULL ? listed->weight : 1,
		                 .is_present = listed != NULL,
		                 .is_listed = listed != NULL && store_lookup_dip(v->from->store, dip) != NULL,
		                 .stands_in = report != NULL && report->until_us[BACKEND_STANDS_IN] != 0 };
	if (v->history != NULL) {
		const struct generation *g = endpoint_history_present(v->history);
		const struct maglev_member *member = bsearch(dip, g->members, g->n_members, sizeof *member, compare_members);
		b.is_present = member != NULL;
		b.weight = b.is_present ? member->weight : b.weight;
	}
	if (avoided != NULL && v->may_avoid)
		b.reach = avoided->reach[config->protocol == IP_PROTO_TCP ? REACH_FOR_TCP : REACH_FOR_OTHERS];
	b.rank = rank_of(v, &b, v->may_avoid && report != NULL && report->until_us[BACKEND_FAILS] != 0);
	b.is_remote = v->from->stays_at_holder && !is_local(v->from, dip);
	return b;
}

// The DIPs with the lowest value get the new connections.
static uint32_t order_of(const struct backend *b)
{
	return 2 * b->rank + b->is_remote;
}

static bool is_written_off(const struct view *v, const struct ip_addr *dip)
{
	return v->vip != NULL && (vip_history_is_silent(v->vip, dip) || vip_history_is_gone(v->vip, dip));
}

// A host that runs a mux, too, may have gone on serving on the other side of a partition, whatever the managers say.
// Once they call it dead, that matters only if it answers again.
static bool may_serve_apart(const struct view *v, const struct ip_addr *dip, const struct backend *b)
{
	if (!is_written_off(v, dip) || (b->reach == REACH_LOST && vip_history_is_gone(v->vip, dip)))
		return false;
	const struct dip_info *attached = store_lookup_dip(v->from->store, dip);
	return attached != NULL && store_lookup_mux(v->from->store, attached->host) != NULL;
}

static bool unsettles(const struct view *v, const struct ip_addr *dip, const struct backend *b)
{
	if (b->reach == REACH_LOST)
		return b->is_present || !is_written_off(v, dip) || may_serve_apart(v, dip, b);
	return b->stands_in || b->reach == REACH_RETURNING || b->rank == RANK_FAILING;
}

// ---- the endpoint ----

struct dip_walk {
	uint32_t n_listed;
	struct history_walk history;
};

// The DIPs of the configuration, and then those of the history, so some come several times. NULL after the last.
static const struct ip_addr *next_dip(const struct view *v, struct dip_walk *w)
{
	if (w->n_listed < v->from->config->n_dips)
		return &v->from->config->dips[w->n_listed++].dip;
	return v->history != NULL ? endpoint_history_next_dip(v->history, &w->history) : NULL;
}

static bool has_flows_at_holders(const struct stand_in_source *from)
{
	return from->stays_at_holder || keyed_array_lookup(&from->avoided->holder_vips, from->vip) != NULL;
}

static bool is_concerned(const struct view *v)
{
	if (has_flows_at_holders(v->from))
		return true;
	struct dip_walk w = { 0 };
	for (const struct ip_addr *dip; (dip = next_dip(v, &w)) != NULL;)
		if (keyed_array_lookup(&v->from->avoided->dips, dip) != NULL || lookup_report(v->from, dip) != NULL)
			return true;
	return false;
}

// An older mux or agent would reset a connection that began at a stand-in.
static bool all_know_stand_ins(const struct view *v)
{
	const struct store *store = v->from->store;
	for (uint32_t i = 0; i < v->from->config->n_dips; i++) {
		const struct dip_info *dip = store_lookup_dip(store, &v->from->config->dips[i].dip);
		const struct node_info *host = dip != NULL ? store_lookup_host(store, dip->host) : NULL;
		if (host != NULL && !host->awaits_agent && !host->knows_stand_ins)
			return false;
	}
	return store_muxes_know_stand_ins(store);
}

static struct view view_of(const struct stand_in_source *from)
{
	struct view v = { .from = from, .vip = store_lookup_history(from->store, from->vip) };
	v.history = vip_history_lookup(v.vip, from->config->protocol, from->config->port);
	return v;
}

static uint32_t count_members(const struct view *v)
{
	return v->from->config->n_dips + (v->history != NULL ? endpoint_history_count_members(v->history) : 0);
}

static bool may_be_unsettled(const struct stand_in_source *from)
{
	if (from->avoided == NULL || from->config->n_dips == 0)
		return false;
	return has_flows_at_holders(from) || from->avoided->dips.n + from->avoided->reports.n > 0;
}

static bool is_active_holder(const struct stand_in_source *from)
{
	const struct holder_vip *held = keyed_array_lookup(&from->avoided->holder_vips, from->vip);
	return from->stays_at_holder && held != NULL && held->is_active;
}

uint64_t stand_ins_fingerprint(const struct stand_in_source *from)
{
	if (!may_be_unsettled(from))
		return 0;
	struct view v = view_of(from);
	if (!is_concerned(&v))
		return 0;
	v.may_avoid = all_know_stand_ins(&v);
	uint64_t f = from->avoided->has_leader + 2u * from->stays_at_holder + 4u * is_active_holder(from);
	bool is_unsettled = has_flows_at_holders(from);
	struct dip_walk w = { 0 };
	for (const struct ip_addr *dip; (dip = next_dip(&v, &w)) != NULL;) {
		const struct backend b = backend_of(&v, dip);
		const uint64_t facts = (uint64_t)b.weight << 24 | (uint64_t)b.is_listed << 16 | b.reach << 8 | order_of(&b);
		is_unsettled |= unsettles(&v, dip, &b);
		f = hash_bytes(dip, sizeof *dip, hash_mix64(f + facts));
	}
	return is_unsettled ? f | 1 : 0;
}

// ---- the VIP ----

static enum shortfall assess_endpoint(const struct stand_in_source *from, bool *awaits_agent)
{
	if (!may_be_unsettled(from))
		return SHORTFALL_NONE;
	struct view v = view_of(from);
	struct backend best = { .rank = RANK_NONE };
	v.may_avoid = all_know_stand_ins(&v);
	for (uint32_t i = 0; i < from->config->n_dips; i++) {
		const struct ip_addr *dip = &from->config->dips[i].dip;
		const struct backend b = backend_of(&v, dip);
		if (order_of(&b) < order_of(&best))
			best = b;
		// Without tunnels, the leader also writes a server off while its own mux restarts.
		const bool is_unreached = keyed_array_lookup(&from->avoided->dips, dip) != NULL || is_written_off(&v, dip);
		*awaits_agent |= is_unreached && is_local(from, dip);
	}
	if (best.is_remote || best.rank > RANK_SPARE)
		return SHORTFALL_TOTAL;
	return best.rank == RANK_SPARE ? SHORTFALL_PARTIAL : SHORTFALL_NONE;
}

struct vip_service stand_ins_assess(const struct store *store, const struct avoided *avoided,
                                    const struct vip_config *vip)
{
	struct vip_service service = { .stays_at_holder = vip->stays_at_holder };
	for (uint32_t i = 0; i < vip->n_endpoints; i++) {
		const struct stand_in_source from = { store, avoided, &vip->vip, &vip->endpoints[i], vip->stays_at_holder };
		const enum shortfall shortfall = assess_endpoint(&from, &service.awaits_agent);
		service.shortfall = (uint8_t)(i == 0 || shortfall == service.shortfall ? shortfall : SHORTFALL_PARTIAL);
	}
	return service;
}

// ---- its table ----

struct draft {
	struct view view;
	uint32_t n_dips;
	struct ip_addr *dips; // of the configuration and the history, ascending
	struct backend *backends; // of each
	uint32_t best; // the lowest order_of
	struct owner_history owners;
	uint16_t *idx_of_owner; // where `dips` has each DIP of `owners`
	bool has_lost_owner;
	uint32_t n_stand_in_buckets;
	uint16_t *stand_ins; // of each bucket, an index into `dips`
};

static int list_dips(struct draft *d)
{
	uint32_t n = 0;
	struct dip_walk w = { 0 };
	d->dips = memory_array(count_members(&d->view), sizeof *d->dips);
	d->backends = memory_array(count_members(&d->view), sizeof *d->backends);
	if (d->dips == NULL || d->backends == NULL)
		return ERR_NO_MEMORY;
	for (const struct ip_addr *dip; (dip = next_dip(&d->view, &w)) != NULL;)
		d->dips[n++] = *dip;
	qsort(d->dips, n, sizeof *d->dips, ip_addr_compare_items);
	d->best = UINT32_MAX;
	for (uint32_t i = 0; i < n; i++) {
		if (d->n_dips > 0 && ip_addr_equal(&d->dips[i], &d->dips[d->n_dips - 1]))
			continue;
		const struct backend b = backend_of(&d->view, &d->dips[i]);
		d->best = order_of(&b) < d->best ? order_of(&b) : d->best;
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

// Returns how many there are: the present DIPs, or those of the best rank.
static uint32_t list_members(const struct draft *d, bool are_present, struct maglev_member *ret_members)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < d->n_dips; i++)
		if (are_present ? d->backends[i].is_present : order_of(&d->backends[i]) == d->best)
			ret_members[n++] = (struct maglev_member){ .dip = d->dips[i], .weight = d->backends[i].weight };
	return n;
}

// Agents ask an earlier owner about a new flow, unless the managers have said that it cannot answer.
static bool would_swallow(const struct draft *d, uint16_t idx)
{
	return d->backends[idx].reach == REACH_LOST && !is_written_off(&d->view, &d->dips[idx]);
}

static int fold_owners(struct draft *d, struct maglev_member *room)
{
	struct generation only = { .n_members = list_members(d, true, room), .members = room };
	const struct endpoint_history of_config = { .n_generations = 1, .generations = &only };
	const struct vip_history no_history = { 0 };
	const struct view *v = &d->view;
	const struct fold_options options = { .depth = FOLD_ALL_OR_PRESENT };
	struct owner_history owners;
	const int code = v->history != NULL ? owner_history_fold(v->vip, v->history, &options, &owners)
	                                    : owner_history_fold(&no_history, &of_config, &options, &owners);
	if (code != 0)
		return code;
	d->owners = owners;
	d->idx_of_owner = memory_array(owners.n_dips, sizeof *d->idx_of_owner);
	if (d->idx_of_owner == NULL)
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
	if (d->stand_ins == NULL || maglev_build(room, n, d->stand_ins, d->n_stand_in_buckets) != 0)
		return ERR_NO_MEMORY;
	for (uint32_t b = 0; b < d->n_stand_in_buckets; b++)
		d->stand_ins[b] = idx_of(d, &room[d->stand_ins[b]].dip);
	return 0;
}

static bool has_lost_owner(const struct draft *d, uint32_t bucket)
{
	const struct owner_history *o = &d->owners;
	if (o->all_have_more || o->earlier != NULL || (o->has_more != NULL && o->has_more[bucket]))
		return d->has_lost_owner;
	for (uint32_t i = 1; i < OWNERS_MAX && o->owners[bucket][i] != OWNER_NONE; i++)
		if (would_swallow(d, d->idx_of_owner[o->owners[bucket][i]]))
			return true;
	return false;
}

// May packets go there, if only by a pin? TCP connections stay with a DIP whose probe fails or whose server stands by,
// and other flows leave it.
static bool takes_packets(const struct draft *d, uint32_t idx)
{
	const struct backend *b = &d->backends[idx];
	if (order_of(b) == d->best)
		return true;
	const bool keeps_only_tcp = b->rank == RANK_FAILING || b->is_remote;
	if (b->reach == REACH_LOST || (keeps_only_tcp && d->view.from->config->protocol != IP_PROTO_TCP))
		return false;
	if (!is_written_off(&d->view, &d->dips[idx]) || may_serve_apart(&d->view, &d->dips[idx], b))
		return true;
	return b->is_listed && (b->reach == REACH_RETURNING || !d->view.from->avoided->has_leader);
}

// Sizes nest (maglev.h), so a bucket of the larger table lies in one bucket of the smaller.
static void fill_buckets(const struct draft *d, const uint16_t *places, struct stand_in_table *t)
{
	// If the VIP stays at its holder, agents begin every flow where it arrives, and need no mark for that.
	const uint32_t marked = d->view.from->stays_at_holder ? 0 : t->n_dips;
	for (uint32_t b = 0; b < t->n_buckets; b++) {
		const uint32_t bucket = b / (t->n_buckets / d->owners.n_buckets);
		const uint16_t owner = d->idx_of_owner[d->owners.owners[bucket][0]];
		if (order_of(&d->backends[owner]) != d->best)
			t->owners[b] = (uint16_t)(places[d->stand_ins[b / (t->n_buckets / d->n_stand_in_buckets)]] + marked);
		else
			t->owners[b] = (uint16_t)(places[owner] + (has_lost_owner(d, bucket) ? marked : 0));
	}
}

// If a holder reaches only one DIP, a search gets lost. That protects the connections of a former holder that is only
// restarting. Afterwards it would keep their clients from getting a RST.
static uint16_t choose_mark(const struct draft *d)
{
	uint16_t mark = ENCAP_UNSETTLED;
	uint32_t n_reached = 0;
	for (uint32_t i = 0; i < d->n_dips; i++) {
		if (may_serve_apart(&d->view, &d->dips[i], &d->backends[i]))
			mark |= ENCAP_ASKS_SILENT;
		n_reached += d->backends[i].reach != REACH_LOST;
	}
	return is_active_holder(d->view.from) && n_reached <= 1 ? 0 : mark;
}

static int fill_table(const struct draft *d, struct stand_in_table *t)
{
	t->mark = choose_mark(d);
	t->is_by_client = d->owners.is_by_client;
	t->n_buckets = d->owners.n_buckets > d->n_stand_in_buckets ? d->owners.n_buckets : d->n_stand_in_buckets;
	t->owners = memory_array(t->n_buckets, sizeof *t->owners);
	t->dips = memory_array(d->n_dips, sizeof *t->dips);
	uint16_t *places = memory_array(d->n_dips, sizeof *places);
	const bool has_memory = t->owners != NULL && t->dips != NULL && places != NULL;
	for (uint32_t i = 0; has_memory && i < d->n_dips; i++) {
		places[i] = (uint16_t)t->n_dips;
		if (takes_packets(d, i))
			t->dips[t->n_dips++] = d->dips[i];
	}
	if (has_memory)
		fill_buckets(d, places, t);
	memory_free(places);
	return has_memory ? 0 : ERR_NO_MEMORY;
}

int stand_in_table_build(const struct stand_in_source *from, struct stand_in_table *ret_table)
{
	struct draft d = { .view = view_of(from) };
	d.view.may_avoid = all_know_stand_ins(&d.view);
	*ret_table = (struct stand_in_table){ 0 };
	struct maglev_member *room = memory_array(count_members(&d.view), sizeof *room);
	int code = room != NULL ? list_dips(&d) : ERR_NO_MEMORY;
	if (code == 0)
		code = fold_owners(&d, room);
	if (code == 0)
		code = choose_stand_ins(&d, room);
	if (code == 0)
		code = fill_table(&d, ret_table);
	memory_free(room);
	memory_free(d.dips);
	memory_free(d.backends);
	memory_free(d.idx_of_owner);
	memory_free(d.stand_ins);
	owner_history_fini(&d.owners);
	return code;
}

void stand_in_table_fini(struct stand_in_table *t)
{
	memory_free(t->dips);
	memory_free(t->owners);
	*t = (struct stand_in_table){ 0 };
}
