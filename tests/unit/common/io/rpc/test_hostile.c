// What a port that everybody can reach has to bear: garbage, half a handshake, those that say nothing, bad certificates, huge frames.
// Each is refused and counted, and a good connection beside it notices nothing.
#include "tests/support/suite.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "common/base/memory.h"
#include "common/io/rpc/conn.h"
#include "common/io/os/log.h"
#include "common/tls/session.h"
#include "tests/support/test_pki.h"

enum { MAX_CONNS = 4, WATCHDOG_MS = 20000 };

struct end {
	struct conn *conn; // NULL once closed
	bool is_open;
	uint32_t n_messages;
	struct error reason;
};

static uv_loop_t loop;
static uv_timer_t watchdog;
static char address[32];
static struct credentials *manager_credentials;
static struct credentials *friend_credentials;
static struct conn_listener *listener;
static struct end friend; // who is let in, and must not notice anything
static uint32_t n_accepted;

#define RUN_UNTIL(condition) \
	while (!(condition))     \
	ck_assert(uv_run(&loop, UV_RUN_ONCE) || (condition))

static void on_watchdog(uv_timer_t *timer)
{
	ck_abort_msg("the test did not get there in %d ms", WATCHDOG_MS);
}

// ---- the manager: answers every message by a ping of its own kind ----

static void manager_message(struct conn *c, struct message *m, void *user)
{
	(void)conn_send(c, &(struct message){ .type = MESSAGE_CLUSTER_REQUEST });
}

static void manager_close(struct conn *c, const struct error *reason, void *user)
{
}

static void manager_accept(struct conn *c, void *user)
{
	n_accepted++;
}

static const struct conn_handler manager_handler = { .on_message = manager_message, .on_close = manager_close };

// ---- clients ----

static void end_open(struct conn *c, void *user)
{
	((struct end *)user)->is_open = true;
}

static void end_message(struct conn *c, struct message *m, void *user)
{
	((struct end *)user)->n_messages++;
}

static void end_close(struct conn *c, const struct error *reason, void *user)
{
	struct end *e = user;
	e->conn = NULL;
	e->reason = *reason;
}

static const struct conn_handler end_handler = { .on_open = end_open,
	                                             .on_message = end_message,
	                                             .on_close = end_close };

static void connect_end(struct end *e, struct credentials *credentials)
{
	struct conn_config config = { .address = address, .credentials = credentials, .handler = &end_handler, .user = e };
	*e = (struct end){ 0 };
	ck_assert_int_eq(conn_connect(&loop, &config, &e->conn, NULL), 0);
}

// A plain socket that says n bytes.
static int throw(const void *bytes, size_t n)
{
	struct sockaddr_in where;
	uv_ip4_addr("127.0.0.1", atoi(strchr(address, ':') + 1), &where);
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	ck_assert_int_eq(connect(fd, (struct sockaddr *)&where, sizeof where), 0);
	ck_assert_int_eq(send(fd, bytes, n, MSG_NOSIGNAL), (ssize_t)n);
	return fd;
}

static struct conn_refusals refusals(void)
{
	return conn_listener_refusals(listener);
}

// Whoever was let in is still served.
static void check_friend(void)
{
	uint32_t n = friend.n_messages;
	ck_assert_int_eq(conn_send(friend.conn, &(struct message){ .type = MESSAGE_CLUSTER_REQUEST }), 0);
	RUN_UNTIL(friend.n_messages > n);
}

static void set_up(void)
{
	struct sockaddr_in where = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
	socklen_t n = sizeof where;
	int fd = socket(AF_INET, SOCK_STREAM, 0);
	ck_assert_int_eq(bind(fd, (struct sockaddr *)&where, n), 0);
	ck_assert_int_eq(getsockname(fd, (struct sockaddr *)&where, &n), 0);
	close(fd);
	snprintf(address, sizeof address, "127.0.0.1:%u", ntohs(where.sin_port));
	log_set_level(LOG_ERROR);
	uv_loop_init(&loop);
	uv_timer_init(&loop, &watchdog);
	uv_timer_start(&watchdog, on_watchdog, WATCHDOG_MS, 0);
	uv_unref((uv_handle_t *)&watchdog);
	manager_credentials = test_credentials("manager/1");
	friend_credentials = test_credentials("operator/friend");
	struct conn_listener_config config = { .address = address,
		                                   .credentials = manager_credentials,
		                                   .handler = &manager_handler,
		                                   .max_conns = MAX_CONNS,
		                                   .on_accept = manager_accept };
	ck_assert_int_eq(conn_listener_create(&loop, &config, &listener, NULL), 0);
	connect_end(&friend, friend_credentials);
	RUN_UNTIL(friend.is_open);
}

static void tear_down(void)
{
	check_friend();
	conn_close(friend.conn);
	conn_listener_destroy(listener);
	uv_close((uv_handle_t *)&watchdog, NULL);
	uv_run(&loop, UV_RUN_DEFAULT);
	ck_assert_int_eq(uv_loop_close(&loop), 0); // nothing is left over
	credentials_unref(manager_credentials);
	credentials_unref(friend_credentials);
}

START_TEST(garbage_is_refused_and_counted)
{
	static const char *const garbage[] = { "GET / HTTP/1.1\r\nHost: ananta\r\n\r\n", "SSH-2.0-OpenSSH_9.2p1\r\n",
		                                   "\xff\xff\xff\xff\xff\xff",
		                                   "\x16\x03\x01\x00\x05\x01\xff\xff\xff\xff" }; // a ClientHello of 16 MB
	set_up();
	for (uint64_t i = 0; i < sizeof garbage / sizeof *garbage; i++) {
		int fd = throw(garbage[i], strlen(garbage[i]) + 1);
		close(fd);
		RUN_UNTIL(refusals().n_garbled == i + 1);
		check_friend();
	}
	ck_assert_uint_eq(n_accepted, 1);
	tear_down();
}
END_TEST

