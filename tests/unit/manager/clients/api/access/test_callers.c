// What a leader does with the requests of a gateway's callers, also while they wait.
#include "tests/support/suite.h"

#include <signal.h>
#include <string.h>

#include "common/tls/token_text.h"
#include "common/model/schema.h"
#include "manager/io/peers/copy_reads.h"
#include "manager/io/peers/questions.h"
#include "manager/io/peers/requests.h"
#include "manager/io/peers/shares.h"
#include "tests/support/test_pki.h"
#include "tests/unit/manager/grants.h"
#include "tests/unit/manager/inner_manager.h"
#include "tests/unit/manager/objects.h"

#define SHOP_VIP "vip 203.0.113.10 shop web tcp 80 10.1.1.11:80"
#define BANK_VIP "vip 203.0.113.40 bank web tcp 80 10.1.2.11:80"
#define ACCESS(...) ((struct message){ .type = MESSAGE_ACCESS_REQUEST, .access_request = { __VA_ARGS__ } })
#define QUERY(of) ((struct message){ .type = MESSAGE_STATE_REQUEST, .state_request.query.kind = (of) })

// One connection.
struct visitor {
	struct conn *conn; // NULL: closed
	bool is_open;
	uint64_t n_sent;
	uint64_t n_answers;
	// Of the last answer:
	uint64_t request_id;
	int code;
	uint32_t n_items; // VIPs or tokens
};

static const struct bearer nobody;
static struct inner_manager m;
static struct visitor visitors[300];
static uint32_t n_visitors;
static struct visitor *alice;
static struct visitor *gateway;

static void on_open(struct conn *c, void *user)
{
	((struct visitor *)user)->is_open = true;
}

// No answer in any of these tests may have a hash.
static void on_message(struct conn *c, struct message *reply, void *user)
{
	struct visitor *v = user;
	v->n_answers++;
	v->request_id = reply->request_id;
	v->code = reply->type == MESSAGE_ERROR ? reply->error.code : 0;
	if (reply->type == MESSAGE_REDIRECT)
		v->code = ERR_NOT_LEADER;
	v->n_items = reply->type == MESSAGE_ACCESS_REPLY ? reply->access_reply.n_tokens : 0;
	for (uint32_t i = 0; i < v->n_items; i++) {
		ck_assert_str_eq(reply->access_reply.tokens[i].hash, "");
		ck_assert_str_eq(reply->access_reply.tokens[i].previous_hash, "");
	}
	for (uint32_t i = 0; reply->type == MESSAGE_UPDATE && i < reply->update.changes.n; i++) {
		ck_assert_int_ne(reply->update.changes.items[i].key.kind, OBJECT_ACCESS);
		v->n_items += reply->update.changes.items[i].key.kind == OBJECT_VIP;
	}
}

static void on_close(struct conn *c, const struct error *reason, void *user)
{
	((struct visitor *)user)->conn = NULL;
}

static struct visitor *visit(const char *who)
{
	static const struct conn_handler handler = { .on_open = on_open, .on_message = on_message, .on_close = on_close };
	struct visitor *v = &visitors[n_visitors++];
	const struct conn_config config = {
		.address = m.cluster.managers[0].api, .credentials = test_credentials(who), .handler = &handler, .user = v
	};
	ck_assert_int_eq(conn_connect(&m.loop, &config, &v->conn, NULL), 0);
	credentials_unref(config.credentials);
	RUN_UNTIL(&m.loop, v->is_open);
	return v;
}

// Takes the message. The manager has read it on return.
static void post(struct visitor *v, struct bearer bearer, struct message request)
{
	request.request_id = ++v->n_sent;
	request.bearer = bearer;
	request.schema = SCHEMA_KNOWN;
	ck_assert_int_eq(conn_send(v->conn, &request), 0);
	message_fini(&request);
	inner_manager_settle(&m);
}

static int await(const struct visitor *v)
{
	RUN_UNTIL(&m.loop, v->request_id == v->n_sent || v->conn == NULL);
	return v->code;
}

static int ask(struct visitor *v, struct bearer bearer, struct message request)
{
	post(v, bearer, request);
	return await(v);
}

