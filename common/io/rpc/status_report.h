// What a host tells the leader unasked, so that `anantactl status` need not ask it: its brief status, whenever that changes.
//
// A brief status has the state, the troubles, BGP sessions, paths and talkers, and of the counters only those of the certificate, the
// clock, overload, and a mux's total traffic. Pure.
#pragma once

#include "common/wire/message.h"

#define STATUS_DISPLACED_COUNTER "vms_displaced" // of a host; in a brief status, with those of its n_alike
#define STATUS_REPORT_AGAIN_MS 300000 // an unchanged one is repeated, since clocks drift
#define STATUS_REPORT_STEP_MS 250 // a step of the clock that is reported

// What the leader was told last. All 0: nothing.
struct status_report {
	uint64_t digest;
	uint64_t at_ms; // monotonic
	uint64_t clock_ms; // since 1970, at that time
};

// Is a report due although the status is the same?
bool status_report_is_due(const struct status_report *last, uint64_t now_ms, uint64_t clock_ms);

// Must this brief status be sent? If so, it becomes the last one.
bool status_report_take(struct status_report *last, const struct node_status *brief, uint64_t now_ms,
                        uint64_t clock_ms);

// The failures that the leader was told last. All 0: none.
struct failure_report {
	uint64_t outline; // a digest of what may change a verdict
	uint64_t at_ms; // monotonic
};

// Must these failures be sent? If so, they become the last ones.
bool failure_report_take(struct failure_report *last, const struct traffic_failures *failures, uint64_t now_ms);

// Copies up to TRAFFIC_FAILURES_MAX. Those at walls come last, since most of them are no fault. Out of memory: is_known is false.
struct traffic_failures failure_report_select(const struct traffic_failure *items, uint32_t n);

// Drops what is not wanted.
void node_status_trim(struct node_status *status, enum status_detail detail);

int node_name_compare(const void *a, const void *b);

// Sorts the keys, and leaves each once. Returns how many are left.
uint32_t node_names_make_set(struct node_name *keys, uint32_t n);

// Counts a DIP that is attached on the host. `host` is NULL for a reader who does not see it.
void host_census_add(struct host_census *census, const struct node_info *host, const struct dip_info *dip);
