// The steps of a move in the replicated state: who may take them, what they leave, and whom the managers tell.
#include "common/model/stored_causes.h"
#include "manager/core/distribution/distribution.h"
#include "manager/core/health/host_watch.h"
#include "manager/core/state/rules.h"
#include "tests/unit/manager/authors.h"

#define DIP "10.1.1.11"
#define OPERATOR "operator/alice"
#define HOST1 "agent/host1"
#define HOST2 "agent/host2"

static const struct dip_info *dip(void)
{
	const struct ip_addr addr = addr_of(DIP);
	return store_lookup_dip(&state.store, &addr);
}

static struct change step_of(const char *host, enum move_step what, uint64_t number)
{
	struct change c = { .dip = { .dip = addr_of(DIP),
		                         .vm = "vm1",
		                         .interface = "next",
		                         .move = { .number = number, .step = (uint8_t)what } } };
	c.key = object_key_of_addr(OBJECT_DIP, &c.dip.dip);
	(void)text_copy(c.dip.host, sizeof c.dip.host, host);
	return c;
}

static int step(const char *author, const char *host, enum move_step what, uint64_t number)
{
	return put(author, step_of(host, what, number));
}

// "host other(interface) first", with a ? while it is expected.
static const char *placement(void)
{
	static char text[5 * NAME_BYTES];
	const struct dip_move *m = dip() != NULL ? &dip()->move : NULL;
	if (m == NULL)
		return "detached";
	(void)text_format(text, sizeof text, "%s %s(%s)%s %s", dip()->host, m->other_host, m->other_interface,
	                  m->is_incoming ? "?" : "", m->first_host);
	return text;
}

static void set_up(void)
{
	ck_assert_int_eq(cluster_state_init(&state), 0);
	ALLOWED(say("", "schema 4 ; cluster 7 ; host host1 10.0.0.21 ; host host2 10.0.0.22 ; host host3 10.0.0.23 ; "
	                "dip " DIP " host1 vm1 if1 02:00:00:00:00:01 ; dip 10.1.2.11 host2 vm2 if1 02:00:00:00:00:02 ; "
	                "vip 203.0.113.10 shop web tcp 80 probe=8080 " DIP ":8080 10.1.2.11:8080 , snat " DIP));
}

static uint32_t count_leases(const char *host)
{
	struct distribution d;
	struct distribution_update u;
	distribution_init(&d, AUDIENCE_AGENT, host, 0, 0, 0, &state);
	ck_assert_int_eq(distribution_take_update(&d, &state, LEASE_FLOOR_NONE, &u), 0);
	const uint32_t n = u.leases.n;
	distribution_update_fini(&u);
	return n;
}

START_TEST(a_dip_moves_with_its_leases_and_its_health_and_a_late_detach_does_nothing)
{
	set_up();
	struct change drain = { .key = step_of("", MOVE_NONE, 0).key, .mark.cause = MOVE_EVACUATION };
	drain.key.kind = OBJECT_DRAIN;
	ALLOWED(put(OPERATOR, drain));
	ALLOWED(say("", "unhealthy " DIP " 203.0.113.10 tcp 80 cause=refused ; unhealthy " DIP " cause=missing"));
	const uint64_t lease_version = state.snat.version;
	ck_assert(count_leases("host1") > 0 && count_leases("host2") == 0);
	ALLOWED(step(OPERATOR, "host2", MOVE_PREPARE, 0));
	ck_assert_str_eq(placement(), "host1 host2(next)? ");
	ck_assert(count_leases("host2") == count_leases("host1") && state.store.drains.n == 1);
	const uint64_t number = dip()->move.number;
	ALLOWED(step(HOST2, "host2", MOVE_SWITCH, number + 1));
	replace_by_snapshot(&state);
	ck_assert_str_eq(placement(), "host2 host1(if1) host1");
	ck_assert(state.store.unhealthy.n == 1 && state.store.drains.n == 0 && state.snat.version == lease_version);
	ALLOWED(say(HOST1, "-dip " DIP));
	ALLOWED(say(HOST1, "-dip " DIP));
	ck_assert_str_eq(placement(), "host2 host1() host1");
	REFUSED(step(HOST1, "host1", MOVE_SWITCH, number + 2), ERR_CONFLICT, "not expected");
	ALLOWED(step(HOST1, "host1", MOVE_DONE_ALL, number));
	ck_assert_str_eq(placement(), "host2 host1() host1");
	ALLOWED(step(HOST1, "host1", MOVE_DONE, number + 1));
	ck_assert_str_eq(placement(), "host2 () host1");
	ALLOWED(say(OPERATOR, "-host host1"));
	ck_assert_str_eq(placement(), "host2 () ");
	ALLOWED(say(HOST2, "-dip " DIP));
	ck_assert_str_eq(placement(), "detached");
	cluster_state_fini(&state);
}
END_TEST

