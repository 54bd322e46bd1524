// Certificates on real managers: what a role may, renewal without a restart, and the warning before one ends.
#include "tests/support/suite.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "common/io/os/clock.h"
#include "manager/io/server/server.h"
#include "tests/support/test_pki.h"
#include "tests/unit/manager/cluster.h"
#include "tests/unit/manager/objects.h"

#define HOUR_S 3600u

static struct cluster cluster;
static uv_loop_t loop;

static void begin(void)
{
	uv_loop_init(&loop);
	cluster_begin(&cluster, 1);
	cluster_must(&cluster, "mux mux9 10.0.0.39");
}

static void end(void)
{
	uv_run(&loop, UV_RUN_DEFAULT);
	ck_assert_int_eq(uv_loop_close(&loop), 0);
	cluster_end(&cluster);
}

static struct client *client_of(const char *identity)
{
	struct client *client;
	struct credentials *credentials = test_credentials(identity);
	struct client_config config = { .n_managers = 1,
		                            .managers = { cluster.managers[0].api },
		                            .credentials = credentials,
		                            .timeout_ms = CLUSTER_WAIT_MS };
	ck_assert_int_eq(client_create(&config, &client, NULL), 0);
	credentials_unref(credentials);
	return client;
}

START_TEST(a_viewer_reads_and_is_told_what_a_change_takes)
{
	struct store state;
	struct error err = { 0 };
	uint64_t version;
	begin();
	struct client *viewer = client_of("viewer/bob");
	struct change_list changes = changes_of("-mux mux9");
	ck_assert_int_eq(client_get_state(viewer, &state, &err), 0);
	store_fini(&state);
	ck_assert_int_eq(client_command(viewer, &changes, &version, &err), ERR_DENIED);
	ck_assert_ptr_nonnull(strstr(err.text, "the certificate of viewer/bob does not allow this; it needs the role"));
	change_list_fini(&changes);
	client_destroy(viewer);
	end();
}
END_TEST

START_TEST(an_operator_whose_certificate_nobody_takes_is_told_at_once)
{
	uint64_t now_s = (uint64_t)time(NULL);
	struct pki_validity past = { now_s - 3 * HOUR_S, now_s - HOUR_S };
	struct error err = { 0 };
	struct store state;
	struct client *late;
	begin();
	struct credentials *expired = test_credentials_of(test_authority(), "operator/late", &past);
	struct client_config config = {
		.n_managers = 1, .managers = { cluster.managers[0].api }, .credentials = expired, .timeout_ms = CLUSTER_WAIT_MS
	};
	uint64_t begin_ns = uv_hrtime();
	ck_assert_int_eq(client_create(&config, &late, NULL), 0);
	ck_assert_int_eq(client_get_state(late, &state, &err), ERR_DENIED);
	ck_assert_uint_lt(uv_hrtime() - begin_ns, CLUSTER_WAIT_MS * 1000000ull);
	ck_assert_ptr_nonnull(strstr(err.text, "refuses the certificate of this side: expired on "));
	client_destroy(late);
	credentials_unref(expired);
	end();
}
END_TEST

// The manager's own, while it runs: one that has expired is refused by all who connect, and the next one is good again.
START_TEST(a_renewed_certificate_is_shown_without_a_restart)
{
	uint64_t now_s = (uint64_t)time(NULL);
	struct pki_validity past = { now_s - 3 * HOUR_S, now_s - HOUR_S };
	struct cluster_reply reply;
	char dir[96];
	begin();
	(void)text_format(dir, sizeof dir, "%s/tls1", cluster.dir);
	pid_t pid = cluster.managers[0].pid;
	ck_assert(cluster_ask(&cluster, 0, &reply));
	test_pki_write_of(dir, "manager/1", &past);
	ck_assert(!cluster_ask(&cluster, 0, &reply));
	test_pki_write(dir, "manager/1");
	ck_assert(cluster_ask(&cluster, 0, &reply));
	ck_assert_int_eq(cluster.managers[0].pid, pid);
	end();
}
END_TEST

static bool has_event(const char *what, const char *object)
{
	struct event_list events;
	struct error err = { 0 };
	bool is_there = false;
	ck_assert_msg(client_get_events(cluster.client, 0, &events, &err) == 0, "%s", err.text);
	for (uint32_t i = 0; i < events.n; i++)
		is_there |= strcmp(events.items[i].what, what) == 0 && strcmp(events.items[i].object, object) == 0;
	event_list_fini(&events);
	return is_there;
}

