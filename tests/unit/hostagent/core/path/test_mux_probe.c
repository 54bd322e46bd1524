// A mux's probes of the path to a host: from the mux's worker through the agent and back, over both families.
#include "tests/support/suite.h"

#include <string.h>

#include "common/base/memory.h"
#include "hostagent/core/path/local/mux_probe.h"
#include "mux/core/path/host_probe.h"
#include "mux/core/tables/tables_pair.h"
#include "tests/unit/hostagent/fixture.h"

#define MUX "10.0.0.31"

static struct agent_fixture f;
static struct tables_pair pair; // large
static struct mux_worker mux;
static struct path_notes answers;

// mux1 of the fixture's data centre, with the tables that follow from the same store.
static void add_mux(void)
{
	static struct vip_counters vips;
	struct mux_settings settings = {
		.mac = TEST_MAC_B, .address = test_ip4(MUX), .has_address6 = true, .handles = f.handles, .mtu = 1600
	};
	const struct tables_change all = { .is_all = true };
	const struct lease_list no_leases = { 0 };
	const struct tables_update update = {
		.store = &f.store, .change = &all, .leases = &no_leases, .replaces_leases = true, .handles = f.handles
	};
	uint32_t n_ignored;
	memcpy(settings.address6, test_ip6(fixture_ip6(MUX)), sizeof settings.address6);
	mux_worker_init(&mux, &settings, &vips, f.agent.now);
	ck_assert(neighbor_table_insert(&mux.neighbors, test_ip4("10.0.0.1")));
	ck_assert(neighbor_table_insert6(&mux.neighbors6, test_ip6("fe80::1")));
	mux.neighbors.entries[0].mac = mux.neighbors6.entries[0].mac = TEST_MAC_A;
	mux.neighbors.entries[0].has_mac = mux.neighbors6.entries[0].has_mac = true;
	mux.path_answers = &answers;
	tables_pair_init(&pair);
	ck_assert_int_eq(tables_pair_prepare(&pair, &update, &n_ignored), 0);
	tables_pair_turn(&pair, &update);
}

static void begin(void)
{
	memset(&answers, 0, sizeof answers);
	fixture_init(&f, 64);
	fixture_add_ip6(&f);
	fixture_change(&f, fixture_cluster());
	fixture_change(&f, fixture_keys());
	add_mux();
}

static void end(void)
{
	tables_pair_fini(&pair);
	fixture_fini(&f);
}

static struct pin_addr addr_of(const char *ip4, bool is_ip6)
{
	return is_ip6 ? pin_addr_from_ip6(test_ip6(fixture_ip6(ip4))) : pin_addr_from_ip4(test_ip4(ip4));
}

// As the router passes it on.
static struct test_frame sent(const struct path_note *probe)
{
	struct test_frame frame = { .offset = TEST_HEADROOM };
	memset(frame.buf, 0xff, sizeof frame.buf);
	frame.len = host_probe_write(&mux, pair.live, probe, test_data(&frame));
	ck_assert_uint_gt(frame.len, 0);
	memcpy(test_data(&frame), &TEST_MAC_B, MAC_BYTES);
	return frame;
}

static enum drop_reason give_to_mux(const struct agent_packet *p)
{
	struct mux_frame back = { .data = p->frame, .len = p->len };
	memcpy(p->frame, &TEST_MAC_B, MAC_BYTES);
	mux_pipeline_one(&mux, pair.live, &back);
	ck_assert(back.verdict == MUX_CONSUMED || back.verdict == MUX_DROP);
	return (enum drop_reason)back.reason;
}

START_TEST(the_hosts_shard_answers_for_the_others_and_tells_their_load)
{
	struct path_note answer;
	begin();
	agent_config_place(f.config, NULL, 2);
	struct test_frame frame = sent(&(struct path_note){ .addr = addr_of("10.1.1.12", false), .stamp_us = 1000 });
	f.agent.shard = (struct agent_shard){ .index = 1, .n_others = 1 };
	struct agent_packet p = fixture_inbound(&f, &frame);
	ck_assert(p.verdict == AGENT_HAND_OVER && p.port == HOST_SHARD);
	f.agent.shard = (struct agent_shard){ .n_others = 1, .others_inbound_packets = 77 };
	const struct handover handover = agent_unpack_handover(&f.agent, p.frame);
	agent_take_over(&f.agent, &p, &handover, 1);
	ck_assert_int_eq(give_to_mux(&p), DROP_NONE);
	ck_assert(path_notes_take(&answers, &answer));
	ck_assert_uint_eq(answer.load, 77);
	end();
}
END_TEST

