// The watch of BIRD's sessions, with a BIRD that the test plays on the same loop.
#include "tests/support/suite.h"

#include <string.h>
#include <unistd.h>

#include "common/bgp/session_watch.h"

#define WATCHDOG_MS 60000
#define UP                                                                                                     \
	"1002-peer_r1 BGP --- up 09:11:36.054 Established\n1006-  BGP state:          Established\n     Neighbor " \
	"address: 10.9.0.1\n0000 \n1020-bfd1:\n 10.9.0.1 veb Up 09:11:36.013 0.100 0.300\n0000 \n"
#define DOWN                                                                                                       \
	"1002-peer_r1 BGP --- start 09:11:36.054 Connect\n1006-  BGP state:          Connect\n     Neighbor "          \
	"address: 10.9.0.1\n     Last error: Received: Cease\n0000 \n1020-bfd1:\n 10.9.0.1 veb Up 09:11:36.013 0.100 " \
	"0.300\n0000 \n"

static struct world {
	uv_loop_t loop;
	uv_timer_t watchdog;
	char folder[32];
	struct bgp_file_config bgp;
	struct manager_link *link; // none
	struct node_troubles troubles;
	struct session_watch *watch;
	uv_pipe_t listener;
	uv_pipe_t client;
	bool has_client;
	uv_write_t write;
	const char *answer;
	bool is_bird_3;
	uint32_t n_asked;
	uint32_t n_scans;
	char input[256];
} w;

#define RUN_UNTIL(condition) \
	while (!(condition))     \
	uv_run(&w.loop, UV_RUN_ONCE)

static void on_watchdog(uv_timer_t *timer)
{
	ck_abort_msg("the test did not get there in %d ms", WATCHDOG_MS);
}

// ---- BIRD ----

static void say(const char *text)
{
	uv_buf_t buf = uv_buf_init((char *)(uintptr_t)text, (unsigned)strlen(text));
	ck_assert_int_eq(uv_try_write((uv_stream_t *)&w.client, &buf, 1), (int)buf.len);
}

static void on_alloc(uv_handle_t *handle, size_t n, uv_buf_t *ret_buf)
{
	*ret_buf = uv_buf_init(w.input, sizeof w.input);
}

static void on_read(uv_stream_t *stream, ssize_t n, const uv_buf_t *buf)
{
	if (n <= 0)
		return;
	w.n_asked++;
	if (strncmp(buf->base, "reload filters in ", 18) == 0) {
		w.n_scans++;
		say("0015-learn4: reloading\n learn6: reloading\n0000 \n");
	}
	if (w.answer != NULL)
		say(w.answer);
}

static void on_connection(uv_stream_t *listener, int status)
{
	ck_assert(!w.has_client);
	uv_pipe_init(&w.loop, &w.client, 0);
	w.has_client = true;
	ck_assert_int_eq(uv_accept(listener, (uv_stream_t *)&w.client), 0);
	uv_read_start((uv_stream_t *)&w.client, on_alloc, on_read);
	say(w.is_bird_3 ? "0001 BIRD 3.1.8 ready.\n" : "0001 BIRD 2.0.12 ready.\n");
}

static void start_bird(const char *answer)
{
	w.answer = answer;
	uv_pipe_init(&w.loop, &w.listener, 0);
	ck_assert_int_eq(uv_pipe_bind(&w.listener, w.bgp.files.control), 0);
	ck_assert_int_eq(uv_listen((uv_stream_t *)&w.listener, 1, on_connection), 0);
}

static void end_bird(void)
{
	uv_close((uv_handle_t *)&w.listener, NULL);
	if (w.has_client)
		uv_close((uv_handle_t *)&w.client, NULL);
	w.has_client = false;
	uv_run(&w.loop, UV_RUN_NOWAIT);
}

// ---- the world ----

static void on_change(void *user)
{
}

static void set_up(enum bgp_mode mode)
{
	memset(&w, 0, sizeof w);
	strcpy(w.folder, "/tmp/sessions.XXXXXX");
	ck_assert_ptr_nonnull(mkdtemp(w.folder));
	w.bgp.mode = mode;
	(void)text_format(w.bgp.files.control, sizeof w.bgp.files.control, "%s/ctl", w.folder);
	w.troubles.link = &w.link;
	uv_loop_init(&w.loop);
	uv_timer_init(&w.loop, &w.watchdog);
	uv_timer_start(&w.watchdog, on_watchdog, WATCHDOG_MS, 0);
	const struct session_watch_parts parts = { .bgp = &w.bgp, .troubles = &w.troubles, .on_change = on_change };
	ck_assert_int_eq(session_watch_create(&w.loop, &parts, &w.watch), 0);
}

