// Fair shares against their definition, access lists against a walk over all rules, and a mux's overload against loads that a
// simulated ring and worker make of it.
#include "tests/support/suite.h"

#include <stdio.h>

#include "common/base/memory.h"
#include "mux/core/overload/fair_share.h"
#include "mux/core/overload/overload.h"
#include "common/model/access_list.h"

static unsigned seed;

static unsigned pick(unsigned n)
{
	return (unsigned)rand_r(&seed) % n;
}

static void begin(void)
{
	seed = test_seed();
}

// ---- fair shares ----

static uint64_t granted(const struct fair_demand *d, uint64_t level)
{
	uint64_t share = level == FAIR_SHARE_UNLIMITED ? UINT64_MAX : level * d->weight;
	uint64_t asked = (uint64_t)d->n << FAIR_SHARE_SHIFT;
	return asked < share ? asked : share;
}

// Max-min fair: all of the capacity is given out, and whoever does not get what it asks for has the largest share for its weight that
// anybody has.
static void check_shares(const struct fair_demand *demands, uint32_t n, uint64_t capacity)
{
	const uint64_t level = fair_share_level(demands, n, capacity);
	uint64_t asked = 0;
	uint64_t sum = 0;
	uint64_t weight = 0;
	for (uint32_t i = 0; i < n; i++) {
		asked += demands[i].n;
		sum += granted(&demands[i], level);
		weight += demands[i].weight;
	}
	if (asked <= capacity) {
		ck_assert_uint_eq(level, FAIR_SHARE_UNLIMITED);
		return;
	}
	ck_assert_uint_le(sum, capacity << FAIR_SHARE_SHIFT);
	ck_assert_uint_gt(sum + weight, capacity << FAIR_SHARE_SHIFT); // but for what the last digit of the level is worth
	// A victim never gets less than its share of everybody's weight.
	for (uint32_t i = 0; i < n; i++) {
		uint64_t least = ((capacity << FAIR_SHARE_SHIFT) / weight) * demands[i].weight;
		uint64_t wanted = (uint64_t)demands[i].n << FAIR_SHARE_SHIFT;
		ck_assert_uint_ge(granted(&demands[i], level), wanted < least ? wanted : least);
	}
}

START_TEST(shares_are_max_min_fair)
{
	static struct fair_demand demands[300];
	begin();
	for (unsigned step = 0; step < 20000; step++) {
		const uint32_t n = 1 + pick(step % 10 == 0 ? 300 : 12);
		for (uint32_t i = 0; i < n; i++)
			demands[i] = (struct fair_demand){ .weight = 1 + pick(pick(2) ? 10 : 4096), .n = pick(1u << pick(31)) };
		check_shares(demands, n, 1 + pick(1u << (1 + pick(30))));
	}
}
END_TEST

START_TEST(the_worst_demands_cost_few_rounds)
{
	static struct fair_demand demands[20001];
	for (uint32_t i = 0; i < 20001; i++) // each a little above the level that those before it leave
		demands[i] = (struct fair_demand){ .weight = 1, .n = i < 32 ? 1u << i : 1000 + i };
	check_shares(demands, 20001, 25000000);
	for (uint32_t i = 0; i < 20001; i++)
		demands[i] = (struct fair_demand){ .weight = 1 + i % 4096, .n = i * i % 1000003 };
	check_shares(demands, 20001, 100000000);
}
END_TEST

// ---- access lists ----

static bool contains(const struct ip_prefix *p, const struct ip_addr *a)
{
	const uint32_t bits = p->bits + (ip_addr_is_v4(&p->addr) ? 96u : 0u);
	for (uint32_t i = bits; i-- > 0;) // IPv4 addresses all begin with the same 96 bits
		if (((p->addr.bytes[i / 8] ^ a->bytes[i / 8]) >> (7 - i % 8) & 1) != 0)
			return false;
	return true;
}

static bool allows_naively(const struct access_rule *rules, uint32_t n, const struct ip_addr *a)
{
	const struct access_rule *best = NULL;
	bool allows = true;
	for (uint32_t i = 0; i < n; i++) {
		allows = allows && !rules[i].allows;
		if (contains(&rules[i].prefix, a) && (best == NULL || rules[i].prefix.bits > best->prefix.bits))
			best = &rules[i];
	}
	return best != NULL ? best->allows : allows;
}

