// A real manager is made to refuse for each reason, and the client must get that reason.
#include <signal.h>

#include "common/base/memory.h"
#include "common/base/reason.h"
#include "manager/clients/cli/site/enrol.h"
#include "manager/clients/rpc/transaction.h"
#include "manager/core/state/staging.h"
#include "manager/core/tags/object_tag.h"
#include "manager/clients/kubernetes/secret/secret.h"
#include "tests/support/suite.h"
#include "tests/support/test_pki.h"
#include "tests/unit/manager/cluster.h"
#include "tests/unit/manager/ctl.h"
#include "tests/unit/manager/objects.h"

#define WEB "vip 203.0.113.10 shop web tcp 80 10.1.1.11:80"
#define WEB2 "vip 203.0.113.10 shop web tcp 80 10.1.1.12:80"
#define OTHER "vip 203.0.113.11 shop web tcp 80 10.1.1.11:80"
#define REFUSED_FOR(call, wanted) ck_assert_msg((call) != 0 && error_reason(&err) == (wanted), "%s", err.text)

static struct cluster cluster;
static struct error err;

static void begin(void)
{
	cluster_begin(&cluster, 1);
	setenv("ANANTA_MANAGERS", cluster.managers[0].api, 1);
	setenv("DIR", cluster.dir, 1);
	(void)cluster_leader(&cluster);
	cluster_must(&cluster, WEB);
}

static int submit_command(struct state_command command)
{
	uint64_t version;
	bool is_unchanged;
	const int code =
		transaction_submit(cluster.client, &command.changes, &command.terms, &version, &is_unchanged, &err);
	state_command_fini(&command);
	return code;
}

static int submit(const char *text)
{
	return submit_command(command_of(TEST_TIME_MS, text));
}

START_TEST(a_command_that_is_bound_to_an_old_version_is_told_which_has_changed)
{
	begin();
	REFUSED_FOR(submit("expect 203.0.113.10 1 ; " WEB2), REASON_OBJECT_CHANGED);
	ck_assert_str_eq(err.field, "vip");
	REFUSED_FOR(submit("expect 203.0.113.11 1 ; " OTHER), REASON_OBJECT_CHANGED);
	REFUSED_FOR(submit("since 1 ; " WEB2), REASON_CONFIG_CHANGED);
	struct store empty;
	struct state_command command = command_of(TEST_TIME_MS, "host host1 10.0.0.22");
	store_init(&empty);
	const struct vip_expect absent = object_tag_of(&empty, &command.changes.items[0].key);
	command.terms.expects = (struct vip_expect_list){ 1, 1, memory_copy(&absent, sizeof absent) };
	cluster_must(&cluster, "host host1 10.0.0.21");
	REFUSED_FOR(submit_command(command), REASON_OBJECT_CHANGED);
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_refusal_names_its_change_and_field)
{
	uv_loop_t loop;
	struct test_node mux;
	begin();
	REFUSED_FOR(submit(OTHER " ; vip 203.0.113.10 bank web tcp 80 10.1.1.11:80"), REASON_NONE);
	ck_assert_msg(err.change_idx == 1 && err.n_changes == 2 && strcmp(err.field, "tenant") == 0, "%s", err.text);

	uv_loop_init(&loop);
	test_node_begin(&mux, &loop, &cluster, ROLE_MUX, "mux1", "10.0.0.31"); // its gateway is 10.0.0.1
	RUN_UNTIL(&loop, manager_link_is_up(mux.link));
	REFUSED_FOR(submit(OTHER " ; vip 10.0.0.1 shop web tcp 80 10.1.1.11:80"), REASON_NONE);
	ck_assert_msg(err.change_idx == 1 && err.n_changes == 2 && strcmp(err.field, "vip") == 0, "%s", err.text);
	test_node_end(&mux);
	uv_run(&loop, UV_RUN_DEFAULT);
	uv_loop_close(&loop);
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_full_queue_is_busy)
{
	uint64_t version;
	bool is_unchanged;
	struct change_list changes = changes_of(OTHER);
	struct command_terms terms = { 0 };
	begin();
	for (terms.stage.id = 1; terms.stage.id <= STAGED_MAX; terms.stage.id++)
		ck_assert_msg(client_submit(cluster.client, &changes, &terms, &version, &is_unchanged, &err) == 0, "%s",
		              err.text);
	REFUSED_FOR(client_submit(cluster.client, &changes, &terms, &version, &is_unchanged, &err), REASON_BUSY);
	change_list_fini(&changes);
	cluster_end(&cluster);
}
END_TEST

