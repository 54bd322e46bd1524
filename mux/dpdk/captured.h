// What the worker does with bursts while a capture is on (common/packet/capture/tap.h): the same as without one, and notes of the packets that
// are wanted. Kept apart from the loop, which only tests whether it has a tap.
// Threads: the worker.
#pragma once

#include "common/packet/capture/tap.h"
#include "mux/dpdk/burst.h"

#define CAPTURED_UPLINK 0 // the only port that a mux has for others

// Runs a burst through the pipeline like burst_process, and gives the capture each packet with its verdict.
void captured_process(struct capture_tap *t, struct mux_worker *w, const struct mux_tables *tables,
                      struct rte_mbuf **mbufs, uint16_t n, struct burst_out *out);

// Divides a burst by the gate's verdicts like burst_let_in, and gives the capture the refused packets. Returns how many
// may enter.
uint32_t captured_let_in(struct capture_tap *t, struct gate *g, struct mux_worker *w, const struct mux_tables *tables,
                         struct rte_mbuf *const *mbufs, uint32_t n, struct rte_mbuf **ret_in,
                         struct rte_mbuf **ret_refused);

// Gives the capture any number of packets that are dropped unchanged. It does not free them.
void captured_drop(struct capture_tap *t, struct rte_mbuf *const *mbufs, uint32_t n, enum drop_reason reason);
