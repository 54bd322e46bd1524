#include "tests/support/suite.h"

#include "common/base/hash.h"
#include "common/packet/neighbor.h"
#include "tests/support/packet_builder.h"

static struct neighbor_table one_gateway(void)
{
	struct neighbor_table t;
	neighbor_table_init(&t, &TEST_MAC_A, test_ip4("10.0.0.31"));
	ck_assert(neighbor_table_insert(&t, test_ip4("10.0.0.1")));
	return t;
}

static void reply_from(struct neighbor_table *t, const char *ip, struct mono_time now)
{
	struct arp_info arp = { .operation = ARP_REPLY, .sender_mac = TEST_MAC_B, .sender_ip = test_ip4(ip) };
	neighbor_table_on_arp(t, &arp, now);
}

START_TEST(a_gateway_is_asked_for_at_once_and_used_when_it_answers)
{
	struct neighbor_table t = one_gateway();
	uint8_t frame[ARP_FRAME_BYTES];
	struct mono_time now = mono_from_us(0);
	ck_assert_ptr_null(neighbor_table_select(&t, 0));
	ck_assert(neighbor_table_step(&t, now, frame));
	struct arp_info asked;
	ck_assert_int_eq(arp_parse(frame, sizeof frame, &asked), DROP_NONE);
	ck_assert_uint_eq(asked.target_ip, test_ip4("10.0.0.1"));
	ck_assert_uint_eq(asked.sender_ip, test_ip4("10.0.0.31"));
	ck_assert_uint_eq(frame[0], 0xff);
	ck_assert(!neighbor_table_step(&t, now, frame));
	reply_from(&t, "10.0.0.1", now);
	ck_assert_mem_eq(neighbor_table_select(&t, 0), TEST_MAC_B.bytes, 6);
}
END_TEST

START_TEST(a_gateway_that_stops_answering_is_used_until_three_probes_failed)
{
	struct neighbor_table t = one_gateway();
	uint8_t frame[ARP_FRAME_BYTES];
	reply_from(&t, "10.0.0.1", mono_from_us(0));
	struct mono_time now = mono_from_us(NEIGHBOR_CONFIRM_US - 1);
	ck_assert(!neighbor_table_step(&t, now, frame));
	now = mono_from_us(NEIGHBOR_CONFIRM_US);
	for (int probe = 0; probe < NEIGHBOR_PROBES; probe++) {
		ck_assert(neighbor_table_step(&t, now, frame));
		ck_assert_mem_eq(frame, TEST_MAC_B.bytes, 6); // unicast: the MAC that was known
		ck_assert_ptr_nonnull(neighbor_table_select(&t, 0));
		ck_assert(!neighbor_table_step(&t, now, frame));
		now = mono_add_us(now, NEIGHBOR_PROBE_US);
	}
	ck_assert(neighbor_table_step(&t, now, frame));
	ck_assert_uint_eq(frame[0], 0xff);
	ck_assert_ptr_null(neighbor_table_select(&t, 0));
	reply_from(&t, "10.0.0.1", now);
	ck_assert_ptr_nonnull(neighbor_table_select(&t, 0));
}
END_TEST

START_TEST(strangers_are_not_learned)
{
	struct neighbor_table t = one_gateway();
	reply_from(&t, "10.0.0.77", mono_from_us(0));
	ck_assert_ptr_null(neighbor_table_select(&t, 0));
}
END_TEST

START_TEST(flows_spread_over_the_gateways_that_answer)
{
	struct neighbor_table t = one_gateway();
	ck_assert(neighbor_table_insert(&t, test_ip4("10.0.0.2")));
	struct arp_info first = { .operation = ARP_REPLY, .sender_mac = TEST_MAC_A, .sender_ip = test_ip4("10.0.0.1") };
	neighbor_table_on_arp(&t, &first, mono_from_us(0));
	for (uint32_t hash = 0; hash < 10; hash++)
		ck_assert_mem_eq(neighbor_table_select(&t, hash), TEST_MAC_A.bytes, 6);
	reply_from(&t, "10.0.0.2", mono_from_us(0));
	int n_second = 0;
	for (uint32_t hash = 0; hash < 10; hash++)
		n_second += memcmp(neighbor_table_select(&t, hash), TEST_MAC_B.bytes, 6) == 0;
	ck_assert_int_eq(n_second, 5);
}
END_TEST

START_TEST(a_full_table_refuses)
{
	struct neighbor_table t;
	neighbor_table_init(&t, &TEST_MAC_A, test_ip4("10.0.0.31"));
	for (uint32_t i = 0; i < NEIGHBOR_MAX; i++)
		ck_assert(neighbor_table_insert(&t, i + 1));
	ck_assert(!neighbor_table_insert(&t, 99));
}
END_TEST

// ---- watched tables ----

#define GATEWAY "10.0.0.1"

static bool answers(const struct neighbor_table *t)
{
	return t->entries[0].has_mac && !t->entries[0].is_silent;
}

static struct neighbor_table watched(void)
{
	struct neighbor_table t = one_gateway();
	t.is_watched = true;
	return t;
}

