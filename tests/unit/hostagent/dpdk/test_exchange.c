// Two loops, turn by turn, each with one VM. The uplink has one queue, which is the first one's.
#include <rte_mbuf.h>
#include <sys/eventfd.h>

#include "common/base/memory.h"
#include "common/dpdk/eal.h"
#include "common/dpdk/port_io.h"
#include "hostagent/dpdk/exchange.h"
#include "tests/support/suite.h"
#include "tests/unit/common/dpdk/ring_port.h"
#include "tests/unit/hostagent/fixture.h"

#define CLIENT "198.51.100.7"
#define VIP "203.0.113.10"

enum { UPLINK = 2, TAP, N_SIDES };

static const char *const dips[] = { "10.1.1.11", "10.1.1.12" };
static struct rte_mempool *pool;
static struct rte_ring *from[N_SIDES];
static struct rte_ring *to[N_SIDES];
static uint16_t uplink, tap;
static struct frame_port *vms[2];
static struct agent_fixture fixtures[2];
static struct shards shards;
static struct view view;
static struct mono_time now;

static void publish(void)
{
	agent_config_place(fixtures[0].config, NULL, 2);
	view = (struct view){ .generation = view.generation + 1,
		                  .config = fixtures[0].config,
		                  .n_open = 2,
		                  .open = { 0, 1 },
		                  .port = { vms[0], vms[1] },
		                  .mtu = { 1500, 1500 } };
}

static void change(struct change c)
{
	fixture_change(&fixtures[0], c);
	publish();
}

static void begin_loop(uint8_t shard)
{
	struct loop *l = shards.loops[shard] = memory_aligned(64, sizeof *l);
	fixture_init(&fixtures[shard], 256);
	fixture_add_snat(&fixtures[shard], NULL);
	l->agent = fixtures[shard].agent;
	l->agent.meters->volumes = &l->agent.volumes;
	l->agent.shard = (struct agent_shard){ .index = shard, .n_others = 1 };
	l->shards = &shards;
	l->lacks_queue = shard == 1;
	l->uplink = uplink;
	l->tap = tap;
	l->pool = pool;
	l->tended = now = l->agent.now;
	l->view = &view;
	shards.inboxes[shard] = inbox_create(2);
	ck_assert_int_eq(hold_queue_init(&l->held, snat_slots(l->agent.snat), 16), 0);
	ck_assert_int_eq(snat_rings_init(&l->rings, NULL, NULL), 0);
	ck_assert_int_eq(dpdk_poller_init(&l->poller, NULL), 0);
}

static void begin(void)
{
	shards = (struct shards){ .n = 2, .n_queues = 1 };
	begin_loop(0);
	begin_loop(1);
	change(fixture_cluster());
	change(fixture_keys());
}

static void end(void)
{
	struct test_frame left;
	for (uint32_t i = 0; i < N_SIDES; i++)
		while (ring_port_take(from[i], &left) || ring_port_take(to[i], &left))
			continue;
	for (uint32_t i = 0; i < shards.n; i++) {
		struct loop *l = shards.loops[i];
		exchange_discard(l);
		loop_free_held(l);
		hold_queue_fini(&l->held);
		snat_rings_fini(&l->rings);
		dpdk_poller_fini(&l->poller);
		memory_free(shards.inboxes[i]);
		memory_free(l);
		fixture_fini(&fixtures[i]);
	}
	shards.n = 0;
	ck_assert_uint_eq(rte_mempool_in_use_count(pool), 0);
}

static uint32_t turn(uint32_t shard)
{
	return loop_turn(shards.loops[shard], now);
}

static void run(void)
{
	for (uint32_t n = 1; n > 0;) {
		n = turn(0);
		n += turn(1);
	}
}

static void put(uint32_t side, struct test_frame frame)
{
	ring_port_put(from[side], pool, &frame);
}

static void client_sends(uint32_t vm, uint8_t flags)
{
	const struct test_tuple t = { .src = CLIENT, .dst = VIP, .src_port = 40000, .dst_port = 81 };
	const struct test_frame inner = test_tcp(&t, flags, NULL, 0);
	put(UPLINK, fixture_encapsulate("10.0.0.31", dips[vm], &inner));
}

