// What a mux would do with a packet, by doing it: the gate and the pipeline take a packet that nobody has sent, on copies of all that they would
// change. So the answer is that of the packet path, and no counter, pin, token or limit of the mux notices it.
//
// A copy has what this packet can touch: the worker, the pins of its flow's set, and what its VIP has used of its limits. Not asked: max_pps, which
// looks at no packet, and the memory of fragments.
// Cost: some microseconds of the worker, and 4 MB of memory of which little is touched. Threads: the worker whose state it is; or none runs.
#pragma once

#include "common/model/explain.h"
#include "mux/core/path/gate.h"

// Room for the copies, for one query after the other. Zeroed (memory_aligned, 64).
struct mux_explainer {
	struct pin_set pin_set;
	struct mux_worker worker;
	struct pins pins;
	struct gate gate;
	struct vip_counters vips;
	uint8_t room[MUX_HEADROOM_BYTES + ETH_BYTES + EXPLAIN_PACKET_BYTES];
};

// Runs the query's packet through copies of the gate and the pipeline, and describes the outcome in *ret_answer, which
// it zeroes first. The caller adds the shares and the mux's state. `t` is NULL if the mux has no configuration yet.
void mux_explain(struct mux_explainer *x, const struct mux_worker *w, const struct gate *g, const struct mux_tables *t,
                 const struct explain_query *query, struct explain_answer *ret_answer);

// Adds to the answer how many buckets each DIP of the endpoint has, the largest shares first. Any thread that may read
// the tables can call it.
void mux_explain_shares(const struct mux_tables *t, const struct explain_query *query,
                        struct explain_answer *ret_answer);
