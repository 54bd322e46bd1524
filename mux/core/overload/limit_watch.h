// Finds the VIPs whose own limits hurt real clients, from the counts of mux/core/path/limit_signs.h.
//
// That is so when a quarter of the VIP's recent SYNs are dropped ones of clients. It is also so when the limits drop a quarter of its recent
// packets, and an eighth of the drops are packets of open connections. It ends after LIMIT_WATCH_CLEAN_S seconds with packets and lower
// shares, or TRAFFIC_FAILURE_S without any. Seconds without packets do not age the counts, so a rare client is noticed, too.
// Memory: 128 bytes for each VIP that has limits. Threads: the control thread.
#pragma once

#include "common/model/dip_traffic.h"
#include "mux/core/counters.h"
#include "mux/core/overload/seen_syns.h"

#define LIMIT_WATCH_CLEAN_S 5

struct limit_counts {
	uint64_t passed;
	uint64_t dropped;
	struct vip_limit_signs signs;
};

struct limit_history {
	struct ip_addr vip;
	uint32_t second; // at which it was noted last
	uint32_t hurt_second; // the last one with a high share; 0: none
	uint32_t n_clean_s;
	bool is_reported;
	struct limit_counts last; // the counters then
	struct limit_counts recent; // each second with packets takes an eighth away
};

struct limit_watch { // all 0 at first
	uint32_t second;
	uint32_t n_slots; // no later one was ever noted
	uint32_t n_failures;
	struct traffic_failure failures[TRAFFIC_FAILURES_MAX];
	struct limit_history vips[VIP_SLOTS_MAX];
};

// Begins a new second, and empties `failures`. Call it once a second, before limit_watch_note.
void limit_watch_on_second(struct limit_watch *w, const struct vip_counts *counts);
// Evaluates a VIP's counts, and adds the VIP to `failures` if its limits hurt clients. Call it once a second for each
// VIP that has limits.
void limit_watch_note(struct limit_watch *w, uint32_t slot, const struct ip_addr *vip, const struct vip_counts *counts);