static void reply(struct neighbor_table *t, const char *ip, const struct mac *mac, uint64_t ms)
{
	struct arp_info arp = { .operation = ARP_REPLY, .sender_mac = *mac, .sender_ip = test_ip4(ip) };
	neighbor_table_on_arp(t, &arp, mono_from_us(ms * 1000));
}

// A worker's looks from one time to another, each 100 ms; how many requests it sends.
static uint32_t look(struct neighbor_table *t, uint64_t from_ms, uint64_t to_ms)
{
	uint8_t frame[NEIGHBOR_FRAME_BYTES];
	uint32_t n = 0;
	for (uint64_t ms = from_ms; ms <= to_ms; ms += 100)
		while (neighbor_table_step(t, mono_from_us(ms * 1000), frame) > 0)
			n++;
	return n;
}

START_TEST(a_watched_gateway_is_silent_after_less_than_a_second_and_back_when_it_answers)
{
	struct neighbor_table t = watched();
	reply(&t, GATEWAY, &TEST_MAC_B, 10000);
	(void)look(&t, 10000, 10600);
	ck_assert(answers(&t));
	(void)look(&t, 10700, 10700);
	ck_assert(!answers(&t) && t.entries[0].is_silent);
	ck_assert_ptr_nonnull(neighbor_table_select(&t, 0)); // it may hear without answering, and there is no other
	ck_assert_uint_le(look(&t, 10800, 20800), 10);
	reply(&t, GATEWAY, &TEST_MAC_B, 20850);
	ck_assert(answers(&t) && !t.entries[0].is_silent);
}
END_TEST

START_TEST(one_that_never_answers_is_silent_as_soon)
{
	struct neighbor_table t = watched();
	(void)look(&t, 10000, 10400);
	ck_assert(!answers(&t) && !t.entries[0].is_silent);
	(void)look(&t, 10500, 10500);
	ck_assert(t.entries[0].is_silent);
}
END_TEST

START_TEST(lost_answers_are_no_silence_while_one_in_five_comes)
{
	struct neighbor_table t = watched();
	for (uint64_t ms = 10000; ms < 100000; ms += 600) {
		reply(&t, GATEWAY, &TEST_MAC_B, ms);
		(void)look(&t, ms, ms + 500);
		ck_assert(answers(&t));
	}
}
END_TEST

START_TEST(an_hour_with_a_loss_of_1_percent_each_way_silences_nobody)
{
	struct neighbor_table t = watched();
	uint32_t n_asked = 0;
	reply(&t, GATEWAY, &TEST_MAC_B, 10000);
	for (uint64_t ms = 10000; ms < 3610000; ms += 100) {
		const bool is_lost = hash_mix64(ms) % 100 == 0 || hash_mix64(~ms) % 100 == 0;
		const uint32_t n = look(&t, ms, ms);
		n_asked += n;
		if (n > 0 && !is_lost)
			reply(&t, GATEWAY, &TEST_MAC_B, ms + 1);
		ck_assert(answers(&t));
	}
	ck_assert_uint_gt(n_asked, 10000);
	ck_assert_uint_le(n_asked, 5 * 3600);
}
END_TEST

START_TEST(who_sends_anything_is_neither_asked_nor_silent)
{
	struct neighbor_table t = watched();
	reply(&t, GATEWAY, &TEST_MAC_B, 10000);
	for (uint64_t ms = 10000; ms < 30000; ms += 100) {
		neighbor_table_on_frame(&t, TEST_MAC_B.bytes, mono_from_us(ms * 1000));
		ck_assert_uint_eq(look(&t, ms, ms), 0);
		ck_assert(answers(&t));
	}
	neighbor_table_on_frame(&t, TEST_MAC_A.bytes, mono_from_us(30200000)); // somebody else
	(void)look(&t, 30000, 31000);
	ck_assert(t.entries[0].is_silent);
}
END_TEST

START_TEST(a_host_asks_its_only_gateway_once_a_second)
{
	struct neighbor_table t = watched();
	t.is_sparing = true;
	reply(&t, GATEWAY, &TEST_MAC_B, 10000);
	ck_assert_uint_eq(look(&t, 10000, 10900), 0);
	ck_assert_uint_eq(look(&t, 11000, 15900), 5);
	ck_assert(answers(&t));
	(void)look(&t, 16000, 16000);
	ck_assert(t.entries[0].is_silent);
}
END_TEST

SUITE_MAIN("neighbor", a_gateway_is_asked_for_at_once_and_used_when_it_answers,
           a_gateway_that_stops_answering_is_used_until_three_probes_failed, strangers_are_not_learned,
           flows_spread_over_the_gateways_that_answer, a_full_table_refuses,
           a_watched_gateway_is_silent_after_less_than_a_second_and_back_when_it_answers,
           one_that_never_answers_is_silent_as_soon, lost_answers_are_no_silence_while_one_in_five_comes,
           an_hour_with_a_loss_of_1_percent_each_way_silences_nobody, who_sends_anything_is_neither_asked_nor_silent,
           a_host_asks_its_only_gateway_once_a_second)
