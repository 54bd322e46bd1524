// Packets to hosts are spread over the mux's outer sources, connection by connection, and are otherwise what they are without.
#include "tests/support/suite.h"

#include <string.h>

#include "mux/core/path/encap_sources.h"
#include "tests/unit/mux/fixture.h"

#define VIP "203.0.113.10"
#define VIP6 "2001:db8:5::10"
#define N_FLOWS 1600

static const char *const dips[] = { "10.1.1.11", NULL };
static const char *const dips6[] = { "2001:db8:1:1::11", NULL };

static struct fixture *with_sources(const char *prefix, const char *prefix6)
{
	struct fixture *f = fixture_create(MUX_ADDRESS);
	struct ip_prefix prefixes[ENCAP_PREFIXES_MAX];
	ck_assert_int_eq(ip_prefix_parse(prefix, &prefixes[0], NULL), 0);
	ck_assert_int_eq(ip_prefix_parse(prefix6, &prefixes[1], NULL), 0);
	encap_sources_init(&f->worker.settings.encap_sources, prefixes, 2, test_ip4(MUX_ADDRESS), ENCAP_TTL_MAX);
	f->worker.spreads_sources = true;
	fixture_put_vip(f, test_vip(VIP, "shop", dips));
	fixture_put_vip(f, test_vip(VIP6, "shop", dips6));
	return f;
}

static struct test_frame packet_of(uint32_t flow, bool is_ip6, uint8_t flags)
{
	const struct test_tuple t = { .src = is_ip6 ? "2001:db8:c::7" : "198.51.100.7",
		                          .dst = is_ip6 ? VIP6 : VIP,
		                          .src_port = (uint16_t)(20000 + flow),
		                          .dst_port = 80 };
	return test_tcp(&t, flags, "01234567890123456789", 20); // in fragments, too: units of 8 bytes
}

static const uint8_t *outer_of(const struct mux_frame *f)
{
	ck_assert_int_eq(f->verdict, MUX_TO_UPLINK);
	return f->data + ETH_BYTES;
}

START_TEST(connections_are_spread_over_all_sources_and_each_keeps_its_own)
{
	struct fixture *f = with_sources("10.0.4.32/28", "2001:db8:4::30/126");
	uint32_t n_of_source[2][16] = { 0 };
	for (uint32_t flow = 0; flow < 2 * N_FLOWS; flow++) {
		const bool is_ip6 = flow >= N_FLOWS;
		struct test_frame syn = packet_of(flow % N_FLOWS, is_ip6, TCP_SYN);
		struct test_frame ack = packet_of(flow % N_FLOWS, is_ip6, TCP_ACK);
		const struct mux_frame first = fixture_send(f, &syn);
		const struct mux_frame second = fixture_send(f, &ack);
		const uint8_t *src = outer_of(&first) + (is_ip6 ? 8 : 12);
		ck_assert_mem_eq(src, outer_of(&second) + (is_ip6 ? 8 : 12), is_ip6 ? 16 : 4);
		ck_assert_mem_eq(src, is_ip6 ? test_ip6("2001:db8:4::30") : (const uint8_t *)"\x0a\0\x04", is_ip6 ? 15 : 3);
		const uint8_t last = src[is_ip6 ? 15 : 3];
		ck_assert(is_ip6 ? last >= 0x30 && last < 0x34 : last >= 32 && last < 48);
		n_of_source[is_ip6][last & 15]++;
		ck_assert_uint_eq(outer_of(&first)[is_ip6 ? 7 : 8], ENCAP_TTL_MAX);
		ck_assert(test_checksums_ok(first.data, first.len, NULL));
	}
	for (uint32_t i = 0; i < 16; i++) // 100 of 1600 each, give or take 5 standard deviations
		ck_assert_msg(n_of_source[0][i] > 50 && n_of_source[0][i] < 150, "%u: %u", i, n_of_source[0][i]);
	for (uint32_t i = 0; i < 4; i++)
		ck_assert_msg(n_of_source[1][i] > 310 && n_of_source[1][i] < 490, "%u: %u", i, n_of_source[1][i]);
	fixture_destroy(f);
}
END_TEST

