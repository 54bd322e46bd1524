// One thread of mux-bench, with all that a worker of a mux has of its own, and what it measured.
#pragma once

#include <rte_mbuf.h>

#include "mux/core/path/gate.h"
#include "mux/dpdk/burst.h"
#include "tests/bench/common/samples.h"
#include "tests/bench/mux/traffic.h"

struct bench_worker {
	const struct bench_options *options;
	const struct bench_tables *tables;
	struct mux_worker mux;
	struct gate *gate; // of PATH_GUARDED, PATH_OVERLOADED and PATH_SITE
	bool asks_gate; // now
	struct pins pins;
	struct pin_stamps stamps;
	uint32_t n_evicted; // of those that were pinned
	struct bench_traffic traffic;
	struct bench_traffic beside; // inbound packets, measured in turns with those of the path
	struct rte_mbuf *pipeline_mbufs[MUX_BURST_MAX];
	struct rte_mbuf *let_in[MUX_BURST_MAX]; // those that passed the gate
	uint16_t data_off; // of a fresh buffer
	struct samples pipeline; // cycles per packet, of bursts
	struct samples inbound; // where it is measured, else n is 0
};

// Of the i-th of them.
void bench_worker_init(struct bench_worker *w, uint32_t i, const struct bench_options *o, const struct bench_tables *t,
                       struct rte_mempool *pool);

// Puts fresh packets into a burst of buffers. Not measured.
void bench_worker_fill(struct bench_worker *w, struct rte_mbuf **mbufs, struct bench_traffic *from);
