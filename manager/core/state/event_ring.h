// The EVENTS_KEPT events that the cluster keeps, as a part of the replicated state. seq counts events from 1.
//
// Full: the tenant with the most events loses its oldest one, if it has EVENTS_SHARE or more. So a tenant may fill unused room, but
// displaces no more than that many events of others. Otherwise, or when it is older than EVENTS_PROTECTED_MS, the oldest of all goes.
// Threads: as the state. Memory: allocated at start. Cost: appending O(EVENTS_KEPT) small steps, looking up O(log EVENTS_KEPT).
#pragma once

#include "common/model/event.h"

#define EVENTS_SHARE 100
#define EVENTS_PROTECTED_MS (7ull * 86400 * 1000)

struct event_ring {
	uint64_t last_seq; // 0: there never was one
	uint32_t n; // that are kept
	struct event_place *places; // oldest first
	struct cluster_event *items;
	struct event_list *copies; // gets each appended event, since one command may raise more than fit; may be NULL
};

// Allocates an empty ring. Returns ERR_NO_MEMORY if out of memory.
NODISCARD int event_ring_init(struct event_ring *r);
void event_ring_fini(struct event_ring *r);

// Appends a copy of the event, with the next seq and this time.
void event_ring_append(struct event_ring *r, const struct cluster_event *e, uint64_t time_ms);

// Appends a copy of the event like event_ring_append, but a full ring always loses the oldest event of all.
void event_ring_append_without_gap(struct event_ring *r, const struct cluster_event *e, uint64_t time_ms);

// Returns the oldest kept event after this seq, or NULL if there is none. This loop visits all of them:
//   for (e = event_ring_after(r, seq); e != NULL; e = event_ring_after(r, e->seq))
// If the event's seq is not `seq` + 1, the events in between are lost. The result is valid until the next command.
const struct cluster_event *event_ring_after(const struct event_ring *r, uint64_t seq);

// Returns how many events after this seq are no longer kept.
uint64_t event_ring_count_lost(const struct event_ring *r, uint64_t seq);

// Returns how many kept events have this word and are less than `age_ms` old.
uint32_t event_ring_count_recent(const struct event_ring *r, const char *what, uint64_t now_ms, uint64_t age_ms);

// Copies all events into a new list for a snapshot, oldest first. Returns ERR_NO_MEMORY if out of memory.
NODISCARD int event_ring_get_all(const struct event_ring *r, struct event_list *ret_list);
// Fills an empty ring with the events of a snapshot, which keep their seq and their time.
void event_ring_restore(struct event_ring *r, const struct event_list *list);