START_TEST(the_later_switch_wins_in_whatever_order_they_come)
{
	for (int order = 0; order < 2; order++) {
		set_up();
		ALLOWED(step(OPERATOR, "host2", MOVE_PREPARE, 0));
		const uint64_t number = dip()->move.number;
		for (int i = 0; i < 2; i++)
			ALLOWED(i == order ? step(HOST2, "host2", MOVE_SWITCH, number + 1)
			                   : step(HOST1, "host1", MOVE_SWITCH, number + 2));
		ck_assert_str_eq(placement(), "host1 host2(next) ");
		ALLOWED(step(OPERATOR, "host2", MOVE_PREPARE, 0));
		ALLOWED(step(HOST2, "host2", MOVE_SWITCH, number + 3));
		ck_assert_str_eq(placement(), "host1 host2(next)? ");
		cluster_state_fini(&state);
	}
}
END_TEST

START_TEST(a_detach_calls_a_move_off_at_the_target_and_completes_it_at_the_source)
{
	set_up();
	ALLOWED(step(OPERATOR, "host2", MOVE_PREPARE, 0));
	ALLOWED(say(HOST2, "-dip " DIP));
	ck_assert_str_eq(placement(), "host1 () ");
	ALLOWED(step(OPERATOR, "host2", MOVE_PREPARE, 0));
	ALLOWED(say(HOST1, "dip " DIP " host1 vm1 if1 02:00:00:00:00:01"));
	ALLOWED(say(HOST1, "-dip " DIP));
	ck_assert_str_eq(placement(), "host2 host1() host1");
	ALLOWED(step(OPERATOR, "host3", MOVE_PREPARE, 0));
	ALLOWED(step(OPERATOR, "host3", MOVE_SWITCH, 0));
	ck_assert_str_eq(placement(), "host3 host2(next) host1");
	cluster_state_fini(&state);
}
END_TEST

START_TEST(no_command_removes_a_host_and_moves_a_dip_there)
{
	set_up();
	ALLOWED(step(OPERATOR, "host3", MOVE_PREPARE, 0));
	struct change steps[] = { step_of("host3", MOVE_SWITCH, 0), step_of("host1", MOVE_LEAVE, 0) };
	for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) {
		struct change removal = { .key = object_key_of_name(OBJECT_HOST, "host3"), .is_delete = true };
		struct state_command command = { 0 };
		ck_assert_int_eq(change_list_append(&command.changes, &removal), 0);
		ck_assert_int_eq(change_list_append(&command.changes, &steps[i]), 0);
		REFUSED(apply(OPERATOR, &command), ERR_CONFLICT, "moves DIP " DIP " there");
		ck_assert_str_eq(placement(), "host1 host3(next)? ");
		ck_assert_ptr_nonnull(store_lookup_host(&state.store, "host3"));
	}
	cluster_state_fini(&state);
}
END_TEST

