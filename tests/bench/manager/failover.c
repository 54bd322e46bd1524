#include "tests/bench/manager/failover.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "tests/bench/manager/samples.h"
#include "tests/support/test_pki.h"
#include "tests/unit/manager/cluster.h"
#include "tests/unit/manager/objects.h"

enum {
	HOSTS_PER_COMMAND = 200,
	N_ASKING = 20, // hosts that ask for ports
	ASK_MS = 50,
	REPEAT_MS = 1000, // an agent asks again after so long
	CHANGE_MS = 500,
	BEFORE_MS = 2000,
	AFTER_MS = 2000, // it goes on for so long when all are back
	GIVE_UP_MS = 120000,
	SILENT_COMMANDS_MS = 60000,
};

struct agent {
	struct manager_link *link;
	uint64_t up_ns; // after the storm began; 0: not yet
	uint32_t n_downs; // since then
};

// A host that asks for ports: one request at a time, and what it got goes back.
struct asking {
	struct test_node node;
	char name[16];
	char dip[24];
	uint64_t seq;
	uint64_t asked_ns; // 0: nothing is outstanding
	uint64_t sent_ns;
	uint64_t first_ns; // the first answer of the new leader
	uint32_t n_replies;
};

// With the processes that make changes and ask for ports.
struct shared {
	volatile uint64_t begun_ns; // the storm; 0: not yet
	volatile bool is_over;
};

static struct world {
	struct cluster cluster;
	uv_loop_t loop;
	uint32_t n;
	uint32_t n_up;
	uint32_t n_back;
	struct agent *agents;
	struct test_node muxes[2];
	struct asking asking[N_ASKING];
	struct samples before;
	struct samples during;
	struct shared *shared;
	struct error lost; // why an agent lost its leader again
	uint64_t cluster_id;
	uint64_t version;
} world;

static double since_ms(uint64_t begin_ns)
{
	return (double)(uv_hrtime() - begin_ns) / 1e6;
}

// ---- agents that have nothing to say ----

static int on_update(struct update *u, void *user)
{
	return 0;
}

static void on_status_request(struct node_status *status, void *user)
{
}

static void on_state(bool is_up, const struct error *err, void *user)
{
	struct agent *a = user;
	world.n_up += is_up ? 1u : -1u;
	if (world.shared->begun_ns == 0)
		return;
	a->n_downs += !is_up;
	if (a->n_downs > 1 && !is_up)
		world.lost = *err;
	if (is_up && a->up_ns == 0) {
		a->up_ns = uv_hrtime();
		world.n_back++;
	}
}

static const char *host_address(uint32_t i, char *text)
{
	(void)text_format(text, IP_ADDR_TEXT_BYTES, "10.%u.%u.%u", 64 + i / 62500, i / 250 % 250, i % 250 + 1);
	return text;
}

// Known before they come, so that what they hold is up to date.
static void register_hosts(void)
{
	static char command[HOSTS_PER_COMMAND * 48];
	char address[IP_ADDR_TEXT_BYTES];
	for (uint32_t i = 0; i < world.n;) {
		size_t used = 0;
		for (uint32_t k = 0; k < HOSTS_PER_COMMAND && i < world.n; k++, i++) {
			(void)text_format(command + used, sizeof command - used, "%shost h%u %s", k == 0 ? "" : " ; ", i,
			                  host_address(i, address));
			used += strlen(command + used);
		}
		world.version = cluster_must(&world.cluster, command);
	}
	struct store state;
	CHECK(client_get_state(world.cluster.client, &state, &(struct error){ 0 }) == 0);
	world.cluster_id = state.cluster.cluster_id;
	store_fini(&state);
}