START_TEST(a_probe_comes_back_from_a_dip_and_from_the_host_itself)
{
	begin();
	for (uint32_t i = 0; i < 8; i++) {
		const bool is_ip6 = (i & 1) != 0;
		const bool is_to_dip = (i & 2) != 0;
		const struct path_note probe = { .addr = addr_of(is_to_dip ? "10.1.1.12" : "10.0.0.21", is_ip6),
			                             .stamp_us = 1000 + i,
			                             .cookie = 7 * i,
			                             .is_full = (i & 4) != 0 };
		const char *what = "";
		struct path_note answer;
		struct test_frame frame = sent(&probe);
		const uint32_t n_sent = frame.len;
		ck_assert_msg(test_checksums_ok(test_data(&frame), frame.len, &what), "%s", what);
		ck_assert_uint_eq(n_sent == ETH_BYTES + 1500u + (is_ip6 ? IP6_BYTES : IP4_BYTES), probe.is_full);
		const struct agent_packet p = fixture_inbound(&f, &frame);
		ck_assert_msg(p.verdict == AGENT_TO_UPLINK, "%u: %s", i, drop_reason_name(p.reason));
		ck_assert_msg(test_checksums_ok(p.frame, p.len, &what), "%s", what);
		ck_assert_uint_lt(p.len, n_sent);
		ck_assert_int_eq(give_to_mux(&p), DROP_NONE);
		ck_assert(path_notes_take(&answers, &answer) && !path_notes_take(&answers, &answer));
		const struct pin_addr host = addr_of("10.0.0.21", is_ip6);
		const struct pin_addr dips[] = { addr_of("10.1.1.11", is_ip6), addr_of("10.1.1.12", is_ip6) };
		ck_assert(pin_addr_equal(&answer.addr, &host));
		ck_assert(pin_addr_equal(&answer.next, &dips[0]) || pin_addr_equal(&answer.next, &dips[1]));
		ck_assert(answer.stamp_us == probe.stamp_us && answer.cookie == probe.cookie);
	}
	ck_assert_uint_eq(f.agent.counters.mux_probes_answered, 8);
	ck_assert_uint_eq(f.agent.flows.n_flows, 0);
	end();
}
END_TEST

// A probe of full size is too long for the host's tap, and the kernel would answer a small one with an ICMP error.
START_TEST(a_probe_does_not_reach_the_kernel_before_the_first_configuration)
{
	begin();
	for (uint32_t i = 0; i < 4; i++) {
		const struct path_note probe = { .addr = addr_of("10.0.0.21", (i & 1) != 0), .is_full = (i & 2) != 0 };
		struct test_frame frame = sent(&probe);
		f.agent.config = NULL;
		const struct agent_packet p = fixture_inbound(&f, &frame);
		ck_assert_int_eq(p.verdict, AGENT_DROP);
		ck_assert_int_eq(p.reason, DROP_NO_CONFIG);
	}
	end();
}
END_TEST

