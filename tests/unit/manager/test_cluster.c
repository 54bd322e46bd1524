// Real managers, as processes: elections, kill -9, subscriptions, statuses.
#include "tests/support/suite.h"

#include <signal.h>
#include <string.h>
#include <sys/wait.h>

#include "common/model/schema.h"
#include "tests/support/virtual_time/virtual_time.h"
#include "tests/unit/manager/cluster.h"
#include "tests/unit/manager/objects.h"

static struct cluster cluster;
static uv_loop_t loop;

static void begin(uint32_t n)
{
	uv_loop_init(&loop);
	cluster_begin(&cluster, n);
}

static void end(void)
{
	uv_run(&loop, UV_RUN_DEFAULT);
	ck_assert_int_eq(uv_loop_close(&loop), 0);
	cluster_end(&cluster);
}

static struct store get_state(void)
{
	struct store state;
	struct error err = { 0 };
	ck_assert_msg(client_get_state(cluster.client, &state, &err) == 0, "%s", err.text);
	return state;
}

START_TEST(a_command_is_answered_by_its_version_and_comes_to_every_replica)
{
	begin(3);
	ck_assert_uint_eq(cluster_must(&cluster, "vip 203.0.113.10 shop web tcp 80 10.1.1.11:80"),
	                  2); // 1: the cluster itself
	for (uint32_t i = 0; i < 3; i++)
		cluster_wait_version(&cluster, i, 2);
	struct store state = get_state();
	ck_assert_uint_eq(state.version, 2);
	ck_assert_uint_eq(state.vips.n, 1);
	ck_assert(state.has_cluster);
	store_fini(&state);
	end();
}
END_TEST

START_TEST(a_refusal_comes_back_with_its_sentence)
{
	uint64_t version;
	struct error err;
	begin(1);
	ck_assert_int_eq(cluster_command(&cluster, "-vip 203.0.113.10", &version, &err), ERR_NOT_FOUND);
	ck_assert_str_eq(err.text, "vip: 203.0.113.10 is not configured");
	ck_assert_int_eq(cluster_command(&cluster, "cluster 5", &version, &err), ERR_INVALID);
	ck_assert_ptr_nonnull(strstr(err.text, "only the managers set it"));
	ck_assert_int_eq(cluster_command(&cluster, "", &version, &err), ERR_INVALID);
	end();
}
END_TEST

START_TEST(the_leader_drops_generations_when_their_time_has_come)
{
	struct test_node mux;
	begin(3);
	struct ip_addr vip = addr_of("203.0.113.10");
	cluster_must(&cluster, "vip 203.0.113.10 shop drain_s=2 web tcp 80 10.1.1.11:80 10.1.1.12:80");
	test_node_begin(&mux, &loop, &cluster, ROLE_MUX, "mux1", "10.0.0.31");
	RUN_UNTIL(&loop, manager_link_is_up(mux.link)); // so that no version is its registration
	uint64_t version = cluster_must(&cluster, "vip 203.0.113.10 shop drain_s=2 web tcp 80 10.1.1.12:80");
	RUN_UNTIL(&loop, mux.store.version == version);
	const struct vip_history *h = store_lookup_history(&mux.store, &vip);
	ck_assert_ptr_nonnull(h);
	ck_assert_uint_eq(h->endpoints[0].n_generations, 2);
	ck_assert_uint_eq(h->n_gone, 2);
	RUN_UNTIL(&loop, mux.store.version == version + 1);
	ck_assert_ptr_null(store_lookup_history(&mux.store, &vip));
	for (uint32_t i = 0; i < 3; i++)
		cluster_wait_version(&cluster, i, version + 1);
	test_node_end(&mux);
	end();
}
END_TEST

// The agent repeats that its backend has no moved flows.
static void send_empty_report(uv_timer_t *timer)
{
	struct test_node *agent = timer->data;
	struct owner_report r = { .vip = addr_of("203.0.113.10"), .dip = addr_of("10.1.1.11"), .port = 80, .protocol = 6 };
	const struct vip_history *h = store_lookup_history(&agent->store, &r.vip);
	if (h == nullptr)
		return;
	r.buckets = (struct bucket_set){ .as_of_ms = endpoint_history_present(h->endpoints)->since_ms, .n_buckets = 1009 };
	struct message m = { .type = MESSAGE_OWNER_REPORTS,
		                 .owner_reports = { .version = agent->store.version, .list = { .n = 1, .items = &r } } };
	ck_assert_int_eq(manager_link_send(agent->link, &m), 0);
}

