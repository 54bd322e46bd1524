#include "common/io/os/clock.h"
#include "manager/clients/kubernetes/site/round.h"
#include "tests/support/suite.h"

START_TEST(a_node_whose_clock_is_hours_ahead_leaves_the_secrets_alone)
{
	static struct site_round r;
	struct error err = { 0 };
	struct replica_view *leader = &r.view.items[r.view.n++];
	leader->has_answered = leader->is_member = leader->reply.is_leader = true;
	leader->reply.counters[leader->reply.n_counters++] =
		(struct counter){ .name = "site_time_us", .value = (clock_ms(CLOCK_REALTIME) - 7200000) * 1000 };
	ck_assert_int_eq(site_publish_context(&r, &err), ERR_CONFLICT);
	ck_assert_int_eq(site_note_departure(&r, "node2", &err), ERR_CONFLICT);
}
END_TEST

SUITE_MAIN("kubernetes-keys", a_node_whose_clock_is_hours_ahead_leaves_the_secrets_alone)
