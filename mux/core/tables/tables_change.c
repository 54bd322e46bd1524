#include "mux/core/tables/tables_change.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"

struct table_dip table_dip_of(const struct dip_info *dip)
{
	struct table_dip entry = { .dip = dip->dip, .host_id = cluster_keys_host_id(dip->host) };
	if (dip_info_is_reached_elsewhere(dip))
		entry.via = dip_info_tunnel_dst(dip);
	return entry;
}

struct table_host table_host_of(const struct node_info *host)
{
	if (host == NULL || host->is_revoked)
		return (struct table_host){ .is_revoked = host != NULL };
	return (struct table_host){ .addrs = { host->addr, host->addr6 } };
}

static int note_dip(struct tables_change *c, const struct change *change)
{
	struct table_dip *dip = keyed_array_put(&c->dips, &change->key.addr);
	if (dip == NULL)
		return ERR_NO_MEMORY;
	const bool is_attached = !change->is_delete && !change->dip.is_stopped;
	*dip = is_attached ? table_dip_of(&change->dip) : (struct table_dip){ .dip = change->key.addr };
	return 0;
}

static int note_host(struct tables_change *c, const struct store *store, const struct change *change)
{
	char name[NAME_BYTES] = "";
	(void)text_copy(name, sizeof name, change->key.name);
	struct changed_host *host = keyed_array_put(&c->hosts, name);
	if (host == NULL)
		return ERR_NO_MEMORY;
	host->before = table_host_of(store_lookup_host(store, name));
	host->after = table_host_of(change->is_delete ? NULL : &change->node);
	c->has_hosts = true;
	return 0;
}

int tables_change_note_vip(struct tables_change *c, const struct ip_addr *vip)
{
	struct ip_addr *vips = memory_grow(c->vips, c->n_vips, &c->vips_capacity, sizeof *vips);
	if (vips == NULL)
		return ERR_NO_MEMORY;
	c->vips = vips;
	vips[c->n_vips++] = *vip;
	return 0;
}

static bool has_other_route(const struct vip_config *old, const struct change *change)
{
	return old == NULL ||
	       (!change->is_delete &&
	        (old->announce != change->vip->announce || old->vm.is_direct != change->vip->vm.is_direct ||
	         old->vm.prefix_bits != change->vip->vm.prefix_bits || !vip_is_announced_alike(old, change->vip)));
}

int tables_change_note(struct tables_change *c, const struct store *store, const struct change *change)
{
	switch ((int)change->key.kind) {
	case OBJECT_VIP:
		c->announces = c->announces || has_other_route(store_lookup_vip(store, &change->key.addr), change);
		return tables_change_note_vip(c, &change->key.addr);
	case OBJECT_HISTORY:
		c->announces |= vip_history_is_withdrawn(store_lookup_history(store, &change->key.addr)) !=
		                (!change->is_delete && change->history->is_withdrawn);
		return tables_change_note_vip(c, &change->key.addr);
	case OBJECT_HOST: return note_host(c, store, change);
	case OBJECT_DIP: return note_dip(c, change);
	case OBJECT_MUX_DRAIN: c->announces = true; break;
	case OBJECT_VIP_DIVERT:
	case OBJECT_VIP_BLACKHOLE: c->announces = true; return tables_change_note_vip(c, &change->key.addr);
	case OBJECT_SETTINGS: // the others are always taken over
		c->is_all |=
			store->settings.announces_on_segment != (!change->is_delete && change->settings.announces_on_segment);
		c->is_all |= store->settings.has_locators != (!change->is_delete && change->settings.has_locators);
		c->is_all |= !change->is_delete && memcmp(store->settings.network_prefixes, change->settings.network_prefixes,
		                                          sizeof store->settings.network_prefixes) != 0;
		break;
	case OBJECT_KEYS: // always taken over
	case OBJECT_MUX:
	case OBJECT_STANDING:
	case OBJECT_MANAGER: break;
	default: c->is_all |= object_is_for_muxes(change->key.kind); // such as the cluster, which may concern everything
	}
	return 0;
}

void tables_change_begin(struct tables_change *c, bool is_snapshot)
{
	*c = (struct tables_change){ .is_all = is_snapshot,

		                         .announces = is_snapshot,
		                         .dips = KEYED_ARRAY(struct table_dip, dip),
		                         .hosts = KEYED_ARRAY(struct changed_host, name) };
}

void tables_change_end(struct tables_change *c)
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
	int code = 0;
	tables_change_begin(c, is_snapshot);
	for (uint32_t i = 0; code == 0 && !is_snapshot && i < changes->n; i++)
		code = tables_change_note(c, store, &changes->items[i]);
	tables_change_end(c);
	return code;
}

void tables_change_fini(struct tables_change *c)
{
	memory_free(c->vips);
	keyed_array_fini(&c->dips);
	keyed_array_fini(&c->hosts);
	*c = (struct tables_change){ 0 };
}
