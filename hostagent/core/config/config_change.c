#include "hostagent/core/config/config_change.h"

#include <stdlib.h>

#include "common/base/memory.h"

static bool has_probes(const struct vip_config *vip)
{
	for (uint32_t i = 0; vip != NULL && i < vip->n_endpoints; i++)
		if (vip->endpoints[i].probe.type != PROBE_NONE)
			return true;
	return false;
}

// A whole VIP without lists opens a DIP that another one closes.
static bool shapes_walls(const struct store *store, const struct vip_config *vip)
{
	return vip_config_has_access_lists(vip) ||
	       (vip != NULL && vip_config_has_vm(vip) && store_lookup_dip(store, &vip->vm.dip) != NULL);
}

static bool is_listed(const struct config_change *c, const struct ip_addr *vip)
{
	for (uint32_t i = 0; i < c->n_vips; i++)
		if (ip_addr_equal(&c->vips[i].addr, vip))
			return true;
	return false;
}

static int note_vip(struct config_change *c, const struct store *store, const struct change *change)
{
	const struct ip_addr *addr = &change->key.addr;
	const struct vip_config *config = store_lookup_vip(store, addr);
	const struct vip_history *history = store_lookup_history(store, addr);
	if (change->key.kind == OBJECT_VIP && !change->is_delete)
		c->has_probes = c->has_probes || has_probes(change->vip);
	if (change->key.kind == OBJECT_VIP)
		c->has_walls =
			c->has_walls || shapes_walls(store, config) || (!change->is_delete && shapes_walls(store, change->vip));
	if ((change->is_delete && config == NULL && history == NULL) || is_listed(c, addr))
		return 0;
	c->has_probes = c->has_probes || has_probes(config);
	struct changed_vip *v = &c->vips[c->n_vips++];
	*v = (struct changed_vip){ .addr = *addr };
	if (config != NULL && (v->config = vip_config_clone(config)) == NULL)
		return ERR_NO_MEMORY;
	if (history != NULL && (v->history = vip_history_clone(history)) == NULL)
		return ERR_NO_MEMORY;
	return 0;
}

static bool is_same_node(const struct node_info *before, const struct change *change)
{
	if (before == NULL || change->is_delete)
		return before == NULL && change->is_delete;
	return node_info_equal(before, &change->node);
}

// Of a DIP that only counts as inside here, the managers send the address alone, whatever has changed.
static bool is_same_address(const struct dip_info *before, const struct change *change)
{
	if (before == NULL || change->is_delete)
		return before == NULL && change->is_delete;
	return before->host[0] == '\0' && change->dip.host[0] == '\0';
}

static int note(struct config_change *c, const struct store *store, const struct change *change)
{
	const struct object_key *key = &change->key;
	switch (key->kind) {
	case OBJECT_VIP:
	case OBJECT_HISTORY: return note_vip(c, store, change);
	case OBJECT_KEYS: c->has_keys = true; break;
	case OBJECT_DIP: c->is_all = c->is_all || !is_same_address(store_lookup_dip(store, &key->addr), change); break;
	case OBJECT_MUX: c->is_all = c->is_all || !is_same_node(store_lookup_mux(store, key->name), change); break;
	case OBJECT_HOST: c->is_all = c->is_all || !is_same_node(store_lookup_host(store, key->name), change); break;
	case OBJECT_CLUSTER:
	case OBJECT_SETTINGS: c->is_all = true; break;
	case OBJECT_DRAIN:
	case OBJECT_BINDING:
	case OBJECT_UNHEALTHY:
	case OBJECT_HOST_GONE:
	case OBJECT_MUX_DRAIN:
	case OBJECT_VIP_DIVERT:
	case OBJECT_GRANT:
	case OBJECT_STANDING:
	case OBJECT_QUOTA:
	case OBJECT_VIP_BLACKHOLE: break;
	case OBJECT_MANAGER: c->has_walls = true; break;
	case OBJECT_GROUP: c->has_walls |= !change->is_delete || store_lookup_group(store, &key->addr) != NULL; break;
	case OBJECT_DIP_POLICY: c->has_walls |= !change->is_delete || store_lookup_policy(store, &key->addr) != NULL; break;
	}
	return 0;
}

// From so many on the snapshot is made anew as fast, and nobody looks for what is listed twice.
#define VIPS_MAX 1000

int config_change_init(struct config_change *c, const struct store *store, const struct change_list *changes,
                       bool is_snapshot)
{
	*c = (struct config_change){ .is_all = is_snapshot || changes->n > VIPS_MAX };
	if (c->is_all)
		return 0;
	c->vips = memory_array(changes->n, sizeof *c->vips);
	int code = c->vips == NULL ? ERR_NO_MEMORY : 0;
	for (uint32_t i = 0; code == 0 && i < changes->n; i++)
		code = note(c, store, &changes->items[i]);
	if (code != 0)
		config_change_fini(c);
	return code;
}

void config_change_fini(struct config_change *c)
{
	for (uint32_t i = 0; i < c->n_vips; i++) {
		vip_config_destroy(c->vips[i].config);
		vip_history_destroy(c->vips[i].history);
	}
	memory_free(c->vips);
	*c = (struct config_change){ 0 };
}
