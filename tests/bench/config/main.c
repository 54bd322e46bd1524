// config-bench: how long configuration takes to come into effect (see --help).
//
// Maglev tables are built as one endpoint's are; the tables of mux and agent by the code of their control threads, with a worker beside
// it that uses them all the while. No change stops a worker: what it may notice are cold caches.
#include <stdio.h>

#include "common/base/check.h"
#include "common/model/maglev.h"
#include "tests/bench/common/machine.h"
#include "tests/bench/config/measures.h"

#define MAGLEV_DIPS 1000
#define MAGLEV_SLOTS 65537
#define MAGLEV_ROUNDS 100

static struct samples measure_maglev(double tsc_ghz)
{
	static struct maglev_member members[MAGLEV_DIPS];
	static uint16_t slots[MAGLEV_SLOTS];
	struct samples ms = samples_create(MAGLEV_ROUNDS);
	for (uint32_t round = 0; round < MAGLEV_ROUNDS; round++) {
		for (uint32_t i = 0; i < MAGLEV_DIPS; i++)
			members[i] = (struct maglev_member){ ip_addr_from_v4(be32_from(0x0a000000u + round * 4096 + i)), 1 };
		const uint64_t began = cycles_now();
		CHECK(maglev_build(members, MAGLEV_DIPS, slots, MAGLEV_SLOTS) == 0);
		samples_add(&ms, (double)(cycles_now() - began) / (tsc_ghz * 1e6));
	}
	samples_sort(&ms);
	return ms;
}

// ---- report ----

static void print_turns_json(const char *name, const struct turn_figures *t)
{
	printf("    \"%s\": { \"median\": %.2f, \"p9999\": %.2f, \"longest\": %.2f, \"preempted\": %u }", name,
	       t->median_us, t->p9999_us, t->longest_us, t->n_preempted);
}

static void print_program_json(const char *name, const struct config_figures *f)
{
	printf(",\n  \"%s\": { \"build_ms\": %.1f, \"memory_mb\": %.1f,\n    \"used_us\": ", name, f->build_ms,
	       f->memory_mb);
	samples_print_json(&f->used_us);
	printf(",\n    \"done_us\": ");
	samples_print_json(&f->done_us);
	printf(",\n");
	print_turns_json("turns_us", &f->idle);
	printf(",\n");
	print_turns_json("turns_us_with_changes", &f->busy);
	printf(" }");
}

static void print_turns(const char *name, const struct turn_figures *t)
{
	printf("  %-38s %9.1f %9.1f %9.1f   (%u preempted)\n", name, t->median_us, t->p9999_us, t->longest_us,
	       t->n_preempted);
}

static void print_program(const char *name, const struct bench_options *o, const struct config_figures *f)
{
	printf("\n%s, %u VIPs of %u DIPs: built in %.0f ms, %.0f MB\n", name, o->n_vips, o->n_dips, f->build_ms,
	       f->memory_mb);
	printf("  one VIP changed, us                       median       p99      most\n");
	printf("  %-38s %9.1f %9.1f %9.1f\n", "until the worker uses it", samples_quantile(&f->used_us, 0.5),
	       samples_quantile(&f->used_us, 0.99), samples_quantile(&f->used_us, 1));
	printf("  %-38s %9.1f %9.1f %9.1f\n", "until the next one can be made", samples_quantile(&f->done_us, 0.5),
	       samples_quantile(&f->done_us, 0.99), samples_quantile(&f->done_us, 1));
	printf("  turns of the worker, us                   median    p99.99   longest\n");
	print_turns("without changes", &f->idle);
	print_turns("with one change after the other", &f->busy);
}

int main(int argc, char **argv)
{
	const struct bench_options o = bench_options_read(argc, argv);
	struct machine machine;
	struct config_figures mux;
	struct config_figures agent;
	if (o.cloud.n_hosts > 0) {
		bench_churn(&o);
		return 0;
	}
	machine_read(&machine);
	const struct samples maglev = measure_maglev(machine.tsc_ghz);
	bench_mux(&o, machine.tsc_ghz, &mux);
	bench_agent(&o, machine.tsc_ghz, &agent);
	if (o.is_json) {
		printf("{ ");
		machine_print_json(&machine);
		printf(",\n  \"vips\": %u, \"dips\": %u, \"changes\": %u,\n  \"maglev_ms\": ", o.n_vips, o.n_dips, o.n_changes);
		samples_print_json(&maglev);
		print_program_json("mux", &mux);
		print_program_json("agent", &agent);
		printf(" }\n");
		return 0;
	}
	printf("%s, TSC %.3f GHz, core %.2f GHz\n", machine.cpu, machine.tsc_ghz, machine.core_ghz);
	printf("\nMaglev table, %d buckets, %d DIPs: median %.2f ms, p99 %.2f ms\n", MAGLEV_SLOTS, MAGLEV_DIPS,
	       samples_quantile(&maglev, 0.5), samples_quantile(&maglev, 0.99));
	print_program("mux", &o, &mux);
	print_program("agent", &o, &agent);
	return 0;
}
