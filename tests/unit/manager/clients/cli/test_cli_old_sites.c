// anantactl against a played manager that is too old, or whose site is not finalized.
#include "tests/support/suite.h"

#include <stdlib.h>

#include "common/base/text.h"
#include "common/model/objects/inherited.h"
#include "common/model/schema.h"
#include "common/tls/credentials.h"
#include "manager/clients/rpc/client.h"
#include "tests/unit/manager/ctl.h"
#include "tests/unit/manager/played.h"

#define BOTH_WAYS "without downtime", "cluster finalize", "stop all managers"
#define UNREAD_CHANGE "ctl gateway set console --url https://192.0.2.1" // its first request is its command

// The played manager:
static const char *program_version;
static uint32_t schema_known;
static uint32_t schema; // of its site
static bool lags; // it has applied nothing when it speaks of itself
static uint64_t n_commands;
static uint64_t n_cluster_requests;

static void describe_manager(struct message *reply)
{
	reply->type = MESSAGE_CLUSTER_REPLY;
	reply->schema = lags ? 1 : schema;
	reply->cluster = (struct cluster_reply){ .id = 1,
		                                     .leader_id = 1,
		                                     .is_leader = !lags,
		                                     .n_counters = 4,
		                                     .counters = { { "schema", reply->schema, "" },
		                                                   { SCHEMA_COUNTER, schema_known, "" },
		                                                   { "commands", n_commands, "" },
		                                                   { "cluster_requests", n_cluster_requests++, "" } } };
	text_copy(reply->cluster.program_version, sizeof reply->cluster.program_version, program_version);
}

static void on_message(struct conn *c, struct message *m, void *user)
{
	struct change cluster = { .key.kind = OBJECT_CLUSTER, .cluster.cluster_id = 7 };
	struct message reply = { .request_id = m->request_id, .schema = schema };
	inherited_begin(&cluster.cluster);
	cluster.cluster.began_owned = false;
	if (m->type == MESSAGE_CLUSTER_REQUEST) {
		describe_manager(&reply);
	} else if (m->type == MESSAGE_STATE_REQUEST) {
		reply.type = MESSAGE_UPDATE;
		reply.update = (struct update){ .to_version = 1, .changes = { 1, 1, &cluster } };
	} else if (m->type == MESSAGE_COMMAND_REQUEST) {
		reply.type = MESSAGE_COMMAND_REPLY;
		n_commands += !m->terms.is_dry_run;
		if (m->terms.schema != 0 && !m->terms.is_dry_run)
			schema = m->terms.schema;
	} else if (m->type == MESSAGE_TRANSFER_REQUEST) { // 0.7.0 sends these two replies without a header
		reply = (struct message){ .type = MESSAGE_COMMAND_REPLY, .request_id = m->request_id };
	} else if (m->type == MESSAGE_BACKUP_REQUEST) {
		reply.schema = 0;
		reply.type = MESSAGE_BACKUP_REPLY;
		reply.state_part.is_last = true;
	} else {
		reply.type = MESSAGE_ERROR;
		error_set(&reply.error, ERR_MALFORMED, "the request is unreadable");
	}
	if (m->request_id != 0)
		ck_assert_int_eq(conn_send(c, &reply), 0);
}

static void begin(const char *version, uint32_t known, uint32_t of_site)
{
	program_version = version;
	schema_known = known;
	schema = of_site;
	played_begin(on_message);
}

START_TEST(a_manager_that_is_too_old_is_named_and_gets_no_command)
{
	begin("0.6.0", SCHEMA_OLDEST - 1, SCHEMA_OLDEST - 1);
	CHECK_RUN("ctl pool list", 1, "manager 1 runs version 0.6.0", BOTH_WAYS);
	CHECK_RUN("ctl events", 1, "manager 1 runs version 0.6.0"); // it cannot read this request
	CHECK_RUN(UNREAD_CHANGE, 1, "manager 1 runs version 0.6.0");
	CHECK_RUN("ctl cluster finalize", 1, "manager 1 runs version 0.6.0");
	CHECK_RUN("ctl cluster status -o json", 0, "0.6.0", "\"commands\": 0");
	played_end();
}
END_TEST

