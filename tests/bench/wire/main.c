// wire-bench: packets a second and latencies of the real ananta-mux process, through a memif port, with a manager that changes its
// configuration meanwhile. See docs/internals/benchmarks.md.
#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/text.h"
#include "tests/bench/wire/forwarder.h"

struct options {
	struct world_options world;
	const char *mux; // its program
	uint32_t n_flows;
	uint32_t seconds; // of each run
	uint32_t changes_per_s;
	bool is_json;
};

static void print_help(void)
{
	printf("usage: wire-bench [OPTIONS]\n\n"
	       "The real ananta-mux between a generator and a sink, which are one thread and reach it by a memif port: how "
	       "many packets\n"
	       "of 64 bytes it forwards, and how long they take at 10, 50 and 90 %% of that. The last run floods it.\n"
	       "Needs root, two CPUs, and a "
	       "minute.\n\n"
	       "  --vips N      VIPs of one endpoint each, a power of two up to 128  (16)\n"
	       "  --dips N      DIPs of each endpoint, 1 to 1000                     (100)\n"
	       "  --flows N     5-tuples, a power of two up to 2^24                  (1048576)\n"
	       "  --workers N   of the mux, each with a queue, 1 to %d                (1)\n"
	       "  --seconds S   of each of the eight runs, 1 to 60                   (2)\n"
	       "  --changes N   of the configuration, a second, in every other run   (20)\n"
	       "  --pinned      the workers on CPU 1 and the following, the control thread on CPU 0\n"
	       "  --hugepages   packet buffers in hugepages, of which the mux needs up to 256 MB\n"
	       "  --mux PATH    the mux's program                                    (that of this build)\n"
	       "  --json        print JSON\n",
	       MEMIF_QUEUES_MAX);
}

static uint32_t read_number(const char *name, uint64_t min, uint64_t max)
{
	uint64_t value = 0;
	if (!text_parse_u64(optarg, min, max, &value)) {
		fprintf(stderr, "wire-bench: --%s: must be %llu to %llu, got \"%s\"\n", name, (unsigned long long)min,
		        (unsigned long long)max, optarg);
		exit(2);
	}
	return (uint32_t)value;
}

static uint32_t read_power(const char *name, uint64_t max)
{
	const uint32_t n = read_number(name, 1, max);
	if ((n & (n - 1)) == 0)
		return n;
	fprintf(stderr, "wire-bench: --%s: must be a power of two, got %u\n", name, n);
	exit(2);
}

static struct options read_options(int argc, char **argv)
{
	static const struct option table[] = {
		{ "vips", required_argument, NULL, 'v' },    { "dips", required_argument, NULL, 'd' },
		{ "flows", required_argument, NULL, 'f' },   { "workers", required_argument, NULL, 'w' },
		{ "seconds", required_argument, NULL, 's' }, { "changes", required_argument, NULL, 'c' },
		{ "pinned", no_argument, NULL, 'p' },        { "json", no_argument, NULL, 'j' },
		{ "mux", required_argument, NULL, 'm' },     { "hugepages", no_argument, NULL, 'H' },
		{ "help", no_argument, NULL, 'h' },          { 0 },
	};
	struct options o = {
		.world = { .n_vips = 16, .n_dips = 100, .n_workers = 1 },
		.mux = ANANTA_MUX,
		.n_flows = 1 << 20,
		.seconds = 2,
		.changes_per_s = 20,
	};
	for (int c; (c = getopt_long(argc, argv, "", table, NULL)) != -1;)
		switch (c) {
		case 'v': o.world.n_vips = read_power("vips", 128); break;
		case 'd': o.world.n_dips = read_number("dips", 1, VERIFIER_DIPS_MAX); break;
		case 'f': o.n_flows = read_power("flows", 1 << 24); break;
		case 'w': o.world.n_workers = read_number("workers", 1, MEMIF_QUEUES_MAX); break;
		case 's': o.seconds = read_number("seconds", 1, 60); break;
		case 'c': o.changes_per_s = read_number("changes", 0, 1000); break;
		case 'p': o.world.is_pinned = true; break;
		case 'm': o.mux = optarg; break;
		case 'H': o.world.has_hugepages = true; break;
		case 'j': o.is_json = true; break;
		case 'h': print_help(); exit(0);
		default: exit(2);
		}
	return o;
}

// ---- the report ----

