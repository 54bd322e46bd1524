// Many connect at once: whose turn comes when, who is told to wait, and what a listener does without descriptors.
#include "tests/support/suite.h"

#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/memory.h"
#include "common/io/os/clock.h"
#include "common/io/rpc/conn.h"
#include "common/io/os/log.h"
#include "common/tls/session.h"
#include "tests/support/test_pki.h"

enum { WATCHDOG_MS = 20000, N_SILENT = 200, ALL_AT_ONCE = 16 };

struct end {
	struct conn *conn; // NULL once closed
	bool is_open;
	struct error reason;
};

static uv_loop_t loop;
static uv_timer_t watchdog;
static struct sockaddr_in where;
static char address[32];
static struct credentials *manager_credentials;
static struct credentials *client_credentials;
static struct conn_listener *listener;
static int silent[N_SILENT];
static bool does_lead;
static uint64_t heard_ms;
static uint32_t n_messages;
static uint32_t n_in_turn; // of the loop
static uint32_t most_in_turn;

#define RUN_UNTIL(condition) \
	while (!(condition))     \
	ck_assert(uv_run(&loop, UV_RUN_ONCE) || (condition))

static void on_watchdog(uv_timer_t *timer)
{
	ck_abort_msg("the test did not get there in %d ms", WATCHDOG_MS);
}

static struct conn_turns turns(void)
{
	return conn_listener_turns(listener);
}

static void end_open(struct conn *c, void *user)
{
	((struct end *)user)->is_open = true;
}

static void end_close(struct conn *c, const struct error *reason, void *user)
{
	struct end *e = user;
	e->conn = NULL;
	e->reason = *reason;
}

static const struct conn_handler end_handler = { .on_open = end_open, .on_close = end_close };

static void manager_close(struct conn *c, const struct error *reason, void *user)
{
}

// Takes longer than the connections' part of a turn.
static void manager_message(struct conn *c, struct message *m, void *user)
{
	clock_sleep(11);
	n_messages++;
	if (++n_in_turn > most_in_turn)
		most_in_turn = n_in_turn;
}

static void on_turn(uv_prepare_t *turn)
{
	n_in_turn = 0;
}

static void manager_accept(struct conn *c, void *user)
{
}

static const struct conn_handler manager_handler = { .on_message = manager_message, .on_close = manager_close };

static bool leads(void *user)
{
	return does_lead;
}

static uint64_t leader_heard_ms(void *user)
{
	return heard_ms;
}

