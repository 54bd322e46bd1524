// mux-bench: cycles per packet of the mux's packet path.
//
// What is measured is burst_process (mux/dpdk/burst.h), the very code between receiving and sending in a mux: from packet
// buffers to packet buffers ready to send. Each burst is a sample. Buffers are filled outside the measured time.
// Beside some paths (has_inbound_beside) the inbound path of the same mux is measured in the same run.
#include <rte_eal.h>
#include <rte_launch.h>
#include <rte_lcore.h>
#include <stdio.h>
#include <stdlib.h>
#include <valgrind/callgrind.h>

#include "common/base/memory.h"
#include "common/dpdk/eal.h"
#include "mux/io/heap.h"
#include "tests/bench/common/machine.h"
#include "tests/bench/mux/report.h"
#include "tests/bench/mux/site/verdicts.h"

#define POOL_MB 64

// Functions of their own, so that callgrind can tell them apart.
#ifdef __clang__
#define APART __attribute__((noinline))
#else
#define APART __attribute__((noipa))
#endif

APART void bench_measured(struct bench_worker *w, const struct mux_tables *tables, struct burst_out *out);

// As mux/dpdk/loop.c does. Not in the way of the paths without a gate.
APART static uint32_t ask_gate(struct bench_worker *w, const struct mux_tables *tables)
{
	struct rte_mbuf *refused[BURST_MAX];
	return burst_let_in(w->gate, &w->mux, tables, w->pipeline_mbufs, w->options->burst, w->let_in, refused);
}

void bench_measured(struct bench_worker *w, const struct mux_tables *tables, struct burst_out *out)
{
	struct rte_mbuf **mbufs = w->pipeline_mbufs;
	uint32_t n = w->options->burst;
	struct gate *gate = w->asks_gate ? w->gate : NULL;
	if (gate != NULL && overload_sheds_much(&gate->overload)) {
		gate = NULL;
		n = ask_gate(w, tables);
		mbufs = w->let_in;
	}
	(void)burst_process_gated(gate, &w->mux, tables, mbufs, (uint16_t)n, out);
}

// ---- measuring ----

#define INBOUND_BLOCK 64 // bursts of the path and those beside it take turns, this many of each

static bool has_inbound_beside(const struct bench_options *o)
{
	return o->path == PATH_SNAT_REPLY || o->path == PATH_HISTORY || o->path == PATH_GUARDED ||
	       o->path == PATH_OVERLOADED;
}

static double measure_pipeline(struct bench_worker *w, bool is_beside)
{
	const struct bench_tables *t = w->tables;
	const struct mux_tables *tables = is_beside && t->without_history != NULL ? t->without_history : t->present;
	struct burst_out out;
	w->asks_gate = w->gate != NULL && !is_beside;
	bench_worker_fill(w, w->pipeline_mbufs, is_beside ? &w->beside : &w->traffic);
	// Echo replies are limited by time; here time goes on so that none is refused.
	w->mux.now.us += 1000000;
	uint64_t begin = cycles_now();
	bench_measured(w, tables, &out);
	return (double)(cycles_now() - begin) / w->options->burst;
}

static int measure(void *arg)
{
	struct bench_worker *w = (struct bench_worker *)arg + rte_lcore_index(-1);
	const struct bench_options *o = w->options;
	const uint32_t n_warm_up = o->n_bursts / 10;
	const bool is_compared = has_inbound_beside(o);
	for (uint32_t i = 0; i < (is_compared ? 2 : 1) * (n_warm_up + o->n_bursts); i++) {
		const bool is_inbound = is_compared && i / INBOUND_BLOCK % 2 == 0;
		const double cycles = measure_pipeline(w, is_inbound);
		if (i < n_warm_up)
			continue;
		samples_add(is_inbound ? &w->inbound : &w->pipeline, cycles);
	}
	return 0;
}

static void count_instructions(struct bench_worker *w)
{
	struct burst_out out;
	w->asks_gate = w->gate != NULL;
	CALLGRIND_START_INSTRUMENTATION;
	for (uint32_t i = 0; i < w->options->n_bursts; i++) {
		bench_worker_fill(w, w->pipeline_mbufs, &w->traffic);
		w->mux.now.us += 1000000;
		bench_measured(w, w->tables->present, &out);
	}
	report_check(w, 1);
	printf("%llu packets\n", (unsigned long long)w->options->n_bursts * w->options->burst);
}

// ---- the program ----

static bool hugepages_are_free(void)
{
	char line[128];
	unsigned long n_free = 0;
	FILE *file = fopen("/proc/meminfo", "re");
	while (file != NULL && fgets(line, sizeof line, file) != NULL)
		if (sscanf(line, "HugePages_Free: %lu", &n_free) == 1)
			break;
	if (file != NULL)
		fclose(file);
	return n_free >= POOL_MB;
}

// Returns whether packet buffers are hugepages.
static bool start_eal(const struct bench_options *o)
{
	char megabytes[16];
	char lcores[16];
	const bool has_hugepages = !o->counts_instructions && hugepages_are_free();
	snprintf(megabytes, sizeof megabytes, "%d", POOL_MB);
	snprintf(lcores, sizeof lcores, "0-%u", o->n_workers - 1);
	char *huge[] = { "mux-bench", "--in-memory", "--no-pci", "-m", megabytes, "--log-level=4", "-l", lcores };
	char *small[] = { "mux-bench", "--no-huge",     "--no-shconf", "--no-pci", "-m",
		              megabytes,   "--log-level=4", "-l",          lcores,     "--file-prefix=mux-bench" };
	int n = has_hugepages ? rte_eal_init(sizeof huge / sizeof *huge, huge)
	                      : rte_eal_init(sizeof small / sizeof *small, small);
	if (n < 0)
		bench_die("DPDK does not start (are there as many CPUs as --workers?)");
	return has_hugepages;
}

int main(int argc, char **argv)
{
	const struct bench_options options = bench_options_read(argc, argv);
	struct bench_tables tables;
	struct bench_worker *workers = bench_must(memory_array(options.n_workers, sizeof *workers));
	heap_configure();
	const bool has_hugepages = start_eal(&options);
	struct rte_mempool *pool = dpdk_pool_create(options.n_workers * 2 * MUX_BURST_MAX * 8 - 1);
	if (pool == NULL)
		bench_die("no packet buffers");
	heap_use_hugepages(); // as ananta-mux does
	bench_tables_init(&tables, &options);
	for (uint32_t i = 0; i < options.n_workers; i++)
		bench_worker_init(&workers[i], i, &options, &tables, pool);
	for (uint32_t i = 0; options.path == PATH_SITE && i < options.n_workers; i++) {
		site_pin_old_flows(&workers[i]);
		site_check_verdicts(&workers[i], bench_measured);
	}
	if (options.counts_instructions) {
		count_instructions(workers);
		return 0;
	}
	rte_eal_mp_remote_launch(measure, workers, CALL_MAIN);
	rte_eal_mp_wait_lcore();
	for (uint32_t i = 0; i < options.n_workers; i++)
		report_check(&workers[i], has_inbound_beside(&options) ? 2 : 1);
	report_print(workers, has_hugepages);
	return 0;
}
