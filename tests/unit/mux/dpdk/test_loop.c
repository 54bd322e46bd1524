// The packet loop of a mux, turn by turn on the test's clock: what is configured holds there, and not only in the core. All that the mux
// sends, by either port, comes out of one ring, so that the order shows.
#include <stdlib.h>

#include "common/base/memory.h"
#include "common/dpdk/eal.h"
#include "common/packet/capture/tap.h"
#include "common/packet/signed/path_probe.h"
#include "common/packet/bgp_snoop.h"
#include "mux/dpdk/workers.h"
#include "tests/support/suite.h"
#include "tests/unit/common/dpdk/ring_port.h"
#include "tests/unit/mux/fixture.h"

#define N_BUFFERS 2047
#define N_WORKERS_MAX 2
#define VIP "203.0.113.10"
#define OTHER_VIP "203.0.113.11"
#define CLIENT "198.51.100.7"
#define ROUTER "10.0.0.1"
#define MS 1000u

static struct rte_mempool *pool;
static struct rte_ring *to_uplink[N_WORKERS_MAX];
static struct rte_ring *to_tap;
static struct rte_ring *sent;
static uint16_t ports[N_WORKERS_MAX + 1]; // an uplink with one queue, one with two, the tap
static struct fixture *f;
static struct workers w;
static struct mono_time now;

// ---- the mux ----

// Time goes on by so much, and each worker makes a turn.
static uint32_t pass(uint64_t us)
{
	uint32_t n = 0;
	now = mono_add_us(now, us);
	for (uint32_t i = 0; i < w.n; i++)
		n += loop_turn(w.loops[i], now);
	return n;
}

static void give(uint32_t queue, struct test_frame frame)
{
	ring_port_put(to_uplink[queue], pool, &frame);
}

static uint32_t drop_sent(void)
{
	struct test_frame out;
	uint32_t n = 0;
	while (ring_port_take(sent, &out))
		n++;
	return n;
}

static struct test_frame gateway_arp(void)
{
	return test_arp(ARP_REPLY, &GATEWAY_MAC, MUX_GATEWAY, &MUX_MAC, MUX_ADDRESS, &MUX_MAC);
}

// Starts with the VIPs that the fixture has, before any turn.
static void start_workers(uint32_t n, struct loop_config config)
{
	struct error err = { 0 };
	const struct dpdk_port uplink = { .id = ports[n - 1], .n_queues = (uint16_t)n, .pool = pool };
	const struct dpdk_port tap = { .id = ports[N_WORKERS_MAX], .n_queues = 1, .pool = pool };
	const struct ip_addr gateways[] = { test_addr(MUX_GATEWAY), test_addr(MUX_GATEWAY6) };
	config.settings = &f->worker.settings;
	const struct workers_config of_all = { .uplink = &uplink, .tap = &tap, .n = n, .loop = config };
	ck_assert_msg(workers_init(&w, &of_all, &err) == 0, "%s", err.text);
	workers_add_gateway(&w, &gateways[0]);
	workers_add_gateway(&w, &gateways[1]);
	atomic_store(&w.tables, f->tables);
	now = w.loops[0]->worker.now;
}

// The same, and the gateway is known.
static void start(uint32_t n, struct loop_config config)
{
	start_workers(n, config);
	give(0, gateway_arp());
	pass(1);
	pass(1); // the second worker hears of it
	ck_assert_uint_eq(drop_sent(), 1);
}

// Between tests; a test that begins more than one mux does it itself.
static void end(void)
{
	struct test_frame left;
	if (f == NULL)
		return;
	while (ring_port_take(to_uplink[0], &left) || ring_port_take(to_uplink[1], &left) || ring_port_take(to_tap, &left))
		;
	drop_sent();
	workers_fini(&w);
	fixture_destroy(f);
	f = NULL;
	ck_assert_uint_eq(rte_mempool_in_use_count(pool), 0); // nothing is lost
}

static struct mux_counters counters(void)
{
	return workers_counters(&w);
}

static struct vip_sums vip_sums(const char *vip)
{
	return vip_counts_sum(&w.vips, vip_lookup(f->tables, test_ref4(vip), 0, 0)->slot);
}

// ---- frames ----

static struct test_frame packet_to(const char *vip, const char *src, uint16_t src_port)
{
	struct test_tuple t = { .src = src, .dst = vip, .src_port = src_port, .dst_port = 80 };
	return test_tcp(&t, TCP_ACK, NULL, 60);
}

