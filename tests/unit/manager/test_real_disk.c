// A manager on the real clock and the file system of /tmp. On a disk, libraft writes its log with direct, asynchronous I/O, which the tests
// on virtual time never use. One manager needs no election, so the machine's speed does not matter.
#include "tests/support/suite.h"

#include <signal.h>

#include "tests/unit/manager/cluster.h"

START_TEST(acknowledged_changes_survive_kill_9)
{
	enum { N_LIVES = 3, N_CHANGES = 10 };
	struct cluster cluster;
	uint32_t n_muxes = 0;
	cluster_begin(&cluster, 1);
	for (unsigned life = 0; life < N_LIVES; life++) {
		uint64_t version = 0;
		for (unsigned i = 0; i < N_CHANGES; i++) {
			char command[64];
			n_muxes++;
			(void)text_format(command, sizeof command, "mux mux%u 10.0.1.%u", n_muxes, n_muxes);
			version = cluster_must(&cluster, command);
		}
		cluster_kill(&cluster, 0, SIGKILL);
		cluster_start(&cluster, 0);
		struct store state;
		struct error err = { 0 };
		ck_assert_msg(client_get_state(cluster.client, &state, &err) == 0, "%s", err.text);
		ck_assert_uint_eq(state.version, version);
		ck_assert_uint_eq(state.muxes.n, n_muxes);
		store_fini(&state);
	}
	cluster_end(&cluster);
}
END_TEST

SUITE_MAIN("real_disk", acknowledged_changes_survive_kill_9)
