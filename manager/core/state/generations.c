#include "manager/core/state/generations.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/scope.h"
#include "common/model/backend_rank.h"
#include "common/model/limits.h"
#include "common/model/objects/machine.h"
#include "common/model/replay/old_schemas.h"
#include "common/model/schema.h"
#include "manager/core/state/merged_owners.h"
#include "common/model/stored_causes.h"
#include "manager/core/state/slow_start.h"

// ---- lists of generations ----

// Takes over the members of *g.
static int append_generation(struct endpoint_history *h, struct generation *g)
{
	struct generation *items = memory_resize(h->generations, h->n_generations + 1, sizeof *items);
	if (items == NULL) {
		memory_free(g->members);
		return ERR_NO_MEMORY;
	}
	h->generations = items;
	h->generations[h->n_generations++] = *g;
	return 0;
}

static void drop_generation(struct endpoint_history *h, uint32_t i)
{
	memory_free(h->generations[i].members);
	h->n_generations--;
	memmove(h->generations + i, h->generations + i + 1, (h->n_generations - i) * sizeof *h->generations);
}

static void endpoint_fini(struct endpoint_history *h)
{
	while (h->n_generations > 0)
		drop_generation(h, h->n_generations - 1);
	memory_free(h->generations);
	memory_free(h->starts);
	endpoint_history_free_merged(h);
	memory_free(h->idle_backups);
	memory_free(h->idle_instances);
}

// The oldest generation goes before its time.
static int push_out_oldest(const struct merge_facts *f, struct endpoint_history *h)
{
	if (!replays_before(f->store, SCHEMA_SCALE))
		TRY(merged_owners_take_oldest(f, h, false));
	drop_generation(h, 0);
	return 0;
}

// ---- members ----

static int all_members(const struct endpoint *e, uint64_t since_ms, struct generation *ret_generation)
{
	struct maglev_member *members = memory_array(e->n_dips, sizeof *members);
	if (members == NULL)
		return ERR_NO_MEMORY;
	for (uint32_t i = 0; i < e->n_dips; i++)
		members[i] = (struct maglev_member){ .dip = e->dips[i].dip, .weight = e->dips[i].weight };
	*ret_generation = (struct generation){ .since_ms = since_ms, .n_members = e->n_dips, .members = members };
	return 0;
}

// The state of an endpoint whose best DIPs have this rank.
static const enum endpoint_state states[] = {
	[RANK_USUAL] = ENDPOINT_SERVED, [RANK_FAILING] = ENDPOINT_ALL_DOWN,
	[RANK_AWAY] = ENDPOINT_STATIC,  [RANK_DRAINED] = ENDPOINT_SERVED,
	[RANK_LOST] = ENDPOINT_STATIC,  [RANK_ANY] = ENDPOINT_SERVED,
	[RANK_NONE] = ENDPOINT_ABSENT,  [RANK_FAILING_BACKUP] = ENDPOINT_ALL_DOWN,
};

struct verdict_work {
	struct endpoint_verdict verdict;
	enum backend_rank best;
	struct priority_choice priorities;
	uint16_t dips[LIMIT_DIPS_PER_ENDPOINT]; // the flaws of each DIP of the endpoint
};

static uint16_t find_health_flaw(const struct store *store, const struct object_key *key)
{
	const struct store_mark *mark = store_lookup_mark(store, key);
	if (mark == nullptr)
		return 0;
	return cause_probe_is_awaited(mark->info.cause) ? FLAW_UNPROVEN : FLAW_UNHEALTHY;
}

static bool is_revoked(const struct store *store, const struct ip_addr *addr)
{
	const struct dip_info *dip = store_lookup_dip(store, addr);
	return !replays_before(store, SCHEMA_OWNERS) &&
	       (store_host_is_revoked(store, dip->host) || store_host_is_revoked(store, dip->move.first_host));
}

