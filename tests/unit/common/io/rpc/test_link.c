// conn and manager_link against managers that a test plays itself, on loopback, in one event loop. Everything is driven by
// events; a watchdog timer fails a test that does not get there.
#include "tests/support/suite.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/base/memory.h"
#include "common/io/os/clock.h"
#include "common/io/rpc/conn.h"
#include "common/io/os/log.h"
#include "common/io/rpc/manager_link.h"
#include "common/model/objects/store.h"
#include "common/model/schema.h"
#include "tests/support/test_pki.h"
#include "tests/support/vip_builder.h"

#define N_MANAGERS 2
#define WATCHDOG_MS 20000

struct fake_manager {
	char address[ENDPOINT_TEXT_BYTES];
	struct conn_listener *listener;
	struct conn *conn; // the newest
	uint32_t n_accepted;
	uint32_t n_messages;
	uint64_t acked;
	struct subscribe subscribe; // the last
	bool is_follower; // and says so to who seeks a leader
	void (*on_message)(struct fake_manager *m, struct conn *c, struct message *msg);
};

static uv_loop_t loop;
static uv_timer_t watchdog;
static struct fake_manager managers[N_MANAGERS];
static struct manager_link *test_link;
static struct credentials *manager_credentials;
static struct store store;
static uint32_t n_updates;
static uint32_t n_snapshots;
static uint64_t last_version;

static void on_watchdog(uv_timer_t *timer)
{
	ck_abort_msg("the test did not get there in %d ms", WATCHDOG_MS);
}

static void manager_message(struct conn *c, struct message *msg, void *user)
{
	struct fake_manager *m = user;
	m->n_messages++;
	if (msg->type == MESSAGE_SUBSCRIBE)
		m->subscribe = msg->subscribe;
	if (msg->type == MESSAGE_ACK)
		m->acked = msg->ack.version;
	m->on_message(m, c, msg);
}

static void manager_close(struct conn *c, const struct error *reason, void *user)
{
	struct fake_manager *m = user;
	if (m->conn == c)
		m->conn = NULL;
}

static const struct conn_handler manager_handler = { .on_message = manager_message, .on_close = manager_close };

static void manager_accept(struct conn *c, void *user)
{
	struct fake_manager *m = user;
	conn_set_user(c, m);
	m->conn = c;
	m->n_accepted++;
}

static bool manager_leads(void *user)
{
	return !((struct fake_manager *)user)->is_follower;
}

static void start_manager(struct fake_manager *m)
{
	struct error err = { 0 };
	struct conn_listener_config config = { .address = m->address,
		                                   .credentials = manager_credentials,
		                                   .max_conns = 4,
		                                   .handler = &manager_handler,
		                                   .leads = manager_leads,
		                                   .on_accept = manager_accept,
		                                   .user = m };
	ck_assert_msg(conn_listener_create(&loop, &config, &m->listener, &err) == 0, "%s", err.text);
}

// A port that was free a moment ago.
static void choose_address(char *address)
{
	struct sockaddr_in where = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
	socklen_t n = sizeof where;
	int fd = socket(AF_INET, SOCK_STREAM, 0);
	ck_assert_int_eq(bind(fd, (struct sockaddr *)&where, n), 0);
	ck_assert_int_eq(getsockname(fd, (struct sockaddr *)&where, &n), 0);
	close(fd);
	snprintf(address, ENDPOINT_TEXT_BYTES, "127.0.0.1:%u", ntohs(where.sin_port));
}

static void say_nothing(struct fake_manager *m, struct conn *c, struct message *msg)
{
}

static void set_up(void)
{
	log_set_level(LOG_ERROR);
	uv_loop_init(&loop);
	uv_timer_init(&loop, &watchdog);
	uv_timer_start(&watchdog, on_watchdog, WATCHDOG_MS, 0);
	uv_unref((uv_handle_t *)&watchdog);
	store_init(&store);
	manager_credentials = test_credentials("manager/1");
	for (int i = 0; i < N_MANAGERS; i++) {
		choose_address(managers[i].address);
		managers[i].on_message = say_nothing;
	}
}

static void tear_down(void)
{
	manager_link_destroy(test_link);
	for (int i = 0; i < N_MANAGERS; i++) {
		conn_listener_destroy(managers[i].listener);
		if (managers[i].conn != NULL)
			conn_close(managers[i].conn);
	}
	uv_close((uv_handle_t *)&watchdog, NULL);
	uv_run(&loop, UV_RUN_DEFAULT);
	ck_assert_int_eq(uv_loop_close(&loop), 0); // nothing is left over
	store_fini(&store);
	credentials_unref(manager_credentials);
}

static bool is_short_of_memory;

static int take_update(struct update *u, void *user)
{
	bool is_snapshot = update_is_snapshot(u);
	if (is_short_of_memory)
		return ERR_NO_MEMORY;
	n_updates++;
	n_snapshots += is_snapshot;
	ck_assert_int_eq(store_apply_update(&store, &u->changes, is_snapshot, u->to_version), 0);
	last_version = u->to_version;
	return 0;
}

static void fill_status(struct node_status *status, void *user)
{
	strcpy(status->state, "announcing");
	status->n_counters = 1;
	status->counters = memory_array(1, sizeof *status->counters);
	strcpy(status->counters[0].name, "rx_packets");
	status->counters[0].value = 7;
}

static void (*on_notice)(const struct message *m, void *user);

static void create_link_with(bool subscribes, struct credentials *credentials)
{
	const char *list[] = { managers[0].address, managers[1].address };
	struct manager_link_config config = {
		.managers = list,
		.n_managers = N_MANAGERS,
		.credentials = credentials,
		.subscribes = subscribes,
		.subscribe = { .role = ROLE_MUX,
		               .node = { .name = "mux1", .addr = test_addr("10.0.0.31"), .addr6 = test_addr("2001:db8::31") } },
		.handler = { .on_update = take_update, .on_status_request = fill_status, .on_notice = on_notice },
	};
	struct error err = { 0 };
	ck_assert_msg(manager_link_create(&loop, &config, &test_link, &err) == 0, "%s", err.text);
	credentials_unref(credentials);
}

