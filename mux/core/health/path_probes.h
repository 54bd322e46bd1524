// Does what tenants send reach the hosts? When to probe the path to which host, and what follows from answers and from their absence.
//
// A host has a path for each address family that it and the mux have. A probe is of full size and goes to one of the host's DIPs, which its
// answer to the one before named. When it is lost, smaller ones tell what is wrong, until one of full size is answered again:
//
//   full size to a DIP --lost--> small to the DIP --lost--> small to the host itself --lost--> full size to a DIP ...
//                                     '- answered 10 times                '- answered 5 times
//                                     PATH_SMALL_ONLY                     PATH_HOST_ONLY         10 lost in a row: PATH_SILENT
//
// Ten in a row: of paths that lose 5 % of the packets each way, one in 10^10 series of probes goes like that.
//
//   each PATH_PROBES_USED_US     a path on which the host got tenants' packets since the last probe (its answers say so), or that does not work
//   each PATH_PROBES_IDLE_US     the others; where there are few, after PATH_PROBES_USED_US at the earliest
//   each PATH_PROBES_STEP_US     after a loss, until it is clear what it means; and when the leader asks about the host, which
//                               is decided after some 1.1 s at most
//
// With at most PATH_PROBES_FEW_HOSTS and PATH_PROBES_FEW_MUXES, the first two times are halved.
// Where so many paths are used or broken that these would be half of PATH_PROBES_PER_S, the first time is longer: 20,000 take 40 s.
//
// On a path that works, a train of copies goes before each probe and measures the loss (path_loss.h). While the verdict
// is undecided, the path gets a fast slot: a longer train in each step, for PATH_FAST_STEPS at most. Trains shrink with
// the number of paths, and with that of muxes, since an agent answers 5,000 probes a second.
//
// Memory: some 300 bytes for each host. Pure: `now` comes in; the caller steps every PATH_PROBES_STEP_US. Threads: the control thread.
#pragma once

#include "common/base/error.h"
#include "common/base/token_bucket.h"
#include "common/model/objects/host_path.h"
#include "common/model/objects/store.h"
#include "mux/core/health/path_loss.h"
#include "mux/core/health/path_notes.h"
#include "mux/core/health/source_test.h"
#include "mux/core/tables/tables_change.h"

#define PATH_PROBES_STEP_US 100000u
#define PATH_PROBES_USED_US 1000000u
#define PATH_PROBES_IDLE_US 45000000u // so that each host is seen within a minute
#define PATH_PROBES_PER_S 1000u // one half for each of the first two kinds
#define PATH_PROBES_URGENT_PER_S 5000u
#define PATH_PROBES_DECISIVE 10 // probes in a row
#define PATH_PROBES_MISSED 5 // in a row, before the mux avoids the host (avoidance.h)
#define PATH_PROBES_FEW_HOSTS 16 // so many are probed twice as often, since each has a large share of the connections
#define PATH_PROBES_FEW_MUXES 64 // with more, the doubled probes would come close to an agent's limit for answers
#define PATH_TRAIN_MAX 16u // copies
#define PATH_COPIES_PER_S 2000u // of all paths without a fast slot
#define PATH_FAST_SLOTS 16
#define PATH_FAST_STEPS 100
#define PATH_RANGES 16 // a new mux reports the outcome of its first probes in about so many ranges for each family

struct path {
	struct pin_addr host; // its own address; all 0: there is no such path
	struct pin_addr next; // where the next probe goes: a DIP, or its via; all 0: none is known
	uint64_t sent_us; // stamp of the last probe; 0: there was none
	uint64_t answered_us; // likewise, that was answered
	uint64_t missed_since_us; // likewise, the first of n_missed
	uint64_t away_since_us; // likewise, the first that the agent has left to its filters' echo; 0: the agent answers
	uint32_t load;
	struct path_loss loss;
	struct source_test sources;
	uint32_t fast_until; // the step in which its fast slot ends
	uint16_t copies_missing; // of the last probe's train, a bit each
	uint8_t n_copies; // of that train; 0: there is none, or it was counted
	uint8_t fast_slot;
	uint8_t kind; // of the next probe
	uint8_t n_lost; // in a row, up to PATH_PROBES_DECISIVE as the next two
	uint8_t n_full_lost; // of full size, in a row, while small ones were answered
	uint8_t n_dip_lost; // to DIPs, in a row, while the host itself answered
	uint8_t n_missed; // lost since a probe last went the whole way of tenants' packets, up to PATH_PROBES_DECISIVE
	enum path_state state;
	bool awaits; // the last probe's answer
	bool is_used;
	bool is_often; // probed: it is used, or known to be broken or lossy
	bool is_asked; // the leader waits for an outcome
	bool is_new; // its first probe has no outcome yet
};

#define PATH_NEVER UINT32_MAX

struct probed_host {
	char name[NAME_BYTES];
	struct path paths[PATH_FAMILIES];
	bool is_due; // to be reported
};

struct path_probes_counters {
	uint64_t sent;
	uint64_t answered;
	uint64_t lost;
	uint64_t copies_sent;
	uint64_t copies_lost; // of trains that count
};

