// manager-memory [ROUNDS]: checks that a real manager's memory reaches a plateau while objects come and go.
//
// The rounds are those of tenant-memory, but too close together for anything to expire. So the manager keeps the
// versions of deleted VIPs, its ring of recent changes and Raft's log, each up to its limit. The program prints the
// manager's anonymous memory, and fails if that passes PLATEAU_MB.
//
// It runs on the virtual clock, because the manager would drop a client that a busy machine has stalled.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/check.h"
#include "common/io/os/clock.h"
#include "tests/bench/tenant/cases.h"
#include "tests/unit/manager/cluster.h"

enum { ROUNDS = 1000, ROUND_SIZE = 600, ROUND_MS = 100, PRINTED_ROUNDS = 100, PLATEAU_MB = 320 };

static struct cluster cluster;
static uint64_t version;

void bench_operate(struct message *request)
{
	struct error err = { 0 };
	if (client_command(cluster.client, &request->changes, &version, &err) != 0) {
		fprintf(stderr, "manager-memory: %s\n", err.text);
		exit(1);
	}
	change_list_fini(&request->changes);
}

void bench_prepare(struct message *request)
{
	bench_operate(request);
}

void bench_measure(const char *step, struct message *request)
{
	bench_operate(request);
}

uint64_t bench_version(void)
{
	return version;
}

static unsigned long anonymous_mb(void)
{
	static const char label[] = "RssAnon:";
	char text[4096];
	CHECK(text_format(text, sizeof text, "/proc/%d/status", (int)cluster.managers[0].pid));
	FILE *file = fopen(text, "r");
	CHECK(file != NULL);
	text[fread(text, 1, sizeof text - 1, file)] = '\0';
	fclose(file);
	const char *at = strstr(text, label);
	CHECK(at != NULL);
	return strtoul(at + strlen(label), NULL, 10) / 1024;
}

static void begin(void)
{
	char text[64];
	cluster_begin(&cluster, 1);
	(void)cluster_leader(&cluster);
	(void)cluster_must(&cluster, "settings 60 host_gone_ms=0");
	for (uint32_t i = 0; i < N_HOSTS; i++) {
		CHECK(text_format(text, sizeof text, "host host%u 2001:db8:1::%x", i, i + 1));
		(void)cluster_must(&cluster, text);
	}
}

int main(int argc, char **argv)
{
	uint64_t n_rounds = ROUNDS;
	unsigned long highest_mb = 0;
	if (argc > 2 || (argc == 2 && !text_parse_u64(argv[1], 1, UINT16_MAX, &n_rounds))) {
		fprintf(stderr, "usage: manager-memory [ROUNDS]\n");
		return 2;
	}
	setvbuf(stdout, NULL, _IOLBF, 0);
	begin();
	for (uint32_t round = 1; round <= n_rounds; round++) {
		bench_round(ROUND_SIZE, round);
		clock_sleep(ROUND_MS); // lets the manager's timers run
		const unsigned long mb = anonymous_mb();
		highest_mb = mb > highest_mb ? mb : highest_mb;
		if (round == 1 || round % PRINTED_ROUNDS == 0)
			printf("round %5u: %4lu MB, at most %4lu\n", round, mb, highest_mb);
	}
	cluster_end(&cluster);
	if (highest_mb <= PLATEAU_MB)
		return 0;
	printf("%lu MB is more than the plateau of %d\n", highest_mb, PLATEAU_MB);
	return 1;
}