static struct message command(struct change c)
{
	struct message request = { .type = MESSAGE_COMMAND_REQUEST };
	ck_assert_int_eq(change_list_append(&request.changes, &c), 0);
	return request;
}

static struct bearer draw(struct message *request)
{
	struct bearer b = { 0 };
	ck_assert_int_eq(access_secret_draw(b.secret, NULL), 0);
	memcpy(request->access_request.secret, b.secret, sizeof b.secret);
	return b;
}

static struct bearer create(struct message request)
{
	const struct bearer b = draw(&request);
	if (request.access_request.step == ACCESS_SHOW)
		request.access_request.step = ACCESS_CREATE;
	ck_assert_int_eq(ask(alice, nobody, request), 0);
	return b;
}

static struct message revocation(struct bearer b)
{
	struct message request = ACCESS(.step = ACCESS_REVOKE);
	access_secret_id(b.secret, request.access_request.id);
	return request;
}

static void begin(void)
{
	signal(SIGPIPE, SIG_IGN);
	inner_manager_begin(&m);
	inner_manager_commit(&m, "schema 17 ; " SHOP_VIP " ; " BANK_VIP);
	alice = visit("operator/alice");
	gateway = visit("gateway/gw1");
	ck_assert_int_eq(ask(alice, nobody, command(test_put_grant("tenant/shop", "shop", GRANT_ALL_VERBS))), 0);
}

static void end(void)
{
	for (uint32_t i = 0; i < n_visitors; i++)
		if (visitors[i].conn != NULL)
			conn_close(visitors[i].conn);
	inner_manager_end(&m);
}

START_TEST(a_gateway_has_only_the_rights_of_each_request)
{
	begin();
	const struct bearer admin = create(ACCESS(.name = "admin"));
	const struct bearer shop = create(ACCESS(.tenant = "shop"));
	ck_assert(ask(gateway, admin, QUERY(OBJECT_VIP)) == 0 && gateway->n_items == 2);
	ck_assert_int_eq(ask(gateway, nobody, QUERY(OBJECT_VIP)), ERR_DENIED);
	ck_assert(ask(gateway, shop, QUERY(OBJECT_VIP)) == 0 && gateway->n_items == 1);
	ck_assert(ask(gateway, shop, ACCESS(.step = ACCESS_LIST)) == 0 && gateway->n_items == 1);
	ck_assert_int_eq(ask(gateway, draw(&ACCESS(0)), QUERY(OBJECT_VIP)), ERR_UNAUTHENTICATED);
	for (enum message_type type = MESSAGE_PING; type <= MESSAGE_ISSUER_REPLY; type++) {
		const struct message_rules *rules = message_rules_of(type);
		if ((rules->roles & TO(IDENTITY_GATEWAY)) != 0 && rules->take != NULL)
			ck_assert(type <= MESSAGE_ERROR || type == MESSAGE_CLUSTER_REQUEST || type == MESSAGE_JOIN_REQUEST ||
			          type == MESSAGE_NODES_REQUEST); // only for figures (../status/test_figures.c)
	}
	ck_assert_int_eq(ask(visit("viewer/bob"), admin, QUERY(OBJECT_VIP)), ERR_DENIED);
	end();
}
END_TEST

