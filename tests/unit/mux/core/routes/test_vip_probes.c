// The verdicts on VIPs, in a network that the test plays. A round is a second.
#include "tests/support/suite.h"

#include "mux/core/routes/vip_probes.h"
#include "tests/support/vip_builder.h"

enum { NEW_S = 8, LATER_S = 10 }; // until a verdict

static struct vip_probes probes;
static struct {
	struct mono_time now;
	bool is_out_of_service;
	bool loses[VIP_SLOTS_MAX]; // pings to this slot
	bool sends_errors; // about those
	uint32_t n_pings[VIP_SLOTS_MAX];
	uint64_t n_packets[VIP_SLOTS_MAX];
} net;

static uint64_t count_packets(uint32_t slot, const void *user)
{
	return net.n_packets[slot];
}

// Addresses fall while slots rise.
static struct ip_addr vip_of(uint32_t slot)
{
	return ip_addr_from_v4(be32_from(0xc613ffff - slot));
}

static void announce(uint32_t slot, bool is_announced)
{
	const struct ip_addr vip = vip_of(slot);
	vip_probes_set(&probes, slot, &vip, is_announced);
}

static void set_up(uint32_t n_vips)
{
	memset(&probes, 0, sizeof probes);
	memset(&net, 0, sizeof net);
	net.now = mono_from_us(5000000);
	probes.config = (struct vip_probes_config){
		.subnets = { { { test_addr("10.0.0.31"), 24 }, true }, { { test_addr("2001:db8:f::31"), 64 }, true } },
		.count_packets = count_packets,
	};
	for (uint32_t slot = 0; slot < n_vips; slot++)
		announce(slot, true);
}

// Returns the number of undelivered VIPs.
static uint32_t run_for(uint32_t n_seconds)
{
	struct path_note pings[VIP_PROBES_PER_STEP];
	for (uint32_t step = 0; step < n_seconds * VIP_PROBES_ROUND_STEPS; step++) {
		net.now.us += 100000;
		const uint32_t n = vip_probes_step(&probes, !net.is_out_of_service, net.now, pings);
		for (uint32_t i = 0; i < n; i++) {
			const uint32_t slot = pings[i].cookie & ~PATH_COOKIE_OF_VIP;
			net.n_pings[slot]++;
			pings[i].is_unroutable = net.loses[slot];
			if (!net.loses[slot] || net.sends_errors)
				vip_probes_on_reply(&probes, &pings[i]);
		}
	}
	return vip_probes_list(&probes, NULL, 0);
}

START_TEST(the_only_vip_is_undelivered_until_its_ping_returns)
{
	set_up(1);
	net.sends_errors = true;
	net.loses[0] = true;
	ck_assert_uint_eq(run_for(VIP_PROBES_DECISIVE), 0);
	ck_assert_uint_eq(run_for(NEW_S - VIP_PROBES_DECISIVE), 1);
	net.loses[0] = false;
	ck_assert_uint_eq(run_for(VIP_PROBES_INTERVAL), 0);
}
END_TEST

START_TEST(earlier_clients_do_not_hide_a_route_that_is_refused_later)
{
	set_up(2);
	ck_assert_uint_eq(run_for(5), 0);
	net.n_packets[0] = 100;
	net.loses[0] = true;
	ck_assert_uint_eq(run_for(LATER_S), 1);
	ck_assert(vip_probes_is_undelivered(&probes, 0));
	net.n_packets[0]++;
	ck_assert_uint_eq(run_for(0), 0);
}
END_TEST

START_TEST(a_network_that_passes_no_ping_raises_no_alarm)
{
	set_up(3);
	ck_assert_uint_eq(run_for(5), 0);
	memset(net.loses, true, sizeof net.loses);
	announce(3, true);
	for (uint32_t second = 0; second < 100; second++) {
		net.sends_errors = second < 3; // until the new VIP has its route
		ck_assert_uint_eq(run_for(1), 0);
	}
}
END_TEST

START_TEST(a_filter_for_the_pings_of_one_idle_vip_raises_no_alarm)
{
	set_up(2);
	net.loses[0] = true;
	ck_assert_uint_eq(run_for(100), 0);
	probes.config.are_pings_allowed = true;
	ck_assert_uint_eq(run_for(0), 1);
}
END_TEST

START_TEST(clients_of_one_vip_reveal_a_filter_for_its_family_only)
{
	const struct ip_addr vip6 = test_addr("2001:db8:100::1");
	set_up(2);
	vip_probes_set(&probes, 2, &vip6, true);
	net.sends_errors = true;
	memset(net.loses, true, 3);
	net.n_packets[0] = 1;
	ck_assert_uint_eq(run_for(100), 1);
	ck_assert(vip_probes_is_undelivered(&probes, 2));
	net.loses[0] = false;
	ck_assert_uint_eq(run_for(30), 2);
}
END_TEST

