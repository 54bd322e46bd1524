#include "manager/core/state/dirty_vips.h"

#include <string.h>

#include "common/base/scope.h"
#include "manager/core/index/owned_array.h"
#include "manager/core/state/addr_list.h"

#define UNGRADED_KEY 1

static bool has_own_dips(const struct store *store, const struct vip_config *vip)
{
	SCOPED(addr_list_fini) struct addr_list dips = {};
	if (addr_list_of_dips(vip, &dips) != 0)
		return false;
	for (uint32_t i = 0; i < dips.n; i++) {
		const char *owner = store_owner(store, &dips.items[i]);
		if (owner[0] != '\0' && strcmp(owner, vip->tenant) != 0)
			return false;
	}
	return true;
}

bool vip_is_healthy(const struct store *store, const struct vip_config *vip)
{
	const struct vip_health h = vip_health_of(store, vip);
	return vip_health_grade(&h) == GRADE_WHOLE && h.n_drained + h.n_standby == 0 && has_own_dips(store, vip);
}

static int compare_graded(const void *vip, const void *item)
{
	return ip_addr_compare(vip, &(*(const struct graded_vip *const *)item)->vip);
}

static int mark_vip_dirty(struct cluster_state *s, const struct ip_addr *vip)
{
	if (store_lookup_vip(&s->store, vip) != nullptr) {
		TRY(addr_index_insert(&s->doubted, DIRTY_VIPS_KEY, vip));
		return addr_index_insert(&s->doubted, UNGRADED_KEY, vip);
	}
	addr_index_remove(&s->doubted, DIRTY_VIPS_KEY, vip);
	addr_index_remove(&s->doubted, UNGRADED_KEY, vip);
	(void)owned_array_remove(&s->graded, vip, compare_graded);
	return 0;
}

static int mark_holders_dirty(struct cluster_state *s, const struct ip_addr *dip)
{
	uint32_t i = 0;
	for (const struct vip_config *vip; (vip = cluster_state_next_holder(s, dip, &i)) != nullptr;)
		TRY(mark_vip_dirty(s, &vip->vip));
	return 0;
}

int vip_doubts_note(struct cluster_state *s, const struct object_key *key)
{
	struct ip_addr vip;
	uint8_t protocol;
	uint16_t port;
	if (key->kind == OBJECT_VIP || key->kind == OBJECT_BINDING || object_is_vip_mark(key->kind))
		return mark_vip_dirty(s, &key->addr);
	if (addr_index_pair(&s->doubted, 2 * s->store.vips.n - 1) != nullptr) // all are in both sets
		return 0;
	if (key->kind == OBJECT_UNHEALTHY && endpoint_key_parse(key->name, &vip, &protocol, &port) == 0)
		return mark_vip_dirty(s, &vip);
	if (key->kind == OBJECT_DIP || key->kind == OBJECT_DIP_POLICY || key->kind == OBJECT_DRAIN ||
	    key->kind == OBJECT_UNHEALTHY)
		return mark_holders_dirty(s, &key->addr);
	const struct object_key gone = object_key_of_name(OBJECT_HOST_GONE, key->name);
	const bool may_be_revoked = key->kind == OBJECT_HOST && store_lookup_mark(&s->store, &gone) != nullptr;
	if (key->kind != OBJECT_HOST_GONE && !may_be_revoked)
		return 0;
	uint32_t i = 0;
	for (const struct dip_info *dip; (dip = cluster_state_next_involved(s, key->name, &i)) != nullptr;)
		TRY(mark_holders_dirty(s, &dip->dip));
	return 0;
}

bool dirty_vips_settle(struct cluster_state *s, const struct ip_addr *vip)
{
	const bool is_healthy = vip_is_healthy(&s->store, store_lookup_vip(&s->store, vip));
	if (is_healthy)
		addr_index_remove(&s->doubted, DIRTY_VIPS_KEY, vip);
	return is_healthy;
}

// ---- grades ----

static bool has_mark_of_leader(const struct store *store, enum object_kind kind, const struct ip_addr *vip)
{
	const struct object_key key = { .kind = kind, .addr = *vip, .name = VIP_MARK_OF_LEADER };
	return store_lookup_mark(store, &key) != nullptr;
}

static struct graded_vip make_graded(const struct store *store, const struct vip_config *vip)
{
	struct vip_health h = vip_health_of(store, vip);
	struct graded_vip v = { vip->vip, addr_index_key_of_name(vip->tenant), vip_health_grade(&h), false };
	if (!has_mark_of_leader(store, OBJECT_VIP_BLACKHOLE, &vip->vip) &&
	    !has_mark_of_leader(store, OBJECT_VIP_DIVERT, &vip->vip))
		h.away = nullptr; // an operator's mark is not a fault
	v.is_faulty = vip_health_grade(&h) != GRADE_WHOLE;
	return v;
}

const struct ip_addr *dirty_vips_next_ungraded(const struct cluster_state *s)
{
	return addr_index_at(&s->doubted, UNGRADED_KEY, 0);
}

int dirty_vips_grade(struct cluster_state *s, const struct vip_config *vip)
{
	const struct graded_vip v = make_graded(&s->store, vip);
	if (v.grade == GRADE_WHOLE)
		(void)owned_array_remove(&s->graded, &v, compare_graded);
	else if (owned_array_put(&s->graded, &v, sizeof v, compare_graded) != 0)
		return ERR_NO_MEMORY;
	addr_index_remove(&s->doubted, UNGRADED_KEY, &vip->vip);
	return 0;
}

enum vip_grade dirty_vips_last_grade(const struct cluster_state *s, const struct ip_addr *vip)
{
	const struct graded_vip *v = paged_array_lookup(&s->graded, vip, compare_graded);
	return v != nullptr ? v->grade : GRADE_WHOLE;
}
