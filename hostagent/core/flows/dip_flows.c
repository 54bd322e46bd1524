#include "hostagent/core/flows/dip_flows.h"

static uint32_t next_place(uint32_t at)
{
	return (at + 1) % DIP_FLOWS_SLOTS;
}

static uint32_t find(const struct dip_flows *f, struct addr_ref dip)
{
	uint32_t at = dip_flows_start(dip);
	for (uint32_t i = 0; i < DIP_FLOWS_SLOTS; i++, at = next_place(at)) {
		uint64_t value = __atomic_load_n(&f->slots[at], __ATOMIC_RELAXED);
		if (value == 0)
			return DIP_FLOWS_NO_PLACE;
		if (value >> 32 == dip.value)
			return at;
	}
	return DIP_FLOWS_NO_PLACE;
}

// The first place that a DIP without one can have. What is put there does not cut off what lies behind.
static uint32_t find_vacant(const struct dip_flows *f, struct addr_ref dip)
{
	uint32_t at = dip_flows_start(dip);
	for (uint32_t i = 0; i < DIP_FLOWS_SLOTS; i++, at = next_place(at))
		if (f->n_flows[at] == 0)
			return at;
	return DIP_FLOWS_NO_PLACE;
}

uint32_t dip_flows_place_elsewhere(struct dip_flows *f, struct addr_ref dip)
{
	uint32_t at = find(f, dip);
	if (at != DIP_FLOWS_NO_PLACE)
		return at;
	at = find_vacant(f, dip);
	if (at != DIP_FLOWS_NO_PLACE)
		__atomic_store_n(&f->slots[at], (uint64_t)dip.value << 32, __ATOMIC_RELAXED);
	return at;
}

uint32_t dip_flows_count(const struct dip_flows *f, struct addr_ref dip)
{
	return f->n_flows[find(f, dip)];
}

// The largest number first, in a loop that the compiler turns into vectors: this runs for every new flow while the table is full.
uint32_t dip_flows_most(const uint32_t *numbers)
{
	uint32_t most = 0;
	for (uint32_t i = 0; i < DIP_FLOWS_SLOTS; i++)
		most = numbers[i] > most ? numbers[i] : most;
	for (uint32_t i = 0; most > 0 && i < DIP_FLOWS_SLOTS; i++)
		if (numbers[i] == most)
			return i;
	return DIP_FLOWS_NO_PLACE;
}

uint32_t dip_flows_read(const struct dip_flows *f, struct addr_ref dip)
{
	uint32_t at = find(f, dip);
	return at == DIP_FLOWS_NO_PLACE ? 0 : (uint32_t)__atomic_load_n(&f->slots[at], __ATOMIC_RELAXED);
}

void dip_flows_turn_over(struct dip_flows *f, struct addr_ref dip, bool is_over)
{
	const uint32_t at = dip_flows_place(f, dip);
	if (is_over ? f->n_over[at] < (uint32_t)f->slots[at] : f->n_over[at] > 0)
		__atomic_store_n(&f->n_over[at], is_over ? f->n_over[at] + 1 : f->n_over[at] - 1, __ATOMIC_RELEASE);
}

// The worker goes on meanwhile, and a drain must not end early: the larger of two readings around that of n_over counts.
uint32_t dip_flows_read_open(const struct dip_flows *f, struct addr_ref dip)
{
	const uint32_t at = find(f, dip);
	if (at == DIP_FLOWS_NO_PLACE)
		return 0;
	const uint32_t before = (uint32_t)__atomic_load_n(&f->slots[at], __ATOMIC_ACQUIRE);
	const uint32_t n_over = __atomic_load_n(&f->n_over[at], __ATOMIC_ACQUIRE);
	const uint32_t after = (uint32_t)__atomic_load_n(&f->slots[at], __ATOMIC_ACQUIRE);
	const uint32_t n = before > after ? before : after;
	return n > n_over ? n - n_over : 0;
}
