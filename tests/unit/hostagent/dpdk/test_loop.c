// The packet loop of an agent, turn by turn on the test's clock: what the core decides is done there, in its order and its time. All that
// the agent sends comes out of one ring, so that the order shows; but for the second VM, which has one of its own.
#include <rte_mbuf.h>
#include <stdlib.h>

#include "common/base/scope.h"
#include "common/dpdk/eal.h"
#include "common/dpdk/port_io.h"
#include "common/packet/checksum.h"
#include "common/packet/signed/fastpath.h"
#include "hostagent/core/chain/chain.h"
#include "hostagent/core/traffic/site_table.h"
#include "hostagent/dpdk/loop.h"
#include "hostagent/dpdk/loop_send.h"
#include "tests/support/suite.h"
#include "tests/unit/common/dpdk/ring_port.h"
#include "tests/unit/hostagent/fixture.h"
#include "tests/unit/hostagent/flow_block.h"
#include "tests/unit/hostagent/members.h"

#define N_BUFFERS 2047
#define N_FLOWS 256
#define N_HELD 128
#define VIP "203.0.113.10"
#define SNAT_VIP "203.0.113.20"
#define PEER "203.0.113.30" // a VIP whose VM is on the second host
#define CLIENT "198.51.100.7"
#define SERVER "198.51.100.80"
#define MUX "10.0.0.31"
#define HOST2 "10.0.0.22"
#define ELSEWHERE "10.1.2.11" // a DIP of the second host
#define MS 1000u
#define S 1000000u
#define TEXT_BYTES 400

static struct rte_mempool *pool;
static struct rte_ring *to_uplink;
static struct rte_ring *to_tap;
static struct rte_ring *from_vms[2];
static struct rte_ring *sent;
static struct rte_ring *sent_vm2;
static uint16_t ports[2]; // uplink, tap
static struct frame_port *vms[2];
static struct agent_fixture f;
static struct loop *l;
static struct dpdk_rcu rcu;
static struct view view;
static struct mono_time now;
static struct usage_counts used[USAGE_PORTS];
static struct usage_view usage = { .ports = used };

// ---- the agent ----

// The configuration as it is now, with both VMs' ports open.
static void publish(void)
{
	view.generation++;
	view.config = f.config;
	view.has_room6 = true;
	view.n_open = 2;
	for (uint16_t i = 0; i < 2; i++) {
		view.open[i] = i;
		view.port[i] = vms[i];
		view.mtu[i] = 1500;
	}
	(void)loop_publish(&l, 1, &view);
}

// With what the fixture has been given.
static void start(void)
{
	struct error err = { 0 };
	now = at_s(1000);
	f.agent.fastpath = fastpath_create(N_FLOWS, 7);
	f.agent.fastpath->stream.is_possible = true;
	l = memory_aligned(64, sizeof *l);
	l->agent = f.agent;
	l->agent.meters->volumes = &l->agent.volumes;
	l->uplink = ports[0];
	l->tap = ports[1];
	l->pool = pool;
	l->tended = now;
	ck_assert_int_eq(hold_queue_init(&l->held, snat_slots(f.agent.snat), N_HELD), 0);
	ck_assert_msg(snat_rings_init(&l->rings, NULL, &err) == 0, "%s", err.text);
	ck_assert_int_eq(dpdk_rcu_init(&rcu, 1), 0);
	l->rcu = &rcu;
	memset(used, 0, sizeof used);
	site_table_build(&usage.site, &f.store);
	l->usage_view = &usage;
	publish();
}

#define EXPECT_USED(port, zone, direction, n_packets, n_bytes)                \
	do {                                                                      \
		ck_assert_uint_eq(used[port].of[zone][direction].packets, n_packets); \
		ck_assert_uint_eq(used[port].of[zone][direction].bytes, n_bytes);     \
	} while (0)

static void begin(void)
{
	fixture_init(&f, N_FLOWS);
	fixture_change(&f, fixture_cluster());
	fixture_change(&f, fixture_keys());
	fixture_add_snat(&f, NULL);
}

static uint32_t pass(uint64_t us)
{
	now = mono_add_us(now, us);
	return loop_turn(l, now);
}

static void drop_all(struct rte_ring *ring)
{
	struct test_frame left;
	while (ring_port_take(ring, &left))
		;
}

static void end(void)
{
	struct rte_ring *const rings[] = { to_uplink, to_tap, from_vms[0], from_vms[1], sent, sent_vm2 };
	if (l == NULL)
		return;
	for (size_t i = 0; i < sizeof rings / sizeof *rings; i++)
		drop_all(rings[i]);
	loop_free_held(l);
	hold_queue_fini(&l->held);
	snat_rings_fini(&l->rings);
	dpdk_rcu_fini(&rcu);
	memory_free(l);
	l = NULL;
	fixture_fini(&f);
	ck_assert_uint_eq(rte_mempool_in_use_count(pool), 0); // nothing is lost
}

static uint64_t dropped(enum drop_reason reason)
{
	return l->agent.counters.drops[reason];
}

// ---- frames ----

static void by_mux(const char *dip, const struct test_frame *inner)
{
	const struct test_frame frame = fixture_encapsulate(MUX, dip, inner);
	ring_port_put(to_uplink, pool, &frame);
}

static void client_sends(uint16_t port, uint8_t flags)
{
	const struct test_tuple t = { .src = CLIENT, .dst = VIP, .src_port = port, .dst_port = 80 };
	const struct test_frame inner = test_tcp(&t, flags, NULL, (flags & TCP_SYN) ? 0 : 20);
	by_mux("10.1.1.11", &inner);
}

static void vm_sends(uint16_t vm, uint16_t port, const char *to, uint16_t to_port, uint8_t flags)
{
	const struct test_tuple t = vm_tuple(vm == 0 ? "10.1.1.11" : "10.1.1.12", port, to, to_port);
	const struct test_frame frame = test_tcp(&t, flags, NULL, 0);
	ring_port_put(from_vms[vm], pool, &frame);
}

// The next frame that was sent, as text. "": none was.
static const char *next_text(void)
{
	static char text[TEXT_BYTES];
	struct test_frame frame;
	text[0] = '\0';
	if (ring_port_take(sent, &frame))
		(void)test_format(test_data(&frame), frame.len, text, sizeof text);
	return text;
}

#define EXPECT_NEXT(part)                                                               \
	do {                                                                                \
		const char *next_ = next_text();                                                \
		ck_assert_msg(strstr(next_, part) != NULL, "want \"%s\", got %s", part, next_); \
	} while (0)
#define EXPECT_NOTHING() ck_assert_str_eq(next_text(), "")

static void shake_hands(uint16_t port)
{
	client_sends(port, TCP_SYN);
	pass(1);
	vm_sends(0, 8080, CLIENT, port, TCP_SYN | TCP_ACK);
	pass(1);
	client_sends(port, TCP_ACK);
	pass(1);
	drop_all(sent);
}

// ---- ways ----