START_TEST(the_next_probe_goes_the_way_of_the_dips_packets)
{
	begin();
	fixture_add_vias(&f); // of one of both DIPs, of either family
	for (uint32_t i = 0; i < 8; i++) {
		const bool is_ip6 = i % 2 == 1;
		struct path_note probe = { .addr = addr_of("10.0.0.21", is_ip6), .stamp_us = 1 };
		struct path_note answer;
		for (uint32_t k = 0; k < 2; k++) { // the second one where the first answer says
			struct test_frame frame = sent(&probe);
			const struct agent_packet p = fixture_inbound(&f, &frame);
			ck_assert_msg(p.verdict == AGENT_TO_UPLINK, "%s", drop_reason_name(p.reason));
			ck_assert_int_eq(give_to_mux(&p), DROP_NONE);
			ck_assert(path_notes_take(&answers, &answer));
			const struct pin_addr via = addr_of("10.2.1.11", is_ip6);
			const struct pin_addr dip = addr_of("10.1.1.12", is_ip6);
			ck_assert(pin_addr_equal(&answer.next, &via) || pin_addr_equal(&answer.next, &dip));
			probe.addr = answer.next;
		}
	}
	f.agent.port_is_open[0] = f.agent.port_is_open[1] = false;
	struct path_note probe = { .addr = addr_of("10.0.0.21", false) };
	struct path_note answer;
	struct test_frame frame = sent(&probe);
	const struct agent_packet p = fixture_inbound(&f, &frame);
	ck_assert_int_eq(give_to_mux(&p), DROP_NONE);
	ck_assert(path_notes_take(&answers, &answer) && load64(answer.next.bytes) == 0 &&
	          load64(answer.next.bytes + 8) == 0);
	end();
}
END_TEST

// Sends a probe to this address, and returns where its answer sends the next one.
static struct pin_addr named_after(const char *to, bool is_ip6, bool is_full)
{
	struct path_note answer;
	struct test_frame frame = sent(&(struct path_note){ .addr = addr_of(to, is_ip6), .is_full = is_full });
	const struct agent_packet p = fixture_inbound(&f, &frame);
	ck_assert_int_eq(give_to_mux(&p), DROP_NONE);
	ck_assert(path_notes_take(&answers, &answer));
	return answer.next;
}

START_TEST(a_mux_that_loses_its_probes_is_sent_to_a_dip_with_a_route)
{
	begin();
	for (uint32_t i = 0; i < 8; i++) {
		const bool is_ip6 = i >= 4;
		const struct pin_addr routed = addr_of("10.1.1.12", is_ip6);
		struct pin_addr next = named_after("10.1.1.12", is_ip6, true);
		if (pin_addr_equal(&next, &routed))
			next = named_after("10.1.1.12", is_ip6, true);
		ck_assert(!pin_addr_equal(&next, &routed));
		next = named_after("10.0.0.21", is_ip6, false);
		ck_assert(pin_addr_equal(&next, &routed));
	}
	// That DIP loses its route as well, so the mux gets to try each of them.
	const struct pin_addr first = named_after("10.0.0.21", true, false);
	const struct pin_addr second = named_after("10.0.0.21", true, false);
	ck_assert(!pin_addr_equal(&first, &second));
	end();
}
END_TEST

static enum drop_reason reason_at_agent(struct test_frame *frame)
{
	const struct agent_packet p = fixture_inbound(&f, frame);
	ck_assert(p.verdict == AGENT_DROP);
	return p.reason;
}

START_TEST(only_signed_probes_of_muxes_are_answered)
{
	begin();
	for (int is_ip6 = 0; is_ip6 < 2; is_ip6++) {
		const struct path_note probe = { .addr = addr_of("10.1.1.11", is_ip6), .stamp_us = 1 };
		struct test_frame frame = sent(&probe);
		test_data(&frame)[frame.len - 1] ^= 1;
		ck_assert_int_eq(reason_at_agent(&frame), DROP_PATH_PROBE_FORGED);
		frame = sent(&probe);
		test_data(&frame)[frame.len - PATH_MESSAGE_BYTES] ^= 1;
		ck_assert_int_eq(reason_at_agent(&frame), DROP_PATH_PROBE_MALFORMED);
		struct mux_settings before = mux.settings; // a host has the cluster's key, too
		mux.settings.address = test_ip4("10.0.0.22");
		memcpy(mux.settings.address6, test_ip6(fixture_ip6("10.0.0.22")), IP6_ADDR_BYTES);
		frame = sent(&probe);
		ck_assert_int_eq(reason_at_agent(&frame), DROP_PATH_PROBE_FORGED);
		mux.settings = before;
		frame = sent(&probe);
		token_bucket_init(&f.agent.mux_probe_limit, 1, 0, f.agent.now);
		ck_assert_int_eq(reason_at_agent(&frame), DROP_PATH_PROBE_LIMITED);
		token_bucket_init(&f.agent.mux_probe_limit, 100, 100, f.agent.now);
	}
	ck_assert_uint_eq(f.agent.counters.mux_probes_answered, 0);
	end();
}
END_TEST

