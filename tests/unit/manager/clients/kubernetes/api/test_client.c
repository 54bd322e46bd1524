// Requests and the Lease, against a scripted server.
#include <string.h>
#include <unistd.h>

#include "common/io/os/clock.h"
#include "manager/clients/kubernetes/api/lease.h"
#include "tests/support/suite.h"
#include "tests/support/tmpdir.h"
#include "tests/unit/manager/clients/kubernetes/api/stage.h"

#define OK "200 OK"
#define READ "GET /apis/coordination.k8s.io/v1/namespaces/system/leases/lock "

static struct kube_reply last;
static uint32_t n_replies;
static char story[16]; // + leads, - has lost, . has released

static void on_reply(const struct kube_reply *reply, void *user)
{
	last = *reply;
	n_replies++;
}

static struct kube_call *get(const char *path)
{
	return kube_client_send(client, &(struct kube_request){ .path = path, .on_reply = on_reply });
}

START_TEST(each_answer_becomes_a_code_and_a_sentence)
{
	static const struct {
		const char *status;
		const char *body;
		unsigned seen_status;
		int code;
		const char *text;
	} rows[] = {
		{ "201 Created", "{}", 201, 0, "" },
		{ OK, "{'a'", 0, ERR_MALFORMED, "GET /a: the answer is not a JSON object" },
		{ "403 No", "{'message':'cannot list nodes'}", 403, ERR_DENIED, "GET /a: status 403: cannot list nodes" },
		{ "404 No", "", 404, ERR_NOT_FOUND, "status 404" },
		{ "409 No", "{}", 409, ERR_CONFLICT, "status 409" },
		{ "422 No", "{}", 422, ERR_INVALID, "status 422" },
		{ "302 Found\r\nLocation: /b", "", 302, ERR_UNAVAILABLE, "status 302" },
		{ "502 Bad\r\nRetry-After: 86400", "no upstream\n", 502, ERR_UNAVAILABLE, "status 502: no upstream" },
	};
	stage_open(NULL);
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		get("/a?b=c");
		stage_answer(stage_expect("GET /a?b=c "), rows[i].status, rows[i].body);
		stage_run(1);
		ck_assert_msg(last.status == rows[i].seen_status && last.error.code == rows[i].code &&
		                  strstr(last.error.text, rows[i].text) != NULL,
		              "%zu: %s", i, last.error.text);
	}
	ck_assert_uint_eq(last.retry_after_ms, 60000);
	stage_close();
}
END_TEST

START_TEST(a_timeout_discards_the_idle_connections_too)
{
	stage_open(NULL);
	get("/a");
	get("/a");
	struct visitor *old[] = { stage_expect("/a"), stage_expect("/a") };
	stage_answer(old[0], OK, "{}");
	stage_answer(old[1], OK, "{}");
	stage_run(1);
	get("/b");
	const struct visitor *v = stage_expect("/b");
	ck_assert(v == old[0] || v == old[1]);
	stage_run(KUBE_TIMEOUT_MS + 20);
	ck_assert_int_eq(last.error.code, ERR_TIMEOUT);
	for (int i = 0; i < 2; i++) {
		get("/c");
		v = stage_expect("/c");
		ck_assert(v != old[0] && v != old[1]);
		stage_run(5000);
	}
	stage_close();
}
END_TEST

static void write_token(const char *path, const char *text)
{
	FILE *file = fopen(path, "w");
	fputs(text, file);
	fclose(file);
}

static void expect_token(const char *header, const char *status)
{
	get("/a");
	stage_answer(stage_expect(header), status, "{}");
	stage_run(1);
}

START_TEST(the_token_is_read_again_each_minute_and_after_401)
{
	char path[256];
	snprintf(path, sizeof path, "%s/token", test_tmpdir());
	write_token(path, "one\n");
	stage_open(path);
	expect_token("Bearer one\r\n", OK);
	write_token(path, "two");
	expect_token("Bearer one\r\n", "401 No");
	expect_token("Bearer two\r\n", "401 No");
	write_token(path, "");
	expect_token("Bearer two\r\n", OK);
	write_token(path, "three");
	stage_run(60000);
	expect_token("Bearer three\r\n", OK);
	unlink(path);
	stage_close();
}
END_TEST

static void on_change(bool is_leader, void *user)
{
	story[strlen(story)] = is_leader ? '+' : '-';
}

static void on_released(void *user)
{
	story[strlen(story)] = '.';
}

static struct kube_lease *create_lease(void)
{
	char identity[32]; // other runs of this test may share the network namespace
	struct kube_lease *lease;
	snprintf(identity, sizeof identity, "test%d", getpid());
	const struct kube_lease_config config = {
		.namespace = "system", .name = "lock", .identity = identity, .on_change = on_change
	};
	ck_assert_int_eq(kube_lease_create(client, &config, &lease, NULL), 0);
	return lease;
}

static void answer_lease(struct visitor *v, int version, const char *holder)
{
	char text[512];
	snprintf(
		text, sizeof text,
		"{'kind':'Lease','metadata':{'resourceVersion':'%d'},'spec':{'holderIdentity':'%s','leaseDurationSeconds':20}}",
		version, holder);
	stage_answer(v, OK, text);
	stage_run(1);
}

static struct kube_lease *lead(void)
{
	stage_open(NULL);
	struct kube_lease *lease = create_lease();
	stage_answer(stage_expect(READ), "404 No", "{}");
	answer_lease(stage_expect("POST /apis/coordination.k8s.io/v1/namespaces/system/leases "), 1,
	             kube_lease_identity(lease));
	ck_assert(kube_lease_is_leader(lease));
	return lease;
}