static void connect_agent(uint32_t i)
{
	const char *managers[CLUSTER_MAX];
	char text[IDENTITY_TEXT_BYTES];
	for (uint32_t k = 0; k < world.cluster.n; k++)
		managers[k] = world.cluster.managers[k].api;
	(void)text_format(text, sizeof text, "agent/h%u", i);
	struct credentials *credentials = test_credentials(text);
	struct manager_link_config config = {
		.managers = managers,
		.n_managers = world.cluster.n,
		.credentials = credentials,
		.subscribes = true,
		.subscribe = { .role = ROLE_AGENT,
		               .program_version = "bench",
		               .cluster_id = world.cluster_id,
		               .have_version = world.version },
		.handler = { .on_update = on_update, .on_status_request = on_status_request, .on_state = on_state },
		.user = &world.agents[i],
	};
	(void)text_format(config.subscribe.node.name, sizeof config.subscribe.node.name, "h%u", i);
	config.subscribe.node.addr = addr_of(host_address(i, text));
	CHECK(manager_link_create(&world.loop, &config, &world.agents[i].link, &(struct error){ 0 }) == 0);
	credentials_unref(credentials);
}

// ---- hosts that ask for ports ----

static void configure_snat(void)
{
	char vip[1024] = "vip 203.0.113.10 shop snat prealloc=0 max=64";
	char command[128];
	(void)cluster_must(&world.cluster, "settings 0 rate=1000");
	for (uint32_t i = 0; i < N_ASKING; i++) {
		struct asking *a = &world.asking[i];
		(void)text_format(a->name, sizeof a->name, "asks%u", i);
		(void)text_format(a->dip, sizeof a->dip, "10.1.%u.11", i);
		(void)text_format(command, sizeof command, "host %s 10.0.1.%u ; dip %s %s vm%u if1 02:00:00:00:00:%02x",
		                  a->name, i + 1, a->dip, a->name, i, i);
		(void)cluster_must(&world.cluster, command);
		size_t used = strlen(vip);
		(void)text_format(vip + used, sizeof vip - used, " %s", a->dip);
	}
	(void)cluster_must(&world.cluster, vip);
}

static void begin_asking(uv_loop_t *loop, struct asking *a, uint32_t i)
{
	struct timespec now;
	char addr[24];
	clock_gettime(CLOCK_REALTIME, &now);
	a->seq = (uint64_t)now.tv_sec * 1000000;
	(void)text_format(addr, sizeof addr, "10.0.1.%u", i + 1);
	test_node_begin(&a->node, loop, &world.cluster, ROLE_AGENT, a->name, addr);
}

static void take_reply(struct asking *a, uint64_t now)
{
	const struct shared *sh = world.shared;
	if (a->node.n_replies == a->n_replies)
		return;
	a->n_replies = a->node.n_replies;
	if (a->asked_ns == 0 || test_node_last_reply(&a->node)->seq != a->seq)
		return;
	samples_add(sh->begun_ns == 0 ? &world.before : &world.during, (now - a->asked_ns) / 1000);
	if (sh->begun_ns != 0 && a->node.n_ups > 1 && a->first_ns == 0)
		a->first_ns = now;
	a->asked_ns = 0;
	for (uint32_t i = 0; i < a->node.leases.n; i++)
		(void)test_node_return(&a->node, &a->node.leases.items[i]);
}

static void on_tick(uv_timer_t *tick)
{
	uint64_t now = uv_hrtime();
	for (uint32_t i = 0; i < N_ASKING; i++) {
		struct asking *a = &world.asking[i];
		take_reply(a, now);
		if (a->asked_ns == 0) {
			a->asked_ns = now;
			a->sent_ns = 0;
			a->seq++;
		}
		if (manager_link_is_up(a->node.link) && (a->sent_ns == 0 || now - a->sent_ns >= REPEAT_MS * 1000000ULL) &&
		    test_node_ask(&a->node, a->dip, a->seq, 8))
			a->sent_ns = now;
	}
}

// ---- who changes the configuration, in a process of its own as anantactl is ----

