// What is measured of a program whose worker reads tables: the mux, or the agent.
#pragma once

#include "common/model/objects/store.h"
#include "tests/bench/common/samples.h"
#include "tests/bench/config/options.h"

// The program as its control thread has it. A change is prepared, the worker goes over to what was prepared, and the rest follows.
struct bench_subject {
	const struct bench_options *options;
	void *state;
	struct store *store;
	const void *tables; // that the worker has at first
	const void *(*prepare)(void *state, struct change_list *changes); // returns what the worker is to have
	void (*follow)(void *state);
	void (*work)(void *state, const void *tables); // one turn of the worker
};

// Of a worker that works all the while: how long its turns are.
struct turn_figures {
	double median_us;
	double p9999_us;
	double longest_us;
	uint32_t n_preempted; // turns that are left out, since the kernel took the CPU away
};

struct config_figures {
	double build_ms; // everything from scratch
	double memory_mb; // what that added to the process
	struct samples used_us; // one VIP changed, until the worker uses it
	struct samples done_us; // and until the control thread can take the next change
	struct turn_figures idle; // without changes
	struct turn_figures busy; // with one after the other
};

double bench_memory_mb(void); // resident

// All but the first two figures.
void bench_changes(const struct bench_subject *s, double tsc_ghz, struct config_figures *f);

void bench_mux(const struct bench_options *o, double tsc_ghz, struct config_figures *ret_figures);
void bench_agent(const struct bench_options *o, double tsc_ghz, struct config_figures *ret_figures);

// Measures the cloud of the options, and prints the figures.
void bench_churn(const struct bench_options *o);
