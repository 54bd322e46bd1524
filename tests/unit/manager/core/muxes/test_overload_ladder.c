// The ladder's last steps: who is taken away from overloaded muxes, when, and for how long; and who never is.
#include "manager/core/muxes/overload_ladder.h"

#include <stdio.h>
#include <string.h>

#include "manager/core/distribution/distribution.h"
#include "tests/support/suite.h"
#include "tests/unit/manager/objects.h"

#define T0_MS 1700000000000ull
#define CAPACITY 100000u // of a mux, packets/s

static struct overload_ladder ladder;
static struct cluster_state state;
static struct event_list events;
static uint64_t now_ms; // since the beginning

static void begin(enum overload_policy policy)
{
	overload_ladder_init(&ladder);
	ck_assert_int_eq(cluster_state_init(&state), 0);
	now_ms = 0;
	for (uint32_t i = 0; i < 4; i++) {
		char command[80];
		text_format(command, sizeof command, "vip 203.0.113.%u shop web tcp 80 10.1.1.11:1", 10 + i);
		struct state_command c = command_of(T0_MS, command);
		c.changes.items[0].vip->on_overload = policy;
		ck_assert_int_eq(vip_config_validate(c.changes.items[0].vip, NULL), 0);
		ck_assert_int_eq(store_apply(&state.store, &c.changes.items[0]), 0);
		state_command_fini(&c);
	}
}

static void end(void)
{
	event_list_fini(&events);
	cluster_state_fini(&state);
}

static struct ip_addr vip_number(uint32_t i)
{
	char text[32];
	text_format(text, sizeof text, "203.0.113.%u", 10 + i);
	return addr_of(text);
}

// What the leader does: a step, whose marks are in the state at once.
static void step(void)
{
	struct change_list changes = { 0 };
	ck_assert_int_eq(
		overload_ladder_step(&ladder, &state.store, mono_from_us(now_ms * 1000 + 1), T0_MS + now_ms, &changes, &events),
		0);
	struct state_command command = { .time_ms = T0_MS + now_ms, .changes = changes };
	struct apply_result result;
	struct error err = { 0 };
	if (changes.n > 0) {
		ck_assert_msg(cluster_state_apply(&state, &command, &result, &err) == 0, "%s", err.text);
		apply_result_fini(&result);
	}
	state_command_fini(&command);
}

static uint32_t n_away(void)
{
	return state.store.blackholed_vips.n + state.store.diverted_vips.n;
}

// What is above the level is dropped, such that the rest fills the capacity: max-min fairness with equal weights.
static uint64_t level_of(const uint64_t *wanted, uint32_t n)
{
	uint64_t low = 0;
	uint64_t high = CAPACITY;
	while (low < high) {
		uint64_t middle = (low + high + 1) / 2;
		uint64_t sum = 0;
		for (uint32_t i = 0; i < n; i++)
			sum += wanted[i] < middle ? wanted[i] : middle;
		if (sum <= CAPACITY)
			low = middle;
		else
			high = middle - 1;
	}
	return low;
}

// A mux's report when the VIPs ask for so many packets/s; the farthest above its share first.
static void report(const char *mux, const uint64_t *wanted, uint32_t n)
{
	struct overload_report r = { .capacity_pps = CAPACITY };
	uint64_t level = level_of(wanted, n);
	for (uint32_t i = 0; i < n; i++)
		r.offered_pps += wanted[i];
	r.is_overloaded = r.offered_pps > CAPACITY;
	for (uint32_t i = 0; r.is_overloaded && i < n; i++) {
		struct vip_load t = { .vip = vip_number(i), .offered_pps = wanted[i], .share_pps = level };
		t.over_share_pps = wanted[i] > level ? wanted[i] - level : 0;
		uint32_t at = r.n_talkers++;
		for (; at > 0 && r.talkers[at - 1].over_share_pps < t.over_share_pps; at--)
			r.talkers[at] = r.talkers[at - 1];
		r.talkers[at] = t;
	}
	overload_ladder_on_report(&ladder, mux, &r, mono_from_us(now_ms * 1000 + 1));
}

