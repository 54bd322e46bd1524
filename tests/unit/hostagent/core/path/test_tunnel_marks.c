// DSCP and ECN of what an agent sends on to another owner: the golden tables have no chain. Between all pairs of families.
#include <stdio.h>

#include "common/packet/ecn.h"
#include "tests/support/suite.h"
#include "tests/unit/hostagent/fixture.h"

enum { EF = 46 << 2 };

static void put_tos(struct test_frame *f, uint8_t tos)
{
	uint8_t *ip = test_data(f) + ETH_BYTES;
	if (test_is_ip6(f)) {
		store16(ip, be16_from((uint16_t)(0x6000 | tos << 4)));
		return;
	}
	ip[1] = tos;
	test_fix_checksums(f);
}

// From a mux to vm1, of a connection that is not known there. `by_via`: the outer header is of the other family.
static struct test_frame to_vm1(bool is_ip6, bool by_via, uint8_t tos, uint8_t outer_tos)
{
	struct test_tuple t = { .src = is_ip6 ? "2001:db8::198:51:100:7" : "198.51.100.7",
		                    .dst = is_ip6 ? "2001:db8::203:0:113:10" : "203.0.113.10",
		                    .src_port = 40000,
		                    .dst_port = 80 };
	const char *const dips[2][2] = { { "10.1.1.11", "2001:db8::10:2:1:11" }, { "2001:db8::10:1:1:11", "10.2.1.11" } };
	struct test_frame inner = test_tcp(&t, TCP_ACK, NULL, 4);
	put_tos(&inner, tos);
	struct test_frame f =
		fixture_encapsulate(is_ip6 == by_via ? "10.0.0.31" : "2001:db8::10:0:0:31", dips[is_ip6][by_via], &inner);
	put_tos(&f, outer_tos);
	return f;
}

// The owner before vm1 is host2's, which has a via of the other family when all have.
START_TEST(what_is_sent_on_keeps_its_marks_and_what_the_fabric_said)
{
	static const char *const web[2][3] = { { "10.1.2.11", "10.1.1.11" },
		                                   { "2001:db8::10:1:2:11", "2001:db8::10:1:1:11" } };
	for (uint32_t i = 0; i < 8; i++) {
		const bool is_ip6 = (i & 1) != 0, has_vias = (i & 2) != 0, is_congested = (i & 4) != 0;
		const uint8_t want = EF | (is_congested ? ECN_CE : ECN_ECT0);
		struct agent_fixture f;
		const char *wrong = NULL;
		char text[512];
		fixture_init(&f, 64);
		fixture_add_ip6(&f);
		fixture_change(&f, fixture_cluster());
		fixture_change(&f, fixture_keys());
		fixture_change(
			&f, fixture_history(is_ip6 ? "2001:db8::203:0:113:10" : "203.0.113.10", IP_PROTO_TCP, 80, web[is_ip6]));
		if (has_vias)
			fixture_add_vias(&f);
		struct test_frame in = to_vm1(is_ip6, has_vias, EF | ECN_ECT0, is_congested ? ECN_CE : ECN_NOT_ECT);
		const struct agent_packet p = fixture_inbound(&f, &in);
		fixture_text(&p, text, sizeof text);
		ck_assert_msg(p.verdict == AGENT_TO_UPLINK, "%u: %s", i, text);
		ck_assert_msg(test_checksums_ok(p.frame, p.len, &wrong), "%u: wrong %s checksum", i, wrong);
		struct parsed outer;
		ck_assert_int_eq(test_parse(p.frame, p.len, &outer), DROP_NONE);
		ck_assert_msg(outer.is_ip6 == (is_ip6 != has_vias), "%u: %s", i, text);
		ck_assert_msg(ip_tos(p.frame + ETH_BYTES) == want, "%u, outside: %s", i, text);
		ck_assert_msg(ip_tos(p.frame + outer.l4_off) == want, "%u, inside: %s", i, text);
		fixture_fini(&f);
	}
}
END_TEST

SUITE_MAIN("agent, marks in the tunnel", what_is_sent_on_keeps_its_marks_and_what_the_fabric_said)
