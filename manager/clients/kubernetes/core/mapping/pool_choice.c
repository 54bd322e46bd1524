// Chooses the pool of a new VIP whose Services request no pool or address (docs/reference/kubernetes.md).
//
// A Service's candidates are its default pool and those that assign automatically. Only a refusal shows that a pool is
// full, because the managers alone know which resting addresses the cluster may have.
#include <stdcountof.h>

#include "common/base/prose.h"
#include "manager/clients/kubernetes/core/mapping/draft.h"
#include "manager/clients/kubernetes/core/mapping/mapping.h"

static const struct kube_pool_policy *policy_of(const struct kube_group *g, const char *pool)
{
	return kube_pool_policy_of(&g->config->pools, pool);
}

static bool is_automatic(const struct kube_group *g, const char *pool)
{
	return policy_of(g, pool)->assign == KUBE_ASSIGN_AUTO;
}

static const char *cluster_default(const struct kube_group *g)
{
	return g->config->pool[0] != '\0' ? g->config->pool : POOL_DEFAULT;
}

// The namespace comes by another watch, and its labels may lead to another pool.
static bool awaits_namespace(const struct kube_group *g, const struct kube_service *s)
{
	return s->namespace == nullptr && kube_pool_policies_need_namespaces(&g->config->pools);
}

// ---- candidates ----

// By priority. Among equals, limited pools go first, in the order of the configuration, and then the cluster's default.
static uint64_t rank_of(const struct kube_group *g, const char *pool)
{
	const struct kube_pool_policy *p = policy_of(g, pool);
	const uint64_t priority = p->priority != 0 ? p->priority : UINT32_MAX;
	if (kube_pool_policy_is_limited(p))
		return priority << 32 | (uint64_t)(p - g->config->pools.items);
	return priority << 32 | (strcmp(pool, cluster_default(g)) == 0 ? LIMIT_POOLS : LIMIT_POOLS + 1);
}

// `best` may be NULL, and wins a tie.
static const char *better_of(const struct kube_group *g, const char *best, const char *pool)
{
	return best == nullptr || rank_of(g, pool) < rank_of(g, best) ? pool : best;
}

static bool can_assign(const struct kube_group *g, const char *pool, const struct kube_service *s, enum kube_family f)
{
	return policy_of(g, pool)->assign != KUBE_ASSIGN_ON_REQUEST && kube_pool_admits(g, pool, s) &&
	       !kube_pool_lacks_family(g, pool, f);
}

// The best limited pool for the Service, or else the cluster's default, even if that cannot serve it.
static const char *configured_default(const struct kube_group *g, const struct kube_service *s, enum kube_family f)
{
	const struct kube_pool_policies *all = &g->config->pools;
	const char *best = nullptr;
	for (const struct kube_pool_policy *p = all->items; p < all->items + all->n; p++)
		if (kube_pool_policy_is_limited(p) && can_assign(g, p->pool, s, f))
			best = better_of(g, best, p->pool);
	return best != nullptr ? best : cluster_default(g);
}

const char *kube_pool_default(const struct kube_group *g, const struct kube_service *s, enum kube_family f)
{
	const char *configured = configured_default(g, s, f);
	const char *automatic = nullptr;
	const char *any = nullptr;
	if (can_assign(g, configured, s, f))
		return configured;
	for (uint32_t i = 0; i < g->n_pools; i++) {
		const char *pool = g->pools[i]->name;
		if (!can_assign(g, pool, s, f))
			continue;
		any = better_of(g, any, pool);
		if (is_automatic(g, pool))
			automatic = better_of(g, automatic, pool);
	}
	if (automatic != nullptr)
		return automatic;
	return any != nullptr && kube_pool_lacks_family(g, configured, f) ? any : configured;
}

bool kube_pool_is_automatic_for(const struct kube_group *g, const char *pool, const struct kube_service *s)
{
	return is_automatic(g, pool) && kube_pool_admits(g, pool, s);
}

static bool admits_all(const struct kube_draft *d, const char *pool)
{
	for (uint32_t i = 0; i < d->n_members; i++)
		if (!kube_pool_admits(d->group, pool, d->members[i]->service))
			return false;
	return true;
}