START_TEST(a_site_below_the_oldest_schema_can_only_be_backed_up_and_finalized)
{
	begin(SCHEMA_OLDEST_RELEASE, SCHEMA_OLDEST, 12);
	CHECK_RUN("ctl pool list", 1, "the site is at schema 12", BOTH_WAYS);
	CHECK_RUN("ctl status", 1, "the site is at schema 12");
	CHECK_RUN(UNREAD_CHANGE, 1, "the site is at schema 12");
	CHECK_RUN("ctl cluster status -o json", 0, "\"commands\": 0");
	CHECK_RUN("ctl cluster backup --yes - >/dev/null; true", 0, "");
	ck_assert_msg(strstr(ctl_output, "too old") == NULL, "%s", ctl_output);
	CHECK_RUN("ctl cluster finalize", 0, "the site is at schema 16 now");
	ck_assert_msg(strstr(ctl_output, "rollback") == NULL && strstr(ctl_output, "inherited") == NULL, "%s", ctl_output);
	CHECK_RUN(UNREAD_CHANGE, 0, "set");
	played_end();
}
END_TEST

START_TEST(the_check_costs_a_reader_no_request)
{
	begin(SCHEMA_OLDEST_RELEASE, SCHEMA_OLDEST, SCHEMA_OLDEST);
	CHECK_RUN("ctl pool list && ctl cluster status -o json", 0, "\"cluster_requests\": 0");
	played_end();
}
END_TEST

START_TEST(a_follower_that_lags_does_not_make_its_site_look_old)
{
	lags = true;
	begin(SCHEMA_OLDEST_RELEASE, SCHEMA_OLDEST, SCHEMA_OLDEST);
	lags = false;
	CHECK_RUN(UNREAD_CHANGE, 0, "set");
	played_end();
}
END_TEST

START_TEST(a_reply_without_a_header_does_not_make_a_site_look_old)
{
	struct client_config config = { .n_managers = 1, .timeout_ms = 5000 };
	struct error err = { 0 };
	begin(SCHEMA_OLDEST_RELEASE, SCHEMA_OLDEST, SCHEMA_OLDEST);
	config.managers[0] = getenv("ANANTA_MANAGERS");
	ck_assert_int_eq(credentials_load(getenv("ANANTA_TLS"), &config.credentials, &err), 0);
	for (int is_for_reading = 0; is_for_reading < 2; is_for_reading++) { // a reader makes no check beforehand
		struct client *client;
		config.is_for_reading = is_for_reading;
		ck_assert_int_eq(client_create(&config, &client, &err), 0);
		ck_assert_msg(client_transfer(client, 0, &err) == 0, "%s", err.text);
		client_destroy(client);
	}
	credentials_unref(config.credentials);
	played_end();
}
END_TEST

START_TEST(finalize_names_the_lost_rollback_and_the_inherited_values)
{
	begin(ANANTA_VERSION, SCHEMA_EXPLICIT, SCHEMA_OLDEST);
	CHECK_RUN("ctl cluster finalize --dry-run", 0, "would go from schema 16 to 17", "  security.ownership=open\n",
	          "  security.ip6_hash=plain\n");
	CHECK_RUN("ctl cluster finalize --dry-run -o json", 0, "\"dry_run\": true", "\"security.ownership=open\"");
	CHECK_RUN("ctl cluster finalize", 0, "ends the rollback to 0.7.0", "schema 17 now", "  security.ownership=open\n");
	CHECK_RUN("ctl cluster finalize", 0, "as before");
	ck_assert_msg(strstr(ctl_output, "inherited") == NULL, "%s", ctl_output);
	played_end();
}
END_TEST

SUITE_MAIN("old sites", a_manager_that_is_too_old_is_named_and_gets_no_command,
           a_site_below_the_oldest_schema_can_only_be_backed_up_and_finalized, the_check_costs_a_reader_no_request,
           a_follower_that_lags_does_not_make_its_site_look_old, a_reply_without_a_header_does_not_make_a_site_look_old,
           finalize_names_the_lost_rollback_and_the_inherited_values)
