// The real anantactl against managers that are played here: another operator is always faster, and leaders change.
#include "tests/support/suite.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/io/os/clock.h"
#include "tests/unit/manager/clients/cli/played_reply.h"
#include "tests/unit/manager/ctl.h"
#include "tests/unit/manager/objects.h"
#include "tests/unit/manager/played.h"
#include "tests/unit/manager/ports.h"

enum { FIRST_VERSION = 5, OVERWRITTEN = 99 };

static const char *const vip_texts[] = { "vip 203.0.113.10 shop web tcp 80 10.1.1.11:80",
	                                     "vip 203.0.113.10 shop web tcp 80 10.1.1.11:80 10.1.1.12:80" };

// What the played manager knows.
static uint64_t version = FIRST_VERSION; // of the state, and of its VIP
static bool has_other_changed; // another operator, between the first question and the first command
static bool is_slow; // it stands still during a commit
static bool is_busy; // and before each later one

static const char *vip_text(void)
{
	return vip_texts[version > FIRST_VERSION];
}

static void send_state(struct conn *c, uint64_t request_id)
{
	struct message m = { .type = MESSAGE_UPDATE, .request_id = request_id };
	m.update.to_version = version;
	m.update.changes = changes_of(vip_text());
	(void)played_reply(c, &m);
	message_fini(&m);
}

static void send_versions(struct conn *c, const struct message *request)
{
	struct message m = { .type = MESSAGE_VERSIONS_REPLY, .request_id = request->request_id };
	struct vip_version v = { .vip = request->versions_request.vip, .version = version };
	if (request->versions_request.version != 0)
		v.config = vip_of(vip_text() + strlen("vip "));
	ck_assert_int_eq(vip_version_list_append(&m.versions, &v), 0);
	(void)played_reply(c, &m);
	message_fini(&m);
}

// A command that names no version of what it is based on overwrites, and its answer shows it.
static void answer_command(struct conn *c, const struct message *m)
{
	const struct command_terms *terms = &m->terms;
	bool is_part = terms->stage.id != 0 && !terms->stage.is_commit;
	uint64_t based_on = terms->expects.n == 1 ? terms->expects.items[0].version : terms->since_version;
	struct message reply = { .type = MESSAGE_COMMAND_REPLY, .request_id = m->request_id, .version = version };
	struct error err = { 0 };
	if (!is_part && (is_busy || !has_other_changed)) {
		has_other_changed = true;
		version++;
	}
	if (!is_part && is_slow)
		clock_sleep(CONN_DEAD_MS + 1000);
	if (!is_part && based_on == 0)
		reply.version = version = OVERWRITTEN;
	else if (!is_part && based_on != version)
		error_set(&err, ERR_CONFLICT, "it was changed at version %llu, after version %llu", (unsigned long long)version,
		          (unsigned long long)based_on);
	else if (!is_part)
		reply.version = ++version;
	if (err.code != 0)
		(void)conn_send_error(c, m->request_id, &err);
	else
		(void)played_reply(c, &reply);
}

static void on_message(struct conn *c, struct message *m, void *user)
{
	if (m->type == MESSAGE_STATE_REQUEST)
		send_state(c, m->request_id);
	else if (m->type == MESSAGE_VERSIONS_REQUEST)
		send_versions(c, m);
	else if (m->type == MESSAGE_CLUSTER_REQUEST)
		(void)played_reply(c, &(struct message){ .type = MESSAGE_CLUSTER_REPLY, .request_id = m->request_id });
	else if (m->type == MESSAGE_VIP_EDIT_REQUEST) // it counts like a command that expects the same version
		answer_command(c, &(struct message){ .request_id = m->request_id, .terms.since_version = m->vip_edit.expect });
	else if (m->type == MESSAGE_COMMAND_REQUEST)
		answer_command(c, m);
}

#define VIP(number)                                                                                     \
	"{\\\"vip\\\":\\\"203.0.113." number "\\\",\\\"tenant\\\":\\\"shop\\\",\\\"endpoints\\\":[{"        \
	"\\\"name\\\":\\\"web\\\",\\\"protocol\\\":\\\"tcp\\\",\\\"port\\\":80,\\\"dips\\\":[{\\\"dip\\\":" \
	"\\\"10.1.1.11\\\",\\\"port\\\":80}]}]}"

START_TEST(apply_compares_again_with_what_others_have_changed_meanwhile)
{
	played_begin(on_message);
	CHECK_RUN("echo \"" VIP("11") "\" | ctl apply -f -", 0, "vip 203.0.113.11 created", "(version 7)");
	played_end();
}
END_TEST

