// A VIP's limits as the gate asks for them: each has a price, and a time at which the next packet is due (allowance.h).
#pragma once

#include "common/model/vip_policy.h"
#include "common/base/allowance.h"

struct policy_limits { // a price of 0: no limit
	uint64_t packet;
	uint64_t bits;
	uint64_t syn;
	uint64_t burst;
};

struct vip_dues { // what workers have counted for each
	_Atomic uint64_t syn;
	_Atomic uint64_t packet;
	_Atomic uint64_t bits;
	_Atomic uint64_t share; // only on a shared uplink. Otherwise each worker has its own
};

static inline struct policy_limits policy_limits_of(const struct vip_limits *l)
{
	return (struct policy_limits){ .packet = l->pps != 0 ? allowance_price(l->pps) : 0,
		                           .bits = l->bps != 0 ? allowance_bits_price(l->bps) : 0,
		                           .syn = l->syn_per_s != 0 ? allowance_price(l->syn_per_s) : 0,
		                           .burst = allowance_time(l->burst_ms * 1000ull) };
}