START_TEST(an_agents_report_ends_a_history_long_before_its_time)
{
	struct test_node mux, agent;
	uv_timer_t timer = { .data = &agent };
	const struct ip_addr vip = addr_of("203.0.113.10");
	begin(3);
	test_node_begin(&mux, &loop, &cluster, ROLE_MUX, "mux1", "10.0.0.31");
	test_node_begin(&agent, &loop, &cluster, ROLE_AGENT, "host1", "10.0.0.21");
	RUN_UNTIL(&loop, manager_link_is_up(mux.link) && manager_link_is_up(agent.link));
	cluster_must(&cluster,
	             "dip 10.1.1.11 host1 vm1 if1 02:00:00:00:00:01 ; vip 203.0.113.10 shop web tcp 80 10.1.1.11:80");
	cluster_must(&cluster, "vip 203.0.113.10 shop web tcp 80 10.1.1.11:80*2");
	RUN_UNTIL(&loop, store_lookup_history(&mux.store, &vip) != nullptr);
	ck_assert_uint_eq(manager_link_site_schema(agent.link), SCHEMA_KNOWN);
	uv_timer_init(&loop, &timer);
	uv_timer_start(&timer, send_empty_report, 300, 300);
	RUN_UNTIL(&loop, store_lookup_history(&mux.store, &vip) == nullptr);
	uv_close((uv_handle_t *)&timer, nullptr);
	test_node_end(&agent);
	test_node_end(&mux);
	end();
}
END_TEST

START_TEST(a_history_is_not_for_clients_to_change)
{
	uint64_t version;
	struct error err;
	begin(1);
	ck_assert_int_eq(cluster_command(&cluster, "-history 203.0.113.10", &version, &err), ERR_INVALID);
	ck_assert_str_eq(err.text, "history: only the managers set it");
	struct store state = get_state();
	store_fini(&state);
	end();
}
END_TEST

START_TEST(when_the_leader_is_killed_another_leads_with_everything_and_it_catches_up)
{
	char command[96];
	begin(3);
	uint64_t version = cluster_must(&cluster, "mux mux1 10.0.0.31");
	for (unsigned round = 0; round < 3; round++) {
		uint32_t leader = cluster_leader(&cluster);
		cluster_kill(&cluster, leader, SIGKILL);
		struct store state = get_state();
		ck_assert_uint_eq(state.version, version);
		store_fini(&state);
		(void)text_format(command, sizeof command, "mux round%u 10.0.1.%u", round, round + 1);
		ck_assert_uint_eq(cluster_must(&cluster, command), ++version);
		cluster_start(&cluster, leader);
		cluster_wait_version(&cluster, leader, version);
	}
	end();
}
END_TEST

START_TEST(all_killed_and_started_again_hold_what_was_acknowledged)
{
	char command[96];
	begin(3);
	for (unsigned i = 1; i <= 50; i++) {
		(void)text_format(command, sizeof command, "vip 203.0.113.%u shop web tcp 80 10.1.1.%u:80", i, i);
		ck_assert_uint_eq(cluster_must(&cluster, command), i + 1);
	}
	struct store before = get_state();
	for (uint32_t i = 0; i < 3; i++)
		cluster_kill(&cluster, i, SIGKILL);
	for (uint32_t i = 0; i < 3; i++)
		cluster_start(&cluster, i);
	struct store after = get_state();
	ck_assert(store_equal(&before, &after));
	store_fini(&before);
	store_fini(&after);
	end();
}
END_TEST

START_TEST(without_a_majority_a_command_is_not_acknowledged)
{
	struct message request = { .type = MESSAGE_CLUSTER_REQUEST };
	struct message reply = { 0 };
	struct error err = { 0 };
	begin(3);
	uint64_t version = cluster_must(&cluster, "mux mux1 10.0.0.31");
	uint32_t leader = cluster_leader(&cluster);
	for (uint32_t i = 0; i < 3; i++)
		if (i != leader)
			cluster_kill(&cluster, i, SIGKILL);
	struct client *impatient;
	struct client_config config = { .n_managers = 1,
		                            .managers = { cluster.managers[leader].api },
		                            .credentials = cluster.operator_credentials,
		                            .timeout_ms = 1500 };
	ck_assert_int_eq(client_create(&config, &impatient, &err), 0);
	struct change_list changes = changes_of("mux mux2 10.0.0.32");
	int code = client_command(impatient, &changes, &version, &err);
	ck_assert_msg(code == ERR_TIMEOUT || code == ERR_UNAVAILABLE, "%d %s", code, err.text);
	ck_assert_int_eq(
		client_ask(cluster.operator_credentials, cluster.managers[leader].api, 1000, &request, &reply, &err),
		0); // still says how it is
	ck_assert(!reply.cluster.is_leader);
	change_list_fini(&changes);
	client_destroy(impatient);
	end();
}
END_TEST

