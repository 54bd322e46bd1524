// Finds the VIPs whose own `limits.pps` or `limits.bps` hurt real clients.
//
// That is so when the limits drop a quarter of the VIP's recent packets, and an eighth of the drops are packets of open connections. SYN
// floods and scans have none of those. It ends after LIMIT_WATCH_CLEAN_S seconds with packets and a lower share, or TRAFFIC_FAILURE_S
// without any. Seconds without packets do not age the counts, so a rare client is noticed, too.
// Memory: 96 bytes for each VIP that has limits. Threads: the control thread.
#pragma once

#include "common/model/dip_traffic.h"
#include "mux/core/counters.h"

#define LIMIT_WATCH_CLEAN_S 5

struct limit_counts {
	uint64_t passed;
	uint64_t dropped;
	uint64_t mid_stream; // of the dropped ones
};

struct limit_history {
	struct ip_addr vip;
	uint32_t second; // at which it was noted last
	uint32_t hurt_second; // the last one with a high share
	uint32_t n_hurt_s;
	uint32_t n_clean_s;
	struct limit_counts last; // the counters then
	struct limit_counts recent; // each second with packets takes an eighth away
};

struct limit_watch { // all 0 at first
	uint32_t second;
	uint32_t n_failures;
	struct traffic_failure failures[TRAFFIC_FAILURES_MAX];
	struct limit_history vips[VIP_SLOTS_MAX];
};

// Each second: the first, and then the second for each VIP that has limits, which fills `failures`.
void limit_watch_on_second(struct limit_watch *w);
void limit_watch_note(struct limit_watch *w, uint32_t slot, const struct ip_addr *vip, const struct vip_counts *counts);