// A server that only the managers have lost keeps its clients, if the alternative may be a standby or a replica.
// Its agent reports failing probes to the muxes.
static bool is_left_to_muxes(const struct store *store, const struct vip_config *vip, const struct ip_addr *dip)
{
	if (!vip->stays_at_holder && vip->when_all_down == ALL_DOWN_SEND)
		return false;
	return !replays_before(store, SCHEMA_NAMES) && dip_info_is_machine(store_lookup_dip(store, dip));
}

// The filters of a shared uplink forward without their agent, but cannot pass a new flow on. So a host that the muxes
// still reach keeps its buckets if the endpoint has sessions.
static bool is_left_to_filters(const struct store *store, const struct vip_config *vip, const struct endpoint *e,
                               const struct store_mark *gone)
{
	const struct node_info *host = store_lookup_host(store, gone->key.name);
	return store->schema >= SCHEMA_EXPLICIT && backend_has_sessions(vip, e) && host != NULL && host->is_shared;
}

static void look_at_dips(const struct store *store, const struct vip_config *config, const struct endpoint *e,
                         struct verdict_work *w)
{
	const struct ip_addr *vip = &config->vip;
	struct object_key key = { .kind = OBJECT_UNHEALTHY };
	bool has_unhealthy = store->unhealthy.n > 0 && endpoint_has_health(e, store->schema);
	if (has_unhealthy)
		endpoint_key_format(vip, e->protocol, e->port, key.name);
	for (uint32_t i = 0; i < e->n_dips; i++) {
		const struct ip_addr *dip = &e->dips[i].dip;
		w->dips[i] = store_lookup_drain(store, dip, vip) != NULL ? FLAW_DRAINED : 0;
		if (w->dips[i] != 0 &&
		    (replays_before(store, SCHEMA_NAMES) || !dip_info_is_machine(store_lookup_dip(store, dip))))
			w->dips[i] |= FLAW_NO_RESORT;
		key.addr = *dip;
		if (has_unhealthy)
			w->dips[i] |= find_health_flaw(store, &key);
		if (has_unhealthy && endpoint_dip_is_instance(e, &e->dips[i])) {
			struct object_key of_instance = object_key_of_addr(OBJECT_UNHEALTHY, dip);
			health_key_format(vip, e->protocol, e->port, e->dips[i].port, of_instance.name);
			w->dips[i] |= find_health_flaw(store, &of_instance);
		}
		const struct store_mark *gone = store_lookup_gone_host(store, dip);
		if (gone != NULL && gone->info.silence >= HOST_SILENT)
			w->dips[i] |= FLAW_GONE | FLAW_LOST;
		else if (gone != NULL && !is_left_to_muxes(store, config, dip) && !is_left_to_filters(store, config, e, gone))
			w->dips[i] |= FLAW_GONE;
		if (gone != NULL && (is_revoked(store, dip) || store_mark_is_awaited(gone)))
			w->dips[i] |= FLAW_GONE | FLAW_REVOKED;
		if (replays_before(store, SCHEMA_ATTACHED))
			continue;
		if (store_lookup_member(store, vip, dip) == NULL)
			w->dips[i] |= FLAW_DETACHED;
		else if (store_lookup_closed_port(store, dip) != NULL)
			w->dips[i] |= FLAW_CLOSED;
	}
}

static uint16_t count_dips(const struct verdict_work *w, uint32_t n_dips, uint16_t with, uint16_t without)
{
	uint16_t n = 0;
	for (uint32_t i = 0; i < n_dips; i++)
		n = (uint16_t)(n + ((w->dips[i] & with) == with && (w->dips[i] & without) == 0));
	return n;
}

static bool is_first_choice(const struct verdict_work *w, const struct endpoint_dip *d)
{
	return endpoint_dip_priority(d) == w->priorities.first;
}

