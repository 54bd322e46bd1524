// Which server is active for a VIP that stays at its holder, as a neighbor sees it.
#include "tests/support/suite.h"

#include "tests/support/vip_builder.h"
#include "tests/unit/mux/core/segment/lan.h"

static struct lan *l;

static void set_service(uint32_t mux, uint32_t vip, enum shortfall shortfall, bool awaits_agent)
{
	const struct vip_service service = { .shortfall = shortfall,
		                                 .stays_at_holder = true,
		                                 .awaits_agent = awaits_agent };
	claims_set_service(&l->muxes[mux].segment->claims, vip, service);
	lan_commit(l, mux);
}

static void set_all_services(uint32_t mux, enum shortfall shortfall)
{
	for (uint32_t vip = 0; vip < l->n_vips; vip++)
		set_service(mux, vip, shortfall, false);
}

static void start_mux(uint32_t mux)
{
	lan_start(l, mux);
	for (uint32_t vip = 0; vip < l->n_vips; vip++)
		l->muxes[mux].segment->claims.items[vip].hold = HOLD_NONE; // a real mux knows the service from its first step
	for (uint32_t vip = 0; vip < l->n_vips; vip++)
		claims_set_service(&l->muxes[mux].segment->claims, vip, (struct vip_service){ .stays_at_holder = true });
	lan_commit(l, mux);
}

static void set_documents(uint32_t mux, const char *group, const char *preferred)
{
	char text[IP_ADDR_TEXT_BYTES];
	for (uint32_t i = 0; i < l->n_vips; i++) {
		struct vip_config *vip = test_empty_vip(ip_addr_format(&l->slots.slots[i].vip, text));
		(void)text_copy(vip->sync_group, sizeof vip->sync_group, group);
		(void)text_copy(vip->preferred, sizeof vip->preferred, i == l->n_vips - 1 ? preferred : "");
		struct change put = test_put_vip(vip);
		ck_assert_int_eq(store_apply(&l->muxes[mux].store, &put), 0);
	}
	lan_commit(l, mux);
}

// The neighbor keeps asking, so that every wrong answer shows.
static void run_ms(uint32_t ms)
{
	for (uint32_t i = 0; i < ms; i += 10) {
		(void)lan_ask(l, i / 10 % l->n_vips, false);
		lan_run(l, 10);
	}
}

static uint32_t active_after(uint32_t ms)
{
	run_ms(ms);
	ck_assert(lan_is_settled(l));
	for (uint32_t vip = 1; vip < l->n_vips; vip++)
		ck_assert_int_eq(l->cache[vip], l->cache[0]);
	return (uint32_t)l->cache[0];
}

// The cause of the first VIP's unreported move.
static enum move_cause take_cause(uint32_t mux)
{
	struct ip_addr vip;
	struct role_move move;
	enum move_cause cause = MOVED_NOT;
	while (segment_take_move(l->muxes[mux].segment, &vip, &move))
		if (ip_addr_equal(&vip, &l->slots.slots[0].vip))
			cause = move.cause;
	return cause;
}

static uint32_t create_site(bool is_ip6, bool has_router, uint32_t n_muxes, uint32_t n_vips)
{
	l = lan_create(is_ip6, n_muxes, n_vips, test_seed());
	l->has_router = has_router;
	for (uint32_t m = 0; m < n_muxes; m++) {
		start_mux(m);
		set_documents(m, "db", "");
	}
	return active_after(5000);
}

static void hand_over(uint32_t from, uint32_t to)
{
	struct segment *s = l->muxes[from].segment;
	const struct ip_addr *last = &l->slots.slots[l->n_vips - 1].vip;
	ck_assert(roles_hand_over(&s->roles, last, &l->muxes[to].segment->election.addr, s->roles.contact.stepped));
}

enum absence { CUT, PAUSE, SUSPENSION, REBOOT, DRAIN, FAILURE, RESTART, AGENT_RESTART, ABSENCES };

static void set_absent(uint32_t mux, enum absence how, bool is_absent)
{
	struct lan_mux *m = &l->muxes[mux];
	m->is_cut = how == CUT && is_absent;
	m->is_paused = (how == PAUSE || how == SUSPENSION) && is_absent;
	m->has_stopped_clock = how == SUSPENSION;
	m->n_reboots += how == REBOOT;
	if (how == DRAIN)
		lan_set_level(l, mux, is_absent ? HELLO_OUT : HELLO_SERVING);
	if (how == FAILURE || how == AGENT_RESTART)
		set_service(mux, l->n_vips - 1, is_absent ? SHORTFALL_TOTAL : SHORTFALL_NONE, is_absent && how != FAILURE);
	if (how == REBOOT || how == RESTART)
		m->is_up = false;
	if (!m->is_up && !is_absent)
		start_mux(mux);
}

