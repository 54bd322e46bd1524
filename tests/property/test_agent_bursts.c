// The agent's burst path against its scalar stages: two agents with the same state get the same frames, one in bursts, one by one. Both must
// say and write the same, count the same, and have the same flows in the end.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/model/shared_names.h"
#include "tests/property/agent_twins.h"
#include "tests/support/suite.h"

enum { N_WORLDS = 20, N_WALLED_WORLDS = 5, N_SHARED_WORLDS = 8, N_BURSTS = 400 };

// One of the bytes that both paths look at becomes another, or the frame is cut or gets a trailer.
static void spoil(struct twins *t, struct test_frame *f)
{
	unsigned kind = twins_pick(t, 16);
	if (kind == 0)
		test_data(f)[twins_pick(t, f->len < 90 ? f->len : 90)] ^= (uint8_t)(1u << twins_pick(t, 8));
	else if (kind == 1)
		f->len -= twins_pick(t, f->len);
	else if (kind == 2)
		f->len += twins_pick(t, 10);
}

static void send_burst(struct twins *t, bool is_inbound)
{
	static struct test_frame frames[2][AGENT_BURST];
	struct agent_packet packets[2][AGENT_BURST];
	uint32_t n = 1 + twins_pick(t, AGENT_BURST);
	bool is_mixed = twins_pick(t, 3) == 0;
	t->is_ip6 = twins_pick(t, 2) == 0;
	for (uint32_t i = 0; i < n; i++) {
		t->is_ip6 = is_mixed ? twins_pick(t, 2) == 0 : t->is_ip6;
		uint16_t port = !is_inbound && twins_pick(t, 8) == 0 ? 1 : 0;
		frames[0][i] = is_inbound ? twins_inbound_frame(t) : twins_outbound_frame(t, port);
		spoil(t, &frames[0][i]);
		frames[1][i] = frames[0][i];
		for (uint32_t k = 0; k < 2; k++)
			packets[k][i] =
				(struct agent_packet){ .frame = test_data(&frames[k][i]), .len = frames[k][i].len, .port = port };
	}
	(is_inbound ? agent_inbound : agent_outbound)(&t->one.agent, packets[0], n);
	for (uint32_t i = 0; i < n; i++) {
		(is_inbound ? agent_inbound_scalar : agent_outbound_scalar)(&t->other.agent, &packets[1][i], 1);
		twins_expect_same_packet(t, &packets[0][i], &packets[1][i]);
	}
}

static void put_up_walls(struct agent_fixture *f)
{
	struct change limited = test_put_policy("10.1.1.11", "shop", "web");
	limited.policy->egress_pps = 50;
	fixture_close_walls(f);
	fixture_change(f, test_put_group("shop", "web", "in tcp from anywhere, out udp to anywhere"));
	fixture_change(f, test_put_blocked(&f->store.settings, "out udp 1-1023 to anywhere"));
	fixture_change(f, test_put_blocked(&f->store.settings, "out tcp 80-443 to anywhere"));
	fixture_change(f, limited);
	fixture_change(f, test_put_policy(fixture_ip6("10.1.1.11"), "shop", "web"));
}

// The VM behind this port becomes the host itself.
static void make_machine(struct agent_fixture *f, unsigned port)
{
	const char *dip = port == 0 ? "10.1.1.11" : "10.1.1.12";
	struct change of4 = test_put_dip(dip, "host1", SHARED_MACHINE_PORT);
	struct change of6 = test_put_dip(fixture_ip6(dip), "host1", SHARED_MACHINE_PORT);
	memcpy(of6.dip.mac, of4.dip.mac, sizeof of6.dip.mac);
	f->agent.settings.address = test_ip4(dip);
	memcpy(f->agent.settings.address6, of6.dip.dip.bytes, IP6_ADDR_BYTES);
	ck_assert_int_eq(store_apply(&f->store, &of4), 0);
	fixture_change(f, of6);
	ck_assert_uint_eq(f->config->machine_port, port);
	agent_config_set_machine_mac(f->config, port == 0 ? &FIXTURE_VM1_MAC : &FIXTURE_VM2_MAC);
}

