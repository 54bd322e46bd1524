// Counts connections against their endpoint's `max_connections` and `max_client_connections`
// (docs/internals/load-balancing.md). commit/refusal.h refuses those that find no room.
//
// A connection counts from the last ACK of its handshake on, so forged SYNs take nobody's place. It stops counting when
// the backend closes it or either end resets it. Each flow notes what it has added to the counts, so following it twice
// changes nothing.
// The counts are not stored: a new process makes them again when it reviews its flows.
// Cost: one comparison on a host whose endpoints have no limits. Threads: the worker.
#pragma once

#include "hostagent/core/path/state/state.h"

enum limit_room {
	LIMIT_ROOM,
	LIMIT_RESERVED, // the backend will be full if its unfinished handshakes complete
	LIMIT_BACKEND_FULL,
	LIMIT_CLIENT_FULL,
};

// Returns true if a backend of this host has a limit. The agent must have a configuration.
static inline bool limits_exist(const struct agent *a)
{
	return __builtin_expect(a->config->n_limited != 0, 0);
}

// Returns true if the endpoint of this flow has a limit.
bool limits_apply(const struct agent *a, const struct flow_tuple *t);

// Returns true if the worker must see the end of this flow's handshake, so the filters may not carry the flow yet.
bool limits_await_ack(const struct agent *a, const struct flow_entry *e);

// Returns whether the tuple's backend has room for another connection of its client.
enum limit_room limits_find_room(const struct agent *a, const struct flow_tuple *t);

// Brings the counts up to date with the flow's state, or takes the flow out of them if it `is_removed`.
void limits_count_flow(struct agent *a, const struct flow_entry *e, bool is_removed);

// Calls limits_count_flow if there are limits or counts. The flow must have a meter.
static inline void limits_follow(struct agent *a, const struct flow_entry *e, bool is_removed)
{
	if (a->meters->limits->n_used != 0 || (a->config != nullptr && limits_exist(a)))
		limits_count_flow(a, e, is_removed);
}
