// The table of the flow cache, with a program that sends every reply on from one VIP.
#include "tests/support/suite.h"

#include <stdio.h>

#include "common/bpf/cache/counters.h"
#include "tests/unit/common/bpf/memory.h"

enum { N_ENTRIES = 1024 };

static struct cache_memory memory;
static struct flow_cache *cache;
static struct mono_time now;
static const struct capture_filter *capture;

static struct {
	uint8_t vip; // the last byte of the new source; 0: it refuses
	bool is_volatile;
	bool wants_counters;
	uint32_t n_trials;
	uint64_t n_packets;
} program;

static enum punt_reason decide(void *user, struct cache_dry_run *t)
{
	program.n_trials++;
	t->is_volatile = program.is_volatile;
	t->wants_counters = program.wants_counters;
	memcpy(t->entry.addr, t->entry.key.src, sizeof t->entry.addr);
	((uint8_t *)t->entry.addr)[15] = program.vip;
	t->entry.ports = t->entry.key.ports;
	return program.vip != 0 ? PUNT_NONE : PUNT_SPECIAL_FLOW;
}

static void count(void *user, const struct cache_traffic *t)
{
	program.n_packets += t->counts.packets;
}

static void prepare(void *user, struct cache_control *control, struct punt_list punt_lists[2])
{
}

static void begin(uint32_t n_entries)
{
	memory = test_cache_memory(n_entries);
	cache = flow_cache_create(&memory, &(struct cache_program){ decide, count, prepare, NULL });
	program.vip = 1;
	now = mono_from_us(1000000000);
	flow_cache_begin_iteration(cache, now, NULL);
}

static void end(void)
{
	flow_cache_destroy(cache);
	test_cache_memory_free(&memory);
}

static void sweep(uint32_t n)
{
	for (uint32_t i = 0; i < n; i++) {
		now = mono_add_us(now, CACHE_SWEEP_US);
		flow_cache_begin_iteration(cache, now, capture);
		(void)flow_cache_sweep(cache);
	}
}

static struct test_frame segment(uint32_t flow, uint8_t flags)
{
	const struct test_tuple t = { .src = "10.0.0.9",
		                          .dst = "198.51.100.7",
		                          .src_port = (uint16_t)(1 + flow / 60000),
		                          .dst_port = (uint16_t)(1 + flow % 60000) };
	return test_tcp(&t, flags, NULL, 10);
}

static bool warm(uint32_t flow)
{
	return test_cache_warm(cache, segment(flow, TCP_ACK), CACHE_REPLY);
}

static uint32_t n_open(void)
{
	return flow_cache_totals(cache)->n_open;
}

static struct cache_entry *entry(void)
{
	return test_cache_entry(&memory, CACHE_REPLY);
}

START_TEST(a_short_connection_gets_no_entry_even_if_its_port_comes_back)
{
	begin(N_ENTRIES);
	for (int i = 0; i < 5; i++) {
		test_cache_show(cache, segment(0, TCP_SYN), CACHE_REPLY, 1);
		test_cache_show(cache, segment(0, TCP_ACK), CACHE_REPLY, CACHE_HOT_PACKETS - 1);
	}
	ck_assert_uint_eq(program.n_trials, 0);
	test_cache_show(cache, segment(0, TCP_ACK), CACHE_REPLY, 1);
	ck_assert_uint_eq(n_open(), 1);
	ck_assert_uint_eq(memory.head->until_ns, (now.us + CACHE_DEADLINE_US) * 1000);
	end();
}

START_TEST(flows_that_take_turns_all_get_entries_beside_a_syn_flood)
{
	enum {
		N_FLOWS = 2000,
		N_SYNS = 10000
	}; // some sixty of these flows share the place where their packets are counted
	begin(65536);
	for (uint32_t round = 0; round < 200 && n_open() < N_FLOWS; round++) {
		for (uint32_t i = 0; i < N_FLOWS; i++)
			test_cache_show(cache, segment(i, TCP_ACK), CACHE_REPLY, 1);
		for (uint32_t i = 0; round < CACHE_HOT_PACKETS && i < N_SYNS; i++)
			test_cache_show(cache, segment(N_FLOWS + round * N_SYNS + i, TCP_SYN), CACHE_REPLY, 1);
		ck_assert(round + 1 != CACHE_HOT_PACKETS || n_open() > N_FLOWS * 9 / 10);
	}
	ck_assert_uint_eq(n_open(), N_FLOWS);
	end();
}

