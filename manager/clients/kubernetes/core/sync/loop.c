// Lists, leadership, and the loop over dirty groups.
#include <stdcountof.h>
#include <stdlib.h>

#include "common/base/sorted.h"
#include "common/model/schema.h"
#include "manager/clients/kubernetes/core/sync/plan.h"

#define GROUPS_PER_STEP 512
#define RETRY_SPACING_US 100000 // so that thousands of refused Services leave most of the tenant's share to the others

int kube_sync_create(const struct kube_sync_config *config, struct kube_sync **ret_sync)
{
	struct kube_sync *s = memory_array(1, sizeof *s);
	if (s == nullptr)
		return ERR_NO_MEMORY;
	s->config = *config;
	s->are_nodes_stale = true;
	s->sources[KUBE_SOURCE_NAMESPACES].is_complete = !kube_pool_policies_need_namespaces(&config->mapping->pools);
	for (enum sync_stage stage = 0; stage < SYNC_STAGES; stage++)
		s->batch_limits[stage] = SYNC_BATCH_VIPS;
	*ret_sync = s;
	return 0;
}

static void destroy_pools(struct kube_sync *s)
{
	change_list_fini(&s->pool_list);
	memory_free(s->pools);
}

void kube_sync_destroy(struct kube_sync *s)
{
	if (s == nullptr)
		return;
	while (s->groups.n > 0)
		sync_group_remove(s, paged_array_at(&s->groups, s->groups.n - 1));
	paged_array_fini(&s->groups);
	paged_array_fini(&s->retries.running);
	paged_array_fini(&s->proxy_delays.running);
	object_index_fini(&s->holders);
	sync_requests_clear(&s->sent);
	sync_writes_fini(s);
	sync_objects_fini(s);
	destroy_pools(s);
	memory_free(s->dips);
	memory_free(s);
}

// ---- facts ----

void kube_sync_list_begin(struct kube_sync *s, enum kube_source source)
{
	s->sources[source].list++;
	s->sources[source].is_listing = true;
	if (source != KUBE_SOURCE_MANAGERS)
		s->sources[source].is_complete = false;
}

void kube_sync_list_end(struct kube_sync *s, enum kube_source source, struct mono_time now)
{
	struct sync_source *from = &s->sources[source];
	s->now = now;
	if (!from->is_listing)
		return;
	if (source == KUBE_SOURCE_MANAGERS) {
		sync_groups_sweep(s);
		s->outage.n = 0;
		s->n_unanswered = 0;
		s->list_due = mono_add_us(now, s->config.relist_us);
		if (mono_is_before(now, s->late_until) && mono_is_before(s->late_until, s->list_due))
			s->list_due = s->late_until;
	} else {
		sync_objects_sweep(s, source);
	}
	if (!from->is_complete) {
		sync_objects_regroup(s);
		sync_groups_wake(s);
		s->is_first_pass = true;
	}
	from->is_listing = false;
	from->is_complete = true;
}

void kube_sync_list_abort(struct kube_sync *s, enum kube_source source, struct mono_time now)
{
	s->now = now;
	s->sources[source].is_listing = false;
	if (source == KUBE_SOURCE_MANAGERS)
		s->list_due = mono_add_us(now, sync_backoff_us(s->n_unanswered++, SYNC_BACKOFF_SHORT_US));
}

void kube_sync_on_dips(struct kube_sync *s, const struct kube_dip *dips, uint32_t n)
{
	struct kube_dip *sorted = memory_array(n, sizeof *sorted);
	if (!sync_has_memory(s, sorted != nullptr))
		return;
	for (uint32_t i = 0; i < n; i++) {
		const struct kube_dip *old =
			s->dips != nullptr ? sorted_lookup(&dips[i], s->dips, s->n_dips, sizeof *old, ip_addr_compare_items)
							   : nullptr;
		sorted[i] = dips[i];
		sorted[i].is_gone = old != nullptr && old->is_gone;
		sorted[i].has_mux |= old != nullptr && old->has_mux;
	}
	qsort(sorted, n, sizeof *sorted, ip_addr_compare_items);
	s->are_nodes_stale = true;
	memory_free(s->dips);
	s->dips = sorted;
	s->n_dips = n;
}

static bool is_same_but_for_usage(const struct pool *a, const struct pool *b)
{
	struct pool copy = *b;
	memcpy(copy.usage, a->usage, sizeof copy.usage);
	return fields_equal(&pool_record, a, &copy);
}

static bool lacks_vip(const struct sync_group *g)
{
	for (struct sync_link *l = g->members.first; l != nullptr; l = l->next)
		for (enum kube_family f = 0; f < KUBE_FAMILIES; f++)
			if (g->slots[f].vip == nullptr && kube_service_has_family(sync_member(l)->service, f))
				return true;
	return false;
}

void kube_sync_on_schema(struct kube_sync *s, uint32_t schema)
{
	s->awaits_finalize = schema < SCHEMA_OWNER_REPORTS;
	s->lacks_affinity_timeouts = schema < SCHEMA_EXPLICIT;
}

