#include "manager/clients/kubernetes/core/sync/plan.h"

#include "common/base/scope.h"

// The functions below plan one address family of a group.
struct planner {
	struct kube_sync *sync;
	const struct sync_group *group;
	const struct sync_plan *plan;
	enum kube_family family;
	const struct sync_slot *slot;
	struct sync_change *change;
};

// ---- mapping ----

// Copies a guest's Service without its requests for a pool or address, since those are meant for its new VIP. The copy
// counts as the youngest Service, so that it yields to all members.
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

static struct kube_member member_of(const struct kube_sync *s, const struct sync_entry *e)
{
	struct kube_member m = {
		.service = e->service, .slices = e->slices, .n_slices = e->n_slices, .port_edit = e->port_edit
	};
	m.awaits_proxy =
		s->config.proxy_delay_us != 0 && (e->service->n_ingress == 0 || sync_timer_is_running(&e->proxy_delay));
	for (enum kube_family f = 0; f < KUBE_FAMILIES; f++) {
		const struct ip_addr *addr = sync_status_addr(e->service, f);
		m.addrs[f] = addr != nullptr && ip_addr_is_unspecified(&e->unconfirmed[f]) ? *addr : e->unconfirmed[f];
	}
	return m;
}

// Adds the guests to the plan, and returns their number. If `p` is NULL, it only counts them.
static uint32_t collect_guests(const struct kube_sync *s, const struct sync_group *g, struct sync_plan *p)
{
	uint32_t n = 0;
	for (enum kube_family f = 0; f < KUBE_FAMILIES; f++) {
		if (g->slots[f].vip == nullptr)
			continue;
		struct object_walk walk = object_index_at(&s->claims, &g->slots[f].vip->vip);
		for (const struct sync_entry *e; (e = sync_next_claimant(&walk)) != nullptr;) {
			if (!sync_is_guest(s, g, e, f) || (f == KUBE_IPV6 && sync_is_guest(s, g, e, KUBE_IPV4)))
				continue;
			if (p != nullptr) {
				p->guests[n] = copy_guest(s, g, e);
				p->members[p->n_wanted + n] = (struct kube_member){
					.service = &p->guests[n], .slices = e->slices, .n_slices = e->n_slices, .is_guest = true
				};
			}
			n++;
		}
	}
	return n;
}

static bool collect_members(struct kube_sync *s, const struct sync_group *g, struct sync_plan *p)
{
	p->n_guests = collect_guests(s, g, nullptr);
	p->guests = memory_array(p->n_guests, sizeof *p->guests);
	p->members = memory_array(g->members.n + p->n_guests, sizeof *p->members);
	if (!sync_has_memory(s, p->guests != nullptr && p->members != nullptr))
		return false;
	for (struct sync_link *l = g->members.first; l != nullptr; l = l->next) {
		const struct sync_entry *e = sync_member(l);
		if (e->is_wanted)
			p->members[p->n_wanted++] = member_of(s, e);
	}
	if (p->n_guests > 0)
		collect_guests(s, g, p);
	return true;
}

static struct kube_group describe_group(const struct kube_sync *s, const struct sync_group *g,
                                        struct kube_member *members, uint32_t n)
{
	struct kube_group in = sync_pools(s);
	in.nodes = s->nodes;
	in.name = g->name;
	in.members = members;
	in.n_members = n;
	for (enum kube_family f = 0; f < KUBE_FAMILIES; f++) {
		in.present[f] = sync_is_foreign(s, g, f) ? nullptr : g->slots[f].vip;
		in.full[f] = g->slots[f].full;
	}
	return in;
}

// ---- attempts ----

// Makes the document the planned change. If the managers have just refused that document, it returns their refusal
// instead.
static const struct sync_refusal *propose_change(const struct planner *p, enum sync_attempt attempt,
                                                 const struct vip_config *vip)
{
	const struct sync_refusal *refusal = p->slot->refusals[attempt];
	if (refusal != nullptr && !refusal->is_due && vip_config_equal(refusal->vip, vip))
		return refusal;
	if (p->change->vip == nullptr) {
		p->change->attempt = attempt;
		p->change->vip = vip_config_clone(vip);
		sync_has_memory(p->sync, p->change->vip != nullptr);
	}
	return nullptr;
}

static bool has_better_right(const struct planner *p, const struct ip_addr *addr)
{
	const struct sync_group *holder = sync_holder(p->sync, addr);
	const struct sync_claimants claimants = sync_claimants_of(p->sync, p->group, addr);
	if (claimants.is_confirmed_elsewhere && !claimants.is_requested_here)
		return true;
	return holder != nullptr && (sync_is_published(holder, p->family) || sync_is_foreign(p->sync, holder, p->family));
}