static void change_vip(struct client *client, uint32_t drain_s, struct samples *s)
{
	char text[128];
	struct error err = { 0 };
	uint64_t version;
	uint64_t begin_ns = uv_hrtime();
	(void)text_format(text, sizeof text, "vip 203.0.200.1 t drain_s=%u web tcp 80 10.9.9.9:80", drain_s);
	struct change_list changes = changes_of(text);
	while (client_command(client, &changes, &version, &err) != 0) { // the connection broke: it may be repeated
		if (since_ms(begin_ns) > SILENT_COMMANDS_MS) {
			fprintf(stderr, "manager-bench: %s\n", err.text);
			_exit(1);
		}
		memset(&err, 0, sizeof err);
	}
	change_list_fini(&changes);
	samples_add(s, (uv_hrtime() - begin_ns) / 1000);
}

static void print_samples(const char *name, struct samples *s)
{
	printf("  %-30s %5u   p50 %7.0f ms   p99 %7.0f ms   max %7.0f ms\n", name, s->n, samples_quantile_ms(s, 50),
	       samples_quantile_ms(s, 99), samples_quantile_ms(s, 100));
}

static void operate(void)
{
	struct samples before = { 0 };
	struct samples during = { 0 };
	uint64_t first_ns = 0;
	struct client *client;
	struct client_config config = { .n_managers = world.cluster.n,
		                            .credentials = world.cluster.operator_credentials,
		                            .timeout_ms = CLUSTER_WAIT_MS };
	for (uint32_t i = 0; i < world.cluster.n; i++)
		config.managers[i] = world.cluster.managers[i].api;
	CHECK(client_create(&config, &client, &(struct error){ 0 }) == 0);
	for (uint32_t i = 1; !world.shared->is_over; i++) {
		bool is_during = world.shared->begun_ns != 0;
		change_vip(client, i, is_during ? &during : &before);
		if (world.shared->begun_ns != 0 && first_ns == 0)
			first_ns = uv_hrtime();
		usleep(CHANGE_MS * 1000);
	}
	printf("  the first change is committed after %.0f ms\n", (double)(first_ns - world.shared->begun_ns) / 1e6);
	print_samples("changes before", &before);
	print_samples("changes since", &during);
}

// ---- the storm ----

static void on_end(uv_timer_t *timer)
{
	uv_stop(timer->loop);
}

static void run_for(uint64_t ms)
{
	uv_timer_t timer;
	uv_timer_init(&world.loop, &timer);
	uv_timer_start(&timer, on_end, ms, 0);
	uv_run(&world.loop, UV_RUN_DEFAULT);
	uv_close((uv_handle_t *)&timer, NULL);
	uv_run(&world.loop, UV_RUN_NOWAIT);
}

static int compare(const void *a, const void *b)
{
	uint64_t x = *(const uint64_t *)a;
	uint64_t y = *(const uint64_t *)b;
	return x < y ? -1 : x > y;
}

static double at_s(const uint64_t *times_ns, uint32_t i)
{
	return (double)times_ns[i] / 1e9;
}

static void print_returns(void)
{
	uint32_t n_lost = 0;
	uint32_t n = 0;
	uint64_t *times = memory_array(world.n, sizeof *times);
	CHECK(times != NULL);
	for (uint32_t i = 0; i < world.n; i++) {
		if (world.agents[i].up_ns != 0)
			times[n++] = world.agents[i].up_ns - world.shared->begun_ns;
		n_lost += world.agents[i].n_downs > 1;
	}
	qsort(times, n, sizeof *times, compare);
	if (n > 0)
		printf("  agents are back after: the first %.1f s, half %.1f s, 99 %% %.1f s, all %.1f s%s\n", at_s(times, 0),
		       at_s(times, n / 2), at_s(times, (n - 1) * 99 / 100), at_s(times, n - 1),
		       n < world.n ? " (NOT ALL)" : "");
	printf("  %u of %u are back; %u lost their leader again%s%s\n", n, world.n, n_lost, n_lost > 0 ? ": " : "",
	       world.lost.text);
	memory_free(times);
}

