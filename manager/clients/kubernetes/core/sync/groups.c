// The groups, and the last known state of their VIPs.
#include <stdcountof.h>

#include "manager/clients/kubernetes/core/sync/claims.h"

static int compare_group(const void *name, const void *item)
{
	return strcmp(name, (*(const struct sync_group *const *)item)->name);
}

struct sync_group *sync_group_lookup(const struct kube_sync *s, const char *name)
{
	return paged_array_lookup(&s->groups, name, compare_group);
}

uint32_t sync_group_seek(const struct kube_sync *s, const char *name)
{
	void *found;
	return paged_array_find(&s->groups, name, compare_group, &found);
}

struct sync_group *sync_group_insert(struct kube_sync *s, const char *name)
{
	void *found;
	const uint32_t i = paged_array_find(&s->groups, name, compare_group, &found);
	if (found != nullptr)
		return found;
	struct sync_group *g = memory_array(1, sizeof *g);
	if (!sync_has_memory(s, g != nullptr && paged_array_insert(&s->groups, i, g) == 0)) {
		memory_free(g);
		return nullptr;
	}
	text_copy(g->name, sizeof g->name, name);
	return g;
}

bool sync_group_is_wanted(const struct sync_group *g)
{
	for (struct sync_link *l = g->members.first; l != nullptr; l = l->next)
		if (sync_member(l)->is_wanted)
			return true;
	return false;
}

void sync_slot_forget_refusal(struct sync_slot *slot, enum sync_attempt attempt)
{
	if (slot->refusals[attempt] != nullptr)
		vip_config_destroy(slot->refusals[attempt]->vip);
	memory_free(slot->refusals[attempt]);
	slot->refusals[attempt] = nullptr;
}

void sync_slot_forget_refusals(struct sync_slot *slot)
{
	for (enum sync_attempt a = 0; a < SYNC_ATTEMPTS; a++)
		sync_slot_forget_refusal(slot, a);
	slot->full = (struct kube_pool_set){};
}

static void drop_vip(struct kube_sync *s, struct sync_group *g, enum kube_family f)
{
	struct sync_slot *slot = &g->slots[f];
	if (slot->vip != nullptr)
		object_index_remove(&s->holders, &slot->vip->vip, g);
	vip_config_destroy(slot->vip);
	slot->vip = nullptr;
	slot->serving = SERVING_UNKNOWN;
	sync_slot_forget_refusals(slot);
	sync_set_blocked_move(s, slot, nullptr);
}

void sync_group_remove(struct kube_sync *s, struct sync_group *g)
{
	void *found;
	for (enum kube_family f = 0; f < KUBE_FAMILIES; f++)
		drop_vip(s, g, f);
	sync_queue_remove(&g->stage);
	sync_queue_remove(&g->check);
	sync_timer_stop(&s->retries, &g->retry);
	paged_array_remove(&s->groups, paged_array_find(&s->groups, g->name, compare_group, &found));
	memory_free(g);
}

// ---- waking ----

// A group that waits for a request keeps its place, because it is planned again when its turn comes.
void sync_group_wake(struct kube_sync *s, struct sync_group *g, bool is_urgent)
{
	if (g == nullptr)
		return;
	const bool is_promoted = is_urgent && !g->is_urgent && sync_is_active(s);
	g->is_urgent |= is_promoted;
	if (sync_group_is_settled(g) || (is_promoted && g->stage.queue != &s->stages[STAGE_SENT]))
		sync_queue_append(&s->stages[g->is_urgent ? STAGE_DIRTY : STAGE_DIRTY_BULK], &g->stage);
}

void sync_group_need_lookup(struct kube_sync *s, struct sync_group *g)
{
	if (g == nullptr)
		return;
	g->is_unsure = true;
	if (g->stage.queue != &s->stages[STAGE_SENT])
		sync_queue_append(&s->stages[STAGE_LOOKUP], &g->stage);
}

void sync_group_retry(struct kube_sync *s, struct sync_group *g)
{
	for (struct sync_slot *slot = g->slots; slot < g->slots + KUBE_FAMILIES; slot++) {
		if (slot->serving == SERVING_NO)
			slot->serving = SERVING_UNKNOWN;
		for (enum sync_attempt a = 0; a < SYNC_ATTEMPTS; a++)
			if (slot->refusals[a] != nullptr)
				slot->refusals[a]->is_due = true;
		slot->full = (struct kube_pool_set){};
	}
	sync_group_wake(s, g, false);
}

