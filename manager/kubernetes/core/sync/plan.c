#include "manager/kubernetes/core/sync/plan.h"

// What the functions below work on: one family of a group.
struct planner {
	struct kube_sync *sync;
	const struct sync_group *group;
	const struct sync_plan *plan;
	enum kube_family family;
	const struct sync_slot *slot;
	struct sync_change *change;
};

// ---- mapping ----

// A guest's requests are for its new VIP, so its copy makes none, and it yields to all members.
static struct kube_service copy_guest(const struct kube_sync *s, const struct sync_group *g, const struct sync_entry *e)
{
	struct kube_service guest = *e->service;
	guest.created_ms = UINT64_MAX;
	guest.options.pool[0] = '\0';
	memset(guest.options.addresses, 0, sizeof guest.options.addresses);
	guest.n_families = 0;
	for (enum kube_family f = 0; f < KUBE_FAMILIES; f++)
		if (sync_is_guest(s, g, e, f))
			guest.families[guest.n_families++] = f;
	return guest;
}

// Without a plan, it only counts them.
static uint32_t collect_guests(const struct kube_sync *s, const struct sync_group *g, struct sync_plan *p)
{
	uint32_t n = 0;
	for (enum kube_family f = 0; f < KUBE_FAMILIES; f++) {
		if (g->slots[f].vip == NULL)
			continue;
		struct object_walk walk = object_index_at(&s->claims, &g->slots[f].vip->vip);
		for (const struct sync_entry *e; (e = sync_next_claimant(&walk)) != NULL;) {
			if (!sync_is_guest(s, g, e, f) || (f == KUBE_IPV6 && sync_is_guest(s, g, e, KUBE_IPV4)))
				continue;
			if (p != NULL) {
				p->guests[n] = copy_guest(s, g, e);
				p->members[p->n_wanted + n] =
					(struct kube_member){ .service = &p->guests[n], .slices = e->slices, .n_slices = e->n_slices };
			}
			n++;
		}
	}
	return n;
}

static bool collect_members(struct kube_sync *s, const struct sync_group *g, struct sync_plan *p)
{
	p->n_guests = collect_guests(s, g, NULL);
	p->guests = memory_array(p->n_guests, sizeof *p->guests);
	p->members = memory_array(g->members.n + p->n_guests, sizeof *p->members);
	if (!sync_has_memory(s, p->guests != NULL && p->members != NULL))
		return false;
	for (struct sync_link *l = g->members.first; l != NULL; l = l->next) {
		const struct sync_entry *e = sync_member(l);
		if (e->is_wanted)
			p->members[p->n_wanted++] =
				(struct kube_member){ .service = e->service, .slices = e->slices, .n_slices = e->n_slices };
	}
	if (p->n_guests > 0)
		collect_guests(s, g, p);
	return true;
}

static struct kube_group describe(const struct kube_sync *s, const struct sync_group *g, struct kube_member *members,
                                  uint32_t n)
{
	struct kube_group in = { .config = s->config.mapping,
		                     .nodes = s->nodes,
		                     .pools = (const struct pool *const *)s->pools,
		                     .n_pools = s->n_pools,
		                     .name = g->name,
		                     .members = members,
		                     .n_members = n };
	for (enum kube_family f = 0; f < KUBE_FAMILIES; f++)
		in.present[f] = sync_is_foreign(s, g, f) ? NULL : g->slots[f].vip;
	return in;
}

// ---- attempts ----

// Makes the document the change, unless the managers have just refused it. Then it returns their refusal.
static const struct sync_refusal *propose(const struct planner *p, enum sync_attempt attempt,
                                          const struct vip_config *vip)
{
	const struct sync_refusal *refusal = p->slot->refusals[attempt];
	if (refusal != NULL && !refusal->is_due && vip_config_equal(refusal->vip, vip))
		return refusal;
	if (p->change->vip == NULL) {
		p->change->attempt = attempt;
		p->change->vip = vip_config_clone(vip);
		sync_has_memory(p->sync, p->change->vip != NULL);
	}
	return NULL;
}

// The address in the status of the oldest member, unless another group has a better right to it.
static const struct ip_addr *find_claim(const struct planner *p)
{
	const struct kube_service *oldest = NULL;
	for (const struct kube_member *m = p->plan->members; m < p->plan->members + p->plan->n_wanted; m++) {
		const struct ip_addr *addr = sync_status_addr(m->service, p->family);
		const struct sync_group *holder = sync_holder(p->sync, addr);
		if (addr == NULL || !m->outcome.has_family[p->family] ||
		    (holder != NULL && (sync_is_published(holder, p->family) || sync_is_foreign(p->sync, holder, p->family))))
			continue;
		if (oldest == NULL || m->service->created_ms < oldest->created_ms)
			oldest = m->service;
	}
	return oldest != NULL ? sync_status_addr(oldest, p->family) : NULL;
}

static const struct pool *find_pool(const struct kube_sync *s, const struct ip_addr *addr)
{
	for (uint32_t i = 0; i < s->n_pools; i++)
		if (pool_has_addr(s->pools[i], addr))
			return s->pools[i];
	return NULL;
}

