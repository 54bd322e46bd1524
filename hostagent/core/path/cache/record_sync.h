// Record sync: the worker reads the counts and events that the filters have noted in the records of plain flows
// (common/bpf/cache/records.h). It reads each dirty record at most once in a pass over the table, however many packets
// the flow has had.
//
// A flow that the filters have opened is a fact, whatever the configuration says by now. If it is already over, or was
// a single query to a busy port, the worker only counts it (kernel_only.h). Any other gets an entry in the flow table.
// Threads: the worker of the host's shard.
#pragma once

#include "hostagent/core/path/cache/kernel_only.h"
#include "hostagent/core/path/cache/reach.h"

#define RECORD_SYNC_PERIOD_US 100000u
#define RECORD_SYNC_LOAD_US 5000u // a choice by load knows of all connections that ended before this time
#define RECORD_SYNC_BATCH 128u // records, so that the worker's packets do not wait
#define RECORD_SYNC_AT_ONCE 4096u // records; the flow table has room for this many without growing

// Reads the next dirty records, about RECORD_SYNC_BATCH. A new pass over the table starts every RECORD_SYNC_PERIOD_US.
// A flow that has just begun waits for the next pass, since it may be over by then.
void record_sync_poll(struct agent *a);

// Tells the filters how many TCP connections they may open until the next pass, and sets room aside for those.
void record_sync_grant_openings(struct agent *a);

// Returns true if records may need the worker's attention, because the cache has entries or kernel-only flows are open.
// It needs no configuration.
static inline bool record_sync_is_needed(const struct agent *a)
{
	return flow_cache_totals(a->cache)->n_used > 0 || kernel_only_has_open_flows(a);
}

// Returns the time until record_sync_poll has work to do, or 0 if it has some now. It needs no configuration.
static inline uint32_t record_sync_due_in_us(const struct agent *a)
{
	const uint64_t elapsed_us = mono_elapsed_us(a->news.began, a->now);
	return a->news.at != 0 || elapsed_us >= RECORD_SYNC_PERIOD_US ? 0 : RECORD_SYNC_PERIOD_US - (uint32_t)elapsed_us;
}

// Reads all dirty records now, and stops early only after RECORD_SYNC_AT_ONCE records.
void record_sync_catch_up(struct agent *a);

// Reads RECORD_SYNC_AT_ONCE records from the place `at` on, and adds the flows that may still have packets to the flow
// table, since the next agent will know only that table. Returns where to continue after the flow table has grown, or 0
// at the end.
uint32_t record_sync_save(struct agent *a, uint32_t at);

// Brings a packet's flow up to date from its record, and adds a kernel-only flow to the flow table. Call it before the
// packet is processed. `h` has the packet's headers.
void record_sync_read_flow(struct agent *a, const struct capture_headers *h, enum flow_direction direction);

// Passes a punted frame to flow_cache_on_frame, and brings the frame's flow up to date from its record.
struct punt news_on_frame(struct agent *a, uint8_t *frame, uint32_t n_bytes, enum cache_action action);

// The counters of an entry's packets, in its cookie. Without any of these, they are a VIP's translated ones.
enum counted_as { COUNTED_AS_PLAIN = 1, COUNTED_AS_WHOLE = 2, COUNTED_AS_OUTSIDE = 4 };

// Counts packets that the filters have carried, for the meter and the port in `of`. The port may be AGENT_NO_PORT.
void record_sync_count(struct agent *a, enum flow_direction direction, struct cache_cookie of, uint64_t n_packets,
                       uint64_t n_bytes);
