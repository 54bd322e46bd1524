// What a manager says only when it has proven that it leads (manager/io/peers/read_barriers.c).
#include "manager/core/muxes/mux_watch.h"
#include "manager/io/peers/read_barriers.h"
#include "manager/io/snat/snat_service.h"
#include "tests/support/suite.h"

#include <string.h>

#include "tests/unit/manager/inner_manager.h"
#include "tests/unit/manager/objects.h"

static struct inner_manager m;

static const struct {
	const char *name;
	struct message request;
} questions[] = {
	{ "state", { .type = MESSAGE_STATE_REQUEST } },       { "nodes", { .type = MESSAGE_NODES_REQUEST } },
	{ "leases", { .type = MESSAGE_LEASES_REQUEST } },     { "events", { .type = MESSAGE_EVENTS_REQUEST } },
	{ "versions", { .type = MESSAGE_VERSIONS_REQUEST } }, { "edit", { .type = MESSAGE_VIP_EDIT_REQUEST } },
	{ "backup", { .type = MESSAGE_BACKUP_REQUEST } },     { "wait", { .type = MESSAGE_WAIT_REQUEST } },
};

START_TEST(an_answer_from_the_state_waits_for_a_read_barrier_that_begins_after_the_question)
{
	struct inner_answer answer;
	inner_manager_begin(&m);
	for (size_t i = 0; i < sizeof questions / sizeof *questions; i++) {
		inner_manager_hold_read_barriers(true);
		inner_manager_ask(&m, &questions[i].request, &answer);
		inner_manager_settle(&m);
		ck_assert_msg(answer.n == 0, "%s: answered without a proof", questions[i].name);
		inner_manager_hold_read_barriers(false);
		RUN_UNTIL(&m.loop, answer.n > 0);
	}
	inner_manager_end(&m);
}
END_TEST

// A node that has heard of a newer leader says so, and nobody has proven anything since.
static void doubt(struct test_node *witness)
{
	inner_manager_hold_read_barriers(true);
	ck_assert_int_eq(
		manager_link_send(witness->link, &(struct message){ .type = MESSAGE_STALE, .fencing_token.term = 1000 }), 0);
	RUN_UNTIL(&m.loop, !manager_link_is_up(witness->link));
}

START_TEST(in_doubt_muxes_and_agents_are_told_nothing)
{
	struct test_node mux, agent, witness;
	inner_manager_begin(&m);
	test_node_begin(&mux, &m.loop, &m.cluster, ROLE_MUX, "mux1", "10.0.0.31");
	test_node_begin(&agent, &m.loop, &m.cluster, ROLE_AGENT, "host1", "10.0.0.21");
	test_node_begin(&witness, &m.loop, &m.cluster, ROLE_AGENT, "host2", "10.0.0.22");
	RUN_UNTIL(&m.loop, store_lookup_host(&mux.store, "host2") != NULL &&
	                       store_lookup_host(&agent.store, "host2") != NULL && manager_link_is_up(witness.link));
	inner_manager_commit(
		&m, "dip 10.1.1.11 host1 vm1 if1 02:00:00:00:00:01 ; vip 203.0.113.10 shop snat prealloc=0 10.1.1.11");
	RUN_UNTIL(&m.loop, mux.store.vips.n == 1 && agent.store.dips.n == 1);
	doubt(&witness);
	inner_manager_commit(&m, "vip 203.0.113.11 shop web tcp 80 10.1.1.11:80");
	ck_assert(test_node_ask(&agent, "10.1.1.11", 1, 8));
	inner_manager_settle(&m);
	ck_assert_uint_eq(mux.store.vips.n, 1);
	ck_assert_uint_eq(agent.store.vips.n, 1);
	ck_assert_uint_eq(agent.n_replies, 0);
	inner_manager_hold_read_barriers(false);
	RUN_UNTIL(&m.loop, mux.store.vips.n == 2 && agent.store.vips.n == 2 && agent.n_replies == 1);
	ck_assert_uint_eq(test_node_ports(&agent, "10.1.1.11"), 8);
	test_node_end(&mux);
	test_node_end(&agent);
	test_node_end(&witness);
	inner_manager_end(&m);
}
END_TEST

