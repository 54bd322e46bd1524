// The rate limit of the chain. It is meant for packets that no owner knows, so that a flood of them stays cheap, while
// any number of moved flows find their backends.
//
// The host that sends a packet along the chain cannot tell whether an owner knows it. It learns that when the packet
// comes back, so only a packet that comes back costs a token. When a share runs out of tokens, it counts as *flooded*
// for a second, and each packet then needs a token before it leaves.
// A packet may also get lost on the chain. A sample of the packets that leave therefore costs a token at all times.
// Threads: the worker.
#pragma once

#include "hostagent/core/path/state/state.h"

constexpr uint32_t CHAIN_FLOODED_US = 1000000;
constexpr uint32_t CHAIN_SAMPLE = 32; // one in so many packets that leave

static inline bool chain_limit_is_flooded(const struct agent *a, uint64_t share)
{
	return mono_is_before(a->now, a->chain_flooded_until[share % TOKEN_SHARES]);
}

// Returns true if the next packet that leaves costs a token although its share is not flooded.
static inline bool chain_limit_samples(const struct agent *a)
{
	return hash_mix64(a->now.us ^ a->counters.chain_forwarded << 32) % CHAIN_SAMPLE == 0;
}

// Takes a token of the share, or marks the share as flooded if it has none.
static inline void chain_limit_charge(struct agent *a, uint64_t share)
{
	if (!token_shares_take(&a->chain_limit, share, a->now) && !chain_limit_is_flooded(a, share))
		a->chain_flooded_until[share % TOKEN_SHARES] = mono_add_us(a->now, CHAIN_FLOODED_US);
}