static void flood(const char *vip, uint32_t n)
{
	for (uint32_t i = 0; i < n; i++)
		give(0, packet_to(vip, CLIENT, (uint16_t)(1000 + i)));
}

static struct test_frame bgp(bool is_in)
{
	const struct test_tuple in = { .src = ROUTER, .dst = MUX_ADDRESS, .src_port = 40000, .dst_port = 179 };
	const struct test_tuple out = { .src = MUX_ADDRESS, .dst = ROUTER, .src_port = 179, .dst_port = 40000 };
	return test_tcp(is_in ? &in : &out, TCP_ACK, "keepalive", 9);
}

// A control packet of a session that is up, or is not (RFC 5880 section 4.1).
static struct test_frame bfd(bool is_in, bool is_up)
{
	const struct test_tuple in = { .src = ROUTER, .dst = MUX_ADDRESS, .src_port = 49152, .dst_port = 3784, .ttl = 255 };
	const struct test_tuple out = {
		.src = MUX_ADDRESS, .dst = ROUTER, .src_port = 49152, .dst_port = 3784, .ttl = 255
	};
	enum { BFD_CONTROL_BYTES = 24 };
	const uint8_t control[BFD_CONTROL_BYTES] = {
		0x20, is_up ? 0xc0 : 0x40, 3, BFD_CONTROL_BYTES, 0, 0, 0, 1, 0, 0, 0, 2
	};
	return test_udp(is_in ? &in : &out, control, sizeof control);
}

// What was sent next, of a frame that has this port as its destination; 0: nothing. Of what is encapsulated, that of the packet inside.
static uint16_t next_port(void)
{
	struct test_frame out;
	struct parsed p;
	if (!ring_port_take(sent, &out))
		return 0;
	ck_assert_int_eq(test_parse(test_data(&out), out.len, &p), DROP_NONE);
	if (p.protocol == IP_PROTO_IPIP)
		ck_assert_int_eq(parse_ip4(test_data(&out), out.len, p.l4_off, &p), DROP_NONE);
	return be16_to(p.dst_port);
}

// ---- admission ----

static void put_access(const char *vip, const char *denied)
{
	struct vip_config *v = test_letters_vip(vip, "ab");
	v->endpoints[0].access = memory_array(1, sizeof *v->endpoints[0].access);
	v->endpoints[0].n_access = 1;
	ck_assert_int_eq(ip_prefix_parse(denied, &v->endpoints[0].access[0].prefix, NULL), 0);
	ck_assert_int_eq(vip_config_validate(v, NULL), 0);
	fixture_put_vip(f, v);
}

static void put_limits(const char *vip, struct vip_limits limits)
{
	struct vip_config *v = test_letters_vip(vip, "ab");
	v->limits = limits;
	ck_assert_int_eq(vip_config_validate(v, NULL), 0);
	fixture_put_vip(f, v);
}

START_TEST(access_lists_are_asked_by_a_mux_that_has_nothing_else_to_do)
{
	f = fixture_create(MUX_ADDRESS);
	put_access(VIP, "198.51.100.0/24");
	put_access(OTHER_VIP, "192.0.2.0/24");
	start(1, (struct loop_config){ 0 });
	give(0, packet_to(VIP, CLIENT, 1));
	give(0, packet_to(VIP, "192.0.2.1", 2));
	give(0, packet_to(OTHER_VIP, CLIENT, 3));
	give(0, packet_to(OTHER_VIP, "192.0.2.1", 4));
	pass(1);
	ck_assert_int_eq(w.loops[0]->gate->overload.state, OVERLOAD_NONE);
	ck_assert_uint_eq(drop_sent(), 2);
	ck_assert_uint_eq(counters().drops[DROP_ACCESS_DENIED], 2);
	ck_assert_uint_eq(vip_sums(VIP).refused.denied, 1);
	ck_assert_uint_eq(vip_sums(OTHER_VIP).refused.denied, 1);
	ck_assert_uint_eq(vip_sums(VIP).endpoints.packets, 1);
}
END_TEST