// A DIP that awaits its first probe ranks like one that fails. But where no probe has failed, the endpoint is not down:
// such DIPs then serve if there are no others, and backups among them come last.
static void rank_unproven(const struct endpoint *e, struct verdict_work *w)
{
	bool has_primary = false;
	bool has_failing = false;
	for (uint32_t i = 0; i < e->n_dips; i++) {
		has_primary |= w->dips[i] == FLAW_UNPROVEN && is_first_choice(w, &e->dips[i]);
		has_failing |= w->dips[i] == FLAW_UNHEALTHY;
	}
	for (uint32_t i = 0; i < e->n_dips; i++)
		if ((w->dips[i] & FLAW_UNPROVEN) != 0 && (has_failing || (has_primary && !is_first_choice(w, &e->dips[i]))))
			w->dips[i] |= FLAW_UNHEALTHY;
}

static struct priority_choice choose_priorities(const struct endpoint *e, const struct verdict_work *w, uint8_t kept)
{
	struct priority_counts counts = {};
	for (uint32_t i = 0; i < e->n_dips; i++)
		if (w->dips[i] == 0)
			counts.n_eligible[endpoint_dip_priority(&e->dips[i])]++;
	return priorities_choose(e, &counts, kept);
}

// Adds FLAW_BACKUP where it belongs. Returns the number of backups that are eligible and needed.
static uint16_t rank_backups(const struct endpoint *e, struct verdict_work *w)
{
	uint16_t n_serving = 0;
	for (uint32_t i = 0; i < e->n_dips; i++) {
		w->dips[i] |= (uint16_t)backend_priority_flaw(w->priorities, endpoint_dip_priority(&e->dips[i]), w->dips[i]);
		if (e->dips[i].is_backup && w->dips[i] == 0)
			n_serving++;
	}
	return n_serving;
}

// Without a probe only the next clients can show that a DIP serves again.
static bool is_down(const struct endpoint *e, const struct verdict_work *w, uint32_t i)
{
	return (w->dips[i] & (FLAWS_UNABLE | FLAW_LOST | (endpoint_is_probed(e, &e->dips[i]) ? FLAW_UNHEALTHY : 0))) != 0;
}

static void judge(const struct store *store, const struct vip_config *vip, const struct endpoint *e, uint8_t kept,
                  struct verdict_work *w)
{
	look_at_dips(store, vip, e, w);
	w->priorities = choose_priorities(e, w, kept);
	rank_unproven(e, w);
	const uint16_t n_serving_backups = rank_backups(e, w);
	w->best = RANK_NONE;
	for (uint32_t i = 0; i < e->n_dips && w->best != RANK_USUAL; i++)
		if (backend_rank_of(w->dips[i]) < w->best)
			w->best = backend_rank_of(w->dips[i]);
	const enum endpoint_state state = states[w->best];
	w->verdict = (struct endpoint_verdict){
		.state = state,
		.n_dips = (uint16_t)e->n_dips,
		.n_fit = count_dips(w, e->n_dips, 0, (uint16_t)~FLAW_UNPROVEN),
		.n_serving_backups = n_serving_backups,
		.n_idle_backups = count_dips(w, e->n_dips, FLAW_BACKUP, (uint16_t) ~(FLAW_BACKUP | FLAW_UNPROVEN)),
		.n_drained = count_dips(w, e->n_dips, FLAW_DRAINED, 0),
		.n_unhealthy = count_dips(w, e->n_dips, FLAW_UNHEALTHY, FLAW_DRAINED | FLAW_UNPROVEN),
		.n_gone = count_dips(w, e->n_dips, FLAW_GONE, FLAW_DRAINED),
		.n_detached = count_dips(w, e->n_dips, FLAW_DETACHED, 0),
		.n_closed = count_dips(w, e->n_dips, FLAW_CLOSED, 0),
	};
	bool has_candidate = false;
	for (uint32_t i = 0; i < e->n_dips && !(w->verdict.may_answer && has_candidate); i++) {
		w->verdict.may_answer |= !is_down(e, w, i) && backend_rank_of(w->dips[i]) == w->best;
		has_candidate |= !is_down(e, w, i) && (w->dips[i] & FLAW_DRAINED) == 0;
	}
	w->verdict.is_refusing =
		e->n_dips == 0 || (vip->when_all_down == ALL_DOWN_REFUSE && state != ENDPOINT_SERVED && !has_candidate);
	w->verdict.is_refusing |= state == ENDPOINT_ABSENT && count_dips(w, e->n_dips, FLAW_REVOKED, 0) > 0;
}

