// Decides a VIP's address and pool. Only a clear request of its oldest Service moves a VIP.
#include "manager/kubernetes/core/mapping/draft.h"

bool kube_address_is_unclear(const struct kube_service *s)
{
	const bool *is_unclear = s->options.is_unclear;
	return is_unclear[KUBE_OPTION_POOL] || is_unclear[KUBE_OPTION_ADDRESSES] || is_unclear[KUBE_OPTION_SHARE];
}

static struct kube_place request_of(const struct kube_draft *d, const struct kube_member *m)
{
	const struct kube_options *o = &m->service->options;
	if (kube_address_is_unclear(m->service))
		return (struct kube_place){ .pool = "" };
	return (struct kube_place){ o->addresses[d->family], o->pool };
}

static bool fulfils(const struct kube_place *place, struct kube_place request)
{
	if (!ip_addr_is_unspecified(&request.addr))
		return ip_addr_equal(&place->addr, &request.addr);
	return request.pool[0] == '\0' || strcmp(place->pool, request.pool) == 0;
}

static const char *default_pool(const struct kube_group *g, const struct ip_addr *addr)
{
	if (ip_addr_is_unspecified(addr) || g->n_pools == 0)
		return g->config->pool[0] != '\0' ? g->config->pool : POOL_DEFAULT;
	for (uint32_t i = 0; i < g->n_pools; i++)
		if (pool_has_addr(g->pools[i], addr))
			return g->pools[i]->name;
	return ""; // the tenant's grant may cover it
}

static const struct kube_member *find_decider(const struct kube_draft *d)
{
	const struct kube_place anywhere = { .pool = "" };
	for (uint32_t i = 0; d->present == NULL && i < d->n_members; i++)
		if (!fulfils(&anywhere, request_of(d, d->members[i])))
			return d->members[i];
	return d->members[0];
}

bool kube_address_choose(const struct kube_draft *d, struct kube_place *ret_place)
{
	const struct kube_member *decider = find_decider(d);
	const struct kube_place wanted = request_of(d, decider);
	if (d->present != NULL)
		*ret_place = (struct kube_place){ d->present->vip, d->present->pool };
	const bool is_new = d->present == NULL || !fulfils(ret_place, wanted);
	if (is_new)
		*ret_place = (struct kube_place){ wanted.addr,
			                              wanted.pool[0] != '\0' ? wanted.pool : default_pool(d->group, &wanted.addr) };
	for (uint32_t i = 0; i < d->n_members; i++) {
		const struct kube_place request = request_of(d, d->members[i]);
		if (!fulfils(ret_place, request))
			kube_draft_report_clash(d->members[i], decider,
			                        ip_addr_is_unspecified(&request.addr) ? KUBE_OPTION_POOL : KUBE_OPTION_ADDRESSES);
	}
	return is_new;
}

bool kube_address_pool_lacks_family(const struct kube_draft *d, const char *pool)
{
	for (uint32_t i = 0; i < d->group->n_pools; i++) {
		const struct pool *p = d->group->pools[i];
		if (strcmp(p->name, pool) != 0)
			continue;
		for (uint32_t k = 0; k < p->n_ranges; k++)
			if (kube_family_of(&p->ranges[k].first) == d->family)
				return false;
		return true;
	}
	return false;
}
