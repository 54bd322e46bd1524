// tenant-bench [--size N] [CASE...]: what the most expensive changes of a tenant cost the leader's event loop.
//
// The leader runs in this process on a played Raft, with one mux and one agent as subscribers. Each line has a case,
// a step, the CPU time of the longest loop iteration and that of all iterations, in microseconds. Under callgrind,
// each step is also a dump with the name "CASE/STEP".
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>
#include <valgrind/callgrind.h>

#include "common/base/check.h"
#include "common/io/os/log.h"
#include "common/model/schema.h"
#include "manager/io/peers/peer.h"
#include "manager/io/peers/shares.h"
#include "tests/bench/tenant/cases.h"
#include "tests/support/test_pki.h"
#include "tests/unit/manager/grants.h"
#include "tests/unit/manager/inner_manager.h"
#include "tests/unit/manager/objects.h"

struct sender {
	struct conn *conn;
	bool is_open;
	bool has_answer;
};

static struct inner_manager leader;
static uv_loop_t others; // of the senders and the nodes
static struct sender operator, tenant;
static struct test_node mux, agent;
static const char *case_name;
static uint64_t total_us;

// Keeps a connection open while its peer is silent. Both ends share this thread, which the leader can keep for minutes
// under callgrind.
static void allow_silence(struct conn *c)
{
	conn_set_liveness(c, CONN_PING_MS, UINT32_MAX / 2);
}

static void on_open(struct conn *c, void *user)
{
	allow_silence(c);
	((struct sender *)user)->is_open = true;
}

static void on_message(struct conn *c, struct message *reply, void *user)
{
	if (reply->type == MESSAGE_ERROR) {
		fprintf(stderr, "tenant-bench: %s: %s\n", case_name, reply->error.text);
		_exit(1);
	}
	((struct sender *)user)->has_answer = true;
}

static void on_close(struct conn *c, const struct error *reason, void *user)
{
	fprintf(stderr, "tenant-bench: %s: %s\n", case_name, reason != NULL ? reason->text : "closed");
	_exit(1);
}

// The leader's meter must not count the other loop, which has the same thread.
static void run_loops(void)
{
	struct turn_meter *meter = &leader.server->turns;
	const uint64_t longest_us = meter->longest_us;
	uv_run(&others, UV_RUN_NOWAIT);
	const uint64_t resumed_us = clock_us(CLOCK_THREAD_CPUTIME_ID);
	meter->longest_us = longest_us;
	meter->began_us = resumed_us;
	CALLGRIND_TOGGLE_COLLECT;
	uv_run(&leader.loop, UV_RUN_NOWAIT);
	CALLGRIND_TOGGLE_COLLECT;
	meter_loop_iteration(&meter->handle);
	total_us += clock_us(CLOCK_THREAD_CPUTIME_ID) - resumed_us;
}

static void connect_as(struct sender *s, const char *who)
{
	static const struct conn_handler handler = { .on_open = on_open, .on_message = on_message, .on_close = on_close };
	const struct conn_config config = {
		.address = leader.cluster.managers[0].api, .credentials = test_credentials(who), .handler = &handler, .user = s
	};
	uv_update_time(&others); // the deadline counts from the loop's time, and the preparations are slow under callgrind
	CHECK(conn_connect(&others, &config, &s->conn, NULL) == 0);
	credentials_unref(config.credentials);
	while (!s->is_open)
		run_loops();
}

uint64_t bench_version(void)
{
	return leader.server->machine.state.store.version;
}

static void send_and_wait(struct sender *s, struct message *request)
{
	struct account *account = shares_lookup(leader.server, "tenant/shop");
	if (account != NULL)
		account->tat = mono_from_us(1); // the tenant has waited for its share
	request->request_id = 1;
	s->has_answer = false;
	request->schema = SCHEMA_KNOWN;
	CHECK(conn_send(s->conn, request) == 0);
	message_fini(request);
	*request = (struct message){ .type = MESSAGE_COMMAND_REQUEST };
	total_us = leader.server->turns.longest_us = 0;
	CALLGRIND_ZERO_STATS;
	while (!s->has_answer || (mux.link != NULL && mux.store.version < bench_version()))
		run_loops();
	run_loops();
}

