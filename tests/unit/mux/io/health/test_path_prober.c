// The mux's prober with a worker and a leader that the test plays: what is sent when, and to whom.
#include "tests/support/suite.h"

#include <string.h>

#include "mux/io/health/path_prober.h"
#include "tests/support/vip_builder.h"

static struct workers workers; // none of them runs
static uv_loop_t loop;
static struct store store;
static struct path_prober *prober;
static bool is_dead; // host2
static uint32_t n_told;
static struct message told; // the last one
static struct host_path told_paths[4];

static void tell(const struct message *m, void *user)
{
	ck_assert_int_eq(m->type, MESSAGE_PATH_REPORT);
	ck_assert_uint_le(m->paths.n, 4);
	told = *m;
	for (uint32_t i = 0; i < m->paths.n; i++)
		told_paths[i] = m->paths.items[i];
	n_told++;
}

// What the first worker and the hosts do.
static void answer_probes(void)
{
	struct path_note note;
	while (path_notes_take(&workers.path_probes, &note)) {
		note.load = 0;
		if (!is_dead || note.addr.bytes[15] != 22)
			ck_assert(path_notes_put(&workers.path_answers, &note));
	}
}

static void turn(void)
{
	uv_run(&loop, UV_RUN_ONCE);
	answer_probes();
}

static void add_host(const char *name, const char *addr)
{
	struct change put = test_put_node(OBJECT_HOST, name, addr);
	put.node.answers_probes = true;
	ck_assert_int_eq(store_apply(&store, &put), 0);
}

static void begin(void)
{
	const struct path_prober_parts parts = { .workers = &workers, .has_ip4 = true, .tell = tell };
	memset(&workers, 0, sizeof workers);
	is_dead = false;
	n_told = 0;
	uv_loop_init(&loop);
	store_init(&store);
	add_host("host1", "10.0.0.21");
	add_host("host2", "10.0.0.22");
	ck_assert_int_eq(path_prober_create(&loop, &parts, &prober), 0);
	path_prober_on_hosts(prober, &store, &(struct tables_change){ .is_all = true });
	while (path_prober_paths(prober)->counters.answered < 2)
		turn();
}

static void end(void)
{
	path_prober_destroy(prober);
	uv_run(&loop, UV_RUN_DEFAULT);
	ck_assert_int_eq(uv_loop_close(&loop), 0);
	store_fini(&store);
}

START_TEST(only_a_leader_that_asks_is_told_and_first_of_all)
{
	const struct path_list nobody = { 0 };
	begin();
	turn();
	ck_assert_uint_eq(n_told, 0);
	for (int i = 1; i <= 2; i++) { // with each subscription
		path_prober_on_ask(prober, &nobody);
		while (n_told < (uint32_t)i)
			turn();
		ck_assert(told.is_whole && told.paths.n == 0);
		ck_assert_uint_ne(told.path_range.families & PATH_HAS_IP4, 0);
		ck_assert_str_eq(told.path_range.end, "");
		path_prober_on_link_down(prober);
	}
	end();
}
END_TEST

START_TEST(a_whole_report_is_sent_though_it_is_empty)
{
	const struct path_list nobody = { 0 };
	begin();
	store_fini(&store);
	path_prober_on_hosts(prober, &store, &(struct tables_change){ .is_all = true });
	path_prober_on_ask(prober, &nobody);
	while (n_told == 0)
		turn();
	ck_assert(told.is_whole && told.paths.n == 0);
	end();
}
END_TEST

START_TEST(what_is_asked_is_answered)
{
	struct host_path host2 = { .host = "host2" };
	const struct path_list ask = { 1, 1, &host2 };
	begin();
	path_prober_on_ask(prober, &ask);
	while (n_told < 2) // all that is known, then what was asked
		turn();
	ck_assert(!told.is_whole && told.paths.n == 1 && told_paths[0].ip4 == PATH_REACHED);
	is_dead = true;
	path_prober_on_ask(prober, &ask);
	while (n_told < 3)
		turn();
	ck_assert(!told.is_whole && told.paths.n == 1 && told_paths[0].ip4 == PATH_SILENT);
	ck_assert_str_eq(told_paths[0].host, "host2");
	end();
}
END_TEST

SUITE_MAIN("path_prober", only_a_leader_that_asks_is_told_and_first_of_all, a_whole_report_is_sent_though_it_is_empty,
           what_is_asked_is_answered)