START_TEST(a_token_reaches_neither_secrets_nor_membership)
{
	static const enum message_type types[] = { MESSAGE_BACKUP_REQUEST, MESSAGE_CAPTURE_REQUEST,
		                                       MESSAGE_TRANSFER_REQUEST };
	static const enum object_kind kinds[] = { OBJECT_MANAGER,  OBJECT_TOKEN,   OBJECT_JOIN,
		                                      OBJECT_STANDING, OBJECT_GATEWAY, OBJECT_ACCESS };
	begin();
	const struct bearer admin = create(ACCESS(.name = "admin"));
	for (size_t i = 0; i < sizeof types / sizeof *types; i++)
		ck_assert_int_eq(ask(gateway, admin, (struct message){ .type = types[i] }), ERR_DENIED);
	for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++)
		ck_assert_int_eq(ask(gateway, admin,
		                     command((struct change){ .key = object_key_of_name(kinds[i], "1"), .is_delete = true })),
		                 ERR_DENIED);
	ck_assert_int_eq(ask(gateway, admin, command((struct change){ .key.kind = OBJECT_KEYS })), ERR_DENIED);
	ck_assert_int_eq(ask(gateway, admin, (struct message){ .type = MESSAGE_RESTORE_REQUEST, .state_part.id = 1 }),
	                 ERR_DENIED);
	ck_assert_int_eq(ask(gateway, admin, QUERY(OBJECT_JOIN)), ERR_DENIED);
	const struct token invitations[] = { { .id = "00000001", .roles = 1u << JOIN_AGENT },
		                                 { .id = "00000002", .tenant = "shop", .replaces = "server1" } };
	for (const struct token *t = invitations; t < invitations + 2; t++) {
		const struct change put = { .key = object_key_of(OBJECT_TOKEN, t), .token = memory_copy(t, sizeof *t) };
		ck_assert_int_eq(ask(gateway, admin, command(put)), ERR_DENIED);
	}
	ck_assert_int_eq(ask(gateway, create(ACCESS(.tenant = "shop")), (struct message){ .type = MESSAGE_JOIN_REQUEST }),
	                 ERR_DENIED);
	end();
}
END_TEST

START_TEST(no_client_reads_or_writes_a_stored_token)
{
	struct test_node nodes[2];
	struct access_token own = {
		.id = "1", .name = "own", .who = { IDENTITY_TENANT, "shop" }, .expires_ms = UINT64_MAX
	};
	begin();
	create(ACCESS(.name = "before"));
	test_node_begin(&nodes[0], &m.loop, &m.cluster, ROLE_MUX, "mux1", "10.0.0.11");
	test_node_begin(&nodes[1], &m.loop, &m.cluster, ROLE_AGENT, "host1", "10.0.0.101");
	RUN_UNTIL(&m.loop, nodes[0].n_ups > 0 && nodes[1].n_ups > 0);
	create(ACCESS(.name = "after"));
	inner_manager_commit(&m, "dip 10.1.1.11 host1 vm1 if1 02:00:00:00:00:01");
	for (int i = 0; i < 2; i++) {
		RUN_UNTIL(&m.loop, nodes[i].store.version == m.server->machine.state.store.version);
		ck_assert_uint_eq(nodes[i].store.access.n, 0);
		test_node_end(&nodes[i]);
	}
	ck_assert_int_eq(ask(alice, nobody, QUERY(OBJECT_ACCESS)), ERR_INVALID);
	ck_assert_int_eq(
		ask(alice, nobody, (struct message){ .type = MESSAGE_STATE_REQUEST, .state_request.wants_trust = true }), 0);
	const struct change put = { .key = object_key_of(OBJECT_ACCESS, &own), .access = memory_copy(&own, sizeof own) };
	ck_assert_int_eq(ask(visit("tenant/shop"), nobody, command(put)), ERR_INVALID);
	end();
}
END_TEST

START_TEST(a_waiting_request_is_dropped_when_its_connection_serves_another_caller)
{
	begin();
	const struct bearer admin = create(ACCESS(.name = "admin"));
	const struct bearer shop = create(ACCESS(.tenant = "shop"));
	inner_manager_hold_read_barriers(true);
	post(gateway, shop, QUERY(OBJECT_VIP));
	share_charge(&shares_lookup(m.server, "tenant/shop")->tat, server_now(), 100ull * SHARE_BURST_US);
	post(gateway, shop, QUERY(OBJECT_VIP));
	ck_assert(questions_n_waiting(m.server) == 1 && m.server->shares->n_waiting == 1);
	post(gateway, admin, QUERY(OBJECT_VIP));
	inner_manager_hold_read_barriers(false);
	ck_assert_int_eq(await(gateway), 0);
	ck_assert_uint_eq(gateway->n_answers, 1);
	ck_assert_uint_eq(shares_lookup(m.server, "tenant/shop")->n_slots[SLOT_REQUEST], 0);
	end();
}
END_TEST

