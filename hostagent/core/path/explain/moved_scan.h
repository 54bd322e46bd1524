// Finds the buckets in which this host's DIPs have moved flows, and makes the reports that shorten the owner histories
// (common/model/objects/owner_report.h).
//
//   a change --> plan --MOVED_SCAN_WAIT_US--> slices of each shard --> reports --a pause, or a change--> plan
//
// The plan lists the DIPs that are earlier owners. The wait lets the muxes learn of the generations that the plan
// knows, after which no more flows begin at those owners. A DIP gets no report if some of its flows may be elsewhere or
// lost.
// A client that a DIP remembers counts like a flow. The scan also removes those that the DIP may no longer keep.
// One more scan follows the last plan that had a DIP, and finds the flows that began too late for its report.
// Cost: nothing without earlier owners. Otherwise a pass over the flows, and a bit for each bucket of a planned DIP.
// Threads: the control thread, which lends the scan to a worker for each slice.
#pragma once

#include "common/model/objects/owner_report.h"
#include "common/model/objects/store.h"
#include "hostagent/core/path/state/state.h"

constexpr uint64_t MOVED_SCAN_WAIT_US = 1'200'000;
constexpr uint64_t MOVED_SCAN_PAUSE_US = 6'400'000; // at most. It doubles from the next value on
constexpr uint64_t MOVED_SCAN_FIRST_PAUSE_US = 100'000;
constexpr uint32_t MOVED_SCAN_ENTRIES = 2048; // in a slice
constexpr uint32_t MOVED_SCAN_ENDED_S = 4; // for which a connection counts after its last packet

enum moved_scan_phase { MOVED_SCAN_IDLE, MOVED_SCAN_PAUSED, MOVED_SCAN_WAITING, MOVED_SCAN_RUNNING };

struct scanned_dip;

// All 0 at first.
struct moved_scan {
	enum moved_scan_phase phase;
	struct mono_time due; // the end of a pause or a wait
	struct mono_time began;
	uint64_t pause_us;
	uint64_t version; // of the store that was planned from
	bool had_dips; // the plan before
	uint32_t n_dips;
	uint32_t capacity;
	struct scanned_dip *dips;
	uint32_t shard; // that is being read
	uint32_t record_at; // the next place among its records
	uint32_t entry_at;
	uint32_t stick_at;
};

// Makes a new plan due soon. Call it whenever the workers get a new configuration.
void moved_scan_on_change(struct moved_scan *s, struct mono_time now);

// Makes a plan if one is due. Returns true if the caller should now let s->shard read its next slice.
bool moved_scan_poll(struct moved_scan *s, const struct store *store, const char *host,
                     const struct addr_handles *handles, struct mono_time now);

// Reads the next slice of a shard, and goes on to the next shard after its last one. `scan` is the struct moved_scan.
void moved_scan_slice(struct agent *a, void *scan);

// Ends the scan after the last shard, and returns the reports that are useful by the store, as the caller's.
struct owner_reports moved_scan_finish(struct moved_scan *s, const struct store *store, struct mono_time now);

void moved_scan_fini(struct moved_scan *s);
