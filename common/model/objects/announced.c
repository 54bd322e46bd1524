#include "common/model/objects/announced.h"

#include <string.h>

#include "common/base/hash.h"

const struct pool *announced_pool_of(const struct store *store, const struct vip_config *vip)
{
	const struct pool *named = vip->pool[0] != '\0' ? store_lookup_pool(store, vip->pool) : nullptr;
	if (named != nullptr)
		return named->n_advertisements > 0 ? named : nullptr;
	for (uint32_t i = 0; i < store->pools.n; i++) {
		const struct pool *pool = store_at(&store->pools, i);
		if (pool->n_advertisements > 0 && pool_has_addr(pool, &vip->vip))
			return pool;
	}
	return nullptr;
}

static bool can_use(const struct vip_config *vip, enum advertise by)
{
	if (by == ADVERTISE_SEGMENT)
		return vip->announce != ANNOUNCE_BGP && vip->vm.prefix_bits == 0;
	return by == ADVERTISE_BGP && vip->announce != ANNOUNCE_SEGMENT;
}

bool announced_applies(const struct advertisement *a, const struct vip_config *vip)
{
	struct selector selector;
	if (!can_use(vip, a->by))
		return false;
	if (a->selector[0] == '\0')
		return true;
	return selector_parse(a->selector, &selector, &(struct error){}) == 0 &&
	       selector_matches(&selector, vip->labels, vip->n_labels);
}

struct vip_announcement announced_summary(const struct pool *pool, const struct vip_config *vip)
{
	struct vip_announcement summary = { .is_by_pool = pool != nullptr };
	uint64_t placement = 0;
	for (uint32_t i = 0; pool != nullptr && i < pool->n_advertisements; i++) {
		const struct advertisement *a = &pool->advertisements[i];
		if (!announced_applies(a, vip))
			continue;
		summary.by_bgp |= a->by == ADVERTISE_BGP;
		summary.on_segment |= a->by == ADVERTISE_SEGMENT;
		if (a->by == ADVERTISE_SEGMENT && a->selector[0] != '\0') // the others apply to the whole pool
			hash_add_text(&placement, a->selector);
	}
	if (summary.on_segment) {
		hash_add_text(&placement, pool->name);
		summary.placement = (uint32_t)placement | 1;
	}
	return summary;
}

static bool is_for_node(const struct advertisement *a, const char *mux)
{
	if (mux != nullptr)
		return advertisement_has_mux(a, mux);
	return a->by == ADVERTISE_SEGMENT || a->n_interfaces > 0; // an agent's replies leave there
}

static bool has_own_backend(const struct node_info *mux, const struct vip_config *vip)
{
	return mux != nullptr && (vip_config_has_dip(vip, &mux->addr) || vip_config_has_dip(vip, &mux->addr6));
}

// A VIP that stays at its holder gets its routes from its backends' servers, while one of them may announce it.
static bool leaves_route_to_others(const struct store *store, const struct advertisement *a,
                                   const struct vip_config *vip, const char *mux)
{
	if (mux == nullptr || a->by != ADVERTISE_BGP || !vip->stays_at_holder)
		return false;
	if (has_own_backend(store_lookup_mux(store, mux), vip))
		return false;
	for (uint32_t i = 0; i < store->muxes.n; i++) {
		const struct node_info *other = store_mux(store, i);
		if (other->is_revoked || !has_own_backend(other, vip) || !advertisement_has_mux(a, other->name))
			continue;
		const struct object_key drain = object_key_of_name(OBJECT_MUX_DRAIN, other->name);
		if (store_lookup_mark(store, &drain) == nullptr)
			return true;
	}
	return false;
}

bool announced_depends_on_mux(const struct store *store, const struct vip_config *vip)
{
	const struct pool *pool = announced_pool_of(store, vip);
	for (uint32_t i = 0; pool != nullptr && i < pool->n_advertisements; i++)
		if (pool->advertisements[i].n_muxes > 0 || vip->stays_at_holder)
			return true;
	return false;
}

uint32_t announced_select(const struct store *store, const struct vip_config *vip, const char *mux)
{
	static_assert(LIMIT_ADVERTISEMENTS <= 32, "each advertisement has a bit");
	const struct pool *pool = announced_pool_of(store, vip);
	uint32_t selected = 0;
	for (uint32_t i = 0; pool != nullptr && i < pool->n_advertisements; i++) {
		const struct advertisement *a = &pool->advertisements[i];
		if (is_for_node(a, mux) && announced_applies(a, vip) && !leaves_route_to_others(store, a, vip, mux))
			selected |= 1u << i;
	}
	return selected;
}

int announced_derive(const struct store *store, struct vip_config *vip, const char *mux)
{
	__attribute__((uninitialized)) struct advertisement own[LIMIT_ADVERTISEMENTS];
	const struct pool *pool = announced_pool_of(store, vip);
	announced_forget(vip);
	if (pool == nullptr)
		return 0;
	struct vip_announcement borrowed = announced_summary(pool, vip);
	borrowed.own = own;
	const uint32_t selected = announced_select(store, vip, mux);
	for (uint32_t i = 0; i < pool->n_advertisements; i++) {
		struct advertisement a = pool->advertisements[i];
		if ((selected & 1u << i) == 0)
			continue;
		a.muxes = nullptr;
		a.n_muxes = 0;
		memset(a.selector, 0, sizeof a.selector);
		own[borrowed.n_own++] = a;
	}
	const int code = fields_copy_lists(&vip_announcement_record, &borrowed);
	vip->announced = borrowed;
	return code;
}

void announced_forget(struct vip_config *vip)
{
	fields_release(&vip_announcement_record, &vip->announced);
	vip->announced = (struct vip_announcement){};
}

// ---- for any store ----

static struct vip_announcement find_methods(const struct store *s, const struct vip_config *vip)
{
	if (vip->vm.is_direct)
		return (struct vip_announcement){ .by_bgp = true };
	const struct pool *pool = announced_pool_of(s, vip);
	if (pool != nullptr)
		return announced_summary(pool, vip);
	if (vip->announced.is_by_pool)
		return vip->announced;
	bool on_segment = vip->announce == ANNOUNCE_SEGMENT;
	if (vip->announce == ANNOUNCE_DEFAULT)
		on_segment = s->settings.announces_on_segment && vip->vm.prefix_bits == 0;
	return (struct vip_announcement){ .on_segment = on_segment, .by_bgp = !on_segment };
}

bool store_is_on_segment(const struct store *s, const struct vip_config *vip)
{
	return find_methods(s, vip).on_segment;
}

bool store_is_routed(const struct store *s, const struct vip_config *vip)
{
	return find_methods(s, vip).by_bgp;
}
