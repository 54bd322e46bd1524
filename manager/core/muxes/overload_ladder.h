// What managers do when muxes stay overloaded: the last steps of a ladder whose first ones are the muxes' own.
//
//   a mux is overloaded --> it gives each VIP its fair share (mux/core/path/gate.h), and reports
//                               |  of the VIPs that have asked for LADDER_EXCESS times their fair share or more for LADDER_PATIENCE_MS on end,
//                               |  at all overloaded muxes together, the topmost talker
//                               v
//             the VIP's `on_overload` says what follows:   police: nothing more, but an event
//                                                          divert, blackhole: a mark (common/model/objects/object.h), which muxes obey
//                               |  overload.restore_s later
//                               v
//             the mark is taken back. Should the flood come again before the VIP has been back for as long as it was away, it is away for
//             twice as long, LADDER_AWAY_MAX_S at most
//
// A mark holds at all muxes only on the word of two, or of the only one that there is. On the word of one it holds at that mux alone. When
// routers then send the flood to another mux, and that reports the same VIP, the mark is extended to all.
//
// At most one VIP a time, and no other for LADDER_INTERVAL_MS: what muxes report then has to be the effect of the one before. A burst that is
// shorter than LADDER_PATIENCE_MS, less the second over which muxes measure, costs nobody anything here.
// A new leader knows which VIPs are away and until when (the marks say so), and for how long one was away before, as far as the cluster's events
// reach back (events.h).
//
// Threads: one owner. Pure: the time comes in. Memory: 105 KB. Cost of a step: O(muxes).
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "common/base/error.h"
#include "common/base/mono.h"
#include "common/model/event.h"
#include "common/model/limits.h"
#include "common/model/load.h"
#include "common/model/objects/store.h"
#include "manager/core/state/events.h"

#define LADDER_PATIENCE_MS 3000
#define LADDER_INTERVAL_MS 10000
#define LADDER_FRESH_MS 2000 // a mux that has not reported for so long says nothing
#define LADDER_EXCESS 2
#define LADDER_AWAY_MAX_S 86400u
#define LADDER_SUSPECTS_MAX 16
#define LADDER_RETURNS_MAX \
	64 // VIPs of which it is known that they were away; the one that came back first is forgotten

struct ladder_talker {
	struct ip_addr vip;
	uint64_t offered_pps;
	uint64_t share_pps;
	uint64_t over_share_pps;
};

// An overloaded mux, as it reported last.
struct ladder_mux {
	char name[NAME_BYTES];
	struct mono_time heard;
	uint32_t n_talkers;
	struct ladder_talker talkers[OVERLOAD_TALKERS_MAX];
};

// A VIP that asks for much more than its share, without a pause.
struct ladder_suspect {
	struct ip_addr vip;
	struct mono_time since;
	bool is_told; // that nothing more is done
};

struct ladder_return {
	struct ip_addr vip;
	uint32_t away_s; // for so long it was away
	uint64_t back_ms; // since when it is back, by the managers' clock
};

struct overload_ladder {
	uint32_t n_muxes;
	struct ladder_mux muxes[LIMIT_MUXES];
	uint32_t n_suspects;
	struct ladder_suspect suspects[LADDER_SUSPECTS_MAX];
	struct mono_time next; // no VIP is taken away before
	uint32_t n_returns;
	struct ladder_return returns[LADDER_RETURNS_MAX]; // in the order in which they came back
};

// A leadership begins; then it learns from the events what the leaders before have done.
void overload_ladder_init(struct overload_ladder *l);
void overload_ladder_recall(struct overload_ladder *l, const struct event_ring *events);

void overload_ladder_on_report(struct overload_ladder *l, const char *mux, const struct overload_report *report,
                               struct mono_time now);

// Appends what is to be done: marks to take back, and at most one to put. `now_ms` is the managers' clock, of which marks speak. To be called
// after each report and every second, while no command of an earlier call is under way. ERR_NO_MEMORY: what was appended is good.
NODISCARD int overload_ladder_step(struct overload_ladder *l, const struct store *store, struct mono_time now,
                                   uint64_t now_ms, struct change_list *changes, struct event_list *events);