static void create_link(bool subscribes)
{
	create_link_with(subscribes, test_credentials("mux/mux1"));
}

#define RUN_UNTIL(condition) \
	while (!(condition))     \
	ck_assert(uv_run(&loop, UV_RUN_ONCE) || (condition))

static void redirect_to_second(struct fake_manager *m, struct conn *c, struct message *msg)
{
	struct message reply = { .type = MESSAGE_REDIRECT, .request_id = msg->request_id };
	strcpy(reply.leader, managers[1].address);
	conn_send(c, &reply);
}

static void send_part(struct conn *c, uint64_t from, uint64_t to, bool more, const char *name)
{
	struct message m = { .type = MESSAGE_UPDATE,
		                 .schema = SCHEMA_OLDEST,
		                 .update = { .from_version = from, .to_version = to, .more = more } };
	struct change change = test_put_node(OBJECT_MUX, name, "10.0.0.31");
	ck_assert_int_eq(change_list_append(&m.update.changes, &change), 0);
	ck_assert_int_eq(conn_send(c, &m), 0);
	message_fini(&m);
}

static void lead(struct fake_manager *m, struct conn *c, struct message *msg)
{
	if (msg->type == MESSAGE_SUBSCRIBE) {
		send_part(c, 0, 5, true, "mux1");
		send_part(c, 0, 5, false, "mux2");
	} else if (msg->type == MESSAGE_COMMAND_REQUEST) {
		conn_send(c, &(struct message){ .type = MESSAGE_COMMAND_REPLY, .request_id = msg->request_id, .version = 6 });
	}
}

START_TEST(a_subscriber_follows_the_redirect_and_takes_a_snapshot_in_parts)
{
	set_up();
	start_manager(&managers[0]);
	start_manager(&managers[1]);
	managers[0].on_message = redirect_to_second;
	managers[1].on_message = lead;
	create_link(true);
	RUN_UNTIL(managers[1].acked == 5);
	ck_assert_uint_eq(n_updates, 1);
	ck_assert_uint_eq(n_snapshots, 1);
	ck_assert_uint_eq(store.muxes.n, 2);
	ck_assert(manager_link_is_up(test_link));
	ck_assert_uint_eq(managers[0].n_accepted, 1);

	// Then a delta, and one for a base that it does not have: it begins anew with a snapshot.
	send_part(managers[1].conn, 5, 6, false, "mux3");
	RUN_UNTIL(managers[1].acked == 6);
	ck_assert_uint_eq(store.muxes.n, 3);
	send_part(managers[1].conn, 9, 10, false, "mux4");
	RUN_UNTIL(n_snapshots == 2);
	ck_assert_uint_eq(managers[1].subscribe.have_version, 0);
	ck_assert_uint_eq(store.muxes.n, 2);
	RUN_UNTIL(managers[1].acked == 5);
	send_part(managers[1].conn, 4, 6, false, "mux4"); // it may lack what was deleted at version 5
	RUN_UNTIL(n_snapshots == 3 || managers[1].acked == 6);
	ck_assert_uint_eq(n_snapshots, 3);
	tear_down();
}
END_TEST

START_TEST(an_update_waits_for_a_busy_subscriber_on_the_same_connection)
{
	set_up();
	start_manager(&managers[0]);
	managers[0].on_message = lead;
	create_link(true);
	RUN_UNTIL(managers[0].acked == 5);
	for (uint64_t version = 6; version <= 7; version++) {
		const bool has_two_parts = version == 7;
		const uint64_t n_bytes = manager_link_received_bytes(test_link);
		manager_link_hold(test_link);
		send_part(managers[0].conn, version - 1, version, has_two_parts, "mux3");
		RUN_UNTIL(manager_link_received_bytes(test_link) > n_bytes);
		if (has_two_parts)
			send_part(managers[0].conn, version - 1, version, false, "mux4");
		manager_link_release(test_link, 0);
		manager_link_hold(test_link); // it is busy again before the update's turn
		uv_run(&loop, UV_RUN_NOWAIT);
		ck_assert_uint_eq(last_version, version - 1);
		manager_link_release(test_link, 0);
		RUN_UNTIL(managers[0].acked == version || managers[0].n_accepted > 1);
		ck_assert_uint_eq(managers[0].n_accepted, 1);
	}
	ck_assert_uint_eq(store.muxes.n, 4);
	tear_down();
}
END_TEST

START_TEST(an_update_that_could_not_be_applied_is_not_acknowledged_and_comes_again_as_a_whole)
{
	set_up();
	start_manager(&managers[0]);
	managers[0].on_message = lead;
	create_link(true);
	RUN_UNTIL(managers[0].acked == 5);
	is_short_of_memory = true;
	managers[0].on_message = say_nothing;
	uint32_t n = managers[0].n_accepted;
	send_part(managers[0].conn, 5, 6, false, "mux3");
	RUN_UNTIL(managers[0].acked == 6 || managers[0].n_accepted > n);
	ck_assert_uint_eq(managers[0].acked, 5);
	is_short_of_memory = false;
	managers[0].on_message = lead;
	RUN_UNTIL(n_snapshots == 2);
	ck_assert_uint_eq(managers[0].subscribe.have_version, 0);
	tear_down();
}
END_TEST

START_TEST(managers_of_one_family_redirect_to_those_of_the_other)
{
	struct ip_addr addr6 = test_addr("2001:db8::31");
	set_up();
	start_manager(&managers[0]);
	char port[8];
	ck_assert(text_copy(port, sizeof port, strchr(managers[1].address, ':') + 1));
	(void)text_format(managers[1].address, sizeof managers[1].address, "[::1]:%s", port);
	start_manager(&managers[1]);
	managers[0].on_message = redirect_to_second;
	managers[1].on_message = lead;
	create_link(true);
	RUN_UNTIL(managers[1].acked == 5);
	ck_assert_int_eq(strncmp(conn_peer(managers[1].conn), "[::1]:", strlen("[::1]:")), 0);
	ck_assert(ip_addr_equal(&managers[1].subscribe.node.addr6, &addr6));
	tear_down();
}
END_TEST