START_TEST(limits_of_a_vip_hold_for_all_workers_together_without_overload)
{
	for (uint32_t n_workers = 1; n_workers <= N_WORKERS_MAX; n_workers++) {
		f = fixture_create(MUX_ADDRESS);
		put_limits(VIP, (struct vip_limits){ .pps = 1000, .burst_ms = 20 });
		fixture_put_vip(f, test_letters_vip(OTHER_VIP, "ab"));
		start(n_workers, (struct loop_config){ 0 });
		for (uint16_t i = 0; i < 100; i++) {
			give(i % n_workers, packet_to(VIP, CLIENT, i));
			give(i % n_workers, packet_to(OTHER_VIP, CLIENT, i));
		}
		pass(1);
		ck_assert_uint_eq(vip_sums(OTHER_VIP).endpoints.packets, 100);
		ck_assert_uint_le(vip_sums(VIP).endpoints.packets, 21);
		ck_assert_uint_ge(vip_sums(VIP).endpoints.packets, 19);
		ck_assert_uint_eq(counters().drops[DROP_OVER_VIP_PPS], 100 - vip_sums(VIP).endpoints.packets);
		ck_assert_uint_eq(vip_sums(VIP).refused.over_limits, counters().drops[DROP_OVER_VIP_PPS]);
		ck_assert_uint_eq(counters().rx_packets, 200 + 1);
		end();
	}
}
END_TEST

START_TEST(beyond_max_pps_packets_are_dropped_and_counted_but_never_the_nodes_own)
{
	f = fixture_create(MUX_ADDRESS);
	fixture_put_vip(f, test_letters_vip(VIP, "ab"));
	start(1, (struct loop_config){ .max_pps = 1000 });
	flood(VIP, PACKET_BUDGET_SAVED_MIN);
	pass(1);
	ck_assert_uint_eq(drop_sent(), PACKET_BUDGET_SAVED_MIN);
	const struct mux_counters before = counters();
	const struct test_frame one = packet_to(VIP, CLIENT, 1);
	flood(VIP, 100);
	give(0, bgp(true));
	give(0, bfd(true, true));
	pass(1);
	ck_assert_uint_eq(next_port(), 179);
	ck_assert_uint_eq(next_port(), 3784);
	ck_assert_uint_eq(next_port(), 0);
	ck_assert_uint_eq(counters().drops[DROP_OVER_MAX_PPS], 100);
	ck_assert_uint_eq(counters().rx_packets - before.rx_packets, 102);
	ck_assert_uint_eq(counters().rx_bytes - before.rx_bytes, 100 * one.len + bgp(true).len + bfd(true, true).len);
}
END_TEST

// Two VIPs under a flood at one of them: within some windows the other one loses nothing any more.
START_TEST(an_overloaded_mux_shares_what_it_can_do_among_vips)
{
	f = fixture_create(MUX_ADDRESS);
	fixture_put_vip(f, test_letters_vip(VIP, "ab"));
	fixture_put_vip(f, test_letters_vip(OTHER_VIP, "ab"));
	start(1, (struct loop_config){ .max_pps = 20000 });
	uint64_t n_before = 0;
	for (uint32_t ms = 0; ms < 1000; ms++) {
		flood(VIP, 60);
		give(0, packet_to(OTHER_VIP, CLIENT, 1));
		pass(MS);
		drop_sent();
		if (ms == 499)
			n_before = vip_sums(OTHER_VIP).endpoints.packets;
	}
	ck_assert_int_eq(w.loops[0]->gate->overload.state, OVERLOAD_POLICED);
	ck_assert_uint_eq(vip_sums(OTHER_VIP).endpoints.packets - n_before, 500);
	ck_assert_uint_eq(vip_sums(OTHER_VIP).refused.over_share, 0);
	ck_assert_uint_gt(vip_sums(VIP).refused.over_share, 10000);
	for (uint32_t ms = 0; ms < OVERLOAD_CALM_US / MS + 100; ms++) // and it ends
		pass(MS);
	ck_assert_int_eq(w.loops[0]->gate->overload.state, OVERLOAD_NONE);
}
END_TEST

// ---- the node's own traffic ----

START_TEST(bgp_bfd_and_arp_go_before_the_flood_that_they_came_behind)
{
	f = fixture_create(MUX_ADDRESS);
	fixture_put_vip(f, test_letters_vip(VIP, "ab"));
	start(1, (struct loop_config){ 0 });
	flood(VIP, 200);
	give(0, bgp(true));
	give(0, bfd(true, true));
	pass(1);
	ck_assert_uint_eq(next_port(), 179);
	ck_assert_uint_eq(next_port(), 3784);
	for (uint32_t i = 0; i < 200; i++)
		ck_assert_uint_eq(next_port(), 80);
	ck_assert_uint_eq(next_port(), 0);
}
END_TEST

