#include "tests/bench/manager/live_cloud.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/check.h"
#include "common/io/os/clock.h"
#include "tests/bench/manager/players.h"
#include "tests/bench/manager/samples.h"

enum {
	FILL_CHANGES = 200, // of one command
	N_CHANGES = 200, // of each kind
	N_RUNS = 9, // of each anantactl command
	IDLE_MS = 5000,
	SETTLE_MS = 200, // for the updates of the last change
	CHURN_MS = 25, // between commands: 20 starts and 20 stops a second
	CHURN_STRIDE = 7919, // from one VM to the next: a prime, so that all get their turn
	N_STOPPED = 20,
	GIVE_UP_MS = 600000,
};

static struct {
	struct cluster cluster;
	struct cloud cloud;
	struct players *mux;
	struct players *agents;
	uint32_t leader;
	uint64_t first_term;
	double idle_share; // of a core, of the leader's main thread
	uint32_t n_churned;
} world;

static double now_ms(void)
{
	return (double)uv_hrtime() / 1e6;
}

// The number behind the first `label` in a file of /proc.
static double proc_number(pid_t pid, const char *name, const char *label)
{
	char text[4096];
	(void)text_format(text, sizeof text, "/proc/%d/%s", (int)pid, name);
	FILE *file = fopen(text, "r");
	CHECK(file != NULL);
	text[fread(text, 1, sizeof text - 1, file)] = '\0';
	fclose(file);
	const char *at = strstr(text, label);
	CHECK(at != NULL);
	return strtod(at + strlen(label), NULL);
}

// A clock of the CPU time that the leader's main thread uses beyond its idle share.
static double leader_ms(void)
{
	return proc_number(world.cluster.managers[world.leader].pid, "schedstat", "") / 1e6 - world.idle_share * now_ms();
}

// Repeats a command whose connection broke, and finishes the list. False: a limit refused it, which is printed.
static bool submit(struct change_list *changes)
{
	const double began = now_ms();
	struct error err;
	uint64_t version;
	int code;
	do {
		err = (struct error){ 0 };
		code = client_command(world.cluster.client, changes, &version, &err);
	} while ((code == ERR_TIMEOUT || code == ERR_UNAVAILABLE) && now_ms() - began < GIVE_UP_MS);
	change_list_fini(changes);
	if (code != 0)
		printf("  refused: %s\n", err.text);
	CHECK(code == 0 || code == ERR_LIMIT);
	return code == 0;
}

// No host is marked as gone yet, since the played ones take minutes to connect, and the others never do.
static void fill(void)
{
	const double began = now_ms();
	struct change_list changes = { 0 };
	for (uint32_t cursor = 0, n = 0; cloud_next(&world.cloud, &cursor, FILL_CHANGES, &changes);) {
		for (uint32_t i = 0; i < changes.n; i++)
			if (changes.items[i].key.kind == OBJECT_SETTINGS)
				changes.items[i].settings.host_gone_ms = 0;
		n += changes.n;
		CHECK(submit(&changes));
		if (isatty(STDERR_FILENO))
			fprintf(stderr, "%u objects\r", n);
	}
	printf("configured in %.1f s\n", (now_ms() - began) / 1000);
}

static void watch_hosts(void)
{
	struct change_list changes = { 0 };
	struct change settings = cloud_put_settings(&world.cloud);
	CHECK(change_list_append(&changes, &settings) == 0 && submit(&changes));
}

static struct players *connect_all(enum node_role role, uint32_t n)
{
	struct players *p = players_begin(&world.cluster, &world.cloud, role, n);
	while (p->n_issued < n)
		clock_sleep(CLUSTER_POLL_MS);
	const double began = now_ms();
	while (p->n_up < n) {
		CHECK(now_ms() - began < GIVE_UP_MS);
		clock_sleep(CLUSTER_POLL_MS);
	}
	printf("%u %s subscribed in %.1f s\n", n, role == ROLE_MUX ? "mux" : "agents", (now_ms() - began) / 1000);
	return p;
}

static void measure_idle(void)
{
	clock_sleep(IDLE_MS);
	world.leader = cluster_leader(&world.cluster);
	const uint32_t n_downs = world.agents->n_downs;
	const double before = leader_ms();
	const double began = now_ms();
	clock_sleep(IDLE_MS);
	world.idle_share = (leader_ms() - before) / (now_ms() - began);
	printf("idle: the leader's main thread uses %.1f %% of a core, which the figures below leave out\n",
	       world.idle_share * 100);
	printf("  %u agents are connected; %u lost connections\n", world.agents->n_up, world.agents->n_downs - n_downs);
}

