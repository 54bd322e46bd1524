// A meter counts what its thread allocates, and its owner can refuse more.
#include "tests/support/suite.h"

#include "common/base/memory.h"
#include "common/base/memory_meter.h"

#define MIB ((size_t)1 << 20)

static size_t n_limit_bytes;
static size_t n_asked_bytes;

static bool may_take(struct memory_meter *meter, size_t n_bytes)
{
	n_asked_bytes = n_bytes;
	return n_bytes <= n_limit_bytes;
}

START_TEST(every_kind_of_allocation_counts_until_it_is_freed)
{
	struct memory_meter meter = { .may_take = may_take };
	n_limit_bytes = 8 * MIB;
	(void)memory_meter_swap(&meter);
	void *blocks[] = { memory_array(2, MIB), memory_aligned(64, MIB), memory_resize(memory_copy("a", 2), 2, MIB),
		               memory_tolerated(2 * MIB) };
	void *ring = memory_ring(100, MIB);
	const int64_t n_held = meter.n_bytes;
	const bool is_refused = memory_array(1, MIB) == NULL && memory_aligned(64, MIB) == NULL &&
	                        memory_resize(blocks[2], 3, MIB) == NULL && memory_array(1, SIZE_MAX) == NULL;
	for (size_t i = 0; i < sizeof blocks / sizeof *blocks; i++)
		memory_free(blocks[i]);
	memory_ring_free(ring);
	ck_assert_ptr_eq(memory_meter_swap(NULL), &meter);
	ck_assert(ring != NULL && is_refused);
	ck_assert(n_held >= (int64_t)(7 * MIB) && n_held < (int64_t)(7 * MIB + MEMORY_METER_STEP_BYTES));
	ck_assert_int_eq(meter.n_bytes, 0);
}
END_TEST

START_TEST(a_tolerated_allocation_succeeds_and_the_owner_still_hears_of_it)
{
	struct memory_meter meter = { .may_take = may_take };
	n_limit_bytes = 0;
	(void)memory_meter_swap(&meter);
	void *of_library = memory_tolerated(MIB);
	(void)memory_meter_tolerate(true);
	void *of_link = memory_array(1, MIB);
	(void)memory_meter_tolerate(false);
	const size_t n_heard = n_asked_bytes;
	void *refused = memory_array(1, 1);
	(void)memory_meter_swap(NULL);
	ck_assert(of_library != NULL && of_link != NULL && refused == NULL && n_heard >= 2 * MIB);
	memory_free(of_library);
	memory_free(of_link);
}
END_TEST

START_TEST(the_owner_hears_when_the_work_needs_much_less)
{
	struct memory_meter meter = { .may_take = may_take };
	n_limit_bytes = SIZE_MAX;
	(void)memory_meter_swap(&meter);
	memory_free(memory_array(2, MEMORY_METER_SURPLUS_BYTES));
	memory_free(memory_array(1, 1));
	(void)memory_meter_swap(NULL);
	ck_assert_uint_lt(n_asked_bytes, MEMORY_METER_STEP_BYTES);
}
END_TEST

SUITE_MAIN("memory meter", every_kind_of_allocation_counts_until_it_is_freed,
           a_tolerated_allocation_succeeds_and_the_owner_still_hears_of_it,
           the_owner_hears_when_the_work_needs_much_less)