START_TEST(a_refused_flow_is_seldom_tried_again)
{
	begin(N_ENTRIES);
	program.vip = 0;
	test_cache_show(cache, segment(0, TCP_ACK), CACHE_REPLY, 6400);
	ck_assert(n_open() == 0 && program.n_trials == 100);
	end();
}

START_TEST(the_filters_take_over_only_after_the_last_ticket_has_left)
{
	begin(N_ENTRIES);
	struct test_frame f = segment(0, TCP_ACK);
	const struct cache_key key = flow_cache_on_frame(cache, test_data(&f), f.len, CACHE_REPLY).key;
	const uint32_t number = cache_lane_of(cache_hash(&key, memory.head->seed));
	const struct cache_lane *lane = &memory.control->lanes[number];
	memcpy(test_data(&f), &(struct punt_seq){ PUNT_SEQ_MARK, .lane = number % CACHE_LANES, .number = 7 }, MAC_BYTES);
	flow_cache_on_frame(cache, test_data(&f), f.len, CACHE_REPLY);
	ck_assert_mem_eq(test_data(&f), ((const uint8_t[]){ SHARED_NEXT_HOP }), MAC_BYTES);
	ck_assert_uint_eq(lane->done, 0);
	flow_cache_on_sent(cache);
	ck_assert_uint_eq(lane->done, 7);
	end();
}

START_TEST(a_ticket_of_another_version_counts_as_a_restart)
{
	begin(N_ENTRIES);
	struct test_frame f = test_cache_ticket(segment(0, TCP_ACK), CACHE_REPLY, PUNT_OF_FILTERS_MAX);
	ck_assert_int_eq(flow_cache_on_frame(cache, test_data(&f), f.len, CACHE_REPLY).reason, PUNT_RESTART);
	end();
}

START_TEST(a_flow_without_room_has_that_as_its_reason)
{
	begin(CACHE_WAYS);
	uint32_t flow = 0;
	while (warm(flow))
		flow++;
	struct test_frame f = test_cache_ticket(segment(flow, TCP_ACK), CACHE_REPLY, PUNT_NO_ENTRY);
	const struct punt p = flow_cache_on_frame(cache, test_data(&f), f.len, CACHE_REPLY);
	ck_assert_int_eq(flow_cache_refine_by_flow(cache, p.reason, &p.key), PUNT_CACHE_FULL);
	end();
}

START_TEST(a_syn_a_fin_and_a_rst_each_close_the_entry_and_lose_no_count)
{
	static const uint8_t flags[] = { TCP_SYN, TCP_FIN | TCP_ACK, TCP_RST };
	begin(N_ENTRIES);
	for (uint32_t i = 0; i < sizeof flags; i++) {
		ck_assert(warm(0));
		struct cache_entry *e = entry();
		test_cache_carry(e, 5);
		test_cache_show(cache, segment(0, flags[i]), CACHE_REPLY, 1);
		ck_assert(n_open() == 0 && entry() == NULL);
		test_cache_carry(e, 1); // a filter had found the entry just before
		sweep(1);
		ck_assert_uint_eq(flow_cache_totals(cache)->n_used, 1);
		sweep(1);
		ck_assert(flow_cache_totals(cache)->n_used == 0 && program.n_packets == 6 * (i + 1));
	}
	end();
}

START_TEST(an_entry_lasts_while_packets_come_and_for_a_minute_after)
{
	begin(N_ENTRIES);
	ck_assert(warm(0));
	sweep(CACHE_IDLE_US / CACHE_SWEEP_US - 1);
	test_cache_carry(entry(), 1);
	sweep(CACHE_IDLE_US / CACHE_SWEEP_US);
	ck_assert(n_open() == 1 && memory.head->until_ns == (now.us + CACHE_DEADLINE_US) * 1000);
	sweep(1);
	ck_assert_uint_eq(n_open(), 0);
	end();
}