static void end(struct kube_lease *lease, const char *expected)
{
	ck_assert_str_eq(story, expected);
	kube_lease_destroy(lease);
	stage_close();
}

START_TEST(renewals_pass_a_full_and_throttled_queue)
{
	struct kube_lease *lease = lead();
	struct visitor *v = NULL;
	for (int i = 0; i < KUBE_RUNNING_MAX; i++) {
		get("/bulk");
		v = stage_expect("/bulk");
	}
	kube_call_cancel(get("/cancelled"));
	get("/next");
	get("/last");
	answer_lease(stage_expect("'resourceVersion':'1'"), 2, kube_lease_identity(lease));
	stage_answer(v, "429 Slow\r\nRetry-After: 3", "");
	answer_lease(stage_expect("'resourceVersion':'2'"), 3, kube_lease_identity(lease));
	stage_expect("/next");
	stage_run(100);
	ck_assert(stage_count_waiting() == 0 && n_replies == 1);
	end(lease, "+");
}
END_TEST

START_TEST(a_leader_survives_one_dead_connection_but_not_a_dead_server)
{
	struct kube_lease *lease = lead();
	stage_expect("PUT ");
	answer_lease(stage_expect(READ), 2, kube_lease_identity(lease));
	answer_lease(stage_expect("'resourceVersion':'2'"), 3, kube_lease_identity(lease));
	stage_run(9900);
	ck_assert_str_eq(story, "+");
	stage_run(110);
	end(lease, "+-");
}
END_TEST

START_TEST(a_process_that_was_stopped_does_not_lead_by_an_old_answer)
{
	struct kube_lease *lease = lead();
	struct visitor *renewal = stage_expect("PUT ");
	clock_sleep(10000);
	ck_assert(!kube_lease_is_leader(lease));
	answer_lease(renewal, 2, kube_lease_identity(lease));
	end(lease, "+-");
}
END_TEST

START_TEST(a_standby_waits_for_the_duration_that_the_holder_names)
{
	stage_open(NULL);
	struct kube_lease *lease = create_lease();
	const uint64_t start_ms = stage_now_ms();
	struct visitor *v;
	while ((v = stage_expect("/lock "))->request[0] == 'G')
		answer_lease(v, 1, "other");
	ck_assert_uint_eq((stage_now_ms() - start_ms) / 100, 200);
	ck_assert_ptr_nonnull(strstr(v->request, "'leaseTransitions':1"));
	stage_answer(v, "409 No", "{}");
	stage_answer(stage_expect(READ), OK, "{}");
	answer_lease(stage_expect(READ), 3, "");
	ck_assert_str_eq(story, "");
	answer_lease(stage_expect("PUT "), 4, kube_lease_identity(lease));
	end(lease, "+");
}
END_TEST

START_TEST(only_a_successor_gets_the_identity_and_it_does_not_wait)
{
	struct kube_lease *first = lead();
	struct kube_lease *second = create_lease();
	char *identity = strdup(kube_lease_identity(first));
	ck_assert_str_ne(kube_lease_identity(second), identity);
	kube_lease_destroy(first);
	kube_lease_destroy(second);
	struct kube_lease *successor = create_lease();
	answer_lease(stage_expect(READ), 1, identity);
	ck_assert(!kube_lease_is_leader(successor));
	answer_lease(stage_expect("PUT "), 2, identity);
	free(identity);
	end(successor, "++");
}
END_TEST

START_TEST(a_release_follows_the_renewal_in_flight)
{
	struct kube_lease *lease = lead();
	struct visitor *renewal = stage_expect("PUT ");
	kube_lease_release(lease, on_released);
	ck_assert(!kube_lease_is_leader(lease));
	answer_lease(renewal, 2, kube_lease_identity(lease));
	answer_lease(stage_expect("'resourceVersion':'2'},'spec':{'holderIdentity':''"), 3, "");
	stage_run(5);
	end(lease, "+.");
}
END_TEST

START_TEST(a_release_gives_up_after_two_seconds)
{
	struct kube_lease *lease = lead();
	kube_lease_release(lease, on_released);
	stage_run(2010);
	end(lease, "+.");
}
END_TEST

START_TEST(a_leader_that_yields_leads_again_if_nobody_takes_over)
{
	struct kube_lease *lease = lead();
	struct visitor *v = stage_expect("PUT ");
	const uint64_t start_ms = stage_now_ms();
	kube_lease_yield(lease);
	answer_lease(v, 2, kube_lease_identity(lease));
	ck_assert(!kube_lease_is_leader(lease));
	answer_lease(stage_expect("'holderIdentity':''"), 3, "");
	while ((v = stage_expect("/lock "))->request[0] == 'G')
		answer_lease(v, 3, "");
	ck_assert_uint_eq((stage_now_ms() - start_ms) / 100, 60);
	answer_lease(v, 4, kube_lease_identity(lease));
	end(lease, "+-+");
}
END_TEST

SUITE_MAIN("kubernetes-client", a_leader_that_yields_leads_again_if_nobody_takes_over,
           each_answer_becomes_a_code_and_a_sentence, a_timeout_discards_the_idle_connections_too,
           the_token_is_read_again_each_minute_and_after_401, renewals_pass_a_full_and_throttled_queue,
           a_leader_survives_one_dead_connection_but_not_a_dead_server,
           a_process_that_was_stopped_does_not_lead_by_an_old_answer,
           a_standby_waits_for_the_duration_that_the_holder_names,
           only_a_successor_gets_the_identity_and_it_does_not_wait, a_release_follows_the_renewal_in_flight,
           a_release_gives_up_after_two_seconds)
