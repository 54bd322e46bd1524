// What the outer header gives the packet inside when it is removed: every pair of ECN fields, in every pair of families.
#include <stdio.h>
#include <string.h>

#include "common/packet/encap.h"
#include "tests/support/packet_builder.h"
#include "tests/support/suite.h"

enum { DROPPED = -1, EF = 46 << 2, AF11 = 10 << 2, LABEL = 0xabcde };

// RFC 6040 section 4.2, figure 4. Rows: the field inside; columns: the one outside; both in the order of their numbers.
static const int table[4][4] = {
	[ECN_NOT_ECT] = { ECN_NOT_ECT, ECN_NOT_ECT, ECN_NOT_ECT, DROPPED },
	[ECN_ECT1] = { ECN_ECT1, ECN_ECT1, ECN_ECT1, ECN_CE },
	[ECN_ECT0] = { ECN_ECT0, ECN_ECT1, ECN_ECT0, ECN_CE },
	[ECN_CE] = { ECN_CE, ECN_CE, ECN_CE, ECN_CE },
};

static struct test_frame packet_with(bool is_ip6, uint8_t tos)
{
	struct test_tuple t = { .src = is_ip6 ? "2001:db8::7" : "198.51.100.7",
		                    .dst = is_ip6 ? "2001:db8::8" : "203.0.113.10",
		                    .src_port = 1,
		                    .dst_port = 2 };
	struct test_frame f = test_udp(&t, NULL, 9);
	uint8_t *ip = test_data(&f) + ETH_BYTES;
	if (is_ip6)
		store32(ip, be32_from(0x60000000u | (uint32_t)tos << 20 | LABEL));
	else
		ip[1] = tos;
	test_fix_checksums(&f);
	return f;
}

START_TEST(what_the_fabric_says_gets_to_the_packet_inside)
{
	for (uint32_t i = 0; i < 4 * 16; i++) {
		const uint8_t inside = i % 4, outside = i / 4 % 4;
		const bool is_ip6 = (i & 16) != 0, outer_is_ip6 = (i & 32) != 0;
		const int want = table[inside][outside];
		struct test_frame f = packet_with(is_ip6, EF | inside);
		struct test_frame outer = packet_with(outer_is_ip6, AF11 | outside);
		struct test_frame right = packet_with(is_ip6, (uint8_t)(EF | (want == DROPPED ? inside : want)));
		char what[64];
		snprintf(what, sizeof what, "IPv%d in IPv%d, %u in %u", is_ip6 ? 6 : 4, outer_is_ip6 ? 6 : 4, inside, outside);
		const bool is_left = ecn_leave_tunnel(test_data(&f) + ETH_BYTES, ip_tos(test_data(&outer) + ETH_BYTES));
		ck_assert_msg(is_left == (want != DROPPED), "%s", what);
		ck_assert_msg(memcmp(test_data(&f), test_data(&right), right.len) == 0, "%s", what);
	}
}
END_TEST

// The burst paths ask that first: nothing may pass them that the table changes, and nothing of what muxes and agents write may leave them.
START_TEST(what_may_matter_is_all_that_the_table_changes)
{
	for (uint32_t i = 0; i < 2 * 16; i++) {
		const uint8_t inside = i % 4, outside = i / 4 % 4;
		const bool is_ip6 = (i & 16) != 0;
		struct test_frame inner = packet_with(is_ip6, EF | inside);
		struct test_frame outer = packet_with(is_ip6, AF11 | outside);
		const uint64_t missing =
			ecn_missing(load64(test_data(&inner) + ETH_BYTES), is_ip6 ? IP6_ECN_BITS : IP4_ECN_BITS);
		const bool may_matter = (load64(test_data(&outer) + ETH_BYTES) & missing) != 0;
		if (table[inside][outside] != inside)
			ck_assert_msg(may_matter, "%u in %u", inside, outside);
		if (outside == inside || outside == ECN_NOT_ECT)
			ck_assert_msg(!may_matter, "%u in %u", inside, outside);
	}
}
END_TEST

START_TEST(an_outer_header_begins_with_the_marks_of_the_packet_inside)
{
	for (uint32_t tos = 0; tos < 256; tos++) {
		struct test_frame f4 = packet_with(false, (uint8_t)tos);
		struct test_frame f6 = packet_with(true, (uint8_t)tos);
		const uint8_t *ip4 = test_data(&f4) + ETH_BYTES;
		const uint8_t *ip6 = test_data(&f6) + ETH_BYTES;
		ck_assert_uint_eq(ip_tos(ip4), tos);
		ck_assert_uint_eq(ip_tos(ip6), tos);
		for (uint32_t is_ip6 = 0; is_ip6 < 2; is_ip6++) {
			const uint8_t *ip = is_ip6 ? ip6 : ip4;
			ck_assert_uint_eq(be32_to(encap_begin_ip6(ip, is_ip6, 0x810a)), 0x60000000u | tos << 20 | 0x810a);
			ck_assert_uint_eq(be32_to(encap_begin_ip4(ip, is_ip6, 99)), 0x45000000u | tos << 16 | 119);
		}
	}
}
END_TEST

SUITE_MAIN("ECN", what_the_fabric_says_gets_to_the_packet_inside, what_may_matter_is_all_that_the_table_changes,
           an_outer_header_begins_with_the_marks_of_the_packet_inside)
