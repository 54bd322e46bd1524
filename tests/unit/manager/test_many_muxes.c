// A real manager with as many subscribed muxes as a site may have.
#include "tests/support/suite.h"

#include <pthread.h>
#include <stdatomic.h>

#include "common/model/limits.h"
#include "tests/unit/manager/cluster.h"
#include "tests/unit/manager/ctl.h"

static struct cluster cluster;
static uv_loop_t loop;
static struct test_node muxes[LIMIT_MUXES + 1];
static atomic_bool is_over;

static void begin_mux(uint32_t i)
{
	static char names[LIMIT_MUXES + 1][NAME_BYTES];
	char addr[IP_ADDR_TEXT_BYTES];
	(void)text_format(names[i], sizeof names[i], "mux%03u", i);
	(void)text_format(addr, sizeof addr, "10.9.%u.%u", i / 250, i % 250 + 1);
	test_node_begin(&muxes[i], &loop, &cluster, ROLE_MUX, names[i], addr);
}

static void *serve_muxes(void *unused)
{
	while (!is_over)
		uv_run(&loop, UV_RUN_ONCE);
	return NULL;
}

START_TEST(a_site_serves_the_most_muxes_and_refuses_one_more)
{
	pthread_t thread;
	ck_assert_int_eq(uv_loop_init(&loop), 0);
	cluster_begin(&cluster, 1);
	setenv("ANANTA_MANAGERS", cluster.managers[cluster_leader(&cluster)].api, 1);
	for (uint32_t i = 0; i < LIMIT_MUXES; i++) {
		begin_mux(i);
		if (i % 32 == 31)
			RUN_UNTIL(&loop, muxes[i].store.muxes.n > i);
	}
	for (uint32_t i = 0; i < LIMIT_MUXES; i++)
		RUN_UNTIL(&loop, muxes[i].store.muxes.n == LIMIT_MUXES);
	begin_mux(LIMIT_MUXES);
	ck_assert_int_eq(pthread_create(&thread, NULL, serve_muxes, NULL), 0);
	CHECK_RUN("ctl vip give 203.0.113.9 10.1.1.11 --tenant shop --wait", 0, "acknowledged by 512, behind 0");
	CHECK_RUN("ctl mux list | grep -c ready", 0, "512");
	CHECK_RUN("ctl status -o json | tr -d ' ' | grep -o '\"known\":512'", 0, "512");
	is_over = true;
	pthread_join(thread, NULL);
	ck_assert_uint_eq(muxes[LIMIT_MUXES].store.muxes.n, 0);
	ck_assert_int_eq(cluster_command(&cluster, "mux last 10.8.0.1", &(uint64_t){ 0 }, &(struct error){ 0 }), ERR_LIMIT);
	for (uint32_t i = 0; i <= LIMIT_MUXES; i++)
		test_node_end(&muxes[i]);
	cluster_end(&cluster);
	uv_run(&loop, UV_RUN_DEFAULT);
	ck_assert_int_eq(uv_loop_close(&loop), 0);
}
END_TEST

SUITE_MAIN("many muxes", a_site_serves_the_most_muxes_and_refuses_one_more)
