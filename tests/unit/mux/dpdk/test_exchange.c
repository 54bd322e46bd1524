// What the workers of a mux tell each other: whose a frame is, next hops, pins, limits. With threads of the test, so that ThreadSanitizer sees it.
#include "tests/support/suite.h"

#include <pthread.h>
#include <string.h>

#include "common/base/memory.h"
#include "mux/core/path/steering.h"
#include "mux/core/pins/pin_ring.h"
#include "common/base/allowance.h"
#include "mux/core/tables/next_hops.h"
#include "tests/unit/mux/fixture.h"

#define N_WORKERS 4
#define N_PINS 100000
#define N_READERS 3

static const struct mux_settings *settings(void)
{
	static struct mux_settings s;
	s = (struct mux_settings){ .mac = MUX_MAC, .address = test_ip4(MUX_ADDRESS), .has_address6 = true };
	memcpy(s.address6, test_ip6(MUX_ADDRESS6), sizeof s.address6);
	return &s;
}

static uint32_t taker_of(struct test_frame *f, uint32_t here)
{
	return steering_worker(settings(), test_data(f), f->len, N_WORKERS, here);
}

// ---- steering ----

START_TEST(what_has_no_memory_stays_where_it_came)
{
	struct test_tuple t = { .src = "198.51.100.7", .dst = "203.0.113.10", .src_port = 4000, .dst_port = 80 };
	struct test_tuple t6 = { .src = "2001:db8:c::7", .dst = "2001:db8:5::1", .src_port = 4000, .dst_port = 80 };
	struct test_frame frames[] = { test_tcp(&t, TCP_SYN, NULL, 0), test_udp(&t, "x", 1),
		                           test_icmp(&t, ICMP_ECHO, 0, 1, 1, NULL, 8), test_tcp(&t6, TCP_SYN, NULL, 0),
		                           test_udp(&t6, "x", 1) };
	for (size_t i = 0; i < sizeof frames / sizeof *frames; i++)
		for (uint32_t here = 0; here < N_WORKERS; here++)
			ck_assert_uint_eq(taker_of(&frames[i], here), here);
	frames[0].len = ETH_BYTES + IP4_BYTES - 1;
	ck_assert_uint_eq(taker_of(&frames[0], 3), 3);
}
END_TEST

START_TEST(what_is_the_nodes_own_is_the_first_workers)
{
	struct test_tuple bgp = { .src = "10.0.0.1", .dst = MUX_ADDRESS, .src_port = 4000, .dst_port = 179 };
	struct test_tuple pins = { .src = "10.0.0.101", .dst = MUX_ADDRESS, .src_port = PIN_PORT, .dst_port = PIN_PORT };
	struct test_tuple bgp6 = { .src = "2001:db8:f::1", .dst = MUX_ADDRESS6, .src_port = 4000, .dst_port = 179 };
	struct test_frame frames[] = { test_tcp(&bgp, TCP_SYN, NULL, 0), test_udp(&pins, "pins", 4),
		                           test_tcp(&bgp6, TCP_SYN, NULL, 0),
		                           test_arp(ARP_REPLY, &GATEWAY_MAC, MUX_GATEWAY, &MUX_MAC, MUX_ADDRESS, &MUX_MAC) };
	for (size_t i = 0; i < sizeof frames / sizeof *frames; i++)
		ck_assert_uint_eq(taker_of(&frames[i], 2), 0);
}
END_TEST

START_TEST(all_fragments_of_a_datagram_have_one_worker_and_datagrams_are_spread)
{
	struct test_tuple t = { .src = "198.51.100.7", .dst = "203.0.113.10", .src_port = 4000, .dst_port = 80 };
	struct test_tuple t6 = { .src = "2001:db8:c::7", .dst = "2001:db8:5::1", .src_port = 4000, .dst_port = 80 };
	uint32_t n_at[N_WORKERS] = { 0 };
	for (uint32_t id = 0; id < 1000; id++) {
		struct test_frame first = test_udp(&t, NULL, 64);
		store16(test_data(&first) + ETH_BYTES + 4, be16_from((uint16_t)id));
		struct test_frame last = first;
		test_set_fragment(&first, 0, true);
		test_set_fragment(&last, 8, false);
		ck_assert_uint_eq(taker_of(&first, 0), taker_of(&last, 3));
		n_at[taker_of(&first, 0)]++;
	}
	for (uint32_t i = 0; i < N_WORKERS; i++)
		ck_assert_uint_gt(n_at[i], 150);
	struct test_frame first = test_udp(&t6, NULL, 64);
	struct test_frame last = first;
	test_set_fragment(&first, 0, true);
	test_set_fragment(&last, 8, false);
	ck_assert_uint_eq(taker_of(&first, 0), taker_of(&last, 3));
}
END_TEST

// ---- next hops ----

START_TEST(next_hops_come_over_whole_and_go_again)
{
	static struct next_hops hops;
	struct fixture *f = fixture_create(MUX_ADDRESS);
	struct neighbor_table v4 = f->worker.neighbors;
	struct neighbor_table v6 = f->worker.neighbors6;
	uint32_t seen = 0;
	v4.entries[0].has_mac = v6.entries[0].has_mac = false;
	ck_assert(!next_hops_are_new(&hops, seen));
	ck_assert(next_hops_publish(&hops, &f->worker.neighbors, &f->worker.neighbors6));
	ck_assert(!next_hops_publish(&hops, &f->worker.neighbors, &f->worker.neighbors6)); // nothing new
	ck_assert(next_hops_are_new(&hops, seen));
	next_hops_adopt(&hops, &seen, &v4, &v6);
	ck_assert(!next_hops_are_new(&hops, seen));
	ck_assert_mem_eq(neighbor_table_select(&v4, 0), &GATEWAY_MAC, sizeof GATEWAY_MAC);
	ck_assert_mem_eq(neighbor_table_select(&v6, 0), &GATEWAY_MAC, sizeof GATEWAY_MAC);
	f->worker.neighbors.entries[0].is_avoided = true;
	ck_assert(next_hops_publish(&hops, &f->worker.neighbors, &f->worker.neighbors6));
	next_hops_adopt(&hops, &seen, &v4, &v6);
	ck_assert_ptr_null(neighbor_table_select(&v4, 0));
	ck_assert_ptr_nonnull(neighbor_table_select(&v6, 0));
	fixture_destroy(f);
}
END_TEST