START_TEST(a_subscriber_comes_back_with_what_it_has)
{
	set_up();
	start_manager(&managers[1]);
	managers[1].on_message = lead;
	create_link(true); // the first manager does not live
	RUN_UNTIL(managers[1].acked == 5);
	conn_close(managers[1].conn);
	uint32_t n = managers[1].n_accepted;
	managers[1].on_message = say_nothing;
	RUN_UNTIL(managers[1].n_accepted > n && managers[1].subscribe.have_version == 5);
	ck_assert(!manager_link_is_up(test_link));
	tear_down();
}
END_TEST

static struct message status_reply;

static void keep_status(struct fake_manager *m, struct conn *c, struct message *msg)
{
	lead(m, c, msg);
	if (msg->type == MESSAGE_ACK)
		conn_send(c, &(struct message){ .type = MESSAGE_STATUS_REQUEST, .request_id = 77 });
	if (msg->type == MESSAGE_STATUS_REPLY) {
		status_reply = *msg;
		memset(&msg->status, 0, sizeof msg->status);
	}
}

// ---- leaders that were replaced ----

static void keep_status_of_term_8(struct fake_manager *m, struct conn *c, struct message *msg)
{
	if (msg->type == MESSAGE_SUBSCRIBE)
		conn_send(c, &(struct message){ .type = MESSAGE_STATUS_REQUEST, .request_id = 78, .term = 8 });
	keep_status(m, c, msg);
}

static struct fencing_token told; // by the subscriber, with its last word that a message came from the past

static void lead_in_term_7(struct fake_manager *m, struct conn *c, struct message *msg)
{
	if (msg->type == MESSAGE_SUBSCRIBE)
		conn_send(c, &(struct message){ .type = MESSAGE_UPDATE,
		                                .schema = SCHEMA_OLDEST,
		                                .term = 7,
		                                .state_version = 5,
		                                .update.to_version = 5 });
}

static void lead_in_the_past(struct fake_manager *m, struct conn *c, struct message *msg)
{
	if (msg->type == MESSAGE_SUBSCRIBE)
		conn_send(c, &(struct message){ .type = MESSAGE_UPDATE,
		                                .schema = SCHEMA_OLDEST,
		                                .term = 6,
		                                .state_version = 9,
		                                .update.to_version = 9 });
	if (msg->type == MESSAGE_STALE)
		told = msg->fencing_token;
}

static void lead_in_the_past_proven(struct fake_manager *m, struct conn *c, struct message *msg)
{
	struct message update = {
		.type = MESSAGE_UPDATE, .schema = SCHEMA_OLDEST, .term = 2, .state_version = 4, .update.to_version = 4
	};
	update.fencing_token.term = msg->fencing_token.term;
	if (msg->type == MESSAGE_SUBSCRIBE)
		conn_send(c, &update);
}

START_TEST(what_a_replaced_leader_says_is_refused_and_it_is_told_so)
{
	set_up();
	start_manager(&managers[0]);
	managers[0].on_message = lead_in_term_7;
	create_link(true);
	RUN_UNTIL(managers[0].acked == 5);
	managers[0].on_message = lead_in_the_past;
	conn_close(managers[0].conn);
	RUN_UNTIL(told.term != 0);
	ck_assert_uint_eq(told.term, 7);
	ck_assert_uint_eq(told.version, 5);
	ck_assert_uint_eq(last_version, 5);
	ck_assert(!manager_link_is_up(test_link));
	managers[0].on_message = keep_status_of_term_8;
	RUN_UNTIL(status_reply.type == MESSAGE_STATUS_REPLY);
	ck_assert_uint_eq(status_reply.status.n_counters, 5);
	ck_assert_str_eq(status_reply.status.counters[1].name, "stale_refused");
	ck_assert_uint_ge(status_reply.status.counters[1].value, 1);
	message_fini(&status_reply);
	tear_down();
}
END_TEST

static uint32_t n_notices;

static void note_fence(const struct message *m, void *user)
{
	n_notices += m->type == MESSAGE_FENCE;
}

START_TEST(an_older_version_of_the_same_term_and_a_message_without_a_term_are_refused_too)
{
	static const struct message stale[] = { { .type = MESSAGE_FENCE, .term = 7, .state_version = 4 },
		                                    { .type = MESSAGE_FENCE, .term = 6, .state_version = 99 },
		                                    { .type = MESSAGE_FENCE },
		                                    { .type = MESSAGE_STATUS_REQUEST, .request_id = 1 } };
	set_up();
	start_manager(&managers[0]);
	managers[0].on_message = lead_in_term_7;
	on_notice = note_fence;
	create_link(true);
	for (uint32_t i = 0; i < sizeof stale / sizeof *stale; i++) {
		managers[0].acked = 0;
		RUN_UNTIL(managers[0].acked == 5 && managers[0].conn != NULL);
		uint32_t n = managers[0].n_accepted;
		conn_send(managers[0].conn, &stale[i]);
		RUN_UNTIL(managers[0].n_accepted > n);
		ck_assert_uint_eq(n_notices, 0);
	}
	managers[0].acked = 0;
	RUN_UNTIL(managers[0].acked == 5 && managers[0].conn != NULL);
	conn_send(managers[0].conn, &(struct message){ .type = MESSAGE_FENCE, .term = 7, .state_version = 5 });
	RUN_UNTIL(n_notices == 1);
	tear_down();
}
END_TEST

START_TEST(a_leader_that_proves_itself_is_followed_whatever_its_term)
{
	set_up();
	start_manager(&managers[0]);
	managers[0].on_message = lead_in_term_7;
	create_link(true);
	RUN_UNTIL(managers[0].acked == 5);
	managers[0].on_message = lead_in_the_past_proven; // of a cluster that was restored from a backup
	conn_close(managers[0].conn);
	RUN_UNTIL(managers[0].acked == 4);
	ck_assert_uint_eq(last_version, 4);
	tear_down();
}
END_TEST

