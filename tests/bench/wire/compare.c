#include "tests/bench/wire/compare.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#include "tests/bench/common/samples.h"
#include "tests/bench/wire/forwarder.h"

enum { TESTPMD = 0, FLOOD_MS = 2000 };

struct entrant {
	struct forwarder forwarder;
	double latest_mpps;
	double flooded_mpps;
	struct samples mpps;
	struct samples ratios;
};

// A program is stopped between its turns, since even an idle one polls a memif.
static double measure_mpps(struct entrant *e, struct wire_load load)
{
	struct wire_figures f;
	kill(e->forwarder.pid, SIGCONT);
	wire_run(&e->forwarder.wire, &load, &f);
	kill(e->forwarder.pid, SIGSTOP);
	return (f.calm_pps > 0 ? f.calm_pps : f.pps) / 1e6;
}

static void run_round(struct entrant *all, uint32_t n, uint32_t round)
{
	const struct wire_load load = { .ms = COMPARE_TURN_MS, .is_windowed = true };
	for (uint32_t i = round; i < round + n; i++)
		all[i % n].latest_mpps = measure_mpps(&all[i % n], load);
	fprintf(stderr, "round %u:", round + 1);
	for (struct entrant *e = all; e < all + n; e++) {
		samples_add(&e->mpps, e->latest_mpps);
		if (all[TESTPMD].latest_mpps > 0)
			samples_add(&e->ratios, e->latest_mpps / all[TESTPMD].latest_mpps);
		fprintf(stderr, " %s %.2f", e->forwarder.name, e->latest_mpps);
	}
	fprintf(stderr, " Mpps\n");
}

static void print(struct entrant *all, uint32_t n, bool is_json)
{
	puts(is_json ? "{ \"forwarders\": [" : "program      Mpps    least     most  of testpmd  flooded");
	for (struct entrant *e = all; e < all + n; e++) {
		samples_sort(&e->mpps);
		samples_sort(&e->ratios);
		printf(is_json ? "  { \"name\": \"%s\", \"mpps\": %.3f, \"least\": %.3f, \"most\": %.3f, \"of_testpmd\": %.3f, "
		                 "\"flooded_mpps\": %.3f }"
		               : "%-8s %8.2f %8.2f %8.2f %11.2f %8.2f\n",
		       e->forwarder.name, samples_quantile(&e->mpps, 0.5), samples_quantile(&e->mpps, 0),
		       samples_quantile(&e->mpps, 1), samples_quantile(&e->ratios, 0.5), e->flooded_mpps);
		if (is_json)
			puts(e + 1 < all + n ? "," : "\n] }");
	}
}

void compare_run(struct world *world, const struct compare_options *o, bool is_json)
{
	static const char *const names[COMPARE_MUXES_MAX] = { "mux", "before", "before2", "before3", "before4", "before5" };
	struct entrant all[1 + COMPARE_MUXES_MAX];
	const uint32_t n = 1 + o->n_muxes;
	for (uint32_t i = 0; i < n; i++) {
		if (i == TESTPMD)
			forwarder_start_testpmd(&all[i].forwarder, world);
		else
			forwarder_start_mux(&all[i].forwarder, world, names[i - 1], o->muxes[i - 1]);
		kill(all[i].forwarder.pid, SIGSTOP);
		all[i].mpps = samples_create(o->n_rounds);
		all[i].ratios = samples_create(o->n_rounds);
	}
	for (uint32_t round = 0; round < o->n_rounds; round++)
		run_round(all, n, round);
	for (uint32_t i = 0; i < n; i++) {
		fprintf(stderr, "flooding %s\n", all[i].forwarder.name);
		all[i].flooded_mpps = measure_mpps(&all[i], (struct wire_load){ .ms = FLOOD_MS });
	}
	print(all, n, is_json);
	for (uint32_t i = 0; i < n; i++) {
		forwarder_stop(&all[i].forwarder);
		samples_destroy(&all[i].mpps);
		samples_destroy(&all[i].ratios);
	}
}
