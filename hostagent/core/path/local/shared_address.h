// What ARP and Neighbor Discovery tell of a shared address (config/shares.h).
#pragma once

#include "hostagent/core/path/packet/decision.h"

// Returns true if the VM behind the port may claim this shared address.
static inline bool shared_address_is_at(const struct agent *a, uint16_t port, const struct ip_addr *addr)
{
	return share_list_lookup(&a->config->shares.addresses, port, addr) != nullptr;
}

// Records that a VM has announced a shared address, or answered a probe for it, and consumes the packet. Returns false,
// and decides nothing, if the VM does not share that address.
static inline bool shared_address_take(struct agent *a, uint16_t port, const struct ip_addr *addr, bool is_announcement,
                                       struct decision *d)
{
	const struct agent_shares *shares = &a->config->shares;
	const struct agent_share *share = share_list_lookup(&shares->addresses, port, addr);
	if (share == nullptr)
		return false;
	struct share_signs *signs = &shares->states[share - shares->addresses.items].signs;
	__atomic_store_n(is_announcement ? &signs->announced_us : &signs->answered_us, a->now.us, __ATOMIC_RELAXED);
	counter_add(&a->counters.shared_announcements, is_announcement);
	return decide_drop(d, DROP_NONE);
}