START_TEST(subscribers_follow_every_change_and_every_leader)
{
	char command[96];
	struct test_node mux, agent;
	begin(3);
	test_node_begin(&mux, &loop, &cluster, ROLE_MUX, "mux1", "10.0.0.31");
	test_node_begin(&agent, &loop, &cluster, ROLE_AGENT, "host1", "10.0.0.21");
	RUN_UNTIL(&loop,
	          store_lookup_mux(&agent.store, "mux1") != NULL && store_lookup_host(&agent.store, "host1") != NULL);
	uint64_t version = 0;
	for (unsigned round = 0; round < 3; round++) {
		(void)text_format(command, sizeof command, "vip 203.0.113.%u shop web tcp 80 10.1.1.11:80", round + 1);
		cluster_must(&cluster, command);
		(void)text_format(command, sizeof command, "dip 10.1.1.%u host1 vm if%u 02:00:00:00:00:01", 11 + round, round);
		version = cluster_must(&cluster, command);
		RUN_UNTIL(&loop, mux.store.vips.n == round + 1 && agent.store.version == version);
		uint32_t leader = cluster_leader(&cluster);
		uint32_t n_ups = mux.n_ups;
		cluster_kill(&cluster, leader, SIGKILL);
		RUN_UNTIL(&loop, mux.n_ups > n_ups && manager_link_is_up(agent.link) && manager_link_is_up(mux.link));
		cluster_start(&cluster, leader);
	}
	struct store state = get_state();
	ck_assert_uint_eq(mux.store.vips.n, 3);
	ck_assert_uint_eq(mux.store.dips.n, 3); // it checks whose they are
	ck_assert_uint_eq(agent.store.vips.n, 3);
	ck_assert_uint_eq(agent.store.dips.n, 3);
	ck_assert_uint_eq(agent.store.version, state.version);
	ck_assert_uint_eq(mux.n_snapshots, 1); // what it held stayed of use
	store_fini(&state);
	test_node_end(&mux);
	test_node_end(&agent);
	end();
}
END_TEST

START_TEST(a_newer_subscription_of_the_same_node_wins)
{
	struct test_node older, newer;
	begin(1);
	test_node_begin(&older, &loop, &cluster, ROLE_MUX, "mux1", "10.0.0.31");
	RUN_UNTIL(&loop, manager_link_is_up(older.link));
	test_node_begin(&newer, &loop, &cluster, ROLE_MUX, "mux1", "10.0.0.31");
	RUN_UNTIL(&loop, manager_link_is_up(newer.link) && older.down_reason.code != 0);
	test_node_end(&older);
	RUN_UNTIL(&loop, manager_link_is_up(newer.link));
	uint64_t version = cluster_must(&cluster, "mux mux2 10.0.0.32");
	RUN_UNTIL(&loop, newer.store.version == version);
	test_node_end(&newer);
	end();
}
END_TEST

START_TEST(a_node_with_the_address_of_another_is_not_subscribed)
{
	struct test_node mux, thief;
	begin(1);
	test_node_begin(&mux, &loop, &cluster, ROLE_MUX, "mux1", "10.0.0.31");
	RUN_UNTIL(&loop, manager_link_is_up(mux.link));
	test_node_begin(&thief, &loop, &cluster, ROLE_AGENT, "host1", "10.0.0.31");
	uint64_t version = cluster_must(&cluster, "mux mux2 10.0.0.32");
	RUN_UNTIL(&loop, mux.store.version == version);
	ck_assert_uint_eq(thief.n_ups, 0);
	struct store state = get_state();
	ck_assert_uint_eq(state.hosts.n, 0);
	store_fini(&state);
	test_node_end(&thief);
	test_node_end(&mux);
	end();
}
END_TEST