START_TEST(a_revocation_stops_the_queries_and_commands_that_wait)
{
	begin();
	const struct bearer admin = create(ACCESS(.name = "admin"));
	struct visitor *second = visit("gateway/gw1");
	inner_manager_hold_commands(true);
	post(alice, nobody, revocation(admin));
	RUN_UNTIL(&m.loop, replica_n_pending(m.server->replica) == 1);
	inner_manager_hold_read_barriers(true);
	post(gateway, admin, QUERY(OBJECT_VIP));
	post(second, admin, (struct message){ .type = MESSAGE_COMMAND_REQUEST, .changes = changes_of(SHOP_VIP "80") });
	ck_assert_uint_eq(gateway->n_answers + second->n_answers, 0);
	inner_manager_hold_commands(false);
	ck_assert_int_eq(await(second), ERR_UNAUTHENTICATED);
	inner_manager_hold_read_barriers(false);
	ck_assert_int_eq(await(gateway), ERR_UNAUTHENTICATED);
	end();
}
END_TEST

START_TEST(a_token_expires_behind_a_barrier_and_is_collected)
{
	begin();
	const struct bearer brief = create(ACCESS(.ttl_s = 2));
	inner_manager_hold_read_barriers(true);
	post(gateway, brief, QUERY(OBJECT_VIP));
	RUN_UNTIL(&m.loop, m.server->machine.state.store.access.n == 0);
	ck_assert_uint_eq(gateway->n_answers, 0);
	inner_manager_hold_read_barriers(false);
	ck_assert_int_eq(await(gateway), ERR_UNAUTHENTICATED);
	end();
}
END_TEST

START_TEST(a_code_signs_in_once_although_two_gateways_race)
{
	struct message request = ACCESS(.step = ACCESS_SIGN_IN);
	begin();
	const struct bearer code = create(ACCESS(.kind = ACCESS_CODE, .role = IDENTITY_VIEWER));
	struct visitor *second = visit("gateway/gw2");
	ck_assert_int_eq(ask(gateway, code, QUERY(OBJECT_VIP)), ERR_UNAUTHENTICATED);
	inner_manager_hold_commands(true);
	const struct bearer won = draw(&request);
	post(gateway, code, request);
	const struct bearer lost = draw(&request);
	post(second, code, request);
	RUN_UNTIL(&m.loop, replica_n_pending(m.server->replica) == 2);
	inner_manager_hold_commands(false);
	ck_assert_int_eq(await(gateway), 0);
	ck_assert_int_eq(await(second), ERR_UNAUTHENTICATED);
	ck_assert_int_eq(ask(second, won, QUERY(OBJECT_VIP)), 0);
	ck_assert_int_eq(ask(second, lost, QUERY(OBJECT_VIP)), ERR_UNAUTHENTICATED);
	end();
}
END_TEST

START_TEST(a_tenant_over_its_rate_holds_four_connections_with_all_its_tokens)
{
	begin();
	const struct bearer shop = create(ACCESS(.tenant = "shop"));
	ck_assert_int_eq(ask(gateway, shop, QUERY(OBJECT_VIP)), 0);
	share_charge(&shares_lookup(m.server, "tenant/shop")->tat, server_now(), 100ull * SHARE_BURST_US);
	for (int i = 0; i < 4; i++)
		post(visit("gateway/gw1"), create(ACCESS(.tenant = "shop")), QUERY(OBJECT_VIP));
	ck_assert_uint_eq(m.server->shares->n_waiting, 4);
	ck_assert_uint_eq(shares_lookup(m.server, "tenant/shop")->n_slots[SLOT_CONNECTION], 0);
	ck_assert_int_eq(ask(gateway, shop, QUERY(OBJECT_VIP)), ERR_LIMIT);
	ck_assert_int_eq(ask(gateway, create(ACCESS(.role = IDENTITY_VIEWER)), QUERY(OBJECT_VIP)), 0);
	end();
}
END_TEST

START_TEST(a_gateway_has_256_connections_beside_those_of_operators)
{
	begin();
	const uint32_t n_readers = m.server->n_readers;
	for (int i = 1; i < 255; i++) // without their handshakes
		account_take(shares_lookup(m.server, "gateway/gw1"), SLOT_CONNECTION);
	visit("gateway/gw1");
	const struct visitor *last = visit("gateway/gw1");
	RUN_UNTIL(&m.loop, last->conn == NULL);
	ck_assert(last->code == ERR_LIMIT && last[-1].code == 0);
	ck_assert_uint_eq(m.server->n_readers, n_readers);
	end();
}
END_TEST

