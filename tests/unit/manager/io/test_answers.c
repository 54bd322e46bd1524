// What a leader's answers depend on beside its state: who is connected, what they know, and what they have acknowledged.
#include "manager/io/peers/node.h"
#include "manager/io/peers/peer.h"
#include "manager/io/services/explain_service.h"
#include "tests/support/suite.h"

#include <malloc.h>
#include <signal.h>
#include <string.h>

#include "common/base/reason.h"
#include "common/model/schema.h"
#include "manager/io/peers/roster.h"
#include "tests/support/test_pki.h"
#include "tests/unit/manager/inner_manager.h"
#include "tests/unit/manager/objects.h"

static struct inner_manager m;
static struct test_node mux;
static uv_loop_t hung; // the mux's, which runs only when a test lets it

static void begin(void)
{
	inner_manager_begin(&m);
	uv_loop_init(&hung);
	test_node_begin(&mux, &hung, &m.cluster, ROLE_MUX, "mux1", "10.0.0.31");
	RUN_BOTH_UNTIL(&m, &hung, store_lookup_mux(&mux.store, "mux1") != NULL);
	inner_manager_settle(&m);
}

static void end(void)
{
	test_node_end(&mux);
	uv_run(&hung, UV_RUN_DEFAULT);
	ck_assert_int_eq(uv_loop_close(&hung), 0);
	inner_manager_end(&m);
}

static struct error command(const char *text)
{
	struct inner_answer answer;
	struct message request = { .type = MESSAGE_COMMAND_REQUEST, .changes = changes_of(text) };
	inner_manager_ask(&m, &request, &answer);
	RUN_UNTIL(&m.loop, answer.n > 0);
	change_list_fini(&request.changes);
	return answer.err;
}

static void on_part(struct message *reply, const struct error *err, void *user)
{
	struct cluster_keys *keys = user;
	ck_assert_ptr_nonnull(reply);
	for (uint32_t i = 0; i < reply->update.changes.n; i++)
		if (reply->update.changes.items[i].key.kind == OBJECT_KEYS)
			*keys = reply->update.changes.items[i].keys;
}

static void set_node_schema(uint32_t schema)
{
	struct node *first = m.server->roster->items[0];
	ck_assert(roster_remove(m.server->roster, first)); // it counts the nodes of each schema
	first->schema = first->peer->schema = schema;
	ck_assert_int_eq(roster_insert(m.server->roster, first), 0);
}

START_TEST(who_asks_for_the_state_sees_no_keys)
{
	static const uint8_t nothing[CLUSTER_KEY_BYTES];
	struct cluster_keys keys = { 0 };
	begin();
	ck_assert_int_eq(manager_link_request(m.operator_link, &(struct message){ .type = MESSAGE_STATE_REQUEST },
	                                      CLUSTER_WAIT_MS, on_part, &keys),
	                 0);
	RUN_UNTIL(&m.loop, keys.signing.id != 0);
	ck_assert_mem_eq(keys.signing.bytes, nothing, sizeof nothing);
	ck_assert_mem_eq(keys.other.bytes, nothing, sizeof nothing);
	ck_assert_mem_ne(mux.store.keys.signing.bytes, nothing, sizeof nothing);
	end();
}
END_TEST

struct told { // how many objects of each kind
	uint32_t n;
	uint32_t n_of[OBJECT_VIP_BLACKHOLE + 1];
};

static void count_objects(struct message *reply, const struct error *err, void *user)
{
	struct told *told = user;
	ck_assert_ptr_nonnull(reply);
	told->n += reply->update.changes.n;
	for (uint32_t i = 0; i < reply->update.changes.n; i++)
		told->n_of[reply->update.changes.items[i].key.kind]++;
}

START_TEST(who_asks_about_a_vip_is_told_of_no_other)
{
	struct ip_addr dips[] = { addr_of("10.1.1.12"), addr_of("10.1.1.11"), addr_of("10.1.1.12") };
	const struct message request = { .type = MESSAGE_STATE_REQUEST,
		                             .state_request = { addr_of("203.0.113.10"), 3, dips } };
	struct told told = { 0 };
	begin();
	inner_manager_commit(&m, "host host1 10.0.0.21 ; dip 10.1.1.12 host1 vm2 if2 02:00:00:00:00:02");
	inner_manager_commit(&m, "vip 203.0.113.10 shop web tcp 80 10.1.1.11:80");
	inner_manager_commit(&m, "vip 203.0.113.11 shop web tcp 80 10.1.1.11:80");
	ck_assert_int_eq(manager_link_request(m.operator_link, &request, CLUSTER_WAIT_MS, count_objects, &told), 0);
	RUN_UNTIL(&m.loop, told.n > 0);
	ck_assert_uint_eq(told.n_of[OBJECT_VIP], 1);
	ck_assert_uint_eq(told.n_of[OBJECT_DIP], 1);
	ck_assert_uint_eq(told.n_of[OBJECT_HOST] + told.n_of[OBJECT_MUX] + told.n_of[OBJECT_KEYS], 0);
	end();
}
END_TEST