START_TEST(the_burst_path_does_what_the_scalar_stages_do)
{
	unsigned first = test_seed();
	struct agent_counters sums = { 0 };
	struct twins *t = calloc(1, sizeof *t);
	ck_assert_ptr_nonnull(t);
	t->payload_bytes_max = 200;
	for (unsigned world = 0; world < N_WORLDS + N_WALLED_WORLDS + N_SHARED_WORLDS; world++) {
		twins_begin(t, first + world);
		if (world >= N_WORLDS && world < N_WORLDS + N_WALLED_WORLDS + N_SHARED_WORLDS / 2) {
			put_up_walls(&t->one);
			put_up_walls(&t->other);
		}
		if (world >= N_WORLDS + N_WALLED_WORLDS) {
			make_machine(&t->one, world % 2);
			make_machine(&t->other, world % 2);
		}
		for (int i = 0; i < N_BURSTS; i++) {
			twins_pass_time(t);
			send_burst(t, i % 2 == 0);
		}
		twins_expect_same_state(t);
		sums.inbound_packets += t->one.agent.counters.inbound_packets;
		sums.outbound_packets += t->one.agent.counters.outbound_packets;
		sums.fastpath_packets += t->one.agent.counters.fastpath_packets;
		twins_end(t);
	}
	printf("inbound %lu, outbound %lu, direct %lu\n", sums.inbound_packets, sums.outbound_packets,
	       sums.fastpath_packets);
	// The test does test something.
	ck_assert_uint_gt(sums.inbound_packets, 500 * N_WORLDS);
	ck_assert_uint_gt(sums.outbound_packets, 500 * N_WORLDS);
	ck_assert_uint_gt(sums.fastpath_packets, 50 * N_WORLDS);
	free(t);
}
END_TEST

static void try_each_udp_checksum(struct twins *t, const char *client, const char *vip, const char *mux,
                                  const char *dip)
{
	enum { PAYLOAD_BYTES = 12 };
	const struct test_tuple tuple = { .src = client, .dst = vip, .src_port = 40000, .dst_port = 53 };
	const struct test_frame inner = test_udp(&tuple, NULL, PAYLOAD_BYTES);
	struct test_frame f = fixture_encapsulate(mux, dip, &inner);
	const uint64_t n_scalar = t->one.agent.n_scalar;
	for (uint32_t checksum = 0; checksum <= UINT16_MAX; checksum++) {
		store16(test_data(&f) + f.len - PAYLOAD_BYTES - sizeof(be16), (be16)checksum);
		struct test_frame frames[] = { f, f };
		struct agent_packet a = { .frame = test_data(&frames[0]), .len = f.len };
		struct agent_packet b = { .frame = test_data(&frames[1]), .len = f.len };
		agent_inbound(&t->one.agent, &a, 1);
		agent_inbound_scalar(&t->other.agent, &b, 1);
		if (memcmp(a.frame, b.frame, b.len) != 0)
			ck_abort_msg("the paths differ for the checksum %#x", checksum);
	}
	ck_assert_uint_le(t->one.agent.n_scalar, n_scalar + 2);
}

// Random frames rarely have the one checksum that becomes 0, which must be sent as 0xffff.
START_TEST(both_paths_rewrite_every_udp_checksum_alike)
{
	static struct twins t;
	twins_begin(&t, 0);
	try_each_udp_checksum(&t, "198.51.100.7", "203.0.113.10", "10.0.0.31", "10.1.1.11");
	try_each_udp_checksum(&t, "2001:db8::198:51:100:7", "2001:db8::203:0:113:10", "2001:db8::10:0:0:31",
	                      "2001:db8::10:1:1:11");
	twins_end(&t);
}
END_TEST

SUITE_MAIN("agent bursts", both_paths_rewrite_every_udp_checksum_alike, the_burst_path_does_what_the_scalar_stages_do)
