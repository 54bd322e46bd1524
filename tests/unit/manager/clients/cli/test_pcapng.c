// The file that `anantactl capture` writes, block by block, and the order in which packets get into it.
#include "tests/support/suite.h"

#include <string.h>

#include "common/base/hash.h"
#include "common/base/memory.h"
#include "manager/clients/cli/capture/packet_order.h"
#include "manager/clients/cli/capture/pcapng.h"

static uint32_t word(const struct pcapng *w, size_t at)
{
	uint32_t value;
	ck_assert_uint_le(at + sizeof value, w->n);
	memcpy(&value, w->bytes + at, sizeof value);
	return value;
}

// The type of the block at *at, which goes on to the next one. Its length stands on both ends.
static uint32_t take_block(const struct pcapng *w, size_t *at)
{
	const uint32_t type = word(w, *at);
	const uint32_t n = word(w, *at + 4);
	ck_assert(n % 4 == 0 && n >= 12);
	ck_assert_uint_eq(word(w, *at + n - 4), n);
	*at += n;
	return type;
}

// Is there an option of this code with this value, among those from `at` on?
static bool has_option(const struct pcapng *w, size_t at, uint16_t code, const void *value, uint16_t n)
{
	for (uint32_t head; (head = word(w, at)) != 0; at += 4 + (((head >> 16) + 3) & ~3u))
		if ((head & 0xffff) == code && head >> 16 == n && memcmp(w->bytes + at + 4, value, n) == 0)
			return true;
	return false;
}

START_TEST(a_file_is_a_section_with_ports_packets_and_losses)
{
	static const uint8_t bytes[] = { 1, 2, 3, 4, 5 };
	const uint64_t n_lost = 7;
	struct pcapng w = { 0 };
	size_t at = 0;
	pcapng_begin(&w, "anantactl", "of a VIP");
	ck_assert_uint_eq(pcapng_add_interface(&w, "mux1/uplink", 96), 0);
	ck_assert_uint_eq(pcapng_add_interface(&w, "host1/vm1", 96), 1);
	pcapng_add_packet(&w, &(struct pcapng_packet){ 1, 0x500000007, 1500, sizeof bytes, bytes, "host1: dropped" });
	pcapng_add_packet(&w, &(struct pcapng_packet){ 0, 0x500000008, 0, 0, NULL, "" });
	pcapng_add_losses(&w, 1, 0x500000009, n_lost, "host1");
	ck_assert(!w.is_short);
	ck_assert_uint_eq(word(&w, 8), 0x1a2b3c4d);
	ck_assert(has_option(&w, 24, 1, "of a VIP", 8) && has_option(&w, 24, 4, "anantactl", 9));
	ck_assert_uint_eq(take_block(&w, &at), 0x0a0d0d0a);
	ck_assert(word(&w, at + 8) == 1 && word(&w, at + 12) == 96 && has_option(&w, at + 16, 2, "mux1/uplink", 11));
	ck_assert_uint_eq(take_block(&w, &at), 1);
	ck_assert_uint_eq(take_block(&w, &at), 1);
	ck_assert(word(&w, at + 8) == 1 && word(&w, at + 12) == 5 && word(&w, at + 16) == 7);
	ck_assert(word(&w, at + 20) == sizeof bytes && word(&w, at + 24) == 1500);
	ck_assert_int_eq(memcmp(w.bytes + at + 28, bytes, sizeof bytes), 0);
	ck_assert(has_option(&w, at + 36, 1, "host1: dropped", 14));
	ck_assert_uint_eq(take_block(&w, &at), 6);
	ck_assert_uint_eq(take_block(&w, &at), 6);
	ck_assert(has_option(&w, at + 20, 5, &n_lost, 8));
	ck_assert_uint_eq(take_block(&w, &at), 5);
	ck_assert_uint_eq(at, w.n);
	pcapng_fini(&w);
}
END_TEST

START_TEST(a_block_without_memory_is_left_out_as_a_whole)
{
	static const uint8_t bytes[6000];
	struct pcapng w = { 0 };
	pcapng_begin(&w, "anantactl", "");
	const size_t n = w.n;
	memory_fail_after(0);
	pcapng_add_packet(&w, &(struct pcapng_packet){ 0, 1, sizeof bytes, sizeof bytes, bytes, "" });
	memory_fail_after(UINT64_MAX);
	ck_assert(w.is_short && w.n == n);
	pcapng_fini(&w);
}
END_TEST

START_TEST(packets_leave_by_their_time_and_equal_ones_as_they_came)
{
	struct packet_order o = { 0 };
	struct ordered_packet next;
	struct ordered_packet before = { 0 };
	uint32_t n = 0;
	for (uint32_t i = 0; i < 5000; i++) {
		struct captured_packet p = { .time_us = hash_mix64(i) % 900, .bytes = memory_array(1, 1), .n_bytes = 1 };
		ck_assert_int_eq(packet_order_put(&o, &p, i), 0);
		ck_assert_ptr_null(p.bytes);
	}
	for (; packet_order_take(&o, &next); n++) {
		const bool is_later = next.packet.time_us > before.packet.time_us;
		ck_assert(n == 0 || is_later ||
		          (next.packet.time_us == before.packet.time_us && next.interface > before.interface));
		memory_free(next.packet.bytes);
		before = next;
	}
	ck_assert_uint_eq(n, 5000);
	ck_assert_uint_eq(o.n_bytes, 0);
	packet_order_fini(&o);
}
END_TEST

SUITE_MAIN("pcapng", a_file_is_a_section_with_ports_packets_and_losses, a_block_without_memory_is_left_out_as_a_whole,
           packets_leave_by_their_time_and_equal_ones_as_they_came)