START_TEST(bad_tokens_cost_no_barrier_and_only_the_gateways_part_of_the_audit_record)
{
	begin();
	const struct bearer bad = draw(&ACCESS(0));
	const struct account *a = shares_lookup(m.server, "gateway/gw1");
	inner_manager_hold_read_barriers(true);
	while (a->n_left_out == 0) {
		ck_assert_int_eq(ask(gateway, bad, QUERY(OBJECT_VIP)), ERR_UNAUTHENTICATED);
		ck_assert_uint_lt(gateway->n_sent, 2ull * SERVER_REFUSALS_BURST);
	}
	ck_assert_uint_eq(m.server->n_unauthenticated, gateway->n_sent);
	end();
}
END_TEST

START_TEST(a_manager_without_a_leader_only_describes_itself)
{
	const struct message describe = { .type = MESSAGE_CLUSTER_REQUEST };
	begin();
	const struct bearer admin = create(ACCESS(.name = "admin"));
	inner_manager_lead(false);
	gateway = visit("gateway/gw1");
	ck_assert_int_eq(ask(gateway, admin, describe), 0);
	ck_assert_int_eq(ask(gateway, draw(&ACCESS(0)), describe), ERR_NOT_LEADER);
	ck_assert_int_eq(ask(gateway, admin, (struct message){ .type = MESSAGE_AUDIT_REQUEST }), ERR_NOT_LEADER);
	end();
}
END_TEST

static int ask_copy(struct bearer bearer, struct message request)
{
	request.accepts_copy = true;
	return ask(gateway, bearer, request);
}

static void wait_for_copy(void)
{
	const uint64_t end_ms = uv_now(&m.loop) + COPY_AFTER_MS;
	RUN_UNTIL(&m.loop, uv_now(&m.loop) >= end_ms);
}

START_TEST(a_copy_is_only_read_on_request_after_the_time_of_an_election_and_with_the_usual_rights)
{
	begin();
	const struct bearer admin = create(ACCESS(.name = "admin"));
	const struct bearer shop = create(ACCESS(.tenant = "shop"));
	const struct bearer revoked = create(ACCESS(.name = "revoked"));
	const struct bearer expired = create(ACCESS(.name = "expired", .ttl_s = 2));
	ck_assert_int_eq(ask(alice, nobody, revocation(revoked)), 0);
	inner_manager_lead(false);
	ck_assert_int_eq(ask_copy(admin, QUERY(OBJECT_VIP)), ERR_NOT_LEADER);
	wait_for_copy();
	ck_assert(ask_copy(admin, QUERY(OBJECT_VIP)) == 0 && gateway->n_items == 2);
	ck_assert(ask_copy(shop, QUERY(OBJECT_VIP)) == 0 && gateway->n_items == 1);
	ck_assert_int_eq(ask_copy(shop, ACCESS(.step = ACCESS_SHOW)), 0);
	ck_assert_int_eq(ask(gateway, admin, QUERY(OBJECT_VIP)), ERR_NOT_LEADER);
	ck_assert_int_eq(ask_copy(nobody, QUERY(OBJECT_VIP)), ERR_DENIED);
	ck_assert_int_eq(ask_copy(revoked, QUERY(OBJECT_VIP)), ERR_UNAVAILABLE);
	ck_assert_int_eq(ask_copy(expired, QUERY(OBJECT_VIP)), ERR_UNAVAILABLE);
	ck_assert_int_eq(ask_copy(admin, revocation(shop)), ERR_UNAVAILABLE);
	ck_assert_int_eq(ask_copy(admin, ACCESS(.step = ACCESS_LIST)), ERR_UNAVAILABLE);
	ck_assert_int_eq(ask_copy(admin, (struct message){ .type = MESSAGE_AUDIT_REQUEST }), ERR_UNAVAILABLE);
	end();
}
END_TEST