static void print_answers(void)
{
	uint64_t last_ns = 0;
	uint32_t n = 0;
	for (uint32_t i = 0; i < N_ASKING; i++) {
		n += world.asking[i].first_ns != 0;
		if (world.asking[i].first_ns > last_ns)
			last_ns = world.asking[i].first_ns;
	}
	printf("  %u of %u hosts that ask for ports have an answer, the last one's first after %.0f ms\n", n, N_ASKING,
	       last_ns > world.shared->begun_ns ? (double)(last_ns - world.shared->begun_ns) / 1e6 : 0.0);
	print_samples("SNAT answers before", &world.before);
	print_samples("SNAT answers since", &world.during);
}

// In a process of its own: the loop that plays all other agents is busy for seconds with their handshakes.
static void ask_for_ports(void)
{
	uv_loop_t loop;
	uv_timer_t tick;
	uv_loop_init(&loop);
	for (uint32_t i = 0; i < N_ASKING; i++)
		begin_asking(&loop, &world.asking[i], i);
	uv_timer_init(&loop, &tick);
	uv_timer_start(&tick, on_tick, ASK_MS, ASK_MS);
	while (!world.shared->is_over)
		uv_run(&loop, UV_RUN_ONCE);
	print_answers();
}

static pid_t run_beside(void (*play)(void))
{
	const pid_t pid = fork();
	CHECK(pid >= 0);
	if (pid != 0)
		return pid;
	prctl(PR_SET_PDEATHSIG, SIGKILL);
	play();
	fflush(stdout);
	_exit(0);
}

// What the managers that run say of themselves: terms tell how many elections were held.
static void print_managers(uint64_t term_before)
{
	static const char *const names[] = { "connections_", "handshakes", "leadership_doubts", "refused_slow",
		                                 "refused_full", "hosts_gone", "queue_refused" };
	struct cluster_reply reply;
	for (uint32_t i = 0; i < world.cluster.n; i++) {
		if (world.cluster.managers[i].pid == 0 || !cluster_ask(&world.cluster, i, &reply))
			continue;
		printf("  manager %u%s: %llu elections;", i + 1, reply.is_leader ? " (leader)" : "",
		       (unsigned long long)(reply.term - term_before));
		for (uint32_t k = 0; k < reply.n_counters; k++)
			for (uint32_t m = 0; m < sizeof names / sizeof *names; m++)
				if (strncmp(reply.counters[k].name, names[m], strlen(names[m])) == 0 && reply.counters[k].value != 0)
					printf(" %s=%llu", reply.counters[k].name, (unsigned long long)reply.counters[k].value);
		printf("\n");
	}
}

// Of a process, in seconds.
static double cpu_seconds(pid_t pid)
{
	char path[64];
	unsigned long user = 0;
	unsigned long system_time = 0;
	(void)text_format(path, sizeof path, "/proc/%d/stat", (int)pid);
	FILE *file = fopen(path, "r");
	CHECK(file != NULL);
	int n = fscanf(file, "%*d %*s %*c %*d %*d %*d %*d %*d %*u %*u %*u %*u %*u %lu %lu", &user, &system_time);
	fclose(file);
	CHECK(n == 2);
	return (double)(user + system_time) / (double)sysconf(_SC_CLK_TCK);
}

// Of the managers that run (0 to CLUSTER_MAX - 1) and of this process.
static void read_cpu(double *ret_seconds)
{
	for (uint32_t i = 0; i < world.cluster.n; i++)
		ret_seconds[i] = world.cluster.managers[i].pid != 0 ? cpu_seconds(world.cluster.managers[i].pid) : 0;
	ret_seconds[CLUSTER_MAX] = cpu_seconds(getpid());
}