START_TEST(what_the_node_sends_goes_first_and_waits_for_room_while_other_packets_are_dropped)
{
	f = fixture_create(MUX_ADDRESS);
	fixture_put_vip(f, test_letters_vip(VIP, "ab"));
	start(1, (struct loop_config){ 0 });
	const struct mux_counters before = counters();
	const struct test_frame filler = packet_to(VIP, CLIENT, 1);
	const struct test_frame own = bgp(false);
	for (uint32_t i = 0; i < RING_PORT_FRAMES - 2; i++)
		ring_port_put(sent, pool, &filler);
	for (uint32_t i = 0; i < 5; i++)
		ring_port_put(to_tap, pool, &own);
	flood(VIP, 3);
	pass(1); // room for two
	ck_assert_uint_eq(counters().drops[DROP_TX_FULL], 3);
	ck_assert_uint_eq(counters().tx_packets - before.tx_packets, 2);
	ck_assert_uint_eq(counters().tx_bytes - before.tx_bytes, 2 * own.len);
	for (uint32_t i = 0; i < RING_PORT_FRAMES - 2; i++)
		ck_assert_uint_eq(next_port(), 80);
	flood(VIP, 2);
	pass(1);
	for (uint32_t i = 0; i < 5; i++)
		ck_assert_uint_eq(next_port(), 40000);
	ck_assert_uint_eq(next_port(), 80);
	ck_assert_uint_eq(next_port(), 80);
	ck_assert_uint_eq(next_port(), 0);
	ck_assert_uint_eq(counters().from_tap_packets, 5);
	ck_assert_uint_eq(counters().tx_packets - before.tx_packets, 7);
	ck_assert_uint_eq(counters().tx_bytes - before.tx_bytes, 5 * own.len + 2 * (filler.len + ENCAP_BYTES));
}
END_TEST

START_TEST(a_frame_that_a_port_refuses_is_dropped_and_those_behind_it_leave)
{
	const struct test_frame long_own =
		test_tcp(&(struct test_tuple){ .src = MUX_ADDRESS, .dst = ROUTER }, TCP_ACK, NULL, 1200);
	const struct test_frame own = bgp(false);
	f = fixture_create(MUX_ADDRESS);
	fixture_put_vip(f, test_letters_vip(VIP, "ab"));
	start(1, (struct loop_config){ 0 });
	ring_port_refuse(w.uplink, 1000);
	ring_port_refuse(w.tap, 1000);
	const struct mux_counters before = counters();
	ring_port_put(to_tap, pool, &long_own);
	ring_port_put(to_tap, pool, &own);
	give(0, test_tcp(&(struct test_tuple){ .src = ROUTER, .dst = MUX_ADDRESS, .src_port = 1, .dst_port = 179 }, TCP_ACK,
	                 NULL, 1200));
	give(0, bgp(true));
	give(0, test_tcp(&(struct test_tuple){ .src = CLIENT, .dst = VIP, .src_port = 1, .dst_port = 80 }, TCP_ACK, NULL,
	                 1200));
	flood(VIP, 1);
	pass(1);
	pass(LOOP_OWN_WAIT_US - 1);
	ck_assert_uint_eq(next_port(), 179);
	ck_assert_uint_eq(next_port(), 80);
	ck_assert_uint_eq(next_port(), 0);
	pass(1);
	ck_assert_uint_eq(next_port(), 40000);
	ck_assert_uint_eq(counters().drops[DROP_TX_FULL], 3);
	ck_assert_uint_eq(counters().tx_packets - before.tx_packets, 2);
	ring_port_refuse(w.uplink, 0);
	ring_port_refuse(w.tap, 0);
}
END_TEST

START_TEST(no_worker_touches_a_card_while_it_is_reset)
{
	const struct test_frame own = bgp(false);
	f = fixture_create(MUX_ADDRESS);
	fixture_put_vip(f, test_letters_vip(VIP, "ab"));
	start(2, (struct loop_config){ 0 });
	port_io_pause(w.uplink, &w.rcu);
	give(0, packet_to(VIP, CLIENT, 1));
	give(1, packet_to(VIP, CLIENT, 2));
	ring_port_put(to_tap, pool, &own);
	pass(1);
	ck_assert_uint_eq(drop_sent(), 0);
	port_io_resume(w.uplink);
	pass(1);
	ck_assert_uint_eq(drop_sent(), 3);
}
END_TEST