static void list_vips(uint32_t n_vips)
{
	const struct message request = { .type = MESSAGE_STATE_REQUEST, .state_request.query = query_all(OBJECT_VIP, 0) };
	struct told told = { 0 };
	ck_assert_int_eq(manager_link_request(m.operator_link, &request, CLUSTER_WAIT_MS, count_objects, &told), 0);
	RUN_UNTIL(&m.loop, told.n > 0);
	ck_assert_uint_eq(told.n_of[OBJECT_VIP], n_vips);
}

// Consoles and scripts poll this list. A block of the heap takes at least 32 bytes, and the bound is half of that.
START_TEST(listing_the_vips_leaks_no_memory)
{
	enum { N_VIPS = 100, N_LISTINGS = 100 };
	char text[128];
	begin();
	for (uint32_t i = 1; i <= N_VIPS; i++) {
		ck_assert(text_format(text, sizeof text, "vip 203.0.113.%u shop web tcp 80 10.1.1.11:80", i));
		inner_manager_commit(&m, text);
	}
	list_vips(N_VIPS);
	const size_t before_bytes = mallinfo2().uordblks;
	for (uint32_t i = 0; i < N_LISTINGS; i++)
		list_vips(N_VIPS);
	ck_assert_uint_lt(mallinfo2().uordblks, before_bytes + (size_t)16 * N_VIPS * N_LISTINGS);
	end();
}
END_TEST

START_TEST(a_connected_mux_is_not_removed)
{
	begin();
	struct error err = command("-mux mux1");
	ck_assert_int_eq(err.code, ERR_CONFLICT);
	ck_assert_msg(strstr(err.text, "\"mux1\" is connected") != NULL, "%s", err.text);
	ck_assert_ptr_nonnull(store_lookup_mux(&m.server->machine.state.store, "mux1"));
	end();
}
END_TEST

// Only the managers need to know the newest schema, until the state holds something that a mux or agent must know.
static struct error use_newest_schema(void)
{
	struct change put = { .key.kind = OBJECT_SETTINGS, .settings = m.server->machine.state.store.settings };
	put.settings.graceful_restart = RESTART_OFF;
	struct inner_answer answer;
	inner_manager_ask(&m, &(struct message){ .type = MESSAGE_COMMAND_REQUEST, .changes = { 1, 1, &put } }, &answer);
	RUN_UNTIL(&m.loop, answer.n > 0);
	return answer.err;
}

START_TEST(a_setting_is_refused_while_a_mux_does_not_know_it)
{
	begin();
	set_node_schema(SCHEMA_OLDEST);
	const struct error err = use_newest_schema();
	ck_assert_int_eq(err.code, ERR_VERSION);
	ck_assert_msg(strstr(err.text, "mux \"mux1\" runs version test, which knows 16, not 17") != NULL, "%s", err.text);
	set_node_schema(SCHEMA_EXPLICIT);
	ck_assert_int_eq(use_newest_schema().code, 0);
	end();
}
END_TEST

START_TEST(a_mux_that_came_while_such_a_setting_did_is_sent_away)
{
	begin();
	ck_assert_int_eq(use_newest_schema().code, 0);
	RUN_BOTH_UNTIL(&m, &hung, mux.store.version == m.server->machine.state.store.version);
	set_node_schema(SCHEMA_OLDEST);
	inner_manager_commit(&m, "vip 203.0.113.10 shop web tcp 80 10.1.1.11:80");
	RUN_BOTH_UNTIL(&m, &hung, !manager_link_is_up(mux.link));
	ck_assert_uint_eq(mux.store.vips.n, 0);
	end();
}
END_TEST

static struct error explain(const char *name, struct explain_answer *ret_answer)
{
	struct inner_answer answer;
	struct message request = { .type = MESSAGE_EXPLAIN_REQUEST };
	request.explain = (struct explain_query){ .role = ROLE_MUX, .dst = addr_of("203.0.113.10") };
	(void)text_copy(request.explain.name, sizeof request.explain.name, name);
	inner_manager_ask(&m, &request, &answer);
	RUN_BOTH_UNTIL(&m, &hung, answer.n > 0);
	*ret_answer = answer.reply.explained;
	return answer.err;
}

