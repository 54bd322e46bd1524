// What a leader lets one client have of its time and its queues, and what it tells a tenant while grants and owners change.
#include "common/base/yield.h"
#include "common/model/schema.h"
#include "manager/core/trust/share.h"
#include "manager/io/peers/audit_service.h"
#include "manager/io/peers/questions.h"
#include "manager/io/peers/read_barriers.h"
#include "manager/io/peers/shares.h"
#include "manager/io/server/long_work_service.h"
#include "manager/io/queries/nodes_query.h"
#include "manager/io/services/wait_service.h"
#include "tests/support/suite.h"

#include <signal.h>
#include <string.h>

#include "tests/support/test_pki.h"
#include "tests/unit/manager/grants.h"
#include "tests/unit/manager/inner_manager.h"
#include "tests/unit/manager/objects.h"

#define SHOP_VIP "vip 203.0.113.10 shop web tcp 80 10.1.1.11:80"
#define BANK_VIP "vip 203.0.113.40 bank web tcp 80 10.1.2.11:80"

// One connection.
struct visitor {
	struct conn *conn; // NULL: closed
	bool is_open;
	uint32_t n_sent;
	uint32_t n_answers;
	uint32_t n_errors; // of those
	uint32_t n_items; // in the last answer
	struct error err; // the last one
};

static struct inner_manager m;
static struct visitor visitors[256];
static uint32_t n_visitors;

static void on_open(struct conn *c, void *user)
{
	((struct visitor *)user)->is_open = true;
}

static uint32_t count_items(const struct message *reply)
{
	if (reply->type == MESSAGE_UPDATE)
		return reply->update.changes.n - 1; // everybody sees the cluster's identity
	if (reply->type == MESSAGE_LEASES_REPLY)
		return reply->leases.leases.n + reply->leases.n_pools;
	if (reply->type == MESSAGE_VERSIONS_REPLY)
		return reply->versions.n;
	if (reply->type == MESSAGE_NODES_REPLY)
		return reply->nodes.n;
	return reply->type == MESSAGE_EVENTS_REPLY ? reply->events.n : 0;
}