START_TEST(a_review_replaces_only_what_has_changed)
{
	begin(N_ENTRIES);
	ck_assert(warm(0));
	const struct cache_entry *first = entry();
	const uint64_t permit = flow_cache_permit(cache, first);
	flow_cache_review(cache);
	ck_assert(entry() == first && flow_cache_permit(cache, first) == permit);
	program.vip = 2;
	flow_cache_review_some(cache, 1);
	ck_assert_ptr_eq(entry(), first);
	flow_cache_review(cache);
	ck_assert(n_open() == 1 && entry() != first && ((const uint8_t *)entry()->addr)[15] == 2);
	end();
}

START_TEST(a_sweep_repeats_only_the_volatile_trials_of_busy_entries)
{
	begin(N_ENTRIES);
	ck_assert(warm(0));
	test_cache_carry(entry(), 1);
	sweep(1);
	ck_assert_uint_eq(program.n_trials, 1);
	program.is_volatile = true;
	flow_cache_review(cache);
	program.vip = 0;
	sweep(1);
	ck_assert_uint_eq(n_open(), 1);
	test_cache_carry(entry(), 1);
	sweep(1);
	ck_assert_uint_eq(n_open(), 0);
	end();
}

static const struct cache_entry *entry_of(uint32_t flow)
{
	struct test_frame f = segment(flow, TCP_ACK);
	const struct punt p = flow_cache_on_frame(cache, test_data(&f), f.len, CACHE_REPLY);
	return flow_cache_find(cache, &p.key);
}

START_TEST(with_256_cpus_the_busy_entries_count_per_cpu_and_no_count_is_lost)
{
	enum { N_CPUS = 256, N_FLOWS = 3000, N_BUSY = 200 };
	uint64_t n_sent = 0;
	begin(65536);
	flow_cache_destroy(cache);
	memory_free(memory.arena);
	memory.n_cpus = N_CPUS;
	memory.n_slots = 3 * COUNTERS_LINES_MAX;
	memory.arena = memory_array(memory.n_slots, sizeof *memory.arena);
	cache = flow_cache_create(&memory, &(struct cache_program){ decide, count, prepare, NULL });
	program.wants_counters = true;
	for (uint32_t i = 0; i < N_FLOWS; i++)
		ck_assert(warm(i));
	for (uint32_t first = 0; first < N_FLOWS; first += N_BUSY) {
		const struct cache_entry *found = entry_of(first);
		for (uint32_t i = 0; i < N_BUSY * N_CPUS; i++, n_sent += 10)
			test_cache_counts(&memory, entry_of(first + i / N_CPUS), i % N_CPUS)->packets += 10;
		sweep(1);
		test_cache_counts(&memory, found, 7)->packets++; // a filter had found the entry before the sweep
		n_sent++;
		for (uint32_t i = 0; i < N_BUSY; i++)
			ck_assert((entry_of(first + i)->counters & CACHE_PER_CPU) != 0);
	}
	sweep(2);
	ck_assert_uint_eq(program.n_packets, n_sent);
	ck_assert_uint_eq(flow_cache_totals(cache)->n_open, N_FLOWS);
	end();
}

START_TEST(a_capture_takes_only_its_own_flows_from_the_kernel)
{
	struct capture_filter filter = { .conditions = CAPTURE_VIP | CAPTURE_PORT,
		                             .vip = { [10] = 0xff, 0xff, 10, 0, 0, 1 },
		                             .port = be16_from(6) };
	begin(N_ENTRIES);
	ck_assert(warm(5) && warm(6));
	flow_cache_begin_iteration(cache, now, &filter);
	flow_cache_review(cache);
	ck_assert(n_open() == 1 && !warm(5));
	flow_cache_begin_iteration(cache, now, NULL);
	ck_assert(warm(5));
	end();
}