static void add_host_or_vip(bool is_host, uint32_t i)
{
	char text[128];
	if (is_host)
		(void)text_format(text, sizeof text, "host h%u 10.8.%u.%u", i, i / 200, 1 + i % 200);
	else
		(void)text_format(text, sizeof text, "vip 198.18.%u.%u shop web tcp 80 10.1.1.11:%u", i / 200, 1 + i % 200,
		                  1000 + i);
	inner_manager_commit(&m, text);
}

static void check_largest_copy(bool is_of_hosts, uint32_t n_more)
{
	begin();
	const struct bearer admin = create(ACCESS(.name = "admin"));
	inner_manager_lead(false);
	wait_for_copy();
	for (uint32_t i = 0; i < n_more; i++)
		add_host_or_vip(is_of_hosts, i);
	ck_assert_int_eq(ask_copy(admin, QUERY(OBJECT_MUX)), 0);
	add_host_or_vip(is_of_hosts, n_more);
	ck_assert_int_eq(ask_copy(admin, QUERY(OBJECT_MUX)), ERR_NOT_LEADER);
	end();
}

START_TEST(a_site_with_too_many_hosts_or_vips_shows_no_copy)
{
	check_largest_copy(true, COPY_HOSTS_MAX);
	check_largest_copy(false, COPY_VIPS_MAX - 2);
}
END_TEST

static struct message backend_edit(enum vip_edit_kind kind, uint32_t n)
{
	char dip[IP_ADDR_TEXT_BYTES];
	(void)text_format(dip, sizeof dip, "10.1.3.%u", n);
	return (struct message){ .type = MESSAGE_VIP_EDIT_REQUEST,
		                     .vip_edit = { .vip = addr_of("203.0.113.10"), .kind = kind, .dip = addr_of(dip) } };
}

START_TEST(edits_of_backends_that_arrive_together_all_succeed_and_delay_no_query)
{
	enum { N = 40 };
	struct visitor *scalers[N];
	const struct ip_addr vip = addr_of("203.0.113.10");
	begin();
	for (uint32_t i = 0; i < N; i++)
		scalers[i] = visit("operator/scaler");
	inner_manager_hold_commands(true);
	for (uint32_t i = 0; i < N; i++)
		post(scalers[i], nobody, backend_edit(VIP_EDIT_ADD_BACKEND, 1 + i / 2)); // each of them twice
	ck_assert_int_eq(ask(alice, nobody, QUERY(OBJECT_VIP)), 0);
	inner_manager_hold_commands(false);
	for (uint32_t i = 0; i < N; i++)
		ck_assert_int_eq(await(scalers[i]), 0);
	ck_assert_uint_eq(store_lookup_vip(&m.server->machine.state.store, &vip)->endpoints[0].n_dips, 1 + N / 2);
	end();
}
END_TEST

START_TEST(a_read_only_token_and_all_that_it_creates_change_nothing)
{
	struct message sign_in = ACCESS(.step = ACCESS_SIGN_IN);
	struct message creation = ACCESS(.step = ACCESS_CREATE);
	begin();
	const struct bearer writer = create(ACCESS(.tenant = "shop"));
	const struct bearer readers[] = { create(ACCESS(.step = ACCESS_CREATE_READ_ONLY, .tenant = "shop")), draw(&sign_in),
		                              draw(&creation) };
	ck_assert(ask(gateway, readers[0], sign_in) == 0 && ask(gateway, readers[0], creation) == 0);
	const struct message change = backend_edit(VIP_EDIT_REMOVE_BACKEND, 1);
	ck_assert_int_eq(ask(gateway, writer, change), 0);
	for (size_t i = 0; i < sizeof readers / sizeof *readers; i++) {
		ck_assert(ask(gateway, readers[i], QUERY(OBJECT_VIP)) == 0 && gateway->n_items == 1);
		ck_assert_int_eq(ask(gateway, readers[i], change), ERR_DENIED);
		const struct message put = { .type = MESSAGE_COMMAND_REQUEST, .changes = changes_of(SHOP_VIP) };
		ck_assert_int_eq(ask(gateway, readers[i], put), ERR_DENIED);
		ck_assert_int_eq(ask(gateway, readers[i], revocation(writer)), ERR_DENIED);
	}
	ck_assert_int_eq(ask(gateway, readers[1], revocation(readers[1])), 0);
	ck_assert_int_eq(ask(gateway, readers[0], revocation(readers[2])), 0);
	end();
}
END_TEST