// A pool that merely has the family may be public. So it serves a dual-stack Service only if that requires both
// families and is about to get its first address.
static const char *default_for(const struct kube_draft *d, const struct kube_member *m, enum kube_family f)
{
	const struct kube_service *s = m->service;
	const bool is_new = d->group->present[1 - f] != nullptr && ip_addr_is_unspecified(&m->addrs[1 - f]);
	if (s->n_families == 1 || (is_new && !s->prefers_dual_stack))
		return kube_pool_default(d->group, s, f);
	return configured_default(d->group, s, f);
}

static struct kube_pool_set list_candidates(const struct kube_draft *d, const struct kube_member *m, enum kube_family f)
{
	const struct kube_group *g = d->group;
	const char *by_default = default_for(d, m, f);
	struct kube_pool_set set = {};
	for (uint32_t i = 0; i < g->n_pools; i++) {
		const char *pool = g->pools[i]->name;
		if ((strcmp(pool, by_default) == 0 || is_automatic(g, pool)) && can_assign(g, pool, m->service, f) &&
		    admits_all(d, pool))
			kube_pool_set_add(&set, i);
	}
	return set;
}

static struct kube_pool_set without_full(const struct kube_group *g, struct kube_pool_set set, enum kube_family f)
{
	for (size_t i = 0; i < countof(set.words); i++)
		set.words[i] &= ~g->full[f].words[i];
	return set;
}

// NULL for an empty set.
static const char *best_in(const struct kube_group *g, struct kube_pool_set set)
{
	const char *best = nullptr;
	for (uint32_t i = 0; i < g->n_pools; i++)
		if (kube_pool_set_has(&set, i))
			best = better_of(g, best, g->pools[i]->name);
	return best;
}

// ---- dual stack ----

// The pool of the address that the Service has or requests in this family, or NULL.
static const struct pool *pool_in_use(const struct kube_group *g, const struct kube_member *m, enum kube_family f)
{
	if (g->present[f] != nullptr)
		return kube_pool_of_addr(g, &g->present[f]->vip);
	const struct pool *requested = kube_pool_of_addr(g, &m->service->options.addresses[f]);
	return requested != nullptr ? requested : kube_pool_of_addr(g, &m->addrs[f]);
}

// As in MetalLB, a pool that is meant for the Service beats an open one, even if only the open one has both families.
static bool is_pinned(const struct kube_group *g, const char *pool)
{
	return pool != nullptr && (policy_of(g, pool)->priority != 0 || kube_pool_policy_is_limited(policy_of(g, pool)));
}

// The pool from which a dual-stack Service should have both addresses, or NULL.
static const char *find_anchor(const struct kube_draft *d, const struct kube_member *m)
{
	const struct kube_group *g = d->group;
	const enum kube_family *families = m->service->families;
	const struct pool *used = pool_in_use(g, m, 1 - d->family);
	if (used != nullptr)
		return used->name;
	const struct kube_pool_set primary = without_full(g, list_candidates(d, m, families[0]), families[0]);
	const struct kube_pool_set secondary = without_full(g, list_candidates(d, m, families[1]), families[1]);
	struct kube_pool_set both = {};
	for (uint32_t i = 0; i < g->n_pools; i++)
		if (kube_pool_set_has(&primary, i) && kube_pool_set_has(&secondary, i) &&
		    kube_pool_has_room(g->pools[i], KUBE_IPV4) && kube_pool_has_room(g->pools[i], KUBE_IPV6))
			kube_pool_set_add(&both, i);
	const char *const choices[] = { best_in(g, both), best_in(g, primary), best_in(g, secondary) };
	const char *first = nullptr;
	for (size_t i = 0; i < countof(choices); i++) {
		if (m->service->prefers_dual_stack && is_pinned(g, choices[i]))
			return choices[i];
		if (first == nullptr)
			first = choices[i];
	}
	return first;
}

// As in MetalLB, PreferDualStack is content with the families of one pool.
static bool is_one_family_enough(const struct kube_draft *d, const char *anchor)
{
	for (uint32_t i = 0; i < d->n_members; i++)
		if (!d->members[i]->service->prefers_dual_stack)
			return false;
	return kube_pool_lacks_family(d->group, anchor, d->family);
}

// ---- the choice ----