START_TEST(the_last_of_the_most_muxes_is_answered_and_all_their_sources_are_accepted)
{
	begin();
	for (uint32_t i = 1; i < LIMIT_MUXES; i++) { // their names come before mux1
		char name[NAME_BYTES];
		char addr[IP_ADDR_TEXT_BYTES];
		(void)text_format(name, sizeof name, "a%u", i);
		(void)text_format(addr, sizeof addr, "10.%u.%u.1", 8 + i / 256, i % 256);
		struct change put = test_put_node(OBJECT_MUX, name, addr);
		put.node.addr6 = test_addr(fixture_ip6(addr));
		put.node.n_encap_sources = 2;
		put.node.encap_sources[0] = (struct ip_prefix){ put.node.addr, 28 };
		put.node.encap_sources[1] = (struct ip_prefix){ put.node.addr6, 124 };
		put.node.encap_sources[0].addr.bytes[15] = put.node.encap_sources[1].addr.bytes[15] = 16;
		ck_assert_int_eq(store_apply(&f.store, &put), 0);
	}
	fixture_change(&f, fixture_cluster());
	ck_assert_uint_eq(f.config->n_muxes, LIMIT_MUXES);
	for (uint32_t i = 0; i < (LIMIT_MUXES - 1) * 16; i++) {
		struct ip_addr ip4 = store_mux(&f.store, i / 16)->addr;
		struct ip_addr ip6 = store_mux(&f.store, i / 16)->addr6;
		ip4.bytes[15] = ip6.bytes[15] = (uint8_t)(16 + i % 16);
		ck_assert(
			agent_config_is_encap_source(f.config, ip_addr_to_v4(&ip4), ENCAP_TTL) &&
			agent_config_is_encap_source6(f.config, ip6.bytes, addr_handles_lookup(f.handles, ip6.bytes), ENCAP_TTL));
	}
	for (int is_ip6 = 0; is_ip6 < 2; is_ip6++) {
		struct test_frame frame = sent(&(struct path_note){ .addr = addr_of("10.1.1.11", is_ip6), .stamp_us = 1 });
		ck_assert_int_eq(fixture_inbound(&f, &frame).verdict, AGENT_TO_UPLINK);
	}
	end();
}
END_TEST

START_TEST(a_tenants_packet_with_these_ports_is_no_probe)
{
	const struct test_tuple t = { "198.51.100.7", "203.0.113.10", PATH_PORT, PATH_PORT, NULL, NULL, 0, 0 };
	begin();
	const struct test_frame inner = test_udp(&t, NULL, 100);
	struct test_frame frame = fixture_encapsulate(MUX, "10.1.1.11", &inner);
	ck_assert_int_eq(reason_at_agent(&frame), DROP_ENCAP_NO_ENDPOINT);
	frame = fixture_encapsulate(MUX, "10.0.0.21", &inner); // to the host itself: its kernel's
	const struct agent_packet p = fixture_inbound(&f, &frame);
	ck_assert_int_eq(p.verdict, AGENT_TO_TAP);
	end();
}
END_TEST