START_TEST(floods_evict_nothing_and_leave_room_for_another_vip)
{
	enum { N_ALL = 65536 };
	uint32_t n_admitted = 0;
	begin(N_ALL);
	ck_assert(warm(0));
	const struct cache_key first = entry()->key;
	program.vip = 2;
	for (uint32_t i = 1; i < 2 * N_ALL; i++)
		test_cache_show(cache, segment(i, TCP_ACK), CACHE_REPLY, CACHE_HOT_PACKETS);
	ck_assert_uint_eq(n_open(), 1 + N_ALL / 2);
	ck_assert_uint_gt(flow_cache_totals(cache)->n_without_room, N_ALL);
	program.vip = 3;
	for (uint32_t i = 0; i < 1000; i++)
		n_admitted += warm(2 * N_ALL + i);
	printf("beside a flood, %u of 1000 flows of another VIP get an entry\n", n_admitted);
	ck_assert(flow_cache_find(cache, &first) != NULL && n_admitted == 1000);
	end();
}

START_TEST(a_table_gets_half_of_the_free_cells_and_lasts_while_it_is_kept)
{
	static union arena_slot items[100];
	static struct cache_arena arena;
	const struct cache_table of_50 = { .n_buckets = 48 * OWNERS_PER_SLOT };
	ck_assert(cache_arena_init(&arena, items, 100, 100));
	ck_assert_uint_eq(cache_arena_add_table(&arena, 1, (struct cache_table){ .n_buckets = 48 * OWNERS_PER_SLOT + 1 }),
	                  0);
	const uint32_t first = cache_arena_add_table(&arena, 1, of_50);
	ck_assert(first != 0 && cache_arena_add_table(&arena, 2, of_50) == 0);
	ck_assert_uint_eq(cache_arena_add_table(&arena, 3, (struct cache_table){ .n_buckets = 22 * OWNERS_PER_SLOT }),
	                  first + 50);
	cache_arena_hold(&arena, first + 50);
	cache_arena_sweep(&arena);
	ck_assert(cache_arena_find(&arena, 1) == 0 && cache_arena_find(&arena, 3) == first + 50 && arena.n_used == 24);
	ck_assert_uint_eq(cache_arena_add_table(&arena, 4, (struct cache_table){ .n_dips = 30 }), first);
	cache_arena_release(&arena, first + 50);
	cache_arena_sweep(&arena);
	ck_assert_uint_eq(arena.n_used, 0);
	cache_arena_fini(&arena);
}

START_TEST(one_prefix_too_many_keeps_all_clients_with_the_program)
{
	struct punt_list punt_lists[2];
	const struct cache_key key = { .src = { 0x20, 1 }, .dst = { 0x20, 2 }, .ports = 1 };
	begin(N_ENTRIES);
	punt_list_init(punt_lists, NULL);
	for (uint32_t n = punt_lists[1].n; n <= PUNT_LIST_MAX; n++) {
		punt_list_publish(memory.control, punt_lists);
		ck_assert(!punt_list_has_source(memory.control, &key));
		punt_list_add(punt_lists, (const uint64_t[]){ 0x20, 100 + n }, 128);
	}
	punt_list_publish(memory.control, punt_lists);
	ck_assert(punt_list_has_source(memory.control, &key));
	end();
}

SUITE_MAIN("flow-cache", a_sweep_repeats_only_the_volatile_trials_of_busy_entries,
           with_256_cpus_the_busy_entries_count_per_cpu_and_no_count_is_lost,
           a_short_connection_gets_no_entry_even_if_its_port_comes_back,
           flows_that_take_turns_all_get_entries_beside_a_syn_flood, a_refused_flow_is_seldom_tried_again,
           a_ticket_of_another_version_counts_as_a_restart, a_flow_without_room_has_that_as_its_reason,
           the_filters_take_over_only_after_the_last_ticket_has_left,
           a_syn_a_fin_and_a_rst_each_close_the_entry_and_lose_no_count,
           an_entry_lasts_while_packets_come_and_for_a_minute_after, a_review_replaces_only_what_has_changed,
           a_capture_takes_only_its_own_flows_from_the_kernel, floods_evict_nothing_and_leave_room_for_another_vip,
           a_table_gets_half_of_the_free_cells_and_lasts_while_it_is_kept,
           one_prefix_too_many_keeps_all_clients_with_the_program)