static void print_json_latencies(const char *name, const struct wire_latencies *l, const char *end)
{
	printf("      \"%s\": { \"p50\": %.1f, \"p90\": %.1f, \"p99\": %.1f, \"p99_9\": %.1f, \"max\": %.1f, \"samples\": "
	       "%u }%s\n",
	       name, l->p50_us, l->p90_us, l->p99_us, l->p999_us, l->max_us, l->n, end);
}

static void report(const struct options *o, uint32_t percent, uint32_t n_changes, const struct wire_figures *f,
                   bool is_last)
{
	const uint64_t n_lost = f->n_sent > f->n_forwarded ? f->n_sent - f->n_forwarded : 0;
	if (!o->is_json) {
		printf("%5u %% %8u %6.0f %% %8.2f %8.2f %9.1f %8.1f %8.1f %8.1f %9.1f %9llu\n", percent, n_changes,
		       f->calm_share * 100, f->calm_pps / 1e6, f->pps / 1e6, f->calm.p50_us, f->calm.p99_us, f->calm.p999_us,
		       f->calm.max_us, f->all.p99_us, (unsigned long long)n_lost);
		return;
	}
	printf("    { \"load_percent\": %u, \"config_changes\": %u, \"calm_share\": %.3f, \"calm_mpps\": %.3f, \"mpps\": "
	       "%.3f,\n"
	       "      \"sent\": %llu, \"not_back\": %llu,\n",
	       percent, n_changes, f->calm_share, f->calm_pps / 1e6, f->pps / 1e6, (unsigned long long)f->n_sent,
	       (unsigned long long)n_lost);
	print_json_latencies("calm_latency_us", &f->calm, ",");
	print_json_latencies("latency_us", &f->all, is_last ? " }" : " },");
}

static void print_head(const struct options *o, const struct wire *w)
{
	const struct world_options *x = &o->world;
	if (o->is_json)
		printf("{ \"vips\": %u, \"dips\": %u, \"flows\": %u, \"workers\": %u, \"tsc_ghz\": %.3f, \"runs\": [\n",
		       x->n_vips, x->n_dips, w->flows.n, x->n_workers, w->tsc_per_us / 1000);
	else
		printf("%u VIPs of %u DIPs, %u flows, %u worker%s, TSC %.3f GHz\n\n"
		       "                          |------------ calm windows: Mpps and us ------------| |------ all ------|\n"
		       "   load  changes     calm     Mpps  (all)       p50      p99    p99.9       max       p99  not back\n",
		       x->n_vips, x->n_dips, w->flows.n, x->n_workers, x->n_workers == 1 ? "" : "s", w->tsc_per_us / 1000);
}

static void run(struct world *world, struct wire *w, const struct options *o)
{
	static const uint32_t loads[] = { 10, 50, 90 };
	const uint32_t ms = o->seconds * 1000;
	struct wire_figures most;
	struct wire_figures f;
	wire_run(w, &(struct wire_load){ .ms = ms, .is_windowed = true }, &most);
	report(o, 100, 0, &most, false);
	const double most_pps = most.calm_pps > 0 ? most.calm_pps : most.pps;
	for (uint32_t i = 0; i < 6; i++) {
		const uint32_t percent = loads[i / 2];
		const uint32_t n_before = world->n_changes;
		world_begin_changes(world, i % 2 == 0 ? 0 : o->changes_per_s);
		wire_run(w, &(struct wire_load){ .pps = most_pps * percent / 100, .ms = ms }, &f);
		world_end_changes(world);
		report(o, percent, world->n_changes - n_before, &f, false);
	}
	wire_run(w, &(struct wire_load){ .ms = ms }, &f);
	report(o, (uint32_t)((double)f.n_sent / o->seconds / most_pps * 100), 0, &f, true);
}

static void measure_latencies(struct world *world, const struct options *o)
{
	struct forwarder mux = { .n_flows = o->n_flows };
	forwarder_start(&mux, world, o->mux);
	print_head(o, &mux.wire);
	run(world, &mux.wire, o);
	if (o->is_json)
		printf("] }\n");
	forwarder_stop(&mux);
}

int main(int argc, char **argv)
{
	static struct world world;
	const struct options o = read_options(argc, argv);
	setvbuf(stdout, NULL, _IOLBF, 0);
	world_begin(&world, &o.world);
	measure_latencies(&world, &o);
	world_end(&world);
	return 0;
}
