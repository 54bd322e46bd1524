// Which routes a host announces, and with which rank.
#include "tests/support/suite.h"

#include "common/base/memory.h"
#include "hostagent/core/host_routes.h"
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
           without_graceful_restart_routes_have_no_rank,
           at_any_pace_a_rank_outlasts_stale_routes_and_then_rises_in_single_steps)