// Each batch takes a millisecond.
static void lose_packets_for_a_window(uint32_t n_full_batches)
{
	for (uint32_t ms = 0; ms < OVERLOAD_WINDOW_US / MS; ms++) {
		flood(VIP, ms < n_full_batches ? RX_BATCH_MAX : 1);
		atomic_fetch_add(&w.rx_missed, 1);
		pass(MS);
		drop_sent();
	}
}

START_TEST(losses_of_the_port_are_an_overload_only_with_a_backlog)
{
	f = fixture_create(MUX_ADDRESS);
	fixture_put_vip(f, test_letters_vip(VIP, "ab"));
	start(1, (struct loop_config){ 0 });
	const struct overload *o = &w.loops[0]->gate->overload;
	for (uint32_t i = 0; i < 3; i++)
		lose_packets_for_a_window(OVERLOAD_BACKLOG_TURNS - 1);
	ck_assert_int_eq(o->state, OVERLOAD_NONE);
	for (uint32_t i = 0; i < 10; i++)
		lose_packets_for_a_window(OVERLOAD_BACKLOG_TURNS);
	ck_assert_int_eq(o->state, OVERLOAD_POLICED);
	ck_assert_uint_eq(overload_capacity_pps(o), RX_BATCH_MAX * 1000ull);
	ck_assert_uint_eq(counters().drops[DROP_OVER_FAIR_SHARE], 0);
}
END_TEST

START_TEST(probes_of_hosts_leave_with_the_nodes_own_frames)
{
	struct path_note probe = {
		.addr = pin_addr_from_ip4(test_ip4("10.0.0.21")), .stamp_us = 5, .cookie = 6, .is_full = true
	};
	struct path_note back;
	f = fixture_create(MUX_ADDRESS);
	fixture_rebuild(f);
	start_workers(1, (struct loop_config){ 0 });
	ck_assert(path_notes_put(&w.path_probes, &probe));
	pass(1); // the gateway is not known yet: that is no host's fault
	ck_assert(path_notes_take(&w.path_answers, &back) && back.cookie == 6 && load64(back.addr.bytes + 8) == 0);
	give(0, gateway_arp());
	pass(1);
	drop_sent();
	ck_assert(path_notes_put(&w.path_probes, &probe));
	pass(1);
	ck_assert_uint_eq(next_port(), PATH_PORT);
	ck_assert(!path_notes_take(&w.path_answers, &back));
}
END_TEST

START_TEST(what_bfd_says_last_is_noted_for_whoever_survives_the_mux)
{
	struct bgp_book book = { .is_passive = true };
	struct bgp_record record;
	f = fixture_create(MUX_ADDRESS);
	start(1, (struct loop_config){ 0 });
	w.bgp_book = &book;
	const struct test_frame up = bfd(false, true);
	const struct test_frame down = bfd(false, false);
	ring_port_put(to_tap, pool, &up);
	pass(1);
	ck_assert(bgp_snoop_read(&book, 0, &record));
	ring_port_put(to_tap, pool, &down);
	pass(1);
	ck_assert(!bgp_snoop_read(&book, 0, &record));
}
END_TEST

START_TEST(without_tables_the_node_is_reached_and_vips_are_not)
{
	f = fixture_create(MUX_ADDRESS);
	start(1, (struct loop_config){ 0 });
	atomic_store(&w.tables, NULL);
	flood(VIP, 3);
	give(0, bgp(true));
	pass(1);
	ck_assert_uint_eq(next_port(), 179);
	ck_assert_uint_eq(next_port(), 0);
	ck_assert_uint_eq(counters().drops[DROP_NO_CONFIG], 3);
}
END_TEST

// ---- several workers ----

// The first worker, whose they are, does not come to take them.
START_TEST(frames_for_a_worker_that_does_not_take_them_are_dropped_and_counted)
{
	f = fixture_create(MUX_ADDRESS);
	start(2, (struct loop_config){ 0 });
	const unsigned n_idle = rte_mempool_in_use_count(pool);
	uint32_t n = 0;
	for (uint32_t turn = 0; turn < 12; turn++) {
		for (uint32_t i = 0; i < 100; i++, n++)
			give(1, gateway_arp());
		loop_turn(w.loops[1], now);
	}
	const uint64_t n_dropped = counters().drops[DROP_HANDOVER_FULL];
	ck_assert_uint_eq(n_dropped, n - (HANDOVER_MAX - 1));
	ck_assert_uint_eq(rte_mempool_in_use_count(pool), n_idle + HANDOVER_MAX - 1);
}
END_TEST