static void on_message(struct conn *c, struct message *reply, void *user)
{
	struct visitor *v = user;
	v->n_answers++;
	v->n_items = count_items(reply);
	if (reply->type == MESSAGE_ERROR) {
		v->n_errors++;
		v->err = reply->error;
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

// Takes the message.
static void ask(struct visitor *v, uint32_t n, struct message request)
{
	request.schema = SCHEMA_KNOWN;
	for (uint32_t i = 0; i < n; i++) {
		request.request_id = ++v->n_sent;
		ck_assert_int_eq(conn_send(v->conn, &request), 0);
	}
	message_fini(&request);
}

static void await(const struct visitor *v)
{
	RUN_UNTIL(&m.loop, v->n_answers == v->n_sent);
}

static struct message command(const char *text)
{
	return (struct message){ .type = MESSAGE_COMMAND_REQUEST, .changes = changes_of(text) };
}

static struct message grant(const char *who, const char *tenant, uint32_t verbs)
{
	struct message request = { .type = MESSAGE_COMMAND_REQUEST };
	struct change c = test_put_grant(who, tenant, verbs);
	ck_assert_int_eq(change_list_append(&request.changes, &c), 0);
	return request;
}

static void operate(struct message request)
{
	ask(&visitors[0], 1, request);
	await(&visitors[0]);
	ck_assert_msg(visitors[0].n_errors == 0, "%s", visitors[0].err.text);
}

static void begin(void)
{
	signal(SIGPIPE, SIG_IGN);
	inner_manager_begin(&m);
	inner_manager_commit(&m, "host host1 10.0.0.101");
	visit("operator/alice");
	operate(grant("tenant/shop", "shop", GRANT_ALL_VERBS));
	operate(grant("tenant/shop-ci", "shop", GRANT_ALL_VERBS));
	operate(grant("tenant/reader", "shop", GRANT_READ));
	operate(grant("tenant/bank", "bank", GRANT_ALL_VERBS));
}

static void end(void)
{
	for (uint32_t i = 0; i < n_visitors; i++)
		if (visitors[i].conn != NULL)
			conn_close(visitors[i].conn);
	inner_manager_end(&m);
}

static const struct account *account(const char *who)
{
	return shares_lookup(m.server, who);
}

// ---- rights ----

START_TEST(a_denied_command_or_rollback_is_not_proposed)
{
	begin();
	operate(command(SHOP_VIP));
	const uint64_t n_proposed = m.server->shares->n_proposed;
	struct visitor *reader = visit("tenant/reader");
	ask(reader, 64, command("dip 10.1.1.12 host1 vm2 if2 02:00:00:00:00:02"));
	ask(reader, 1, command(SHOP_VIP " ; " BANK_VIP));
	ask(reader, 1,
	    (struct message){ .type = MESSAGE_VIP_EDIT_REQUEST,
	                      .vip_edit = { .vip = addr_of("203.0.113.10"),
	                                    .kind = VIP_EDIT_ROLLBACK,
	                                    .to_version = m.server->machine.state.versions.config_version } });
	await(reader);
	ck_assert(reader->n_errors == 66 && reader->err.code == ERR_DENIED);
	ck_assert_uint_eq(m.server->shares->n_proposed, n_proposed);
	ck_assert_uint_eq(m.server->shares->n_denied_early, 66);
	end();
}
END_TEST

START_TEST(a_tenant_cannot_repeat_one_change_without_end)
{
	begin();
	struct visitor *shop = visit("tenant/shop");
	ask(shop, 1, command(SHOP_VIP " ; " SHOP_VIP " ; " SHOP_VIP " ; " SHOP_VIP " ; -vip 203.0.113.10"));
	await(shop);
	ck_assert_int_eq(shop->err.code, ERR_LIMIT);
	ask(shop, 1,
	    command(SHOP_VIP " ; " SHOP_VIP " ; " SHOP_VIP " ; " SHOP_VIP " ; vip 203.0.113.11 shop snat 10.1.1.11"));
	await(shop);
	ck_assert_uint_eq(shop->n_errors, 1);
	end();
}
END_TEST

// Each test node names 10.0.0.1 as its gateway.
START_TEST(a_tenants_agent_cannot_block_an_address_by_naming_it_as_its_gateway)
{
	const struct join joined = { .tenant = "shop", .machine.name = "shop.n" };
	struct change_list list = { 0 };
	struct test_node nodes[2];
	begin();
	ck_assert_int_eq(change_list_append_copy(&list, OBJECT_JOIN, &joined), 0);
	ck_assert_int_eq(store_apply(&m.server->machine.state.store, list.items), 0);
	change_list_fini(&list);
	test_node_begin(&nodes[0], &m.loop, &m.cluster, ROLE_AGENT, "shop.n", "10.0.0.41");
	RUN_UNTIL(&m.loop, nodes[0].n_snapshots == 1);
	operate(command("vip 10.0.0.1 bank web tcp 80 10.1.2.11:80"));
	operate(command("-vip 10.0.0.1"));
	test_node_begin(&nodes[1], &m.loop, &m.cluster, ROLE_AGENT, "host9", "10.0.0.42");
	RUN_UNTIL(&m.loop, nodes[1].n_snapshots == 1);
	ask(&visitors[0], 1, command("vip 10.0.0.1 bank web tcp 80 10.1.2.11:80"));
	await(&visitors[0]);
	ck_assert_ptr_nonnull(strstr(visitors[0].err.text, "is a gateway of host \"host9\""));
	test_node_end(&nodes[0]);
	test_node_end(&nodes[1]);
	end();
}
END_TEST

// Work on the leader's thread, during which its loop does not run.
static void work_for_ms(uint32_t ms)
{
	for (uint32_t i = 0; i < ms * YIELD_POINTS; i++) {
		if (i % YIELD_POINTS == 0)
			inner_manager_pass_ms(1);
		yield_point();
	}
}

START_TEST(long_work_lets_raft_run_and_pings_peers_until_it_counts_as_a_hang)
{
	uv_loop_t other;
	struct test_node mux;
	begin();
	ck_assert_int_eq(uv_loop_init(&other), 0);
	test_node_begin(&mux, &other, &m.cluster, ROLE_MUX, "mux1", "10.0.0.31");
	RUN_BOTH_UNTIL(&m, &other, mux.n_snapshots == 1);
	const uint64_t n_before = inner_manager_n_yields();
	for (int i = 0; i < 10; i++) { // several times as long as the mux bears a silent leader
		work_for_ms(CONN_SUBSCRIBER_PING_MS);
		clock_sleep(CONN_SUBSCRIBER_PING_MS);
		uv_run(&other, UV_RUN_NOWAIT);
		ck_assert(manager_link_is_up(mux.link));
	}
	ck_assert_uint_ge(inner_manager_n_yields() - n_before, 10 * CONN_SUBSCRIBER_PING_MS * 1000 / SERVER_SLICE_US - 10);
	inner_manager_pass_ms(LONG_WORK_MAX_US / 1000);
	const uint64_t n_at_hang = inner_manager_n_yields();
	work_for_ms(100);
	ck_assert_uint_eq(inner_manager_n_yields(), n_at_hang);
	test_node_end(&mux);
	uv_run(&other, UV_RUN_DEFAULT);
	ck_assert_int_eq(uv_loop_close(&other), 0);
	end();
}
END_TEST

START_TEST(a_right_may_come_from_a_command_in_flight_or_an_earlier_change)
{
	begin();
	operate(command("dip 10.1.1.12 host1 vm2 if2 02:00:00:00:00:02"));
	struct visitor *reader = visit("tenant/reader");
	inner_manager_hold_commands(true);
	ask(&visitors[0], 1, grant("tenant/reader", "shop", GRANT_ALL_VERBS));
	RUN_UNTIL(&m.loop, account("operator/alice")->n_slots[SLOT_REQUEST] == 1);
	ask(reader, 1, command(SHOP_VIP " 10.1.1.12:80"));
	ask(reader, 1, command("drain 10.1.1.11 203.0.113.10"));
	ask(reader, 1,
	    command("vip 203.0.113.11 shop web tcp 80 10.1.1.11:80 10.1.1.12:80 ; drain 10.1.1.11 203.0.113.11"));
	RUN_UNTIL(&m.loop, m.server->shares->n_waiting == 3);
	inner_manager_hold_commands(false);
	await(reader);
	ck_assert_msg(reader->n_errors == 0, "%s", reader->err.text);
	end();
}
END_TEST

// ---- rates ----

START_TEST(all_certificates_of_a_tenant_have_one_rate_and_nobody_else_waits_for_it)
{
	const struct message read = { .type = MESSAGE_EVENTS_REQUEST };
	begin();
	struct visitor *busy[] = { visit("tenant/reader"), visit("tenant/shop-ci") };
	struct visitor *quiet[] = { visit("tenant/shop"), visit("tenant/bank") };
	const uint64_t began_ms = uv_now(&m.loop);
	for (int i = 0; i < 2; i++)
		ask(busy[i], 750, read);
	RUN_UNTIL(&m.loop, busy[0]->n_answers + busy[1]->n_answers >= 1200);
	ask(quiet[0], 1, command(SHOP_VIP));
	ask(quiet[1], 1, command(BANK_VIP));
	for (int i = 0; i < 2; i++)
		await(quiet[i]);
	ck_assert_uint_lt(busy[0]->n_answers + busy[1]->n_answers, 1220);
	for (int i = 0; i < 2; i++) {
		await(busy[i]);
		ck_assert_uint_eq(busy[i]->n_errors + quiet[i]->n_errors, 0);
	}
	ck_assert_uint_ge(uv_now(&m.loop) - began_ms, 4990); // 1,000 at once, then 100 a second
	ck_assert_uint_lt(uv_now(&m.loop) - began_ms, 5500);
	ck_assert(account("tenant/shop")->n_delayed >= 500 && account("tenant/bank")->n_delayed == 0);
	end();
}
END_TEST

START_TEST(large_requests_cost_their_bytes_and_wait_in_the_socket)
{
	enum { N_DIPS = 4096, N_REQUESTS = 160 }; // of 72 KiB each
	struct message large = { .type = MESSAGE_STATE_REQUEST, .state_request.n_dips = N_DIPS };
	large.state_request.dips = memory_array(N_DIPS, sizeof(struct ip_addr));
	for (uint32_t i = 0; i < N_DIPS; i++)
		large.state_request.dips[i] = addr_of("2001:db8::1");
	begin();
	struct visitor *shop = visit("tenant/shop");
	const uint64_t began_ms = uv_now(&m.loop);
	ask(shop, N_REQUESTS, large);
	RUN_UNTIL(&m.loop, shop->n_answers == N_REQUESTS || m.server->shares->n_waiting > 5);
	ck_assert(shop->n_answers == N_REQUESTS && shop->n_errors == 0);
	ck_assert_uint_ge(uv_now(&m.loop) - began_ms, (N_REQUESTS - 1) * (72 + 10) - 10000);
	end();
}
END_TEST

START_TEST(a_host_starts_a_thousand_vms_at_once_without_reaching_its_rate)
{
	char text[128];
	begin();
	struct message open = command("settings 60");
	open.changes.items[0].settings.ownership = OWNERSHIP_OPEN; // the host has no prefixes
	operate(open);
	struct visitor *host = visit("agent/host1");
	for (uint32_t i = 0; i < 1000; i++) {
		(void)text_format(text, sizeof text, "dip 10.1.%u.%u host1 vm%u if%u 02:00:00:00:00:01", i / 200, 1 + i % 200,
		                  i, i);
		ask(host, 1, command(text));
	}
	await(host);
	ck_assert_msg(host->n_errors == 0, "%s", host->err.text);
	ck_assert_uint_lt(mono_elapsed_us(server_now(), account("agent/host1")->tat), SHARE_BURST_US / 2);
	end();
}
END_TEST

// ---- slots ----

START_TEST(a_tenant_has_four_commands_in_the_queue_and_all_tenants_thirty_two)
{
	char who[32];
	char text[80];
	begin();
	for (int i = 1; i <= 9; i++) {
		(void)text_format(who, sizeof who, "tenant/t%d", i);
		operate(grant(who, strchr(who, '/') + 1, GRANT_APPLY));
		visit(who);
	}
	inner_manager_hold_commands(true);
	const uint32_t *n_running = &m.server->shares->roles[IDENTITY_TENANT].n_slots[SLOT_REQUEST];
	for (uint32_t i = 1; i <= 9; i++) {
		(void)text_format(text, sizeof text, "vip 203.0.113.%u t%u web tcp 80 10.1.1.11:80", i, i);
		ask(&visitors[i], 100, command(text));
		const uint32_t n_wanted = i < 8 ? 4 * i : 32;
		RUN_UNTIL(&m.loop, *n_running >= n_wanted && *n_running + m.server->shares->n_waiting == 100 * i);
		inner_manager_settle(&m);
		ck_assert_uint_eq(*n_running, n_wanted);
	}
	conn_close(visitors[1].conn); // what it has proposed still counts
	RUN_UNTIL(&m.loop, account("tenant/t1")->n_slots[SLOT_CONNECTION] == 0);
	ck_assert_uint_eq(account("tenant/t1")->n_slots[SLOT_REQUEST], 4);
	ask(&visitors[0], 64, command(BANK_VIP));
	RUN_UNTIL(&m.loop, account("operator/alice")->n_slots[SLOT_REQUEST] == 64);
	inner_manager_hold_commands(false);
	for (int i = 2; i <= 9; i++) {
		await(&visitors[i]);
		ck_assert_uint_eq(visitors[i].n_errors, 0);
	}
	ck_assert_uint_eq(*n_running + m.server->shares->n_waiting, 0);
	end();
}
END_TEST

START_TEST(waits_and_queries_to_a_node_that_hangs_have_their_slots)
{
	struct test_node mux;
	uv_loop_t hung;
	begin();
	for (int i = 1; i <= 9; i++)
		visit(i % 2 == 0 ? "tenant/shop" : "tenant/reader");
	uv_loop_init(&hung);
	test_node_begin(&mux, &hung, &m.cluster, ROLE_MUX, "mux1", "10.0.0.31");
	RUN_BOTH_UNTIL(&m, &hung, store_lookup_mux(&mux.store, "mux1") != NULL);
	operate(command(SHOP_VIP));
	for (int i = 1; i <= 9; i++)
		ask(&visitors[i], 4,
		    (struct message){ .type = MESSAGE_WAIT_REQUEST,
		                      .wait_request = { m.server->machine.state.store.version, 5000 } });
	RUN_UNTIL(&m.loop, wait_service_n_waiting(m.server) == 32 && m.server->shares->n_waiting == 4);
	for (int i = 1; i <= 9; i++)
		ask(&visitors[i], 1, (struct message){ .type = MESSAGE_NODES_REQUEST });
	RUN_UNTIL(&m.loop, nodes_query_n_waiting(m.server) == 4 && m.server->shares->n_waiting == 9);
	inner_manager_settle(&m);
	ck_assert(wait_service_n_waiting(m.server) == 32 && nodes_query_n_waiting(m.server) == 4);
	test_node_end(&mux);
	uv_run(&hung, UV_RUN_DEFAULT);
	ck_assert_int_eq(uv_loop_close(&hung), 0);
	for (int i = 1; i <= 9; i++) {
		await(&visitors[i]);
		ck_assert_uint_eq(visitors[i].n_errors, 0);
	}
	ck_assert_uint_eq(account("tenant/shop")->n_slots[SLOT_WAIT] + account("tenant/shop")->n_slots[SLOT_STATUS], 0);
	end();
}
END_TEST

START_TEST(a_tenant_has_sixty_four_connections_with_all_its_certificates)
{
	begin();
	for (int i = 0; i < 64; i++)
		visit(i % 2 == 0 ? "tenant/shop" : "tenant/shop-ci");
	const struct visitor *late = visit("tenant/reader");
	RUN_UNTIL(&m.loop, late->conn == NULL);
	ck_assert_ptr_nonnull(strstr(late->err.text, "64 connections of this tenant"));
	struct visitor *bank = visit("tenant/bank");
	ask(bank, 1, command(BANK_VIP));
	await(bank);
	ck_assert_uint_eq(bank->n_errors, 0);
	end();
}
END_TEST

START_TEST(the_roles_with_limited_rights_leave_room_in_each_queue)
{
	uint32_t n[SHARE_SLOTS] = { 0 };
	for (enum identity_role role = 0; role < IDENTITY_ROLES; role++)
		for (int slot = 0; slot < SHARE_SLOTS; slot++)
			n[slot] += share_limits_of(role)->role_slots[slot];
	ck_assert_uint_lt(n[SLOT_REQUEST], REPLICA_PENDING_MAX);
	ck_assert_uint_lt(n[SLOT_REQUEST] + n[SLOT_STATUS] + n[SLOT_WAIT], SERVER_QUESTIONS_MAX);
	ck_assert_uint_lt(n[SLOT_STATUS], SERVER_QUERIES_MAX);
	ck_assert_uint_lt(n[SLOT_WAIT], SERVER_WAITS_MAX);
}
END_TEST

START_TEST(the_refusals_of_one_tenant_leave_room_for_those_of_others)
{
	const struct error denial = { .code = ERR_DENIED };
	begin();
	visit("tenant/shop");
	visit("tenant/bank");
	for (int i = 0; i < SERVER_REFUSALS_BURST; i++)
		ck_assert(audit_service_refusal(m.server, "tenant/reader", "", "", &denial));
	ck_assert(!audit_service_refusal(m.server, "tenant/shop", "", "", &denial));
	ck_assert(audit_service_refusal(m.server, "tenant/bank", "", "", &denial));
	ck_assert(audit_service_refusal(m.server, "", "", "", &denial));
	end();
}
END_TEST

// ---- reads ----

// The change is committed after the leader has let the query in, and before it answers.
static uint32_t count_seen_after(struct visitor *v, struct message query, struct message change)
{
	inner_manager_hold_read_barriers(true);
	ask(v, 1, query);
	RUN_UNTIL(&m.loop, m.server->read_barriers->n == 1);
	operate(change);
	inner_manager_hold_read_barriers(false);
	await(v);
	return v->n_items;
}

START_TEST(each_answer_on_an_open_connection_follows_the_grant_of_its_moment)
{
	static struct message queries[] = {
		{ .type = MESSAGE_VERSIONS_REQUEST }, { .type = MESSAGE_STATE_REQUEST }, { .type = MESSAGE_EVENTS_REQUEST },
		{ .type = MESSAGE_LEASES_REQUEST },   { .type = MESSAGE_NODES_REQUEST },
	};
	queries[0].versions_request.vip = addr_of("203.0.113.10");
	begin();
	operate(command("dip 10.2.1.11 host1 vm1 if1 02:00:00:00:00:01 ; vip 203.0.113.10 shop snat 10.2.1.11"));
	struct visitor *reader = visit("tenant/reader");
	for (size_t i = 0; i < sizeof queries / sizeof *queries; i++) {
		struct message deletion = grant("tenant/reader", "shop", GRANT_READ);
		const struct object_key key = deletion.changes.items[0].key;
		change_fini(&deletion.changes.items[0]);
		deletion.changes.items[0] = (struct change){ .key = key, .is_delete = true };
		ck_assert_uint_eq(count_seen_after(reader, queries[i], grant("tenant/reader", "bank", GRANT_READ)), 0);
		ck_assert_uint_gt(count_seen_after(reader, queries[i], grant("tenant/reader", "shop", GRANT_READ)), 0);
		ck_assert_uint_eq(account("tenant/bank")->n_requests, i + 1);
		ck_assert_uint_eq(count_seen_after(reader, queries[i], deletion), 0);
		reader->err.code = 0;
		ask(reader, 1, queries[i]);
		await(reader);
		ck_assert_int_eq(reader->err.code, ERR_DENIED);
		operate(grant("tenant/reader", "shop", GRANT_READ));
	}
	end();
}
END_TEST

SUITE_MAIN("shares", a_denied_command_or_rollback_is_not_proposed,
           a_right_may_come_from_a_command_in_flight_or_an_earlier_change,
           a_tenants_agent_cannot_block_an_address_by_naming_it_as_its_gateway,
           a_tenant_cannot_repeat_one_change_without_end,
           long_work_lets_raft_run_and_pings_peers_until_it_counts_as_a_hang,
           all_certificates_of_a_tenant_have_one_rate_and_nobody_else_waits_for_it,
           large_requests_cost_their_bytes_and_wait_in_the_socket,
           a_host_starts_a_thousand_vms_at_once_without_reaching_its_rate,
           a_tenant_has_four_commands_in_the_queue_and_all_tenants_thirty_two,
           waits_and_queries_to_a_node_that_hangs_have_their_slots,
           a_tenant_has_sixty_four_connections_with_all_its_certificates,
           the_roles_with_limited_rights_leave_room_in_each_queue,
           the_refusals_of_one_tenant_leave_room_for_those_of_others,
           each_answer_on_an_open_connection_follows_the_grant_of_its_moment)