START_TEST(a_mux_takes_signed_answers_of_hosts_only)
{
	begin();
	const struct path_note probe = { .addr = addr_of("10.0.0.21", false), .stamp_us = 1 };
	for (int i = 0; i < 4; i++) {
		struct test_frame frame = sent(&probe);
		const struct agent_packet p = fixture_inbound(&f, &frame);
		ck_assert_int_eq(p.verdict, AGENT_TO_UPLINK);
		if (i == 0) {
			p.frame[p.len - 1] ^= 1;
			ck_assert_int_eq(give_to_mux(&p), DROP_PATH_PROBE_FORGED);
		} else if (i == 1) {
			p.frame[p.len - PATH_MESSAGE_BYTES] ^= 1;
			ck_assert_int_eq(give_to_mux(&p), DROP_PATH_PROBE_MALFORMED);
		} else if (i == 2) {
			mux.path_answers = NULL;
			ck_assert_int_eq(give_to_mux(&p), DROP_PATH_PROBE_LIMITED);
		} else {
			struct test_frame other = sent(&probe); // to the mux, what only hosts get
			const uint32_t n = other.len - ENCAP_BYTES;
			memmove(test_data(&other) + ETH_BYTES, test_data(&other) + ETH_BYTES + ENCAP_BYTES, n);
			memcpy(test_data(&other) + ETH_BYTES + 16, &mux.settings.address, 4);
			const struct agent_packet q = { .frame = test_data(&other), .len = n };
			ck_assert_int_eq(give_to_mux(&q), DROP_PATH_PROBE_FORGED);
		}
	}
	end();
}
END_TEST

// Gives the mux its own probe back from this address, as a host's filters do.
static enum drop_reason echo_from(const char *host, bool is_ip6, const struct path_note *probe, uint8_t damage)
{
	struct test_frame frame = sent(probe);
	uint8_t *message = test_data(&frame) + frame.len - PATH_MESSAGE_BYTES;
	const struct test_tuple t = { is_ip6 ? fixture_ip6(host) : host, is_ip6 ? fixture_ip6(MUX) : MUX, PATH_PORT,
		                          .dst_port = PATH_PORT };
	message[PATH_MESSAGE_BYTES - 1] ^= damage;
	struct test_frame echo = test_udp(&t, message, PATH_MESSAGE_BYTES);
	return give_to_mux(&(struct agent_packet){ .frame = test_data(&echo), .len = echo.len });
}

START_TEST(a_mux_takes_the_echo_of_its_own_probe_from_a_host)
{
	begin();
	for (int is_ip6 = 0; is_ip6 < 2; is_ip6++) {
		struct path_note probe = { .addr = addr_of("10.0.0.21", is_ip6), .stamp_us = 5, .cookie = 7 };
		struct path_note answer;
		ck_assert_int_eq(echo_from("10.0.0.21", is_ip6, &probe, 0), DROP_NONE);
		ck_assert(path_notes_take(&answers, &answer) && answer.is_echo && pin_addr_equal(&answer.addr, &probe.addr));
		ck_assert(answer.stamp_us == 5 && answer.cookie == 7);
		ck_assert_int_eq(echo_from("10.0.0.21", is_ip6, &probe, 1), DROP_PATH_PROBE_FORGED);
		ck_assert_int_eq(echo_from("198.51.100.7", is_ip6, &probe, 0), DROP_PATH_PROBE_FORGED);
		probe.cookie = ROLE_NOTICE_COOKIE;
		ck_assert_int_eq(echo_from("10.0.0.21", is_ip6, &probe, 0), DROP_NONE);
		ck_assert(!path_notes_take(&answers, &answer));
	}
	end();
}

START_TEST(a_mux_without_a_way_sends_no_probe)
{
	begin();
	uint8_t frame[HOST_PROBE_FRAME_BYTES];
	const struct path_note probe = { .addr = addr_of("10.0.0.21", false), .stamp_us = 1 };
	ck_assert_uint_gt(host_probe_write(&mux, pair.live, &probe, frame), 0);
	ck_assert_uint_eq(host_probe_write(&mux, NULL, &probe, frame), 0);
	mux.neighbors.entries[0].has_mac = false;
	ck_assert_uint_eq(host_probe_write(&mux, pair.live, &probe, frame), 0);
	end();
}
END_TEST

START_TEST(a_probe_of_full_size_fills_a_jumbo_frame)
{
	static const uint32_t mtu_and_bytes[][2] = { { 1500, 1500 }, { 1700, 1520 }, { 1701, 1701 }, { 9000, 9000 } };
	begin();
	uint8_t frame[HOST_PROBE_FRAME_BYTES];
	const struct path_note probe = { .addr = addr_of("10.0.0.21", false), .stamp_us = 1, .is_full = true };
	for (size_t i = 0; i < sizeof mtu_and_bytes / sizeof *mtu_and_bytes; i++) {
		mux.settings.mtu = mtu_and_bytes[i][0];
		ck_assert_uint_eq(host_probe_write(&mux, pair.live, &probe, frame), ETH_BYTES + mtu_and_bytes[i][1]);
	}
	end();
}
END_TEST