static void tear_down(void)
{
	session_watch_destroy(w.watch);
	uv_close((uv_handle_t *)&w.watchdog, NULL);
	uv_run(&w.loop, UV_RUN_DEFAULT);
	ck_assert_int_eq(uv_loop_close(&w.loop), 0); // nothing is left over
	unlink(w.bgp.files.control);
	ck_assert_int_eq(rmdir(w.folder), 0);
}

static const struct trouble *find(const char *what, const char *object)
{
	return trouble_lookup_word(w.troubles.list.items, w.troubles.list.n, what, object);
}

START_TEST(a_session_that_was_up_is_missed_at_once_and_back_when_it_is)
{
	struct node_status status = { 0 };
	set_up(BGP_WRITTEN);
	start_bird(UP);
	RUN_UNTIL(w.n_asked == 2);
	ck_assert(!session_watch_is_isolated(w.watch) && w.troubles.list.n == 0);
	session_watch_fill(w.watch, &status);
	ck_assert(status.n_sessions == 1 && status.sessions[0].is_up && status.sessions[0].since_ms != 0);
	node_status_fini(&status);
	w.answer = DOWN;
	RUN_UNTIL(session_watch_is_isolated(w.watch));
	ck_assert_ptr_nonnull(strstr(find("bgp-down", "router 10.9.0.1")->cause, "the router said: Cease; BFD reaches it"));
	w.answer = UP;
	RUN_UNTIL(!session_watch_is_isolated(w.watch));
	ck_assert_uint_eq(w.troubles.list.n, 0);
	end_bird();
	tear_down();
}
END_TEST

START_TEST(a_bird_that_ends_or_hangs_is_missed)
{
	set_up(BGP_OPERATOR);
	start_bird(UP);
	RUN_UNTIL(w.n_asked == 2);
	end_bird();
	RUN_UNTIL(session_watch_is_isolated(w.watch));
	ck_assert_ptr_nonnull(find("bird-down", "BIRD"));
	start_bird(UP);
	RUN_UNTIL(!session_watch_is_isolated(w.watch));
	ck_assert_uint_eq(w.troubles.list.n, 0);
	w.answer = NULL;
	RUN_UNTIL(session_watch_is_isolated(w.watch));
	ck_assert_ptr_nonnull(strstr(find("bird-down", "BIRD")->cause, "no answer"));
	end_bird();
	tear_down();
}
END_TEST

START_TEST(what_was_never_up_has_some_seconds_to_come)
{
	set_up(BGP_WRITTEN);
	const uint64_t began_ms = uv_now(&w.loop);
	RUN_UNTIL(session_watch_is_isolated(w.watch));
	ck_assert_uint_ge(uv_now(&w.loop) - began_ms, SESSION_WATCH_GRACE_MS);
	ck_assert_ptr_nonnull(strstr(find("bird-down", "BIRD")->cause, "no such file or directory"));
	tear_down();
}
END_TEST

#define PEER(n, state) \
	"1002-peer_r" n " BGP --- start 09:11:36.054\n1006-  BGP state: " state "\n  Neighbor address: 10.9.0." n "\n"

START_TEST(the_hint_of_the_furthest_attempt_is_kept_for_a_while)
{
	set_up(BGP_WRITTEN);
	start_bird(PEER("1", "OpenSent") "0000 \n0000 \n");
	RUN_UNTIL(session_watch_is_isolated(w.watch));
	const uint32_t n_asked = w.n_asked;
	w.answer = DOWN;
	RUN_UNTIL(strstr(find("bgp-down", "router 10.9.0.1")->cause, "TTL security") == NULL);
	ck_assert_uint_ge(w.n_asked - n_asked, SESSION_WATCH_HINT_MS / SESSION_WATCH_MS - 1);
	end_bird();
	tear_down();
}
END_TEST

START_TEST(a_peer_that_is_added_has_some_seconds_to_come)
{
	set_up(BGP_WRITTEN);
	start_bird(UP);
	RUN_UNTIL(w.n_asked == 10);
	const uint64_t added_ms = uv_now(&w.loop);
	w.answer = PEER("2", "Connect") UP;
	RUN_UNTIL(find("bgp-down", "router 10.9.0.2") != NULL);
	ck_assert_uint_ge(uv_now(&w.loop) - added_ms, SESSION_WATCH_GRACE_MS);
	end_bird();
	tear_down();
}
END_TEST