START_TEST(packets_go_between_clients_and_vms_and_are_counted)
{
	begin();
	start();
	client_sends(40000, TCP_SYN);
	ck_assert_uint_eq(pass(1), 1);
	EXPECT_NEXT("> 02:00:00:01:01:0b ip4 198.51.100.7:40000 > 10.1.1.11:8080 tcp S");
	vm_sends(0, 8080, CLIENT, 40000, TCP_SYN | TCP_ACK);
	ck_assert_uint_eq(pass(1), 1);
	EXPECT_NEXT("> 02:00:00:00:00:01 ip4 203.0.113.10:80 > 198.51.100.7:40000 tcp SA");
	vm_sends(0, 50000, "10.1.1.12", 22, TCP_SYN); // to the other VM of this host
	pass(1);
	ck_assert_uint_eq(rte_ring_count(sent_vm2), 1);
	EXPECT_NOTHING();
	ck_assert_uint_eq(l->agent.counters.rx_packets, 1);
	ck_assert_uint_eq(l->agent.counters.tx_packets, 1);
	ck_assert_uint_eq(l->vms[0].rx_packets, 2);
	ck_assert_uint_eq(l->vms[0].tx_packets, 1);
	ck_assert_uint_eq(l->vms[1].rx_packets, 0);
	ck_assert_uint_eq(l->vms[1].tx_packets, 1);
	EXPECT_USED(0, USAGE_INTERNET, USAGE_IN, 1, 40);
	EXPECT_USED(0, USAGE_INTERNET, USAGE_OUT, 1, 40);
	EXPECT_USED(0, USAGE_SITE, USAGE_OUT, 1, 40);
	EXPECT_USED(1, USAGE_SITE, USAGE_IN, 1, 40);
	ck_assert_uint_eq(pass(1), 0);
}
END_TEST

static void member_sends(const char *to, uint16_t port)
{
	const struct test_tuple t = members_tuple(WEB, "10.0.0.5", port, to, 443);
	const struct test_frame frame = test_tcp(&t, TCP_SYN, NULL, 0);
	ring_port_put(from_vms[WEB], pool, &frame);
}

// The second VM is a member here. Its ninth connection waits for a port, and so passes the core twice.
START_TEST(a_members_frames_pass_its_port_once_each_way)
{
	const struct test_tuple t = { .src = "198.18.7.7", .dst = "198.18.7.5", .src_port = 443, .dst_port = 1 };
	const struct test_frame answer = test_tcp(&t, TCP_SYN | TCP_ACK, NULL, 0);
	struct test_frame frame;
	char text[TEXT_BYTES];
	members_init(&f, N_FLOWS);
	start();
	member_sends("198.18.7.7", 1);
	member_sends("10.0.0.7", 1);
	ring_port_put(to_uplink, pool, &answer);
	pass(1);
	EXPECT_NEXT("198.18.7.5:1 > 198.18.7.7:443");
	EXPECT_NOTHING();
	ck_assert(ring_port_take(sent_vm2, &frame));
	ck_assert_ptr_nonnull(
		strstr(test_format(test_data(&frame), frame.len, text, sizeof text), "10.0.0.7:443 > 10.0.0.5:1"));
	ck_assert(dropped(DROP_OUTSIDE_NETWORK) == 1 && l->agent.counters.member_frames == 2);
	for (uint16_t port = 1; port <= 9; port++)
		member_sends(SERVER, port);
	pass(1);
	ck_assert_uint_eq(l->held.n, 1);
	drop_all(sent);
	const struct snat_order lease = { .kind = SNAT_ORDER_LEASE,
		                              .vip = test_ref4("203.0.113.40"),
		                              .dip = test_ref4("198.18.7.5"),
		                              .first_port = 4096,
		                              .n_ports = 8,
		                              .epoch = 2 };
	agent_snat_order(&l->agent, &lease);
	pass(1);
	EXPECT_NEXT("ip4 203.0.113.40:");
	ck_assert_uint_eq(dropped(DROP_OUTSIDE_NETWORK), 1);
	EXPECT_USED(WEB, USAGE_SITE, USAGE_OUT, 1, 40);
	EXPECT_USED(WEB, USAGE_SITE, USAGE_IN, 1, 40);
	EXPECT_USED(WEB, USAGE_INTERNET, USAGE_OUT, 9, 9 * 40);
}
END_TEST

// DB routes for 192.168.50.0/24, which counts as a part of the Internet here.
START_TEST(traffic_through_a_router_of_the_network_stays_in_the_site)
{
	const struct test_tuple back = members_tuple(DB, "192.168.50.9", 443, "10.0.0.5", 1);
	const struct test_frame answer = test_tcp(&back, TCP_SYN | TCP_ACK, NULL, 0);
	members_init(&f, N_FLOWS);
	members_add_routes(&f);
	start();
	usage.site.first_bytes[false][192] = SITE_HAS_NONE;
	view.open[0] = DB;
	view.port[DB] = TAKE(view.port[0]);
	view.mtu[DB] = 1500;
	member_sends("192.168.50.9", 1);
	pass(1);
	ring_port_put(from_vms[0], pool, &answer);
	pass(1);
	for (enum usage_direction direction = 0; direction < USAGE_DIRECTIONS; direction++) {
		EXPECT_USED(WEB, USAGE_SITE, direction, 1, 40);
		EXPECT_USED(DB, USAGE_SITE, direction, 1, 40);
	}
	view.port[DB] = NULL;
}
END_TEST

START_TEST(the_hosts_own_traffic_goes_between_uplink_and_tap)
{
	const struct test_tuple in = { .src = "10.0.0.9", .dst = "10.0.0.21", .src_port = 1, .dst_port = 22 };
	const struct test_tuple out = { .src = "10.0.0.21", .dst = "10.0.0.9", .src_port = 22, .dst_port = 1 };
	const struct test_frame frames[] = { test_tcp(&in, TCP_SYN, NULL, 0), test_tcp(&out, TCP_ACK, NULL, 0) };
	begin();
	start();
	ring_port_put(to_uplink, pool, &frames[0]);
	ring_port_put(to_tap, pool, &frames[1]);
	pass(1);
	EXPECT_NEXT("10.0.0.21:22 > 10.0.0.9:1 tcp A");
	EXPECT_NEXT("10.0.0.9:1 > 10.0.0.21:22 tcp S");
	EXPECT_NOTHING();
}
END_TEST

START_TEST(a_vm_that_does_not_read_stops_no_other)
{
	const struct test_tuple t = { .src = CLIENT, .dst = VIP, .src_port = 1, .dst_port = 81 };
	const struct test_frame syn = test_tcp(&t, TCP_SYN, NULL, 0);
	begin();
	start();
	for (uint32_t i = 0; i < RING_PORT_FRAMES; i++)
		ring_port_put(sent_vm2, pool, &syn);
	by_mux("10.1.1.12", &syn);
	client_sends(40000, TCP_SYN);
	pass(1);
	EXPECT_NEXT("198.51.100.7:40000 > 10.1.1.11:8080");
	ck_assert_uint_eq(dropped(DROP_TX_FULL), 1);
	ck_assert_uint_eq(l->vms[1].tx_packets, 0);
	EXPECT_USED(1, USAGE_INTERNET, USAGE_IN, 0, 0);
}
END_TEST

