// A rate limit that many share, such that who floods leaves the others a part of it: a tenth of the rate everybody has for himself, by a hash
// under a seed that nobody outside knows, and beyond that all take from the rest. So one alone has the whole rate, and all at once have
// together four times as much. Two of the same hash share their tenth. Pure: the time comes in.
#pragma once

#include "common/base/token_bucket.h"

#define TOKEN_SHARES 32
#define TOKEN_OWN_PART 10 // of the rate

struct token_shares {
	struct token_bucket rest;
	struct token_bucket own[TOKEN_SHARES];
};

// rate_per_s and burst: multiples of TOKEN_OWN_PART.
static inline void token_shares_init(struct token_shares *s, uint32_t rate_per_s, uint32_t burst, struct mono_time now)
{
	const uint32_t own_rate = rate_per_s / TOKEN_OWN_PART;
	const uint32_t own_burst = burst / TOKEN_OWN_PART;
	token_bucket_init(&s->rest, rate_per_s - own_rate, burst - own_burst, now);
	for (uint32_t i = 0; i < TOKEN_SHARES; i++)
		token_bucket_init(&s->own[i], own_rate, own_burst, now);
}

static inline bool token_shares_take(struct token_shares *s, uint64_t hash, struct mono_time now)
{
	return token_bucket_take(&s->own[hash % TOKEN_SHARES], now) || token_bucket_take(&s->rest, now);
}

// Would token_shares_take succeed?
static inline bool token_shares_has(const struct token_shares *s, uint64_t hash, struct mono_time now)
{
	return token_bucket_has(&s->own[hash % TOKEN_SHARES], now) || token_bucket_has(&s->rest, now);
}