static void print_cpu(const double *before)
{
	double now[CLUSTER_MAX + 1] = { 0 };
	read_cpu(now);
	printf("  CPU time until all were back: agents %.2f s", now[CLUSTER_MAX] - before[CLUSTER_MAX]);
	for (uint32_t i = 0; i < world.cluster.n; i++)
		if (world.cluster.managers[i].pid != 0)
			printf(", manager %u %.2f s", i + 1, now[i] - before[i]);
	printf("\n");
}

static void strike(bool is_all, uint32_t leader)
{
	for (uint32_t i = 0; i < world.cluster.n; i++)
		if (is_all || i == leader)
			cluster_kill(&world.cluster, i, SIGKILL);
	for (uint32_t i = 0; is_all && i < world.cluster.n; i++)
		cluster_start(&world.cluster, i);
}

static void begin(const struct bench_options *options, uint32_t n)
{
	world.n = n;
	world.agents = memory_array(world.n, sizeof *world.agents);
	world.shared = mmap(NULL, sizeof *world.shared, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	CHECK(world.agents != NULL && world.shared != MAP_FAILED);
	uv_loop_init(&world.loop);
	cluster_begin_in(&world.cluster, 3, options->dir);
	configure_snat();
	register_hosts();
	test_node_begin(&world.muxes[0], &world.loop, &world.cluster, ROLE_MUX, "mux1", "10.0.0.31");
	test_node_begin(&world.muxes[1], &world.loop, &world.cluster, ROLE_MUX, "mux2", "10.0.0.32");
	for (uint32_t i = 0; i < world.n; i++) {
		connect_agent(i);
		while (world.n_up + 64 < i)
			uv_run(&world.loop, UV_RUN_ONCE);
	}
	while (world.n_up < world.n)
		uv_run(&world.loop, UV_RUN_ONCE);
}

static void end(void)
{
	for (uint32_t i = 0; i < world.n; i++)
		manager_link_destroy(world.agents[i].link);
	test_node_end(&world.muxes[0]);
	test_node_end(&world.muxes[1]);
	uv_run(&world.loop, UV_RUN_DEFAULT);
	cluster_end(&world.cluster);
	memory_free(world.agents);
}

void failover_run(const struct bench_options *options)
{
	struct cluster_reply reply;
	begin(options, options->n_failover);
	uint32_t leader = cluster_leader(&world.cluster);
	CHECK(cluster_ask(&world.cluster, leader, &reply));
	const pid_t others[] = { run_beside(operate), run_beside(ask_for_ports) };
	run_for(BEFORE_MS);
	printf("%u agents are there; %s\n", world.n,
	       options->is_restart ? "all managers die, and are started" : "the leader dies");
	double cpu[CLUSTER_MAX + 1] = { 0 };
	read_cpu(cpu);
	world.shared->begun_ns = uv_hrtime();
	strike(options->is_restart, leader);
	if (options->is_restart)
		read_cpu(cpu);
	while (world.n_back < world.n && since_ms(world.shared->begun_ns) < GIVE_UP_MS)
		uv_run(&world.loop, UV_RUN_ONCE);
	print_cpu(cpu);
	run_for(AFTER_MS);
	print_returns();
	print_managers(reply.term);
	world.shared->is_over = true;
	for (size_t i = 0; i < sizeof others / sizeof *others; i++)
		while (waitpid(others[i], NULL, WNOHANG) == 0)
			run_for(100);
	end();
}

void idle_run(const struct bench_options *options)
{
	begin(options, options->n_idle);
	pid_t leader = world.cluster.managers[cluster_leader(&world.cluster)].pid;
	run_for(BEFORE_MS);
	double before = cpu_seconds(leader);
	uint64_t begin_ns = uv_hrtime();
	run_for(options->seconds * 1000ULL);
	double passed = since_ms(begin_ns) / 1000;
	double used = cpu_seconds(leader) - before;
	printf("%u idle agents: the leader takes %.1f %% of a core; %u have lost it\n", world.n, used / passed * 100,
	       world.n - world.n_up);
	end();
}
