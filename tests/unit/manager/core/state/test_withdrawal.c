// "when_all_down": "withdraw", as commands change the health of a VIP's DIPs.
#include "manager/core/state/rules.h"
#include "common/model/objects/feature.h"
#include "tests/support/suite.h"
#include "tests/unit/manager/objects.h"

#define VIP "vip 203.0.113.10 shop withdraw=1 "
#define WEB "web tcp 80 probe=80 10.1.1.1:80 10.1.1.2:80"
#define ATTACH(n) "dip 10.1.1." #n " host" #n " vm" #n " if" #n " 02:00:00:00:00:0" #n
#define HEALTH(n) "unhealthy 10.1.1." #n " 203.0.113.10 tcp 80"
#define HOSTS "cluster 7 ; host host1 10.0.0.21 ; host host2 10.0.0.22"
#define RUN(...) run((const struct step[]){ __VA_ARGS__, { NULL } })

struct step {
	const char *command;
	bool is_withdrawn;
};

// Each turn raises one event.
static void run(const struct step *steps)
{
	const struct ip_addr vip = addr_of("203.0.113.10");
	struct cluster_state s;
	ck_assert_int_eq(cluster_state_init(&s), 0);
	must_apply(&s, "schema 9 ; " HOSTS);
	must_apply(&s, ATTACH(1) " ; " ATTACH(2));
	for (; steps->command != NULL; steps++) {
		int n_open = 0;
		must_apply(&s, steps->command);
		replace_by_snapshot(&s);
		for (const struct cluster_event *e = event_ring_after(&s.events, 0); e != NULL;
		     e = event_ring_after(&s.events, e->seq))
			n_open += (strcmp(e->what, "vip-withdrawn") == 0) - (strcmp(e->what, "vip-withdrawn-over") == 0);
		ck_assert_msg(vip_history_is_withdrawn(store_lookup_history(&s.store, &vip)) == steps->is_withdrawn, "%s",
		              steps->command);
		ck_assert_int_eq(n_open, steps->is_withdrawn);
	}
	cluster_state_fini(&s);
}

START_TEST(one_dip_of_any_endpoint_keeps_the_route)
{
	RUN({ VIP WEB, false }, { HEALTH(1), false }, { HEALTH(2), true }, { "-" HEALTH(1), false },
	    { "-dip 10.1.1.1", true }, { VIP WEB " , ssh tcp 22 10.1.1.2:22", false },
	    { "unhealthy 10.1.1.2 cause=missing", true }, { "vip 203.0.113.10 shop " WEB, false });
}
END_TEST

START_TEST(a_vip_without_dips_is_withdrawn)
{
	RUN({ VIP "web tcp 80", true }, { VIP WEB, false }, { VIP "web tcp 80", true },
	    { VIP "web tcp 80 10.1.1.9:80", true });
}
END_TEST

START_TEST(drained_dips_count_while_they_get_the_connections)
{
	RUN({ VIP WEB, false }, { "drain 10.1.1.1", false }, { HEALTH(2), true }, { "-dip 10.1.1.2", false },
	    { HEALTH(1), true });
}
END_TEST

START_TEST(a_drained_server_counts_once_the_others_are_lost_and_a_drained_vm_does_not)
{
	RUN({ "schema 14 ; host server 10.0.0.11 shared=1", false },
	    { VIP "web tcp 80 probe=80 10.0.0.11:80 10.1.1.1:80 10.1.1.2:80", false },
	    { "drain 10.0.0.11 ; drain 10.1.1.1", false }, { "gone host2 silence=1", true },
	    { "schema 15 ; -gone host2", false }, { HEALTH(2), true }, { "gone host2 silence=1", false },
	    { "unhealthy 10.0.0.11 203.0.113.10 tcp 80", true });
}
END_TEST

START_TEST(a_host_that_muxes_reach_is_not_down)
{
	RUN({ VIP WEB, false }, { "gone host1 ; gone host2", false }, { "gone host1 silence=1", false },
	    { "gone host2 silence=1", true }, { "-gone host1", false });
}
END_TEST

// No client could show that the DIP is back.
START_TEST(passive_health_withdraws_nothing)
{
	RUN({ VIP "dns udp 53 10.1.1.1:53", false }, { "unhealthy 10.1.1.1 203.0.113.10 udp 53", false });
}
END_TEST

SUITE_MAIN("withdrawal", one_dip_of_any_endpoint_keeps_the_route, a_vip_without_dips_is_withdrawn,
           drained_dips_count_while_they_get_the_connections, a_host_that_muxes_reach_is_not_down,
           a_drained_server_counts_once_the_others_are_lost_and_a_drained_vm_does_not, passive_health_withdraws_nothing)