// Returns the number of frames that one iteration delivers, of three bursts that are spread over so many VMs.
static uint32_t deliver_spread(uint32_t n_vms)
{
	static const char *const dips[] = { "10.1.1.11", "10.1.1.12", "10.1.1.13" };
	for (uint32_t i = 0; i < 3 * AGENT_BURST; i++) {
		const struct test_tuple t = { .src = ELSEWHERE, .dst = dips[i % n_vms], .src_port = 1, .dst_port = 9 };
		const struct test_frame frame = test_udp(&t, NULL, 0);
		ring_port_put(to_uplink, pool, &frame);
	}
	const uint32_t n_taken = pass(1);
	ck_assert_uint_eq(rte_ring_count(sent) + rte_ring_count(sent_vm2), n_taken);
	drop_all(to_uplink);
	drop_all(sent);
	drop_all(sent_vm2);
	return n_taken;
}

START_TEST(bursts_for_many_vms_are_gathered_and_those_for_few_are_not)
{
	begin();
	fixture_change(&f, test_put_dip("10.1.1.13", "host1", "vm3"));
	start();
	view.n_open = 3;
	view.open[2] = 2;
	view.port[2] = vms[1];
	view.mtu[2] = 1500;
	ck_assert_uint_eq(deliver_spread(2), AGENT_BURST);
	ck_assert_uint_eq(deliver_spread(3), 2ul * AGENT_BURST);
}
END_TEST

static bool agree_to_sleep(struct frame_port *port)
{
	return true;
}

START_TEST(a_worker_that_busy_polls_keeps_cheap_ports_awake_until_traffic_is_heavy)
{
	static struct frame_port_ops ops;
	const struct frame_port_ops *usual = vms[0]->ops;
	ops = *usual;
	ops.sleep = agree_to_sleep;
	vms[0]->ops = vms[1]->ops = &ops;
	vms[0]->is_cheap_to_poll = true;
	begin();
	start();
	pass(1);
	ck_assert_uint_eq(l->awake.n, 0);
	l->poller.is_busy_polling = true;
	pass(1);
	ck_assert(l->awake.has[0] && !l->awake.has[1]);
	for (uint32_t i = 0; i < IDLING_HEAVY_TURNS; i++)
		dpdk_poller_on_turn(&l->poller, IDLING_HEAVY_FRAMES, now);
	pass(1);
	ck_assert_uint_eq(l->awake.n, 0);
	vms[0]->ops = vms[1]->ops = usual;
}
END_TEST

static void vm_floods(uint16_t vm, uint32_t n, uint32_t n_bytes)
{
	const struct test_tuple t = vm_tuple(vm == 0 ? "10.1.1.11" : "10.1.1.12", 1, ELSEWHERE, 9);
	const struct test_frame frame = test_udp(&t, NULL, n_bytes - ETH_BYTES - IP4_BYTES - 8);
	for (uint32_t i = 0; i < n; i++)
		ring_port_put(from_vms[vm], pool, &frame);
}

// In each turn the uplink takes 12 frames, the first VM sends a whole burst of 1,000 bytes each, and the second one so many of 200.
static void share_uplink(uint32_t n_of_second, uint32_t ret_bytes[2])
{
	struct test_frame frame;
	ret_bytes[0] = ret_bytes[1] = 0;
	for (uint32_t turn = 0; turn < 400; turn++) {
		vm_floods(0, AGENT_BURST, 1000);
		vm_floods(1, n_of_second, 200);
		pass(1);
		for (uint32_t i = 0; i < 12 && ring_port_take(sent, &frame); i++)
			ret_bytes[frame.len == 200] += turn >= 200 ? frame.len : 0;
	}
}

START_TEST(vms_share_a_full_uplink_by_bytes_and_a_modest_one_loses_nothing)
{
	uint32_t n_bytes[2];
	begin();
	start();
	share_uplink(3, n_bytes);
	ck_assert_uint_eq(n_bytes[1], 200 * 3 * 200);
	share_uplink(AGENT_BURST, n_bytes);
	ck_assert_uint_eq(n_bytes[0], 200 * 2 * 1000);
	ck_assert_uint_eq(n_bytes[1], 200 * 10 * 200);
	ck_assert_uint_gt(pass(1), 0); // no sleep while frames wait
	ck_assert_uint_eq(pass(BACKLOG_STALL_US), 0);
	ck_assert_uint_eq(l->agent.counters.tx_packets + dropped(DROP_TX_FULL),
	                  l->vms[0].rx_packets + l->vms[1].rx_packets);
}
END_TEST

START_TEST(a_frame_that_the_uplink_refuses_is_dropped_and_those_behind_it_leave)
{
	begin();
	start();
	ring_port_refuse(l->uplink, 500);
	vm_floods(0, 2, 1000);
	vm_floods(0, 3, 200);
	pass(1);
	pass(BACKLOG_STALL_US);
	ring_port_refuse(l->uplink, 0);
	ck_assert_uint_eq(dropped(DROP_TX_FULL), 2);
	ck_assert_uint_eq(l->backlog.n_buffers, 0);
}
END_TEST

START_TEST(the_worker_does_not_touch_a_card_while_it_is_reset)
{
	begin();
	start();
	port_io_pause(l->uplink, &rcu);
	vm_floods(0, 1, 200);
	client_sends(1, TCP_SYN);
	pass(1);
	ck_assert_uint_eq(l->agent.counters.rx_packets + l->agent.counters.tx_packets, 0);
	port_io_resume(l->uplink);
	pass(1);
	ck_assert_uint_eq(l->agent.counters.rx_packets, 1);
	ck_assert_uint_ge(l->agent.counters.tx_packets, 1);
}
END_TEST

START_TEST(a_connection_that_new_walls_forbid_ends_without_a_packet)
{
	begin();
	start();
	client_sends(40000, TCP_SYN);
	pass(1);
	ck_assert_uint_eq(l->agent.flows.n_flows, 1);
	fixture_add_access(&f, VIP, 80, CLIENT, false);
	publish();
	pass(1);
	ck_assert_uint_eq(l->agent.flows.n_flows, 0);
}
END_TEST

// So that the view before is nobody's when it returns, and its ports can be closed.
START_TEST(a_view_is_published_with_a_grace_period)
{
	begin();
	start();
	const uint64_t before = rcu.qsbr->token;
	ck_assert_ptr_eq(loop_publish(&l, 1, &view), &view);
	ck_assert_uint_gt(rcu.qsbr->token, before);
}
END_TEST

// ---- large frames ----

#define SEGMENT_BYTES 1000u
#define LARGE_SEGMENTS 40u

