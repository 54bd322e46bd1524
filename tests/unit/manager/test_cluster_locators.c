// A freed locator rests while a node may still send to it, whichever manager leads.
#include "tests/support/suite.h"

#include <signal.h>

#include "common/io/os/clock.h"
#include "tests/unit/manager/cluster.h"
#include "tests/unit/manager/core/networks/network_changes.h"

enum { LONGER_THAN_A_REST_MS = 10000 };

static struct cluster cluster;
static uv_loop_t loop;
static struct test_node mux;

static void submit(struct change change)
{
	struct change_list changes = {};
	struct error err = {};
	uint64_t version;
	ck_assert_int_eq(change_list_append(&changes, &change), 0);
	ck_assert_msg(client_command(cluster.client, &changes, &version, &err) == 0, "%s", err.text);
	change_list_fini(&changes);
}

static uint64_t count_resting_locators(void)
{
	static struct cluster_reply reply;
	ck_assert(cluster_ask(&cluster, cluster_leader(&cluster), &reply));
	return counter_value(reply.counters, reply.n_counters, "resting_locators", UINT64_MAX);
}

static void start_member(void)
{
	struct change settings = put_prefixes("198.18.0.0/15");
	struct change host = put_routing_host("host1", "10.0.0.21");
	settings.settings.has_locators = true;
	settings.settings.ownership = OWNERSHIP_OPEN; // otherwise the host needs a grant for its prefix
	host.node.n_prefixes = read_prefixes("10.1.1.0/24", host.node.prefixes);
	submit(settings);
	submit(host);
	submit(put_network("shop", "prod", "10.9.0.0/24"));
	submit(request_member(MOVE_START, "shop", "prod", "web", "host1"));
}

START_TEST(a_new_leader_frees_no_locator_that_an_unseen_node_may_still_use)
{
	uv_loop_init(&loop);
	cluster_begin(&cluster, 3);
	(void)cluster_leader(&cluster);
	start_member();
	test_node_begin(&mux, &loop, &cluster, ROLE_MUX, "mux1", "10.0.0.31");
	RUN_UNTIL(&loop, mux.store.dips.n == 1);
	cluster_kill(&cluster, cluster_leader(&cluster), SIGKILL);
	(void)cluster_leader(&cluster);

	// The loop of the mux does not run, so the new leader never sees it.
	submit(request_member(MOVE_STOP, "shop", "prod", "web", "host1"));
	ck_assert_uint_eq(count_resting_locators(), 1);
	submit((struct change){ .key = object_key_of_name(OBJECT_HOST, "host1"), .is_delete = true });
	clock_sleep(LONGER_THAN_A_REST_MS);
	ck_assert_uint_eq(count_resting_locators(), 1);
	RUN_UNTIL(&loop, mux.store.dips.n == 0);
	RUN_UNTIL(&loop, count_resting_locators() == 0);

	test_node_end(&mux);
	cluster_end(&cluster);
	uv_run(&loop, UV_RUN_DEFAULT);
	ck_assert_int_eq(uv_loop_close(&loop), 0);
}

SUITE_MAIN("cluster locators", a_new_leader_frees_no_locator_that_an_unseen_node_may_still_use)