START_TEST(addresses_of_routers_are_neither_vips_nor_dips)
{
	struct test_node mux;
	struct error err = { 0 };
	uint64_t version;
	begin(1);
	cluster_must(&cluster, "vip 10.0.0.1 shop web tcp 80 10.1.1.11:80"); // nobody has said yet that a router has it
	test_node_begin(&mux, &loop, &cluster, ROLE_MUX, "mux1", "10.0.0.31");
	RUN_UNTIL(&loop, manager_link_is_up(mux.link));
	cluster_must(&cluster, "vip 10.0.0.1 shop web tcp 80 10.1.1.12:80"); // what is there may be changed,
	cluster_must(&cluster, "-vip 10.0.0.1"); // and taken away
	ck_assert_int_eq(cluster_command(&cluster, "vip 10.0.0.1 shop web tcp 80 10.1.1.11:80", &version, &err),
	                 ERR_CONFLICT);
	ck_assert_str_eq(err.text, "vip: 10.0.0.1 is a gateway of mux \"mux1\"; choose another address");
	ck_assert_int_eq(cluster_command(&cluster, "host host1 10.0.0.21 ; dip 10.0.0.1 host1 vm1 if1 02:00:00:00:00:01",
	                                 &version, &err),
	                 ERR_CONFLICT);
	ck_assert_str_eq(err.text, "dip: 10.0.0.1 is a gateway of mux \"mux1\"; choose another address");
	test_node_end(&mux);
	end();
}
END_TEST

static void on_nodes(struct message *reply, const struct error *err, void *user)
{
	struct node_status *found = user;
	ck_assert_ptr_nonnull(reply);
	ck_assert_int_eq(reply->type, MESSAGE_NODES_REPLY);
	for (uint32_t i = 0; i < reply->nodes.n; i++) {
		found[i] = reply->nodes.items[i];
		found[i].counters = NULL;
		if (reply->nodes.items[i].n_counters > 0)
			ck_assert_uint_eq(reply->nodes.items[i].counters[0].value, 42);
	}
}

START_TEST(nodes_answer_for_themselves_and_who_is_gone_is_unreachable)
{
	struct test_node mux, agent;
	struct node_status found[4] = { 0 };
	struct message request = { .type = MESSAGE_NODES_REQUEST };
	begin(1);
	cluster_must(&cluster, "host host9 10.0.0.29"); // known, never there
	test_node_begin(&mux, &loop, &cluster, ROLE_MUX, "mux1", "10.0.0.31");
	test_node_begin(&agent, &loop, &cluster, ROLE_AGENT, "host1", "10.0.0.21");
	RUN_UNTIL(&loop, manager_link_is_up(mux.link) && manager_link_is_up(agent.link));
	struct manager_link *link = cluster_link(&cluster, &loop); // so that this loop, on which the nodes live, runs
	ck_assert_int_eq(manager_link_request(link, &request, CLUSTER_WAIT_MS, on_nodes, found), 0);
	RUN_UNTIL(&loop, found[2].name[0] != '\0');
	ck_assert_str_eq(found[0].name, "mux1");
	ck_assert_str_eq(found[0].state, "ready");
	ck_assert_uint_ge(found[0].version, mux.store.version);
	ck_assert_str_eq(found[1].name, "host1");
	ck_assert_str_eq(found[1].state, "ready");
	ck_assert_uint_gt(found[1].n_counters, 1); // and those of the link
	ck_assert_str_eq(found[2].name, "host9");
	ck_assert_str_eq(found[2].state, "unreachable");
	ck_assert_uint_eq(found[2].n_counters, 0);
	manager_link_destroy(link);
	test_node_end(&mux);
	test_node_end(&agent);
	end();
}
END_TEST

START_TEST(a_node_that_does_not_answer_is_unreachable_after_a_second)
{
	struct test_node mux;
	struct node_list nodes;
	struct error err = { 0 };
	begin(1);
	test_node_begin(&mux, &loop, &cluster, ROLE_MUX, "mux1", "10.0.0.31");
	RUN_UNTIL(&loop, manager_link_is_up(mux.link));
	ck_assert_int_eq(client_get_nodes(cluster.client, ROLE_MUX, "", &nodes, &err), 0); // its loop does not run
	ck_assert_uint_eq(nodes.n, 1);
	ck_assert_str_eq(nodes.items[0].state, "unreachable");
	node_list_fini(&nodes);
	ck_assert_int_eq(client_get_nodes(cluster.client, ROLE_MUX, "mux7", &nodes, &err), 0);
	ck_assert_uint_eq(nodes.n, 0);
	node_list_fini(&nodes);
	test_node_end(&mux);
	end();
}
END_TEST