// What a card leaves to others to cut: 40 packets with the headers of one, which the frame of `headers` bytes has.
static struct rte_mbuf *make_large(const struct test_frame *headers)
{
	struct rte_mbuf *m = rte_pktmbuf_alloc(pool);
	uint8_t *frame = (uint8_t *)rte_pktmbuf_append(m, (uint16_t)headers->len);
	memcpy(frame, headers->buf + headers->offset, headers->len);
	for (uint32_t off = ETH_BYTES; off < headers->len - IP4_BYTES; off += IP4_BYTES) { // around IPv4 there may be IPv4
		store16(frame + off + 2, be16_from((uint16_t)(headers->len - off + LARGE_SEGMENTS * SEGMENT_BYTES)));
		store16(frame + off + 10, 0);
		store16(frame + off + 10, checksum_compute(frame + off, IP4_BYTES));
	}
	for (uint32_t i = 0; i < LARGE_SEGMENTS; i++) {
		struct rte_mbuf *part = rte_pktmbuf_alloc(pool);
		memset(rte_pktmbuf_append(part, SEGMENT_BYTES), (int)i, SEGMENT_BYTES);
		ck_assert_int_eq(rte_pktmbuf_chain(m, part), 0);
	}
	m->ol_flags |= RTE_MBUF_F_TX_TCP_SEG;
	m->tso_segsz = SEGMENT_BYTES;
	return m;
}

static void vm_sends_large(uint16_t vm, const char *to, uint16_t to_port)
{
	const struct test_tuple t = vm_tuple(vm == 0 ? "10.1.1.11" : "10.1.1.12", 50000, to, to_port);
	const struct test_frame headers = test_tcp(&t, TCP_ACK, NULL, 0);
	ck_assert_int_eq(rte_ring_enqueue(from_vms[vm], make_large(&headers)), 0);
}

static struct rte_mbuf *take_frame(struct rte_ring *ring)
{
	struct rte_mbuf *m;
	ck_assert_int_eq(rte_ring_dequeue(ring, (void **)&m), 0);
	return m;
}

START_TEST(a_large_frame_passes_whole_between_vms_and_counts_as_its_packets)
{
	begin();
	start();
	vm_sends_large(0, "10.1.1.12", 22);
	pass(1);
	struct rte_mbuf *m = take_frame(sent_vm2);
	ck_assert(frame_is_large(m));
	ck_assert_uint_eq(m->tso_segsz, SEGMENT_BYTES);
	ck_assert_uint_eq(m->pkt_len, ETH_BYTES + IP4_TCP_BYTES + LARGE_SEGMENTS * SEGMENT_BYTES);
	ck_assert_uint_eq(l->vms[0].rx_packets, LARGE_SEGMENTS);
	ck_assert_uint_eq(l->vms[1].tx_packets, LARGE_SEGMENTS);
	EXPECT_USED(0, USAGE_SITE, USAGE_OUT, LARGE_SEGMENTS, LARGE_SEGMENTS * (IP4_TCP_BYTES + SEGMENT_BYTES));
	EXPECT_USED(1, USAGE_SITE, USAGE_IN, LARGE_SEGMENTS, LARGE_SEGMENTS * (IP4_TCP_BYTES + SEGMENT_BYTES));
	rte_pktmbuf_free(m);
	EXPECT_NOTHING();
}
END_TEST

START_TEST(the_uplink_gets_the_packets_of_a_large_frame)
{
	begin();
	start();
	vm_sends_large(0, ELSEWHERE, 80);
	vm_sends(0, 50001, ELSEWHERE, 80, TCP_ACK); // behind them
	pass(1);
	for (uint32_t i = 0; i < LARGE_SEGMENTS; i++) {
		struct test_frame frame;
		const char *what = "";
		ck_assert(ring_port_take(sent, &frame));
		ck_assert_uint_eq(frame.len, ETH_BYTES + IP4_TCP_BYTES + SEGMENT_BYTES);
		ck_assert_uint_eq(test_data(&frame)[ETH_BYTES + IP4_TCP_BYTES], i);
		ck_assert_msg(test_checksums_ok(test_data(&frame), frame.len, &what), "%s", what);
	}
	EXPECT_NEXT("10.1.1.11:50001 > " ELSEWHERE ":80 tcp A");
	EXPECT_NOTHING();
	ck_assert_uint_eq(l->agent.counters.tx_packets, LARGE_SEGMENTS + 1);
}
END_TEST

static void expect_packets(uint32_t frame_bytes)
{
	for (uint32_t i = 0; i < LARGE_SEGMENTS; i++) {
		struct test_frame frame;
		ck_assert(ring_port_take(sent, &frame));
		ck_assert_uint_eq(frame.len, frame_bytes);
		ck_assert(test_checksums_ok(test_data(&frame), frame.len, NULL));
	}
}

// By AF_PACKET the kernel cuts them, or the card; but not behind two headers.
START_TEST(an_uplink_that_takes_large_frames_gets_all_but_those_in_tunnels)
{
	const struct test_tuple outer = { .src = "10.0.0.21", .dst = "10.0.0.22" };
	const struct test_tuple inner = { .src = "10.1.1.11", .dst = "10.1.1.13", .src_port = 1, .dst_port = 2 };
	const struct test_frame headers = test_tcp(&inner, TCP_ACK, NULL, 0);
	const struct test_frame tunnel = test_ipip(&outer, &headers);
	begin();
	start();
	l->uplink_frames = ring_port_create_vm(to_uplink, sent);
	vm_sends_large(0, ELSEWHERE, 80);
	pass(1);
	struct rte_mbuf *m = take_frame(sent);
	ck_assert(frame_is_large(m));
	ck_assert_uint_eq(m->pkt_len, ETH_BYTES + IP4_TCP_BYTES + LARGE_SEGMENTS * SEGMENT_BYTES);
	rte_pktmbuf_free(m);
	loop_put_uplink(l, make_large(&tunnel));
	loop_send_all(l);
	expect_packets(ETH_BYTES + IP4_BYTES + IP4_TCP_BYTES + SEGMENT_BYTES);
	EXPECT_NOTHING();
	ck_assert_uint_eq(l->agent.counters.tx_packets, 2 * LARGE_SEGMENTS);
	frame_port_close(l->uplink_frames);
}
END_TEST

// The kernel merges what it receives, for whoever takes it by AF_PACKET, too.
START_TEST(the_host_itself_gets_the_packets_of_a_large_frame)
{
	const struct test_tuple t = { .src = "10.0.0.9", .dst = "10.0.0.21", .src_port = 1, .dst_port = 22 };
	const struct test_frame headers = test_tcp(&t, TCP_ACK, NULL, 0);
	begin();
	start();
	l->uplink_frames = ring_port_create_vm(to_uplink, sent);
	ck_assert_int_eq(rte_ring_enqueue(to_uplink, make_large(&headers)), 0);
	pass(1);
	expect_packets(ETH_BYTES + IP4_TCP_BYTES + SEGMENT_BYTES);
	EXPECT_NOTHING();
	ck_assert_uint_eq(l->agent.counters.rx_packets, LARGE_SEGMENTS);
	frame_port_close(l->uplink_frames);
}
END_TEST

