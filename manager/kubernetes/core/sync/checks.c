// Asks whether VIPs are served, before their addresses go into a status.
#include "manager/kubernetes/core/sync/claims.h"

void sync_check_want(struct kube_sync *s, struct sync_group *g, enum kube_family f)
{
	if (g->slots[f].serving != SERVING_UNKNOWN)
		return;
	g->slots[f].serving = SERVING_WANTED;
	sync_queue_append(&s->unchecked, &g->check);
}

struct kube_check *kube_sync_next_check(struct kube_sync *s)
{
	struct kube_check *c = &s->check;
	if (!sync_may_act(s) || c->n_vips > 0)
		return NULL;
	while (s->unchecked.first != NULL && c->n_vips + KUBE_FAMILIES <= KUBE_CHECK_VIPS) {
		struct sync_group *g = SYNC_OWNER(s->unchecked.first, struct sync_group, check);
		sync_queue_remove(&g->check);
		for (struct sync_slot *slot = g->slots; slot < g->slots + KUBE_FAMILIES; slot++) {
			if (slot->serving != SERVING_WANTED)
				continue;
			slot->serving = SERVING_ASKED;
			c->vips[c->n_vips++] = (struct kube_checked_vip){ .vip = slot->vip->vip, .announce = slot->vip->announce };
		}
	}
	c->version = s->version;
	return c->n_vips > 0 ? c : NULL;
}

void kube_sync_on_checked(struct kube_sync *s, struct mono_time now)
{
	s->now = now;
	for (const struct kube_checked_vip *v = s->check.vips; v < s->check.vips + s->check.n_vips; v++) {
		struct sync_group *g = sync_holder(s, &v->vip);
		struct sync_slot *slot = g != NULL ? &g->slots[kube_family_of(&v->vip)] : NULL;
		if (slot == NULL || slot->serving != SERVING_ASKED)
			continue;
		slot->serving = v->is_served ? SERVING_YES : SERVING_NO;
		slot->unserved_why = v->why != NULL ? v->why : "muxes and agents have not confirmed it";
		sync_group_wake(s, g, true);
	}
	s->check.n_vips = 0;
}