static void vm_sends(uint32_t vm, const char *dst, uint16_t port, uint8_t flags)
{
	const struct test_tuple t = vm_tuple(dips[vm], 8080, dst, port);
	put(vm, test_tcp(&t, flags, NULL, 0));
}

static void expect(uint32_t side, const char *part)
{
	char text[400];
	struct test_frame frame;
	run();
	ck_assert_msg(ring_port_take(to[side], &frame), "want \"%s\", got nothing", part);
	ck_assert_msg(strstr(test_format(test_data(&frame), frame.len, text, sizeof text), part) != NULL,
	              "want \"%s\", got %s", part, text);
}

static void put_up_walls(void)
{
	change(test_put_group("shop", "web", "in tcp 22 from anywhere"));
	change(test_put_policy(dips[1], "shop", "web"));
}

START_TEST(a_shard_without_a_queue_is_woken_and_answers_by_the_gateway_that_the_first_has_learned)
{
	static const struct mac other = { { 2, 0, 0, 0, 0, 9 } };
	eventfd_t n_wakes;
	begin();
	ck_assert(inbox_sleep(shards.inboxes[1]));
	put(UPLINK, test_arp(ARP_REPLY, &other, "10.0.0.1", &TEST_MAC_B, "10.0.0.21", &TEST_MAC_B));
	client_sends(1, TCP_SYN);
	expect(1, "> 10.1.1.12:8080 tcp S");
	ck_assert_int_eq(eventfd_read(shards.loops[1]->poller.wake_fd, &n_wakes), 0);
	vm_sends(1, CLIENT, 40000, TCP_SYN | TCP_ACK);
	expect(UPLINK, "> 02:00:00:00:00:09 ip4 203.0.113.10:81 >");
	ck_assert_uint_eq(shards.loops[0]->agent.flows.n_flows, 0);
	ck_assert_uint_eq(shards.loops[1]->agent.counters.rx_packets + shards.loops[1]->agent.counters.tx_packets, 0);
}
END_TEST

START_TEST(a_flood_to_a_shard_that_stands_still_costs_the_other_vm_nothing)
{
	struct test_frame got;
	begin();
	for (uint32_t i = 0; i < INBOX_BUFFERS + 10; i++) {
		client_sends(1, TCP_SYN);
		put(UPLINK, test_udp(&(struct test_tuple){ .src = CLIENT, .dst = dips[0] }, NULL, 20));
		turn(0);
		ck_assert(ring_port_take(to[0], &got));
	}
	ck_assert_uint_eq(shards.loops[0]->agent.counters.drops[DROP_HANDOVER_FULL], 10);
}
END_TEST

START_TEST(a_vm_waits_while_the_shard_that_sends_for_it_is_behind)
{
	begin();
	run();
	for (uint32_t i = 0; i < INBOX_RESERVE + 10; i++) {
		vm_sends(1, "10.1.2.11", 22, TCP_SYN);
		turn(1);
	}
	ck_assert_uint_eq(rte_ring_count(from[1]), 10);
	turn(0);
	turn(1);
	ck_assert_uint_eq(rte_ring_count(from[1]), 0);
}
END_TEST

START_TEST(a_frame_that_waits_does_not_reach_the_next_vm_of_its_port)
{
	struct change next = test_put_dip(dips[1], "host1", "vm2");
	next.dip.mac[3]++;
	begin();
	vm_sends(0, dips[1], 22, TCP_SYN);
	expect(1, "10.1.1.12:22");
	vm_sends(0, dips[1], 22, TCP_SYN);
	turn(0);
	change(next);
	run();
	ck_assert_uint_eq(shards.loops[1]->agent.counters.drops[DROP_VM_NOT_READY], 1);
}
END_TEST

START_TEST(packets_that_wait_for_an_egress_limit_still_meet_the_other_shards_walls)
{
	struct change limited = test_put_policy(dips[0], "shop", "");
	limited.policy->egress_pps = 1000;
	begin();
	put_up_walls();
	change(limited);
	uint32_t n = 0;
	for (; shards.loops[0]->agent.counters.egress_delayed < 4 && n < 400; n++) {
		vm_sends(0, dips[1], 22, TCP_SYN);
		vm_sends(0, dips[1], 23, TCP_SYN);
		run();
	}
	ck_assert_uint_lt(rte_ring_count(to[1]), n);
	now = mono_add_us(now, 9000);
	run();
	ck_assert_uint_eq(rte_ring_count(to[1]), n);
	ck_assert_uint_eq(shards.loops[1]->agent.counters.drops[DROP_GROUP_IN], n);
}
END_TEST