START_TEST(a_connected_node_is_not_removed)
{
	struct test_node mux;
	uint64_t version;
	struct error err;
	begin(1);
	test_node_begin(&mux, &loop, &cluster, ROLE_MUX, "mux1", "10.0.0.31");
	RUN_UNTIL(&loop, manager_link_is_up(mux.link));
	ck_assert_int_eq(cluster_command(&cluster, "-mux mux1", &version, &err), ERR_CONFLICT);
	ck_assert_ptr_nonnull(strstr(err.text, "mux: \"mux1\" is connected"));
	test_node_end(&mux);
	virtual_time_settle();
	ck_assert_int_eq(cluster_command(&cluster, "-mux mux1", &version, &err), 0);
	end();
}
END_TEST

// 200 VIPs of 512 DIPs: a snapshot of several messages.
START_TEST(a_large_state_comes_in_parts_and_takes_effect_as_a_whole)
{
	enum { N_VIPS = 200, N_DIPS = 512 };
	static char command[64 + N_DIPS * 24];
	struct test_node mux;
	begin(3);
	for (unsigned i = 1; i <= N_VIPS; i++) {
		(void)text_format(command, sizeof command, "vip 203.0.113.%u shop web tcp 80", i);
		for (unsigned k = 0; k < N_DIPS; k++) {
			size_t used = strlen(command);
			(void)text_format(command + used, sizeof command - used, " 10.1.%u.%u:80", k / 250, k % 250 + 1);
		}
		struct change_list changes = changes_of(command); // cluster_must would fetch the whole state each time
		struct error err = { 0 };
		uint64_t version;
		ck_assert_msg(client_command(cluster.client, &changes, &version, &err) == 0, "%s", err.text);
		change_list_fini(&changes);
	}
	struct store state = get_state();
	ck_assert_uint_eq(state.vips.n, N_VIPS);
	test_node_begin(&mux, &loop, &cluster, ROLE_MUX, "mux1", "10.0.0.31");
	RUN_UNTIL(&loop, manager_link_is_up(mux.link));
	ck_assert_uint_eq(mux.store.vips.n, N_VIPS);
	for (unsigned i = 0; i < N_VIPS; i++)
		ck_assert(vip_config_equal(store_vip(&state, i), store_vip(&mux.store, i)));
	store_fini(&state);
	test_node_end(&mux);
	end();
}
END_TEST

static void on_state(struct message *reply, const struct error *err, void *user)
{
	uint64_t *version = user;
	ck_assert_msg(reply != NULL, "%s", err != NULL ? err->text : "");
	*version = reply->update.to_version;
}

static void for_others(uint32_t i, void (*act)(pid_t pid))
{
	for (uint32_t k = 0; k < cluster.n; k++)
		if (k != i)
			act(cluster.managers[k].pid);
}

START_TEST(a_leader_answers_from_its_state_only_when_it_has_proven_that_it_leads)
{
	begin(3);
	uint64_t version = cluster_must(&cluster, "mux mux1 10.0.0.31");
	uint32_t leader = cluster_leader(&cluster);
	const char *address[] = { cluster.managers[leader].api };
	struct manager_link_config config = { .managers = address,
		                                  .n_managers = 1,
		                                  .credentials = cluster.operator_credentials };
	struct message request = { .type = MESSAGE_STATE_REQUEST };
	struct manager_link *link;
	struct cluster alone = cluster;
	struct test_node mux;
	struct error err = { 0 };
	uint64_t answered = 0;
	ck_assert_int_eq(manager_link_create(&loop, &config, &link, &err), 0);
	RUN_UNTIL(&loop, manager_link_is_up(link));
	for_others(leader, virtual_time_suspend); // for all that it knows, they may have another leader
	ck_assert_int_eq(manager_link_request(link, &request, CLUSTER_WAIT_MS, on_state, &answered), 0);
	alone.n = 1;
	alone.managers[0] = cluster.managers[leader];
	test_node_begin(&mux, &loop, &alone, ROLE_MUX, "mux1", "10.0.0.31");
	RUN_UNTIL(&loop, !manager_link_is_up(link)); // sent away, when the leader has given up
	ck_assert_uint_eq(answered, 0);
	ck_assert_uint_eq(mux.n_snapshots, 0);
	for_others(leader, virtual_time_resume);
	RUN_UNTIL(&loop, answered != 0 && mux.n_snapshots > 0);
	ck_assert_uint_eq(answered, version);
	test_node_end(&mux);
	manager_link_destroy(link);
	end();
}
END_TEST