START_TEST(a_standby_that_returns_never_claims_the_address)
{
	static const uint32_t times_ms[] = { 280, 900, 1380, 20000 };
	for (uint32_t i = 0; i < 4; i++) {
		uint32_t active = create_site(i % 2, i / 2, 2, 2);
		for (uint32_t k = 0; k < 4 * ABSENCES; k++) {
			const uint32_t standby = active;
			active = 1 - standby;
			hand_over(standby, active);
			ck_assert_uint_eq(active_after(100), active);
			ck_assert_int_eq(take_cause(active), MOVED_OPERATOR);
			l->muxes[standby].n_claims = 0;
			set_absent(standby, k / 4, true);
			run_ms(times_ms[k % 4]);
			set_absent(standby, k / 4, false);
			ck_assert_uint_eq(active_after(4000), active);
			ck_assert_msg(l->muxes[standby].n_claims == 0, "site %u, absence %u of %u ms", i, k / 4, times_ms[k % 4]);
			ck_assert(take_cause(0) == MOVED_NOT && take_cause(1) == MOVED_NOT);
		}
		lan_destroy(l);
	}
}

// A mux cannot know that its link has returned before a frame arrives, so some window always remains.
START_TEST(a_standby_takes_the_address_only_if_its_link_returns_in_the_last_3_ms_and_only_for_a_moment)
{
	const uint32_t active = create_site(false, true, 2, 1);
	struct lan_mux *standby = &l->muxes[1 - active];
	for (uint32_t phase_ms = 0; phase_ms < 40; phase_ms += 13) {
		for (uint32_t end_ms = 100; end_ms <= 300; end_ms++) { // since the last hello
			lan_run(l, 4000 - (uint32_t)(l->now.us / 1000 % 40) + phase_ms);
			standby->is_cut = true;
			standby->n_claims = 0;
			lan_run(l, end_ms - phase_ms);
			standby->is_cut = false;
			uint32_t away_ms = 0;
			for (int ms = 0; ms < 200; ms++) {
				lan_run(l, 1);
				away_ms += l->cache[0] != (int)active;
			}
			ck_assert_uint_le(away_ms, CLAIM_PAUSE_US / 1000);
			ck_assert_msg(standby->n_claims == 0 || (end_ms >= 137 && end_ms < 140), "%u to %u ms", phase_ms, end_ms);
		}
	}
	lan_destroy(l);
}

START_TEST(a_former_holder_gets_the_address_back_only_after_a_short_restart)
{
	static const enum move_cause causes[] = { MOVED_LOST,    MOVED_LOST,    MOVED_LOST, MOVED_LOST,
		                                      MOVED_STOPPED, MOVED_BACKEND, MOVED_LOST, MOVED_AGENT };
	for (uint32_t i = 0; i < 4; i++) {
		uint32_t active = create_site(i == 1, i / 2, 2 + i % 2, 3);
		for (uint32_t k = 0; k < 2 * ABSENCES; k++) {
			const enum absence how = k / 2;
			const uint32_t former = active;
			const bool returns = how >= RESTART && k % 2 == 0;
			set_absent(former, how, true);
			run_ms(200);
			const uint32_t successor = (uint32_t)l->cache[0];
			ck_assert_uint_ne(successor, former);
			ck_assert_int_eq(take_cause(successor), causes[how]);
			run_ms(k % 2 == 0 ? 1200 : 16000);
			l->muxes[former].n_claims = 0;
			set_absent(former, how, false);
			active = active_after(4000);
			ck_assert_msg(active == (returns ? former : successor), "site %u, case %u", i, k);
			ck_assert_int_eq(take_cause(former), returns ? MOVED_RESTARTED : MOVED_NOT);
			ck_assert(returns || how == SUSPENSION || l->muxes[former].n_claims == 0);
			ck_assert(segment_is_passive(l->muxes[former].segment, &l->slots.slots[0].vip) != returns);
		}
		lan_destroy(l);
	}
}

START_TEST(the_active_server_stays_when_the_switch_restarts)
{
	uint32_t active = create_site(false, true, 2, 2);
	for (uint32_t i = 0; i < 4; i++) {
		l->muxes[0].is_cut = l->muxes[1].is_cut = true;
		run_ms(30000);
		l->muxes[1 - active].n_claims = 0;
		l->muxes[i / 2].is_cut = false;
		run_ms(1200);
		l->muxes[1 - i / 2].is_cut = false;
		ck_assert_uint_eq(active_after(4000), active);
		ck_assert_uint_eq(l->muxes[1 - active].n_claims, 0);
		hand_over(active, 1 - active);
		active = active_after(100);
	}
	lan_destroy(l);
}