void bench_operate(struct message *request)
{
	send_and_wait(&operator, request);
}

void bench_prepare(struct message *request)
{
	send_and_wait(&tenant, request);
}

void bench_measure(const char *step, struct message *request)
{
	char name[64];
	CHECK(text_format(name, sizeof name, "%s/%s", case_name, step));
	CALLGRIND_START_INSTRUMENTATION;
	send_and_wait(&tenant, request);
	CALLGRIND_DUMP_STATS_AT(name);
	CALLGRIND_STOP_INSTRUMENTATION;
	printf("%-16s %-16s %10llu %10llu\n", case_name, step, (unsigned long long)leader.server->turns.longest_us,
	       (unsigned long long)total_us);
	fflush(stdout);
}

static void begin(void)
{
	char text[64];
	inner_manager_begin(&leader);
	log_set_level(LOG_ERROR + 1); // this leader has no disk for its audit record
	CHECK(uv_loop_init(&others) == 0);
	CHECK(text_format(text, sizeof text, "schema %u", SCHEMA_KNOWN));
	inner_manager_commit(&leader, text);
	for (uint32_t i = 0; i < N_HOSTS; i++) {
		CHECK(text_format(text, sizeof text, "host host%u 2001:db8:1::%x", i, i + 1));
		inner_manager_commit(&leader, text);
	}
	struct message request = { .type = MESSAGE_COMMAND_REQUEST };
	struct change put = test_put_grant("tenant/shop", "shop", GRANT_ALL_VERBS);
	CHECK(ip_prefix_parse("2001:db8:77::/48", put.grant->dips, NULL) == 0);
	CHECK(ip_prefix_parse("2001:db8:5::/48", put.grant->vips, NULL) == 0);
	CHECK(change_list_append(&request.changes, &put) == 0);
	connect_as(&operator, "operator/alice");
	bench_operate(&request);
	connect_as(&tenant, "tenant/shop");
	test_node_begin(&mux, &others, &leader.cluster, ROLE_MUX, "mux1", "2001:db8:2::1");
	test_node_begin(&agent, &others, &leader.cluster, ROLE_AGENT, "host0", "2001:db8:1::1");
	mux.ignores_leases = agent.ignores_leases = true;
	while (mux.n_snapshots == 0 || agent.n_snapshots == 0)
		run_loops();
	for (const struct peer *p = leader.server->peers; p != NULL; p = p->next)
		allow_silence(p->conn);
}

// Each case has a process of its own, and so a fresh leader and heap.
static bool run_case(const struct bench_case *c, uint32_t size)
{
	int status;
	const pid_t pid = fork();
	if (pid == 0) {
		case_name = c->name;
		begin();
		c->run(size);
		_exit(0);
	}
	return waitpid(pid, &status, 0) == pid && status == 0;
}

static const struct bench_case *lookup_case(const char *name)
{
	for (const struct bench_case *c = bench_cases; c->name != NULL; c++)
		if (strcmp(c->name, name) == 0)
			return c;
	return NULL;
}

int main(int argc, char **argv)
{
	uint64_t size = FULL_SIZE;
	const bool has_size = argc > 2 && strcmp(argv[1], "--size") == 0;
	const int first = has_size ? 3 : 1;
	bool is_ok = !has_size || text_parse_u64(argv[2], 20, FULL_SIZE, &size);
	for (int i = first; i < argc; i++)
		is_ok = is_ok && lookup_case(argv[i]) != NULL;
	if (!is_ok) {
		fprintf(stderr, "usage: tenant-bench [--size 20..%u] [CASE...]\ncases:", FULL_SIZE);
		for (const struct bench_case *c = bench_cases; c->name != NULL; c++)
			fprintf(stderr, " %s", c->name);
		fprintf(stderr, "\n");
		return 2;
	}
	signal(SIGPIPE, SIG_IGN);
	for (const struct bench_case *c = bench_cases; first == argc && c->name != NULL; c++)
		is_ok &= run_case(c, (uint32_t)size);
	for (int i = first; i < argc; i++)
		is_ok &= run_case(lookup_case(argv[i]), (uint32_t)size);
	return is_ok ? 0 : 1;
}