// So that the ones before are nobody's when it returns.
START_TEST(tables_are_published_with_a_grace_period)
{
	f = fixture_create(MUX_ADDRESS);
	start(1, (struct loop_config){ 0 });
	const uint64_t before = w.rcu.qsbr->token;
	ck_assert_ptr_eq(workers_publish(&w, NULL), f->tables);
	ck_assert_uint_gt(w.rcu.qsbr->token, before);
}
END_TEST

// ---- what time brings ----

static struct test_frame fragment(uint16_t id, bool is_first)
{
	struct test_frame frame = packet_to(VIP, CLIENT, 5);
	struct ip4_header *ip = (struct ip4_header *)(test_data(&frame) + ETH_BYTES);
	ip->id = be16_from(id);
	test_set_fragment(&frame, is_first ? 0 : 10, is_first);
	return frame;
}

START_TEST(fragments_wait_for_their_first_one_for_five_seconds)
{
	f = fixture_create(MUX_ADDRESS);
	fixture_put_vip(f, test_letters_vip(VIP, "ab"));
	start(1, (struct loop_config){ 0 });
	const unsigned n_idle = rte_mempool_in_use_count(pool);
	give(0, fragment(1, false));
	give(0, fragment(2, false));
	pass(1);
	ck_assert_uint_eq(counters().fragments_held, 2);
	ck_assert_uint_eq(rte_mempool_in_use_count(pool), n_idle + 2);
	pass(FRAGMENT_TIMEOUT_US - 1000 * MS);
	give(0, fragment(1, true));
	drop_sent();
	pass(1);
	ck_assert_uint_eq(drop_sent(), 2); // the first one, and the one that waited
	pass(1100 * MS);
	drop_sent();
	ck_assert_uint_eq(counters().drops[DROP_FRAGMENT_TIMEOUT], 1);
	ck_assert_uint_eq(rte_mempool_in_use_count(pool), n_idle);
}
END_TEST

// How many requests for the gateways' addresses came out: ARP, and Neighbor Solicitations.
static void count_requests(uint32_t *ret_n_arp, uint32_t *ret_n_nd)
{
	struct test_frame out;
	*ret_n_arp = *ret_n_nd = 0;
	while (ring_port_take(sent, &out)) {
		const be16 type = frame_ether_type(test_data(&out));
		*ret_n_arp += type == be16_from(ETHER_ARP);
		*ret_n_nd += type == be16_from(ETHER_IP6);
	}
}

START_TEST(gateways_are_asked_for_until_they_answer_and_again_after_half_a_minute)
{
	uint32_t n_arp;
	uint32_t n_nd;
	f = fixture_create(MUX_ADDRESS);
	fixture_put_vip(f, test_letters_vip(VIP, "ab"));
	start_workers(1, (struct loop_config){ 0 });
	give(0, packet_to(VIP, CLIENT, 1));
	for (uint32_t i = 0; i < 20; i++)
		pass(100 * MS);
	count_requests(&n_arp, &n_nd);
	ck_assert(n_arp == 2 && n_nd == 2);
	ck_assert_uint_eq(counters().drops[DROP_NO_NEXT_HOP], 1);
	give(0, gateway_arp());
	pass(1);
	drop_sent();
	give(0, packet_to(VIP, CLIENT, 1));
	pass(1);
	ck_assert_uint_eq(next_port(), 80);
	for (uint32_t i = 0; i < 298; i++)
		pass(100 * MS);
	count_requests(&n_arp, &n_nd);
	ck_assert_uint_eq(n_arp, 0);
	for (uint32_t i = 0; i < 4; i++)
		pass(100 * MS);
	count_requests(&n_arp, &n_nd);
	ck_assert_uint_eq(n_arp, 1);
}
END_TEST

// ---- what else a turn does ----