struct endpoint_verdict generations_verdict(const struct store *store, const struct vip_config *vip,
                                            const struct endpoint *e)
{
	__attribute__((uninitialized)) struct verdict_work w;
	const struct vip_history *history = vip->has_manual_failback ? store_lookup_history(store, &vip->vip) : nullptr;
	judge(store, vip, e, priorities_find_kept(vip, e, e, vip_history_lookup(history, e->protocol, e->port)), &w);
	return w.verdict;
}

bool generations_is_withdrawn(const struct store *store, const struct vip_config *vip)
{
	if (vip->when_all_down != ALL_DOWN_WITHDRAW || replays_before(store, SCHEMA_SITES))
		return false;
	for (uint32_t i = 0; i < vip->n_endpoints; i++)
		if (generations_verdict(store, vip, &vip->endpoints[i]).may_answer)
			return false;
	return true;
}

// The backends that get the new connections.
struct selection {
	const struct endpoint *e;
	const struct verdict_work *w;
	bool stands; // only those of `old` that served by `history` count
	const struct endpoint *old;
	const struct endpoint_history *history;
	uint8_t priority; // only this one counts; 0: all do
};

static bool is_selected(const struct selection *s, uint32_t i)
{
	const struct endpoint_dip *d = &s->e->dips[i];
	if (backend_rank_of(s->w->dips[i]) != s->w->best || (s->priority != 0 && endpoint_dip_priority(d) != s->priority))
		return false;
	if (!s->stands)
		return true;
	return s->history != nullptr ? endpoint_history_serves(s->history, d)
	                             : endpoint_lookup_dip(s->old, &d->dip) != nullptr;
}

// Returns the priority that comes first among the selected backends, or 0 if there are none.
static uint8_t find_leading_priority(const struct selection *s)
{
	uint8_t best = 0;
	for (uint32_t i = 0; i < s->e->n_dips && best != s->w->priorities.first; i++) {
		const uint8_t priority = endpoint_dip_priority(&s->e->dips[i]);
		if (is_selected(s, i) && (best == 0 || priority < best || priority == s->w->priorities.first))
			best = priority;
	}
	return best;
}

// Gives the generation the selected backends' addresses, and lists the other instances of those addresses in `h`.
static int list_members(const struct selection *s, struct generation *g, struct endpoint_history *h)
{
	const struct endpoint *e = s->e;
	uint32_t n_instances = 0;
	g->members = memory_array(e->n_dips, sizeof *g->members);
	if (g->members == nullptr)
		return ERR_NO_MEMORY;
	for (uint32_t i = 0; i < e->n_dips; i++) {
		const struct endpoint_dip *d = &e->dips[i];
		n_instances += endpoint_dip_is_instance(e, d);
		if (!is_selected(s, i))
			continue;
		if (g->n_members == 0 || !ip_addr_equal(&g->members[g->n_members - 1].dip, &d->dip))
			g->members[g->n_members++].dip = d->dip;
		g->members[g->n_members - 1].weight += d->weight;
	}
	if (n_instances == 0)
		return 0;
	h->idle_instances = memory_array(n_instances, sizeof *h->idle_instances);
	if (h->idle_instances == nullptr) {
		memory_free(g->members);
		return ERR_NO_MEMORY;
	}
	for (uint32_t i = 0; i < e->n_dips; i++)
		if (!is_selected(s, i) && generation_has_dip(g, &e->dips[i].dip))
			h->idle_instances[h->n_idle_instances++] = (struct idle_instance){ e->dips[i].dip, e->dips[i].port };
	return 0;
}