START_TEST(a_capture_shows_a_packet_between_shards_once_with_its_fate)
{
	uint64_t at = 0;
	struct capture_tap *capture = capture_tap_create(&(struct capture_filter){ 0 }, 100);
	begin();
	put_up_walls();
	shards.loops[0]->capture_tap = shards.loops[1]->capture_tap = capture;
	vm_sends(0, dips[1], 23, TCP_SYN);
	run();
	const struct capture_record *r = capture_tap_next(capture, &at);
	ck_assert(r != NULL && r->from_port == 0 && r->reason == DROP_GROUP_IN);
	ck_assert_ptr_null(capture_tap_next(capture, &at));
	capture_tap_destroy(capture);
}
END_TEST

START_TEST(a_health_probe_reaches_the_other_shards_vm_and_its_answer_the_tap)
{
	const struct test_tuple back = vm_tuple(dips[1], 53, FIXTURE_PROBE_ADDRESS, PROBE_FIRST_PORT);
	begin();
	put(TAP,
	    test_udp(&(struct test_tuple){ .src = back.dst, .dst = back.src, .src_port = back.dst_port, .dst_port = 53 },
	             NULL, 20));
	expect(1, "> 10.1.1.12:53");
	put(1, test_udp(&back, NULL, 20));
	expect(TAP, "10.1.1.12:53 >");
}
END_TEST

START_TEST(the_hosts_shard_pins_a_flow_that_the_other_one_got_by_a_detour)
{
	begin();
	client_sends(1, TCP_ACK);
	expect(1, "tcp A");
	vm_sends(1, CLIENT, 40000, TCP_ACK);
	expect(UPLINK, "tcp A");
	change(fixture_history(VIP, IP_PROTO_TCP, 81, (const char *const[]){ dips[1], dips[0], NULL }));
	client_sends(0, TCP_ACK);
	expect(1, "tcp A");
	expect(UPLINK, "> 10.0.0.31:");
	ck_assert_uint_eq(shards.loops[0]->agent.counters.pins_sent, 1);
}
END_TEST

static bool start_dpdk(void)
{
	if (!ring_port_start_eal("test-agent-exchange", "0"))
		return false;
	pool = dpdk_pool_create(2047);
	for (uint32_t i = 0; i < N_SIDES; i++) {
		from[i] = ring_port_create_ring((char[]){ 'f', (char)('0' + i), 0 });
		to[i] = ring_port_create_ring((char[]){ 't', (char)('0' + i), 0 });
	}
	for (uint32_t i = 0; i < 2; i++)
		vms[i] = ring_port_create_vm(from[i], to[i]);
	return pool != NULL && ring_port_open("uplink", &from[UPLINK], &to[UPLINK], 1, pool, &uplink) &&
	       ring_port_open("tap", &from[TAP], &to[TAP], 1, pool, &tap);
}

int main(void)
{
	const TTest *const tests[] = {
		a_shard_without_a_queue_is_woken_and_answers_by_the_gateway_that_the_first_has_learned,
		a_flood_to_a_shard_that_stands_still_costs_the_other_vm_nothing,
		a_vm_waits_while_the_shard_that_sends_for_it_is_behind,
		a_frame_that_waits_does_not_reach_the_next_vm_of_its_port,
		packets_that_wait_for_an_egress_limit_still_meet_the_other_shards_walls,
		a_capture_shows_a_packet_between_shards_once_with_its_fate,
		a_health_probe_reaches_the_other_shards_vm_and_its_answer_the_tap,
		the_hosts_shard_pins_a_flow_that_the_other_one_got_by_a_detour,
	};
	return start_dpdk() ? ring_port_run("agent exchange", tests, sizeof tests / sizeof *tests, end) : EXIT_FAILURE;
}
