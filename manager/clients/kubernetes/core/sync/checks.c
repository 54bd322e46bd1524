// Asks whether VIPs are served, before their addresses go into a status. Reviews then ask again, in turns.
#include "manager/clients/kubernetes/core/sync/claims.h"

#define REVIEW_US 1500000
#define REVIEW_VIP_US 10000 // more, for each VIP of the last review

void sync_check_want(struct kube_sync *s, struct sync_group *g, enum kube_family f)
{
	if (g->slots[f].serving != SERVING_UNKNOWN)
		return;
	g->slots[f].serving = SERVING_WANTED;
	sync_queue_append(&s->unchecked, &g->check);
}

// The slot of an address that was in a status before a restart stays SERVING_UNKNOWN.
static bool counts_as_served(const struct sync_slot *slot)
{
	return slot->vip != nullptr && (slot->serving == SERVING_YES || slot->serving == SERVING_UNKNOWN);
}

static void begin_review(struct kube_sync *s, struct kube_check *c)
{
	for (; s->review_idx < s->groups.n && c->n_vips + KUBE_FAMILIES <= KUBE_CHECK_VIPS; s->review_idx++) {
		const struct sync_group *g = paged_array_at(&s->groups, s->review_idx);
		for (const struct sync_slot *slot = g->slots; slot < g->slots + KUBE_FAMILIES; slot++)
			if (counts_as_served(slot) && sync_group_is_wanted(g))
				c->vips[c->n_vips++] = (struct kube_checked_vip){ .vip = slot->vip->vip };
	}
	if (s->review_idx >= s->groups.n)
		s->review_idx = 0;
	s->wants_review = false;
	s->review_due = mono_add_us(s->now, REVIEW_US + (uint64_t)c->n_vips * REVIEW_VIP_US);
	c->version = 0;
}

struct kube_check *kube_sync_next_check(struct kube_sync *s)
{
	struct kube_check *c = &s->check;
	if (!sync_may_act(s) || c->n_vips > 0)
		return nullptr;
	while (s->unchecked.first != nullptr && c->n_vips + KUBE_FAMILIES <= KUBE_CHECK_VIPS) {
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
	c->is_unanswered = false;
	c->is_review = c->n_vips == 0 && s->wants_review;
	if (c->is_review)
		begin_review(s, c);
	return c->n_vips > 0 ? c : nullptr;
}

// One miss does not count as a change, because a mux may be taking over, or connecting to a new leader.
static bool has_changed(const struct kube_check *c, const struct kube_checked_vip *v, struct sync_slot *slot)
{
	if (!c->is_review)
		return slot->serving == SERVING_ASKED;
	const bool was_missed = slot->was_missed;
	const uint8_t known_gap = slot->serving == SERVING_YES ? slot->gap : 0;
	const struct fault_row *known_fault = slot->serving == SERVING_YES ? slot->fault : nullptr;
	slot->was_missed = (!v->is_served || v->gap != known_gap || v->fault != known_fault) && !c->is_unanswered;
	return was_missed && slot->was_missed && counts_as_served(slot);
}

void kube_sync_on_checked(struct kube_sync *s, struct mono_time now)
{
	s->now = now;
	for (const struct kube_checked_vip *v = s->check.vips; v < s->check.vips + s->check.n_vips; v++) {
		struct sync_group *g = sync_holder(s, &v->vip);
		struct sync_slot *slot = g != nullptr ? &g->slots[kube_family_of(&v->vip)] : nullptr;
		if (slot == nullptr || !has_changed(&s->check, v, slot))
			continue;
		slot->serving = v->is_served ? SERVING_YES : SERVING_NO;
		slot->gap = v->gap;
		slot->fault = v->fault;
		slot->was_missed = false;
		slot->unserved_why = v->why != nullptr ? v->why : "muxes and agents have not confirmed it";
		sync_group_wake(s, g, true);
	}
	s->check.n_vips = 0;
}