START_TEST(no_host_takes_a_dip_that_is_not_meant_for_it)
{
	set_up();
	DENIED(step(HOST2, "host2", MOVE_PREPARE, 0), "not in the prefixes");
	DENIED(step(HOST2, "host1", MOVE_LEAVE, 0), "must name the host");
	REFUSED(step(HOST2, "host2", MOVE_SWITCH, 0), ERR_CONFLICT, "not expected");
	DENIED(step("tenant/shop", "host2", MOVE_PREPARE, 0), "may not change");
	REFUSED(step(OPERATOR, "host9", MOVE_PREPARE, 0), ERR_NOT_FOUND, "no host");
	struct change forged = step_of("host2", MOVE_NONE, 1 << MOVE_SWITCH_BITS);
	forged.dip.dip = forged.key.addr = addr_of("10.1.2.12");
	(void)text_copy(forged.dip.move.first_host, NAME_BYTES, "host3");
	ALLOWED(put(HOST2, forged));
	ck_assert(!dip_info_involves(store_lookup_dip(&state.store, &forged.key.addr), "host3"));
	ALLOWED(step("placer/nova", "host3", MOVE_PREPARE, 0));
	REFUSED(step(OPERATOR, "host2", MOVE_PREPARE, 0), ERR_CONFLICT, "is expected on \"host3\"");
	REFUSED(step(HOST2, "host2", MOVE_SWITCH, dip()->move.number + 1), ERR_CONFLICT, "not expected");
	REFUSED(say(OPERATOR, "dip 10.1.3.11 host3 vm3 next 02:00:00:00:00:03"), ERR_CONFLICT, "is kept for VM");
	ALLOWED(say(HOST2, "-dip " DIP));
	ck_assert_str_eq(placement(), "host1 host3(next)? ");
	cluster_state_fini(&state);
}
END_TEST

// ---- hosts that are revoked or lost ----

static int set_standing(const char *name, enum revocation_status to)
{
	const struct identity who = identity_of(name);
	return put(OPERATOR, (struct change){ .key = object_key_of_identity(OBJECT_STANDING, &who),
	                                      .standing = { .id = identity_id(&who), .who = who, .state = to } });
}

static int mark_gone(const char *host, enum host_silence silence, uint32_t family)
{
	return put("", (struct change){ .key = object_key_of_name(OBJECT_HOST_GONE, host),
	                                .mark = { .silence = silence, .family = family } });
}

static int mark_back(const char *host)
{
	return put("", (struct change){ .key = object_key_of_name(OBJECT_HOST_GONE, host), .is_delete = true });
}

static bool gets_connections(const char *text)
{
	const struct ip_addr vip = addr_of("203.0.113.10");
	const struct ip_addr addr = addr_of(text);
	const struct endpoint_history *h = vip_history_lookup(store_lookup_history(&state.store, &vip), 6, 80);
	return h == NULL || (!h->is_refusing && generation_has_dip(endpoint_history_present(h), &addr));
}

static void move_to_host3(void)
{
	ALLOWED(step(OPERATOR, "host3", MOVE_PREPARE, 0));
	ALLOWED(step(OPERATOR, "host3", MOVE_SWITCH, 0));
}

START_TEST(a_revoked_host_has_no_role_until_it_is_admitted_and_back)
{
	set_up();
	ALLOWED(say("", "schema 5"));
	ALLOWED(step(OPERATOR, "host2", MOVE_PREPARE, 0));
	ALLOWED(set_standing(HOST2, STANDING_REVOKED));
	replace_by_snapshot(&state);
	ck_assert_str_eq(placement(), "host1 () ");
	REFUSED(step(OPERATOR, "host2", MOVE_PREPARE, 0), ERR_CONFLICT, "is revoked");
	ALLOWED(mark_back("host2"));
	ALLOWED(say(OPERATOR, "host host2 10.0.0.22"));
	ck_assert(store_host_is_revoked(&state.store, "host2") && gets_connections(DIP) && !gets_connections("10.1.2.11"));
	ALLOWED(set_standing(HOST1, STANDING_REVOKED));
	ck_assert(!gets_connections(DIP) && !gets_connections("10.1.2.11")); // not even as the last ones
	move_to_host3();
	ck_assert_str_eq(placement(), "host3 () host1");
	ck_assert(!gets_connections(DIP));
	ALLOWED(set_standing(HOST1, STANDING_ADMITTED));
	ALLOWED(mark_back("host1"));
	ck_assert(!store_host_is_revoked(&state.store, "host1") && gets_connections(DIP) && !gets_connections("10.1.2.11"));
	cluster_state_fini(&state);
}
END_TEST

