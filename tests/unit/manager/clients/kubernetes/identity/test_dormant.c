// A real manager, and what its operator sees of a node that was scaled down.
#include <signal.h>
#include <unistd.h>

#include "tests/support/suite.h"
#include "tests/unit/manager/cluster.h"
#include "tests/unit/manager/ctl.h"
#include "tests/unit/manager/objects.h"

START_TEST(a_node_that_was_scaled_down_stops_being_a_fault)
{
	static struct cluster cluster;
	struct error err = { 0 };
	uint64_t version;
	cluster_begin(&cluster, 1);
	setenv("ANANTA_MANAGERS", cluster.managers[cluster_leader(&cluster)].api, 1);
	struct change_list changes = changes_of("host prod.node1 10.0.0.1");
	changes.items[0].node.is_shared = true;
	ck_assert_msg(client_command(cluster.client, &changes, &version, &err) == 0, "%s", err.text);
	change_list_fini(&changes);
	CHECK_RUN("ctl dip set 10.0.0.1 --tenant prod", 0, "");
	sleep(280); // on the virtual clock
	CHECK_RUN("ctl status -o json | grep -oE 'fail-static|host-away'", 0, "fail-static", "host-away");
	for (int leader = 0; leader < 2; leader++) {
		sleep(40);
		CHECK_RUN("ctl status -o json | grep -E 'fail-static|prod.node1'", 1, "");
		CHECK_RUN("ctl status", 0, "1 dormant");
		CHECK_RUN("ctl host list", 0, "dormant");
		CHECK_RUN("ctl metrics | grep -E '^ananta_host_up|hosts_(silent|away).* 1$'", 1, "");
		CHECK_RUN("ctl metrics | grep ^ananta_host_state", 0, "dormant");
		cluster_kill(&cluster, 0, SIGKILL);
		cluster_start(&cluster, 0);
	}
	cluster_end(&cluster);
}
END_TEST

SUITE_MAIN("dormant", a_node_that_was_scaled_down_stops_being_a_fault)
