#include "manager/clients/kubernetes/core/objects/pool_policy.h"

void kube_pool_policies_fini(struct kube_pool_policies *all)
{
	for (uint32_t i = 0; i < all->n; i++) {
		kube_selectors_fini(&all->items[i].namespace_selectors);
		kube_selectors_fini(&all->items[i].service_selectors);
	}
	memset(all, 0, sizeof *all);
}

bool kube_pool_policies_need_namespaces(const struct kube_pool_policies *all)
{
	for (uint32_t i = 0; i < all->n; i++)
		if (all->items[i].namespace_selectors.n > 0)
			return true;
	return false;
}

const struct kube_pool_policy *kube_pool_policy_of(const struct kube_pool_policies *all, const char *pool)
{
	static const struct kube_pool_policy none;
	for (uint32_t i = 0; i < all->n; i++)
		if (strcmp(all->items[i].pool, pool) == 0)
			return &all->items[i];
	return &none;
}

bool kube_pool_policy_is_limited(const struct kube_pool_policy *p)
{
	return p->n_patterns + p->namespace_selectors.n + p->service_selectors.n > 0;
}

bool kube_pool_policy_has_namespace(const struct kube_pool_policies *all, const struct kube_pool_policy *p,
                                    const struct kube_service *s)
{
	for (uint32_t i = 0; i < p->n_patterns; i++)
		if (kube_pattern_matches(all->patterns[p->first_pattern + i], s->meta.namespace))
			return true;
	if (p->namespace_selectors.n == 0)
		return p->n_patterns == 0;
	return s->namespace != nullptr && kube_selectors_match(&p->namespace_selectors, &s->namespace->labels);
}

bool kube_pool_policy_admits(const struct kube_pool_policies *all, const struct kube_pool_policy *p,
                             const struct kube_service *s)
{
	return kube_pool_policy_has_namespace(all, p, s) && kube_selectors_match(&p->service_selectors, &s->labels);
}
