// A shared address is a DIP that a few other DIPs, its sharers, may claim (docs/internals/shared-addresses.md).
// It is always attached at the interface of one of them, the holder, and is stopped only while all of them are.
#pragma once

#include "common/model/ip_addr.h"

#define LIMIT_SHARERS 4 // of one address
#define LIMIT_SHARED_PER_DIP 32 // addresses that one DIP may share

// The request that a change makes. No stored DIP has one. Only the agent of a sharer's host sends the last three, with
// that sharer as `holder` and without a list.
enum sharing_step : uint8_t {
	SHARING_NONE,
	SHARING_SET, // creates the address, or replaces its sharers
	SHARING_ANNOUNCED, // the sharer has announced the address, `claimed_ms` ago
	SHARING_PRESENT, // it answers for the address, which counts only while the holder does not
	SHARING_ABSENT, // the holder no longer answers for it
};

struct dip_sharing {
	uint64_t claimed_ms; // the latest announcement, by the managers' clock; 0: there was none
	uint32_t n_sharers; // 0: the DIP is not shared
	struct ip_addr sharers[LIMIT_SHARERS];
	struct ip_addr holder;
	bool is_claimed; // the holder's VM has the address. Otherwise it only waits there
	enum sharing_step step;
};

static inline bool dip_sharing_is_on(const struct dip_sharing *s)
{
	return s->n_sharers > 0;
}

static inline bool dip_sharing_has(const struct dip_sharing *s, const struct ip_addr *dip)
{
	for (uint32_t i = 0; i < s->n_sharers; i++)
		if (ip_addr_equal(&s->sharers[i], dip))
			return true;
	return false;
}