START_TEST(another_owner_is_advised_to_take_over)
{
	begin();
	struct state_command first = command_of(TEST_TIME_MS, OTHER);
	struct state_command second = command_of(TEST_TIME_MS, OTHER);
	(void)text_copy(first.changes.items[0].vip->owner, NAME_BYTES, "team-a");
	(void)text_copy(second.changes.items[0].vip->owner, NAME_BYTES, "team-b");
	ck_assert_msg(submit_command(first) == 0, "%s", err.text);
	REFUSED_FOR(submit_command(second), REASON_NONE);
	ck_assert_int_eq(err.option, ERROR_OPTION_TAKE_OVER);
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_removed_node_is_told_so)
{
	begin();
	CHECK_RUN("ctl settings set security.ownership=enforced && ctl host set host1 --address 10.0.0.21 && "
	          "ctl host remove host1",
	          0, "removed");
	struct client *client;
	struct client_config config = { .n_managers = 1,
		                            .managers = { cluster.managers[0].api },
		                            .credentials = test_credentials("agent/host1"),
		                            .timeout_ms = CLUSTER_WAIT_MS };
	ck_assert_int_eq(client_create(&config, &client, &err), 0);
	struct message reply;
	const struct message request = { .type = MESSAGE_CLUSTER_REQUEST };
	REFUSED_FOR(client_request(client, &request, MESSAGE_CLUSTER_REPLY, &reply, &err), REASON_NODE_REMOVED);
	client_destroy(client);
	CHECK_RUN("ctl pki admit agent/host1 && ctl host set host1 --address 10.0.0.21 && ctl pki revoke agent/host1", 0,
	          "revoked");
	ck_assert_int_eq(client_create(&config, &client, &err), 0);
	REFUSED_FOR(client_request(client, &request, MESSAGE_CLUSTER_REPLY, &reply, &err), REASON_REVOKED);
	client_destroy(client);
	credentials_unref(config.credentials);
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_manager_that_does_not_run_has_a_closed_port)
{
	struct message reply;
	bool has_answered;
	begin();
	cluster_kill(&cluster, 0, SIGKILL);
	const char *address = cluster.managers[0].api;
	const struct message request = { .type = MESSAGE_CLUSTER_REQUEST };
	ck_assert_int_eq(client_ask_all(cluster.operator_credentials, 1, &address, CLUSTER_WAIT_MS, &request, &reply,
	                                &has_answered, &err),
	                 0);
	REFUSED_FOR(err.code, REASON_PORT_CLOSED);
	cluster_end(&cluster);
}
END_TEST

static int join(const char *name)
{
	struct pki_pair keys;
	struct join_reply reply = { 0 };
	ck_assert_int_eq(pki_make_request(&keys, &err), 0);
	struct enrolment e = { .manager = cluster.managers[0].api,
		                   .machine.addr = addr_of("10.0.0.9"),
		                   .requests[JOIN_AGENT] = keys.certificate,
		                   .timeout_ms = CLUSTER_WAIT_MS };
	(void)text_copy(e.machine.name, NAME_BYTES, name);
	ck_assert_msg(kube_secret_read_token(cluster.dir, KUBE_SECRET_AGENT_TOKEN, &e.token, &err) == 0, "%s", err.text);
	const int code = enrol_join(&e, &reply, &err);
	enrol_reply_fini(&reply);
	pki_pair_fini(&keys);
	return code;
}

START_TEST(a_machine_waits_for_the_host_that_it_replaces)
{
	begin();
	ck_assert_int_eq(credentials_write_text(cluster.dir, "ca.crt", test_authority()->certificate, false, &err), 0);
	ck_assert_int_eq(credentials_write_text(cluster.dir, "ca.key", test_authority()->key, true, &err), 0);
	CHECK_RUN("ctl pki delegate --authority $DIR && "
	          "sed -i 's|^{|{ \"issuer\": {\"dir\": \"'$DIR'/issuer\"},|' $DIR/m1.json",
	          0, "");
	cluster_kill(&cluster, 0, SIGKILL);
	cluster_start(&cluster, 0);
	(void)cluster_leader(&cluster);
	CHECK_RUN("ctl settings set security.ownership=enforced && ctl pool create public 203.0.113.32/28 && "
	          "ctl kubernetes add prod --prefixes 10.0.0.0/24 -o json | "
	          "grep -o '\"agent-token\": *\"[^\"]*' | cut -d'\"' -f4 >$DIR/agent-token",
	          0, "");
	struct state_command command = command_of(TEST_TIME_MS, "host prod.node1 10.0.0.9");
	command.changes.items[0].node.is_shared = true;
	ck_assert_msg(submit_command(command) == 0, "%s", err.text);
	CHECK_RUN("ctl dip set 10.0.0.9 --tenant prod", 0, "");
	REFUSED_FOR(join("prod.node2"), REASON_HOST_ALIVE);
	cluster_end(&cluster);
}
END_TEST

SUITE_MAIN("reasons", a_command_that_is_bound_to_an_old_version_is_told_which_has_changed,
           a_refusal_names_its_change_and_field, a_full_queue_is_busy, another_owner_is_advised_to_take_over,
           a_removed_node_is_told_so, a_manager_that_does_not_run_has_a_closed_port,
           a_machine_waits_for_the_host_that_it_replaces)