START_TEST(packets_of_a_connection_reach_a_vm_that_takes_large_frames_as_one)
{
	const struct test_tuple t = { .src = CLIENT, .dst = VIP, .src_port = 40000, .dst_port = 80 };
	begin();
	start();
	shake_hands(40000);
	for (uint32_t i = 0; i < 4; i++) {
		struct test_frame inner = test_tcp(&t, TCP_ACK, NULL, 500);
		((struct ip4_header *)(test_data(&inner) + ETH_BYTES))->id = be16_from((uint16_t)i);
		((struct tcp_header *)(test_data(&inner) + ETH_BYTES + IP4_BYTES))->seq = be32_from(1 + i * 500);
		test_fix_checksums(&inner);
		by_mux("10.1.1.11", &inner);
	}
	vms[0]->wants_large = true;
	pass(1);
	vms[0]->wants_large = false;
	struct rte_mbuf *m = take_frame(sent);
	ck_assert(frame_is_large(m));
	ck_assert_uint_eq(m->tso_segsz, 500);
	ck_assert_uint_eq(m->pkt_len, ETH_BYTES + IP4_TCP_BYTES + 4 * 500);
	rte_pktmbuf_free(m);
	EXPECT_NOTHING();
}
END_TEST

// A datagram of 1,528 bytes, of which the VM's interface takes 500 at a time.
START_TEST(what_is_too_long_for_a_vm_comes_in_fragments_in_their_order)
{
	const struct test_tuple t = { .src = CLIENT, .dst = VIP, .src_port = 40000, .dst_port = 53 };
	const struct test_frame whole = test_udp(&t, NULL, 1500);
	begin();
	start();
	view.mtu[0] = 500;
	agent_put_port_mtus(&l->agent, view.mtu);
	by_mux("10.1.1.11", &whole);
	pass(1);
	for (uint32_t offset = 0, n = 0; offset < 1508; offset += n) {
		struct test_frame frame;
		struct parsed ip;
		ck_assert(ring_port_take(sent, &frame));
		ck_assert_int_eq(test_parse(test_data(&frame), frame.len, &ip), DROP_FRAGMENT);
		const struct ip4_header *header = (const struct ip4_header *)(test_data(&frame) + ETH_BYTES);
		n = ip.l3_bytes - IP4_BYTES;
		ck_assert_uint_le(ip.l3_bytes, 500);
		ck_assert_uint_eq((be16_to(header->fragment) & IP4_OFFSET_MASK) * 8u, offset);
		ck_assert_int_eq((header->fragment & be16_from(IP4_MORE_FRAGMENTS)) != 0, offset + n < 1508);
	}
	EXPECT_NOTHING();
	ck_assert_uint_eq(l->agent.counters.packets_cut, 1);
	view.mtu[0] = 1500;
}
END_TEST

// ---- what waits ----

static struct test_frame last_fragment(const struct test_tuple *t)
{
	struct test_frame frame = test_tcp(t, TCP_ACK, NULL, 60);
	test_set_fragment(&frame, 10, false);
	return frame;
}

START_TEST(fragments_wait_for_their_first_one_for_five_seconds)
{
	const struct test_tuple to_vip = { .src = CLIENT, .dst = VIP, .src_port = 40000, .dst_port = 80 };
	const struct test_tuple reply = vm_tuple("10.1.1.11", 8080, CLIENT, 40000);
	const struct test_frame in = last_fragment(&to_vip);
	const struct test_frame out = last_fragment(&reply);
	begin();
	start();
	shake_hands(40000);
	by_mux("10.1.1.11", &in);
	ring_port_put(from_vms[0], pool, &out);
	pass(1);
	ck_assert_uint_eq(l->agent.counters.fragments_held, 2);
	ck_assert_uint_eq(rte_mempool_in_use_count(pool), 2);
	for (uint32_t i = 0; i < 49; i++)
		pass(100 * MS);
	ck_assert_uint_eq(rte_mempool_in_use_count(pool), 2);
	pass(200 * MS);
	ck_assert_uint_eq(dropped(DROP_FRAGMENT_TIMEOUT), 2);
	EXPECT_USED(0, USAGE_INTERNET, USAGE_OUT, 1, 40); // the handshake
	ck_assert_uint_eq(rte_mempool_in_use_count(pool), 0);
	EXPECT_NOTHING();
}
END_TEST

START_TEST(fragments_that_waited_follow_their_first_one)
{
	const struct test_tuple to_vip = { .src = CLIENT, .dst = VIP, .src_port = 40000, .dst_port = 80 };
	const struct test_frame last = last_fragment(&to_vip);
	struct test_frame first = test_tcp(&to_vip, TCP_ACK, NULL, 60);
	test_set_fragment(&first, 0, true);
	begin();
	start();
	shake_hands(40000);
	by_mux("10.1.1.11", &last);
	pass(MS);
	EXPECT_NOTHING();
	by_mux("10.1.1.11", &first);
	pass(1);
	EXPECT_NEXT("> 10.1.1.11");
	EXPECT_NEXT("> 10.1.1.11");
	EXPECT_NOTHING();
	EXPECT_USED(0, USAGE_INTERNET, USAGE_IN, 4, 40 + 60 + 2 * 100);
}
END_TEST

static void give_order(struct snat_order order)
{
	order.vip = test_ref4(SNAT_VIP);
	order.dip = test_ref4("10.1.1.11");
	ck_assert_uint_eq(snat_rings_put_orders(&l->rings, &order, 1), 1);
}

static void lease(void)
{
	give_order((struct snat_order){ .kind = SNAT_ORDER_LEASE, .first_port = 1024, .n_ports = 8, .epoch = 1 });
}

START_TEST(packets_that_wait_for_ports_go_on_in_their_order_or_are_answered_after_three_seconds)
{
	struct snat_report report;
	begin();
	start();
	for (uint16_t i = 0; i < 3; i++)
		vm_sends(0, (uint16_t)(40000 + i), SERVER, (uint16_t)(80 + i), TCP_SYN);
	pass(1);
	EXPECT_NOTHING();
	ck_assert(snat_rings_next_report(&l->rings, &report));
	ck_assert_int_eq(report.kind, SNAT_REPORT_WANTED);
	pass(2900 * MS);
	EXPECT_NOTHING();
	lease();
	pass(1);
	for (uint16_t i = 0; i < 3; i++) {
		char part[64];
		text_format(part, sizeof part, "> " SERVER ":%u tcp S", 80 + i);
		EXPECT_NEXT(part);
	}
	EXPECT_NOTHING();
	vm_sends(1, 40000, SERVER, 80, TCP_SYN); // the other VM's has no lease
	pass(1);
	pass(SNAT_HOLD_US - 1000 * MS);
	ck_assert_uint_eq(rte_ring_count(sent_vm2), 0);
	pass(1010 * MS);
	struct test_frame reset;
	char text[TEXT_BYTES];
	ck_assert(ring_port_take(sent_vm2, &reset));
	(void)test_format(test_data(&reset), reset.len, text, sizeof text);
	ck_assert_ptr_nonnull(strstr(text, SERVER ":80 > 10.1.1.12:40000 tcp R"));
	EXPECT_USED(0, USAGE_INTERNET, USAGE_OUT, 3, 3 * 40);
	EXPECT_USED(1, USAGE_INTERNET, USAGE_OUT, 0, 0);
}
END_TEST

