// Real managers on the log of a site below SCHEMA_OLDEST, and beside a played manager that is too old.
#include "tests/support/suite.h"

#include <signal.h>
#include <sys/wait.h>

#include "common/io/os/clock.h"
#include "common/model/schema.h"
#include "tests/unit/manager/ctl.h"
#include "tests/unit/manager/played.h"
#include "tests/unit/manager/written_log.h"

#define WEB "vip 203.0.113.10 shop web tcp 80 10.1.1.11:8080"
#define REFUSAL "manager 1 runs version 0.6.0, which is too old", "without downtime", "Otherwise stop all managers"

static struct cluster cluster;

// All three managers are stopped afterwards.
static void begin_with_log(const char *const *commands)
{
	char managers[128];
	cluster_begin(&cluster, 3);
	written_log_replace(&cluster, commands);
	text_format(managers, sizeof managers, "%s,%s", cluster.managers[1].api, cluster.managers[2].api);
	setenv("ANANTA_MANAGERS", managers, 1);
	setenv("DIR", cluster.dir, 1);
}

// The site is founded at its schema, so the only snapshot is the one that follows the raise to SCHEMA_OLDEST.
static void begin_with_old_site(void)
{
	begin_with_log((const char *[]){ "schema 15 ; cluster 7", WEB, nullptr });
}

static void end(void)
{
	played_end();
	cluster_end(&cluster);
}

static void start_from(uint32_t first)
{
	for (uint32_t i = first; i < cluster.n; i++)
		cluster_start(&cluster, i);
}

static void await_success(const char *command)
{
	for (uint32_t ms = 0; ctl_run(command) != 0; ms += CLUSTER_POLL_MS) {
		ck_assert_msg(ms < CLUSTER_WAIT_MS, "%s: %s", command, ctl_output);
		clock_sleep(CLUSTER_POLL_MS);
	}
}

static void await_snapshot(uint32_t i)
{
	char command[64];
	text_format(command, sizeof command, "ls $DIR/%u/snapshot-*[0-9]", i + 1);
	await_success(command);
}

// Asks the leader directly, so that the answer does not depend on a client's own check of the schema.
static uint32_t ask_served_schema(void)
{
	const struct message request = { .type = MESSAGE_EVENTS_REQUEST, .schema = SCHEMA_KNOWN };
	for (uint32_t attempt = 0;; attempt++) {
		ck_assert_uint_lt(attempt, CLUSTER_WAIT_MS / CLUSTER_POLL_MS);
		const uint32_t i = attempt % cluster.n;
		struct message reply = {};
		if (cluster.managers[i].pid != 0)
			(void)!client_ask(cluster.operator_credentials, cluster.managers[i].api, 1000, &request, &reply,
			                  &(struct error){});
		const uint32_t schema = reply.type == MESSAGE_EVENTS_REPLY ? reply.schema : 0;
		message_fini(&reply);
		if (schema != 0)
			return schema;
		clock_sleep(CLUSTER_POLL_MS);
	}
}

static void expect_refusal_by(uint32_t i)
{
	char command[64];
	const int status = cluster_wait_exit(&cluster, i);
	ck_assert(WIFEXITED(status) && WEXITSTATUS(status) == EXIT_FAILURE);
	text_format(command, sizeof command, "grep ^ananta-manager: $DIR/log%u", i + 1);
	CHECK_RUN(command, 0, REFUSAL);
}

// ---- manager 1, of 0.6.0 ----

static enum replica_stage old_stage;

static void answer_as_old(struct conn *c, struct message *m, void *user)
{
	struct message reply = { .type = MESSAGE_CLUSTER_REPLY, .request_id = m->request_id };
	reply.cluster = (struct cluster_reply){ .id = 1,
		                                    .stage = old_stage,
		                                    .program_version = "0.6.0",
		                                    .n_replicas = 1,
		                                    .replicas = { { .id = 1 } },
		                                    .n_counters = 1,
		                                    .counters = { { .name = SCHEMA_COUNTER, .value = SCHEMA_OLDEST - 1 } } };
	text_copy(reply.cluster.replicas[0].api, ENDPOINT_TEXT_BYTES, cluster.managers[0].api);
	text_copy(reply.cluster.replicas[0].raft, ENDPOINT_TEXT_BYTES, cluster.managers[0].raft);
	conn_send(c, &reply);
}

static void answer_after_election(struct conn *c, struct message *m, void *user)
{
	await_success("grep became-leader $DIR/log?");
	answer_as_old(c, m, user);
}

static void stay_silent(struct conn *c, struct message *m, void *user)
{
}

static void play_old_manager(enum replica_stage stage, void (*on_message)(struct conn *, struct message *, void *))
{
	old_stage = stage;
	played_begin_at(cluster.managers[0].api, on_message);
}

// ---- the tests ----

