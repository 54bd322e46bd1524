#include "mux/core/tables/vip_policies.h"

#include <string.h>

#include "common/base/memory.h"
#include "mux/core/tables/family.h"
#include "mux/core/tables/tables.h"

static struct access_list *share_or_create(const struct access_rule *rules, uint32_t n, uint64_t key,
                                           const struct vip_policies *before)
{
	const struct endpoint_policy *old = before != NULL ? vip_policies_lookup(before, key) : NULL;
	if (old != NULL && access_rules_equal(old->list->rules, old->list->n_rules, rules, n))
		return access_list_ref(old->list);
	return access_list_create(rules, n);
}

// ---- room ----

static void insert(struct vip_policies *g, const struct endpoint_policy *e)
{
	uint32_t i = vip_policies_place(g, e->key);
	while (g->endpoints[i].key != 0)
		i = (i + 1) & g->mask;
	g->endpoints[i] = *e;
}

static int set_places(struct vip_policies *g, uint32_t n_places)
{
	struct endpoint_policy *old = g->endpoints;
	const uint32_t n_old = old == NULL ? 0 : g->mask + 1;
	struct endpoint_policy *places = memory_array(n_places, sizeof *places);
	if (places == NULL)
		return ERR_NO_MEMORY;
	g->endpoints = places;
	g->mask = n_places - 1;
	g->shift = 64 - (uint32_t)__builtin_ctz(n_places);
	for (uint32_t i = 0; i < n_old; i++)
		if (old[i].key != 0)
			insert(g, &old[i]);
	memory_free(old);
	return 0;
}

static int set_slots(struct vip_policies *g, uint32_t n_slots)
{
	struct vip_policy *vips = memory_resize(g->vips, n_slots, sizeof *vips);
	if (vips != NULL)
		g->vips = vips;
	struct policy_limits *limits = memory_resize(g->limits, n_slots + 1, sizeof *limits);
	if (limits != NULL)
		g->limits = limits;
	if (vips == NULL || limits == NULL)
		return ERR_NO_MEMORY;
	memset(vips + g->n_slots, 0, (n_slots - g->n_slots) * sizeof *vips);
	g->n_slots = n_slots;
	return 0;
}

static int make_room(struct vip_policies *g, uint32_t slot, uint32_t n_lists)
{
	uint32_t n_places = g->mask + 1;
	while (n_places < 4 * (g->n_endpoints + n_lists))
		n_places *= 2;
	int code = n_places > g->mask + 1 ? set_places(g, n_places) : 0;
	if (code == 0 && slot >= g->n_slots)
		code = set_slots(g, slot < g->n_slots * 2 ? g->n_slots * 2 : slot + 1);
	return code;
}

// ---- VIP by VIP ----

// Neighbors keep sending to the MAC that they have learned, so the black hole of a segment VIP is a list that denies everybody.
static bool is_closed(const struct store *store, const struct vip_config *vip)
{
	return store_is_on_segment(store, vip) && store_lookup_vip_mark(store, OBJECT_VIP_BLACKHOLE, &vip->vip) != NULL;
}

static uint32_t count_lists(const struct vip_config *vip)
{
	uint32_t n = vip->vm.n_access > 0;
	for (uint32_t i = 0; i < vip->n_endpoints; i++)
		n += vip->endpoints[i].n_access > 0 || vip->is_private;
	return n;
}

static int add_list(struct vip_policies *g, const struct access_rule *rules, uint32_t n, uint64_t key, uint32_t slot,
                    const struct vip_policies *before)
{
	struct access_list *list = share_or_create(rules, n, key, before);
	if (list == NULL)
		return ERR_NO_MEMORY;
	insert(g, &(struct endpoint_policy){ key, list, slot });
	g->n_endpoints++;
	return 0;
}

// Backends accept the addresses behind a network's routes, so those must come in a member's tunnel (member_tunnel.h).
static int add_list_of_members(struct vip_policies *g, const struct cluster_settings *settings,
                               const struct vip_config *vip, uint64_t key, uint32_t slot,
                               const struct vip_policies *before)
{
	struct access_rule rules[LIMIT_NETWORK_PREFIXES] = { 0 };
	uint32_t n = 0;
	for (uint32_t i = 0; i < settings->n_network_prefixes; i++)
		if (ip_addr_is_same_family(&settings->network_prefixes[i].addr, &vip->vip))
			rules[n++] = (struct access_rule){ settings->network_prefixes[i], .allows = true };
	return add_list(g, rules, n, key, slot, before);
}

static void count_with_policy(struct vip_policies *g, struct addr_ref handle, int change)
{
	const uint32_t bin = vip_policies_bin(handle);
	g->n_with_policy += (uint32_t)change;
	g->n_in_bin[bin] = (uint16_t)(g->n_in_bin[bin] + change);
	g->bins[bin] = g->n_in_bin[bin] > 0;
}