// Reports every 500 ms for so long, or until somebody is taken away. Returns after how many ms.
static uint64_t flood(const uint64_t *wanted, uint32_t n, uint64_t for_ms)
{
	uint64_t since_ms = now_ms;
	uint32_t before = n_away();
	for (; now_ms < since_ms + for_ms && n_away() <= before; now_ms += 500) {
		report("mux1", wanted, n);
		step();
	}
	return now_ms - since_ms;
}

static void pass(uint64_t ms)
{
	for (uint64_t until_ms = now_ms + ms; now_ms < until_ms; now_ms += 1000)
		step();
}

START_TEST(the_vips_policy_says_what_becomes_of_a_flood)
{
	static const uint64_t wanted[] = { 5 * CAPACITY, 10000, 10000, 10000 };
	for (int policy = OVERLOAD_POLICE; policy <= OVERLOAD_BLACKHOLE; policy++) {
		begin((enum overload_policy)policy);
		uint64_t took_ms = flood(wanted, 4, 20000);
		struct ip_addr flooded = vip_number(0);
		ck_assert_uint_eq(n_away(), policy != OVERLOAD_POLICE);
		ck_assert_int_eq(store_lookup_vip_mark(&state.store, OBJECT_VIP_DIVERT, &flooded) != NULL,
		                 policy == OVERLOAD_DIVERT);
		ck_assert_int_eq(store_lookup_vip_mark(&state.store, OBJECT_VIP_BLACKHOLE, &flooded) != NULL,
		                 policy == OVERLOAD_BLACKHOLE);
		if (policy == OVERLOAD_POLICE) {
			ck_assert_uint_eq(events.n, 1); // once, however long it lasts
			ck_assert_str_eq(events.items[0].what, "vip-policed");
		} else {
			ck_assert_uint_le(took_ms, 4000);
		}
		end();
	}
}
END_TEST

START_TEST(one_vip_is_taken_away_at_a_time_the_topmost_first)
{
	static const uint64_t wanted[] = { 3 * CAPACITY, 5 * CAPACITY, 4 * CAPACITY, 10000 };
	begin(OVERLOAD_BLACKHOLE);
	flood(wanted, 4, 20000);
	struct ip_addr topmost = vip_number(1);
	ck_assert_uint_eq(n_away(), 1);
	ck_assert_ptr_nonnull(store_lookup_vip_mark(&state.store, OBJECT_VIP_BLACKHOLE, &topmost));
	static const uint64_t rest[] = { 3 * CAPACITY, 0, 4 * CAPACITY, 10000 };
	ck_assert_uint_ge(flood(rest, 4, 60000), LADDER_INTERVAL_MS - 500);
	topmost = vip_number(2);
	ck_assert_uint_eq(n_away(), 2);
	ck_assert_ptr_nonnull(store_lookup_vip_mark(&state.store, OBJECT_VIP_BLACKHOLE, &topmost));
	end();
}
END_TEST

START_TEST(a_vip_comes_back_by_itself_and_later_when_the_flood_goes_on)
{
	static const uint64_t wanted[] = { 5 * CAPACITY, 10000, 10000, 10000 };
	static const uint32_t away_s[] = { 60, 120, 240 };
	begin(OVERLOAD_BLACKHOLE);
	for (uint32_t i = 0; i < 3; i++) {
		flood(wanted, 4, 20000);
		ck_assert_uint_eq(n_away(), 1);
		pass((away_s[i] - 5) * 1000);
		ck_assert_uint_eq(n_away(), 1);
		pass(7000);
		ck_assert_uint_eq(n_away(), 0);
	}
	pass(300000); // it has been back for longer than it was away
	flood(wanted, 4, 20000);
	pass(62000);
	ck_assert_uint_eq(n_away(), 0);
	end();
}
END_TEST

