// Finds the capacity of a mux whose filters carry the packets of a dedicated NIC. The worker never sees that backlog,
// so the NIC's losses show the overload. The result takes the place of max_pps, and so brings fair shares.
//
// The limit begins after two lossy periods in a row. It falls by an eighth in each lossy period, rises by an eighth in
// each other one, and ends once it is twice the traffic.
// Pure. Threads: the control thread.
#pragma once

#include "common/model/uplink/nic_counts.h"

#define NIC_LIMIT_PERIOD_MS 2000 // some drivers read the NIC's losses no more often
#define NIC_LIMIT_LOSS_PART 16 // a lossy period misses at least one packet for this many received ones,
#define NIC_LIMIT_LOSS_PPS 1000 // and at least this many a second

struct nic_limit { // all 0 at first
	uint64_t pps; // 0: there is no limit
	struct nic_counts before; // at the start of the period
	bool was_lossy; // the last period
};

// Takes the latest reading, which may be the same as before. Returns true if that has changed the limit.
bool nic_limit_on_counts(struct nic_limit *l, const struct nic_counts *now);