static const char *choose_candidate(const struct kube_draft *d, const struct kube_member *m, const char *anchor)
{
	const struct kube_group *g = d->group;
	const struct kube_pool_set all = list_candidates(d, m, d->family);
	const struct kube_pool_set open = without_full(g, all, d->family);
	const char *best = best_in(g, open);
	for (uint32_t i = 0; i < g->n_pools; i++) {
		if (!kube_pool_set_has(&open, i))
			continue;
		if (pool_has_addr(g->pools[i], &m->service->last_addrs[d->family]))
			return g->pools[i]->name;
		if (anchor != nullptr && strcmp(g->pools[i]->name, anchor) == 0)
			best = anchor;
	}
	return best != nullptr ? best : best_in(g, all);
}

const char *kube_pool_choose(const struct kube_draft *d, const struct kube_member *m)
{
	const struct kube_group *g = d->group;
	if (awaits_namespace(g, m->service))
		return "";
	const char *anchor = m->service->n_families > 1 ? find_anchor(d, m) : nullptr;
	const char *pool = default_for(d, m, d->family);
	const bool is_on_request = policy_of(g, pool)->assign == KUBE_ASSIGN_ON_REQUEST;
	if (anchor != nullptr && is_one_family_enough(d, anchor)) // only default pools complete each other
		return is_on_request || is_automatic(g, anchor) || is_automatic(g, pool) ? anchor : pool;
	const char *candidate = choose_candidate(d, m, anchor);
	if (candidate != nullptr)
		return candidate;
	return is_on_request ? "" : pool;
}

// ---- advice ----

void kube_pool_explain_none(const struct kube_draft *d, char text[KUBE_PROBLEM_BYTES])
{
	text_format(text, KUBE_PROBLEM_BYTES, "no pool gives the Service an %s address without a request",
	            kube_family_name(d->family));
	for (uint32_t i = 0; i < d->n_members; i++)
		if (awaits_namespace(d->group, d->members[i]->service))
			text_format(text, KUBE_PROBLEM_BYTES, "the controller has not read the labels of the namespace %s yet",
			            d->members[i]->service->meta.namespace);
}

static const char *find_spare_pool(const struct kube_draft *d, const char *failed)
{
	const struct kube_group *g = d->group;
	struct kube_pool_set spare = {};
	for (uint32_t i = 0; i < g->n_pools; i++)
		if (strcmp(g->pools[i]->name, failed) != 0 && kube_pool_has_room(g->pools[i], d->family) &&
		    admits_all(d, g->pools[i]->name))
			kube_pool_set_add(&spare, i);
	return best_in(g, without_full(g, spare, d->family));
}

static void word_remedy(const struct kube_draft *d, const struct kube_service *s, const char *spare,
                        char text[KUBE_PROBLEM_BYTES])
{
	const char *annotation = kube_option_name(KUBE_OPTION_POOL);
	const bool needs_consent = !is_automatic(d->group, spare);
	const bool has_all_families = s->n_families == 1 || !kube_pool_lacks_family(d->group, spare, 1 - d->family);
	if (s->options.pool[0] != '\0' && has_all_families) {
		prose_append(text, KUBE_PROBLEM_BYTES, "set the annotation %s: %s", annotation, spare);
		return;
	}
	if (s->options.pool[0] != '\0')
		prose_append(text, KUBE_PROBLEM_BYTES, "remove the request for a pool%s", needs_consent ? ", and " : "");
	if (!needs_consent)
		return;
	prose_append(text, KUBE_PROBLEM_BYTES,
	             "set the chart's value pools.%s.autoAssign=true (auto_assign without the chart)", spare);
	if (has_all_families)
		prose_append(text, KUBE_PROBLEM_BYTES, ", or the annotation %s: %s", annotation, spare);
}

void kube_pool_advise(const struct kube_draft *d, const char *failed)
{
	const char *spare = is_one_family_enough(d, failed) ? nullptr : find_spare_pool(d, failed);
	for (uint32_t i = 0; spare != nullptr && i < d->n_members; i++) {
		struct kube_member *m = d->members[i];
		char remedy[KUBE_PROBLEM_BYTES] = "";
		word_remedy(d, m->service, spare, remedy);
		if (remedy[0] != '\0' && !awaits_namespace(d->group, m->service))
			kube_problems_add(&m->outcome.advice, "NoAddress", "pool %s has room: %s", spare, remedy);
	}
}