// Addresses that share their beginnings, as those of the world do.
static struct ip_addr random_addr(bool is_v4)
{
	struct ip_addr a = ip_addr_from_v4(0);
	if (!is_v4)
		a = (struct ip_addr){ { 0x20, 1, 0x0d, 0xb8 } };
	for (uint32_t i = is_v4 ? 12 : 4; i < 16; i++)
		a.bytes[i] = (uint8_t)(pick(3) == 0 ? pick(256) : pick(4) * 85);
	return a;
}

static void clear_behind(struct ip_prefix *p)
{
	for (uint32_t i = p->bits + (ip_addr_is_v4(&p->addr) ? 96u : 0u); i < 128; i++)
		p->addr.bytes[i / 8] &= (uint8_t) ~(0x80u >> i % 8);
}

// Random rules, each prefix once. allows: 0 none, 1 all, 2 some.
static uint32_t make_rules(struct access_rule *rules, uint32_t n, bool is_v4, unsigned allows)
{
	const struct ip_addr vip = random_addr(is_v4);
	uint32_t n_made = 0;
	while (n_made < n) {
		struct access_rule *r = &rules[n_made];
		*r = (struct access_rule){ .allows = allows == 2 ? pick(2) : allows };
		r->prefix.addr = random_addr(is_v4);
		r->prefix.bits = (uint8_t)(is_v4 ? pick(33) : 32 + pick(97));
		clear_behind(&r->prefix);
		bool is_new = true;
		for (uint32_t i = 0; is_new && i < n_made; i++)
			is_new = rules[i].prefix.bits != r->prefix.bits || !ip_addr_equal(&rules[i].prefix.addr, &r->prefix.addr);
		n_made += is_new;
	}
	ck_assert_int_eq(access_rules_validate(rules, n, &vip, NULL), 0);
	return n_made;
}

START_TEST(the_longest_prefix_decides)
{
	static struct access_rule rules[1500];
	static const uint32_t sizes[] = { 1, 5, 16, 17, 200, 1000, 1500 };
	begin();
	for (unsigned round = 0; round < 60; round++) {
		const bool is_v4 = round % 2 == 0;
		const uint32_t n = make_rules(rules, sizes[round % 7], is_v4, round % 3);
		struct access_list *l = access_list_create(rules, n);
		for (unsigned i = 0; i < 2000; i++) {
			struct ip_addr a = random_addr(is_v4);
			if (i % 2 == 0) // inside or right beside a prefix
				a = rules[pick(n)].prefix.addr;
			if (i % 4 == 0)
				a.bytes[15] ^= 1;
			const bool is_allowed = is_v4 ? access_list_allows4(l, ip_addr_to_v4(&a)) : access_list_allows6(l, a.bytes);
			ck_assert_int_eq(is_allowed, allows_naively(rules, n, &a));
		}
		access_list_unref(l);
	}
}
END_TEST

START_TEST(a_list_is_made_or_not_when_memory_is_short)
{
	static struct access_rule rules[1200];
	struct access_list *l = NULL;
	begin();
	make_rules(rules, 1200, true, 2);
	for (uint64_t i = 0; l == NULL; i++) {
		memory_fail_after(i);
		l = access_list_create(rules, 1200);
		memory_fail_after(UINT64_MAX);
	}
	access_list_unref(l);
}
END_TEST

// ---- overload: a port's ring, and a worker that does so many packets a millisecond ----

enum { RING = 2048, RX_BATCH = 256, PER_MS = 1000 };

struct world {
	struct overload overload;
	struct overload_window seen;
	struct mono_time now;
	struct mono_time free_at; // when the worker ends its turn
	uint32_t n_waiting;
	uint32_t slower_ns; // that serving a packet takes beyond a microsecond
	uint32_t drop_ns; // that dropping one takes; 0: the worker drops none
	uint64_t allowed; // millionths of packets that the capacity lets in
	uint32_t ask_ms; // between readings of the port's losses; 0: they are known at once
	uint64_t n_unread;
	uint64_t n_lost;
	uint64_t n_dropped;
};