START_TEST(half_a_handshake_ends_in_time_however_slowly_it_goes_on)
{
	set_up();
	struct tls_session *client = tls_session_create(friend_credentials, false);
	size_t n;
	ck_assert_int_eq(tls_session_receive(client, NULL, 0, NULL), 0);
	uint8_t *hello = tls_session_take_output(client, &n);
	ck_assert_uint_gt(n, 100);
	int gone = throw(hello, n / 2);
	close(gone); // in the middle of it
	RUN_UNTIL(refusals().n_garbled == 1);
	int silent = throw("", 0);
	int slow = throw(hello, 10);
	int slow_later = throw(hello, n);
	ck_assert_int_eq(send(slow_later, "\x17\x03\x03\x10\x00", 5, MSG_NOSIGNAL), 5); // a record of 4 KB begins
	uint64_t begin_ms = uv_hrtime() / 1000000;
	for (size_t at = 10; refusals().n_slow < 3;) {
		check_friend();
		if (uv_hrtime() / 1000000 - begin_ms >= (at - 9) * CONN_SECURE_MS / 50 &&
		    at < n - 1) { // fifty bytes in the time that it has
			(void)!send(slow, hello + at++, 1, MSG_NOSIGNAL | MSG_DONTWAIT);
			(void)!send(slow_later, "", 1, MSG_NOSIGNAL | MSG_DONTWAIT);
		}
		uv_run(&loop, UV_RUN_ONCE);
	}
	ck_assert_uint_ge(uv_hrtime() / 1000000 - begin_ms, CONN_SECURE_MS - 100);
	close(silent);
	close(slow);
	close(slow_later);
	memory_free(hello);
	tls_session_destroy(client);
	tear_down();
}
END_TEST

START_TEST(a_certificate_that_does_not_hold_is_refused_before_anybody_hears_of_the_connection)
{
	uint64_t now_s = (uint64_t)time(NULL);
	struct pki_validity past = { now_s - 7200, now_s - 3600 };
	struct pki_validity now = { now_s - 3600, now_s + 3600 };
	struct pki_pair foreign;
	struct end e;
	set_up();
	ck_assert_int_eq(pki_create_authority("elsewhere", "", &now, &foreign, NULL), 0);
	struct credentials *bad[] = { test_credentials_of(test_authority(), "operator/late", &past),
		                          test_credentials_of(&foreign, "operator/eve", &now) };
	for (uint64_t i = 0; i < 2; i++) {
		connect_end(&e, bad[i]);
		RUN_UNTIL(e.conn == NULL);
		ck_assert(!e.is_open);
		ck_assert_int_eq(e.reason.code, ERR_DENIED);
		ck_assert_ptr_nonnull(strstr(e.reason.text, "refuses the certificate of this side"));
		ck_assert_uint_eq(refusals().n_denied, i + 1);
		credentials_unref(bad[i]);
	}
	ck_assert_uint_eq(n_accepted, 1);
	pki_pair_fini(&foreign);
	tear_down();
}
END_TEST

// A peer that was let in and then says that 4 GB follow.
START_TEST(a_frame_of_4_gb_ends_its_connection_only)
{
	uint8_t bytes[4096];
	size_t n;
	set_up();
	struct tls_session *client = tls_session_create(friend_credentials, false);
	ck_assert_int_eq(tls_session_receive(client, NULL, 0, NULL), 0);
	uint8_t *out = tls_session_take_output(client, &n);
	int fd = throw(out, n);
	memory_free(out);
	while (!tls_session_is_ready(client)) {
		ssize_t n_read = recv(fd, bytes, sizeof bytes, MSG_DONTWAIT);
		if (n_read > 0)
			ck_assert_int_eq(tls_session_receive(client, bytes, (size_t)n_read, NULL), 0);
		else
			uv_run(&loop, UV_RUN_NOWAIT);
	}
	ck_assert_int_eq(tls_session_write(client, (const uint8_t *)"\xff\xff\xff\xff", 4), 0);
	out = tls_session_take_output(client, &n);
	ck_assert_int_eq(send(fd, out, n, MSG_NOSIGNAL), (ssize_t)n);
	memory_free(out);
	RUN_UNTIL(refusals().n_bad_frames == 1);
	ck_assert_uint_eq(n_accepted, 2);
	close(fd);
	tls_session_destroy(client);
	tear_down();
}
END_TEST

START_TEST(those_that_have_not_shown_who_they_are_make_room_for_those_that_will)
{
	int silent[MAX_CONNS + 2];
	struct end late;
	set_up();
	for (int i = 0; i < MAX_CONNS + 2; i++)
		silent[i] = throw("", 0);
	connect_end(&late, friend_credentials);
	RUN_UNTIL(late.is_open);
	ck_assert_uint_eq(refusals().n_full, 4); // of 8 connections 4 are left: two friends, two silent ones
	conn_close(late.conn);
	RUN_UNTIL(late.conn == NULL);
	for (int i = 0; i < MAX_CONNS + 2; i++)
		close(silent[i]);
	tear_down();
}
END_TEST

SUITE_MAIN("conn-hostile", garbage_is_refused_and_counted, half_a_handshake_ends_in_time_however_slowly_it_goes_on,
           a_certificate_that_does_not_hold_is_refused_before_anybody_hears_of_the_connection,
           a_frame_of_4_gb_ends_its_connection_only,
           those_that_have_not_shown_who_they_are_make_room_for_those_that_will)