// Each accepts what the other signs with, whoever has heard of the last step.
static bool understand_each_other(const struct cluster_keys *a, const struct cluster_keys *b)
{
	return cluster_keys_lookup(a, b->signing.id) != NULL && cluster_keys_lookup(b, a->signing.id) != NULL;
}

START_TEST(while_keys_are_replaced_all_nodes_understand_each_other)
{
	struct test_node mux, host;
	begin(3);
	test_node_begin(&mux, &loop, &cluster, ROLE_MUX, "mux1", "10.0.0.31");
	test_node_begin(&host, &loop, &cluster, ROLE_AGENT, "host1", "10.0.0.21");
	RUN_UNTIL(&loop, mux.store.has_keys && host.store.has_keys);
	ck_assert_uint_eq(mux.store.keys.signing.id, 1);
	cluster_must(&cluster, "keys");
	RUN_UNTIL(&loop, !understand_each_other(&mux.store.keys, &host.store.keys) ||
	                     (mux.store.keys.signing.id == 3 && mux.store.keys.n_hasty == 0 &&
	                      host.store.keys.signing.id == 3 && host.store.keys.n_hasty == 0));
	ck_assert(understand_each_other(&mux.store.keys, &host.store.keys));
	ck_assert_uint_eq(host.store.keys.other.id, 4);
	const struct cluster_key of_host = cluster_key_for_host(&mux.store.keys.signing, cluster_keys_host_id("host1"));
	ck_assert_mem_eq(host.store.keys.signing.bytes, of_host.bytes, CLUSTER_KEY_BYTES);
	ck_assert_mem_eq(host.store.keys.signing.node.bytes, of_host.node.bytes, CLUSTER_KEY_BYTES);
	struct store state = get_state(); // who asks sees no keys
	static const uint8_t nothing[CLUSTER_KEY_BYTES];
	ck_assert_mem_eq(state.keys.signing.bytes, nothing, sizeof nothing);
	ck_assert_mem_ne(mux.store.keys.signing.bytes, nothing, sizeof nothing);
	store_fini(&state);
	test_node_end(&mux);
	test_node_end(&host);
	end();
}
END_TEST

START_TEST(a_signal_to_stop_ends_a_manager_with_0)
{
	begin(3);
	(void)cluster_leader(&cluster);
	for (uint32_t i = 0; i < 3; i++) {
		ck_assert_int_eq(kill(cluster.managers[i].pid, i == 0 ? SIGINT : SIGTERM), 0);
		int status = cluster_wait_exit(&cluster, i);
		ck_assert(WIFEXITED(status) && WEXITSTATUS(status) == 0);
	}
	end();
}
END_TEST

struct answers {
	uint32_t n_answered;
	uint32_t n_refused;
};

static void on_answer(struct message *reply, const struct error *err, void *user)
{
	struct answers *answers = user;
	ck_assert_msg(reply != NULL || err->code == ERR_LIMIT, "%s", err != NULL ? err->text : "");
	answers->n_answered += reply != NULL;
	answers->n_refused += reply == NULL;
}

static uint64_t leader_counter(const char *name)
{
	struct cluster_reply reply;
	ck_assert(cluster_ask(&cluster, cluster_leader(&cluster), &reply));
	for (uint32_t i = 0; i < reply.n_counters; i++)
		if (counter_is(&reply.counters[i], name))
			return reply.counters[i].value;
	ck_abort_msg("no counter %s", name);
	return 0;
}

START_TEST(who_asks_without_waiting_for_answers_is_refused_and_others_are_served)
{
	begin(1);
	struct manager_link *link = cluster_link(&cluster, &loop);
	struct message request = { .type = MESSAGE_EVENTS_REQUEST };
	struct answers answers = { 0 };
	uint32_t n_sent = 0;
	while (answers.n_refused == 0) {
		for (uint32_t i = 0; i < 200; i++, n_sent++)
			ck_assert_int_eq(manager_link_request(link, &request, CLUSTER_WAIT_MS, on_answer, &answers), 0);
		cluster_must(&cluster, n_sent % 400 == 0 ? "mux mux1 10.0.0.31" : "mux mux1 10.0.0.32");
		RUN_UNTIL(&loop, answers.n_answered + answers.n_refused == n_sent);
	}
	ck_assert_uint_ge(answers.n_answered, 16);
	ck_assert_uint_eq(leader_counter("queue_questions_refused"), answers.n_refused);
	ck_assert_uint_eq(leader_counter("queue_questions_waiting"), 0);
	manager_link_destroy(link);
	end();
}
END_TEST