static uint32_t let_in(struct world *w, uint32_t n)
{
	if (w->drop_ns == 0 || w->overload.state != OVERLOAD_POLICED)
		return n;
	const uint32_t n_in = w->allowed / 1000000 < n ? (uint32_t)(w->allowed / 1000000) : n;
	w->allowed -= n_in * 1000000ull;
	w->n_dropped += n - n_in;
	return n_in;
}

static void serve(struct world *w)
{
	if (w->overload.state != OVERLOAD_POLICED)
		w->allowed = 2 * RING * 1000000ull;
	else if (w->allowed < 2 * RING * 1000000ull)
		w->allowed += overload_capacity_pps(&w->overload) * 1000;
	if (w->free_at.us < w->now.us)
		w->free_at = w->now;
	while (w->free_at.us < w->now.us + 1000) {
		const uint32_t n = w->n_waiting < RX_BATCH ? w->n_waiting : RX_BATCH;
		const struct overload_turn turn = {
			.begun = w->free_at, .is_idle = n == 0, .is_full = n == RX_BATCH, .n_served = let_in(w, n)
		};
		overload_note_turn(&w->overload, &w->seen, turn);
		w->seen.n_offered += n;
		w->n_waiting -= n;
		w->free_at.us += (turn.n_served * (1000 + w->slower_ns) + (n - turn.n_served) * w->drop_ns) / 1000;
		if (n == 0)
			return; // it sleeps for the rest of it
	}
}

static void run_ms(struct world *w, uint32_t n_arriving)
{
	uint32_t n_fitting = RING - w->n_waiting < n_arriving ? RING - w->n_waiting : n_arriving;
	w->n_waiting += n_fitting;
	w->n_lost += n_arriving - n_fitting;
	w->n_unread += n_arriving - n_fitting;
	serve(w);
	if (w->ask_ms == 0 || w->now.us / 1000 % w->ask_ms == 0) {
		w->seen.n_missed += w->n_unread;
		w->n_unread = 0;
	}
	w->now.us += 1000;
	w->seen.elapsed_us += 1000;
	if (w->seen.elapsed_us < OVERLOAD_WINDOW_US)
		return;
	overload_step(&w->overload, &w->seen, w->now);
	w->seen = (struct overload_window){ 0 };
}

static void run(struct world *w, uint32_t ms, uint32_t n_each_ms)
{
	w->n_lost = w->n_dropped = 0;
	while (ms-- > 0)
		run_ms(w, n_each_ms);
}

START_TEST(losses_without_a_backlog_are_no_overload)
{
	struct world w = { .now = { 1000000 } };
	overload_init(&w.overload, 0);
	for (uint32_t ms = 0; ms < 7000; ms++) {
		w.n_unread++; // a frame that is too long
		run_ms(&w, ms % 1000 == 0 ? RING / 2 : ms / 10);
		ck_assert_int_ne(w.overload.state, OVERLOAD_POLICED);
	}
}
END_TEST

START_TEST(a_worker_that_is_kept_from_its_cpu_keeps_its_capacity)
{
	struct world w = { .now = { 1000000 }, .drop_ns = 200, .ask_ms = 30 };
	overload_init(&w.overload, 0);
	for (uint32_t i = 0; i < 200; i++) {
		w.free_at.us = w.now.us + 12000;
		run(&w, 23, 200);
		ck_assert_uint_ge(overload_capacity_pps(&w.overload), 1000 * PER_MS);
		ck_assert_uint_eq(w.n_dropped, 0);
	}
	ck_assert_int_eq(w.overload.state, OVERLOAD_POLICED);
}
END_TEST

START_TEST(the_capacity_leaves_time_for_dropping_and_is_back_when_the_flood_ends)
{
	for (uint32_t slower_ns = 0; slower_ns <= 3000; slower_ns += 1000) {
		struct world w = { .now = { 1000000 }, .drop_ns = 400, .ask_ms = 30 };
		const uint32_t per_ms = 1000000 / (1000 + slower_ns);
		overload_init(&w.overload, 0);
		run(&w, 100, 950);
		w.slower_ns = slower_ns;
		run(&w, 1000, 3 * per_ms / 2);
		run(&w, 1000, 3 * per_ms / 2);
		ck_assert_uint_lt(w.n_lost, w.n_dropped / 10);
		ck_assert_uint_lt(w.n_dropped, 1000 * per_ms);
		run(&w, 1000, 10 * PER_MS);
		run(&w, 40, per_ms / 2);
		run(&w, 1000, per_ms / 2);
		ck_assert_uint_eq(w.n_dropped, 0);
	}
}
END_TEST