// ---- single changes ----

static void add_attach(uint32_t i, struct change_list *list)
{
	const struct cloud *c = &world.cloud;
	const uint32_t step = c->vms_per_tenant + 1; // to the next tenant, so that none grows much
	cloud_add_event(c, cloud_vm(c, cloud_n_vms(c) + i * step), CLOUD_ATTACH, list);
}

static void add_vip_change(uint32_t i, struct change_list *list)
{
	struct change vip = cloud_put_vip(&world.cloud, i % cloud_n_vips(&world.cloud), false, (uint16_t)(2 + i));
	CHECK(change_list_append(list, &vip) == 0);
}

static void add_host(uint32_t i, struct change_list *list)
{
	struct change host = cloud_put_host(&world.cloud, world.cloud.n_hosts + i);
	CHECK(change_list_append(list, &host) == 0);
}

static void measure_change(const char *name, void (*add)(uint32_t i, struct change_list *list))
{
	const uint32_t n_updates = world.agents->n_updates;
	const double before = leader_ms();
	for (uint32_t i = 0; i < N_CHANGES; i++) {
		struct change_list changes = { 0 };
		add(i, &changes);
		if (!submit(&changes))
			return;
	}
	clock_sleep(SETTLE_MS);
	printf("  %-34s leader %7.2f ms, %.1f updates to agents\n", name, (leader_ms() - before) / N_CHANGES,
	       (double)(world.agents->n_updates - n_updates) / N_CHANGES);
}

// ---- anantactl ----

static int run_shell(const char *command, struct rusage *ret_usage)
{
	int status;
	const pid_t pid = fork();
	CHECK(pid >= 0);
	if (pid == 0) {
		setenv("ANANTA_MANAGERS", world.cluster.managers[world.leader].api, 1);
		execl("/bin/sh", "sh", "-c", command, NULL);
		_exit(127);
	}
	CHECK(wait4(pid, &status, 0, ret_usage) == pid && WIFEXITED(status));
	return WEXITSTATUS(status);
}

static void measure_ctl(const char *words, const struct ip_addr *operand)
{
	char text[IP_ADDR_TEXT_BYTES] = "";
	char command[512];
	struct samples cpu = { 0 };
	struct rusage u;
	int status = 0;
	if (operand != NULL)
		ip_addr_format(operand, text);
	CHECK(text_format(command, sizeof command, "exec %s %s %s >/dev/null", ANANTACTL, words, text));
	const double before = leader_ms();
	for (int i = 0; i < N_RUNS; i++) {
		status |= run_shell(command, &u);
		samples_add(&cpu, (uint64_t)((u.ru_utime.tv_sec + u.ru_stime.tv_sec) * 1000000 + u.ru_utime.tv_usec +
		                             u.ru_stime.tv_usec));
	}
	printf("  anantactl %-24s leader %7.2f ms, itself %.1f ms and %ld MB, exit code %d\n", words,
	       (leader_ms() - before) / N_RUNS, samples_quantile_ms(&cpu, 50), u.ru_maxrss / 1024, status);
	samples_fini(&cpu);
}

// ---- churn ----

// Stops a VM that serves a VIP, or starts one that was stopped a second ago.
static void churn_once(struct samples *latency)
{
	const struct cloud *c = &world.cloud;
	const double began = now_ms();
	const bool is_stop = world.n_churned % 2 == 0;
	const uint64_t turn = world.n_churned++ / 2 + (is_stop ? N_STOPPED : 0);
	struct change_list changes = { 0 };
	cloud_add_event(c, cloud_vm(c, (uint32_t)(turn * CHURN_STRIDE % cloud_n_vms(c))),
	                is_stop ? CLOUD_STOP : CLOUD_START, &changes);
	CHECK(submit(&changes));
	samples_add(latency, (uint64_t)((now_ms() - began) * 1000));
}