START_TEST(until_the_agents_know_them_the_source_is_the_muxs_own)
{
	struct fixture *f = with_sources("10.0.4.32/28", "2001:db8:4::30/126");
	f->worker.spreads_sources = false;
	struct test_frame frame = packet_of(1, false, TCP_SYN);
	struct test_frame frame6 = packet_of(1, true, TCP_SYN);
	const struct mux_frame out = fixture_send(f, &frame);
	const struct mux_frame out6 = fixture_send(f, &frame6);
	ck_assert_uint_eq(load32(outer_of(&out) + 12), test_ip4(MUX_ADDRESS));
	ck_assert_mem_eq(outer_of(&out6) + 8, test_ip6(MUX_ADDRESS6), 16);
	fixture_destroy(f);
}
END_TEST

START_TEST(all_fragments_of_a_datagram_have_one_source)
{
	struct fixture *f = with_sources("10.0.4.32/28", "2001:db8:4::30/126");
	be32 source = 0;
	for (uint32_t flow = 0; flow < 100; flow++) { // what they have for ports is not looked at
		struct test_frame first = packet_of(flow, false, TCP_ACK);
		((struct ip4_header *)(test_data(&first) + ETH_BYTES))->id = be16_from((uint16_t)flow);
		test_set_fragment(&first, 0, true);
		const struct mux_frame out = fixture_send(f, &first);
		source = flow == 0 ? load32(outer_of(&out) + 12) : source;
		ck_assert_uint_eq(load32(outer_of(&out) + 12), source);
	}
	ck_assert_uint_eq(source & be32_from(0xfffffff0), test_ip4("10.0.4.32"));
	fixture_destroy(f);
}
END_TEST

START_TEST(what_the_mux_answers_itself_is_left_as_it_is)
{
	struct fixture *f = with_sources("10.0.4.32/28", "2001:db8:4::30/126");
	struct test_frame echo =
		test_icmp(&(struct test_tuple){ .src = "198.51.100.7", .dst = VIP }, ICMP_ECHO, 0, 1, 1, "x", 1);
	const struct mux_frame out = fixture_send(f, &echo);
	ck_assert_uint_eq(load32(outer_of(&out) + 12), test_ip4(VIP));
	fixture_destroy(f);
}
END_TEST

START_TEST(errors_that_come_back_to_a_source_are_counted)
{
	static const struct {
		const char *to;
		int verdict;
	} rows[] = { { "10.0.4.32", MUX_CONSUMED }, { "10.0.4.47", MUX_CONSUMED },      { "10.0.4.48", MUX_DROP },
		         { "10.0.4.31", MUX_DROP },     { "2001:db8:4::33", MUX_CONSUMED }, { "2001:db8:4::34", MUX_DROP },
		         { "2001:db8:4::2f", MUX_DROP } };
	struct fixture *f = with_sources("10.0.4.32/28", "2001:db8:4::30/126");
	uint64_t n = 0;
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		const bool is_ip6 = strchr(rows[i].to, ':') != NULL;
		struct test_frame inner = packet_of(1, is_ip6, TCP_ACK);
		const struct test_tuple router = { .src = is_ip6 ? "2001:db8:f::1" : "10.0.0.1", .dst = rows[i].to };
		struct test_frame error =
			test_icmp_error(&router, is_ip6 ? ICMP6_PACKET_TOO_BIG : ICMP_UNREACHABLE, is_ip6 ? 0 : 4, &inner, 48);
		const struct mux_frame out = fixture_send(f, &error);
		n += out.verdict == MUX_CONSUMED;
		ck_assert_msg(out.verdict == rows[i].verdict, "%s: %d", rows[i].to, out.verdict);
		ck_assert_uint_eq(f->worker.counters.encap_errors, n);
	}
	fixture_destroy(f);
}
END_TEST

SUITE_MAIN("encap sources", connections_are_spread_over_all_sources_and_each_keeps_its_own,
           until_the_agents_know_them_the_source_is_the_muxs_own, all_fragments_of_a_datagram_have_one_source,
           what_the_mux_answers_itself_is_left_as_it_is, errors_that_come_back_to_a_source_are_counted)