int vip_policies_put_vip(struct vip_policies *g, const struct store *store, const struct vip_config *vip,
                         struct addr_ref handle, uint32_t slot, const struct vip_policies *before)
{
	const bool denies_all = is_closed(store, vip);
	const struct access_rule all = { .prefix.addr =
		                                 ip_addr_is_v4(&vip->vip) ? ip_addr_from_v4(0) : (struct ip_addr){ { 0 } } };
	const uint32_t n_lists = denies_all ? vip->n_endpoints + vip_config_has_vm(vip) : count_lists(vip);
	const bool is_limited = vip_limits_are_set(&vip->limits);
	int code = make_room(g, slot, n_lists);
	if (code != 0)
		return code;
	g->vips[slot] = (struct vip_policy){ .weight = vip_history_weight(store_lookup_history(store, &vip->vip), vip),
		                                 .limits_idx = is_limited ? slot + 1 : 0 };
	if (is_limited)
		g->limits[slot + 1] = policy_limits_of(&vip->limits);
	g->n_limited += is_limited;
	for (uint32_t i = 0; code == 0 && i < vip->n_endpoints; i++) {
		const struct endpoint *e = &vip->endpoints[i];
		const uint64_t key = vip_key(handle, be16_from(e->port), e->protocol);
		if (denies_all)
			code = add_list(g, &all, 1, key, slot, before);
		else if (vip->is_private)
			code = add_list_of_members(g, &store->settings, vip, key, slot, before);
		else if (e->n_access > 0)
			code = add_list(g, e->access, e->n_access, key, slot, before);
	}
	if (code == 0 && denies_all && vip_config_has_vm(vip))
		code = add_list(g, &all, 1, vip_own_key(handle), slot, before);
	else if (code == 0 && vip->vm.n_access > 0)
		code = add_list(g, vip->vm.access, vip->vm.n_access, vip_own_key(handle), slot, before);
	if (is_limited || n_lists > 0)
		count_with_policy(g, handle, 1);
	return code;
}

// Those behind it move up, so that no search ends before its key (Knuth, volume 3, 6.4, algorithm R).
static void remove_at(struct vip_policies *g, uint32_t hole)
{
	access_list_unref(g->endpoints[hole].list);
	for (uint32_t i = (hole + 1) & g->mask; g->endpoints[i].key != 0; i = (i + 1) & g->mask) {
		if (((i - vip_policies_place(g, g->endpoints[i].key)) & g->mask) < ((i - hole) & g->mask))
			continue;
		g->endpoints[hole] = g->endpoints[i];
		hole = i;
	}
	g->endpoints[hole] = (struct endpoint_policy){ 0 };
	g->n_endpoints--;
}

static void remove_list(struct vip_policies *g, uint64_t key)
{
	const struct endpoint_policy *e = vip_policies_lookup(g, key);
	if (e != NULL)
		remove_at(g, (uint32_t)(e - g->endpoints));
}

void vip_policies_remove_vip(struct vip_policies *g, struct addr_ref handle, uint32_t slot,
                             const struct vip_endpoints *endpoints)
{
	const bool is_limited = g->vips[slot].limits_idx != 0;
	const uint32_t n_before = g->n_endpoints;
	remove_list(g, vip_own_key(handle));
	for (uint32_t i = 0; i < endpoints->n; i++)
		remove_list(g, vip_key(handle, be16_from(endpoints->items[i]->port), endpoints->items[i]->protocol));
	if (g->n_endpoints < n_before || is_limited)
		count_with_policy(g, handle, -1);
	g->n_limited -= is_limited;
	g->vips[slot] = (struct vip_policy){ 0 };
}

// ---- all of them ----

int vip_policies_create(const struct store *store, const struct vip_slots *slots, struct addr_handles *handles,
                        const struct vip_policies *before, struct vip_policies **ret_vip_policies)
{
	struct vip_policies *g = memory_array(1, sizeof *g);
	if (g == NULL)
		return ERR_NO_MEMORY;
	int code = set_places(g, 2);
	if (code == 0)
		code = set_slots(g, slots->n_high == 0 ? 1 : slots->n_high);
	for (uint32_t i = 0; code == 0 && i < store->vips.n; i++) {
		const struct vip_config *vip = store_vip(store, i);
		struct addr_ref handle = family_give_handle(handles, &vip->vip);
		code = addr_ref_is_none(handle)
		           ? ERR_NO_MEMORY
		           : vip_policies_put_vip(g, store, vip, handle, vip_slots_of(slots, store, i), before);
	}
	if (code != 0) {
		vip_policies_destroy(g);
		return code;
	}
	*ret_vip_policies = g;
	return 0;
}

void vip_policies_destroy(struct vip_policies *g)
{
	if (g == NULL)
		return;
	for (uint32_t i = 0; g->endpoints != NULL && i <= g->mask; i++)
		access_list_unref(g->endpoints[i].list);
	memory_free(g->vips);
	memory_free(g->limits);
	memory_free(g->endpoints);
	memory_free(g);
}
