// A backend that joins serving ones gets no clients until its first probe has passed.
//
// If none of the serving backends stays, as in a new endpoint, the new ones get no mark and serve at once. The leader
// then marks only those whose probe takes long (manager/core/health/first_probes.h).
#include <string.h>

#include "common/base/scope.h"
#include "common/base/sorted.h"
#include "common/model/stored_causes.h"
#include "manager/core/state/cluster_state_parts.h"
#include "manager/core/state/marks.h"

// Returns true if a backend other than `except` has got the endpoint's clients before the command, and can still
// answer them. `old` is the endpoint's former configuration. The store must still have the former history.
static bool keeps_serving_backend(const struct store *store, const struct ip_addr *vip, const struct endpoint *old,
                                  const struct endpoint *e, const struct ip_addr *except)
{
	const struct endpoint_history *h = vip_history_lookup(store_lookup_history(store, vip), e->protocol, e->port);
	for (const struct endpoint_dip *d = e->dips; old != nullptr && d < e->dips + e->n_dips; d++) {
		const struct endpoint_dip *was = endpoint_lookup_counterpart(old, e, d);
		if ((except != nullptr && ip_addr_equal(&d->dip, except)) || was == nullptr)
			continue;
		if (endpoint_history_serves(h, was) && marks_dip_can_answer(store, &d->dip))
			return true;
	}
	return false;
}

static int add_unprobed(struct cluster_state *s, const struct ip_addr *vip, const struct endpoint *e,
                        const struct endpoint_dip *d, bool stays_out, struct progress *p)
{
	if (!endpoint_is_probed(e, d))
		return 0;
	struct change put = { .key = marks_key_of_backend(vip, e, d),
		                  .mark = { .since_ms = p->now_ms, .cause = PROBE_AWAITED } };
	if (store_lookup_member(&s->store, vip, &d->dip) == nullptr || store_lookup_mark(&s->store, &put.key) != nullptr)
		return 0;
	TRY(touched_list_append(&p->unprobed, &put.key, false));
	return stays_out ? cluster_state_touch(s, &put, p) : 0;
}

// `old` is NULL for a new VIP.
static int follow_vip(struct cluster_state *s, const struct vip_config *old, const struct vip_config *vip,
                      struct progress *p)
{
	for (uint32_t i = 0; vip != nullptr && i < vip->n_endpoints; i++) {
		const struct endpoint *e = &vip->endpoints[i];
		if (e->probe.type == PROBE_NONE && e->n_own_probes == 0)
			continue;
		const struct endpoint *was = old != nullptr ? vip_config_lookup_endpoint(old, e->protocol, e->port) : nullptr;
		const bool stays_out = keeps_serving_backend(&s->store, &vip->vip, was, e, nullptr);
		for (const struct endpoint_dip *d = e->dips; d < e->dips + e->n_dips; d++)
			if (endpoint_lookup_counterpart(was, e, d) == nullptr)
				TRY(add_unprobed(s, &vip->vip, e, d, stays_out, p));
	}
	return 0;
}

// A VM that moves keeps running, so it is as healthy as it was.
static bool has_started(const struct change *old, const struct dip_info *dip)
{
	if (old->is_delete || old->dip.is_stopped)
		return true;
	return strcmp(old->dip.host, dip->host) != 0 && dip->move.number == 0;
}

static int compare_old_vip(const void *addr, const void *item)
{
	return ip_addr_compare(addr, &(*(const struct change *const *)item)->key.addr);
}

// Returns the endpoint as it was before the command, or NULL if it is new.
static const struct endpoint *lookup_former(const struct old_vips *old, const struct vip_config *vip,
                                            const struct endpoint *e)
{
	const struct change *const *undo =
		sorted_lookup(&vip->vip, old->items, old->n, sizeof *old->items, compare_old_vip);
	if (undo == nullptr)
		return e;
	return (*undo)->is_delete ? nullptr : vip_config_lookup_endpoint((*undo)->vip, e->protocol, e->port);
}

static int follow_dip(struct cluster_state *s, const struct change *old, const struct old_vips *old_vips,
                      struct progress *p)
{
	const struct ip_addr *addr = &old->key.addr;
	const struct dip_info *dip = store_lookup_dip(&s->store, addr);
	if (dip == nullptr || !has_started(old, dip))
		return 0;
	uint32_t i = 0;
	for (const struct vip_config *vip; (vip = cluster_state_next_holder(s, addr, &i)) != nullptr;) {
		for (const struct endpoint *e = vip->endpoints; e < vip->endpoints + vip->n_endpoints; e++) {
			const struct endpoint_dip *d = endpoint_lookup_dip(e, addr);
			if (d == nullptr)
				continue;
			const bool stays_out =
				keeps_serving_backend(&s->store, &vip->vip, lookup_former(old_vips, vip, e), e, addr);
			for (; d != nullptr; d = endpoint_next_instance(e, d))
				TRY(add_unprobed(s, &vip->vip, e, d, stays_out, p));
		}
	}
	return 0;
}

int cluster_state_mark_unprobed(struct cluster_state *s, struct progress *p)
{
	struct old_vips old_vips = {};
	if (s->store.schema < SCHEMA_EXPLICIT || s->is_prediction || p->undo.n == 0)
		return 0;
	int code = cluster_state_collect_old_vips(&p->undo, &old_vips);
	for (const struct change *old = p->undo.items; code == 0 && old < p->undo.items + p->undo.n; old++) {
		if (old->key.kind == OBJECT_VIP)
			code = follow_vip(s, old->is_delete ? nullptr : old->vip, store_lookup_vip(&s->store, &old->key.addr), p);
		else if (old->key.kind == OBJECT_DIP)
			code = follow_dip(s, old, &old_vips, p);
	}
	memory_free(old_vips.items);
	return code;
}