START_TEST(who_stood_still_is_in_doubt_before_it_says_anything)
{
	struct test_node mux;
	inner_manager_begin(&m);
	test_node_begin(&mux, &m.loop, &m.cluster, ROLE_MUX, "mux1", "10.0.0.31");
	RUN_UNTIL(&m.loop, mux.n_snapshots == 1);
	inner_manager_hold_read_barriers(true);
	m.server->read_barriers->last_turn_ms -=
		m.server->config.election_ms; // as if the last turn of the loop had been so long ago
	inner_manager_commit(&m, "vip 203.0.113.10 shop web tcp 80 10.1.1.11:80");
	inner_manager_settle(&m);
	ck_assert_uint_eq(mux.store.vips.n, 0);
	inner_manager_hold_read_barriers(false);
	RUN_UNTIL(&m.loop, mux.store.vips.n == 1);
	test_node_end(&mux);
	inner_manager_end(&m);
}
END_TEST

START_TEST(a_node_is_not_subscribed_before_a_read_barrier)
{
	struct test_node mux;
	inner_manager_begin(&m);
	inner_manager_commit(&m, "mux mux1 10.0.0.31");
	inner_manager_hold_read_barriers(true);
	test_node_begin(&mux, &m.loop, &m.cluster, ROLE_MUX, "mux1", "10.0.0.31");
	RUN_UNTIL(&m.loop, m.server->read_barriers->n_subscriptions == 1);
	inner_manager_settle(&m);
	ck_assert_uint_eq(mux.n_snapshots, 0);
	inner_manager_hold_read_barriers(false);
	RUN_UNTIL(&m.loop, mux.n_snapshots == 1);
	test_node_end(&mux);
	inner_manager_end(&m);
}
END_TEST

START_TEST(a_mux_is_not_fenced_for_time_in_which_nobody_led_for_certain)
{
	struct test_node good, late;
	uv_loop_t hung;
	inner_manager_begin(&m);
	uv_loop_init(&hung);
	inner_manager_commit(&m, "host host1 10.0.0.21 ; dip 10.1.1.11 host1 vm1 if1 02:00:00:00:00:01 ; "
	                         "vip 203.0.113.10 shop snat prealloc=0 10.1.1.11");
	test_node_begin(&good, &m.loop, &m.cluster, ROLE_MUX, "mux1", "10.0.0.31");
	test_node_begin(&late, &hung, &m.cluster, ROLE_MUX, "mux2", "10.0.0.32");
	RUN_BOTH_UNTIL(&m, &hung,
	               store_lookup_mux(&good.store, "mux2") != NULL && late.store.version == good.store.version);
	inner_manager_settle(&m);
	inner_manager_commit(&m, "request 10.1.1.11 1 8");
	inner_manager_settle(&m);
	inner_manager_hold_read_barriers(true);
	inner_manager_pass_ms(2 * MUX_WATCH_ACK_MS);
	inner_manager_commit(&m, "vip 203.0.113.11 shop web tcp 80 10.1.1.11:80"); // there is something to do
	inner_manager_settle(&m);
	ck_assert_uint_eq(m.server->snat->stats.fences, 0);
	inner_manager_hold_read_barriers(false);
	RUN_UNTIL(&m.loop, m.server->snat->stats.fences == 1);
	ck_assert(snat_service_is_fenced(m.server, "mux2"));
	test_node_end(&good);
	test_node_end(&late);
	uv_run(&hung, UV_RUN_DEFAULT);
	ck_assert_int_eq(uv_loop_close(&hung), 0);
	inner_manager_end(&m);
}
END_TEST

SUITE_MAIN("read barriers", an_answer_from_the_state_waits_for_a_read_barrier_that_begins_after_the_question,
           in_doubt_muxes_and_agents_are_told_nothing, who_stood_still_is_in_doubt_before_it_says_anything,
           a_node_is_not_subscribed_before_a_read_barrier, a_mux_is_not_fenced_for_time_in_which_nobody_led_for_certain)