// ---- what time brings ----

static uint32_t count_sent(const char *part)
{
	uint32_t n = 0;
	for (const char *text = next_text(); text[0] != '\0'; text = next_text())
		n += strstr(text, part) != NULL;
	return n;
}

START_TEST(gateways_are_asked_for_again_after_half_a_minute)
{
	begin();
	fixture_add_ip6(&f);
	start();
	for (uint32_t i = 0; i < 299; i++)
		pass(100 * MS);
	ck_assert_uint_eq(count_sent("arp"), 0);
	pass(200 * MS);
	bool has_arp = false;
	bool has_nd = false;
	for (struct test_frame frame; ring_port_take(sent, &frame);) {
		has_arp |= frame_ether_type(test_data(&frame)) == be16_from(ETHER_ARP);
		has_nd |= frame.len == ND_SOLICITATION_BYTES;
	}
	ck_assert(has_arp && has_nd);
}
END_TEST

START_TEST(vms_hear_of_their_gateway_of_ipv6_each_five_minutes)
{
	begin();
	fixture_add_ip6(&f);
	start();
	pass(100 * MS);
	ck_assert_uint_eq(count_sent("icmp6 type 134"), 1);
	for (uint32_t i = 0; i < AGENT_ADVERTISE_US / S - 10; i++)
		pass(S);
	ck_assert_uint_eq(count_sent("icmp6 type 134"), 0);
	for (uint32_t i = 0; i < 20; i++)
		pass(S);
	ck_assert_uint_eq(count_sent("icmp6 type 134"), 1);
}
END_TEST

START_TEST(silent_flows_are_forgotten)
{
	begin();
	start();
	client_sends(40000, TCP_SYN);
	pass(1);
	pass(10 * MS);
	ck_assert_uint_eq(atomic_load(&l->n_flows), 1);
	for (uint32_t i = 0; i < 60; i++)
		pass(S);
	ck_assert_uint_eq(atomic_load(&l->n_flows), 0);
	ck_assert_uint_eq(l->agent.counters.flows_expired, 1);
}
END_TEST

START_TEST(both_ends_of_a_connection_that_was_silent_too_long_are_told)
{
	begin();
	struct vip_config *vip = vip_config_clone(store_vip(&f.store, 0));
	vip->idle_tcp_s = 600;
	vip->idle_resets = true;
	fixture_change(&f, test_put_vip(vip));
	start();
	shake_hands(40000);
	uint32_t s = 0;
	for (; s < 620 && count_sent("198.51.100.7:40000 > 10.1.1.11:8080 tcp A") == 0; s++) // the question to the VM
		pass(S);
	ck_assert(s >= 600 && s < 620);
	const struct test_frame arp = test_arp(ARP_REPLY, &TEST_MAC_A, "10.0.0.1", &TEST_MAC_B, "10.0.0.21", &TEST_MAC_B);
	ring_port_put(to_uplink, pool, &arp); // the gateway is there still
	vm_sends(0, 8080, CLIENT, 40000, TCP_ACK);
	pass(10 * MS);
	ck_assert_uint_eq(count_sent(" tcp R"), 2);
	ck_assert_uint_eq(l->agent.counters.idle_resets, 1);
}
END_TEST

// ---- what agents tell others ----

START_TEST(a_flow_that_was_reached_by_a_detour_is_reported_to_all_muxes_in_the_same_turn)
{
	static const char *const web[] = { "10.1.2.11", "10.1.1.11", NULL };
	const struct test_tuple t = { .src = CLIENT, .dst = VIP, .src_port = 40000, .dst_port = 80 };
	const struct test_frame inner = test_tcp(&t, TCP_ACK, NULL, 20);
	struct test_frame detour = fixture_encapsulate(HOST2, "10.1.1.11", &inner);
	store16(test_data(&detour) + ETH_BYTES + 4, be16_from(CHAIN_MARK | 1));
	test_fix_checksums(&detour);
	begin();
	fixture_change(&f, fixture_history(VIP, IP_PROTO_TCP, 80, web));
	fixture_change(&f, test_put_node(OBJECT_MUX, "mux2", "10.0.0.32"));
	start();
	shake_hands(40000);
	ring_port_put(to_uplink, pool, &detour);
	pass(1);
	EXPECT_NEXT("198.51.100.7:40000 > 10.1.1.11:8080");
	EXPECT_NEXT("10.0.0.21:7402 > 10.0.0.31:7402");
	EXPECT_NEXT("10.0.0.21:7402 > 10.0.0.32:7402");
	EXPECT_NOTHING();
	ck_assert_uint_eq(l->agent.counters.pins_sent, 1);
	ck_assert_uint_eq(l->agent.counters.tx_packets, 1 + 2); // the VM's SYN-ACK
}
END_TEST

// A connection of the first VM to a VIP whose host knows Fastpath. Returns the leased port.
static uint16_t connect_to_peer(void)
{
	struct test_frame syn;
	struct parsed ip;
	struct change settings = { .key.kind = OBJECT_SETTINGS, .settings = cluster_settings_default() };
	settings.settings.fastpath_is_on = true;
	settings.settings.n_fastpath = 1;
	settings.settings.fastpath[0] = (struct ip_prefix){ .addr = test_addr("203.0.113.0"), .bits = 24 };
	begin();
	fixture_change(&f, settings);
	start();
	lease();
	vm_sends(0, 40000, PEER, 80, TCP_SYN);
	pass(1);
	ck_assert(ring_port_take(sent, &syn));
	ck_assert_int_eq(test_parse(test_data(&syn), syn.len, &ip), DROP_NONE);
	ck_assert_uint_eq(ip.dst.value, test_ip4(PEER));
	return be16_to(ip.src_port);
}

