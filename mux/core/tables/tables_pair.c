#include "mux/core/tables/tables_pair.h"

#include <string.h>

#include "common/base/memory.h"

void tables_pair_init(struct tables_pair *p)
{
	memset(p, 0, sizeof *p);
	vip_slots_init(&p->slots);
}

static void drop_spare(struct tables_pair *p)
{
	mux_tables_destroy(p->spare);
	p->spare = NULL;
}

void tables_pair_fini(struct tables_pair *p)
{
	drop_spare(p);
	mux_tables_destroy(p->live);
	p->live = NULL;
	snat_maps_fini(&p->snat);
}

static bool is_all(const struct tables_pair *p, const struct tables_update *u)
{
	return p->live == NULL || u->change->is_all || u->replaces_leases; // all VIPs have other maps then
}

// ---- slots ----

static int update_all_slots(struct tables_pair *p, const struct store *store)
{
	bool *is_new = memory_array(VIP_SLOTS_MAX, sizeof *is_new);
	int code = is_new == NULL ? ERR_NO_MEMORY : vip_slots_update(&p->slots, store, is_new);
	for (uint32_t i = 0; code == 0 && i < p->slots.n_high; i++)
		if (is_new[i])
			p->new_slots[p->n_new++] = i;
	memory_free(is_new);
	return code;
}

static int update_slots(struct tables_pair *p, const struct tables_update *u)
{
	const struct tables_change *change = u->change;
	int code = 0;
	p->n_new = 0;
	if (is_all(p, u))
		return update_all_slots(p, u->store);
	for (uint32_t i = 0; code == 0 && i < change->n_vips; i++) {
		bool is_new;
		code = vip_slots_update_one(&p->slots, u->store, &change->vips[i], &is_new);
		if (code == 0 && is_new)
			p->new_slots[p->n_new++] = vip_slots_lookup(&p->slots, &change->vips[i]);
	}
	return code;
}

// ---- SNAT maps ----

static int make_maps(struct tables_pair *p, const struct tables_update *u, uint32_t *ret_n_ignored)
{
	p->snat.handles = u->handles;
	if (u->replaces_leases)
		snat_maps_clear(&p->snat);
	int code = is_all(p, u) ? snat_maps_follow_all(&p->snat, u->store)
	                        : snat_maps_follow(&p->snat, u->store, u->change->vips, u->change->n_vips);
	if (code == 0)
		*ret_n_ignored = snat_maps_apply(&p->snat, u->leases);
	return p->snat.is_incomplete ? ERR_NO_MEMORY : code;
}

// ---- tables ----

static int bring_up_spare(struct tables_pair *p, const struct tables_update *u)
{
	const struct mux_tables_sources from = { .store = u->store,
		                                     .own_addr = u->own_addr,
		                                     .handles = u->handles,
		                                     .slots = &p->slots,
		                                     .snat = &p->snat,
		                                     .before = p->live };
	if (is_all(p, u))
		drop_spare(p);
	int code = p->spare != NULL ? mux_tables_update(p->spare, &from, u->change) : mux_tables_create(&from, &p->spare);
	if (code != 0)
		drop_spare(p);
	return code;
}

int tables_pair_prepare(struct tables_pair *p, const struct tables_update *u, uint32_t *ret_n_ignored)
{
	int code = make_maps(p, u, ret_n_ignored);
	if (code != 0)
		return code;
	code = update_slots(p, u);
	if (code == 0)
		code = bring_up_spare(p, u);
	return code;
}

void tables_pair_turn(struct tables_pair *p, const struct tables_update *u)
{
	struct mux_tables *old = p->live;
	p->live = p->spare;
	p->spare = old;
	(void)!bring_up_spare(p, u); // without memory there is none, until the next change
	snat_maps_collect(&p->snat);
}