// Ten minutes: a steady part, and bursts on top that come and go, of a length and height that ring and worker together can bear.
START_TEST(bursts_of_honest_load_are_no_overload)
{
	struct world w = { .now = { 1000000 } };
	begin();
	overload_init(&w.overload, 0);
	uint32_t left_ms = 0;
	uint32_t height = 0;
	for (uint32_t ms = 0; ms < 600000; ms++) {
		if (left_ms == 0 && w.n_waiting == 0 && pick(20) == 0) {
			left_ms = 1 + pick(8);
			height = 1200 / left_ms;
		}
		run_ms(&w, 500 + pick(300) + (left_ms > 0 ? height : 0));
		left_ms -= left_ms > 0;
		ck_assert_int_ne(w.overload.state, OVERLOAD_POLICED);
	}
}
END_TEST

START_TEST(a_flood_is_noticed_within_100_ms_and_its_end_after_2_s)
{
	for (uint32_t begin_ms = 0; begin_ms < 20; begin_ms++) { // at every place in a window
		struct world w = { .now = { 1000000 }, .ask_ms = 30 };
		overload_init(&w.overload, 0);
		for (uint32_t ms = 0; ms < 40 + begin_ms; ms++)
			run_ms(&w, 500);
		uint32_t ms = 0;
		for (; w.overload.state != OVERLOAD_POLICED; ms++)
			run_ms(&w, 5 * PER_MS);
		ck_assert_uint_le(ms, 60);
		uint64_t capacity = overload_capacity_pps(&w.overload);
		ck_assert(capacity > 800 * PER_MS && capacity < 1100 * PER_MS);
		for (ms = 0; w.overload.state == OVERLOAD_POLICED; ms++)
			run_ms(&w, 500);
		ck_assert(ms > 1900 && ms < 2200);
	}
}
END_TEST

// Each pulse fills the ring, and may be over before the second window.
static uint32_t ms_until_pulses_are_noticed(uint32_t pulse_ms, uint32_t period_ms, uint32_t begin_ms, uint32_t ask_ms)
{
	struct world w = { .now = { 1000000 }, .ask_ms = ask_ms };
	uint32_t ms = 0;
	overload_init(&w.overload, 0);
	for (uint32_t i = 0; i < begin_ms; i++)
		run_ms(&w, 500);
	for (; ms < 1000 && w.overload.state != OVERLOAD_POLICED; ms++)
		run_ms(&w, ms % period_ms < pulse_ms ? 10 * PER_MS : 500);
	return ms;
}

START_TEST(a_flood_that_pulses_is_noticed_as_well)
{
	for (uint32_t period_ms = 20; period_ms <= 160; period_ms += 20)
		for (uint32_t pulse_ms = 1; pulse_ms <= 20; pulse_ms += 3)
			for (uint32_t begin_ms = 0; begin_ms < 20; begin_ms += 5) {
				ck_assert_uint_le(ms_until_pulses_are_noticed(pulse_ms, period_ms, begin_ms, 0), 200);
				ck_assert_uint_le(ms_until_pulses_are_noticed(pulse_ms, period_ms, begin_ms, 30), 230);
			}
}
END_TEST

SUITE_MAIN("property-isolation", shares_are_max_min_fair, the_worst_demands_cost_few_rounds, the_longest_prefix_decides,
           a_list_is_made_or_not_when_memory_is_short, bursts_of_honest_load_are_no_overload,
           a_flood_is_noticed_within_100_ms_and_its_end_after_2_s, losses_without_a_backlog_are_no_overload,
           a_worker_that_is_kept_from_its_cpu_keeps_its_capacity,
           the_capacity_leaves_time_for_dropping_and_is_back_when_the_flood_ends,
           a_flood_that_pulses_is_noticed_as_well)
