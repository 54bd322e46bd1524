// The events of a command (common/model/event.h; the words are in docs/reference/events.md): what its changes brought, then what the leader saw.
//
// Deterministic: texts are made of the state before and after a command, times are the state's. One command brings at most one event for
// each object, of what it was before and what it is after the command as a whole; what changed and came back is no event.
// A command that changes more than EVENTS_PER_TRANSACTION documents and policies brings one event for all of them.
// Protections that an object loses are further events (protections.h).
// An event counts against the tenant of its object, or else against the tenant whose certificate caused it.
// The events that a storm keeps out of the ring (event_storm.h) go to the list `omitted`, unless that is NULL.
// Threads: as the state.
#pragma once

#include "common/model/objects/store.h"
#include "manager/core/state/event_ring.h"

#define EVENTS_PER_TRANSACTION 32

// Appends what the accepted changes of a command come to: `undo` holds the objects as they were before, in the order of the
// command; the store is that after it. `derived` are the events that follow from the changes. ERR_NO_MEMORY.
NODISCARD int events_append_changes(struct event_ring *r, const struct store *store, const struct identity *author,
                                    const struct change_list *undo, const struct event_list *derived, uint64_t now_ms,
                                    struct event_list *omitted);

void events_append_list(struct event_ring *r, const struct store *store, const struct identity *author,
                        const struct event_list *events, uint64_t now_ms, struct event_list *omitted);
