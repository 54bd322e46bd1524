// shards-bench: two workers of the agent against one, and a worker beside a flooded one. The cases run in turns.
#include <getopt.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/bench/common/machine.h"
#include "tests/bench/common/samples.h"
#include "tests/bench/shards/host.h"

static const char usage[] =
	"usage: shards-bench [--rounds 7] [--ms 200] [--flows 1048576] [--json]\n"
	"Measures small packets of known flows to and from 8 VMs, on the first two CPUs that it may use.\n";

static const struct host_case cases[] = {
	{ "one", "one", 1, { TO_ALL }, "one worker" },
	{ "two", "one", 2, { TO_EVEN, TO_ODD }, "the uplink steers by DIP" },
	{ "two-rss", "one", 2, { TO_ALL, TO_ALL }, "the uplink spreads by flow" },
	{ "two-one-queue", "one", 2, { TO_ALL, NO_QUEUE }, "the uplink has one queue" },
	{ "quiet-alone", "quiet-alone", 2, { NOTHING, TO_ODD }, "the second worker alone" },
	{ "quiet-beside-flood", "quiet-alone", 2, { FLOOD, TO_ODD }, "a SYN flood fills the first worker" },
	{ "quiet-same-shard", "quiet-alone", 1, { FLOOD_AND_ODD }, "one worker; every other frame is of the flood" },
};

enum { N_CASES = sizeof cases / sizeof *cases, ROUNDS_MAX = 1000 };

static struct host_result results[N_CASES][ROUNDS_MAX];
static uint32_t n_rounds = 7;

// The median over the rounds of a case's rate, or of its ratio to the case with this name in the same round.
static double median(uint32_t of, const char *baseline)
{
	struct samples s = samples_create(n_rounds);
	uint32_t base = 0;
	while (baseline != NULL && strcmp(cases[base].name, baseline) != 0)
		base++;
	for (uint32_t i = 0; i < n_rounds; i++)
		samples_add(&s, results[of][i].mpps / (baseline != NULL ? results[base][i].mpps : 1));
	samples_sort(&s);
	const double value = samples_quantile(&s, 0.5);
	samples_destroy(&s);
	return value;
}

static uint64_t count_drops(uint32_t of)
{
	uint64_t n = 0;
	for (uint32_t i = 0; i < n_rounds; i++)
		n += results[of][i].n_dropped;
	return n;
}

static void print_json(uint32_t n_flows)
{
	struct machine machine;
	machine_read(&machine);
	printf("{ ");
	machine_print_json(&machine);
	printf(", \"flows\": %u, \"cases\": {", n_flows);
	for (uint32_t c = 0; c < N_CASES; c++) {
		printf("%s\n  \"%s\": { \"baseline\": \"%s\", \"ratio\": %.3f, \"handed_over\": %.3f, \"dropped\": %" PRIu64
		       ", \"mpps\": [",
		       c > 0 ? "," : "", cases[c].name, cases[c].baseline, median(c, cases[c].baseline),
		       results[c][0].handed_over, count_drops(c));
		for (uint32_t i = 0; i < n_rounds; i++)
			printf("%s%.3f", i > 0 ? ", " : "", results[c][i].mpps);
		printf("] }");
	}
	puts("\n} }");
}

static void print_table(void)
{
	puts("CASE                  MPPS  RATIO  HANDED-OVER  DROPPED");
	for (uint32_t c = 0; c < N_CASES; c++)
		printf("%-18s  %6.2f  %5.2f  %9.0f %%  %7" PRIu64 "  %s\n", cases[c].name, median(c, NULL),
		       median(c, cases[c].baseline), 100 * results[c][0].handed_over, count_drops(c), cases[c].what);
}

static uint32_t read_number(const char *option, uint32_t least, uint32_t most)
{
	char *end;
	const unsigned long value = strtoul(optarg, &end, 10);
	if (*end == '\0' && value >= least && value <= most)
		return (uint32_t)value;
	fprintf(stderr, "shards-bench: %s must be a number from %u to %u\n", option, least, most);
	exit(2);
}

int main(int argc, char **argv)
{
	static const struct option options[] = {
		{ "rounds", required_argument, NULL, 'r' }, { "ms", required_argument, NULL, 'm' },
		{ "flows", required_argument, NULL, 'f' },  { "json", no_argument, NULL, 'j' },
		{ "help", no_argument, NULL, 'h' },         { 0 }
	};
	uint32_t n_flows = 1u << 20;
	uint32_t duration_ms = 200;
	bool is_json = false;
	for (int option; (option = getopt_long(argc, argv, "-h", options, NULL)) != -1;) {
		switch (option) {
		case 'r': n_rounds = read_number("--rounds", 1, ROUNDS_MAX); break;
		case 'm': duration_ms = read_number("--ms", 10, 10000); break;
		case 'f': n_flows = read_number("--flows", 4096, 1u << 24); break;
		case 'j': is_json = true; break;
		case 'h': fputs(usage, stdout); return 0;
		default: fputs(usage, stderr); return 2;
		}
	}
	optind = 0; // DPDK parses options, too
	if (!host_start(n_flows))
		return EXIT_FAILURE;
	(void)host_run(&cases[1], 1100); // the flows get their meters within a second
	for (uint32_t i = 0; i < n_rounds; i++) {
		fprintf(stderr, "round %u of %u\n", i + 1, n_rounds);
		for (uint32_t c = 0; c < N_CASES; c++)
			results[c][i] = host_run(&cases[c], duration_ms);
	}
	if (is_json)
		print_json(n_flows);
	else
		print_table();
	return 0;
}