// From the other VM's agent, through a mux, maybe with a packet.
static void peer_says(enum fastpath_kind kind, uint16_t leased, uint32_t echo, const struct test_frame *packet)
{
	const struct fastpath_message m = { .kind = kind,
		                                .protocol = IP_PROTO_TCP,
		                                .key_id = f.store.keys.signing.id,
		                                .from_port = be16_from(80),
		                                .to_port = be16_from(leased),
		                                .from = pin_addr_from_ip4(test_ip4(PEER)),
		                                .to = pin_addr_from_ip4(test_ip4(SNAT_VIP)),
		                                .count = 7,
		                                .echo = echo,
		                                .way = pin_addr_from_ip4(test_ip4("10.1.2.11")) };
	struct test_frame inner = { .offset = TEST_HEADROOM };
	uint8_t *end = test_data(&inner) + 256;
	const uint32_t n = packet != NULL ? packet->len - ETH_BYTES : 0;
	if (packet != NULL)
		memcpy(end, packet->buf + packet->offset + ETH_BYTES, n);
	const uint32_t n_front = fastpath_write(&m, f.store.keys.signing.bytes, end, n);
	inner.offset += 256 - n_front - ETH_BYTES;
	inner.len = ETH_BYTES + n_front + n;
	store16(test_data(&inner) + 12, be16_from(ETHER_IP4));
	by_mux("10.1.1.11", &inner);
}

static struct test_frame syn_ack_to(uint16_t leased)
{
	const struct test_tuple t = { .src = PEER, .dst = SNAT_VIP, .src_port = 80, .dst_port = leased };
	struct test_frame frame = test_tcp(&t, TCP_SYN | TCP_ACK, NULL, 0);
	((struct tcp_header *)(test_data(&frame) + ETH_BYTES + IP4_BYTES))->ack = be32_from(2); // the VM's SYN has 1
	test_fix_checksums(&frame);
	return frame;
}

// So the VM's first packet cannot overtake the acceptance.
START_TEST(an_acceptance_of_fastpath_leaves_before_the_vm_gets_the_packet_that_came_with_the_offer)
{
	const uint16_t leased = connect_to_peer();
	const struct test_frame syn_ack = syn_ack_to(leased);
	peer_says(FASTPATH_OFFER, leased, 0, &syn_ack);
	pass(1);
	EXPECT_NEXT("10.0.0.21:0 > 10.1.2.11:0"); // to the other host
	EXPECT_NEXT("203.0.113.30:80 > 10.1.1.11:40000 tcp SA");
	EXPECT_NOTHING();
	vm_sends(0, 40000, PEER, 80, TCP_ACK);
	pass(1);
	EXPECT_NEXT("10.0.0.21:0 > 10.1.2.11:0");
	ck_assert_uint_eq(l->agent.counters.fastpath_packets, 1);
}
END_TEST

// The number that an acceptance wants to have confirmed.
static uint32_t take_count(void)
{
	struct test_frame frame;
	struct parsed ip;
	struct fastpath_message m;
	ck_assert(ring_port_take(sent, &frame));
	ck_assert_int_eq(parse_ip4(test_data(&frame), frame.len, ETH_BYTES + IP4_BYTES, &ip), DROP_NONE);
	ck_assert(fastpath_read(test_data(&frame), &ip, &m));
	ck_assert_int_eq(m.kind, FASTPATH_ACCEPT);
	return m.count;
}

START_TEST(a_stream_that_goes_over_to_fastpath_waits_for_a_moment_and_loses_no_packet)
{
	const uint16_t leased = connect_to_peer();
	const struct test_frame syn_ack = syn_ack_to(leased);
	by_mux("10.1.1.11", &syn_ack); // without an offer
	pass(1);
	vm_sends(0, 40000, PEER, 80, TCP_ACK);
	pass(1);
	drop_all(sent);
	peer_says(FASTPATH_OFFER, leased, 0, NULL);
	pass(1);
	peer_says(FASTPATH_CONFIRM, leased, take_count(), NULL);
	pass(1);
	uint32_t n = 0;
	for (uint32_t i = 0; i < FASTPATH_STREAM_PACKETS + 20; i++) {
		vm_sends(0, 40000, PEER, 80, TCP_ACK);
		ck_assert_uint_gt(pass(MS), 0);
		n += count_sent(" > ");
	}
	const uint64_t n_direct = l->agent.counters.fastpath_packets;
	ck_assert_uint_gt(l->agent.counters.fastpath_held, 0);
	ck_assert_uint_ge(n_direct, 20 - 8);
	ck_assert_uint_eq(n, FASTPATH_STREAM_PACKETS + 20);
	ck_assert_uint_eq(pass(1), 0);
}
END_TEST

// ---- DPDK ----

static bool start_dpdk(void)
{
	if (!ring_port_start_eal("test-agent-loop", "0"))
		return false;
	pool = dpdk_pool_create(N_BUFFERS);
	to_uplink = ring_port_create_ring("to-uplink");
	to_tap = ring_port_create_ring("to-tap");
	from_vms[0] = ring_port_create_ring("from-vm1");
	from_vms[1] = ring_port_create_ring("from-vm2");
	sent = ring_port_create_ring("sent");
	sent_vm2 = ring_port_create_ring("sent-vm2");
	vms[0] = ring_port_create_vm(from_vms[0], sent);
	vms[1] = ring_port_create_vm(from_vms[1], sent_vm2);
	return pool != NULL && to_uplink != NULL && to_tap != NULL && from_vms[0] != NULL && from_vms[1] != NULL &&
	       sent != NULL && sent_vm2 != NULL && ring_port_open("uplink", &to_uplink, &sent, 1, pool, &ports[0]) &&
	       ring_port_open("tap", &to_tap, &sent, 1, pool, &ports[1]);
}

// ---- captures ----

static struct capture_tap *begin_capture(const char *dip)
{
	struct capture_filter filter = { .conditions = CAPTURE_DIP };
	const struct ip_addr addr = ip_addr_from_v4(test_ip4(dip));
	memcpy(filter.dip, addr.bytes, sizeof filter.dip);
	struct capture_tap *tap = capture_tap_create(&filter, 100);
	ck_assert_ptr_nonnull(tap);
	atomic_store(&l->capture_tap, tap);
	return tap;
}

#define EXPECT_CAPTURED(tap, at, from, bytes, what)                                               \
	do {                                                                                          \
		const struct capture_record *r_ = capture_tap_next(tap, at);                              \
		ck_assert_ptr_nonnull(r_);                                                                \
		ck_assert_msg(r_->from_port == (from) && r_->length == (bytes) && r_->verdict == (what),  \
		              "from %u, %u bytes, verdict %u %s", r_->from_port, r_->length, r_->verdict, \
		              drop_reason_name((enum drop_reason)r_->reason));                            \
	} while (0)