// Takes the credentials.
static void set_up_as(struct credentials *manager, uint32_t n_threads)
{
	socklen_t n = sizeof where;
	where = (struct sockaddr_in){ .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
	int fd = socket(AF_INET, SOCK_STREAM, 0);
	ck_assert_int_eq(bind(fd, (struct sockaddr *)&where, n), 0);
	ck_assert_int_eq(getsockname(fd, (struct sockaddr *)&where, &n), 0);
	close(fd);
	snprintf(address, sizeof address, "127.0.0.1:%u", ntohs(where.sin_port));
	log_set_level(LOG_ERROR);
	does_lead = true;
	heard_ms = 0;
	uv_loop_init(&loop);
	uv_timer_init(&loop, &watchdog);
	uv_timer_start(&watchdog, on_watchdog, WATCHDOG_MS, 0);
	uv_unref((uv_handle_t *)&watchdog);
	manager_credentials = manager;
	client_credentials = test_credentials("agent/host1");
	struct conn_listener_config config = { .address = address,
		                                   .credentials = manager_credentials,
		                                   .handler = &manager_handler,
		                                   .max_conns = 1000,
		                                   .n_threads = n_threads,
		                                   .leads = leads,
		                                   .leader_heard_ms = leader_heard_ms,
		                                   .on_accept = manager_accept };
	ck_assert_int_eq(conn_listener_create(&loop, &config, &listener, NULL), 0);
}

static void set_up(uint32_t n_threads)
{
	set_up_as(test_credentials("manager/1"), n_threads);
}

static void tear_down(void)
{
	conn_listener_destroy(listener);
	uv_close((uv_handle_t *)&watchdog, NULL);
	uv_run(&loop, UV_RUN_DEFAULT);
	ck_assert_int_eq(uv_loop_close(&loop), 0); // nothing is left over
	credentials_unref(manager_credentials);
	credentials_unref(client_credentials);
}

static void connect_end(struct end *e, bool seeks_leader, bool is_patient, bool is_urgent)
{
	struct conn_config config = { .address = address,
		                          .credentials = client_credentials,
		                          .handler = &end_handler,
		                          .user = e,
		                          .seeks_leader = seeks_leader,
		                          .is_patient = is_patient,
		                          .is_urgent = is_urgent };
	*e = (struct end){ 0 };
	ck_assert_int_eq(conn_connect(&loop, &config, &e->conn, NULL), 0);
}

static void close_end(struct end *e)
{
	if (e->conn != NULL)
		conn_close(e->conn);
	RUN_UNTIL(e->conn == NULL);
}

static int connect_plainly(void)
{
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	ck_assert_int_eq(connect(fd, (struct sockaddr *)&where, sizeof where), 0);
	return fd;
}

// Agents that say their first word, and nothing more.
static void begin_silent_agents(void)
{
	size_t n;
	struct tls_session *client = tls_session_create(client_credentials, false);
	tls_session_introduce(client, &(struct hello){ .is_patient = true });
	ck_assert_int_eq(tls_session_receive(client, NULL, 0, NULL), 0);
	uint8_t *hello = tls_session_take_output(client, &n);
	for (int i = 0; i < N_SILENT; i++) {
		silent[i] = connect_plainly();
		ck_assert_int_eq(send(silent[i], hello, n, MSG_NOSIGNAL), (ssize_t)n);
	}
	memory_free(hello);
	tls_session_destroy(client);
	RUN_UNTIL(turns().n_handshakes == ALL_AT_ONCE && turns().n_waiting == N_SILENT - ALL_AT_ONCE);
}

static void end_silent_agents(void)
{
	for (int i = 0; i < N_SILENT; i++)
		close(silent[i]);
}

START_TEST(operators_go_first_then_agents_whose_vms_wait_and_few_are_secured_at_a_time)
{
	struct end operator, urgent, patient;
	set_up(2);
	begin_silent_agents();
	connect_end(&patient, false, true, false);
	connect_end(&urgent, false, true, true);
	connect_end(&operator, true, false, false);
	RUN_UNTIL(operator.is_open && urgent.is_open);
	ck_assert(!patient.is_open);
	ck_assert_uint_lt(turns().n_handshakes, N_SILENT);
	end_silent_agents();
	close_end(&operator);
	close_end(&urgent);
	close_end(&patient);
	tear_down();
}
END_TEST

START_TEST(a_connection_that_goes_away_while_it_waits_costs_no_handshake)
{
	set_up(0);
	begin_silent_agents();
	end_silent_agents();
	RUN_UNTIL(turns().n_waiting == 0);
	ck_assert_uint_ge(turns().n_left, N_SILENT / 2);
	ck_assert_uint_eq(turns().n_left + turns().n_handshakes, N_SILENT);
	tear_down();
}
END_TEST

// The certificate is exchanged while threads work with the last one; then the listener ends, every other time in the middle of handshakes.
START_TEST(handshakes_that_threads_have_outlive_their_certificate_and_their_listener)
{
	enum { N = 40, ROUNDS = 10 };
	char dir[] = "/tmp/test-turns-XXXXXX";
	struct end ends[N];
	ck_assert_ptr_nonnull(mkdtemp(dir));
	test_pki_write(dir, "manager/1");
	for (int round = 0; round < ROUNDS; round++) {
		struct credentials *from_files;
		ck_assert_int_eq(credentials_load(dir, &from_files, NULL), 0);
		set_up_as(from_files, 2);
		for (int i = 0; i < N / 2; i++)
			connect_end(&ends[i], false, false, false);
		RUN_UNTIL(turns().n_handshakes > 0);
		test_pki_write(dir, "manager/1");
		for (int i = N / 2; i < N; i++)
			connect_end(&ends[i], false, false, false);
		RUN_UNTIL(turns().n_handshakes > ALL_AT_ONCE);
		for (int i = 0; round % 2 == 1 && i < N; i++)
			RUN_UNTIL(ends[i].is_open);
		for (int i = 0; i < N; i++) {
			ck_assert_ptr_nonnull(ends[i].conn); // nobody was refused
			conn_close(ends[i].conn);
		}
		tear_down();
	}
	test_pki_remove(dir);
}
END_TEST

START_TEST(an_agent_that_seeks_the_leader_waits_while_one_is_elected)
{
	struct end agent, operator;
	set_up(0);
	does_lead = false;
	connect_end(&agent, true, true, false);
	RUN_UNTIL(turns().n_waiting == 1);
	connect_end(&operator, true, false, false);
	RUN_UNTIL(operator.conn == NULL); // it does not wait
	ck_assert_int_eq(operator.reason.code, ERR_NOT_LEADER);
	ck_assert_uint_eq(turns().n_waiting, 1);
	does_lead = true;
	RUN_UNTIL(agent.is_open);
	close_end(&agent);
	tear_down();
}
END_TEST

START_TEST(an_agent_goes_on_when_another_leader_was_heard_since_it_came)
{
	struct end agent;
	set_up(0);
	does_lead = false;
	heard_ms = uv_now(&loop); // before, which says nothing: that one may be dead
	connect_end(&agent, true, true, false);
	RUN_UNTIL(turns().n_waiting == 1);
	heard_ms = UINT64_MAX;
	RUN_UNTIL(agent.conn == NULL);
	ck_assert_int_eq(agent.reason.code, ERR_NOT_LEADER);
	ck_assert_uint_eq(turns().n_turned_away, 1);
	tear_down();
}
END_TEST

// Longer than a handshake may take: only the manager's word keeps it there.
START_TEST(an_agent_waits_for_as_long_as_it_is_told_to)
{
	struct end agent;
	set_up(0);
	int door = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	socklen_t n = sizeof where;
	where.sin_port = 0;
	ck_assert_int_eq(bind(door, (struct sockaddr *)&where, n), 0);
	ck_assert_int_eq(getsockname(door, (struct sockaddr *)&where, &n), 0);
	ck_assert_int_eq(listen(door, 1), 0);
	snprintf(address, sizeof address, "127.0.0.1:%u", ntohs(where.sin_port));
	connect_end(&agent, true, true, false);
	int fd;
	RUN_UNTIL((fd = accept(door, NULL, NULL)) >= 0);
	uint64_t begin_ms = uv_hrtime() / 1000000;
	uv_timer_t second; // so that the loop has turns
	uv_timer_init(&loop, &second);
	uv_timer_start(&second, (uv_timer_cb)uv_update_time, 500, 500);
	for (uint64_t told_ms = 0; told_ms < CONN_SECURE_MS + 1000;) {
		ck_assert_ptr_nonnull(agent.conn);
		uv_run(&loop, UV_RUN_ONCE);
		if (uv_hrtime() / 1000000 - begin_ms >= told_ms + 1000) {
			ck_assert_int_eq(send(fd, hello_wait, HELLO_WAIT_BYTES, MSG_NOSIGNAL), HELLO_WAIT_BYTES);
			told_ms += 1000;
		}
	}
	close(fd);
	close(door);
	RUN_UNTIL(agent.conn == NULL);
	ck_assert_int_ne(agent.reason.code, ERR_TIMEOUT);
	uv_close((uv_handle_t *)&second, NULL);
	tear_down();
}
END_TEST

static rlim_t next_descriptor(void)
{
	int fd = dup(0);
	close(fd);
	return (rlim_t)fd;
}

START_TEST(a_listener_without_descriptors_goes_on_when_there_are_some)
{
	struct rlimit limit;
	struct end agent;
	set_up(0);
	ck_assert_int_eq(getrlimit(RLIMIT_NOFILE, &limit), 0);
	uv_run(&loop, UV_RUN_NOWAIT);
	int fd = connect_plainly();
	struct rlimit none = { .rlim_cur = next_descriptor(), .rlim_max = limit.rlim_max };
	ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &none), 0);
	RUN_UNTIL(turns().n_pauses == 2); // it tries again by itself
	ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &limit), 0);
	connect_end(&agent, false, true, false);
	RUN_UNTIL(agent.is_open);
	close(fd);
	close_end(&agent);
	tear_down();
}
END_TEST