// Nobody gets new connections of an endpoint without DIPs: those who had them last keep the others. Without members: nobody had any.
static int stand(const struct generation *present, uint64_t since_ms, struct generation *ret_generation)
{
	struct generation g = { .since_ms = since_ms };
	g.n_members = present != NULL ? present->n_members : 0;
	g.members = present != NULL ? memory_copy(present->members, g.n_members * sizeof *g.members)
	                            : memory_array(0, sizeof *g.members);
	if (g.members == NULL)
		return ERR_NO_MEMORY;
	*ret_generation = g;
	return 0;
}

static int list_idle_backups(const struct endpoint *e, const struct verdict_work *w, struct endpoint_history *h)
{
	if (w->verdict.n_idle_backups == 0)
		return 0;
	h->idle_backups = memory_array(w->verdict.n_idle_backups, sizeof *h->idle_backups);
	if (h->idle_backups == NULL)
		return ERR_NO_MEMORY;
	for (uint32_t i = 0; i < e->n_dips; i++) {
		const struct endpoint_dip *d = &e->dips[i];
		if (w->dips[i] != FLAW_BACKUP || endpoint_dip_priority(d) != priorities_of_address(e, nullptr, &d->dip))
			continue;
		if (h->n_idle_backups == 0 || !ip_addr_equal(&h->idle_backups[h->n_idle_backups - 1], &d->dip))
			h->idle_backups[h->n_idle_backups++] = d->dip;
	}
	return 0;
}

// Chooses the members of the next generation, and lists the idle backups and instances in `h`.
static int next_members(const struct merge_facts *f, const struct endpoint *e, const struct generations_before *before,
                        struct endpoint_history *h, struct generation *g, struct endpoint_verdict *ret_verdict)
{
	__attribute__((uninitialized)) struct verdict_work w;
	const struct generation *present = h->n_generations > 0 ? endpoint_history_present(h) : nullptr;
	struct selection s = { .e = e, .w = &w };
	if (present != nullptr) {
		s.old = vip_config_lookup_endpoint(before->config, e->protocol, e->port);
		s.history = vip_history_lookup(before->history, e->protocol, e->port);
	}
	judge(f->store, f->vip, e, priorities_find_kept(f->vip, e, s.old, s.history), &w);
	*ret_verdict = w.verdict;
	if (e->n_dips == 0)
		return stand(present, g->since_ms, g);
	TRY(list_idle_backups(e, &w, h));
	s.stands = w.verdict.state >= ENDPOINT_STATIC && present != nullptr;
	s.stands = s.stands && find_leading_priority(&s) != 0;
	// Backends of several priorities may share a rank, but serve together only if they are eligible.
	if (!s.stands && w.best != RANK_USUAL && f->store->schema >= SCHEMA_EXPLICIT)
		s.priority = find_leading_priority(&s);
	return list_members(&s, g, h);
}

static bool is_all_of(const struct generation *g, const struct endpoint *e)
{
	if (g->n_members != e->n_dips)
		return false;
	for (uint32_t i = 0; i < e->n_dips; i++)
		if (!ip_addr_equal(&g->members[i].dip, &e->dips[i].dip) || g->members[i].weight != e->dips[i].weight)
			return false;
	return true;
}

// ---- one endpoint ----

static int copy_generations(const struct endpoint_history *from, struct endpoint_history *to)
{
	int code = 0;
	for (uint32_t i = 0; code == 0 && i < from->n_generations; i++) {
		struct generation g = from->generations[i];
		g.members = memory_copy(g.members, g.n_members * sizeof *g.members);
		code = g.members == NULL ? ERR_NO_MEMORY : append_generation(to, &g);
	}
	return code != 0 ? code : endpoint_history_copy_merged(from, to);
}

