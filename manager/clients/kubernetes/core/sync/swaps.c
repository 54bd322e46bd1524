// Finds VIPs that wait for each other's addresses. One command moves them all, so a refusal leaves each where it is.
#include "manager/clients/kubernetes/core/sync/plan.h"

#define NO_STEP UINT32_MAX

// A VIP whose address would serve the one before it.
struct step {
	const struct sync_slot *slot;
	uint32_t before;
};

void sync_set_blocked_move(struct kube_sync *s, struct sync_slot *slot, const struct vip_config *moved)
{
	vip_config_destroy(slot->blocked_move);
	slot->blocked_move = moved != nullptr ? vip_config_clone(moved) : nullptr;
	if (moved != nullptr && sync_has_memory(s, slot->blocked_move != nullptr))
		sync_queue_append(&s->blocked, &slot->blocked);
	else
		sync_queue_remove(&slot->blocked);
}

// A VIP that takes any address of a pool leaves the requested ones to those that request them.
static bool would_serve(const struct kube_sync *s, const struct vip_config *present, const struct vip_config *moved)
{
	if (!vip_is_unplaced(moved))
		return ip_addr_equal(&present->vip, &moved->vip);
	return kube_family_of(&present->vip) == kube_family_of(&moved->vip) && strcmp(present->pool, moved->pool) == 0 &&
	       !sync_claimants_of(s, sync_holder(s, &present->vip), &present->vip).is_requested_elsewhere;
}

static bool has_step(const struct step *steps, uint32_t n, const struct sync_slot *slot)
{
	for (uint32_t i = 0; i < n; i++)
		if (steps[i].slot == slot)
			return true;
	return false;
}

// Searches breadth first, from steps[0]. Returns the step that takes the first one's address, or NO_STEP.
static uint32_t find_cycle(const struct kube_sync *s, const struct vip_config *moved, struct step *steps)
{
	for (uint32_t i = 0, n = 1; i < n; i++) {
		const struct vip_config *wanted = i == 0 ? moved : steps[i].slot->blocked_move;
		for (struct sync_link *l = s->blocked.first; l != nullptr; l = l->next) {
			const struct sync_slot *slot = SYNC_OWNER(l, struct sync_slot, blocked);
			// Only the blocked move of a settled group is up to date.
			if (!would_serve(s, slot->vip, wanted) || !sync_group_is_settled(sync_holder(s, &slot->vip->vip)) ||
			    has_step(steps, n, slot))
				continue;
			steps[n] = (struct step){ slot, i };
			if (would_serve(s, steps[0].slot->vip, slot->blocked_move))
				return n;
			n += n < SYNC_BATCH_VIPS - 1;
		}
	}
	return NO_STEP;
}

uint32_t sync_swap_find(const struct kube_sync *s, const struct sync_slot *slot, const struct vip_config *moved,
                        const struct sync_slot *ret_partners[SYNC_BATCH_VIPS])
{
	struct step steps[SYNC_BATCH_VIPS] = { { slot, NO_STEP } };
	uint32_t n = 0;
	for (uint32_t i = find_cycle(s, moved, steps); i != NO_STEP && i != 0; i = steps[i].before)
		ret_partners[n++] = steps[i].slot;
	return n;
}