START_TEST(a_new_leader_takes_back_what_the_one_before_took_away)
{
	static const uint64_t wanted[] = { 5 * CAPACITY, 10000, 10000, 10000 };
	begin(OVERLOAD_DIVERT);
	flood(wanted, 4, 20000);
	overload_ladder_init(&ladder);
	pass(62000);
	ck_assert_uint_eq(n_away(), 0);
	end();
}
END_TEST

START_TEST(a_new_leader_knows_for_how_long_a_vip_was_away_before)
{
	static const uint64_t wanted[] = { 5 * CAPACITY, 10000, 10000, 10000 };
	static const uint32_t away_s[] = { 60, 120, 240 };
	begin(OVERLOAD_BLACKHOLE);
	for (uint32_t i = 0; i < 3; i++) {
		flood(wanted, 4, 20000);
		pass((away_s[i] - 5) * 1000);
		ck_assert_uint_eq(n_away(), 1);
		overload_ladder_init(&ladder);
		overload_ladder_recall(&ladder, &state.events);
		pass(7000);
		ck_assert_uint_eq(n_away(), 0);
		overload_ladder_init(&ladder);
		overload_ladder_recall(&ladder, &state.events);
	}
	end();
}
END_TEST

START_TEST(an_operators_mark_stays_and_a_diverted_vip_that_still_comes_is_told)
{
	static const uint64_t wanted[] = { 5 * CAPACITY, 10000, 10000, 10000 };
	begin(OVERLOAD_BLACKHOLE);
	struct ip_addr flooded = vip_number(0);
	struct change put = { .key = object_key_of_addr(OBJECT_VIP_DIVERT, &flooded) };
	ck_assert_int_eq(store_apply(&state.store, &put), 0);
	flood(wanted, 4, 20000);
	ck_assert_uint_eq(n_away(), 1);
	ck_assert_uint_eq(events.n, 1);
	ck_assert_str_eq(events.items[0].what, "vip-still-comes");
	pass(100000);
	ck_assert_uint_eq(n_away(), 1);
	end();
}
END_TEST

START_TEST(a_mux_that_falls_silent_counts_no_more)
{
	static const uint64_t wanted[] = { 5 * CAPACITY, 10000, 10000, 10000 };
	begin(OVERLOAD_BLACKHOLE);
	report("mux1", wanted, 4);
	pass(20000);
	ck_assert_uint_eq(n_away(), 0);
	end();
}
END_TEST

// ---- bursts ----

static uint32_t random_below(uint64_t *seed, uint32_t n)
{
	*seed ^= *seed << 13;
	*seed ^= *seed >> 7;
	*seed ^= *seed << 17;
	return (uint32_t)((*seed >> 20) % n);
}

struct load {
	uint64_t base_pps;
	uint64_t burst_pps;
	uint64_t turns_ms; // when a burst begins or ends
	bool is_bursting;
	uint64_t last[10]; // tenths of a second: muxes report the last second
};

// A tenth of a second of bursts of up to 2 s, with as much time between them.
static uint64_t load_step(struct load *l, uint64_t *seed)
{
	if (now_ms >= l->turns_ms) {
		l->is_bursting = !l->is_bursting;
		l->burst_pps = random_below(seed, 6 * CAPACITY);
		l->turns_ms = now_ms + (l->is_bursting ? 100 + random_below(seed, 1900) : 2000 + random_below(seed, 4000));
	}
	uint64_t sum = 0;
	l->last[now_ms / 100 % 10] = l->base_pps + (l->is_bursting ? l->burst_pps : 0);
	for (uint32_t i = 0; i < 10; i++)
		sum += l->last[i];
	return sum / 10;
}