// The generations that it had. One that was not listed had its whole configuration, since when nobody knows, and was not by client.
static int generations_had(const struct generations_before *before, struct endpoint_history *h)
{
	const struct endpoint_history *listed = vip_history_lookup(before->history, h->protocol, h->port);
	const struct endpoint *old =
		before->config == NULL ? NULL : vip_config_lookup_endpoint(before->config, h->protocol, h->port);
	struct generation g;
	if (old == NULL)
		return 0;
	if (listed != NULL)
		return copy_generations(listed, h);
	if (old->n_dips == 0)
		return 0;
	return all_members(old, 0, &g) != 0 ? ERR_NO_MEMORY : append_generation(h, &g);
}

// The generation that followed takes the place in time of the older one, so that the one before it expires when it would have.
static void drop_repeated(struct endpoint_history *h)
{
	const struct generation present = *endpoint_history_present(h);
	for (uint32_t i = 0; i + 1 < h->n_generations; i++) {
		uint64_t since_ms = h->generations[i].since_ms;
		if (!generation_equal(&h->generations[i], &present))
			continue;
		drop_generation(h, i);
		h->generations[i].since_ms = since_ms;
		return;
	}
}

static int begin_generation(struct endpoint_history *h, struct generation *g)
{
	if (g->n_members == 0 || (h->n_generations > 0 && generation_equal(endpoint_history_present(h), g))) {
		memory_free(g->members);
		return 0;
	}
	if (append_generation(h, g) != 0)
		return ERR_NO_MEMORY;
	drop_repeated(h);
	return 0;
}

static uint64_t expire_ms(const struct endpoint_history *h, const struct vip_config *vip)
{
	return h->n_generations < 2 ? UINT64_MAX : h->generations[1].since_ms + vip->drain_s * 1000ULL;
}

// The generation that has been serving new connections; NULL: the endpoint is new, or had no DIP that did.
static const struct generation *find_serving(const struct generations_before *before, const struct endpoint_history *h)
{
	const struct endpoint_history *listed = vip_history_lookup(before->history, h->protocol, h->port);
	return h->n_generations == 0 || (listed != NULL && listed->is_refusing) ? NULL : endpoint_history_present(h);
}

static int take_reports(const struct merge_facts *f, const struct generations_before *before,
                        struct endpoint_history *h, uint32_t *size)
{
	for (uint32_t i = 0; before->reports != NULL && h->n_generations > 0 && i < before->reports->n; i++) {
		const struct owner_report *r = &before->reports->items[i];
		if (r->port == h->port && r->protocol == h->protocol && ip_addr_equal(&r->vip, &f->vip->vip))
			TRY(merged_owners_take_report(f, h, r, size));
	}
	return 0;
}

// A report names a generation by its time, so two of them must not begin in the same millisecond.
static uint64_t find_next_since_ms(const struct merge_facts *f, const struct endpoint_history *h)
{
	if (f->store->schema < SCHEMA_OWNER_REPORTS || h->n_generations == 0)
		return f->now_ms;
	const uint64_t present_ms = endpoint_history_present(h)->since_ms;
	return f->now_ms > present_ms ? f->now_ms : present_ms + 1;
}

static int drop_old_generations(const struct merge_facts *f, struct endpoint_history *h)
{
	for (;; drop_generation(h, 0)) {
		if (merged_owners_replace_oldest(f, h))
			continue;
		if (expire_ms(h, f->vip) > f->now_ms)
			break;
		TRY(merged_owners_take_oldest(f, h, true));
	}
	merged_owners_prune(f, h);
	return h->n_generations > GENERATIONS_MAX ? push_out_oldest(f, h) : 0;
}

