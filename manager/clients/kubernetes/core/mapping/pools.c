// Looks up a group's pools and their properties.
#include "manager/clients/kubernetes/core/mapping/draft.h"
#include "manager/clients/kubernetes/core/mapping/mapping.h"

uint32_t kube_pool_index(const struct kube_group *g, const char *name)
{
	for (uint32_t i = 0; i < g->n_pools; i++)
		if (strcmp(g->pools[i]->name, name) == 0)
			return i;
	return UINT32_MAX;
}

const struct pool *kube_pool_lookup(const struct kube_group *g, const char *name)
{
	const uint32_t i = kube_pool_index(g, name);
	return i < g->n_pools ? g->pools[i] : nullptr;
}

const struct pool *kube_pool_of_addr(const struct kube_group *g, const struct ip_addr *addr)
{
	for (uint32_t i = 0; i < g->n_pools; i++)
		if (pool_has_addr(g->pools[i], addr))
			return g->pools[i];
	return nullptr;
}

static bool has_family(const struct pool *pool, enum kube_family family)
{
	for (uint32_t i = 0; i < pool->n_ranges; i++)
		if (kube_family_of(&pool->ranges[i].first) == family)
			return true;
	return false;
}

bool kube_pool_lacks_family(const struct kube_group *g, const char *name, enum kube_family family)
{
	const struct pool *pool = kube_pool_lookup(g, name);
	return pool != nullptr && !has_family(pool, family);
}

bool kube_pool_has_room(const struct pool *pool, enum kube_family family)
{
	const struct pool_usage *u = &pool->usage[family];
	return u->n_addrs > 0 ? u->n_free + u->n_resting > 0 : has_family(pool, family);
}

bool kube_pool_admits(const struct kube_group *g, const char *pool, const struct kube_service *s)
{
	return kube_pool_policy_admits(&g->config->pools, kube_pool_policy_of(&g->config->pools, pool), s);
}