START_TEST(a_packet_that_is_cut_leaves_as_two)
{
	const struct test_tuple t = { .src = CLIENT, .dst = VIP, .src_port = 1, .dst_port = 80 };
	struct test_frame first;
	struct test_frame second;
	f = fixture_create(MUX_ADDRESS);
	fixture_put_vip(f, test_letters_vip(VIP, "ab"));
	start(1, (struct loop_config){ 0 });
	struct test_frame frame = test_tcp(&t, TCP_ACK, NULL, MUX_MTU - IP4_BYTES - 20);
	((struct ip4_header *)(test_data(&frame) + ETH_BYTES))->fragment = 0; // may be cut
	test_fix_checksums(&frame);
	give(0, frame);
	pass(1);
	ck_assert(ring_port_take(sent, &first) && ring_port_take(sent, &second));
	ck_assert_uint_eq(first.len + second.len, frame.len + ETH_BYTES + IP4_BYTES + 2 * ENCAP_BYTES);
	ck_assert_uint_eq(drop_sent(), 0);
	ck_assert_uint_eq(counters().packets_cut, 1);
}
END_TEST

START_TEST(who_sends_to_whom_is_sampled)
{
	struct sample s;
	f = fixture_create(MUX_ADDRESS);
	fixture_put_vip(f, test_letters_vip(VIP, "ab"));
	start(1, (struct loop_config){ 0 });
	flood(VIP, 50);
	pass(MS);
	ck_assert(samples_take(w.loops[0]->samples, &s));
	const struct ip_addr src = test_addr(CLIENT);
	const struct ip_addr dst = test_addr(VIP);
	ck_assert(ip_addr_equal(&s.src, &src) && ip_addr_equal(&s.dst, &dst));
	ck_assert_uint_eq(s.n, 50);
	ck_assert(!samples_take(w.loops[0]->samples, &s));
}
END_TEST

static uint64_t wall_us(void)
{
	struct timespec t;
	clock_gettime(CLOCK_REALTIME, &t);
	return (uint64_t)t.tv_sec * 1000000 + (uint64_t)t.tv_nsec / 1000;
}

// Their stamps are of the wall clock, which the worker reads now and then.
START_TEST(pins_are_taken_when_their_senders_clock_is_right)
{
	const struct ip_addr dip = test_letter('a');
	const struct pin pin = { .remote = pin_addr_from_ip4(test_ip4(CLIENT)),
		                     .vip = pin_addr_from_ip4(test_ip4(VIP)),
		                     .dip = pin_addr_from_ip4(ip_addr_to_v4(&dip)),
		                     .remote_port = be16_from(4000),
		                     .vip_port = be16_from(80),
		                     .protocol = IP_PROTO_TCP };
	f = fixture_create(MUX_ADDRESS);
	fixture_put_host(f, "host1", "10.0.1.1");
	fixture_put_host(f, "host2", "10.0.1.2");
	fixture_put_vip(f, test_letters_vip(VIP, "b"));
	fixture_put_history(f, test_history(VIP, "a, b"));
	start(1, (struct loop_config){ .max_pins = 60000 });
	give(0, fixture_pin_frame(f, "10.0.1.1", wall_us() - 2 * PIN_STAMP_SKEW_US, &pin, 1));
	pass(1);
	ck_assert_uint_eq(counters().pins_taken, 0);
	ck_assert_uint_eq(counters().drops[DROP_PIN_REPLAYED], 1);
	give(0, fixture_pin_frame(f, "10.0.1.2", wall_us(), &pin, 1));
	pass(1);
	ck_assert_uint_eq(counters().pins_taken, 1);
	give(0, packet_to(VIP, CLIENT, 4000));
	pass(1);
	ck_assert_uint_eq(counters().pin_hits, 1);
}
END_TEST

// ---- DPDK ----

static bool start_dpdk(void)
{
	if (!ring_port_start_eal("test-mux-loop", "0"))
		return false;
	pool = dpdk_pool_create(N_BUFFERS);
	to_uplink[0] = ring_port_create_ring("to-uplink-0");
	to_uplink[1] = ring_port_create_ring("to-uplink-1");
	to_tap = ring_port_create_ring("to-tap");
	sent = ring_port_create_ring("sent");
	struct rte_ring *const all_sent[] = { sent, sent };
	return pool != NULL && to_uplink[0] != NULL && to_uplink[1] != NULL && to_tap != NULL && sent != NULL &&
	       ring_port_open("uplink-1", to_uplink, all_sent, 1, pool, &ports[0]) &&
	       ring_port_open("uplink-2", to_uplink, all_sent, 2, pool, &ports[1]) &&
	       ring_port_open("tap", &to_tap, all_sent, 1, pool, &ports[2]);
}

