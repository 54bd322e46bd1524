#include "manager/clients/kubernetes/core/sync/claims.h"

#include "common/model/objects/transaction.h"

const struct ip_addr *sync_status_addr(const struct kube_service *service, enum kube_family f)
{
	for (uint32_t i = 0; i < service->n_ingress; i++) {
		const struct ip_addr *addr = &service->ingress[i].addr;
		if (kube_family_of(addr) == f && ip_addr_is_usable(addr))
			return addr;
	}
	return nullptr;
}

struct sync_group *sync_holder(const struct kube_sync *s, const struct ip_addr *addr)
{
	return addr != nullptr ? (struct sync_group *)(uintptr_t)object_index_lookup(&s->holders, addr) : nullptr;
}

struct sync_entry *sync_next_claimant(struct object_walk *walk)
{
	return (struct sync_entry *)(uintptr_t)object_walk_next(walk);
}

bool sync_service_has_family(const struct kube_service *service, enum kube_family f)
{
	return service->is_unreadable || service->families[0] == f || service->n_families == KUBE_FAMILIES;
}

bool sync_service_claims(const struct kube_service *service, const struct ip_addr *addr)
{
	const struct ip_addr *claimed = sync_status_addr(service, kube_family_of(addr));
	return claimed != nullptr && ip_addr_equal(claimed, addr);
}

bool sync_is_foreign(const struct kube_sync *s, const struct sync_group *g, enum kube_family f)
{
	const struct vip_config *vip = g->slots[f].vip;
	if (vip == nullptr)
		return false;
	if (strcmp(vip->owner, s->config.mapping->owner) != 0)
		return true;
	for (uint32_t i = 0; i < vip->n_labels; i++)
		if (strcmp(vip->labels[i].key, KUBE_UID_LABEL) == 0)
			return !s->config.is_rebuilt && strcmp(vip->labels[i].value, s->config.mapping->cluster_uid) != 0;
	// Without the label, only a Service of that name shows that the VIP is ours.
	return g->members.n == 0;
}

bool sync_is_published(const struct sync_group *g, enum kube_family f)
{
	const struct vip_config *vip = g->slots[f].vip;
	for (struct sync_link *l = g->members.first; vip != nullptr && l != nullptr; l = l->next) {
		const struct sync_entry *e = sync_member(l);
		if (e->is_wanted && sync_service_has_family(e->service, f) &&
		    (sync_service_claims(e->service, &vip->vip) || ip_addr_equal(&e->unconfirmed[f], &vip->vip)))
			return true;
	}
	return false;
}

struct kube_group sync_pools(const struct kube_sync *s)
{
	return (struct kube_group){ .config = s->config.mapping,
		                        .pools = (const struct pool *const *)s->pools,
		                        .n_pools = s->n_pools,
		                        .awaits_finalize = s->awaits_finalize,
		                        .lacks_affinity_timeouts = s->lacks_affinity_timeouts };
}

bool sync_is_related(const struct kube_sync *s, const struct sync_group *g, const struct kube_service *service)
{
	char prefix[VIP_NAME_BYTES];
	if (service->has_finalizer && strstr(g->name, "/_") != nullptr) // Services of any namespace may share
		return true;
	text_format(prefix, sizeof prefix, "%s/%s/", s->config.mapping->cluster, service->meta.namespace);
	const size_t n = strlen(prefix);
	return strncmp(g->name, prefix, n) == 0 && (g->name[n] == '_' || strcmp(g->name + n, service->meta.name) == 0);
}

bool sync_is_guest(const struct kube_sync *s, const struct sync_group *g, const struct sync_entry *e,
                   enum kube_family f)
{
	const struct vip_config *vip = g->slots[f].vip;
	return vip != nullptr && e->is_wanted && e->group != g && sync_service_has_family(e->service, f) &&
	       sync_service_claims(e->service, &vip->vip) && sync_is_related(s, g, e->service);
}

