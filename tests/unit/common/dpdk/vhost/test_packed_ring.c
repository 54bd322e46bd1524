// A model of a guest and a device, stopped at every position and with every number of waiting buffers.
#include <string.h>

#include "common/dpdk/vhost/packed_ring.h"
#include "tests/support/suite.h"

enum { N = 14 };

static struct vring_packed_desc descs[N];
static uint32_t n_offered, n_used; // descriptors

static bool wrap_of(uint32_t count)
{
	return count / N % 2 == 0;
}

static void reset(void)
{
	memset(descs, 0, sizeof descs);
	n_offered = n_used = 0;
}

static void offer(uint32_t chain, uint16_t flags)
{
	const uint16_t id = n_offered % N;
	for (uint32_t i = 1; i <= chain; i++, n_offered++) {
		descs[n_offered % N].addr = 4096;
		descs[n_offered % N].id = id;
		descs[n_offered % N].flags =
			flags | (wrap_of(n_offered) ? PACKED_AVAIL : PACKED_USED) | (i < chain ? VRING_DESC_F_NEXT : 0);
	}
}

static void use(uint32_t n)
{
	descs[n_used % N].id = descs[(n_used + n - 1) % N].id;
	descs[n_used % N].flags = wrap_of(n_used) ? PACKED_AVAIL | PACKED_USED : 0;
	n_used += n;
}

static void check_position(bool is_in_order)
{
	ck_assert_uint_eq(packed_ring_recover(descs, N, is_in_order), n_used % N | (wrap_of(n_used) ? PACKED_WRAP : 0));
}

static void check_all_states(uint32_t chain, uint32_t batch, uint16_t flags)
{
	const uint32_t most_waiting = batch > 1 ? N - batch : N / chain;
	for (uint32_t n_done = 0; n_done < 3 * N; n_done++) {
		for (uint32_t n_waiting = 0; n_waiting <= most_waiting; n_waiting++) {
			reset();
			for (uint32_t i = 1; i <= n_done * batch; i++) {
				offer(chain, flags);
				if (i % batch == 0)
					use(chain * batch);
			}
			for (uint32_t i = 0; i < n_waiting; i++)
				offer(chain, flags);
			check_position(batch > 1);
		}
	}
}

START_TEST(the_position_is_found_in_every_state_of_a_ring)
{
	check_all_states(1, 1, 0);
	check_all_states(1, 1, VRING_DESC_F_WRITE);
}
END_TEST

START_TEST(the_rest_of_a_used_receive_buffer_is_not_written_again)
{
	check_all_states(3, 1, VRING_DESC_F_WRITE);
}
END_TEST

START_TEST(a_batch_that_was_used_in_order_is_not_sent_again)
{
	check_all_states(1, 4, 0);
}
END_TEST

START_TEST(a_burst_whose_first_descriptor_was_not_marked_is_completed)
{
	reset();
	for (uint32_t i = 0; i < 3; i++)
		offer(1, 0);
	n_used++;
	use(1);
	check_position(false);
	ck_assert_uint_eq(descs[0].flags, PACKED_AVAIL | PACKED_USED);
	ck_assert_uint_eq(descs[2].flags, PACKED_AVAIL);
}
END_TEST

START_TEST(any_flags_give_a_position_within_the_ring)
{
	for (uint32_t bits = 0; bits < 1 << 17; bits++) {
		struct vring_packed_desc few[4] = { 0 };
		for (uint32_t i = 0, b = bits; i < 4; i++, b >>= 4)
			few[i].flags = (b & 3) | (b & 4 ? PACKED_AVAIL : 0) | (b & 8 ? PACKED_USED : 0);
		ck_assert_uint_lt(packed_ring_recover(few, 4, bits >> 16) & ~PACKED_WRAP, 4);
	}
}
END_TEST

SUITE_MAIN("packed-ring", the_position_is_found_in_every_state_of_a_ring,
           the_rest_of_a_used_receive_buffer_is_not_written_again, a_batch_that_was_used_in_order_is_not_sent_again,
           a_burst_whose_first_descriptor_was_not_marked_is_completed, any_flags_give_a_position_within_the_ring)