START_TEST(apply_gets_through_constant_conflicts_unless_it_prunes)
{
	is_busy = true;
	played_begin(on_message);
	CHECK_RUN("echo \"" VIP("11") "\" | ctl apply -f -", 0, "vip 203.0.113.11 created", "(version 99)");
	CHECK_RUN("echo \"" VIP("11") "\" | ctl apply -f - --prune", 1, "it was changed at version");
	played_end();
	is_busy = false;
}
END_TEST

START_TEST(apply_with_a_version_does_not_try_again)
{
	played_begin(on_message);
	CHECK_RUN("echo \"" VIP("11") "\" | ctl apply -f - --if-version 5", 1,
	          "it was changed at version 6, after version 5");
	played_end();
}
END_TEST

START_TEST(so_does_one_that_is_larger_than_a_message)
{
	is_slow = true;
	played_begin(on_message);
	is_slow = false;
	CHECK_RUN(
		"python3 -c \"import json; print(json.dumps([{'vip':'203.0.%d.%d'%(a,b),'tenant':'t','endpoints':["
		"{'name':'e%d'%p,'protocol':'tcp','port':p,'dips':[{'dip':'10.1.1.1','port':p}]} for p in range(1,11)]}"
		" for a in range(10) for b in range(1,201)]))\" | ctl apply -f - --timeout 60 2>&1 | grep -E 'more;|changed,'",
		0, "more; the plan, or `-o json`, has them all", "2000 changed", "(version 7)");
	played_end();
}
END_TEST

START_TEST(a_policy_is_not_put_over_another_change_of_the_vip)
{
	played_begin(on_message);
	CHECK_RUN("ctl vip policy 203.0.113.10 --on-overload blackhole", 1, "it was changed at version 6, after version 5");
	CHECK_RUN("ctl vip policy 203.0.113.10 --on-overload blackhole", 0, "vip 203.0.113.10 applied (version 7)");
	played_end();
}
END_TEST

// ---- who leads ----

static uint64_t term;
static uint64_t id;
static bool leads;
static char apis[2][32];

static void say_cluster(struct conn *c, struct message *m, void *user)
{
	if (m->type != MESSAGE_CLUSTER_REQUEST) {
		(void)played_reply(c, &(struct message){ .type = MESSAGE_REDIRECT, .request_id = m->request_id });
		return;
	}
	struct message reply = { .type = MESSAGE_CLUSTER_REPLY, .request_id = m->request_id };
	reply.cluster =
		(struct cluster_reply){ .id = id, .is_leader = leads, .term = term, .version = term, .n_replicas = 2 };
	reply.cluster.counters[reply.cluster.n_counters++] = (struct counter){ .name = "hosts_gone", .value = 3 };
	reply.cluster.counters[reply.cluster.n_counters++] = (struct counter){ .name = "events", .value = 4 };
	for (uint32_t i = 0; i < 2; i++) {
		reply.cluster.replicas[i].id = i + 1;
		memcpy(reply.cluster.replicas[i].api, apis[i], sizeof apis[i]);
	}
	(void)played_reply(c, &reply);
}

static void begin_two(bool first_leads, bool second_leads)
{
	uint16_t port;
	find_free_ports(&port, 1);
	(void)text_format(apis[1], sizeof apis[1], "127.0.0.1:%u", port);
	id = 1;
	term = 9;
	leads = first_leads;
	played_begin(say_cluster); // it does not know its own address
	(void)text_copy(apis[0], sizeof apis[0], getenv("ANANTA_MANAGERS"));
	id = 2;
	term = 8;
	leads = second_leads;
	played_begin_at(apis[1], say_cluster);
	char both[80];
	(void)text_format(both, sizeof both, "%s,%s", apis[0], apis[1]);
	setenv("ANANTA_MANAGERS", both, 1);
}

START_TEST(of_two_that_say_they_lead_the_one_of_the_later_term_counts)
{
	begin_two(true, true);
	CHECK_RUN("ctl cluster status -o json", 0, "\"version\": 9,\n  \"leader\": 1");
	played_end();
}
END_TEST

START_TEST(what_managers_without_a_leader_say_is_shown_as_a_failure)
{
	begin_two(false, false);
	CHECK_RUN("ctl cluster status", 3, "the managers have no leader");
	CHECK_RUN("ctl metrics", 3, "the managers have no leader", "\nananta_manager_hosts_gone{manager=\"1\"} 3\n",
	          "# TYPE ananta_manager_hosts_gone gauge\n", "\nananta_manager_events_total{manager=\"1\"} 4\n");
	played_end();
}
END_TEST

SUITE_MAIN("cli_races", apply_compares_again_with_what_others_have_changed_meanwhile,
           apply_gets_through_constant_conflicts_unless_it_prunes, apply_with_a_version_does_not_try_again,
           so_does_one_that_is_larger_than_a_message, a_policy_is_not_put_over_another_change_of_the_vip,
           of_two_that_say_they_lead_the_one_of_the_later_term_counts,
           what_managers_without_a_leader_say_is_shown_as_a_failure)