START_TEST(bfd_has_some_seconds_to_follow_its_bgp_session)
{
	set_up(BGP_WRITTEN);
	const uint64_t began_ms = uv_now(&w.loop);
	start_bird(PEER("1", "Established") "0000 \n1020-bfd1:\n 10.9.0.1 veb Down 09:11:36.013 1.000 0.000\n0000 \n");
	RUN_UNTIL(find("bfd-down", "router 10.9.0.1") != NULL);
	ck_assert_uint_ge(uv_now(&w.loop) - began_ms, SESSION_WATCH_GRACE_MS);
	ck_assert_uint_eq(w.troubles.list.n, 1);
	end_bird();
	tear_down();
}
END_TEST

#define LINK_LOCAL(state, details)                                                                       \
	"1002-peer_r BGP --- start\n1006-  BGP state: " state "\n  Neighbor address: fe80::1%own0\n" details \
	"0000 \n0000 \n"

static const char *cause_after(const char *answer)
{
	const uint32_t n_asked = w.n_asked;
	w.answer = answer;
	RUN_UNTIL(w.n_asked == n_asked + 3);
	const struct trouble *t = find("bgp-down", "router fe80::1%own0");
	return t != NULL ? t->cause : "";
}

START_TEST(a_notification_outlasts_birds_retries_but_not_the_next_session)
{
	static const char up[] = LINK_LOCAL("Established", "");
	static const char reset[] = LINK_LOCAL("Active", "  Last error: Socket: Connection reset by peer\n");
	set_up(BGP_WRITTEN);
	start_bird(up);
	ck_assert_str_eq(cause_after(up), "");
	(void)cause_after(LINK_LOCAL("Idle", "  Last error: Received: Administrative shutdown\n"));
	ck_assert_str_eq(cause_after(reset), "the router said: Administrative shutdown");
	ck_assert_str_eq(cause_after(up), "");
	ck_assert_str_eq(cause_after(reset), "BIRD's last error: Socket: Connection reset by peer; the router may not know "
	                                     "this address, or have a session with another speaker there");
	end_bird();
	tear_down();
}
END_TEST

START_TEST(a_start_waits_for_the_sessions_but_not_for_ever)
{
	set_up(BGP_WRITTEN);
	ck_assert(session_watch_is_starting(w.watch));
	start_bird(DOWN);
	RUN_UNTIL(w.n_asked == 2);
	ck_assert(session_watch_is_starting(w.watch));
	w.answer = UP;
	RUN_UNTIL(w.n_asked == 4);
	ck_assert(!session_watch_is_starting(w.watch));
	w.answer = DOWN;
	RUN_UNTIL(w.n_asked == SESSION_WATCH_GRACE_MS / SESSION_WATCH_MS + 2);
	ck_assert(!session_watch_is_starting(w.watch));
	end_bird();
	tear_down();
}
END_TEST

START_TEST(only_a_bird_3_with_our_file_is_made_to_scan_and_once_after_each_start)
{
	static const struct {
		enum bgp_mode mode;
		bool is_bird_3;
		uint32_t n_scans;
	} rows[] = { { BGP_WRITTEN, true, 2 }, { BGP_WRITTEN, false, 0 }, { BGP_OPERATOR, true, 0 } };
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		set_up(rows[i].mode);
		w.is_bird_3 = rows[i].is_bird_3;
		for (int start = 0; start < 2; start++) {
			struct node_status status = { 0 };
			w.n_asked = 0;
			start_bird(UP);
			RUN_UNTIL(w.n_asked == 3);
			session_watch_fill(w.watch, &status);
			ck_assert(status.n_sessions == 1 && status.sessions[0].bfd == BFD_UP);
			node_status_fini(&status);
			end_bird();
			RUN_UNTIL(find("bird-down", "BIRD") != NULL);
		}
		ck_assert_uint_eq(w.n_scans, rows[i].n_scans);
		tear_down();
	}
}
END_TEST

SUITE_MAIN("session watch", only_a_bird_3_with_our_file_is_made_to_scan_and_once_after_each_start,
           a_start_waits_for_the_sessions_but_not_for_ever,
           a_notification_outlasts_birds_retries_but_not_the_next_session,
           bfd_has_some_seconds_to_follow_its_bgp_session, the_hint_of_the_furthest_attempt_is_kept_for_a_while,
           a_peer_that_is_added_has_some_seconds_to_come, a_session_that_was_up_is_missed_at_once_and_back_when_it_is,
           a_bird_that_ends_or_hangs_is_missed, what_was_never_up_has_some_seconds_to_come)