START_TEST(questions_about_packets_are_passed_on_to_who_can_answer_them)
{
	const struct ip_addr vip = addr_of("203.0.113.10");
	struct explain_answer answer;
	begin();
	for (int i = 0; i < 2; i++) {
		ck_assert_int_eq(explain(i == 0 ? "mux1" : "", &answer).code, 0);
		ck_assert_int_eq(answer.verdict, EXPLAIN_SENT);
		ck_assert(ip_addr_equal(&answer.to, &vip));
	}
	struct error err = explain("mux2", &answer);
	ck_assert_int_eq(err.code, ERR_UNAVAILABLE);
	ck_assert_str_eq(err.text, "mux mux2 is not connected");
	end();
}
END_TEST

START_TEST(a_question_about_packets_to_a_mux_that_hangs_or_goes_is_answered_in_time)
{
	struct inner_answer answers[2];
	struct message request = { .type = MESSAGE_EXPLAIN_REQUEST, .explain.role = ROLE_MUX };
	(void)signal(SIGPIPE, SIG_IGN); // the mux answers when its connection has gone
	begin();
	inner_manager_ask(&m, &request, &answers[0]);
	RUN_UNTIL(&m.loop, answers[0].n > 0);
	ck_assert_int_eq(answers[0].err.code, ERR_TIMEOUT);
	inner_manager_ask(&m, &request, &answers[1]);
	RUN_UNTIL(&m.loop, explain_service_n_waiting(m.server) == 1);
	node_close(m.server->roster->items[0], NULL);
	RUN_BOTH_UNTIL(&m, &hung, answers[1].n > 0);
	ck_assert_int_eq(answers[1].err.code, ERR_UNAVAILABLE);
	ck_assert_uint_eq(explain_service_n_waiting(m.server), 0);
	end();
}
END_TEST

// A connection that sends one message, and waits for the answer.
struct exchange {
	struct message request;
	enum message_type reply_type;
	struct error err;
	bool is_closed;
};

static void send_request(struct conn *c, void *user)
{
	ck_assert_int_eq(conn_send(c, &((struct exchange *)user)->request), 0);
}

static void note_reply(struct conn *c, struct message *reply, void *user)
{
	struct exchange *x = user;
	if (x->reply_type != 0)
		return;
	x->reply_type = reply->type;
	if (reply->type == MESSAGE_ERROR)
		x->err = reply->error;
	conn_close(c);
}

static void note_close(struct conn *c, const struct error *why, void *user)
{
	((struct exchange *)user)->is_closed = true;
}

// Returns the error that answers the request, or one with the code 0.
static struct error send_as(const char *who, struct message request)
{
	static const struct conn_handler handler = { .on_open = send_request,
		                                         .on_message = note_reply,
		                                         .on_close = note_close };
	struct exchange x = { .request = request };
	const struct conn_config config = {
		.address = m.cluster.managers[0].api, .credentials = test_credentials(who), .handler = &handler, .user = &x
	};
	struct conn *c;
	ck_assert_int_eq(conn_connect(&m.loop, &config, &c, NULL), 0);
	RUN_UNTIL(&m.loop, x.is_closed);
	credentials_unref(config.credentials);
	ck_assert_int_ne(x.reply_type, 0);
	return x.err;
}

static struct error subscribe_knowing(enum node_role role, uint32_t schema)
{
	struct message request = { .type = MESSAGE_SUBSCRIBE, .schema = schema };
	request.subscribe = (struct subscribe){ .role = role,
		                                    .node = { .name = "node2", .addr = addr_of("10.0.0.32") },
		                                    .program_version = "old" };
	return send_as(role == ROLE_MUX ? "mux/node2" : "agent/node2", request);
}

static void expect_refusal(struct error err, const char *text)
{
	ck_assert_msg(err.code == ERR_VERSION && strstr(err.text, text) != NULL, "%s", err.text);
	ck_assert_int_eq(error_reason(&err), REASON_NONE); // a mux that is removed or revoked would stop forwarding
}

START_TEST(a_mux_that_would_misunderstand_the_state_is_refused)
{
	begin();
	ck_assert_int_eq(use_newest_schema().code, 0);
	expect_refusal(subscribe_knowing(ROLE_MUX, SCHEMA_OLDEST), "mux \"node2\" runs version old, which knows schema");
	ck_assert_ptr_null(store_lookup_mux(&m.server->machine.state.store, "node2"));
	end();
}
END_TEST

START_TEST(a_node_below_the_floor_is_refused)
{
	begin();
	const struct store *store = &m.server->machine.state.store;
	expect_refusal(subscribe_knowing(ROLE_MUX, SCHEMA_OLDEST - 1), "mux \"node2\" runs version old, which is too old");
	expect_refusal(subscribe_knowing(ROLE_AGENT, 0), "host \"node2\" runs version old, which is too old");
	ck_assert(store_lookup_mux(store, "node2") == NULL && store_lookup_host(store, "node2") == NULL);
	ck_assert_int_eq(subscribe_knowing(ROLE_MUX, SCHEMA_OLDEST).code, 0);
	end();
}
END_TEST

