// The rates of common/base/allowance.h on many CPUs. A packet only reads the shared due. Its CPU notes the price as a
// debt, and pays once that has grown to a batch. So all CPUs and the worker admit packets at the same times, and an
// idle CPU withholds nothing from the others.
#pragma once

#include "mux/bpf/samples.h"
#include "mux/core/overload/budgets.h"

SHARED_MEMORY(cache_budgets, struct cache_budgets);

struct payer {
	struct cache_budgets *budgets;
	struct cache_cpu *cpu;
	__u64 price_mask; // 0: the worker will pay for this packet
};

static __always_inline struct cache_budgets *find_budgets(void)
{
	if (!has_cache())
		return nullptr;
	return bpf_map_lookup_elem(&cache_budgets, &(__u32){ 0 });
}

static __always_inline bool find_payer(struct payer *ret_payer)
{
	*ret_payer = (struct payer){ find_budgets(), find_cpu(), UINT64_MAX };
	return ret_payer->budgets != nullptr && ret_payer->cpu != nullptr;
}

// Returns `index`, limited to `last`. The verifier must see the check of the very register that indexes the array.
static __always_inline __u64 at_most(__u64 index, __u64 last)
{
	OPAQUE(index);
	if (index > last)
		index = last;
	OPAQUE(index);
	return index;
}

static __always_inline volatile uint64_t *find_due(struct payer p, __u32 due)
{
	return &p.budgets->dues[at_most(due, DUE_OF_MAX_PPS)];
}

static __always_inline struct cache_debt *find_debt(struct payer p, __u32 due)
{
	if (due == DUE_OF_MAX_PPS)
		return &p.cpu->max_pps_debt;
	return &p.cpu->debts[at_most(due % CACHE_DEBTS, CACHE_DEBTS - 1)];
}

// Returns true if a debt is small enough for the CPU to put off paying it.
static __always_inline bool is_within_batch(struct payer p, __u64 debt, __u64 burst)
{
	return debt < allowance_time(BUDGET_BATCH_US) && debt < burst >> (p.budgets->batch_shift % 64);
}

// Adds a CPU's debt to the shared due time. Linux 5.10 cannot compare and swap, so the store may hide another CPU's
// payment, but only while the whole burst is left.
static __always_inline void pay_debt(struct payer p, __u32 due, __u64 debt)
{
	volatile uint64_t *time = find_due(p, due);
	if (debt == 0)
		return;
	if (*time < p.cpu->now)
		*time = p.cpu->now + debt;
	else
		ATOMIC_ADD(time, debt);
}

// Reads the clock, and charges `price` to a rate. Returns false if the rate is exceeded. This is the slow path of
// spend. It takes no pointer, so that Linux 5.10 checks it only once.
__noinline int spend_by_clock(__u32 due, __u64 price, __u64 burst)
{
	struct payer p;
	if (!find_payer(&p))
		return false;
	p.cpu->now = allowance_time(bpf_ktime_get_ns() / 1000);
	if (*find_due(p, due) > p.cpu->now + burst)
		return false;
	struct cache_debt *debt = find_debt(p, due);
	if (debt->due != due) {
		pay_debt(p, debt->due, debt->price);
		*debt = (struct cache_debt){ .due = due };
	}
	price += debt->price;
	debt->price = 0;
	if (is_within_batch(p, price, burst))
		debt->price = (__u32)price;
	else
		pay_debt(p, due, price);
	return true;
}

// Charges `price` to a rate, as allowance_take does. Returns false if the rate is exceeded.
// A packet that was due at the CPU's last reading of the clock is still due, so most packets need no new reading.
static __always_inline bool spend(struct payer p, __u32 due, __u64 price, __u64 burst)
{
	struct cache_debt *debt = find_debt(p, due);
	price &= p.price_mask;
	if (debt->due != due || !is_within_batch(p, debt->price + price, burst) || *find_due(p, due) > p.cpu->now + burst)
		return spend_by_clock(due, price, burst);
	debt->price += (__u32)price;
	return true;
}
