// Two workers of a mux on a port with two queues, which are rings of buffers here: what one receives and another one has to take. Each wait is for
// an event, with a deadline.
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "common/base/memory.h"
#include "common/dpdk/eal.h"
#include "mux/dpdk/workers.h"
#include "tests/support/hang.h"
#include "tests/support/suite.h"
#include "tests/unit/common/dpdk/ring_port.h"
#include "tests/unit/mux/fixture.h"

#define N_WORKERS 2
#define N_BUFFERS 4095
#define VIP "203.0.113.10"
#define HOST "10.0.1.1"

static struct rte_mempool *pool;
static struct rte_ring *to_mux[N_WORKERS + 1]; // queues of the uplink, and the tap
static struct rte_ring *from_mux[N_WORKERS + 1];
static uint16_t ports[2];
static struct fixture *f;
static struct workers w;

// ---- frames ----

static void give(uint32_t queue, const struct test_frame *frame)
{
	ring_port_put(to_mux[queue], pool, frame);
}

// What came out next, if anything did, by any queue of the uplink; the tap is queue N_WORKERS.
static bool take(uint32_t first, uint32_t end, struct test_frame *ret_frame)
{
	for (uint32_t i = first; i < end; i++)
		if (ring_port_take(from_mux[i], ret_frame))
			return true;
	return false;
}

static void wait_for(uint32_t first, uint32_t end, struct test_frame *ret_frame)
{
	const time_t deadline = time(NULL) + HANG_MS / 1000;
	while (!take(first, end, ret_frame))
		ck_assert_msg(time(NULL) < deadline, "nothing came");
}

static be32 dip_of(struct test_frame *frame)
{
	return ((const struct ip4_header *)(test_data(frame) + ETH_BYTES))->dst;
}

static struct test_frame packet(uint16_t src_port)
{
	struct test_tuple t = { .src = "198.51.100.7", .dst = VIP, .src_port = src_port, .dst_port = 80 };
	return test_tcp(&t, TCP_ACK, NULL, 0);
}

// ---- the mux ----

static bool have_turned(const uint64_t since[N_WORKERS])
{
	for (uint32_t i = 0; i < N_WORKERS; i++)
		if (atomic_load(&w.loops[i]->iterations->n) < since[i] + 2)
			return false;
	return true;
}

// Until each worker has begun and ended a turn, so that what was given to them is out or gone; twice, since one may hand it to the other.
static void settle(void)
{
	const time_t deadline = time(NULL) + HANG_MS / 1000;
	for (uint32_t k = 0; k < 2; k++) {
		uint64_t since[N_WORKERS];
		for (uint32_t i = 0; i < N_WORKERS; i++)
			since[i] = atomic_load(&w.loops[i]->iterations->n);
		while (!have_turned(since))
			ck_assert_msg(time(NULL) < deadline, "a worker stands still");
	}
}

static void drop_all(void)
{
	struct test_frame out;
	while (take(0, N_WORKERS + 1, &out))
		;
}

// An ARP reply that comes to the second worker's queue, until both have heard.
static void learn_gateway(void)
{
	struct test_frame arp = test_arp(ARP_REPLY, &GATEWAY_MAC, MUX_GATEWAY, &MUX_MAC, MUX_ADDRESS, &MUX_MAC);
	struct test_frame out;
	give(1, &arp);
	wait_for(N_WORKERS, N_WORKERS + 1, &out); // the tap gets it
	ck_assert_uint_eq(out.len, arp.len);
	const time_t deadline = time(NULL) + HANG_MS / 1000;
	for (uint32_t i = 0; i < N_WORKERS; i++) {
		struct test_frame p = packet(1);
		do {
			ck_assert_msg(time(NULL) < deadline, "worker %u has no next hop", i);
			drop_all();
			give(i, &p);
			settle();
		} while (w.loops[i]->worker.counters.forwarded_packets == 0);
	}
	drop_all();
}

