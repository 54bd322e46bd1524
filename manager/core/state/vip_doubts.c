#include "manager/core/state/vip_doubts.h"

#include <string.h>

#include "manager/core/state/addr_list.h"
#include "manager/core/state/generations.h"

static bool has_own_dips(const struct store *store, const struct vip_config *vip)
{
	struct addr_list dips = { 0 };
	bool are_own = addr_list_of_dips(vip, &dips) == 0;
	for (uint32_t i = 0; are_own && i < dips.n; i++) {
		const char *owner = store_owner(store, &dips.items[i]);
		are_own = owner[0] == '\0' || strcmp(owner, vip->tenant) == 0;
	}
	addr_list_fini(&dips);
	return are_own;
}

bool vip_is_sound(const struct store *store, const struct vip_config *vip)
{
	for (uint32_t i = 0; i < vip->n_endpoints; i++) {
		const struct endpoint_verdict v = generations_verdict(store, vip, &vip->endpoints[i]);
		if (v.is_refusing || v.n_fit < v.n_dips)
			return false;
	}
	if (vip_config_has_vm(vip) &&
	    (store_lookup_member(store, &vip->vip, &vip->vm.dip) == NULL ||
	     store_lookup_gone_host(store, &vip->vm.dip) != NULL || store_lookup_closed_port(store, &vip->vm.dip) != NULL))
		return false;
	return store_lookup_vip_mark(store, OBJECT_VIP_DIVERT, &vip->vip) == NULL &&
	       store_lookup_vip_mark(store, OBJECT_VIP_BLACKHOLE, &vip->vip) == NULL && has_own_dips(store, vip);
}

static int doubt_vip(struct cluster_state *s, const struct ip_addr *vip)
{
	if (store_lookup_vip(&s->store, vip) != NULL)
		return addr_index_insert(&s->doubted, VIP_DOUBTS_KEY, vip);
	addr_index_remove(&s->doubted, VIP_DOUBTS_KEY, vip);
	return 0;
}

static int doubt_holders(struct cluster_state *s, const struct ip_addr *dip)
{
	int code = 0;
	uint32_t i = 0;
	for (const struct vip_config *vip; code == 0 && (vip = cluster_state_next_holder(s, dip, &i)) != NULL;)
		code = doubt_vip(s, &vip->vip);
	return code;
}

int vip_doubts_note(struct cluster_state *s, const struct object_key *key)
{
	struct ip_addr vip;
	uint8_t protocol;
	uint16_t port;
	if (key->kind == OBJECT_VIP || key->kind == OBJECT_BINDING || object_is_vip_mark(key->kind))
		return doubt_vip(s, &key->addr);
	if (addr_index_pair(&s->doubted, s->store.vips.n - 1) != NULL) // all are in doubt
		return 0;
	if (key->kind == OBJECT_UNHEALTHY && endpoint_key_parse(key->name, &vip, &protocol, &port) == 0)
		return doubt_vip(s, &vip);
	if (key->kind == OBJECT_DIP || key->kind == OBJECT_DIP_POLICY || key->kind == OBJECT_DRAIN ||
	    key->kind == OBJECT_UNHEALTHY)
		return doubt_holders(s, &key->addr);
	if (key->kind != OBJECT_HOST_GONE)
		return 0;
	int code = 0;
	uint32_t i = 0;
	for (const struct dip_info *dip; code == 0 && (dip = cluster_state_next_involved(s, key->name, &i)) != NULL;)
		code = doubt_holders(s, &dip->dip);
	return code;
}

bool vip_doubts_settle(struct cluster_state *s, const struct ip_addr *vip)
{
	const bool is_sound = vip_is_sound(&s->store, store_lookup_vip(&s->store, vip));
	if (is_sound &&
	    s->store.schema >= SCHEMA_OWNERS) // the steps up to that schema change verdicts without changing an object
		addr_index_remove(&s->doubted, VIP_DOUBTS_KEY, vip);
	return is_sound;
}
