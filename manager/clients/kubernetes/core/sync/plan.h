// The next change that each VIP of a group needs. A plan changes nothing, and holds until the next fact.
#pragma once

#include "manager/clients/kubernetes/core/sync/claims.h"

struct sync_change {
	struct vip_config *vip; // to put, or to delete; NULL: there is nothing to send
	enum sync_attempt attempt;
	struct sync_group *donor; // the change renames this group's VIP
	// If there is nothing to send:
	bool is_applied; // the managers have the mapped document
	const struct sync_refusal *refusal; // why the VIP is not as requested
	const struct sync_refusal *stuck; // why it does not even follow its pods
	struct ip_addr taken; // the address that it needs, and that another Service has
	struct vip_config *blocked_move; // where it wants to be, and cannot go by itself
};

struct sync_plan {
	struct kube_member *members; // the wanted ones, then the guests
	uint32_t n_wanted;
	struct kube_service *guests; // shallow copies
	uint32_t n_guests;
	struct sync_change changes[KUBE_FAMILIES];
};

// Maps the group's Services, and plans the next change for each family. Returns false if out of memory, and the plan
// then needs no sync_plan_fini.
NODISCARD bool sync_plan_init(struct sync_plan *p, struct kube_sync *s, const struct sync_group *g);
void sync_plan_fini(struct sync_plan *p);

// Finds the VIPs that must move together with this one, and returns their number, which may be 0. The first of them
// takes this slot's address, each further one takes its predecessor's, and this slot takes that of the last.
uint32_t sync_swap_find(const struct kube_sync *s, const struct sync_slot *slot, const struct vip_config *moved,
                        const struct sync_slot *ret_partners[SYNC_BATCH_VIPS]);