START_TEST(the_loop_has_its_next_turn_however_many_have_something_to_say)
{
	struct end ends[8];
	uv_prepare_t turn;
	set_up(1);
	uv_prepare_init(&loop, &turn);
	uv_prepare_start(&turn, on_turn);
	for (int i = 0; i < 8; i++)
		connect_end(&ends[i], false, false, false);
	for (int i = 0; i < 8; i++)
		RUN_UNTIL(ends[i].is_open);
	for (int i = 0; i < 8; i++)
		ck_assert_int_eq(conn_send(ends[i].conn, &(struct message){ .type = MESSAGE_CLUSTER_REQUEST }), 0);
	RUN_UNTIL(n_messages == 8);
	ck_assert_uint_eq(most_in_turn, 1);
	for (int i = 0; i < 8; i++)
		close_end(&ends[i]);
	uv_close((uv_handle_t *)&turn, NULL);
	tear_down();
}
END_TEST

START_TEST(what_clients_say_of_themselves_is_read_as_it_was_written)
{
	uint8_t names[HELLO_NAMES_BYTES];
	for (int i = 0; i < 8; i++) {
		struct hello hello = { .seeks_leader = i & 1, .is_patient = i & 2, .is_urgent = i & 4 };
		size_t n = hello_write_names(&hello, names);
		struct hello read = hello_read(names, n);
		ck_assert_uint_le(n, sizeof names);
		ck_assert(read.seeks_leader == hello.seeks_leader && read.is_patient == hello.is_patient &&
		          read.is_urgent == hello.is_urgent);
	}
	static const uint8_t record[] = { 22, 3, 1, 0, 2, 1, 2 };
	ck_assert(!hello_read(record, 0).is_whole && !hello_read(record, 4).is_whole && !hello_read(record, 6).is_whole);
	ck_assert(hello_read(record, 7).is_whole && hello_read((const uint8_t *)"GET", 1).is_whole);
	uint8_t waits[2 * HELLO_WAIT_BYTES + 1] = { 0 };
	memcpy(waits, hello_wait, HELLO_WAIT_BYTES);
	ck_assert_uint_eq(hello_count_waits(waits, sizeof waits), HELLO_WAIT_BYTES);
	memcpy(waits + HELLO_WAIT_BYTES, hello_wait, HELLO_WAIT_BYTES);
	ck_assert_uint_eq(hello_count_waits(waits, sizeof waits), 2 * HELLO_WAIT_BYTES);
	ck_assert_uint_eq(hello_count_waits(waits, HELLO_WAIT_BYTES - 1), 0);
}
END_TEST