static void begin(const char *letters, const char *generations)
{
	struct error err = { 0 };
	f = fixture_create(MUX_ADDRESS);
	fixture_put_host(f, "host1", HOST);
	fixture_put_vip(f, test_letters_vip(VIP, letters));
	if (generations != NULL)
		fixture_put_history(f, test_history(VIP, generations));
	const struct dpdk_port uplink = { .id = ports[0], .n_queues = N_WORKERS, .pool = pool };
	const struct dpdk_port tap = { .id = ports[1], .n_queues = 1, .pool = pool };
	const struct workers_config config = {
		.uplink = &uplink, .tap = &tap, .n = N_WORKERS, .loop = { .settings = &f->worker.settings, .max_pins = 60000 }
	};
	const struct ip_addr gateway = ip_addr_from_v4(test_ip4(MUX_GATEWAY));
	const unsigned lcores[N_WORKERS] = { 1, 2 };
	ck_assert_msg(workers_init(&w, &config, &err) == 0, "%s", err.text);
	workers_add_gateway(&w, &gateway);
	(void)workers_publish(&w, f->tables);
	ck_assert_msg(workers_start(&w, lcores, &err) == 0, "%s", err.text);
	learn_gateway();
}

static void end(void)
{
	settle();
	workers_stop(&w);
	workers_fini(&w);
	drop_all();
	ck_assert_uint_eq(rte_mempool_in_use_count(pool), 0); // nothing is lost
	fixture_destroy(f);
}

// ---- tests ----

START_TEST(a_packet_leaves_by_the_queue_of_the_worker_that_received_it_for_the_dip_that_all_choose)
{
	struct test_frame out[N_WORKERS];
	begin("abcdefgh", NULL);
	for (uint16_t port = 1000; port < 1040; port++) {
		struct test_frame p = packet(port);
		for (uint32_t i = 0; i < N_WORKERS; i++) {
			give(i, &p);
			wait_for(i, i + 1, &out[i]);
		}
		ck_assert_uint_eq(dip_of(&out[0]), dip_of(&out[1]));
	}
	struct test_frame lost = packet(1000);
	store16(test_data(&lost) + ETH_BYTES + IP4_BYTES + 2, be16_from(81)); // no endpoint
	for (uint32_t i = 0; i < N_WORKERS; i++)
		give(i, &lost);
	settle();
	const struct mux_counters sum = workers_counters(&w);
	ck_assert_uint_eq(sum.drops[DROP_NO_ENDPOINT], N_WORKERS);
	ck_assert_uint_ge(sum.forwarded_packets, 80);
	ck_assert_uint_eq(vip_counts_sum(&w.vips, vip_slots_of(&f->pair.slots, &f->store, 0)).endpoints.packets,
	                  sum.forwarded_packets);
	end();
}
END_TEST

START_TEST(fragments_that_come_by_different_queues_go_the_same_way)
{
	struct test_tuple t = { .src = "198.51.100.7", .dst = VIP, .src_port = 5, .dst_port = 80 };
	begin("abcdefgh", NULL);
	for (uint16_t id = 1; id <= 30; id++) {
		struct test_frame first = test_tcp(&t, TCP_ACK, NULL, 256);
		store16(test_data(&first) + ETH_BYTES + 4, be16_from(id));
		struct test_frame last = first;
		test_set_fragment(&first, 0, true);
		test_set_fragment(&last, 32, false);
		first.len = ETH_BYTES + IP4_BYTES + 256;
		last.len = ETH_BYTES + IP4_BYTES + 20;
		store16(test_data(&first) + ETH_BYTES + 2, be16_from(IP4_BYTES + 256));
		store16(test_data(&last) + ETH_BYTES + 2, be16_from(IP4_BYTES + 20));
		test_fix_checksums(&first);
		test_fix_checksums(&last);
		give(id % 2, &last);
		give(1 - id % 2, &first);
		struct test_frame out[2];
		wait_for(0, N_WORKERS, &out[0]);
		wait_for(0, N_WORKERS, &out[1]);
		ck_assert_uint_eq(dip_of(&out[0]), dip_of(&out[1]));
		ck_assert_uint_gt(out[0].len, out[1].len); // the first one first
	}
	ck_assert_uint_ge(workers_counters(&w).handed_over_packets, 30);
	end();
}
END_TEST