START_TEST(a_capture_shows_packets_as_they_came_large_ones_as_a_whole)
{
	const uint32_t large_bytes = ETH_BYTES + IP4_TCP_BYTES + LARGE_SEGMENTS * SEGMENT_BYTES;
	uint64_t at = 0;
	begin();
	start();
	struct capture_tap *tap = begin_capture("10.1.1.11");
	client_sends(40000, TCP_SYN);
	pass(1);
	EXPECT_NEXT("198.51.100.7:40000 > 10.1.1.11:8080 tcp S");
	EXPECT_CAPTURED(tap, &at, CAPTURED_UPLINK, ETH_BYTES + 2 * IP4_BYTES + 20, CAPTURE_DELIVERED);
	vm_sends(0, 8080, CLIENT, 40000, TCP_SYN | TCP_ACK);
	vm_sends(1, 8080, CLIENT, 40000, TCP_SYN | TCP_ACK); // another DIP's
	vm_sends_large(0, ELSEWHERE, 80);
	pass(1);
	EXPECT_NEXT("203.0.113.10:80 > 198.51.100.7:40000 tcp SA");
	EXPECT_CAPTURED(tap, &at, 0, ETH_BYTES + IP4_TCP_BYTES, CAPTURE_SENT);
	EXPECT_CAPTURED(tap, &at, 0, large_bytes, CAPTURE_SENT);
	vm_sends_large(0, SERVER, 443); // the agent makes ordinary frames of it, and knows no connection of theirs
	pass(1);
	ck_assert_uint_eq(dropped(DROP_SNAT_NO_FLOW), 1 + LARGE_SEGMENTS); // and of the other DIP
	EXPECT_CAPTURED(tap, &at, 0, large_bytes, CAPTURE_ANSWERED); // by a RST
	ck_assert_ptr_null(capture_tap_next(tap, &at));
	atomic_store(&l->capture_tap, NULL);
	vm_sends(0, 8080, CLIENT, 40000, TCP_ACK);
	pass(1);
	ck_assert_ptr_null(capture_tap_next(tap, &at));
	capture_tap_destroy(tap);
}
END_TEST

// ---- egress limits ----

// A packet of a large frame takes 5 ms.
static void start_limited(void)
{
	struct change own = test_put_policy("10.1.1.11", "", "");
	own.policy->egress_bps = 200ull * 8 * (SEGMENT_BYTES + IP4_TCP_BYTES);
	begin();
	fixture_change(&f, own);
	start();
}

START_TEST(a_large_frame_over_the_limit_loses_only_its_tail_and_the_rest_is_paced)
{
	start_limited();
	for (uint32_t i = 0; i < 4; i++) {
		vm_sends_large(0, ELSEWHERE, 80);
		pass(1);
	}
	ck_assert_uint_eq(rte_ring_count(sent), 1 + SHAPER_BURST_US / (5 * MS));
	const uint32_t n_waiting = l->agent.shaper.n;
	ck_assert_uint_ge(n_waiting, SHAPER_DELAY_US / (5 * MS));
	ck_assert_uint_eq(l->agent.counters.egress_delayed + dropped(DROP_OVER_DIP_BPS), 4 * LARGE_SEGMENTS);
	const uint64_t n_passed = l->agent.counters.egress_delayed;
	EXPECT_USED(0, USAGE_SITE, USAGE_OUT, n_passed, n_passed * (IP4_TCP_BYTES + SEGMENT_BYTES));
	drop_all(sent);
	for (uint32_t i = 0; i < n_waiting; i++) {
		pass(5 * MS);
		EXPECT_NEXT("10.1.1.11:50000 > 10.1.2.11:80 tcp A");
		EXPECT_NOTHING();
	}
}
END_TEST

START_TEST(packets_that_wait_for_a_limit_do_not_reach_a_port_that_has_closed)
{
	start_limited();
	vm_sends_large(0, "10.1.1.12", 22);
	pass(1);
	view.generation++;
	view.n_open = 1;
	view.port[1] = NULL;
	pass(1);
	ck_assert_uint_gt(dropped(DROP_VM_NOT_READY), 0);
	ck_assert_uint_eq(dropped(DROP_VM_NOT_READY), l->agent.counters.egress_delayed);
}
END_TEST

// ---- MACs ----

START_TEST(a_vm_that_uses_another_mac_is_asked_until_any_frame_has_its_own)
{
	const struct test_frame foreign = test_udp(&(struct test_tuple){ .src = "10.1.1.12", .dst = ELSEWHERE }, NULL, 8);
	begin();
	start();
	ring_port_put(from_vms[1], pool, &foreign);
	for (uint32_t i = 0; i < VM_MACS_ASKED; i++)
		pass(S);
	ck_assert(vm_macs_was_asked(&l->agent.vm_macs, 1));
	vm_sends(1, 50000, ELSEWHERE, 80, TCP_ACK);
	pass(S);
	ck_assert_uint_eq(rte_ring_count(sent_vm2), VM_MACS_ASKED);
}
END_TEST

int main(void)
{
	const TTest *const tests[] = {
		a_capture_shows_packets_as_they_came_large_ones_as_a_whole,
		packets_go_between_clients_and_vms_and_are_counted,
		a_frame_that_the_uplink_refuses_is_dropped_and_those_behind_it_leave,
		the_worker_does_not_touch_a_card_while_it_is_reset,
		the_hosts_own_traffic_goes_between_uplink_and_tap,
		an_uplink_that_takes_large_frames_gets_all_but_those_in_tunnels,
		the_host_itself_gets_the_packets_of_a_large_frame,
		a_vm_that_does_not_read_stops_no_other,
		bursts_for_many_vms_are_gathered_and_those_for_few_are_not,
		a_worker_that_busy_polls_keeps_cheap_ports_awake_until_traffic_is_heavy,
		vms_share_a_full_uplink_by_bytes_and_a_modest_one_loses_nothing,
		a_connection_that_new_walls_forbid_ends_without_a_packet,
		a_view_is_published_with_a_grace_period,
		a_members_frames_pass_its_port_once_each_way,
		traffic_through_a_router_of_the_network_stays_in_the_site,
		a_large_frame_passes_whole_between_vms_and_counts_as_its_packets,
		the_uplink_gets_the_packets_of_a_large_frame,
		packets_of_a_connection_reach_a_vm_that_takes_large_frames_as_one,
		what_is_too_long_for_a_vm_comes_in_fragments_in_their_order,
		fragments_wait_for_their_first_one_for_five_seconds,
		fragments_that_waited_follow_their_first_one,
		packets_that_wait_for_ports_go_on_in_their_order_or_are_answered_after_three_seconds,
		gateways_are_asked_for_again_after_half_a_minute,
		vms_hear_of_their_gateway_of_ipv6_each_five_minutes,
		silent_flows_are_forgotten,
		a_large_frame_over_the_limit_loses_only_its_tail_and_the_rest_is_paced,
		packets_that_wait_for_a_limit_do_not_reach_a_port_that_has_closed,
		a_vm_that_uses_another_mac_is_asked_until_any_frame_has_its_own,
		both_ends_of_a_connection_that_was_silent_too_long_are_told,
		a_flow_that_was_reached_by_a_detour_is_reported_to_all_muxes_in_the_same_turn,
		an_acceptance_of_fastpath_leaves_before_the_vm_gets_the_packet_that_came_with_the_offer,
		a_stream_that_goes_over_to_fastpath_waits_for_a_moment_and_loses_no_packet,
	};
	if (!start_dpdk())
		return EXIT_FAILURE;
	return ring_port_run("agent loop", tests, sizeof tests / sizeof *tests, end);
}