START_TEST(of_two_connected_servers_the_senior_stays)
{
	uint32_t active = create_site(false, true, 2, 1);
	for (uint32_t i = 0; i < 2; i++) {
		l->loss_percent[0][1] = l->loss_percent[1][0] = 100;
		run_ms(20000);
		l->loss_percent[0][1] = l->loss_percent[1][0] = 0;
		ck_assert_uint_eq(active_after(1000), active);
		ck_assert_int_eq(take_cause(1 - active), MOVED_REUNITED);
		hand_over(active, 1 - active);
		active = active_after(100);
	}
	lan_destroy(l);
}

START_TEST(the_preferred_server_takes_over_once_it_has_been_steady)
{
	const uint32_t other = create_site(false, true, 2, 2);
	const uint32_t preferred = 1 - other;
	for (uint32_t m = 0; m < 2; m++)
		set_documents(m, "db", preferred == 0 ? "a" : "b");
	for (enum absence how = CUT; how <= FAILURE; how++) {
		ck_assert_uint_eq(active_after(6000), preferred);
		ck_assert_int_eq(take_cause(preferred), MOVED_PREFERRED);
		for (int flap = 0; flap < 2; flap++) {
			set_absent(preferred, how, true);
			run_ms(2000);
			set_absent(preferred, how, false);
			ck_assert_msg(active_after(ROLES_PREFER_US / 1000 - 500) == other, "absence %u", how);
		}
	}
	lan_destroy(l);
}

START_TEST(a_move_to_a_server_that_cannot_serve_lapses)
{
	const uint32_t active = create_site(false, true, 2, 1);
	set_absent(1 - active, FAILURE, true);
	hand_over(active, 1 - active);
	ck_assert_uint_eq(active_after(SUCCESSION_NOMINATION_US / 1000 + 100), active);
	set_absent(1 - active, FAILURE, false);
	ck_assert_uint_eq(active_after(3000), active);
	lan_destroy(l);
}

START_TEST(a_standby_that_cannot_serve_leaves_the_address_to_a_silent_holder)
{
	static const uint32_t times_ms[] = { 200, 2000, 6000, 14000 };
	for (uint32_t i = 0; i < 4; i++) {
		const uint32_t active = create_site(i % 2, i / 2, 2, 2);
		set_all_services(1 - active, SHORTFALL_TOTAL);
		for (uint32_t k = 0; k < 4 * (SUSPENSION + 1); k++) {
			l->muxes[1 - active].n_claims = 0;
			set_absent(active, k / 4, true);
			run_ms(times_ms[k % 4]);
			set_absent(active, k / 4, false);
			ck_assert_uint_eq(active_after(4000), active);
			ck_assert_msg(l->muxes[1 - active].n_claims == 0, "site %u, case %u", i, k);
		}
		lan_destroy(l);
	}
}

START_TEST(a_standby_that_cannot_serve_takes_over_when_waiting_is_of_no_use)
{
	enum { TIME_IS_UP, IT_CAN_SERVE, HOLDER_HAD_FAILED, HOLDER_SAID_GOODBYE, ONLY_MUX_IS_GONE, REASONS };
	for (int reason = 0; reason < REASONS; reason++) {
		const uint32_t active = create_site(false, true, 2, 2);
		set_all_services(1 - active, SHORTFALL_TOTAL);
		if (reason == HOLDER_HAD_FAILED)
			set_all_services(active, SHORTFALL_TOTAL);
		if (reason == HOLDER_SAID_GOODBYE)
			lan_set_level(l, active, HELLO_OUT);
		run_ms(50);
		l->muxes[active].is_up = false;
		for (uint32_t vip = 0; reason == ONLY_MUX_IS_GONE && vip < l->n_vips; vip++)
			l->muxes[1 - active].segment->claims.items[vip].service.may_tunnel = true;
		if (reason == ONLY_MUX_IS_GONE)
			run_ms(2000);
		run_ms(reason == TIME_IS_UP ? SUCCESSION_COVER_US / 1000 + 50 : 150);
		if (reason == IT_CAN_SERVE)
			set_all_services(1 - active, SHORTFALL_NONE);
		ck_assert_uint_eq(active_after(50), 1 - active);
		lan_destroy(l);
	}
}