// A refusal may have nothing to do with the address. But a VIP forgets its refusals when it gets another one, so this is tried once more, with a
// document that the managers have just accepted, before the status changes.
static void plan_keep(const struct planner *p, const struct vip_config *wanted)
{
	const struct ip_addr *addr = find_claim(p);
	if (addr == NULL)
		return;
	struct sync_group *donor = sync_holder(p->sync, addr);
	const struct pool *pool = find_pool(p->sync, addr);
	struct vip_config assumed = *wanted;
	assumed.vip = *addr;
	if (pool != NULL)
		memcpy(assumed.pool, pool->name, sizeof assumed.pool);
	struct kube_member *members = memory_copy(p->plan->members, p->plan->n_wanted * sizeof *members);
	struct kube_group in = describe(p->sync, p->group, members, p->plan->n_wanted);
	in.present[p->family] = donor != NULL ? donor->slots[p->family].vip : &assumed;
	struct kube_mapped mapped[KUBE_FAMILIES];
	if (sync_has_memory(p->sync, members != NULL && kube_map(&in, mapped) == 0)) {
		const struct kube_mapped *m = &mapped[p->family];
		const bool has_left_on_request = m->moved != NULL && p->slot->vip != NULL;
		if (m->vip != NULL && !has_left_on_request && propose(p, ATTEMPT_KEEP, m->vip) == NULL)
			p->change->donor = donor;
		kube_mapped_fini(mapped);
	}
	memory_free(members);
}

// Gives the present document the DIPs of the wanted one.
static void plan_backends(const struct planner *p, const struct vip_config *wanted)
{
	struct vip_config *vip = kube_vip_fallback(p->slot->vip, wanted);
	if (sync_has_memory(p->sync, vip != NULL) && !vip_config_equal(vip, p->slot->vip))
		p->change->stuck = propose(p, ATTEMPT_BACKENDS, vip);
	vip_config_destroy(vip);
}

// A creation or a move. A pool gives a name its last address again.
static void plan_place(const struct planner *p, enum sync_attempt attempt, const struct vip_config *vip)
{
	const bool is_unplaced = vip_is_unplaced(vip);
	const struct ip_addr *addr = is_unplaced ? &p->slot->last_addr : &vip->vip;
	const struct sync_claimants claimants = sync_claimants_of(p->sync, p->group, addr);
	const struct sync_group *holder = sync_holder(p->sync, addr);
	const struct pool *pool = find_pool(p->sync, addr);
	const bool would_return = pool != NULL ? strcmp(pool->name, vip->pool) == 0 : p->sync->n_pools == 0;
	if (is_unplaced ? claimants.has_stranger && would_return
	                : claimants.has_rival || (holder != NULL && holder != p->group))
		p->change->taken = *addr;
	else
		p->change->refusal = propose(p, attempt, vip);
}

static void plan_update(const struct planner *p, const struct kube_mapped *m)
{
	p->change->is_applied = vip_config_equal(m->vip, p->slot->vip);
	if (p->change->is_applied) {
		if (m->moved != NULL)
			plan_place(p, ATTEMPT_MOVE, m->moved);
		return;
	}
	if (p->slot->refusals[ATTEMPT_PUT] != NULL)
		plan_backends(p, m->vip);
	p->change->refusal = propose(p, ATTEMPT_PUT, m->vip);
}

// A VIP without Services stays while another Service claims its address, and may rename it.
static void plan_family(const struct planner *p, const struct kube_mapped *m)
{
	const struct vip_config *present = p->slot->vip;
	const struct sync_claimants claimants =
		present != NULL ? sync_claimants_of(p->sync, p->group, &present->vip) : (struct sync_claimants){ 0 };
	if (m->vip != NULL && sync_may_reclaim(p->sync, p->group, p->family))
		plan_keep(p, m->vip);
	if (present == NULL) {
		if (m->vip != NULL)
			plan_place(p, ATTEMPT_PUT, m->vip);
	} else if (!claimants.has_wanted && !sync_is_published(p->group, p->family) &&
	           (m->vip == NULL || claimants.has_stranger)) {
		p->change->refusal = p->change->stuck = propose(p, ATTEMPT_DELETE, present);
	} else if (m->vip != NULL) {
		plan_update(p, m);
	}
}

bool sync_plan_init(struct sync_plan *p, struct kube_sync *s, const struct sync_group *g)
{
	*p = (struct sync_plan){ 0 };
	s->counters.reconciles++;
	struct kube_mapped mapped[KUBE_FAMILIES] = { 0 };
	if (collect_members(s, g, p) && p->n_wanted + p->n_guests > 0) {
		const struct kube_group in = describe(s, g, p->members, p->n_wanted + p->n_guests);
		sync_has_memory(s, kube_map(&in, mapped) == 0);
	}
	for (enum kube_family f = 0; !s->is_broken && f < KUBE_FAMILIES; f++)
		if (!sync_is_foreign(s, g, f))
			plan_family(&(struct planner){ s, g, p, f, &g->slots[f], &p->changes[f] }, &mapped[f]);
	kube_mapped_fini(mapped);
	if (s->is_broken)
		sync_plan_fini(p);
	return !s->is_broken;
}

void sync_plan_fini(struct sync_plan *p)
{
	for (enum kube_family f = 0; f < KUBE_FAMILIES; f++)
		vip_config_destroy(p->changes[f].vip);
	memory_free(p->members);
	memory_free(p->guests);
}
