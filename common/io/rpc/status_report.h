// A host reports its brief status to the leader unasked whenever it changes, so that `anantactl status` need not ask
// the host.
//
// A brief status has the state, the troubles, BGP sessions, paths and talkers, and of the counters only those of the certificate, the
// clock, overload, and a mux's total traffic. Pure.
#pragma once

#include "common/wire/message.h"

#define STATUS_DISPLACED_COUNTER "vms_displaced" // of a host; in a brief status, with those of its n_alike
#define STATUS_REPORT_AGAIN_MS 300000 // an unchanged one is repeated, since clocks drift
#define STATUS_REPORT_STEP_MS 250 // a step of the clock that is reported

// The status that was last reported to the leader. All 0: none.
struct status_report {
	uint64_t digest;
	uint64_t at_ms; // monotonic
	uint64_t clock_ms; // since 1970, at that time
};

// Returns true if even an unchanged status must be reported: there was no report yet, the last one is old, or the wall
// clock has stepped.
bool status_report_is_due(const struct status_report *last, uint64_t now_ms, uint64_t clock_ms);

// Returns true if this brief status must be sent, and then records it in `last`.
bool status_report_take(struct status_report *last, const struct node_status *brief, uint64_t now_ms,
                        uint64_t clock_ms);

// The failures that were last reported to the leader. All 0: none.
struct failure_report {
	uint64_t outline; // a digest of what may change a verdict
	uint64_t at_ms; // monotonic
};

// Returns true if these failures must be sent, and then records them in `last`.
bool failure_report_take(struct failure_report *last, const struct traffic_failures *failures, uint64_t now_ms);

// Returns a copy of at most TRAFFIC_FAILURES_MAX failures. Drops at the walls come last, since most of them are not
// faults. If out of memory, the result's is_known is false.
struct traffic_failures failure_report_select(const struct traffic_failure *items, uint32_t n);

// Removes the counters and lists from the status that this level of detail does not include.
void node_status_trim(struct node_status *status, enum status_detail detail);

int node_name_compare(const void *a, const void *b);

// Sorts the keys, and removes duplicates. Returns the number that remain.
uint32_t node_names_make_set(struct node_name *keys, uint32_t n);

// Adds a DIP that is attached on the host to the host's counts. `host` is NULL for a reader who may not see the host.
void host_counts_add(struct host_census *census, const struct node_info *host, const struct dip_info *dip);