START_TEST(a_restarted_standby_has_time_to_learn_its_own_faults)
{
	const uint32_t active = create_site(false, true, 2, 2);
	set_absent(1 - active, RESTART, true);
	set_absent(active, FAILURE, true);
	run_ms(1000);
	set_absent(1 - active, RESTART, false);
	ck_assert_uint_eq(active_after(2000), active);
	ck_assert_uint_ne(active_after(2000), active);
	lan_destroy(l);
}

START_TEST(restarts_keep_the_active_server_while_bids_go_and_return)
{
	for (uint32_t i = 0; i < 4; i++) {
		const uint32_t active = i % 2;
		if (create_site(true, true, 2, 1) != active)
			hand_over(1 - active, active);
		run_ms(100);
		for (uint32_t k = 0; k < 4; k++) {
			const uint32_t mux = (k + i / 2) % 2;
			set_absent(mux, RESTART, true);
			run_ms(3000);
			l->muxes[mux].lacks_bids = k < 2;
			set_absent(mux, RESTART, false);
			ck_assert_msg(active_after(5000) == active, "site %u, step %u", i, k);
		}
		lan_destroy(l);
	}
}

static uint32_t count_held(uint32_t mux)
{
	return claims_count_held(&l->muxes[mux].segment->claims);
}

START_TEST(a_group_of_the_most_vips_moves_together_and_a_returning_standby_claims_none)
{
	uint32_t active = create_site(true, true, 2, VIP_ROLES_MAX);
	for (enum absence how = CUT; how < ABSENCES; how++) {
		const uint32_t standby = active;
		active = 1 - standby;
		hand_over(standby, active);
		lan_run(l, 100);
		ck_assert(count_held(active) == VIP_ROLES_MAX && count_held(standby) == 0);
		ck_assert_uint_eq(active_after(3000), active);
		l->muxes[standby].n_claims = 0;
		set_absent(standby, how, true);
		run_ms(1380);
		set_absent(standby, how, false);
		ck_assert_uint_eq(active_after(4000), active);
		ck_assert_msg(l->muxes[standby].n_claims == 0, "absence %u", how);
	}
	const uint64_t n_hellos = l->muxes[active].segment->counters.hellos_sent;
	lan_run(l, 64 * ELECTION_HELLO_US / 1000);
	ck_assert_uint_le(l->muxes[active].segment->counters.hellos_sent - n_hellos, 2 * 64);
	l->muxes[active].is_up = false;
	lan_run(l, ELECTION_DEAD_US / 1000 + 1);
	ck_assert_uint_eq(count_held(1 - active), VIP_ROLES_MAX);
	lan_destroy(l);
}

START_TEST(a_holder_that_was_cut_off_stays_silent_until_it_has_all_pages)
{
	const uint32_t former = create_site(false, true, 2, 2 * BIDS_PER_PAGE);
	set_absent(former, CUT, true);
	run_ms(3000);
	l->muxes[former].n_claims = 0;
	set_absent(former, CUT, false);
	ck_assert_uint_ne(active_after(4000), former);
	ck_assert_uint_eq(l->muxes[former].n_claims, 0);
	lan_destroy(l);
}

START_TEST(lost_pages_of_bids_and_vips_that_come_and_go_move_no_other_vip)
{
	uint32_t active = create_site(false, true, 2, 3 * BIDS_PER_PAGE + 1);
	for (uint32_t round = 0; round < 20; round++) {
		l->loss_percent[0][1] = l->loss_percent[1][0] = 3;
		hand_over(active, 1 - active);
		active = 1 - active;
		lan_run(l, 1000);
		for (uint32_t i = 0; i < 4; i++) {
			lan_set_vip(l, (i + round) % 2, 1, i >= 2);
			set_service((i + round) % 2, 1, SHORTFALL_NONE, false);
			for (uint32_t ms = 0; ms < 300; ms++) {
				lan_run(l, 1);
				const bool hears_peer = election_count_alive(&l->muxes[1 - active].segment->election) == 1;
				if (!hears_peer) // three hellos were lost
					lan_run(l, 1000);
				ck_assert(count_held(1 - active) <= 1 && count_held(active) >= l->n_vips - 1);
			}
		}
		memset(l->loss_percent, 0, sizeof l->loss_percent);
		ck_assert_uint_eq(active_after(4000), active);
	}
	lan_destroy(l);
}

