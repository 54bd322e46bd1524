#include "mux/core/tables/vias.h"

#include "common/base/hash.h"
#include "common/base/memory.h"
#include "mux/core/tables/family.h"

static uint32_t via_at(const struct vias *v, struct addr_ref dip)
{
	return (uint32_t)hash_mix64(dip.value) & v->mask;
}

struct addr_ref vias_find(const struct vias *v, struct addr_ref dip)
{
	for (uint32_t i = via_at(v, dip); !addr_ref_is_none(v->items[i].dip); i = (i + 1) & v->mask)
		if (addr_ref_equal(v->items[i].dip, dip))
			return v->items[i].via;
	return dip;
}

// The DIP's place, or the free one that it would take.
static uint32_t place_of(const struct vias *v, struct addr_ref dip)
{
	uint32_t i = via_at(v, dip);
	while (!addr_ref_is_none(v->items[i].dip) && !addr_ref_equal(v->items[i].dip, dip))
		i = (i + 1) & v->mask;
	return i;
}

static int make_room(struct vias *v)
{
	if (2 * v->n < v->mask)
		return 0;
	struct vias grown = { .n = v->n, .n_locators = v->n_locators, .mask = 2 * v->mask | 3 };
	grown.items = memory_array(grown.mask + 1, sizeof *grown.items);
	if (grown.items == NULL)
		return ERR_NO_MEMORY;
	for (uint32_t i = 0; v->n > 0 && i <= v->mask; i++)
		if (!addr_ref_is_none(v->items[i].dip))
			grown.items[place_of(&grown, v->items[i].dip)] = v->items[i];
	memory_free(v->items);
	*v = grown;
	return 0;
}

// Entries behind the hole move up, so that no search ends before its key (Knuth, volume 3, 6.4, algorithm R).
static void remove_dip(struct vias *v, struct addr_ref dip)
{
	uint32_t hole = place_of(v, dip);
	if (addr_ref_is_none(v->items[hole].dip))
		return;
	v->n_locators -= via_is_locator(v->items[hole]);
	for (uint32_t i = (hole + 1) & v->mask; !addr_ref_is_none(v->items[i].dip); i = (i + 1) & v->mask) {
		if (((i - via_at(v, v->items[i].dip)) & v->mask) < ((i - hole) & v->mask))
			continue;
		v->items[hole] = v->items[i];
		hole = i;
	}
	v->items[hole] = (struct via){ 0 };
	v->n--;
}

int vias_set(struct vias *v, struct addr_handles *handles, const struct ip_addr *dip, const struct ip_addr *via)
{
	if (v->n > 0)
		remove_dip(v, family_lookup(handles, dip));
	if (ip_addr_is_unspecified(via))
		return 0;
	const struct via item = { family_give_handle(handles, dip), family_give_handle(handles, via) };
	if (addr_ref_is_none(item.dip) || addr_ref_is_none(item.via)) // no handle was left for it: its packets go to itself
		return 0;
	if (make_room(v) != 0)
		return ERR_NO_MEMORY;
	v->items[place_of(v, item.dip)] = item;
	v->n++;
	v->n_locators += via_is_locator(item);
	return 0;
}

int vias_create(const struct store *store, struct addr_handles *handles, struct vias *ret_vias)
{
	int code = 0;
	*ret_vias = (struct vias){ 0 };
	for (uint32_t i = 0; code == 0 && i < store->dips.n; i++) {
		const struct dip_info *dip = store_dip(store, i);
		const struct ip_addr via = dip_info_tunnel_dst(dip);
		if (dip_info_is_reached_elsewhere(dip))
			code = vias_set(ret_vias, handles, &dip->dip, &via);
	}
	if (code != 0)
		vias_fini(ret_vias);
	return code;
}

void vias_fini(struct vias *v)
{
	memory_free(v->items);
	*v = (struct vias){ 0 };
}
