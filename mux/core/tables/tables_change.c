#include "mux/core/tables/tables_change.h"

#include <stdlib.h>

#include "common/base/memory.h"

static void note_dip(struct tables_change *c, const struct store *store, const struct change *change)
{
	const bool has_via = !change->is_delete && dip_info_has_via(&change->dip);
	const struct dip_info *old = store_lookup_dip(store, &change->key.addr);
	c->is_all = c->is_all || has_via || (old != NULL && dip_info_has_via(old));
	c->has_dips = true;
}

static bool has_other_route(const struct vip_config *old, const struct change *change)
{
	return old == NULL || (!change->is_delete && (old->vm.is_direct != change->vip->vm.is_direct ||
	                                              old->vm.prefix_bits != change->vip->vm.prefix_bits));
}

static void note(struct tables_change *c, const struct store *store, const struct change *change)
{
	switch (change->key.kind) {
	case OBJECT_VIP:
		c->withdraws = c->withdraws || change->is_delete;
		c->announces = c->announces || has_other_route(store_lookup_vip(store, &change->key.addr), change);
		c->vips[c->n_vips++] = change->key.addr;
		break;
	case OBJECT_HISTORY: c->vips[c->n_vips++] = change->key.addr; break;
	case OBJECT_CLUSTER: c->is_all = true; break;
	case OBJECT_HOST: c->has_hosts = true; break;
	case OBJECT_DIP: note_dip(c, store, change); break;
	case OBJECT_MUX_DRAIN:
	case OBJECT_VIP_DIVERT:
	case OBJECT_VIP_BLACKHOLE: c->announces = true; break;
	case OBJECT_KEYS: // always taken over
	case OBJECT_SETTINGS: // likewise
	case OBJECT_MUX:
	case OBJECT_DRAIN:
	case OBJECT_BINDING:
	case OBJECT_UNHEALTHY:
	case OBJECT_HOST_GONE:
	case OBJECT_GROUP:
	case OBJECT_DIP_POLICY:
	case OBJECT_GRANT:
	case OBJECT_STANDING:
	case OBJECT_QUOTA:
	case OBJECT_MANAGER: break;
	}
}

static void make_set(struct tables_change *c)
{
	uint32_t n = 0;
	if (c->n_vips > 0)
		qsort(c->vips, c->n_vips, sizeof *c->vips, ip_addr_compare_items);
	for (uint32_t i = 0; i < c->n_vips; i++)
		if (n == 0 || !ip_addr_equal(&c->vips[n - 1], &c->vips[i]))
			c->vips[n++] = c->vips[i];
	c->n_vips = n;
}

int tables_change_init(struct tables_change *c, const struct store *store, const struct change_list *changes,
                       bool is_snapshot)
{
	*c = (struct tables_change){ .is_all = is_snapshot, .withdraws = is_snapshot, .announces = is_snapshot };
	if (is_snapshot)
		return 0;
	c->vips = memory_array(changes->n, sizeof *c->vips);
	if (c->vips == NULL)
		return ERR_NO_MEMORY;
	for (uint32_t i = 0; i < changes->n; i++)
		note(c, store, &changes->items[i]);
	make_set(c);
	return 0;
}

void tables_change_fini(struct tables_change *c)
{
	memory_free(c->vips);
	*c = (struct tables_change){ 0 };
}