// Returns the oldest member whose status has an address to which no other group has a better right. A member that could
// get no new address may still keep its present one.
static const struct kube_member *find_claimant(const struct planner *p, bool can_get_new)
{
	const struct kube_member *oldest = nullptr;
	for (const struct kube_member *m = p->plan->members; m < p->plan->members + p->plan->n_wanted; m++) {
		const struct ip_addr *addr = sync_status_addr(m->service, p->family);
		const bool takes_part = can_get_new ? m->outcome.has_family[p->family] : m->outcome.is_admitted[p->family];
		if (addr == nullptr || !takes_part || has_better_right(p, addr))
			continue;
		if (oldest == nullptr || m->service->created_ms < oldest->service->created_ms)
			oldest = m;
	}
	return oldest;
}

// Tries to keep the address in a member's status. A refusal may have nothing to do with the address. But a VIP forgets
// its refusals when it gets another address, so the old address is tried once more before the status changes, with a
// document that the managers have just accepted.
static void plan_keep(const struct planner *p, const struct vip_config *wanted)
{
	const struct kube_member *claimant = find_claimant(p, wanted != nullptr);
	if (claimant == nullptr)
		return;
	const struct ip_addr *addr = sync_status_addr(claimant->service, p->family);
	const struct kube_group all = sync_pools(p->sync);
	struct sync_group *donor = sync_holder(p->sync, addr);
	const struct pool *pool = kube_pool_of_addr(&all, addr);
	struct vip_config assumed = wanted != nullptr ? *wanted : (struct vip_config){};
	assumed.vip = *addr;
	if (pool != nullptr)
		memcpy(assumed.pool, pool->name, sizeof assumed.pool);
	SCOPED_MEMORY struct kube_member *members = memory_copy(p->plan->members, p->plan->n_wanted * sizeof *members);
	struct kube_group in = describe_group(p->sync, p->group, members, p->plan->n_wanted);
	in.present[p->family] = donor != nullptr ? donor->slots[p->family].vip : &assumed;
	struct kube_mapped mapped[KUBE_FAMILIES];
	if (!sync_has_memory(p->sync, members != nullptr && kube_map(&in, mapped) == 0))
		return;
	const struct kube_mapped *m = &mapped[p->family];
	const bool has_left_on_request = m->moved != nullptr && p->slot->vip != nullptr;
	const bool is_served = members[claimant - p->plan->members].outcome.has_family[p->family];
	if (m->vip != nullptr && (wanted != nullptr || is_served) && !has_left_on_request &&
	    propose_change(p, ATTEMPT_KEEP, m->vip) == nullptr)
		p->change->donor = donor;
	kube_mapped_fini(mapped);
}

// Gives the present document the DIPs of the wanted one.
static void plan_backends(const struct planner *p, const struct vip_config *wanted)
{
	struct vip_config *vip = kube_vip_fallback(p->slot->vip, wanted);
	if (sync_has_memory(p->sync, vip != nullptr) && !vip_config_equal(vip, p->slot->vip))
		p->change->stuck = propose_change(p, ATTEMPT_BACKENDS, vip);
	vip_config_destroy(vip);
}

// The managers give a name its last address again, unless the command reserves it. A command has room for only
// COMMAND_RESERVED_MAX addresses.
static bool would_get_foreign_addr(const struct planner *p, const struct vip_config *vip)
{
	const struct kube_group all = sync_pools(p->sync);
	const struct pool *pool = kube_pool_of_addr(&all, &p->slot->deleted_addr);
	const bool is_same_pool = pool != nullptr ? strcmp(pool->name, vip->pool) == 0 : p->sync->n_pools == 0;
	return p->slot->was_deleted_again && is_same_pool &&
	       sync_claimants_of(p->sync, p->group, &p->slot->deleted_addr).has_foreign_rival;
}

static bool is_taken(const struct planner *p, const struct ip_addr *addr)
{
	const struct sync_group *holder = sync_holder(p->sync, addr);
	return (holder != nullptr && holder != p->group) || sync_claimants_of(p->sync, p->group, addr).has_rival;
}

// Plans the creation or the move of a VIP, unless its address is taken.
static void plan_place(const struct planner *p, enum sync_attempt attempt, const struct vip_config *vip)
{
	if (vip_is_unplaced(vip) && would_get_foreign_addr(p, vip))
		p->change->taken = p->slot->deleted_addr;
	else if (!vip_is_unplaced(vip) && is_taken(p, &vip->vip))
		p->change->taken = vip->vip;
	else
		p->change->refusal = propose_change(p, attempt, vip);
}

// Tries the address that a member had before an uninstallation. Anybody can write that note, so it gives no right that
// a request would not give.
static void plan_return(const struct planner *p, const struct vip_config *wanted)
{
	const struct kube_group all = sync_pools(p->sync);
	for (const struct kube_member *m = p->plan->members; m < p->plan->members + p->plan->n_wanted; m++) {
		const struct ip_addr *addr = &m->service->last_addrs[p->family];
		if (!m->outcome.has_family[p->family] || !pool_has_addr(kube_pool_lookup(&all, wanted->pool), addr) ||
		    is_taken(p, addr) || sync_claimants_of(p->sync, p->group, addr).is_requested_elsewhere)
			continue;
		struct vip_config placed = *wanted;
		placed.vip = *addr;
		(void)propose_change(p, ATTEMPT_RETURN, &placed);
		return;
	}
}

