// Which routes a host announces, and with which rank.
#include "tests/support/suite.h"

#include "common/base/memory.h"
#include "hostagent/core/host_routes.h"
#include "hostagent/core/saved_ranks.h"
#include "tests/support/seed.h"

enum { NO_ROUTE = -1 };

static struct route_prefixes prefixes;
static struct host_routes host;

static struct ip_prefix prefix(const char *text)
{
	struct ip_prefix p;
	ck_assert_int_eq(ip_prefix_parse(text, &p, NULL), 0);
	return p;
}

static void start_agent(uint32_t restart_s)
{
	host_routes_fini(&host);
	prefixes = (struct route_prefixes){ 2, { prefix("10.1.1.0/24"), prefix("fd00:1::/64") } };
	host = (struct host_routes){ .prefixes = &prefixes, .restart_s = restart_s };
}

// The host has only this address, or none.
static void update(const char *address, bool is_taken_over, uint64_t now_ms)
{
	struct host_address *list = memory_array(1 + host.n, sizeof *list);
	if (address != NULL)
		*list = (struct host_address){ .dst = prefix(address), .is_forwarded = true, .is_taken_over = is_taken_over };
	host_routes_update(&host, list, address != NULL, mono_from_us(now_ms * 1000));
}

static int rank(bool is_confirmed)
{
	struct vip_route routes[3];
	const uint32_t n = host_routes_list(&host, is_confirmed, routes);
	for (uint32_t i = 0; i < n; i++)
		if (routes[i].dst.bits == 32 || routes[i].dst.bits == 128)
			return routes[i].protocol - BIRD_PROTOCOL_RANKED;
	ck_assert_uint_eq(n, 2);
	return NO_ROUTE;
}

START_TEST(a_host_announces_its_prefixes_and_the_open_addresses_outside_them)
{
	static const char *const addresses[] = { NULL, "10.1.1.5/32", "fd00:1::5/128", "10.1.2.5/32", "fd00:2::5/128" };
	start_agent(30);
	for (int i = 0; i < 5; i++) {
		update(addresses[i], false, 0);
		ck_assert_int_eq(rank(true), i < 3 ? NO_ROUTE : RANK_NEW);
		ck_assert(i == 0 || host_routes_is_displaced(&host, &host.addresses->dst.addr) == (i >= 3));
	}
	host.addresses->is_forwarded = false;
	ck_assert_int_eq(rank(true), NO_ROUTE);
	prefixes.n = 1;
	ck_assert(!host_routes_is_displaced(&host, &host.addresses->dst.addr));
}
END_TEST

START_TEST(an_address_that_returns_has_its_own_route_until_stale_ones_are_gone)
{
	start_agent(30);
	update(NULL, false, 0);
	update("10.1.1.5/32", true, 1000);
	update("10.1.1.5/32", false, 30999);
	ck_assert_int_eq(rank(true), RANK_RETURNED);
	update("10.1.1.5/32", false, 31000);
	ck_assert_int_eq(rank(true), NO_ROUTE);
}
END_TEST

START_TEST(the_route_of_a_vm_outlasts_its_live_move_and_ranks_last)
{
	start_agent(30);
	update("10.1.2.5/32", false, 0);
	host.addresses->is_moving = true;
	update(NULL, false, 1000);
	update(NULL, false, 999 + ROUTE_LINGER_US / 1000);
	ck_assert_int_eq(rank(true), RANK_UNCONFIRMED);
	update(NULL, false, 1000 + ROUTE_LINGER_US / 1000);
	ck_assert_int_eq(rank(true), NO_ROUTE);

	update("10.1.2.5/32", false, 10000);
	host.addresses->is_moving = true;
	update(NULL, false, 10100);
	update("10.1.2.5/32", false, 10200); // it resumes here
	ck_assert_int_eq(rank(true), RANK_NEW);
	update(NULL, false, 10300); // it stops
	ck_assert_int_eq(rank(true), NO_ROUTE);
}
END_TEST

START_TEST(saved_state_ranks_last)
{
	start_agent(30);
	update("10.1.2.5/32", true, 0);
	ck_assert_int_eq(rank(true), RANK_SETTLED);
	ck_assert_int_eq(rank(false), RANK_SETTLED + 1);
}
END_TEST

// The agent dies at `died_ms`, and its successor starts at `now_ms` in the boot `boot`.
static void restart_agent(uint64_t died_ms, uint64_t boot, uint64_t now_ms)
{
	char *text = saved_ranks_format(&host, 1, mono_from_us(died_ms * 1000));
	start_agent(30);
	if (text != NULL)
		saved_ranks_restore(&host, text, boot, mono_from_us(now_ms * 1000));
	memory_free(text);
}