void kube_sync_on_mux(struct kube_sync *s, const char *name)
{
	for (uint32_t i = 0; i < s->n_dips; i++)
		if (!s->dips[i].has_mux && strcmp(s->dips[i].host, name) == 0)
			s->are_nodes_stale = s->dips[i].has_mux = true;
}

void kube_sync_on_pools(struct kube_sync *s, struct change_list *pools)
{
	struct pool **taken = memory_array(pools->n, sizeof(void *));
	uint32_t n = 0;
	bool is_same = pools->n == s->n_pools;
	bool has_same_room = true;
	for (; sync_has_memory(s, taken != nullptr) && n < pools->n; n++) {
		taken[n] = pools->items[n].pool;
		is_same = is_same && is_same_but_for_usage(s->pools[n], taken[n]);
		for (enum kube_family f = 0; is_same && f < KUBE_FAMILIES; f++)
			has_same_room &= kube_pool_has_room(s->pools[n], f) == kube_pool_has_room(taken[n], f);
	}
	for (uint32_t i = 0; !(is_same && has_same_room) && i < s->groups.n; i++) {
		struct sync_group *g = paged_array_at(&s->groups, i);
		if (!is_same)
			sync_group_retry(s, g);
		else if (lacks_vip(g))
			sync_group_wake(s, g, false); // its condition names a pool with room
	}
	memset(s->full, 0, sizeof s->full);
	destroy_pools(s);
	s->pools = taken;
	s->n_pools = n;
	s->pool_list = *pools;
	*pools = (struct change_list){};
}

void kube_sync_on_managers_lost(struct kube_sync *s)
{
	struct sync_source *managers = &s->sources[KUBE_SOURCE_MANAGERS];
	if (managers->is_complete)
		s->list_due = s->now;
	managers->is_listing = false;
	managers->is_complete = false;
}

void kube_sync_on_leadership(struct kube_sync *s, bool is_leader)
{
	if (s->is_leader == is_leader)
		return;
	kube_sync_on_managers_lost(s);
	s->outage.n = 0;
	s->is_leader = is_leader;
	for (uint32_t i = 0; i < s->entries.n; i++)
		((struct sync_entry *)paged_array_at(&s->entries, i))->health = (struct sync_health){};
}

// ---- work ----

static void schedule_retry(struct kube_sync *s, struct sync_group *g, const struct sync_plan *plan)
{
	bool is_refused = false;
	bool waits = false;
	for (enum kube_family f = 0; f < KUBE_FAMILIES; f++) {
		const struct sync_change *c = &plan->changes[f];
		is_refused |= c->refusal != nullptr || c->stuck != nullptr;
		waits |= !ip_addr_is_unspecified(&c->taken) || g->slots[f].serving == SERVING_NO;
	}
	g->is_refused = is_refused;
	if (is_refused || waits) {
		if (sync_timer_is_running(&g->retry))
			return;
		uint64_t pause_us = sync_backoff_us(++g->n_retries, is_refused ? SYNC_BACKOFF_LONG_US : SYNC_BACKOFF_SHORT_US);
		pause_us += is_refused ? (uint64_t)s->retries.running.n * RETRY_SPACING_US : 0;
		sync_has_memory(s, sync_timer_start(&s->retries, &g->retry, mono_add_us(s->now, pause_us)) == 0);
	} else if (g->check.queue == nullptr) {
		sync_timer_stop(&s->retries, &g->retry);
		g->n_retries = 0;
	}
}

static void settle_group(struct kube_sync *s, struct sync_group *g, const struct sync_plan *plan)
{
	sync_queue_remove(&g->stage);
	g->is_urgent = false;
	g->is_fresh = false;
	g->stuck = nullptr;
	for (enum kube_family f = 0; f < KUBE_FAMILIES; f++) {
		const struct sync_change *c = &plan->changes[f];
		sync_set_blocked_move(s, &g->slots[f], c->blocked_move);
		if (c->stuck != nullptr)
			g->stuck = c->stuck;
		else if (c->refusal == nullptr && sync_is_published(g, f))
			sync_slot_forget_refusals(&g->slots[f]);
	}
	sync_writes_queue(s, g, plan);
	schedule_retry(s, g, plan);
}

static void reconcile_group(struct kube_sync *s, struct sync_group *g)
{
	struct sync_plan plan;
	if (g->is_unsure) {
		sync_queue_append(&s->stages[STAGE_LOOKUP], &g->stage);
	} else if (g->members.n == 0 && !sync_group_has_vip(g)) {
		sync_group_remove(s, g);
	} else if (sync_plan_init(&plan, s, g)) {
		if (!sync_requests_stage(s, g, &plan))
			settle_group(s, g, &plan);
		sync_plan_fini(&plan);
	}
}