// ---- the limit for each address ----

enum { N_BEYOND = CONN_SOURCE_HANDSHAKES + 200 };

// Says an agent's first word from 127.0.0.`host`. A broken one fails the handshake as soon as that begins.
static int say_hello_from(uint8_t host, bool is_broken)
{
	static const uint8_t garbage[] = { 23, 3, 3, 0, 2, 0, 0 }; // a record that is too short to decrypt
	static uint8_t bytes[2048];
	static size_t n;
	if (n == 0) {
		struct tls_session *client = tls_session_create(client_credentials, false);
		tls_session_introduce(client, &(struct hello){ .is_patient = true });
		ck_assert_int_eq(tls_session_receive(client, NULL, 0, NULL), 0);
		uint8_t *hello = tls_session_take_output(client, &n);
		ck_assert_uint_le(n + sizeof garbage, sizeof bytes);
		memcpy(bytes, hello, n);
		memcpy(bytes + n, garbage, sizeof garbage);
		memory_free(hello);
		tls_session_destroy(client);
	}
	struct sockaddr_in from = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK - 1 + host) };
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	ck_assert_int_eq(bind(fd, (struct sockaddr *)&from, sizeof from), 0);
	ck_assert_int_eq(connect(fd, (struct sockaddr *)&where, sizeof where), 0);
	const size_t n_sent = n + (is_broken ? sizeof garbage : 0);
	ck_assert_int_eq(send(fd, bytes, n_sent, MSG_NOSIGNAL), (ssize_t)n_sent);
	return fd;
}

// Fails handshakes from that address, one after the other, until 100 connections have met the limit. Those are left open, in `fds`.
static void use_up_budget(uint8_t host, int *fds)
{
	for (uint64_t n = 0, n_tries = 1; n < 100; n_tries++) {
		ck_assert_uint_lt(n_tries, 10 * CONN_SOURCE_HANDSHAKES);
		int fd = say_hello_from(host, true);
		RUN_UNTIL(turns().n_limited > n || conn_listener_refusals(listener).n_garbled >= n_tries);
		if (turns().n_limited > n)
			fds[n++] = fd;
		else
			close(fd);
	}
}

static uint64_t handshakes_allowed(uint64_t since_ms)
{
	return CONN_SOURCE_HANDSHAKES + (uv_now(&loop) - since_ms) / CONN_SOURCE_INTERVAL_MS;
}

