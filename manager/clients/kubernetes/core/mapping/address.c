// Decides a VIP's address and pool, and who may use it. A VIP moves only if all its Services clearly request that.
#include "manager/clients/kubernetes/core/mapping/draft.h"
#include "manager/clients/kubernetes/core/mapping/mapping.h"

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

static struct kube_place place_for(const struct kube_draft *d, const struct kube_member *m)
{
	struct kube_place place = request_of(d, m);
	if (place.pool[0] != '\0' || ip_addr_is_unspecified(&place.addr))
		return place;
	const struct pool *pool = kube_pool_of_addr(d->group, &place.addr);
	if (d->group->n_pools == 0)
		place.pool = kube_pool_default(d->group, m->service, d->family);
	else if (pool != nullptr) // otherwise the tenant's grant may cover it
		place.pool = pool->name;
	return place;
}

// 2 for an address, 1 for a pool, and 0 for no request.
static int precision_of(struct kube_place request)
{
	return ip_addr_is_unspecified(&request.addr) ? request.pool[0] != '\0' : 2;
}

// The oldest member, unless a younger one narrows its request. Members that only join have no say over the holders.
static const struct kube_member *find_decider(const struct kube_draft *d)
{
	const struct kube_member *decider = d->members[0];
	for (uint32_t i = 1; i < d->n_members; i++) {
		const struct kube_member *m = d->members[i];
		const struct kube_place place = place_for(d, m);
		const struct kube_place so_far = request_of(d, decider);
		const bool narrows = precision_of(request_of(d, m)) > precision_of(so_far) && fulfils(&place, so_far);
		if (kube_draft_holds(d, m) == kube_draft_holds(d, decider) ? narrows : kube_draft_holds(d, m))
			decider = m;
	}
	return decider;
}

// A holder that has not asked to go there, or any member whose request the move would undo. So no move is ever reversed.
static const struct kube_member *find_blocker(const struct kube_draft *d, const struct kube_place *present,
                                              const struct kube_place *target)
{
	for (uint32_t i = 0; d->present != nullptr && i < d->n_members; i++) {
		const struct kube_place request = request_of(d, d->members[i]);
		const bool is_content = fulfils(present, request);
		const bool objects = !fulfils(target, request);
		if (kube_draft_holds(d, d->members[i]) ? is_content || objects : is_content && objects)
			return d->members[i];
	}
	return nullptr;
}

static void report_blocked(const struct kube_draft *d, struct kube_member *m, const struct kube_place *present)
{
	const struct kube_place target = place_for(d, m);
	const struct kube_member *blocker = find_blocker(d, present, &target);
	const bool wants_addr = !ip_addr_is_unspecified(&target.addr);
	if (blocker == nullptr)
		kube_draft_report_clash(m, find_decider(d), wants_addr ? KUBE_OPTION_ADDRESSES : KUBE_OPTION_POOL);
	else
		kube_problems_add(&m->outcome.problems, "SharingConflict",
		                  "the requested %s has no effect until the Service %s/%s, which shares the address, "
		                  "requests it too",
		                  wants_addr ? "address" : "pool", blocker->service->meta.namespace,
		                  blocker->service->meta.name);
}

bool kube_address_choose(const struct kube_draft *d, struct kube_place *ret_place)
{
	const struct kube_member *decider = find_decider(d);
	struct kube_place target = place_for(d, decider);
	if (d->present == nullptr && precision_of(target) == 0)
		target.pool = kube_pool_choose(d, decider);
	const struct kube_place present =
		d->present != nullptr ? (struct kube_place){ d->present->vip, d->present->pool } : target;
	const bool is_new = d->present == nullptr ||
	                    (!fulfils(&present, request_of(d, decider)) && find_blocker(d, &present, &target) == nullptr);
	*ret_place = is_new ? target : present;
	for (uint32_t i = 0; i < d->n_members; i++)
		if (!fulfils(ret_place, request_of(d, d->members[i])))
			report_blocked(d, d->members[i], &present);
	return is_new;
}

// ---- namespaces ----

bool kube_address_check_pool(const struct kube_draft *d, struct kube_member *m, const char *pool)
{
	const char *namespace = m->service->meta.namespace;
	if (m->is_guest || kube_pool_admits(d->group, pool, m->service))
		return true;
	const struct kube_pool_policy *policy = kube_pool_policy_of(&d->group->config->pools, pool);
	const bool has_namespace = kube_pool_policy_has_namespace(&d->group->config->pools, policy, m->service);
	if (has_namespace || policy->namespace_selectors.n > 0) {
		kube_problems_add(
			&m->outcome.problems, "PoolNotAllowed",
			"the labels of the %s match no selector of pool %s; change them, or choose another pool with %s",
			has_namespace ? "Service" : "namespace", pool, kube_option_name(KUBE_OPTION_POOL));
		return false;
	}
	kube_problems_add(&m->outcome.problems, "PoolNotAllowed",
	                  "the namespace %s may not use pool %s; choose another with %s, or add the namespace to the "
	                  "controller's pool_namespaces",
	                  namespace, pool, kube_option_name(KUBE_OPTION_POOL));
	return false;
}

// A holder stays while nobody in the key's namespace clearly refuses it, so that a deletion there does not move it.
static bool has_consent(const struct kube_draft *d, const struct kube_member *m, const char *home)
{
	bool is_refused = false;
	for (const struct kube_member *host = d->group->members; host < d->group->members + d->group->n_members; host++) {
		const struct kube_options *o = &host->service->options;
		if (host->is_guest || strcmp(host->service->meta.namespace, home) != 0)
			continue;
		if (kube_patterns_match(o->share_with, m->service->meta.namespace))
			return true;
		is_refused |= !o->is_unclear[KUBE_OPTION_SHARE_WITH];
	}
	return !is_refused && (m->is_guest || kube_draft_holds(d, m));
}

bool kube_address_admits(const struct kube_draft *d, struct kube_member *m)
{
	char home[NAME_BYTES];
	const char *namespace = m->service->meta.namespace;
	if (kube_draft_home(d, home) && strcmp(home, namespace) != 0 && !has_consent(d, m, home)) {
		kube_problems_add(&m->outcome.problems, "SharingConflict",
		                  "no Service of the namespace %s that has this key lists %s in %s", home, namespace,
		                  kube_option_name(KUBE_OPTION_SHARE_WITH));
		return false;
	}
	return d->present == nullptr || kube_draft_holds(d, m) || kube_address_check_pool(d, m, d->present->pool);
}