START_TEST(ten_minutes_of_heavy_bursts_cost_nobody_his_routes_and_a_flood_among_them_does)
{
	const uint64_t first = test_seed();
	for (uint64_t run = first; run < first + 20; run++) {
		struct load loads[4] = { 0 };
		uint64_t seed = run * 0x9e3779b97f4a7c15ull;
		uint64_t wanted[4];
		begin(OVERLOAD_BLACKHOLE);
		for (uint32_t i = 0; i < 4; i++)
			loads[i].base_pps = random_below(&seed, CAPACITY / 4);
		for (; now_ms < 600000 && n_away() == 0; now_ms += 100) {
			for (uint32_t i = 0; i < 4; i++)
				wanted[i] = load_step(&loads[i], &seed);
			if (now_ms % 500 == 0) {
				report("mux1", wanted, 4);
				step();
			}
		}
		ck_assert_msg(n_away() == 0, "run %d: after %d ms", (int)(run - first), (int)now_ms);
		uint64_t began_ms = now_ms;
		for (; now_ms < began_ms + 20000 && n_away() == 0; now_ms += 100) {
			for (uint32_t i = 0; i < 4; i++)
				wanted[i] = i == 3 ? 20 * CAPACITY : load_step(&loads[i], &seed);
			if (now_ms % 500 == 0) {
				report("mux1", wanted, 4);
				step();
			}
		}
		struct ip_addr flooded = vip_number(3);
		ck_assert_ptr_nonnull(store_lookup_vip_mark(&state.store, OBJECT_VIP_BLACKHOLE, &flooded));
		ck_assert_uint_lt(now_ms - began_ms, 4500);
		end();
	}
}
END_TEST

// Is the first VIP withdrawn, as this mux is told?
static bool is_withdrawn_at(const char *mux)
{
	struct distribution d;
	struct distribution_update u;
	bool is_withdrawn = false;
	distribution_init(&d, AUDIENCE_MUX, mux, 0, 0, 0, &state);
	ck_assert_int_eq(distribution_take_update(&d, &state, LEASE_FLOOR_NONE, &u), 0);
	for (uint32_t i = 0; i < u.changes.n; i++)
		is_withdrawn = is_withdrawn || u.changes.items[i].key.kind == OBJECT_VIP_BLACKHOLE;
	distribution_update_fini(&u);
	return is_withdrawn;
}

START_TEST(one_muxs_word_is_good_for_its_own_routes_and_that_of_two_for_all)
{
	const uint64_t wanted[] = { 900000, 1000 };
	const uint64_t others[] = { 1000, 120000 };
	begin(OVERLOAD_BLACKHOLE);
	must_apply(&state, "schema 4 ; mux mux1 10.0.0.31 ; mux mux2 10.0.0.32 ; mux mux3 10.0.0.33");
	for (; now_ms < 30000; now_ms += 500) {
		report("mux1", wanted, 2);
		report("mux2", others, 2); // overloaded, too, but not by that VIP
		step();
	}
	ck_assert(is_withdrawn_at("mux1") && !is_withdrawn_at("mux2") && !is_withdrawn_at("mux3"));
	report("mux1", others, 1);
	for (uint64_t until_ms = now_ms + LADDER_PATIENCE_MS + 3000; now_ms < until_ms; now_ms += 500) {
		if (now_ms + LADDER_PATIENCE_MS + 2000 >= until_ms) // routers have sent the flood on
			report("mux2", wanted, 2);
		step();
	}
	ck_assert(is_withdrawn_at("mux1") && is_withdrawn_at("mux2") && is_withdrawn_at("mux3"));
	end();
}
END_TEST

SUITE_MAIN("overload ladder", one_muxs_word_is_good_for_its_own_routes_and_that_of_two_for_all,
           the_vips_policy_says_what_becomes_of_a_flood, one_vip_is_taken_away_at_a_time_the_topmost_first,
           a_vip_comes_back_by_itself_and_later_when_the_flood_goes_on,
           a_new_leader_takes_back_what_the_one_before_took_away, a_new_leader_knows_for_how_long_a_vip_was_away_before,
           an_operators_mark_stays_and_a_diverted_vip_that_still_comes_is_told, a_mux_that_falls_silent_counts_no_more,
           ten_minutes_of_heavy_bursts_cost_nobody_his_routes_and_a_flood_among_them_does)