START_TEST(an_address_whose_handshakes_fail_is_slowed_down_and_others_are_not)
{
	int fds[100];
	struct end other;
	set_up(0);
	const uint64_t began_ms = uv_now(&loop);
	use_up_budget(2, fds);
	ck_assert_uint_ge(turns().n_handshakes, CONN_SOURCE_HANDSHAKES);
	ck_assert_uint_le(turns().n_handshakes, handshakes_allowed(began_ms));
	ck_assert_uint_eq(turns().n_waiting, 0); // or the manager would take no host for gone meanwhile
	connect_end(&other, false, true, false);
	RUN_UNTIL(other.is_open);
	ck_assert_uint_eq(turns().n_limited, 100);
	const uint64_t n_before = turns().n_handshakes;
	RUN_UNTIL(turns().n_handshakes >= n_before + 5);
	ck_assert_uint_le(turns().n_handshakes - 1, handshakes_allowed(began_ms));
	close_end(&other);
	tear_down(); // with connections that still wait for their address
	for (int i = 0; i < 100; i++)
		close(fds[i]);
}
END_TEST

START_TEST(a_good_client_at_a_limited_address_is_let_in_when_the_failures_end)
{
	int fds[100];
	struct end good;
	set_up(0);
	use_up_budget(1, fds);
	connect_end(&good, false, true, false);
	RUN_UNTIL(turns().n_limited == 101);
	for (int i = 0; i < 100; i++)
		close(fds[i]);
	RUN_UNTIL(good.is_open);
	close_end(&good);
	tear_down();
}
END_TEST

START_TEST(handshakes_that_stay_unfinished_count_against_their_address)
{
	int fds[N_BEYOND];
	struct end good;
	set_up(0);
	for (int i = 0; i < 100; i++) { // quick clients teach the listener not to wait long for slow ones
		connect_end(&good, false, false, false);
		RUN_UNTIL(good.is_open);
		close_end(&good);
	}
	const uint64_t began_ms = uv_now(&loop);
	for (int i = 0; i < N_BEYOND; i++)
		fds[i] = say_hello_from(2, false);
	RUN_UNTIL(turns().n_limited > 0);
	ck_assert_uint_le(turns().n_handshakes - 100, handshakes_allowed(began_ms));
	tear_down();
	for (int i = 0; i < N_BEYOND; i++)
		close(fds[i]);
}
END_TEST

// In waves, whose connections are closed before the next one comes.
static void come_beyond_the_budget(bool is_leader)
{
	enum { WAVE = 24 };
	struct end ends[WAVE];
	uint64_t n = 0;
	set_up(0);
	does_lead = is_leader;
	for (; n < N_BEYOND; n += WAVE) {
		uv_timer_start(&watchdog, on_watchdog, WATCHDOG_MS, 0);
		for (int i = 0; i < WAVE; i++)
			connect_end(&ends[i], true, does_lead, false);
		for (int i = 0; i < WAVE; i++) {
			RUN_UNTIL(ends[i].is_open || ends[i].conn == NULL);
			ck_assert_int_eq(ends[i].reason.code, does_lead ? 0 : ERR_NOT_LEADER);
		}
		for (int i = 0; i < WAVE; i++)
			close_end(&ends[i]);
	}
	ck_assert_uint_eq(turns().n_handshakes, n);
	ck_assert_uint_eq(turns().n_limited, 0);
	tear_down();
}

START_TEST(good_clients_of_one_address_never_meet_the_limit)
{
	come_beyond_the_budget(true);
}
END_TEST

START_TEST(neither_do_those_that_are_sent_on_to_the_leader)
{
	come_beyond_the_budget(false);
}
END_TEST

SUITE_MAIN("conn-turns", an_address_whose_handshakes_fail_is_slowed_down_and_others_are_not,
           a_good_client_at_a_limited_address_is_let_in_when_the_failures_end,
           handshakes_that_stay_unfinished_count_against_their_address,
           good_clients_of_one_address_never_meet_the_limit, neither_do_those_that_are_sent_on_to_the_leader,
           handshakes_that_threads_have_outlive_their_certificate_and_their_listener,
           operators_go_first_then_agents_whose_vms_wait_and_few_are_secured_at_a_time,
           a_connection_that_goes_away_while_it_waits_costs_no_handshake,
           an_agent_that_seeks_the_leader_waits_while_one_is_elected,
           an_agent_goes_on_when_another_leader_was_heard_since_it_came, an_agent_waits_for_as_long_as_it_is_told_to,
           a_listener_without_descriptors_goes_on_when_there_are_some,
           the_loop_has_its_next_turn_however_many_have_something_to_say,
           what_clients_say_of_themselves_is_read_as_it_was_written)