START_TEST(the_leader_can_ask_for_status)
{
	set_up();
	start_manager(&managers[1]);
	managers[1].on_message = keep_status;
	create_link(true);
	RUN_UNTIL(status_reply.type == MESSAGE_STATUS_REPLY);
	ck_assert_uint_eq(status_reply.request_id, 77);
	ck_assert_str_eq(status_reply.status.name, "mux1");
	ck_assert_str_eq(status_reply.status.state, "announcing");
	ck_assert_uint_eq(status_reply.status.counters[0].value, 7);
	message_fini(&status_reply);
	tear_down();
}
END_TEST

struct outcome {
	uint32_t n_calls;
	struct error err;
	uint64_t version;
};

static void note_outcome(struct message *reply, const struct error *err, void *user)
{
	struct outcome *o = user;
	o->n_calls++;
	if (err != NULL)
		o->err = *err;
	else
		o->version = reply->version;
}

static void send_command(struct outcome *o, uint32_t timeout_ms)
{
	struct message m = { .type = MESSAGE_COMMAND_REQUEST };
	ck_assert_int_eq(manager_link_request(test_link, &m, timeout_ms, note_outcome, o), 0);
}

// Two managers are there, and the second one answers version 6.
static void expect_an_answer(void)
{
	struct outcome o = { 0 };
	managers[1].on_message = lead;
	start_manager(&managers[0]);
	start_manager(&managers[1]);
	create_link(false);
	send_command(&o, 10000);
	RUN_UNTIL(o.n_calls == 1);
	ck_assert_int_eq(o.err.code, 0);
	ck_assert_uint_eq(o.version, 6);
}

START_TEST(a_request_goes_to_the_leader_whoever_is_asked_first)
{
	set_up();
	managers[0].on_message = redirect_to_second;
	expect_an_answer();
	tear_down();
}
END_TEST

START_TEST(a_request_passes_followers_by_without_a_handshake)
{
	set_up();
	managers[0].is_follower = true;
	expect_an_answer();
	ck_assert_uint_eq(managers[0].n_accepted, 0);
	struct conn_refusals refusals = conn_listener_refusals(managers[0].listener);
	ck_assert_mem_eq(&refusals, &(struct conn_refusals){ 0 }, sizeof refusals); // nobody need look into it
	tear_down();
}
END_TEST

START_TEST(a_request_asks_followers_too_when_no_manager_of_the_list_leads)
{
	set_up();
	managers[0].is_follower = managers[1].is_follower = true;
	managers[0].on_message = redirect_to_second;
	expect_an_answer();
	ck_assert_uint_eq(managers[0].n_accepted, 1);
	ck_assert_uint_eq(managers[1].n_accepted, 1);
	tear_down();
}
END_TEST

START_TEST(a_request_without_any_manager_says_so_at_its_deadline)
{
	struct outcome o = { 0 };
	set_up();
	create_link(false);
	send_command(&o, 300);
	RUN_UNTIL(o.n_calls == 1);
	ck_assert_int_eq(o.err.code, ERR_UNAVAILABLE);
	tear_down();
}
END_TEST

static void close_on_any(struct fake_manager *m, struct conn *c, struct message *msg)
{
	conn_close(c);
}