START_TEST(a_filter_for_private_vips_hides_no_public_one)
{
	set_up(3);
	vip_probes_set_private(&probes, 0, true);
	vip_probes_set_private(&probes, 1, true);
	net.sends_errors = true;
	memset(net.loses, true, 3);
	ck_assert_uint_eq(run_for(2), 0);
	ck_assert(vip_probes_is_testing(&probes, 0));
	ck_assert_uint_eq(run_for(NEW_S), 3);
	ck_assert(!vip_probes_is_testing(&probes, 0));
	net.n_packets[0] = 1;
	ck_assert_uint_eq(run_for(30), 1);
	ck_assert(vip_probes_is_undelivered(&probes, 2));
}
END_TEST

START_TEST(only_announced_vips_beyond_the_subnet_of_a_mux_in_service_count)
{
	const struct ip_addr neighbor = test_addr("10.0.0.80");
	set_up(3);
	vip_probes_set(&probes, 3, &neighbor, true);
	net.sends_errors = true;
	memset(net.loses, true, 4);
	ck_assert_uint_eq(run_for(NEW_S), 3);
	announce(0, false);
	vip_probes_set(&probes, 1, NULL, false);
	ck_assert(!vip_probes_is_undelivered(&probes, 0) && !vip_probes_is_undelivered(&probes, 1));
	ck_assert_uint_eq(run_for(20), 1);
	net.is_out_of_service = true;
	ck_assert_uint_eq(run_for(20), 0);
}
END_TEST

START_TEST(an_old_reply_or_one_from_the_slots_former_vip_proves_nothing)
{
	set_up(1);
	net.sends_errors = true;
	net.loses[0] = true;
	ck_assert_uint_eq(run_for(NEW_S), 1);
	struct path_note reply = { .addr = pin_addr_from_ip6(vip_of(0).bytes), .cookie = PATH_COOKIE_OF_VIP };
	vip_probes_on_reply(&probes, &reply);
	reply.stamp_us = probes.round_began.us;
	reply.addr = pin_addr_from_ip6(vip_of(1).bytes);
	vip_probes_on_reply(&probes, &reply);
	ck_assert_uint_eq(run_for(0), 1);
}
END_TEST

START_TEST(at_the_limit_of_vips_the_rate_is_bounded_and_a_new_one_goes_first)
{
	enum { SWEEP_S = VIP_SLOTS_MAX / VIP_PROBES_PER_ROUND + 1, LAST = VIP_SLOTS_MAX - 1 };
	struct ip_addr lowest[ANNOUNCE_UNDELIVERED_MAX];
	set_up(LAST);
	probes.config.are_pings_allowed = true;
	ck_assert_uint_eq(run_for(SWEEP_S), 0);
	ck_assert_uint_le(probes.n_sent, SWEEP_S * VIP_PROBES_PER_ROUND);
	for (uint32_t slot = 0; slot < LAST; slot++)
		ck_assert_uint_ge(net.n_pings[slot], 1);
	net.loses[LAST] = true;
	announce(LAST, true);
	ck_assert_uint_eq(run_for(NEW_S), 1);
	memset(net.loses, true, 100);
	ck_assert_uint_eq(run_for(SWEEP_S + LATER_S), 101);
	ck_assert_uint_eq(vip_probes_list(&probes, lowest, ANNOUNCE_UNDELIVERED_MAX), 101);
	for (uint32_t i = 0; i < ANNOUNCE_UNDELIVERED_MAX; i++) {
		const struct ip_addr want = vip_of(i == 0 ? LAST : 100 - i);
		ck_assert(ip_addr_equal(&lowest[i], &want));
	}
}
END_TEST

START_TEST(whatever_the_routers_change_the_verdicts_follow)
{
	enum { N = 30 };
	unsigned seed = test_seed();
	uint32_t age_s[N] = { 0 };
	set_up(N + 1); // one always works
	probes.config.are_pings_allowed = true;
	for (uint32_t second = 0; second < 5000; second++) {
		const uint32_t changed = (uint32_t)rand_r(&seed) % N;
		net.loses[changed] = !net.loses[changed];
		age_s[changed] = 0;
		(void)run_for(1);
		for (uint32_t slot = 0; slot < N; slot++) {
			const bool is_reported = vip_probes_is_undelivered(&probes, slot);
			age_s[slot]++;
			// The control ping may go to a VIP that is refused just then.
			if (age_s[slot] >= (net.loses[slot] ? 2 * LATER_S : VIP_PROBES_INTERVAL))
				ck_assert(is_reported == net.loses[slot]);
		}
	}
}
END_TEST

SUITE_MAIN("VIP probes", the_only_vip_is_undelivered_until_its_ping_returns,
           earlier_clients_do_not_hide_a_route_that_is_refused_later, a_network_that_passes_no_ping_raises_no_alarm,
           a_filter_for_the_pings_of_one_idle_vip_raises_no_alarm,
           clients_of_one_vip_reveal_a_filter_for_its_family_only, a_filter_for_private_vips_hides_no_public_one,
           only_announced_vips_beyond_the_subnet_of_a_mux_in_service_count,
           an_old_reply_or_one_from_the_slots_former_vip_proves_nothing,
           at_the_limit_of_vips_the_rate_is_bounded_and_a_new_one_goes_first,
           whatever_the_routers_change_the_verdicts_follow)