START_TEST(a_restart_makes_no_rank_jump)
{
	for (uint64_t died_ms = 1000; died_ms < 50000; died_ms += 1000) {
		start_agent(30);
		update(NULL, false, 0);
		for (uint64_t ms = 0; ms <= died_ms; ms += 1000)
			update("fd00:2::5/128", true, ms);
		const int before = rank(true);
		restart_agent(died_ms, 1, died_ms + 500);
		for (uint64_t ms = 500; ms < 500 + SAVED_RANKS_HOLD_US / 1000; ms += 1000) {
			update("fd00:2::5/128", false, died_ms + ms);
			ck_assert_int_eq(rank(true), before);
			ck_assert_int_le(rank(false), before + 1);
		}
		for (uint64_t ms = 60000; ms < 80000; ms += 1000)
			update("fd00:2::5/128", false, ms);
		ck_assert_int_eq(rank(true), RANK_SETTLED);
	}
}
END_TEST

START_TEST(saved_ranks_apply_only_to_their_routes_while_routers_keep_them)
{
	static const struct {
		const char *address;
		uint64_t boot, now_ms;
		int rank;
	} rows[] = { { "10.1.2.5/32", 1, 60000, RANK_NEW },
		         { "10.1.2.6/32", 1, 1000, RANK_SETTLED },
		         { "10.1.2.5/32", 2, 1000, RANK_SETTLED },
		         { "10.1.2.5/32", 1, 66000, RANK_SETTLED } };
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		start_agent(30);
		update(NULL, false, 0);
		update("10.1.2.5/32", false, 0);
		restart_agent(0, rows[i].boot, rows[i].now_ms);
		update(rows[i].address, false, rows[i].now_ms);
		ck_assert_int_eq(rank(true), rows[i].rank);
	}
}
END_TEST

START_TEST(the_most_ranks_are_saved_and_further_ones_are_left_out)
{
	start_agent(30);
	update(NULL, false, 0);
	struct host_address *list = memory_array(SAVED_RANKS_MAX + 1, sizeof *list);
	for (uint32_t i = 0; i <= SAVED_RANKS_MAX; i++) {
		list[i].dst = prefix("fd00:ffff:ffff:ffff:ffff:ffff:ffff:ffff/128");
		list[i].dst.addr.bytes[13] = (uint8_t)(i >> 8);
		list[i].dst.addr.bytes[15] = (uint8_t)i;
	}
	const uint64_t late_ms = UINT64_MAX / 2000;
	host_routes_update(&host, list, SAVED_RANKS_MAX + 1, mono_from_us(late_ms * 1000));
	restart_agent(late_ms, 1, late_ms);
	ck_assert_uint_eq(host.n, SAVED_RANKS_MAX);
}
END_TEST

START_TEST(without_graceful_restart_routes_have_no_rank)
{
	start_agent(0);
	update("10.1.2.5/32", true, 0);
	ck_assert_int_eq(rank(false) + BIRD_PROTOCOL_RANKED, ROUTES_PROTOCOL_SERVING);
	update("10.1.1.5/32", true, 0);
	ck_assert_int_eq(rank(true), NO_ROUTE);
}
END_TEST

START_TEST(at_any_pace_a_rank_outlasts_stale_routes_and_then_rises_in_single_steps)
{
	unsigned seed = test_seed();
	for (uint32_t restart_s = 1; restart_s < 60; restart_s++) {
		int before = RANK_TAKEN_OVER;
		uint64_t earliest_ms = restart_s * UINT64_C(1000);
		start_agent(restart_s);
		update(NULL, false, 0);
		for (uint64_t ms = 0; ms < 150000; ms += (uint64_t)rand_r(&seed) % 6000) {
			update("10.1.2.5/32", true, ms);
			if (rank(true) == before)
				continue;
			ck_assert_int_eq(rank(true), ++before);
			ck_assert_uint_ge(ms, earliest_ms);
			earliest_ms = ms + RANK_STEP_US / 1000;
		}
		ck_assert_int_eq(before, RANK_SETTLED);
	}
}
END_TEST

SUITE_MAIN("host routes", a_host_announces_its_prefixes_and_the_open_addresses_outside_them,
           an_address_that_returns_has_its_own_route_until_stale_ones_are_gone,
           the_route_of_a_vm_outlasts_its_live_move_and_ranks_last, saved_state_ranks_last,
           a_restart_makes_no_rank_jump, saved_ranks_apply_only_to_their_routes_while_routers_keep_them,
           the_most_ranks_are_saved_and_further_ones_are_left_out, without_graceful_restart_routes_have_no_rank,
           at_any_pace_a_rank_outlasts_stale_routes_and_then_rises_in_single_steps)