START_TEST(earlier_revocations_take_effect_when_the_schema_is_raised)
{
	set_up();
	ALLOWED(say("", "mux mux1 10.0.0.31"));
	ALLOWED(step(OPERATOR, "host2", MOVE_PREPARE, 0));
	ALLOWED(set_standing(HOST2, STANDING_REVOKED));
	ALLOWED(set_standing("mux/mux1", STANDING_REVOKED));
	ck_assert(dip()->move.is_incoming && gets_connections("10.1.2.11") && !store_mux(&state.store, 0)->is_revoked);
	ALLOWED(say("", "schema 5"));
	ck_assert(!dip()->move.is_incoming && !gets_connections("10.1.2.11") && store_mux(&state.store, 0)->is_revoked);
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_dip_gets_no_connections_while_muxes_do_not_reach_the_host_of_its_route)
{
	set_up();
	move_to_host3();
	ALLOWED(mark_gone("host1", HOST_SILENT, 0));
	ck_assert(gets_connections(DIP));
	ALLOWED(say("", "schema 5"));
	ck_assert(!gets_connections(DIP));
	ALLOWED(mark_gone("host1", HOST_REACHED, 0));
	ck_assert(gets_connections(DIP));
	ALLOWED(mark_gone("host1", HOST_SILENT, 6));
	ck_assert(gets_connections(DIP));
	ALLOWED(step(OPERATOR, "host1", MOVE_LEAVE, 0));
	ALLOWED(mark_gone("host1", HOST_DEAD, 0));
	ck_assert(!gets_connections(DIP));
	ck_assert_str_eq(placement(), "host3 () host1");
	ALLOWED(step("agent/host3", "host3", MOVE_DONE_ALL, dip()->move.number)); // the route was changed
	ck_assert(gets_connections(DIP));
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_dip_whose_route_follows_it_does_not_need_its_first_host)
{
	for (int is_lost_before = 0; is_lost_before < 2; is_lost_before++) {
		set_up();
		ALLOWED(say("", "schema 5"));
		struct change host = { .key = object_key_of_name(OBJECT_HOST, "host1"), .node = *store_host(&state.store, 0) };
		host.node.routes_follow = true;
		ALLOWED(put(HOST1, host));
		ALLOWED(mark_gone("host1", is_lost_before ? HOST_SILENT : HOST_REACHED, 0));
		move_to_host3();
		ALLOWED(mark_gone("host1", HOST_SILENT, 0));
		ck_assert(gets_connections(DIP));
		ck_assert_str_eq(placement(), "host3 host1(if1) ");
		cluster_state_fini(&state);
	}
}
END_TEST

// ---- hosts out of service ----

static void set_drain(const char *host, enum host_drain drain)
{
	struct change c = { .key = object_key_of_name(OBJECT_HOST, host), .node = *store_lookup_host(&state.store, host) };
	c.node.drain = (uint8_t)drain;
	ALLOWED(put(OPERATOR, c));
}

#define THREE_DIPS "vip 203.0.113.10 shop web tcp 80 " DIP ":80 10.1.1.12:80 10.1.2.11:80"
#define SECOND_VM "dip 10.1.1.12 host1 vm3 if3 02:00:00:00:00:03"

START_TEST(a_drained_host_drains_later_dips_and_leaves_drains_by_hand_alone)
{
	for (int is_before = 0; is_before < 2; is_before++) {
		set_up();
		ALLOWED(say(OPERATOR, is_before ? "schema 8 ; drain " DIP : "schema 8"));
		set_drain("host1", HOST_DRAINED);
		ck_assert(!gets_connections(DIP));
		ALLOWED(say(HOST1, "host host1 10.0.0.21")); // its agent restarts
		replace_by_snapshot(&state);
		ALLOWED(say(OPERATOR, is_before ? SECOND_VM : THREE_DIPS));
		ALLOWED(say(OPERATOR, is_before ? THREE_DIPS : SECOND_VM " ; drain " DIP));
		ck_assert(!gets_connections("10.1.1.12"));
		REFUSED(say(OPERATOR, "-drain 10.1.1.12"), ERR_CONFLICT, "host undrain host1");
		set_drain("host1", HOST_IN_SERVICE);
		ck_assert(gets_connections("10.1.1.12") && !gets_connections(DIP) && state.n_drained_hosts == 0);
		cluster_state_fini(&state);
	}
}
END_TEST