START_TEST(a_capture_says_what_became_of_packets_and_changes_nothing)
{
	struct capture_filter filter = { .conditions = CAPTURE_CLIENT };
	const struct test_tuple ping = { .src = CLIENT, .dst = OTHER_VIP };
	const struct ip_addr client = test_addr(CLIENT);
	const struct capture_record *r;
	uint64_t at = 0;
	memcpy(filter.client, client.bytes, sizeof filter.client);
	f = fixture_create(MUX_ADDRESS);
	put_access(VIP, "198.51.100.0/24");
	put_access(OTHER_VIP, "192.0.2.0/24");
	start(1, (struct loop_config){ .max_pps = 1000 });
	struct capture_tap *tap = capture_tap_create(&filter, 60);
	ck_assert_ptr_nonnull(tap);
	atomic_store(&w.captures, &tap);
	give(0, packet_to(VIP, CLIENT, 1));
	give(0, packet_to(VIP, "192.0.2.1", 2));
	give(0, packet_to(OTHER_VIP, CLIENT, 3));
	give(0, packet_to("203.0.113.99", CLIENT, 4));
	give(0, test_icmp(&ping, ICMP_ECHO, 0, 1, 1, NULL, 0));
	pass(1);
	ck_assert_uint_eq(drop_sent(), 3);
	ck_assert_uint_eq(counters().drops[DROP_ACCESS_DENIED], 1);
	r = capture_tap_next(tap, &at);
	ck_assert(r != NULL && r->verdict == CAPTURE_DROPPED && r->reason == DROP_ACCESS_DENIED);
	r = capture_tap_next(tap, &at);
	ck_assert(r != NULL && r->verdict == CAPTURE_SENT && r->is_tunneled && r->n_bytes == 60);
	ck_assert_uint_eq(r->length, packet_to(OTHER_VIP, CLIENT, 3).len);
	r = capture_tap_next(tap, &at);
	ck_assert(r != NULL && r->verdict == CAPTURE_DROPPED && r->reason == DROP_NOT_A_VIP);
	r = capture_tap_next(tap, &at);
	ck_assert(r != NULL && r->verdict == CAPTURE_ANSWERED && !r->is_tunneled);
	ck_assert_ptr_null(capture_tap_next(tap, &at));
	atomic_store(&w.captures, NULL);
	give(0, packet_to(OTHER_VIP, CLIENT, 5));
	pass(1);
	ck_assert_ptr_null(capture_tap_next(tap, &at));
	capture_tap_destroy(tap);
}
END_TEST

int main(void)
{
	const TTest *const tests[] = {
		a_capture_says_what_became_of_packets_and_changes_nothing,
		access_lists_are_asked_by_a_mux_that_has_nothing_else_to_do,
		limits_of_a_vip_hold_for_all_workers_together_without_overload,
		beyond_max_pps_packets_are_dropped_and_counted_but_never_the_nodes_own,
		an_overloaded_mux_shares_what_it_can_do_among_vips,
		bgp_bfd_and_arp_go_before_the_flood_that_they_came_behind,
		what_the_node_sends_goes_first_and_waits_for_room_while_other_packets_are_dropped,
		what_bfd_says_last_is_noted_for_whoever_survives_the_mux,
		a_frame_that_a_port_refuses_is_dropped_and_those_behind_it_leave,
		no_worker_touches_a_card_while_it_is_reset,
		losses_of_the_port_are_an_overload_only_with_a_backlog,
		probes_of_hosts_leave_with_the_nodes_own_frames,
		without_tables_the_node_is_reached_and_vips_are_not,
		frames_for_a_worker_that_does_not_take_them_are_dropped_and_counted,
		tables_are_published_with_a_grace_period,
		fragments_wait_for_their_first_one_for_five_seconds,
		gateways_are_asked_for_until_they_answer_and_again_after_half_a_minute,
		a_packet_that_is_cut_leaves_as_two,
		who_sends_to_whom_is_sampled,
		pins_are_taken_when_their_senders_clock_is_right,
	};
	if (!start_dpdk())
		return EXIT_FAILURE;
	return ring_port_run("mux loop", tests, sizeof tests / sizeof *tests, end);
}