struct path_probes {
	bool has_family[PATH_FAMILIES]; // whether the mux has an address of it
	bool skips_spare_ip6; // servers that have both families are probed only over IPv4
	struct keyed_array hosts; // struct probed_host
	uint32_t due_capacity; // in hosts
	uint32_t *due; // of path i of host k, at k * PATH_FAMILIES + i: the step in which it is looked at; PATH_NEVER
	uint32_t cursor; // the path whose turn it is
	uint32_t n_due; // hosts to be reported
	uint32_t report_cursor; // the one that was looked at last for that
	uint32_t n_new; // paths
	bool is_warm; // all paths have had an outcome at some time, so new ones no longer hold a range back
	bool owes_range; // the reported ranges do not cover all hosts yet
	struct path_range range; // the last one that was reported
	uint32_t range_due; // the next range is due when n_new has fallen to this
	uint32_t step; // the last one
	uint32_t n_often; // paths that are often probed
	uint32_t n_muxes; // of the cluster
	uint32_t fast_until[PATH_FAST_SLOTS]; // each is free from this step on
	bool has_loss_changed; // some path's verdict; the caller clears it
	bool tests_sources; // see path_probes_test_sources
	bool have_sources_changed; // the verdict of some source test; the caller clears it
	bool has_lost; // some path may have PATH_PROBES_MISSED, or an absent agent; likewise
	struct token_bucket usual;
	struct token_bucket urgent;
	struct path_probes_counters counters;
};

void path_probes_init(struct path_probes *p, bool has_ip4, bool has_ip6, struct mono_time now);
void path_probes_fini(struct path_probes *p);

// Brings the probed hosts in line with the store, and keeps the state of those that stay. Fails with ERR_NO_MEMORY, and
// some hosts are then missing.
NODISCARD int path_probes_update(struct path_probes *p, const struct store *store);

// Updates the probed hosts like path_probes_update, but only those that the change affects.
NODISCARD int path_probes_change(struct path_probes *p, const struct store *store, const struct tables_change *change);

// Counts overdue probes as lost, writes up to `max` probes that are due, and returns their number. Their stamp is
// `now`, which must rise from step to step.
uint32_t path_probes_step(struct path_probes *p, struct mono_time now, struct path_note *ret_probes, uint32_t max);

// Writes the train for a probe of this step, and returns its number of copies, which is at most `max`. The caller sends
// them just before the probe.
uint32_t path_probes_train(struct path_probes *p, const struct path_note *probe, struct path_note *ret_copies,
                           uint32_t max);

// Begins or ends the tests of the mux's link-local sources (source_test.h). Either change forgets all verdicts.
void path_probes_test_sources(struct path_probes *p, bool is_on);

// Writes the source test's copies for a probe of this step, and returns their number, which is at most
// ENCAP_SOURCES_MAX. The caller sends them just before the probe.
uint32_t path_probes_source_round(struct path_probes *p, const struct path_note *probe, struct path_note *ret_copies,
                                  uint32_t max);

struct source_summary {
	enum source_verdict verdict; // the worst one
	char host[NAME_BYTES]; // the first one with that verdict, unless all have passed
	uint32_t n_filtered; // hosts
};

// Sums up the source tests of the store's hosts. The store may be ahead of the probes, and its new paths count as
// untested.
struct source_summary path_probes_sum_sources(const struct path_probes *p, const struct store *store);

// Returns true if this change of the store can add or remove a path.
bool path_probes_is_affected(const struct path_probes *p, const struct store *store,
                             const struct tables_change *change);

// Returns the first address family in which the path to the host is lossy, or PATH_FAMILIES if there is none.
uint32_t path_probes_lossy_family(const struct probed_host *h);

const struct probed_host *path_probes_lookup(const struct path_probes *p, const char *host);

// Handles a host's signed answer to a probe. Ignores one that is late, repeated or from another host. An answer without
// an address means that the mux itself could not send the probe, and makes the path's state unknown.
// An echo counts as an answer for the path, but shows that the host's agent is away.
void path_probes_on_answer(struct path_probes *p, const struct path_note *answer, struct mono_time now);

// Probes a host afresh for the leader, whatever is known already, and schedules a report of the outcome. Reports
// nothing about a host that the mux does not know yet.
void path_probes_ask(struct path_probes *p, const char *host, struct mono_time now);

// Schedules reports of ranges that cover all hosts.
void path_probes_report_all(struct path_probes *p);

// Takes the next range if one is due, and fills the empty list with its exceptions, at most PATHS_PER_REPORT. Returns
// false if none is due, or if out of memory. A range costs a pass over all hosts.
bool path_probes_next_range(struct path_probes *p, struct path_range *ret_range, struct path_list *exceptions);

// Takes the report on the next host whose state has changed, or was requested and is now decided. Returns false if
// there is none.
bool path_probes_next_report(struct path_probes *p, struct host_path *ret_path);

// Lists up to `max` hosts that are not reached, the worst first, and returns their number. It also counts all hosts by
// state in `ret_n_in`. A host has the worse state of its two families, or PATH_UNKNOWN if it has none.
uint32_t path_probes_list(const struct path_probes *p, uint32_t ret_n_in[PATH_STATES], struct host_path *ret_worst,
                          uint32_t max);

// Returns true if the site is so small that the mux probes each host often, and asks each server for reports.
static inline bool path_probes_are_few(const struct path_probes *p)
{
	return p->hosts.n > 0 && p->hosts.n <= PATH_PROBES_FEW_HOSTS && p->n_muxes <= PATH_PROBES_FEW_MUXES;
}
