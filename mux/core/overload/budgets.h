// The state of a mux's limits on a shared uplink. The worker (kernel_gate.h) and the filters (mux/bpf/budget.h) both
// map it, so a limit holds for the sum of their packets. Times and prices are as in allowance.h, by the filters' clock.
#pragma once

#include "common/base/allowance.h"
#include "common/bpf/cache/mux_layout.h"
#include "mux/core/overload/seen_syns.h"

#define BUDGET_BATCH_US 250 // of a rate that a CPU may use before it pays
#define BUDGET_BATCHES_SHIFT 3 // the batches of all CPUs are at most an eighth of the burst

enum {
	DUES_PER_VIP = CACHE_OVER_SHARE + 1, // a struct vip_dues
	DUE_OF_MAX_PPS = (LIMIT_VIPS + 1) * DUES_PER_VIP,
};

// The twin of one of the worker's struct token_shares, by which the filters drop the packets that it would not answer.
// Its times and prices are in nanoseconds.
enum { ANSWER_SHARES = 32, REFUSED_DATAGRAMS = 4096 };
struct answer_budget {
	uint64_t own_price;
	uint64_t rest_price;
	uint64_t burst;
	uint64_t rest;
	uint64_t own[ANSWER_SHARES];
};

struct cache_budgets {
	uint64_t batch_shift; // gives a CPU's batch from a burst
	uint64_t max_pps_price; // 0: the mux has no max_pps
	uint64_t max_pps_burst;
	// Fair shares take the place of max_pps until this time, which the worker of an overloaded mux keeps ahead.
	uint64_t shares_until;
	uint64_t level; // as in fair_share.h
	alignas(64) uint64_t dues[DUE_OF_MAX_PPS + 1];
	alignas(64) struct answer_budget echo_replies;
	struct answer_budget refusals;
	uint32_t refused_datagrams[REFUSED_DATAGRAMS]; // tags of those whose first fragment was dropped
	alignas(64) struct seen_syns syns;
};