// The kernel accepts for a program that does not run.
static int start_hung_manager(const struct fake_manager *m)
{
	struct ip_addr addr;
	uint16_t port;
	ck_assert_int_eq(ip_endpoint_parse(m->address, &addr, &port, NULL), 0);
	struct sockaddr_in where = { .sin_family = AF_INET,
		                         .sin_port = htons(port),
		                         .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	ck_assert_int_eq(bind(fd, (struct sockaddr *)&where, sizeof where), 0);
	ck_assert_int_eq(listen(fd, 16), 0);
	return fd;
}

static void expect_to_hear(void)
{
	const uint64_t began_ms = uv_now(&loop);
	create_link(true);
	ck_assert_uint_eq(manager_link_heard_ms(test_link), 0);
	while (manager_link_heard_ms(test_link) == 0)
		uv_run(&loop, UV_RUN_ONCE);
	ck_assert_uint_ge(manager_link_heard_ms(test_link), began_ms);
	ck_assert(!manager_link_is_up(test_link));
}

START_TEST(managers_that_are_dead_are_heard_by_their_machines)
{
	set_up();
	expect_to_hear();
	tear_down();
}
END_TEST

START_TEST(managers_that_hang_are_heard_by_their_machines)
{
	set_up();
	const int fds[] = { start_hung_manager(&managers[0]), start_hung_manager(&managers[1]) };
	expect_to_hear();
	tear_down();
	close(fds[0]);
	close(fds[1]);
}
END_TEST

START_TEST(managers_that_turn_a_seeker_away_are_heard)
{
	set_up();
	for (int i = 0; i < N_MANAGERS; i++) {
		managers[i].is_follower = true;
		start_manager(&managers[i]);
	}
	expect_to_hear();
	ck_assert_uint_eq(managers[0].n_accepted + managers[1].n_accepted, 0); // before it goes in anywhere
	tear_down();
}
END_TEST

START_TEST(a_command_whose_connection_broke_is_not_sent_twice)
{
	static const enum message_type commands[] = { MESSAGE_COMMAND_REQUEST, MESSAGE_VIP_EDIT_REQUEST,
		                                          MESSAGE_RESTORE_REQUEST };
	set_up();
	start_manager(&managers[0]);
	managers[0].on_message = close_on_any;
	create_link(false);
	for (uint32_t i = 0; i < sizeof commands / sizeof *commands; i++) {
		struct outcome o = { 0 };
		struct message m = { .type = commands[i] };
		if (m.type == MESSAGE_RESTORE_REQUEST)
			m.state_part.id = 1;
		ck_assert_int_eq(manager_link_request(test_link, &m, 10000, note_outcome, &o), 0);
		RUN_UNTIL(o.n_calls == 1);
		ck_assert_int_eq(o.err.code, ERR_TIMEOUT);
		ck_assert_ptr_nonnull(strstr(o.err.text, "may or may not have been made"));
		ck_assert_uint_eq(managers[0].n_messages, i + 1);
	}
	tear_down();
}
END_TEST

START_TEST(pending_requests_fail_when_the_link_is_destroyed)
{
	struct outcome o = { 0 };
	set_up();
	create_link(false);
	send_command(&o, 10000);
	manager_link_destroy(test_link);
	test_link = NULL;
	ck_assert_uint_eq(o.n_calls, 1);
	ck_assert_int_eq(o.err.code, ERR_UNAVAILABLE);
	tear_down();
}
END_TEST

// Garbage and huge frames, from a plain socket.
static uint32_t n_closed;
static struct error close_reason;

static void note_close(struct conn *c, const struct error *reason, void *user)
{
	n_closed++;
	close_reason = *reason;
}

static const struct conn_handler noting_handler = { .on_message = manager_message, .on_close = note_close };

// Frames are thrown at a Unix socket: there they need no TLS (which test_hostile.c is about).
static int connect_plainly(int flags)
{
	struct sockaddr_un where = { .sun_family = AF_UNIX };
	strcpy(where.sun_path, managers[0].address);
	int fd = socket(AF_UNIX, SOCK_STREAM | flags, 0);
	ck_assert_int_eq(connect(fd, (struct sockaddr *)&where, sizeof where), 0);
	return fd;
}

static void throw_at_listener(const uint8_t *bytes, size_t n, const char *want)
{
	n_closed = 0;
	int fd = connect_plainly(0);
	ck_assert_int_eq(write(fd, bytes, n), (ssize_t)n);
	RUN_UNTIL(n_closed == 1);
	ck_assert_msg(strstr(close_reason.text, want) != NULL, "%s", close_reason.text);
	close(fd);
}

static void choose_path(void)
{
	snprintf(managers[0].address, sizeof managers[0].address, "/tmp/test-link-%d.sock", getpid());
}

// A plain socket that says `n` bytes, once the listener has accepted it.
static int connect_quietly(const uint8_t *bytes, size_t n)
{
	uint32_t n_before = managers[0].n_accepted;
	int fd = connect_plainly(0);
	RUN_UNTIL(managers[0].n_accepted > n_before);
	ck_assert_int_eq(write(fd, bytes, n), (ssize_t)n);
	return fd;
}

static void listen_and_note(void)
{
	choose_path();
	struct conn_listener_config config = { .address = managers[0].address,
		                                   .max_conns = 4,
		                                   .handler = &noting_handler,
		                                   .on_accept = manager_accept,
		                                   .user = &managers[0] };
	n_closed = 0;
	ck_assert_int_eq(conn_listener_create(&loop, &config, &managers[0].listener, NULL), 0);
}

static const uint8_t ping_frame[] = { 0, 0, 0, 2, 0x52, 0 };

START_TEST(a_connection_pings_and_closes_when_the_peer_is_silent)
{
	uint8_t frame[sizeof ping_frame];
	set_up();
	listen_and_note();
	int fd = connect_quietly(ping_frame, sizeof ping_frame);
	uint64_t begin_ms = uv_hrtime() / 1000000;
	conn_set_liveness(managers[0].conn, 50, 200);
	RUN_UNTIL(n_closed == 1);
	ck_assert_int_eq(close_reason.code, ERR_TIMEOUT);
	ck_assert_str_eq(close_reason.text, "the peer is silent");
	ck_assert_uint_ge(uv_hrtime() / 1000000 - begin_ms, 190);
	int n_pings = 0;
	for (; read(fd, frame, sizeof frame) == (ssize_t)sizeof frame; n_pings++)
		ck_assert_mem_eq(frame, ping_frame, sizeof frame);
	ck_assert_int_eq(n_pings, 4); // at 50, 100, 150 and 200 ms; the verdict comes a turn after the last
	close(fd);
	managers[0].conn = NULL;
	tear_down();
}
END_TEST

START_TEST(time_in_which_the_program_stood_still_is_no_silence_of_the_peer)
{
	set_up();
	listen_and_note();
	int fd = connect_quietly(ping_frame, sizeof ping_frame);
	conn_set_liveness(managers[0].conn, 100000, 100);
	for (int i = 0; i < 3; i++) {
		clock_sleep(150); // the loop stands still
		ck_assert_int_eq(write(fd, ping_frame, sizeof ping_frame), (ssize_t)sizeof ping_frame);
		for (int turn = 0; turn < 4; turn++)
			uv_run(&loop, UV_RUN_NOWAIT);
		ck_assert_uint_eq(n_closed, 0);
	}
	RUN_UNTIL(n_closed == 1);
	close(fd);
	managers[0].conn = NULL;
	tear_down();
}
END_TEST

START_TEST(a_peer_that_does_not_read_is_left_before_it_takes_all_memory)
{
	static uint8_t frame[MESSAGE_MAX_BYTES];
	set_up();
	listen_and_note();
	int fd = connect_quietly(ping_frame, sizeof ping_frame);
	int code = 0;
	for (uint32_t i = 0; code == 0 && i < 2 * CONN_QUEUE_BYTES / sizeof frame; i++)
		code = conn_send_bytes(managers[0].conn, frame, sizeof frame);
	ck_assert_int_eq(code, ERR_LIMIT);
	RUN_UNTIL(n_closed == 1);
	ck_assert_str_eq(close_reason.text, "the peer reads too slowly");
	close(fd);
	managers[0].conn = NULL;
	tear_down();
}
END_TEST

static void lead_silently(struct fake_manager *m, struct conn *c, struct message *msg)
{
	conn_set_liveness(c, 1000000, 1000000);
	lead(m, c, msg);
}

START_TEST(a_subscriber_leaves_a_leader_that_falls_silent_for_another_manager)
{
	set_up();
	start_manager(&managers[1]);
	managers[1].on_message = lead_silently;
	create_link(true); // the first manager does not live yet
	RUN_UNTIL(managers[1].acked == 5);
	start_manager(&managers[0]);
	managers[0].on_message = lead_silently;
	uint64_t begin_ms = uv_hrtime() / 1000000;
	RUN_UNTIL(managers[0].acked == 5 || managers[1].n_accepted > 1);
	uint64_t passed_ms = uv_hrtime() / 1000000 - begin_ms;
	ck_assert_msg(passed_ms >= CONN_SUBSCRIBER_DEAD_MS - 100 && passed_ms < CONN_DEAD_MS - 100, "%llu ms",
	              (unsigned long long)passed_ms);
	ck_assert_uint_eq(managers[0].acked, 5);
	// Again, now that the turn of the one that fell silent would come.
	RUN_UNTIL(managers[1].n_accepted > 1 || managers[0].n_accepted > 1);
	ck_assert_uint_eq(managers[0].n_accepted, 1);
	tear_down();
}
END_TEST

START_TEST(garbage_and_huge_frames_close_only_their_own_connection)
{
	set_up();
	listen_and_note();
	throw_at_listener((const uint8_t *)"\xff\xff\xff\xff", 4, "more than 1 MiB");
	throw_at_listener((const uint8_t *)"GET / HTTP/1.1\r\n", 16, "more than 1 MiB");
	throw_at_listener((const uint8_t *)"\0\0\0\2\xff\xff", 6, "cannot be read");
	throw_at_listener((const uint8_t *)"\0\0\0\0", 4, "kind that this version does not know");
	managers[0].conn = NULL;
	tear_down();
}
END_TEST

START_TEST(connections_beyond_the_limit_are_closed_at_once)
{
	set_up();
	choose_path();
	start_manager(&managers[0]);
	int fds[5];
	for (int i = 0; i < 5; i++)
		fds[i] = connect_plainly(SOCK_NONBLOCK);
	RUN_UNTIL(managers[0].n_accepted == 4);
	char byte;
	RUN_UNTIL(read(fds[4], &byte, 1) == 0);
	for (int i = 0; i < 4; i++) {
		ck_assert(read(fds[i], &byte, 1) < 0 && errno == EAGAIN);
		close(fds[i]);
	}
	close(fds[4]);
	RUN_UNTIL(managers[0].conn == NULL);
	tear_down();
}
END_TEST

START_TEST(a_unix_socket_left_by_a_dead_process_is_replaced_and_a_live_one_is_not)
{
	char dir[] = "/tmp/ananta-test-XXXXXX";
	char path[64];
	ck_assert_ptr_nonnull(mkdtemp(dir));
	snprintf(path, sizeof path, "%s/agent.sock", dir);
	set_up();
	struct sockaddr_un where = { .sun_family = AF_UNIX };
	strcpy(where.sun_path, path);
	int fd = socket(AF_UNIX, SOCK_STREAM, 0);
	ck_assert_int_eq(bind(fd, (struct sockaddr *)&where, sizeof where), 0);
	close(fd); // the file stays
	strcpy(managers[0].address, path);
	start_manager(&managers[0]);
	struct conn_listener *second;
	struct error err = { 0 };
	struct conn_listener_config config = {
		.address = path, .max_conns = 4, .handler = &manager_handler, .on_accept = manager_accept, .user = &managers[0]
	};
	ck_assert_int_eq(conn_listener_create(&loop, &config, &second, &err), ERR_IO);
	ck_assert_ptr_nonnull(strstr(err.text, "address already in use"));
	tear_down();
	unlink(path);
	rmdir(dir);
}
END_TEST

START_TEST(small_parts_that_arrive_together_wait_for_a_busy_subscriber_too)
{
	set_up();
	start_manager(&managers[0]);
	managers[0].on_message = lead;
	create_link(true);
	RUN_UNTIL(managers[0].acked == 5);
	manager_link_hold(test_link);
	const uint64_t n_bytes = manager_link_received_bytes(test_link);
	send_part(managers[0].conn, 5, 6, true, "mux3");
	send_part(managers[0].conn, 5, 6, true, "mux4");
	send_part(managers[0].conn, 5, 6, false, "mux5");
	RUN_UNTIL(manager_link_received_bytes(test_link) > n_bytes);
	manager_link_release(test_link, 0);
	RUN_UNTIL(managers[0].acked == 6 || managers[0].n_accepted > 1);
	ck_assert_uint_eq(managers[0].n_accepted, 1);
	ck_assert_uint_eq(store.muxes.n, 5);
	tear_down();
}
END_TEST

// ---- standby links ----

enum { LEADER_TERM = 7 };

static uint32_t n_offers;
static struct message last_offer;

static void lead_large_site(struct fake_manager *m, struct conn *c, struct message *msg)
{
	const struct message update = { .type = MESSAGE_UPDATE,
		                            .schema = SCHEMA_OLDEST,
		                            .term = LEADER_TERM + (m - managers),
		                            .standby = true,
		                            .update.to_version = 5 };
	if (msg->type == MESSAGE_SUBSCRIBE)
		ck_assert_int_eq(conn_send(c, &update), 0);
}

static void answer_offer(struct conn *c, const struct message *offer, bool will_invite)
{
	n_offers++;
	last_offer = *offer;
	ck_assert(offer->type == MESSAGE_CLUSTER_REQUEST && offer->standby);
	conn_set_liveness(c, CONN_STANDBY_PING_MS, CONN_STANDBY_DEAD_MS);
	conn_send(c, &(struct message){ .type = MESSAGE_CLUSTER_REPLY, .request_id = 1, .standby = will_invite });
}

static void accept_offers(struct fake_manager *m, struct conn *c, struct message *msg)
{
	answer_offer(c, msg, true);
}

static void decline_offers(struct fake_manager *m, struct conn *c, struct message *msg)
{
	answer_offer(c, msg, false);
}

static void run_for(uint32_t ms)
{
	const uint64_t until_ms = uv_now(&loop) + ms;
	uv_timer_stop(&watchdog);
	RUN_UNTIL(uv_now(&loop) >= until_ms);
	uv_timer_start(&watchdog, on_watchdog, WATCHDOG_MS, 0);
}

// The first manager leads, and the second one follows.
static void begin_beside_follower(void (*follow)(struct fake_manager *m, struct conn *c, struct message *msg),
                                  struct credentials *credentials)
{
	set_up();
	n_offers = 0;
	start_manager(&managers[0]);
	start_manager(&managers[1]);
	managers[0].on_message = lead_large_site;
	managers[1].on_message = follow;
	managers[1].is_follower = true;
	create_link_with(true, credentials != NULL ? credentials : test_credentials("mux/mux1"));
	RUN_UNTIL(managers[0].acked == 5);
	run_for(11000);
}

static void stop_leader(void)
{
	conn_listener_destroy(managers[0].listener);
	managers[0].listener = NULL;
	conn_close(managers[0].conn);
}

static void invite(uint64_t term)
{
	managers[1].on_message = lead_large_site;
	conn_send(managers[1].conn, &(struct message){ .type = MESSAGE_INVITATION, .term = term });
}

static uint64_t count_handshakes_of_follower(void)
{
	return conn_listener_turns(managers[1].listener).n_handshakes;
}

START_TEST(a_node_without_a_leader_waits_for_the_invitation_and_opens_no_connection)
{
	begin_beside_follower(accept_offers, NULL);
	ck_assert_uint_eq(n_offers, 1);
	stop_leader();
	run_for(15000);
	ck_assert(n_offers > 3 && !last_offer.accepts_copy);
	ck_assert_uint_ge(manager_link_heard_ms(test_link) + 3500, uv_now(&loop));
	invite(LEADER_TERM + 1);
	RUN_UNTIL(managers[1].acked == 5);
	ck_assert_uint_eq(count_handshakes_of_follower(), 1);
	tear_down();
}
END_TEST

START_TEST(a_node_that_is_never_invited_asks_the_followers_in_the_end)
{
	begin_beside_follower(accept_offers, NULL);
	stop_leader();
	managers[1].is_follower = false;
	run_for(19000);
	managers[1].on_message = lead_large_site;
	RUN_UNTIL(managers[1].acked == 5);
	ck_assert_uint_eq(managers[1].n_accepted, 2);
	tear_down();
}
END_TEST

START_TEST(a_standby_link_that_does_not_answer_does_not_keep_a_node_from_its_manager)
{
	begin_beside_follower(accept_offers, NULL);
	managers[1].on_message = lead_large_site; // which answers no offer
	managers[1].is_follower = false;
	stop_leader();
	run_for(7000);
	ck_assert(managers[1].acked == 5 && manager_link_is_up(test_link));
	tear_down();
}
END_TEST

START_TEST(a_node_whose_leader_lives_returns_to_it_at_once)
{
	begin_beside_follower(accept_offers, NULL);
	conn_close(managers[0].conn);
	run_for(500);
	ck_assert(managers[0].n_accepted == 2 && manager_link_is_up(test_link));
	ck_assert_uint_eq(count_handshakes_of_follower(), 1);
	tear_down();
}
END_TEST

START_TEST(a_node_leaves_its_leader_only_for_a_later_term)
{
	for (uint64_t term = LEADER_TERM - 1; term <= LEADER_TERM + 1; term++) {
		managers[0] = managers[1] = (struct fake_manager){ 0 };
		begin_beside_follower(accept_offers, NULL);
		invite(term);
		run_for(500);
		ck_assert(manager_link_is_up(test_link));
		ck_assert_uint_eq(managers[1].acked, term > LEADER_TERM ? 5 : 0);
		ck_assert((managers[0].conn == NULL) == (term > LEADER_TERM));
		tear_down();
	}
}
END_TEST

START_TEST(a_node_stays_with_its_leader_when_another_history_invites_it)
{
	begin_beside_follower(accept_offers, NULL);
	conn_send(managers[1].conn, &(struct message){ .type = MESSAGE_INVITATION, .term = LEADER_TERM + 1, .history = 1 });
	RUN_UNTIL(managers[1].conn == NULL);
	ck_assert(manager_link_is_up(test_link) && managers[0].n_accepted == 1);
	tear_down();
}
END_TEST

START_TEST(a_follower_that_declines_is_asked_once_a_minute_and_found_by_the_search)
{
	begin_beside_follower(decline_offers, NULL);
	run_for(45000);
	ck_assert(n_offers == 1 && managers[1].conn == NULL);
	run_for(20000);
	ck_assert_uint_eq(n_offers, 2);
	managers[1].on_message = lead_large_site;
	managers[1].is_follower = false;
	stop_leader();
	run_for(500);
	ck_assert_uint_eq(managers[1].acked, 5);
	tear_down();
}
END_TEST

// ---- sites below SCHEMA_OLDEST ----

static uint32_t old_schema;

static void lead_old_site(struct fake_manager *m, struct conn *c, struct message *msg)
{
	if (msg->type == MESSAGE_SUBSCRIBE)
		conn_send(c, &(struct message){ .type = MESSAGE_UPDATE, .schema = old_schema, .update.to_version = 9 });
}

// Runs the loop, and returns what the link has logged meanwhile.
static const char *log_of_run(uint32_t ms)
{
	static char text[4096];
	FILE *file = tmpfile();
	const int saved = dup(STDERR_FILENO);
	ck_assert(file != NULL && saved >= 0 && dup2(fileno(file), STDERR_FILENO) >= 0);
	log_set_level(LOG_WARN);
	run_for(ms);
	log_set_level(LOG_ERROR);
	ck_assert_int_ge(dup2(saved, STDERR_FILENO), 0);
	close(saved);
	rewind(file);
	text[fread(text, 1, sizeof text - 1, file)] = '\0';
	fclose(file);
	return text;
}

START_TEST(a_subscriber_keeps_its_configuration_until_an_old_site_is_finalized)
{
	static const struct {
		uint32_t schema;
		const char *cause;
	} sites[] = { { 0, "the site has schema 1:" }, { SCHEMA_OLDEST - 1, "the site has schema 15:" } };
	set_up();
	start_manager(&managers[0]);
	managers[0].on_message = lead;
	create_link(true);
	for (size_t i = 0; i < sizeof sites / sizeof *sites; i++) {
		RUN_UNTIL(manager_link_is_up(test_link) && managers[0].acked == 5);
		const uint32_t n_accepted = managers[0].n_accepted;
		n_updates = managers[0].acked = 0;
		old_schema = sites[i].schema;
		managers[0].on_message = lead_old_site;
		conn_close(managers[0].conn);
		const char *log = log_of_run(10000);
		ck_assert(!manager_link_is_up(test_link) && n_updates == 0 && managers[0].acked == 0);
		ck_assert(store.muxes.n == 2 && managers[0].subscribe.have_version == 5);
		ck_assert_uint_le(managers[0].n_accepted - n_accepted, 6);
		const char *line = strstr(log, "leader-too-old");
		ck_assert_msg(line != NULL && strstr(line + 1, "leader-too-old") == NULL, "%s", log);
		ck_assert_msg(strstr(line, sites[i].cause) != NULL && strstr(line, "cluster finalize") != NULL &&
		                  strstr(line, "restart the muxes and agents") != NULL,
		              "%s", line);
		managers[0].on_message = lead;
	}
	RUN_UNTIL(manager_link_is_up(test_link));
	tear_down();
}
END_TEST

START_TEST(a_renewed_certificate_replaces_the_standby_links)
{
	char dir[256];
	struct credentials *credentials;
	(void)text_format(dir, sizeof dir, "%s/renewed", getenv("TMPDIR"));
	test_pki_write(dir, "mux/mux1");
	ck_assert_int_eq(credentials_load(dir, &credentials, &(struct error){ 0 }), 0);
	begin_beside_follower(accept_offers, credentials);
	test_pki_remove(dir);
	test_pki_write(dir, "mux/mux1");
	run_for(12000);
	ck_assert(managers[0].n_accepted == 1 && managers[1].n_accepted == 2);
	ck_assert_str_eq(conn_certificate(managers[1].conn)->fingerprint,
	                 credentials_certificate(credentials)->fingerprint);
	tear_down();
	test_pki_remove(dir);
}
END_TEST

START_TEST(a_node_that_waits_for_ports_says_so_as_soon_as_it_has_lost_its_leader)
{
	struct snat_op op = { .kind = SNAT_REQUEST, .dip = test_addr("10.1.1.11"), .seq = 1, .n_ports = 8 };
	begin_beside_follower(accept_offers, NULL);
	ck_assert_int_eq(manager_link_send(test_link, &(struct message){ .type = MESSAGE_SNAT_ASK, .ops = { 1, 1, &op } }),
	                 0);
	stop_leader();
	RUN_UNTIL(!manager_link_is_up(test_link));
	const uint64_t lost_ms = uv_now(&loop);
	RUN_UNTIL(n_offers == 2);
	ck_assert(last_offer.is_urgent && uv_now(&loop) == lost_ms);
	tear_down();
}
END_TEST

SUITE_MAIN("link", a_node_stays_with_its_leader_when_another_history_invites_it,
           small_parts_that_arrive_together_wait_for_a_busy_subscriber_too,
           a_node_without_a_leader_waits_for_the_invitation_and_opens_no_connection,
           a_node_that_is_never_invited_asks_the_followers_in_the_end,
           a_standby_link_that_does_not_answer_does_not_keep_a_node_from_its_manager,
           a_node_whose_leader_lives_returns_to_it_at_once, a_node_leaves_its_leader_only_for_a_later_term,
           a_follower_that_declines_is_asked_once_a_minute_and_found_by_the_search,
           a_renewed_certificate_replaces_the_standby_links,
           a_subscriber_keeps_its_configuration_until_an_old_site_is_finalized,
           a_node_that_waits_for_ports_says_so_as_soon_as_it_has_lost_its_leader,
           a_subscriber_follows_the_redirect_and_takes_a_snapshot_in_parts,
           managers_of_one_family_redirect_to_those_of_the_other,
           an_update_waits_for_a_busy_subscriber_on_the_same_connection,
           an_update_that_could_not_be_applied_is_not_acknowledged_and_comes_again_as_a_whole,
           a_subscriber_comes_back_with_what_it_has, what_a_replaced_leader_says_is_refused_and_it_is_told_so,
           an_older_version_of_the_same_term_and_a_message_without_a_term_are_refused_too,
           a_leader_that_proves_itself_is_followed_whatever_its_term, the_leader_can_ask_for_status,
           a_request_goes_to_the_leader_whoever_is_asked_first, a_request_passes_followers_by_without_a_handshake,
           a_request_asks_followers_too_when_no_manager_of_the_list_leads,
           a_request_without_any_manager_says_so_at_its_deadline, a_command_whose_connection_broke_is_not_sent_twice,
           managers_that_are_dead_are_heard_by_their_machines, managers_that_hang_are_heard_by_their_machines,
           managers_that_turn_a_seeker_away_are_heard, pending_requests_fail_when_the_link_is_destroyed,
           a_connection_pings_and_closes_when_the_peer_is_silent,
           time_in_which_the_program_stood_still_is_no_silence_of_the_peer,
           a_peer_that_does_not_read_is_left_before_it_takes_all_memory,
           a_subscriber_leaves_a_leader_that_falls_silent_for_another_manager,
           garbage_and_huge_frames_close_only_their_own_connection, connections_beyond_the_limit_are_closed_at_once,
           a_unix_socket_left_by_a_dead_process_is_replaced_and_a_live_one_is_not)
