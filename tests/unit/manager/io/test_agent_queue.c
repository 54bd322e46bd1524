// A leader and two agents, of which a change concerns one.
#include "tests/support/suite.h"

#include <string.h>

#include "manager/io/peers/node.h"
#include "manager/io/peers/roster.h"
#include "tests/unit/manager/inner_manager.h"
#include "tests/unit/manager/objects.h"

#define ON_NEAR "dip 10.1.1.11 near vm1 if1 02:00:00:00:00:01"
#define ON_FAR "dip 10.1.2.11 far vm2 if1 02:00:00:00:00:02"

static struct inner_manager m;
static struct test_node near, far;
static uv_loop_t hung; // of `far`, which runs only when a test lets it

static uint64_t version(void)
{
	return m.server->machine.state.store.version;
}

static uint64_t counter(const char *name)
{
	struct counter counters[CLUSTER_COUNTERS_MAX];
	uint32_t n = 0;
	agent_queue_hooks.fill(m.server, counters, &n);
	for (uint32_t i = 0; i < n; i++)
		if (strcmp(counters[i].name, name) == 0)
			return counters[i].value;
	return UINT64_MAX;
}

static void catch_up(void)
{
	RUN_BOTH_UNTIL(&m, &hung,
	               m.server->roster->n == 2 && near.store.version == version() && far.store.version == version() &&
	                   counter("agents_behind") == 0);
}

static void begin(void)
{
	inner_manager_begin(&m);
	uv_loop_init(&hung);
	test_node_begin(&near, &m.loop, &m.cluster, ROLE_AGENT, "near", "10.0.0.21");
	test_node_begin(&far, &hung, &m.cluster, ROLE_AGENT, "far", "10.0.0.22");
	catch_up();
}

static void end(void)
{
	test_node_end(&near);
	test_node_end(&far);
	uv_run(&hung, UV_RUN_DEFAULT);
	ck_assert_int_eq(uv_loop_close(&hung), 0);
	inner_manager_end(&m);
}

static struct wait_reply wait_for(uint64_t wanted)
{
	struct inner_answer answer;
	inner_manager_ask(&m, &(struct message){ .type = MESSAGE_WAIT_REQUEST, .wait_request = { wanted, 100 } }, &answer);
	RUN_UNTIL(&m.loop, answer.n > 0);
	ck_assert_int_eq(answer.err.code, 0);
	return answer.reply.wait;
}

START_TEST(an_agent_that_is_not_concerned_learns_the_version_from_a_ping_and_takes_deltas_after_it)
{
	begin();
	const uint64_t n_updates = counter("agent_updates");
	inner_manager_commit(&m, ON_NEAR);
	catch_up();
	ck_assert_uint_eq(counter("agent_updates"), n_updates + 1);
	ck_assert_uint_eq(counter("agent_bookmarks"), 1);
	inner_manager_commit(&m, ON_FAR);
	catch_up();
	ck_assert_uint_eq(far.store.dips.n, 1);
	inner_manager_lead(false);
	inner_manager_lead(true);
	catch_up();
	ck_assert_uint_eq(counter("agent_snapshots"), 2);
	end();
}
END_TEST

START_TEST(a_wait_is_for_the_agents_that_are_concerned)
{
	begin();
	inner_manager_commit(&m, ON_NEAR);
	inner_manager_commit(&m, ON_FAR);
	struct wait_reply r = wait_for(version() - 1);
	ck_assert(r.is_done && r.n_acked == 2);
	r = wait_for(version());
	ck_assert(!r.is_done && r.n_acked == 1 && r.n_late == 1);
	ck_assert_str_eq(r.laggards[0].name, "far");
	ck_assert_uint_eq(r.laggards[0].version, version() - 1);
	inner_manager_commit(&m, "host absent 10.0.0.23");
	catch_up();
	r = wait_for(version());
	ck_assert(r.n_acked == 2 && r.n_away == 1);
	ck_assert_str_eq(r.laggards[0].name, "absent");
	inner_manager_commit(&m, "-host absent");
	catch_up();
	ck_assert_uint_eq(wait_for(version()).n_away, 0);
	end();
}
END_TEST

static void on_reply(struct message *reply, const struct error *err, void *user)
{
	ck_assert(reply != NULL && reply->is_unchanged);
	*(uint64_t *)user = reply->version;
}

// Its local socket waits for that version.
START_TEST(an_agent_is_sent_the_version_of_its_own_command_even_if_that_changed_nothing)
{
	struct message again = { .type = MESSAGE_COMMAND_REQUEST, .changes = changes_of(ON_NEAR) };
	uint64_t answered = 0;
	begin();
	inner_manager_commit(&m, ON_NEAR);
	catch_up();
	const uint64_t n_updates = counter("agent_updates");
	inner_manager_commit(&m, ON_FAR);
	ck_assert_int_eq(manager_link_request(near.link, &again, CLUSTER_WAIT_MS, on_reply, &answered), 0);
	RUN_UNTIL(&m.loop, answered == version());
	catch_up();
	ck_assert_uint_eq(counter("agent_updates"), n_updates + 2);
	change_list_fini(&again.changes);
	end();
}
END_TEST

START_TEST(the_gateway_of_each_connected_node_is_found_however_many_there_are)
{
	static struct subscribe subs[100];
	static struct node nodes[100];
	struct roster roster = { 0 };
	for (uint32_t i = 0; i < 100; i++) {
		subs[i] = (struct subscribe){ .n_gateways = 1, .gateways = { { .addr = ip_addr_from_v4(i + 1) } } };
		(void)text_format(subs[i].node.name, NAME_BYTES, "host%u", i);
		nodes[i] = (struct node){ .role = ROLE_AGENT, .name = subs[i].node.name, .subscribe = &subs[i] };
		ck_assert_int_eq(roster_insert(&roster, &nodes[i]), 0);
	}
	ck_assert_ptr_eq(roster_find_gateway(&roster, &subs[99].gateways[0].addr), &nodes[99]);
	ck_assert(roster_remove(&roster, &nodes[99]));
	ck_assert_ptr_null(roster_find_gateway(&roster, &subs[99].gateways[0].addr));
	roster_fini(&roster);
}
END_TEST

SUITE_MAIN("agent_queue", an_agent_that_is_not_concerned_learns_the_version_from_a_ping_and_takes_deltas_after_it,
           a_wait_is_for_the_agents_that_are_concerned,
           an_agent_is_sent_the_version_of_its_own_command_even_if_that_changed_nothing,
           the_gateway_of_each_connected_node_is_found_however_many_there_are)