START_TEST(an_old_site_is_raised_and_every_manager_takes_a_snapshot)
{
	begin_with_log((const char *[]){ "cluster 7", WEB, nullptr });
	start_from(0);
	ck_assert_uint_eq(ask_served_schema(), SCHEMA_OLDEST);
	CHECK_RUN("cat $DIR/log? | grep schema-raised", 0, "from=1 to=16");
	await_success("ctl audit | grep 'schema-raised.*from 1 to 16'");
	for (uint32_t i = 0; i < cluster.n; i++)
		await_snapshot(i);

	for (uint32_t i = 0; i < cluster.n; i++)
		cluster_kill(&cluster, i, SIGKILL);
	start_from(0);
	const uint64_t version = cluster_must(&cluster, "mux mux1 10.0.0.31");
	for (uint32_t i = 0; i < cluster.n; i++)
		cluster_wait_version(&cluster, i, version);
	CHECK_RUN("cat $DIR/log? | grep -c event=restored", 0, "3\n");
	CHECK_RUN("ctl vip list && ctl cluster status -o json", 0, "203.0.113.10", "\"walls_dips_open\": 1");

	char add[128];
	const uint32_t fourth = cluster_grow(&cluster);
	text_format(add, sizeof add, "manager 4 %s %s", cluster.managers[fourth].api, cluster.managers[fourth].raft);
	cluster_wait_version(&cluster, fourth, cluster_must(&cluster, add));
	await_snapshot(fourth);
	end();
}
END_TEST

START_TEST(the_leader_serves_nothing_while_it_waits_for_a_silent_member)
{
	begin_with_old_site();
	play_old_manager(STAGE_MEMBER, stay_silent);
	start_from(1);
	ck_assert_uint_eq(ask_served_schema(), SCHEMA_OLDEST);
	end();
}
END_TEST

START_TEST(a_manager_does_not_start_beside_an_old_one_until_the_site_is_raised)
{
	begin_with_old_site();
	play_old_manager(STAGE_MEMBER, answer_as_old);
	cluster_start(&cluster, 1);
	expect_refusal_by(1);
	CHECK_RUN("grep event=started $DIR/log2", 1, "");

	played_stop();
	start_from(1);
	for (uint32_t i = 1; i < cluster.n; i++)
		await_snapshot(i);
	for (uint32_t i = 1; i < cluster.n; i++)
		cluster_kill(&cluster, i, SIGTERM);
	play_old_manager(STAGE_MEMBER, answer_as_old);
	start_from(1);
	ck_assert_uint_eq(ask_served_schema(), SCHEMA_OLDEST);
	end();
}
END_TEST

START_TEST(a_manager_stops_when_an_old_one_starts_beside_it)
{
	begin_with_old_site();
	cluster_start(&cluster, 1);
	await_success("grep event=started $DIR/log2");
	play_old_manager(STAGE_MEMBER, answer_as_old);
	expect_refusal_by(1);
	end();
}
END_TEST

START_TEST(a_leader_asks_the_members_before_it_raises_the_site)
{
	begin_with_old_site();
	play_old_manager(STAGE_MEMBER, answer_after_election);
	start_from(1);
	await_success("grep -e schema-raised -e ^ananta-manager: $DIR/log?");
	CHECK_RUN("grep schema-raised $DIR/log?", 1, "");
	expect_refusal_by(1);
	expect_refusal_by(2);
	end();
}
END_TEST

START_TEST(no_site_is_founded_with_an_old_manager)
{
	begin_with_old_site();
	CHECK_RUN("rm -r $DIR/2", 0, "");
	play_old_manager(STAGE_NEW, answer_as_old);
	cluster_start(&cluster, 1);
	expect_refusal_by(1);
	end();
}
END_TEST

START_TEST(the_defaults_and_notes_of_old_founders_open_no_wall)
{
	begin_with_log((const char *[]){ nullptr });
	CHECK_RUN("cd $DIR; sed -i 's/{ /{ \"defaults\": \"0.1.0\", /' m?.json; "
	          "for i in 1 2 3; do touch $i/begins-at-schema-1 $i/begins-compatible $i/begins-as-0.4.0; done",
	          0, "");
	start_from(0);
	ck_assert_uint_eq(ask_served_schema(), SCHEMA_OLDEST);
	CHECK_RUN("ctl cluster status -o json", 0, "\"ownership_open\": 0", "\"walls_dips_open\": 0");
	end();
}
END_TEST

SUITE_MAIN("schema floor", an_old_site_is_raised_and_every_manager_takes_a_snapshot,
           the_leader_serves_nothing_while_it_waits_for_a_silent_member,
           a_manager_does_not_start_beside_an_old_one_until_the_site_is_raised,
           a_manager_stops_when_an_old_one_starts_beside_it, a_leader_asks_the_members_before_it_raises_the_site,
           no_site_is_founded_with_an_old_manager, the_defaults_and_notes_of_old_founders_open_no_wall)