// For so long, and then until all agents are connected.
static void churn(double ms, bool kills_leader)
{
	const double began = now_ms();
	const uint32_t n_snapshots = world.agents->n_snapshots;
	const uint32_t n_mux_snapshots = world.mux->n_snapshots;
	const uint32_t n_downs = world.agents->n_downs;
	struct samples latency = { 0 };
	if (kills_leader)
		cluster_kill(&world.cluster, cluster_leader(&world.cluster), SIGKILL);
	while (now_ms() - began < (world.agents->n_up < world.agents->n_nodes ? GIVE_UP_MS : ms)) {
		churn_once(&latency);
		const double early_ms = began + (double)latency.n * CHURN_MS - now_ms();
		if (early_ms > 0)
			clock_sleep((uint32_t)early_ms);
	}
	const double seconds = (now_ms() - began) / 1000;
	printf("  %.1f commands a second: p50 %.0f ms, p99 %.0f ms\n", latency.n / seconds,
	       samples_quantile_ms(&latency, 50), samples_quantile_ms(&latency, 99));
	printf("  after %.1f s: %u agents are connected; %u lost connections; %u snapshots to agents, %u to the mux\n",
	       seconds, world.agents->n_up, world.agents->n_downs - n_downs, world.agents->n_snapshots - n_snapshots,
	       world.mux->n_snapshots - n_mux_snapshots);
	samples_fini(&latency);
}

static void print_managers(void)
{
	static struct cluster_reply reply;
	for (uint32_t i = 0; i < world.cluster.n; i++) {
		const pid_t pid = world.cluster.managers[i].pid;
		if (pid == 0 || !cluster_ask(&world.cluster, i, &reply))
			continue;
		printf("  manager %u%s: %llu elections, %.0f MB, peak %.0f MB", i + 1, reply.is_leader ? " (leader)" : "",
		       (unsigned long long)(reply.term - world.first_term), proc_number(pid, "status", "VmRSS:") / 1024,
		       proc_number(pid, "status", "VmHWM:") / 1024);
		for (const struct counter *c = reply.counters; c < reply.counters + reply.n_counters; c++)
			if (c->value != 0 && (strstr(c->name, "longest_turn") != NULL || strstr(c->name, "snapshot") != NULL))
				printf(", %s %llu", c->name, (unsigned long long)c->value);
		printf("\n");
	}
}

static void measure_churn(uint32_t seconds)
{
	printf("20 starts and 20 stops a second\n");
	const double before = leader_ms();
	const double began = now_ms();
	churn(seconds * 1000.0, false);
	printf("  the leader uses %.1f %% of a core\n", (leader_ms() - before) / (now_ms() - began) * 100);
	print_managers();
	printf("the leader is killed, and the churn goes on\n");
	churn(1000, true);
	print_managers();
}

void live_cloud_run(const struct bench_options *options)
{
	struct cloud *c = &world.cloud;
	*c = cloud_default(options->n_cloud);
	c->n_muxes = 1;
	c->has_ip6 = options->has_ip6;
	c->has_prefixes = !options->has_no_prefixes;
	const uint32_t n_live = options->n_live != 0 && options->n_live < c->n_hosts ? options->n_live : c->n_hosts;
	printf("%u hosts, %u DIPs, %u VIPs with SNAT, %u tenants\n", c->n_hosts, cloud_n_vms(c) << c->has_ip6,
	       cloud_n_vips(c) << c->has_ip6, cloud_n_tenants(c));
	cluster_begin_in(&world.cluster, 3, options->dir);
	static struct cluster_reply reply;
	CHECK(cluster_ask(&world.cluster, cluster_leader(&world.cluster), &reply));
	world.first_term = reply.term;
	fill();
	print_managers();
	world.mux = connect_all(ROLE_MUX, 1);
	world.agents = connect_all(ROLE_AGENT, n_live);
	if (n_live == c->n_hosts)
		watch_hosts();
	measure_idle();
	const struct ip_addr vip = cloud_vip(0, false);
	const struct ip_addr dip = cloud_dip(0, false);
	measure_ctl("vip show", &vip);
	measure_ctl("dip show", &dip);
	measure_ctl("status", NULL);
	measure_change("an attach, tenant new to the host", add_attach);
	measure_change("a VIP's change", add_vip_change);
	measure_change("a new host", add_host);
	if (options->command != NULL)
		printf("the command's exit code is %d\n", run_shell(options->command, NULL));
	measure_churn(options->seconds);
	players_end(world.agents);
	players_end(world.mux);
	cluster_end(&world.cluster);
}