START_TEST(a_client_below_the_floor_is_refused_unless_its_request_names_no_schema)
{
	static const enum message_type naming[] = { MESSAGE_STATE_REQUEST, MESSAGE_COMMAND_REQUEST,
		                                        MESSAGE_BACKUP_REQUEST };
	static const enum message_type omitting[] = { MESSAGE_CLUSTER_REQUEST, MESSAGE_AUDIT_REQUEST,
		                                          MESSAGE_ISSUER_REQUEST, MESSAGE_REPAIR_REQUEST };
	begin();
	for (size_t i = 0; i < sizeof naming / sizeof *naming; i++) {
		struct message request = { .type = naming[i], .request_id = 1, .schema = SCHEMA_OLDEST - 1 };
		expect_refusal(send_as("operator/eve", request), "the client of operator/eve runs a version before 0.7.0");
		request.schema = SCHEMA_OLDEST;
		ck_assert_int_ne(send_as("operator/eve", request).code, ERR_VERSION);
	}
	for (size_t i = 0; i < sizeof omitting / sizeof *omitting; i++)
		ck_assert_int_ne(send_as("operator/eve", (struct message){ .type = omitting[i], .request_id = 1 }).code,
		                 ERR_VERSION);
	end();
}
END_TEST

START_TEST(a_request_to_wait_is_answered_when_the_mux_has_acknowledged)
{
	struct inner_answer answer;
	struct message request = { .type = MESSAGE_WAIT_REQUEST };
	begin();
	inner_manager_commit(&m, "vip 203.0.113.10 shop web tcp 80 10.1.1.11:80");
	request.wait_request.version = m.server->machine.state.store.version;
	request.wait_request.timeout_ms = CLUSTER_WAIT_MS;
	inner_manager_ask(&m, &request, &answer);
	inner_manager_settle(&m);
	ck_assert_uint_eq(answer.n, 0);
	RUN_BOTH_UNTIL(&m, &hung, answer.n > 0);
	ck_assert(answer.reply.wait.is_done);
	ck_assert_uint_eq(answer.reply.wait.n_acked, 1);
	end();
}
END_TEST

static void note_wait(struct message *reply, const struct error *err, void *user)
{
	(void)err;
	ck_assert_ptr_nonnull(reply);
	*(struct wait_reply *)user = reply->wait;
}

// Before it uses its outer sources.
START_TEST(a_mux_may_ask_which_agents_are_behind_or_away)
{
	struct wait_reply reply = { 0 };
	begin();
	inner_manager_commit(&m, "host host1 10.0.0.21");
	const struct message request = { .type = MESSAGE_WAIT_REQUEST, .wait_request = { mux.store.version, 10 } };
	ck_assert_int_eq(manager_link_request(mux.link, &request, CLUSTER_WAIT_MS, note_wait, &reply), 0);
	RUN_BOTH_UNTIL(&m, &hung, reply.n_acked > 0);
	ck_assert_uint_eq(reply.n_late, 0);
	ck_assert_uint_eq(reply.n_away, 1);
	ck_assert_int_eq(reply.laggards[0].role, ROLE_AGENT);
	ck_assert_str_eq(reply.laggards[0].name, "host1");
	end();
}
END_TEST

START_TEST(keys_take_their_next_step_when_all_have_acknowledged_the_last)
{
	begin();
	const struct cluster_keys *keys = &m.server->machine.state.store.keys;
	ck_assert_int_eq(command("keys").code, 0);
	inner_manager_settle(&m);
	uint32_t n_left = keys->n_hasty;
	ck_assert_uint_gt(n_left, 0);
	RUN_BOTH_UNTIL(&m, &hung, keys->n_hasty == 0);
	ck_assert(mux.store.has_keys);
	end();
}
END_TEST

SUITE_MAIN("answers", who_asks_for_the_state_sees_no_keys, who_asks_about_a_vip_is_told_of_no_other,
           listing_the_vips_leaks_no_memory, questions_about_packets_are_passed_on_to_who_can_answer_them,
           a_question_about_packets_to_a_mux_that_hangs_or_goes_is_answered_in_time, a_connected_mux_is_not_removed,
           a_setting_is_refused_while_a_mux_does_not_know_it, a_mux_that_came_while_such_a_setting_did_is_sent_away,
           a_mux_that_would_misunderstand_the_state_is_refused, a_node_below_the_floor_is_refused,
           a_client_below_the_floor_is_refused_unless_its_request_names_no_schema,
           a_request_to_wait_is_answered_when_the_mux_has_acknowledged, a_mux_may_ask_which_agents_are_behind_or_away,
           keys_take_their_next_step_when_all_have_acknowledged_the_last)