START_TEST(signed_role_notices_reach_the_control_thread_as_long_as_there_is_room)
{
	begin();
	const struct role_subject subject = { addr_of("203.0.113.10", true), 7, 65535, IP_PROTO_UDP };
	const struct role_notice notice = { subject, 9, BACKEND_ROLE_REPLACED };
	const struct path_probe p = role_notice_to_probe(&notice);
	struct path_note note = { .next = p.next, .stamp_us = p.stamp_us, .cookie = p.cookie, .notice_flags = p.flags };
	for (uint32_t i = 0; i <= HEARD_NOTICES_MAX; i++) {
		note.addr = addr_of("10.0.0.21", i % 2 == 1);
		struct test_frame frame = sent(&note);
		struct test_frame changed = frame;
		test_data(&changed)[changed.len - PIN_TAG_BYTES - 1] ^= 0x10;
		ck_assert_int_eq(fixture_inbound(&f, &changed).reason, DROP_PATH_PROBE_FORGED);
		ck_assert_int_eq(fixture_inbound(&f, &frame).verdict, AGENT_DROP);
	}
	ck_assert_uint_eq(f.agent.counters.drops[DROP_PATH_PROBE_LIMITED], 1);
	uint32_t n = 0;
	for (struct snat_report report; mux_probe_next_report(&f.agent, &report); n++)
		ck_assert_mem_eq(&report.heard.notice, &notice, offsetof(struct role_notice, role) + sizeof notice.role);
	ck_assert_uint_eq(n, HEARD_NOTICES_MAX);
	end();
}
END_TEST

START_TEST(a_host_expects_packets_only_at_a_dip_whose_port_is_open)
{
	begin();
	for (uint32_t i = 0; i < 6; i++) {
		const bool is_ip6 = i % 2 == 1;
		const struct path_note probe = { .addr = addr_of("10.0.0.21", is_ip6),
			                             .next = addr_of(i / 2 == 1 ? "10.1.1.99" : "10.1.1.11", is_ip6),
			                             .stamp_us = 1,
			                             .cookie = PATH_COOKIE_OF_DIP,
			                             .asks_route = true };
		struct path_note answer;
		if (i / 2 == 2)
			memset(f.agent.port_is_open, 0, sizeof f.agent.port_is_open);
		struct test_frame frame = sent(&probe);
		const struct agent_packet p = fixture_inbound(&f, &frame);
		ck_assert_int_eq(give_to_mux(&p), DROP_NONE);
		ck_assert(path_notes_take(&answers, &answer));
		ck_assert_int_eq(pin_addr_equal(&answer.next, &probe.addr), i / 2 == 0);
	}
	end();
}
END_TEST

SUITE_MAIN("mux_probe", signed_role_notices_reach_the_control_thread_as_long_as_there_is_room,
           a_probe_of_full_size_fills_a_jumbo_frame, a_probe_comes_back_from_a_dip_and_from_the_host_itself,
           the_hosts_shard_answers_for_the_others_and_tells_their_load, the_next_probe_goes_the_way_of_the_dips_packets,
           a_probe_does_not_reach_the_kernel_before_the_first_configuration, only_signed_probes_of_muxes_are_answered,
           the_last_of_the_most_muxes_is_answered_and_all_their_sources_are_accepted,
           a_mux_that_loses_its_probes_is_sent_to_a_dip_with_a_route, a_tenants_packet_with_these_ports_is_no_probe,
           a_mux_takes_signed_answers_of_hosts_only, a_mux_takes_the_echo_of_its_own_probe_from_a_host,
           a_mux_without_a_way_sends_no_probe, a_host_expects_packets_only_at_a_dip_whose_port_is_open)