START_TEST(a_certificate_that_ends_soon_is_told_of)
{
	uint64_t now_s = (uint64_t)time(NULL);
	struct pki_validity short_one = { now_s - 5 * HOUR_S, now_s + HOUR_S };
	struct test_node early;
	struct test_node late;
	begin();
	struct credentials *credentials = test_credentials_of(test_authority(), "mux/mux1", &short_one);
	test_node_begin_with(&early, &loop, &cluster, ROLE_MUX, "mux1", "10.0.0.31", credentials);
	credentials_unref(credentials);
	test_node_begin(&late, &loop, &cluster, ROLE_MUX, "mux2", "10.0.0.32");
	for (uint64_t end_ns = uv_hrtime() + CLUSTER_WAIT_MS * 1000000ull; !has_event("certificate-ends", "mux1");) {
		ck_assert_uint_lt(uv_hrtime(), end_ns);
		clock_sleep(CLUSTER_POLL_MS);
		uv_run(&loop, UV_RUN_NOWAIT);
	}
	ck_assert(!has_event("certificate-ends", "mux2"));
	test_node_end(&early);
	test_node_end(&late);
	end();
}
END_TEST

static void expect_refusal(struct credentials *credentials, const char *what, const char *cause)
{
	struct test_node mux;
	struct event_list events = { 0 };
	struct error err = { 0 };
	bool is_told = false;
	begin();
	test_node_begin_with(&mux, &loop, &cluster, ROLE_MUX, "mux1", "10.0.0.31", credentials);
	for (uint64_t end_ns = uv_hrtime() + CLUSTER_WAIT_MS * 1000000ull; !is_told;) {
		ck_assert_msg(uv_hrtime() < end_ns, "no event says \"%s\"", cause);
		clock_sleep(CLUSTER_POLL_MS);
		uv_run(&loop, UV_RUN_NOWAIT);
		ck_assert_msg(client_get_events(cluster.client, 0, &events, &err) == 0, "%s", err.text);
		for (uint32_t i = 0; i < events.n; i++)
			is_told |= strcmp(events.items[i].what, what) == 0 && strstr(events.items[i].cause, cause) != NULL;
		event_list_fini(&events);
	}
	credentials_unref(credentials);
	test_node_end(&mux);
	end();
}

START_TEST(an_event_says_why_a_node_is_refused)
{
	uint64_t now_s = (uint64_t)time(NULL);
	struct pki_validity past = { now_s - 3 * HOUR_S, now_s - HOUR_S };
	char day[CERTIFICATE_TIME_BYTES];
	char cause[128];
	(void)text_format(cause, sizeof cause, "certificate refused: expired on %s (mux/mux1)",
	                  certificate_format_day(past.until_s, day));
	expect_refusal(test_credentials_of(test_authority(), "mux/mux1", &past), "connection-refused", cause);
	expect_refusal(test_credentials("mux/mux2"), "subscription-refused",
	               "the certificate is for mux/mux2, not for mux/mux1");
}
END_TEST

// ---- connections of those who only ask ----

static uint32_t n_opened;
static uint32_t n_closed;
static uint32_t n_refused;

static void on_open(struct conn *c, void *user)
{
	n_opened++;
}

static void on_message(struct conn *c, struct message *m, void *user)
{
	n_refused += m->type == MESSAGE_ERROR && m->error.code == ERR_LIMIT;
}

static void on_close(struct conn *c, const struct error *reason, void *user)
{
	n_closed++;
}

START_TEST(whoever_reads_cannot_take_the_connections_of_muxes_and_agents)
{
	static const struct conn_handler handler = { .on_open = on_open, .on_message = on_message, .on_close = on_close };
	struct credentials *credentials = test_credentials("operator/bob"); // a viewer's share is smaller
	struct test_node mux;
	begin();
	struct conn_config config = { .address = cluster.managers[0].api, .credentials = credentials, .handler = &handler };
	for (uint32_t i = 0; i <= SERVER_READERS_MAX; i++) {
		struct conn *c;
		ck_assert_int_eq(conn_connect(&loop, &config, &c, NULL), 0);
		RUN_UNTIL(&loop, n_opened > i);
	}
	RUN_UNTIL(&loop, n_closed > 0);
	ck_assert_uint_ge(n_refused, n_closed); // one is too many; or two, while the operator of begin is there
	test_node_begin(&mux, &loop, &cluster, ROLE_MUX, "mux1", "10.0.0.31");
	RUN_UNTIL(&loop, manager_link_is_up(mux.link));
	test_node_end(&mux);
	cluster_kill(&cluster, 0, SIGKILL);
	credentials_unref(credentials);
	end();
	ck_assert_uint_eq(n_closed, n_opened);
}
END_TEST

SUITE_MAIN("cluster-tls", whoever_reads_cannot_take_the_connections_of_muxes_and_agents,
           a_viewer_reads_and_is_told_what_a_change_takes, an_operator_whose_certificate_nobody_takes_is_told_at_once,
           a_renewed_certificate_is_shown_without_a_restart, a_certificate_that_ends_soon_is_told_of,
           an_event_says_why_a_node_is_refused)
