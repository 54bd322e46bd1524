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
	uint64_t doubt; // nothing is told to muxes and agents before this read barrier; 0: all is well
	uint64_t fence; // the read barrier that decisions about late muxes wait for; 0: none
	uint64_t settled_term; // that a node has heard of, and this leader was proven since
	uint64_t last_turn_ms; // of the loop
	uint64_t n_done; // counters
	uint64_t n_doubts;
	uint64_t n_stale; // messages that muxes and agents refused
};

// Once in each turn of the loop, before anything is sent; then once after.
bool read_barriers_are_sure(struct server *s); // may muxes and agents be told anything?
void read_barriers_end_turn(struct server *s);
bool read_barriers_accept(struct server *s); // subscriptions; false: the rest is for the next turn of the loop

// Keeps the message until it may be taken; false: it may be taken now.
bool read_barriers_hold(struct peer *p, struct message *m);

void read_barriers_await_subscription(struct peer *p);
void read_barriers_await_fence(struct server *s);
void read_barriers_on_stale(struct peer *p, const struct fencing_token *fencing_token);
void read_barriers_on_done(struct server *s, uint64_t number);

extern const struct service read_barriers_hooks;