static struct sync_group *next_dirty(const struct kube_sync *s)
{
	struct sync_link *l = s->stages[s->stages[STAGE_DIRTY].n > 0 ? STAGE_DIRTY : STAGE_DIRTY_BULK].first;
	return l != nullptr ? SYNC_OWNER(l, struct sync_group, stage) : nullptr;
}

static void advance_proxy_delay(struct kube_sync *s, struct sync_entry *e)
{
	const struct mono_time due = mono_add_us(s->now, s->config.proxy_delay_us);
	if (e->is_delay_new)
		sync_has_memory(s, sync_timer_start(&s->proxy_delays, &e->proxy_delay, due) == 0);
	else
		sync_group_wake(s, e->group, true);
	e->is_delay_new = false;
}

int kube_sync_step(struct kube_sync *s, struct mono_time now)
{
	s->now = now;
	if (sync_is_active(s) && s->are_nodes_stale)
		sync_objects_index_nodes(s);
	for (struct sync_timer *t; (t = sync_timers_take(&s->retries, now)) != nullptr;)
		sync_group_retry(s, SYNC_OWNER(t, struct sync_group, retry));
	for (struct sync_timer *t; (t = sync_timers_take(&s->pauses, now)) != nullptr;)
		sync_group_wake(s, SYNC_OWNER(t, struct sync_entry, pause)->group, false);
	for (struct sync_timer *t; (t = sync_timers_take(&s->proxy_delays, now)) != nullptr;)
		advance_proxy_delay(s, SYNC_OWNER(t, struct sync_entry, proxy_delay));
	sync_notices_step(s);
	struct sync_group *g;
	for (uint32_t i = 0; i < GROUPS_PER_STEP && sync_is_active(s) && (g = next_dirty(s)) != nullptr; i++)
		reconcile_group(s, g);
	if (next_dirty(s) == nullptr)
		s->is_first_pass = false;
	return s->is_broken ? ERR_NO_MEMORY : 0;
}

// The first list is believed as it is, so it must not overlap a command.
bool kube_sync_wants_list(const struct kube_sync *s)
{
	const struct sync_source *managers = &s->sources[KUBE_SOURCE_MANAGERS];
	return s->is_leader && !managers->is_listing && !mono_is_before(s->now, s->list_due) &&
	       (managers->is_complete || s->stages[STAGE_SENT].n == 0);
}

uint32_t kube_sync_n_unknown_nodes(const struct kube_sync *s)
{
	return s->n_unknown_nodes;
}

struct mono_time kube_sync_due(const struct kube_sync *s)
{
	if (s->is_broken || (sync_is_active(s) && (!sync_may_act(s) || next_dirty(s) != nullptr)))
		return s->now;
	// A list or request that is already due waits for the caller, and needs no timer.
	const uint64_t times_us[] = { sync_timers_due_us(&s->retries),
		                          sync_timers_due_us(&s->pauses),
		                          sync_timers_due_us(&s->notices),
		                          sync_timers_due_us(&s->proxy_delays),
		                          mono_is_before(s->now, s->list_due) ? s->list_due.us : UINT64_MAX,
		                          mono_is_before(s->now, s->requests_due) ? s->requests_due.us : UINT64_MAX };
	uint64_t due_us = UINT64_MAX;
	for (size_t i = 0; i < countof(times_us); i++)
		due_us = times_us[i] < due_us ? times_us[i] : due_us;
	return mono_from_us(due_us);
}

// ---- observation ----

static uint32_t count_pending(const struct kube_sync *s)
{
	uint32_t n = s->unchecked.n + s->unwritten.n + s->writes.n + s->pauses.running.n + s->proxy_delays.running.n;
	n += s->check.is_review ? 0 : s->check.n_vips;
	for (enum sync_stage stage = 0; stage < SYNC_STAGES; stage++)
		n += s->stages[stage].n;
	return n;
}

bool kube_sync_is_in_sync(const struct kube_sync *s)
{
	return sync_may_act(s) && count_pending(s) == 0;
}

struct kube_sync_stats kube_sync_stats(const struct kube_sync *s)
{
	struct kube_sync_stats stats = s->counters;
	stats.is_active = sync_is_active(s);
	stats.is_in_sync = kube_sync_is_in_sync(s);
	stats.n_pending = s->is_leader ? count_pending(s) : 0;
	for (uint32_t i = 0; i < s->groups.n; i++) {
		const struct sync_group *g = paged_array_at(&s->groups, i);
		stats.n_refused += g->is_refused;
		for (enum kube_family f = 0; f < KUBE_FAMILIES; f++)
			*(sync_is_foreign(s, g, f) ? &stats.n_foreign_vips : &stats.n_vips) += g->slots[f].vip != nullptr;
		for (struct sync_link *l = g->members.first; l != nullptr; l = l->next) {
			const struct sync_entry *e = sync_member(l);
			stats.n_services += e->is_wanted;
			stats.n_ready += e->is_wanted && e->service->condition.is_true;
		}
	}
	return stats;
}