// ---- pins ----

static struct pin_ring *make_ring(uint32_t n_readers)
{
	struct pin_ring *ring = memory_aligned(64, sizeof *ring);
	ring->n_readers = n_readers;
	return ring;
}

static struct pins *make_pins(uint32_t n)
{
	struct pins *p = memory_array(1, sizeof *p);
	pins_init(p, n, memory_aligned(PINS_ALIGN, pins_memory_bytes(n)));
	return p;
}

static void free_pins(struct pins *p)
{
	memory_free(p->sets);
	memory_free(p);
}

START_TEST(ring_that_a_reader_has_not_read_are_not_overwritten)
{
	struct pin_ring *ring = make_ring(2);
	struct pins *pins = make_pins(2 * PIN_RING_MAX);
	for (uint32_t i = 0; i < PIN_RING_MAX; i++)
		ck_assert(pin_ring_write(ring, i * 0x9e3779b97f4a7c15ull, addr_ref_of_ip4(1 + i), 0));
	(void)pin_ring_read(ring, 0, pins);
	ck_assert(!pin_ring_write(ring, 1, addr_ref_of_ip4(1), 0)); // the other one is behind
	(void)pin_ring_read(ring, 1, pins);
	ck_assert(pin_ring_write(ring, 1, addr_ref_of_ip4(1), 0));
	ck_assert(pin_ring_has_more(ring, 0));
	free_pins(pins);
	memory_free(ring);
}
END_TEST

struct reader {
	pthread_t thread;
	struct pin_ring *ring;
	uint32_t idx;
	struct pins *pins;
	atomic_bool *is_over;
};

static void *read_ring(void *arg)
{
	struct reader *r = arg;
	bool was_over;
	do {
		was_over = atomic_load(r->is_over);
		(void)pin_ring_read(r->ring, r->idx, r->pins);
	} while (!was_over);
	return NULL;
}

static uint64_t ring_hash(uint32_t i)
{
	return (i + 1) * 0x9e3779b97f4a7c15ull;
}

START_TEST(every_reader_gets_every_pin_while_more_come)
{
	struct pin_ring *ring = make_ring(N_READERS);
	struct reader readers[N_READERS];
	atomic_bool is_over = false;
	for (uint32_t i = 0; i < N_READERS; i++) {
		readers[i] = (struct reader){ .ring = ring, .idx = i, .pins = make_pins(4 * N_PINS), .is_over = &is_over };
		ck_assert_int_eq(pthread_create(&readers[i].thread, NULL, read_ring, &readers[i]), 0);
	}
	for (uint32_t i = 0; i < N_PINS; i++)
		while (!pin_ring_write(ring, ring_hash(i), addr_ref_of_ip4(1 + i), (uint16_t)i))
			sched_yield(); // they are behind
	atomic_store(&is_over, true);
	for (uint32_t i = 0; i < N_READERS; i++) {
		pthread_join(readers[i].thread, NULL);
		const struct pins *pins = readers[i].pins;
		uint32_t n_missing = 0;
		for (uint32_t k = 0; k < N_PINS; k++) {
			const struct pin_set *set = pins_set_of(pins, ring_hash(k));
			const uint32_t way = pin_set_lookup(set, ring_hash(k));
			n_missing += way == PIN_WAYS || !addr_ref_equal(set->dips[way], addr_ref_of_ip4(1 + k));
		}
		ck_assert_uint_lt(n_missing, N_PINS / 100); // but for those whose set was full
		free_pins(readers[i].pins);
	}
	memory_free(ring);
}
END_TEST

// ---- limits ----

#define N_TAKERS 4
#define N_TRIES 200000
#define BURST 1000

struct taker {
	pthread_t thread;
	_Atomic uint64_t *due;
	uint32_t n_taken;
};

static void *take_all(void *arg)
{
	struct taker *t = arg;
	for (uint32_t i = 0; i < N_TRIES; i++)
		t->n_taken += allowance_take_shared(t->due, 10, 1000000, 10 * (BURST - 1));
	return NULL;
}

START_TEST(workers_together_take_what_one_may)
{
	_Atomic uint64_t due = 0;
	struct taker takers[N_TAKERS] = { 0 };
	uint32_t n_taken = 0;
	for (uint32_t i = 0; i < N_TAKERS; i++) {
		takers[i].due = &due;
		ck_assert_int_eq(pthread_create(&takers[i].thread, NULL, take_all, &takers[i]), 0);
	}
	for (uint32_t i = 0; i < N_TAKERS; i++) {
		pthread_join(takers[i].thread, NULL);
		n_taken += takers[i].n_taken;
	}
	ck_assert_uint_eq(n_taken, BURST); // time stands still
}
END_TEST

SUITE_MAIN("mux exchange", what_has_no_memory_stays_where_it_came, what_is_the_nodes_own_is_the_first_workers,
           all_fragments_of_a_datagram_have_one_worker_and_datagrams_are_spread, next_hops_come_over_whole_and_go_again,
           ring_that_a_reader_has_not_read_are_not_overwritten, every_reader_gets_every_pin_while_more_come,
           workers_together_take_what_one_may)
