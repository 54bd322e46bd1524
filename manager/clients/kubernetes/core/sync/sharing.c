// Names the group of a Service whose key only permits sharing, as the annotations of MetalLB and kube-vip do.
//
// Such a key has a group for each address. A Service that needs no particular address joins any group with room for it.
#include "manager/clients/kubernetes/core/sync/claims.h"

// NULL: none.
static const struct ip_addr *requested_addr(const struct kube_service *service, enum kube_family f)
{
	const struct kube_options *o = &service->options;
	return o->is_unclear[KUBE_OPTION_ADDRESSES] || ip_addr_is_unspecified(&o->addresses[f]) ? nullptr
	                                                                                        : &o->addresses[f];
}

// The requested address, or the present one unless the Service asks for another pool that exists. NULL: any will do.
static const struct ip_addr *needed_addr(const struct kube_sync *s, const struct kube_service *service)
{
	const struct kube_group all = sync_pools(s);
	const struct pool *pool = kube_pool_lookup(&all, service->options.pool);
	for (enum kube_family f = 0; f < KUBE_FAMILIES; f++) {
		const struct ip_addr *addr = kube_service_has_family(service, f) ? sync_status_addr(service, f) : nullptr;
		if (requested_addr(service, f) != nullptr)
			return requested_addr(service, f);
		if (addr != nullptr && (pool == nullptr || pool_has_addr(pool, addr)))
			return addr;
	}
	return nullptr;
}

static const char *needed_pool(const struct kube_sync *s, const struct kube_service *service)
{
	const struct kube_group all = sync_pools(s);
	const struct ip_addr *addr = needed_addr(s, service);
	if (addr != nullptr) {
		const struct pool *pool = kube_pool_of_addr(&all, addr);
		return pool != nullptr ? pool->name : "";
	}
	const char *pool = service->options.pool;
	return pool[0] != '\0' ? pool : kube_pool_default(&all, service, service->families[0]);
}

// For a Service that needs no particular address. The member may have spilled over, and not have its status yet.
static bool accepts_pool_of(const struct kube_sync *s, const struct kube_service *service,
                            const struct sync_entry *member)
{
	const struct kube_group all = sync_pools(s);
	const struct vip_config *vip = member->group->slots[member->service->families[0]].vip;
	const bool takes_any = needed_addr(s, member->service) == nullptr && member->service->options.pool[0] == '\0';
	const char *pool = takes_any && vip != nullptr ? vip->pool : needed_pool(s, member->service);
	if (strcmp(needed_pool(s, service), pool) == 0)
		return true;
	return service->options.pool[0] == '\0' && kube_pool_is_automatic_for(&all, pool, service);
}

static bool have_common_port(const struct kube_service *a, const struct kube_service *b)
{
	for (uint32_t i = 0; i < a->n_ports; i++)
		if (kube_service_has_port(b, &a->ports[i]))
			return true;
	return false;
}

// Would the member keep its group away from this address?
static bool stays_elsewhere(const struct sync_entry *member, const struct ip_addr *addr)
{
	const struct ip_addr *requested = requested_addr(member->service, kube_family_of(addr));
	const struct vip_config *vip = member->group->slots[kube_family_of(addr)].vip;
	if (requested != nullptr)
		return !ip_addr_equal(requested, addr);
	return vip != nullptr && !ip_addr_equal(&vip->vip, addr) && sync_service_claims(member->service, &vip->vip);
}

static bool can_join(const struct kube_sync *s, const struct sync_entry *e, const struct sync_group *g,
                     const char *prefix)
{
	const struct ip_addr *addr = needed_addr(s, e->service);
	if (g == nullptr || strncmp(g->name, prefix, strlen(prefix)) != 0)
		return false;
	for (struct sync_link *l = g->members.first; l != nullptr; l = l->next) {
		const struct sync_entry *member = sync_member(l);
		if (member == e || !member->is_wanted)
			continue;
		if (addr != nullptr && stays_elsewhere(member, addr))
			return false;
		if (addr == nullptr &&
		    (have_common_port(e->service, member->service) || !accepts_pool_of(s, e->service, member)))
			return false;
	}
	return true;
}

// The group of a dual-stack Service is named after its IPv4 address, so only its claim leads to it before it has VIPs.
static const struct sync_group *find_by_addr(const struct kube_sync *s, const struct sync_entry *e,
                                             const struct ip_addr *addr, const char *prefix)
{
	if (can_join(s, e, sync_holder(s, addr), prefix))
		return sync_holder(s, addr);
	struct object_walk walk = object_index_at(&s->claims, addr);
	for (const struct sync_entry *other; !ip_addr_is_v4(addr) && (other = sync_next_claimant(&walk)) != nullptr;)
		if (other != e && other->service->n_families == KUBE_FAMILIES && can_join(s, e, other->group, prefix))
			return other->group;
	return nullptr;
}

static const struct sync_group *find_with_room(const struct kube_sync *s, const struct sync_entry *e,
                                               const char *prefix)
{
	if (can_join(s, e, e->group, prefix) && sync_group_has_vip(e->group))
		return e->group;
	for (uint32_t i = sync_group_seek(s, prefix); i < s->groups.n; i++) {
		const struct sync_group *g = paged_array_at(&s->groups, i);
		if (strncmp(g->name, prefix, strlen(prefix)) != 0)
			break;
		if (sync_group_is_wanted(g) && can_join(s, e, g, prefix))
			return g;
	}
	return nullptr;
}

void sync_sharing_name(const struct kube_sync *s, const struct sync_entry *e, char ret_name[VIP_NAME_BYTES])
{
	char prefix[VIP_NAME_BYTES];
	char text[IP_ADDR_TEXT_BYTES] = "any";
	kube_vip_name(s->config.mapping->cluster, e->service, prefix);
	const struct ip_addr *addr = needed_addr(s, e->service);
	const struct sync_group *g = addr != nullptr ? find_by_addr(s, e, addr, prefix) : find_with_room(s, e, prefix);
	if (g != nullptr) {
		memcpy(ret_name, g->name, VIP_NAME_BYTES);
		return;
	}
	if (addr != nullptr)
		ip_addr_format(addr, text);
	for (char *colon; (colon = strchr(text, ':')) != nullptr;)
		*colon = '-';
	text_format(ret_name, VIP_NAME_BYTES, "%s%s", prefix, text);
	for (uint32_t n = 2; (g = sync_group_lookup(s, ret_name)) != nullptr && !can_join(s, e, g, prefix); n++)
		text_format(ret_name, VIP_NAME_BYTES, "%s%s_%u", prefix, text, n);
}
