#include "manager/clients/kubernetes/core/site/pool_ranges.h"
#include "tests/support/suite.h"

enum { N_ADDRESSES = 6, N_STEPS = 4 };

// They cross the end of a byte.
static struct addr_range single(uint32_t i)
{
	const struct addr_range from = { .first = { { [10] = 0xff, 0xff, 10, 0, 0, 253 } } };
	return (struct addr_range){ addr_range_at(&from, i), addr_range_at(&from, i) };
}

START_TEST(any_sequence_of_changes_acts_as_on_a_set)
{
	enum { N_CHANGES = 2 * N_ADDRESSES };
	for (uint32_t sequence = 0; sequence < N_CHANGES * N_CHANGES * N_CHANGES * N_CHANGES; sequence++) {
		struct pool_ranges r = { .n = 1, .items = { { single(1).first, single(4).first } } };
		uint32_t set = 0x1e;
		for (uint32_t step = 0, rest = sequence; step < N_STEPS; step++, rest /= N_CHANGES) {
			const uint32_t i = rest % N_ADDRESSES;
			const struct ip_addr addr = single(i).first;
			const bool adds = rest % N_CHANGES < N_ADDRESSES;
			if (!adds)
				pool_ranges_remove(&r, &addr);
			else if (pool_ranges_add(&r, &addr) == (set >> i & 1))
				ck_abort_msg("sequence %u adds %u wrongly", sequence, i);
			set = (set & ~(1u << i)) | (uint32_t)adds << i;
		}
		uint32_t found = 0;
		for (uint32_t i = 0; i < N_ADDRESSES; i++) {
			const struct addr_range one = single(i);
			found |= (uint32_t)pool_ranges_overlap(&r, &one) << i;
		}
		ck_assert_msg(found == set, "sequence %u gives %#x", sequence, found);
	}
}
END_TEST

START_TEST(neighbours_share_a_range_and_the_limit_is_reported)
{
	struct pool_ranges r = { 0 };
	for (uint32_t i = 0; i <= 2 * LIMIT_POOL_RANGES; i++) {
		const struct ip_addr addr = single(i).first;
		ck_assert(pool_ranges_add(&r, &addr) && r.n == 1);
	}
	for (uint32_t i = 0; i < LIMIT_POOL_RANGES; i++) {
		const struct ip_addr addr = single(2 * i + 1).first;
		ck_assert(!r.has_overflowed);
		pool_ranges_remove(&r, &addr);
	}
	ck_assert(r.has_overflowed);
}
END_TEST

SUITE_MAIN("kubernetes-pool-ranges", any_sequence_of_changes_acts_as_on_a_set,
           neighbours_share_a_range_and_the_limit_is_reported)