static int next_endpoint(const struct merge_facts *f, const struct endpoint *e, const struct generations_before *before,
                         uint32_t *size, struct endpoint_history *h, struct endpoint_verdict *ret_verdict)
{
	const struct store *store = f->store;
	const struct vip_config *vip = f->vip;
	*h = (struct endpoint_history){ .port = e->port, .protocol = e->protocol };
	TRY(generations_had(before, h));
	TRY(take_reports(f, before, h, size));
	struct generation g = { .since_ms = find_next_since_ms(f, h) };
	TRY(next_members(f, e, before, h, &g, ret_verdict));
	h->is_refusing = ret_verdict->is_refusing;
	h->is_down = ret_verdict->state != ENDPOINT_SERVED && !replays_before(store, SCHEMA_SEAMS) &&
	             store_is_on_segment(store, vip);
	g.is_by_client = !replays_before(store, SCHEMA_AFFINITY) && e->affinity == AFFINITY_CLIENT;
	g.has_candidates = e->balance == BALANCE_LOAD && g.n_members > 1;
	const struct slow_start_facts facts = { .vip = vip,
		                                    .endpoint = e,
		                                    .before = before->history,
		                                    .has_room = !replays_before(store, SCHEMA_SCALE),
		                                    .serving =
		                                        ret_verdict->state == ENDPOINT_SERVED ? find_serving(before, h) : NULL,
		                                    .now_ms = f->now_ms };
	if (!replays_before(store, SCHEMA_SERVICES) && slow_start_apply(&facts, h, &g) != 0) {
		memory_free(g.members);
		return ERR_NO_MEMORY;
	}
	TRY(begin_generation(h, &g));
	return drop_old_generations(f, h);
}

// ---- a VIP ----

static int limit_members(const struct merge_facts *f, struct vip_history *h)
{
	for (uint32_t n_all; (n_all = vip_history_size(h)) > HISTORY_MEMBERS_MAX;) {
		uint32_t n_most = 0;
		struct endpoint_history *largest = NULL;
		for (uint32_t i = 0; i < h->n_endpoints; i++) {
			uint32_t n = endpoint_history_count_members(&h->endpoints[i]);
			if (h->endpoints[i].n_generations < 2 || n <= n_most)
				continue;
			n_most = n;
			largest = &h->endpoints[i];
		}
		if (largest == NULL) {
			merged_owners_make_room(h, n_all - HISTORY_MEMBERS_MAX);
			break;
		}
		if (push_out_oldest(f, largest) != 0)
			return ERR_NO_MEMORY;
	}
	return 0;
}

// Whom nobody can ask for a flow. Marks say that a host is silent from SCHEMA_ATTACHED on only.
static enum host_silence silence_of(const struct store *store, const struct ip_addr *vip, const struct ip_addr *dip)
{
	if (store_lookup_member(store, vip, dip) == NULL)
		return HOST_DEAD;
	const struct store_mark *mark = store_lookup_gone_host(store, dip);
	return mark == NULL ? HOST_REACHED : (enum host_silence)mark->info.silence;
}

static int find_gone(const struct store *store, struct vip_history *h)
{
	struct ip_addr *dips;
	uint32_t n;
	if (vip_history_list_dips(h, &dips, &n) != 0)
		return ERR_NO_MEMORY;
	h->silent = memory_array(store->gone_hosts.n > 0 ? n : 0, sizeof *h->silent);
	for (uint32_t i = 0; h->silent != NULL && i < n; i++) {
		const struct ip_addr dip = dips[i];
		const enum host_silence silence = silence_of(store, &h->vip, &dip);
		if (silence >= HOST_DEAD)
			dips[h->n_gone++] = dip;
		else if (silence == HOST_SILENT)
			h->silent[h->n_silent++] = dip;
	}
	h->gone = memory_copy(dips, h->n_gone * sizeof *dips);
	memory_free(dips);
	return h->gone == NULL || h->silent == NULL ? ERR_NO_MEMORY : 0;
}

static int next_endpoints(const struct merge_facts *f, const struct generations_before *before, struct vip_history *h,
                          struct endpoint_verdict *verdicts)
{
	const struct vip_config *vip = f->vip;
	uint32_t size = before->history != NULL ? vip_history_size(before->history) : 0;
	h->endpoints = memory_array(vip->n_endpoints, sizeof *h->endpoints);
	int code = h->endpoints == NULL ? ERR_NO_MEMORY : 0;
	for (uint32_t i = 0; code == 0 && i < vip->n_endpoints; i++)
		code = next_endpoint(f, &vip->endpoints[i], before, &size, &h->endpoints[h->n_endpoints++], &verdicts[i]);
	return code;
}

