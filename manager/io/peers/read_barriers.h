// What waits until the leader has proven that it leads.
#pragma once

#include "manager/io/peers/peer.h"
#include "manager/io/service.h"

// What waits for a read barrier.
struct read_barriers {
	struct held_message *first;
	struct held_message **end;
	uint32_t n;
	struct waiting_peers muxes;
	struct waiting_peers agents;
	uint32_t n_subscriptions; // of both
	uint64_t done; // the number of the last one
	uint64_t doubt; // nothing is sent to muxes and agents before this read barrier; 0: all is well
	uint64_t fence; // the read barrier that decisions about late muxes wait for; 0: none
	uint64_t settled_term; // that a node has heard of, and this leader was proven since
	uint64_t last_turn_ms; // of the loop
	uint64_t n_done; // counters
	uint64_t n_doubts;
	uint64_t n_stale; // messages that muxes and agents refused
};

// Returns true if the leader is sure enough of its leadership to send anything to muxes and agents. Call it once in
// each loop iteration, before anything is sent.
bool read_barriers_are_sure(struct server *s);
// Records the time of this loop iteration, by which a stall is detected. Call it once in each iteration, after sending.
void read_barriers_end_turn(struct server *s);
// Accepts the subscriptions whose read barrier is done, muxes first.
// Returns false if some must wait for the next loop iteration.
bool read_barriers_accept(struct server *s);

// Holds the message until a read barrier is done, if it is a query or the leadership is uncertain.
// Returns false if the caller may handle the message now.
bool read_barriers_hold(struct peer *p, struct message *m);

// Makes the peer's subscription wait for a read barrier.
void read_barriers_await_subscription(struct peer *p);
// Requests the read barrier that decisions about late muxes wait for, unless one is under way.
void read_barriers_await_fence(struct server *s);
// Handles a node's report that it refused this leader's message as stale, and closes the node's connection.
void read_barriers_on_stale(struct peer *p, const struct fencing_token *fencing_token);
// Releases everything that waits for the read barriers up to this number.
void read_barriers_on_done(struct server *s, uint64_t number);

extern const struct service read_barriers_hooks;