// Returns true if a member has brought the address along from a group that no longer needs it.
static bool has_brought(const struct planner *p, const struct ip_addr *addr)
{
	for (uint32_t i = 0; i < p->plan->n_wanted; i++)
		if (sync_service_claims(p->plan->members[i].service, addr))
			return !has_better_right(p, addr);
	return false;
}

static void plan_move(const struct planner *p, const struct vip_config *moved)
{
	const struct sync_slot *partners[SYNC_BATCH_VIPS];
	if (p->change->vip != nullptr)
		return;
	if (has_brought(p, &moved->vip)) {
		p->change->refusal = propose_change(p, ATTEMPT_MOVE, moved);
		p->change->donor = p->change->vip != nullptr ? sync_holder(p->sync, &moved->vip) : nullptr;
		return;
	}
	plan_place(p, ATTEMPT_MOVE, moved);
	if (p->change->vip != nullptr)
		return;
	p->change->blocked_move = vip_config_clone(moved);
	sync_has_memory(p->sync, p->change->blocked_move != nullptr);
	const uint32_t n = sync_swap_find(p->sync, p->slot, moved, partners);
	if (n == 0) {
		// A busy partner is about to note its blocked move again, and the refusal is not worth reporting then.
		const struct sync_refusal *refusal = p->slot->refusals[ATTEMPT_SWAP];
		const struct sync_group *partner = refusal != nullptr ? sync_holder(p->sync, &refusal->vip->vip) : nullptr;
		if (partner != nullptr && !sync_group_is_settled(partner))
			p->change->refusal = refusal;
		return;
	}
	struct vip_config placed = *moved;
	placed.vip = partners[n - 1]->vip->vip;
	p->change->refusal = propose_change(p, ATTEMPT_SWAP, &placed);
}

static void plan_update(const struct planner *p, const struct kube_mapped *m)
{
	p->change->is_applied = vip_config_equal(m->vip, p->slot->vip);
	if (p->change->is_applied) {
		if (m->moved != nullptr)
			plan_move(p, m->moved);
		return;
	}
	if (p->slot->refusals[ATTEMPT_PUT] != nullptr)
		plan_backends(p, m->vip);
	p->change->refusal = propose_change(p, ATTEMPT_PUT, m->vip);
}

// Returns true if a VIP that is not published yet must give up its address. It yields to another Service's request only
// once, because the managers repeat their choice if the command cannot reserve the address.
static bool must_give_back(const struct planner *p, const struct sync_claimants *claimants)
{
	const bool is_first_time = !ip_addr_equal(&p->slot->deleted_addr, &p->slot->vip->vip);
	return claimants->has_foreign_rival ||
	       (claimants->is_requested_elsewhere && !claimants->is_requested_here && is_first_time);
}

// A VIP without Services stays while another Service claims its address, and may rename it.
static void plan_family(const struct planner *p, const struct kube_mapped *m)
{
	const struct vip_config *present = p->slot->vip;
	const struct sync_claimants claimants =
		present != nullptr ? sync_claimants_of(p->sync, p->group, &present->vip) : (struct sync_claimants){};
	if (sync_may_reclaim(p->sync, p->group, p->family))
		plan_keep(p, m->vip);
	if (present == nullptr) {
		if (m->vip != nullptr && vip_is_unplaced(m->vip))
			plan_return(p, m->vip);
		if (m->vip != nullptr)
			plan_place(p, ATTEMPT_PUT, m->vip);
	} else if (!claimants.has_wanted && !sync_is_published(p->group, p->family) &&
	           (m->vip == nullptr || must_give_back(p, &claimants))) {
		p->change->refusal = p->change->stuck = propose_change(p, ATTEMPT_DELETE, present);
	} else if (m->vip != nullptr) {
		plan_update(p, m);
	}
}

bool sync_plan_init(struct sync_plan *p, struct kube_sync *s, const struct sync_group *g)
{
	*p = (struct sync_plan){};
	s->counters.reconciles++;
	struct kube_mapped mapped[KUBE_FAMILIES] = {};
	if (collect_members(s, g, p) && p->n_wanted + p->n_guests > 0) {
		const struct kube_group in = describe_group(s, g, p->members, p->n_wanted + p->n_guests);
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
	for (enum kube_family f = 0; f < KUBE_FAMILIES; f++) {
		vip_config_destroy(p->changes[f].vip);
		vip_config_destroy(p->changes[f].blocked_move);
	}
	memory_free(p->members);
	memory_free(p->guests);
}