START_TEST(the_last_dip_of_an_endpoint_is_drained_once_another_has_left_its_drained_host)
{
	set_up();
	ALLOWED(say(OPERATOR, "schema 8"));
	set_drain("host1", HOST_DRAINED);
	set_drain("host2", HOST_DRAINED);
	ck_assert(!gets_connections(DIP) && gets_connections("10.1.2.11"));
	ALLOWED(step(OPERATOR, "host3", MOVE_PREPARE, 0));
	ALLOWED(step(OPERATOR, "host3", MOVE_SWITCH, 0));
	ck_assert(gets_connections(DIP) && !gets_connections("10.1.2.11"));
	cluster_state_fini(&state);
}
END_TEST

START_TEST(an_evacuation_ends_when_a_vm_serves_there_again)
{
	for (int by_hand = 0; by_hand < 2; by_hand++) {
		set_up();
		ALLOWED(say(OPERATOR, "schema 8 ; " THREE_DIPS));
		set_drain("host1", HOST_EVACUATED);
		ALLOWED(say(OPERATOR, by_hand ? SECOND_VM : "-dip " DIP));
		ck_assert(store_lookup_host(&state.store, "host1")->drain == HOST_EVACUATED && !gets_connections(DIP));
		ALLOWED(say(OPERATOR, by_hand ? "-drain " DIP : SECOND_VM));
		ck_assert(store_lookup_host(&state.store, "host1")->drain == HOST_IN_SERVICE && gets_connections("10.1.1.12"));
		cluster_state_fini(&state);
	}
}
END_TEST

START_TEST(a_host_that_awaits_its_agent_gets_no_connections_and_does_not_count_as_away)
{
	struct host_watch watch;
	set_up();
	ALLOWED(say(OPERATOR, "schema 8 ; " THREE_DIPS));
	ALLOWED(put(OPERATOR,
	            (struct change){ .key = object_key_of_name(OBJECT_HOST, "new"),
	                             .node = { .name = "new", .addr = addr_of("10.0.0.29"), .awaits_agent = true } }));
	ALLOWED(say(OPERATOR, "dip 10.1.1.12 new vm3 if3 02:00:00:00:00:03 ; drain " DIP));
	ck_assert(!gets_connections("10.1.1.12"));
	REFUSED(say(OPERATOR, "drain 10.1.2.11"), ERR_CONFLICT, "last backend");
	ALLOWED(say(OPERATOR, "-dip 10.1.2.11"));
	ck_assert(!gets_connections("10.1.1.12") && gets_connections(DIP));
	host_watch_init(&watch);
	ck_assert_int_eq(host_watch_begin(&watch, &state.store, mono_from_us(1)), 0);
	ck_assert_uint_eq(host_watch_n_away(&watch), 3);
	host_watch_fini(&watch);
	ALLOWED(say("", "-gone new"));
	ck_assert(gets_connections("10.1.1.12"));
	cluster_state_fini(&state);
}
END_TEST

SUITE_MAIN("manager moves", a_revoked_host_has_no_role_until_it_is_admitted_and_back,
           earlier_revocations_take_effect_when_the_schema_is_raised,
           a_dip_gets_no_connections_while_muxes_do_not_reach_the_host_of_its_route,
           a_dip_whose_route_follows_it_does_not_need_its_first_host,
           a_dip_moves_with_its_leases_and_its_health_and_a_late_detach_does_nothing,
           the_later_switch_wins_in_whatever_order_they_come,
           a_detach_calls_a_move_off_at_the_target_and_completes_it_at_the_source,
           no_command_removes_a_host_and_moves_a_dip_there, no_host_takes_a_dip_that_is_not_meant_for_it,
           a_drained_host_drains_later_dips_and_leaves_drains_by_hand_alone,
           the_last_dip_of_an_endpoint_is_drained_once_another_has_left_its_drained_host,
           an_evacuation_ends_when_a_vm_serves_there_again,
           a_host_that_awaits_its_agent_gets_no_connections_and_does_not_count_as_away)