START_TEST(of_one_connection_four_requests_of_states_are_answered_at_a_time)
{
	struct test_node mux;
	uv_loop_t hung; // the mux does not answer, so that the requests last
	begin(1);
	uv_loop_init(&hung);
	test_node_begin(&mux, &hung, &cluster, ROLE_MUX, "mux1", "10.0.0.31");
	RUN_UNTIL(&hung, manager_link_is_up(mux.link));
	struct manager_link *link = cluster_link(&cluster, &loop);
	struct message request = { .type = MESSAGE_NODES_REQUEST };
	struct answers answers = { 0 };
	for (uint32_t i = 0; i < 6; i++)
		ck_assert_int_eq(manager_link_request(link, &request, CLUSTER_WAIT_MS, on_answer, &answers), 0);
	RUN_UNTIL(&loop, answers.n_answered + answers.n_refused == 6);
	ck_assert_uint_eq(answers.n_answered, 4);
	ck_assert_uint_eq(leader_counter("queue_statuses_refused"), 2);
	manager_link_destroy(link);
	test_node_end(&mux);
	uv_run(&hung, UV_RUN_DEFAULT);
	ck_assert_int_eq(uv_loop_close(&hung), 0);
	end();
}
END_TEST

static uint64_t counter_of_leader(const char *name)
{
	struct cluster_reply reply;
	ck_assert(cluster_ask(&cluster, cluster_leader(&cluster), &reply));
	for (uint32_t i = 0; i < reply.n_counters; i++)
		if (strcmp(reply.counters[i].name, name) == 0)
			return reply.counters[i].value;
	return UINT64_MAX;
}

START_TEST(a_node_that_tells_of_newer_leaders_again_and_again_is_heard_once)
{
	enum { TIMES = 20 };
	struct test_node host;
	begin(1);
	test_node_begin(&host, &loop, &cluster, ROLE_AGENT, "host1", "10.0.0.21");
	RUN_UNTIL(&loop, manager_link_is_up(host.link));
	uint64_t n_doubts = counter_of_leader("leadership_doubts");
	for (unsigned i = 0; i < TIMES; i++) {
		struct message m = { .type = MESSAGE_STALE, .fencing_token.term = INT64_MAX - TIMES + i };
		(void)manager_link_send(host.link, &m);
		(void)cluster_must(&cluster, "mux mux1 10.0.0.31"); // which proves that the leader leads
	}
	ck_assert_uint_eq(counter_of_leader("leadership_doubts"), n_doubts + 1);
	test_node_end(&host);
	end();
}
END_TEST

SUITE_MAIN("cluster", a_node_that_tells_of_newer_leaders_again_and_again_is_heard_once,
           a_command_is_answered_by_its_version_and_comes_to_every_replica, a_refusal_comes_back_with_its_sentence,
           the_leader_drops_generations_when_their_time_has_come, an_agents_report_ends_a_history_long_before_its_time,
           a_history_is_not_for_clients_to_change,
           when_the_leader_is_killed_another_leads_with_everything_and_it_catches_up,
           all_killed_and_started_again_hold_what_was_acknowledged, without_a_majority_a_command_is_not_acknowledged,
           subscribers_follow_every_change_and_every_leader, a_newer_subscription_of_the_same_node_wins,
           a_node_with_the_address_of_another_is_not_subscribed, addresses_of_routers_are_neither_vips_nor_dips,
           nodes_answer_for_themselves_and_who_is_gone_is_unreachable,
           a_node_that_does_not_answer_is_unreachable_after_a_second, a_connected_node_is_not_removed,
           a_large_state_comes_in_parts_and_takes_effect_as_a_whole,
           while_keys_are_replaced_all_nodes_understand_each_other,
           who_asks_without_waiting_for_answers_is_refused_and_others_are_served,
           of_one_connection_four_requests_of_states_are_answered_at_a_time,
           a_leader_answers_from_its_state_only_when_it_has_proven_that_it_leads,
           a_signal_to_stop_ends_a_manager_with_0)