START_TEST(a_read_only_secret_matches_no_token_that_may_write)
{
	char id[ACCESS_ID_BYTES];
	begin();
	const struct bearer reader = create(ACCESS(.step = ACCESS_CREATE_READ_ONLY, .tenant = "shop"));
	const struct object_key key = object_key_of_name(OBJECT_ACCESS, access_secret_id(reader.secret, id));
	struct access_token t = *(const struct access_token *)store_lookup(&m.server->machine.state.store, &key);
	ck_assert(access_secret_matches(reader.secret, &t, 0));
	t.is_read_only = false;
	ck_assert(!access_secret_matches(reader.secret, &t, 0));
	end();
}
END_TEST

static int rotate(struct visitor *v, struct bearer caller, struct bearer first, uint32_t overlap_s,
                  struct bearer *ret_new)
{
	struct message request = ACCESS(.step = ACCESS_ROTATE, .overlap_s = overlap_s);
	struct access_request *r = &request.access_request;
	*ret_new = draw(&request);
	memcpy(ret_new->secret + strlen(ACCESS_SECRET_PREFIX), access_secret_id(first.secret, r->id), ACCESS_ID_BYTES - 1);
	memcpy(r->secret, ret_new->secret, sizeof r->secret);
	return ask(v, caller, request);
}

START_TEST(a_replaced_secret_works_only_for_the_overlap_and_cannot_take_the_token_back)
{
	struct bearer second;
	struct bearer third;
	begin();
	const struct bearer first = create(ACCESS(.tenant = "shop"));
	ck_assert_int_eq(rotate(gateway, first, first, 600, &second), 0);
	ck_assert(ask(gateway, first, QUERY(OBJECT_VIP)) == 0 && ask(gateway, second, QUERY(OBJECT_VIP)) == 0);
	ck_assert_int_eq(rotate(gateway, first, first, 0, &third), ERR_DENIED);
	ck_assert_int_eq(rotate(alice, nobody, first, 0, &third), 0);
	ck_assert_int_eq(ask(gateway, first, QUERY(OBJECT_VIP)), ERR_UNAUTHENTICATED);
	ck_assert_int_eq(ask(gateway, second, QUERY(OBJECT_VIP)), ERR_UNAUTHENTICATED);
	ck_assert(ask(gateway, third, ACCESS(.step = ACCESS_LIST)) == 0 && gateway->n_items == 1);
	ck_assert_int_eq(ask(alice, nobody, revocation(first)), 0); // it has kept its ID
	ck_assert_int_eq(ask(gateway, third, QUERY(OBJECT_VIP)), ERR_UNAUTHENTICATED);
	end();
}
END_TEST

SUITE_MAIN("callers", edits_of_backends_that_arrive_together_all_succeed_and_delay_no_query,
           a_read_only_token_and_all_that_it_creates_change_nothing, a_read_only_secret_matches_no_token_that_may_write,
           a_replaced_secret_works_only_for_the_overlap_and_cannot_take_the_token_back,
           a_gateway_has_only_the_rights_of_each_request, a_token_reaches_neither_secrets_nor_membership,
           no_client_reads_or_writes_a_stored_token,
           a_waiting_request_is_dropped_when_its_connection_serves_another_caller,
           a_revocation_stops_the_queries_and_commands_that_wait, a_token_expires_behind_a_barrier_and_is_collected,
           a_code_signs_in_once_although_two_gateways_race,
           a_tenant_over_its_rate_holds_four_connections_with_all_its_tokens,
           a_gateway_has_256_connections_beside_those_of_operators,
           bad_tokens_cost_no_barrier_and_only_the_gateways_part_of_the_audit_record,
           a_manager_without_a_leader_only_describes_itself, a_site_with_too_many_hosts_or_vips_shows_no_copy,
           a_copy_is_only_read_on_request_after_the_time_of_an_election_and_with_the_usual_rights)