bool generations_are_plain(const struct endpoint_history *h, const struct endpoint *config)
{
	if (h->n_merged > 0)
		return false;
	return h->n_generations == 1 && !h->is_refusing && h->n_starts == 0 && !h->generations[0].is_by_client &&
	       !h->generations[0].has_candidates && is_all_of(&h->generations[0], config);
}

static void leave_out_plain(const struct vip_config *vip, struct vip_history *h)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < h->n_endpoints; i++) {
		struct endpoint_history *e = &h->endpoints[i];
		const struct endpoint *config = vip_config_lookup_endpoint(vip, e->protocol, e->port);
		if (e->n_generations == 0 || (!e->is_down && generations_are_plain(e, config)))
			endpoint_fini(e);
		else
			h->endpoints[n++] = *e;
	}
	h->n_endpoints = n;
}

int generations_next(const struct store *store, const struct vip_config *vip, const struct generations_before *before,
                     uint64_t now_ms, struct vip_history **ret_history, struct endpoint_verdict *ret_verdicts)
{
	struct vip_history *h = memory_array(1, sizeof *h);
	if (h == NULL)
		return ERR_NO_MEMORY;
	h->vip = vip->vip;
	h->is_withdrawn = generations_is_withdrawn(store, vip);
	const struct merge_facts facts = { .store = store, .vip = vip, .now_ms = now_ms };
	int code = next_endpoints(&facts, before, h, ret_verdicts);
	if (code == 0) {
		leave_out_plain(vip, h);
		code = limit_members(&facts, h);
	}
	if (code == 0) {
		leave_out_plain(vip, h);
		code = find_gone(store, h);
	}
	if (code != 0 || (h->n_endpoints == 0 && !h->is_withdrawn)) {
		vip_history_destroy(h);
		h = NULL;
	}
	if (code == 0)
		*ret_history = h;
	return code;
}

// ---- bounds ----

const char *generations_find_bound(const struct vip_history *h)
{
	uint32_t n_longest = 0;
	if (h == NULL)
		return NULL;
	for (uint32_t i = 0; i < h->n_endpoints; i++) {
		const struct endpoint_history *e = &h->endpoints[i];
		n_longest = e->n_generations > n_longest ? e->n_generations : n_longest;
	}
	// A generation that was pushed out leaves less room than the largest one takes.
	const bool is_full = vip_history_count_members(h) + LIMIT_DIPS_PER_ENDPOINT > HISTORY_MEMBERS_MAX;
	if (is_full && n_longest == 1)
		return "the history is full: changes drop removed backends before drain_s, and break connections; detach them, "
			   "or "
			   "lower drain_s";
	return NULL;
}

// ---- time ----

uint64_t generations_expire_ms(const struct vip_history *h, const struct vip_config *vip)
{
	uint64_t first = UINT64_MAX;
	for (uint32_t i = 0; i < h->n_endpoints; i++) {
		const uint64_t ms = expire_ms(&h->endpoints[i], vip);
		const uint64_t step_ms = slow_start_due_ms(vip, h, &h->endpoints[i]);
		first = ms < first ? ms : first;
		first = step_ms < first ? step_ms : first;
		for (uint32_t k = 0; k < h->endpoints[i].n_merged; k++) {
			const uint64_t merged_ms = merged_owner_expire_ms(&h->endpoints[i].merged[k], vip);
			first = merged_ms < first ? merged_ms : first;
		}
	}
	return first;
}

uint64_t generations_next_expire_ms(const struct store *store)
{
	uint64_t first = UINT64_MAX;
	for (uint32_t i = 0; i < store->histories.n; i++) {
		const struct vip_history *h = store_history(store, i);
		const struct vip_config *vip = store_lookup_vip(store, &h->vip);
		uint64_t ms = vip == NULL ? UINT64_MAX : generations_expire_ms(h, vip);
		if (ms < first)
			first = ms;
	}
	return first;
}