void sync_groups_wake(struct kube_sync *s)
{
	for (uint32_t i = 0; i < s->groups.n; i++)
		sync_group_wake(s, paged_array_at(&s->groups, i), false);
}

void sync_address_wake(struct kube_sync *s, const struct ip_addr *addr)
{
	sync_group_wake(s, sync_holder(s, addr), false);
	struct object_walk walks[] = { object_index_at(&s->claims, addr), object_index_at(&s->requests, addr) };
	for (size_t i = 0; i < countof(walks); i++)
		for (const struct sync_entry *e; (e = sync_next_claimant(&walks[i])) != nullptr;)
			sync_group_wake(s, e->group, false);
}

// ---- VIPs ----

static bool has_new_port(const struct vip_config *old, const struct vip_config *vip)
{
	for (uint32_t i = 0; i < vip->n_endpoints; i++)
		if (vip_config_lookup_endpoint(old, vip->endpoints[i].protocol, vip->endpoints[i].port) == nullptr)
			return true;
	return false;
}

static void take_address(struct kube_sync *s, struct sync_group *g, struct vip_config *vip)
{
	const enum kube_family f = kube_family_of(&vip->vip);
	struct sync_group *former = sync_holder(s, &vip->vip);
	if (former != nullptr) {
		drop_vip(s, former, f);
		sync_group_need_lookup(s, former);
	}
	g->slots[f].vip = vip;
	g->slots[f].last_addr = vip->vip;
	sync_has_memory(s, object_index_insert(&s->holders, &vip->vip, g) == 0);
	sync_address_wake(s, &vip->vip);
}

bool sync_group_set_vip(struct kube_sync *s, struct sync_group *g, enum kube_family f, struct vip_config *vip)
{
	struct sync_slot *slot = &g->slots[f];
	struct vip_config *old = slot->vip;
	slot->list = s->sources[KUBE_SOURCE_MANAGERS].list;
	if (old == nullptr ? vip == nullptr : vip != nullptr && vip_config_equal(old, vip)) {
		vip_config_destroy(vip);
		return false;
	}
	if (old != nullptr)
		sync_address_wake(s, &old->vip);
	if (old != nullptr && vip != nullptr && ip_addr_equal(&old->vip, &vip->vip)) {
		if (has_new_port(old, vip))
			slot->serving = SERVING_UNKNOWN;
		vip_config_destroy(old);
		slot->vip = vip;
		return true;
	}
	drop_vip(s, g, f);
	if (vip != nullptr)
		take_address(s, g, vip);
	return true;
}

// A periodic list may be older than our last command, so it only marks the group for a lookup. The lookup that follows
// cannot overlap a command.
static void take_listed(struct kube_sync *s, struct sync_group *g, enum kube_family f, struct vip_config *vip)
{
	struct sync_slot *slot = &g->slots[f];
	if (!s->sources[KUBE_SOURCE_MANAGERS].is_complete) {
		sync_group_set_vip(s, g, f, vip);
		return;
	}
	slot->list = s->sources[KUBE_SOURCE_MANAGERS].list;
	if (vip == nullptr || slot->vip == nullptr || !vip_config_equal(slot->vip, vip)) {
		g->is_suspect |= sync_group_is_settled(g);
		sync_group_need_lookup(s, g);
	}
	vip_config_destroy(vip);
}

void kube_sync_on_vip(struct kube_sync *s, struct vip_config *vip, uint64_t version)
{
	const bool is_relevant = s->sources[KUBE_SOURCE_MANAGERS].is_listing && vip->name[0] != '\0' &&
	                         strcmp(vip->tenant, s->config.mapping->tenant) == 0;
	struct sync_group *g = is_relevant ? sync_group_insert(s, vip->name) : nullptr;
	if (g == nullptr) {
		vip_config_destroy(vip);
		return;
	}
	if (!s->sources[KUBE_SOURCE_MANAGERS].is_complete)
		s->version = version;
	take_listed(s, g, kube_family_of(&vip->vip), vip);
}

void sync_groups_sweep(struct kube_sync *s)
{
	for (uint32_t i = 0; i < s->groups.n; i++) {
		struct sync_group *g = paged_array_at(&s->groups, i);
		for (enum kube_family f = 0; f < KUBE_FAMILIES; f++)
			if (g->slots[f].vip != nullptr && g->slots[f].list != s->sources[KUBE_SOURCE_MANAGERS].list)
				take_listed(s, g, f, nullptr);
	}
}