START_TEST(a_vip_beyond_the_limit_has_one_holder_and_gets_a_role_when_there_is_room)
{
	l = lan_create(true, 2, VIP_ROLES_MAX + 1, 1);
	start_mux(0);
	start_mux(1);
	run_ms(3000);
	const struct roles *roles = &l->muxes[0].segment->roles;
	const struct ip_addr *highest = &l->slots.slots[VIP_ROLES_MAX].vip;
	ck_assert(lan_is_settled(l) && roles->n_beyond == 1 && roles_lookup(roles, highest) == NULL);
	lan_set_vip(l, 0, 0, false);
	ck_assert(roles->n_beyond == 0 && roles_lookup(roles, highest) != NULL);
	lan_set_vip(l, 0, 0, true);
	set_service(0, 0, SHORTFALL_NONE, false);
	run_ms(3000);
	ck_assert(lan_is_settled(l) && roles->n_beyond == 1 && roles_lookup(roles, highest) == NULL);
	lan_destroy(l);
}

static void create_first_vip(void)
{
	lan_create_vip(l, 0);
	for (uint32_t m = 0; m < l->n_muxes; m++)
		set_service(m, 0, SHORTFALL_NONE, false);
}

START_TEST(a_new_address_follows_its_service_even_if_it_is_the_lowest)
{
	uint32_t active = create_site(false, true, 2, 2);
	for (int i = 0; i < 2; i++) {
		create_first_vip();
		ck_assert_uint_eq(active_after(5000), active);
		hand_over(active, 1 - active);
		active = active_after(100);
	}
	lan_destroy(l);
}

START_TEST(a_move_of_a_new_vip_lasts)
{
	(void)create_site(false, true, 2, 1);
	create_first_vip();
	const uint32_t first = active_after(200);
	hand_over(first, 1 - first);
	ck_assert_uint_ne(active_after(2000), first);
	ck_assert_int_eq(take_cause(1 - first), MOVED_OPERATOR);
	lan_destroy(l);
}

START_TEST(after_any_faults_and_disagreements_each_address_has_one_lasting_holder)
{
	unsigned seed = test_seed();
	(void)create_site(seed % 2, seed / 2 % 2, 3, 3);
	for (int round = 0; round < 60; round++) {
		enum absence how[3];
		for (uint32_t m = 0; m < 3; m++) {
			set_documents(m, rand_r(&seed) % 4 == 0 ? "" : "db", (const char *[]){ "", "a", "b" }[rand_r(&seed) % 3]);
			how[m] = (enum absence)(rand_r(&seed) % (ABSENCES + 1));
			set_absent(m, how[m], true);
			l->loss_percent[m][rand_r(&seed) % 3] = (uint8_t)(rand_r(&seed) % 101);
			run_ms((uint32_t)rand_r(&seed) % 2000);
		}
		for (uint32_t m = 0; m < 3; m++) {
			set_absent(m, how[m], false);
			run_ms((uint32_t)rand_r(&seed) % 2000);
		}
		memset(l->loss_percent, 0, sizeof l->loss_percent);
		lan_run(l, 17000);
		const uint32_t holders = lan_holders(l, 2);
		for (int i = 0; i < 200; i++) {
			lan_run(l, 10);
			ck_assert_msg(lan_is_settled(l) && lan_holders(l, 2) == holders, "round %d", round);
		}
	}
	lan_destroy(l);
}

SUITE_MAIN("roles", a_new_address_follows_its_service_even_if_it_is_the_lowest, a_move_of_a_new_vip_lasts,
           a_standby_that_returns_never_claims_the_address,
           a_standby_takes_the_address_only_if_its_link_returns_in_the_last_3_ms_and_only_for_a_moment,
           a_former_holder_gets_the_address_back_only_after_a_short_restart,
           the_active_server_stays_when_the_switch_restarts, of_two_connected_servers_the_senior_stays,
           the_preferred_server_takes_over_once_it_has_been_steady, a_move_to_a_server_that_cannot_serve_lapses,
           a_standby_that_cannot_serve_leaves_the_address_to_a_silent_holder,
           a_standby_that_cannot_serve_takes_over_when_waiting_is_of_no_use,
           a_restarted_standby_has_time_to_learn_its_own_faults,
           restarts_keep_the_active_server_while_bids_go_and_return,
           a_group_of_the_most_vips_moves_together_and_a_returning_standby_claims_none,
           a_holder_that_was_cut_off_stays_silent_until_it_has_all_pages,
           lost_pages_of_bids_and_vips_that_come_and_go_move_no_other_vip,
           a_vip_beyond_the_limit_has_one_holder_and_gets_a_role_when_there_is_room,
           after_any_faults_and_disagreements_each_address_has_one_lasting_holder)