// Not if the Service is leaving, or has a VIP by now: then its status is only out of date.
static bool counts_on_claim(const struct sync_entry *e, enum kube_family f)
{
	return e->group == nullptr ||
	       (e->is_wanted && sync_service_has_family(e->service, f) && e->group->slots[f].vip == nullptr);
}

// A request that the Service may not make keeps nobody else from the address.
static bool has_valid_request(const struct kube_sync *s, const struct sync_entry *e, enum kube_family f)
{
	const struct kube_group all = sync_pools(s);
	const struct ip_addr *addr = &e->service->options.addresses[f];
	if (!e->is_wanted || ip_addr_is_unspecified(addr))
		return false;
	const struct pool *pool = kube_pool_of_addr(&all, addr);
	return pool == nullptr || kube_pool_admits(&all, pool->name, e->service);
}

struct sync_claimants sync_claimants_of(const struct kube_sync *s, const struct sync_group *g,
                                        const struct ip_addr *addr)
{
	const enum kube_family f = kube_family_of(addr);
	struct sync_claimants c = {};
	struct object_walk walk = object_index_at(&s->claims, addr);
	for (const struct sync_entry *e; (e = sync_next_claimant(&walk)) != nullptr;) {
		const bool is_guest = sync_is_guest(s, g, e, f);
		c.has_wanted |= e->is_wanted && sync_service_has_family(e->service, f);
		c.has_guest |= is_guest;
		c.has_rival |= e->group != g && !is_guest && counts_on_claim(e, f);
		c.has_foreign_rival |= e->group == nullptr;
	}
	walk = object_index_at(&s->requests, addr);
	for (const struct sync_entry *e; (e = sync_next_claimant(&walk)) != nullptr;) {
		if (!has_valid_request(s, e, f))
			continue;
		c.is_requested_here |= e->group == g;
		c.is_requested_elsewhere |= e->group != g;
		c.is_confirmed_elsewhere |= e->group != g && sync_service_claims(e->service, addr);
	}
	return c;
}

static void reserve(struct kube_sync *s, struct kube_sync_request *r, const struct ip_addr *addr)
{
	const struct kube_group all = sync_pools(s);
	if (addr == nullptr || sync_holder(s, addr) != nullptr || kube_pool_of_addr(&all, addr) == nullptr)
		return;
	if (r->reserved == nullptr)
		r->reserved = memory_array(COMMAND_RESERVED_MAX, sizeof *r->reserved);
	if (sync_has_memory(s, r->reserved != nullptr) && r->n_reserved < COMMAND_RESERVED_MAX)
		r->reserved[r->n_reserved++] = *addr;
}

void sync_list_reserved(struct kube_sync *s, struct kube_sync_request *r)
{
	for (uint32_t i = 0; i < s->entries.n; i++) {
		const struct sync_entry *e = paged_array_at(&s->entries, i);
		for (enum kube_family f = 0; e->service != nullptr && f < KUBE_FAMILIES; f++) {
			if (counts_on_claim(e, f))
				reserve(s, r, sync_status_addr(e->service, f));
			if (has_valid_request(s, e, f))
				reserve(s, r, &e->service->options.addresses[f]);
		}
	}
}

bool sync_may_reclaim(const struct kube_sync *s, const struct sync_group *g, enum kube_family f)
{
	const struct vip_config *vip = g->slots[f].vip;
	return vip == nullptr || (!sync_is_published(g, f) && !sync_claimants_of(s, g, &vip->vip).has_guest);
}

bool sync_is_contested(const struct kube_sync *s, const struct sync_group *g, enum kube_family f)
{
	struct object_walk walk = object_index_at(&s->claims, &g->slots[f].vip->vip);
	for (const struct sync_entry *e; (e = sync_next_claimant(&walk)) != nullptr;)
		if (e->group != g &&
		    (!sync_is_guest(s, g, e, f) || (!sync_is_published(g, f) && sync_may_reclaim(s, e->group, f))))
			return true;
	return false;
}
