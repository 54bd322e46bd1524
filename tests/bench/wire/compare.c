#include "tests/bench/wire/compare.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#include "tests/bench/common/samples.h"
#include "tests/bench/wire/forwarder.h"

enum { EMC_ENTRIES = 8192, ENTRANTS_MAX = 2 * COMPARE_VARIANTS_MAX + 1 };

enum trial { LOSSLESS, FLOODED };

static const char *const trial_names[] = { [LOSSLESS] = "lossless", [FLOODED] = "flooded" };

struct entrant {
	struct forwarder forwarder;
	struct samples mpps; // of the present trial, by round
};

struct comparison {
	struct entrant all[ENTRANTS_MAX]; // ratios are to the first, which is an OVS
	uint32_t n;
	uint32_t n_flows;
	bool is_json;
	bool has_printed;
};

// ---- the programs ----

// README.md in this folder has the rates of the other settings.
static const char *fastest_ovs_settings(uint32_t n_flows)
{
	return n_flows <= EMC_ENTRIES ? "select=hash,cache=emc" : "select=dp_hash,cache=none";
}

static struct forwarder *add_entrant(struct comparison *c, const char *name)
{
	struct forwarder *f = &c->all[c->n++].forwarder;
	*f = (struct forwarder){ .name = name, .n_flows = c->n_flows };
	return f;
}

// A program is stopped between its turns, since even an idle one polls a memif.
static void start_entrants(struct comparison *c, struct world *world, const struct compare_options *o)
{
	static const char *const ovs_names[COMPARE_VARIANTS_MAX] = { "ovs", "ovs2", "ovs3", "ovs4", "ovs5", "ovs6" };
	static const char *const mux_names[COMPARE_VARIANTS_MAX] = { "ananta",  "before",  "before2",
		                                                         "before3", "before4", "before5" };
	struct variants switches = o->switches;
	if (switches.n == 0)
		switches.items[switches.n++] = fastest_ovs_settings(c->n_flows);
	for (uint32_t i = 0; i < switches.n; i++) {
		struct forwarder *f = add_entrant(c, ovs_names[i]);
		fprintf(stderr, "%s: %s\n", f->name, switches.items[i]);
		forwarder_start_ovs(f, world, switches.items[i]);
		kill(f->pid, SIGSTOP);
	}
	for (uint32_t i = 0; i < o->muxes.n; i++) {
		struct forwarder *f = add_entrant(c, mux_names[i]);
		forwarder_start_mux(f, world, o->muxes.items[i]);
		kill(f->pid, SIGSTOP);
	}
	struct forwarder *f = add_entrant(c, "testpmd");
	forwarder_start_testpmd(f, world);
	kill(f->pid, SIGSTOP);
}

// ---- printing ----

static void print_json(const struct comparison *c, enum trial trial)
{
	printf("%s\n  \"%s %u\": {", c->has_printed ? "," : "{", trial_names[trial], c->n_flows);
	for (const struct entrant *e = c->all; e < c->all + c->n; e++) {
		printf("%s\n    \"%s\": [", e > c->all ? "," : "", e->forwarder.name);
		for (uint32_t i = 0; i < e->mpps.n; i++)
			printf("%s%.3f", i > 0 ? ", " : "", e->mpps.values[i]);
		printf("]");
	}
	printf(" }");
}

static double median_ratio(const struct samples *mpps, const struct samples *of_peer)
{
	struct samples ratios = samples_create(mpps->n);
	for (uint32_t i = 0; i < mpps->n; i++)
		if (of_peer->values[i] > 0)
			samples_add(&ratios, mpps->values[i] / of_peer->values[i]);
	samples_sort(&ratios);
	const double median = samples_quantile(&ratios, 0.5);
	samples_destroy(&ratios);
	return median;
}

// Sorts the samples.
static void print_table(struct comparison *c, enum trial trial)
{
	const uint32_t n = c->n;
	double ratios[ENTRANTS_MAX];
	for (uint32_t i = 0; i < n; i++)
		ratios[i] = median_ratio(&c->all[i].mpps, &c->all[0].mpps);
	printf("%-8s %8u flows     Mpps    least     most    / ovs\n", trial_names[trial], c->n_flows);
	for (uint32_t i = 0; i < n; i++) {
		struct samples *mpps = &c->all[i].mpps;
		samples_sort(mpps);
		printf("  %-21s %8.2f %8.2f %8.2f %8.2f\n", c->all[i].forwarder.name, samples_quantile(mpps, 0.5),
		       samples_quantile(mpps, 0), samples_quantile(mpps, 1), ratios[i]);
	}
}

// ---- measuring ----

static double measure_mpps(struct forwarder *f, enum trial trial)
{
	const struct wire_load load = { .ms = COMPARE_TURN_MS, .is_windowed = trial == LOSSLESS };
	struct wire_figures figures;
	kill(f->pid, SIGCONT);
	if (trial == FLOODED)
		wire_run(&f->wire, &(struct wire_load){ .ms = COMPARE_SETTLE_MS }, &figures);
	wire_run(&f->wire, &load, &figures);
	kill(f->pid, SIGSTOP);
	return (figures.calm_pps > 0 ? figures.calm_pps : figures.pps) / 1e6;
}

static void do_dry_run(struct comparison *c, enum trial trial, uint32_t n_rounds)
{
	for (uint32_t i = 0; i < c->n; i++)
		c->all[i].mpps = samples_create(n_rounds);
	for (uint32_t round = 0; round < n_rounds; round++)
		for (uint32_t i = 0; i < c->n; i++) {
			struct entrant *e = &c->all[(round + i) % c->n];
			samples_add(&e->mpps, measure_mpps(&e->forwarder, trial));
		}
	if (c->is_json)
		print_json(c, trial);
	else
		print_table(c, trial);
	c->has_printed = true;
	for (uint32_t i = 0; i < c->n; i++)
		samples_destroy(&c->all[i].mpps);
}

static void compare_with_flows(struct comparison *c, struct world *world, const struct compare_options *o,
                               uint32_t n_flows)
{
	c->n_flows = n_flows;
	start_entrants(c, world, o);
	do_dry_run(c, LOSSLESS, o->n_rounds);
	// The floods come last, because a mux goes on policing for some seconds after one.
	do_dry_run(c, FLOODED, (o->n_rounds + COMPARE_ROUNDS_PER_FLOOD - 1) / COMPARE_ROUNDS_PER_FLOOD);
	while (c->n > 0)
		forwarder_stop(&c->all[--c->n].forwarder);
}

void compare_run(struct world *world, const struct compare_options *o, bool is_json)
{
	struct comparison c = { .is_json = is_json };
	if (o->n_flows != 0) {
		compare_with_flows(&c, world, o, o->n_flows);
	} else {
		compare_with_flows(&c, world, o, COMPARE_FEW_FLOWS);
		compare_with_flows(&c, world, o, COMPARE_MANY_FLOWS);
	}
	if (is_json)
		puts("\n}");
}