START_TEST(a_pin_that_came_to_one_worker_is_known_to_both)
{
	struct timespec now;
	struct ip_addr a = test_letter('a');
	begin("b", "a, b");
	clock_gettime(CLOCK_REALTIME, &now);
	const struct pin pin = { .remote = pin_addr_from_ip4(test_ip4("198.51.100.7")),
		                     .vip = pin_addr_from_ip4(test_ip4(VIP)),
		                     .dip = pin_addr_from_ip4(ip_addr_to_v4(&a)),
		                     .remote_port = be16_from(4000),
		                     .vip_port = be16_from(80),
		                     .protocol = IP_PROTO_TCP };
	const uint64_t now_us = (uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_nsec / 1000;
	struct test_frame pins = fixture_pin_frame(f, HOST, now_us, &pin, 1);
	give(1, &pins);
	for (uint32_t i = 0; i < N_WORKERS; i++) {
		struct test_frame p = packet(4000);
		struct test_frame out;
		const time_t deadline = time(NULL) + HANG_MS / 1000;
		do {
			ck_assert_msg(time(NULL) < deadline, "worker %u does not know the pin", i);
			give(i, &p);
			wait_for(i, i + 1, &out);
		} while (dip_of(&out) != ip_addr_to_v4(&a));
	}
	ck_assert_uint_eq(workers_counters(&w).pins_taken, 1);
	end();
}
END_TEST

START_TEST(tables_are_nobodys_when_they_were_swapped)
{
	begin("abcdefgh", NULL);
	for (uint16_t i = 0; i < 50; i++) {
		struct test_frame p = packet(i);
		struct test_frame out;
		give(i % N_WORKERS, &p);
		// The bytes that workers would read are gone at once.
		struct mux_tables *copy = memory_copy(f->tables, sizeof *f->tables);
		(void)workers_publish(&w, copy);
		ck_assert_ptr_eq(workers_publish(&w, f->tables), copy);
		memset(copy, 0xa5, sizeof *copy);
		memory_free(copy);
		wait_for(0, N_WORKERS, &out);
	}
	end();
}
END_TEST

// ---- DPDK ----

static bool start_dpdk(void)
{
	if (!ring_port_start_eal("test-mux-workers", "(0-2)@(0,1)"))
		return false;
	pool = dpdk_pool_create(N_BUFFERS);
	for (uint32_t i = 0; i <= N_WORKERS; i++) {
		char name[32];
		snprintf(name, sizeof name, "to-%u", i);
		to_mux[i] = ring_port_create_ring(name);
		snprintf(name, sizeof name, "from-%u", i);
		from_mux[i] = ring_port_create_ring(name);
		if (to_mux[i] == NULL || from_mux[i] == NULL)
			return false;
	}
	return pool != NULL && ring_port_open("uplink", to_mux, from_mux, N_WORKERS, pool, &ports[0]) &&
	       ring_port_open("tap", to_mux + N_WORKERS, from_mux + N_WORKERS, 1, pool, &ports[1]);
}

int main(void)
{
	const TTest *const tests[] = {
		a_packet_leaves_by_the_queue_of_the_worker_that_received_it_for_the_dip_that_all_choose,
		fragments_that_come_by_different_queues_go_the_same_way,
		a_pin_that_came_to_one_worker_is_known_to_both,
		tables_are_nobodys_when_they_were_swapped,
	};
	if (!start_dpdk())
		return EXIT_FAILURE;
	return ring_port_run("mux workers", tests, sizeof tests / sizeof *tests, NULL);
}
