// On a dedicated uplink the kernel has no routes, so the filters send to the worker's gateways. This is the twin of
// neighbor_table_select.
#pragma once

#include "common/bpf/lib/buckets.h"

// Returns the MAC address of the gateway for this hash, as the low 48 bits of a word. Returns 0 if there is none.
__noinline __u64 find_gateway(__u32 is_ip6, __u32 hash)
{
	const struct cache_control *control = find_control_block();
	if (control == nullptr)
		return 0;
	const volatile struct cache_gateways *g = is_ip6 ? &control->gateways[1] : &control->gateways[0];
	const __u32 n = g->n;
	if (n == 0)
		return 0;
	return g->macs[hash % n % CACHE_GATEWAYS];
}

// Returns the MAC address of a flow's gateway, as find_gateway does. All packets between a client and a whole VIP
// take one gateway.
static __always_inline __u64 find_gateway_of_flow(const struct cache_key *key, bool is_ip6, bool is_to_vm)
{
	return find_gateway(is_ip6, (__u32)hash_flow(key, is_ip6, is_to_vm));
}
