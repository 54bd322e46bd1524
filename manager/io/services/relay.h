// A relay is a client's request that the leader has passed on to many nodes: a capture, or a list of connections.
//
// It ends when all its nodes have ended, with its time, with the client's connection, and with the leadership. The
// leader then sends CAPTURE_END to the nodes that still work on it.
#pragma once

#include "manager/io/service.h"

#define RELAY_TICK_MS 20

struct relay_source {
	struct node *node; // NULL: it has ended
	// Of a capture:
	bool has_begun; // it has said so
	bool waits; // until it is told to go on
	uint64_t n_left_out;
};

// The first member of its kind's own struct.
struct relay {
	const struct relay_kind *kind;
	struct server *server;
	struct relay *next;
	struct peer *asker;
	uint64_t request_id; // the requester's
	uint64_t id; // in the messages to and from nodes; they rise
	struct mono_time until;
	uint32_t n_active; // sources that have not ended
	uint32_t n_sources;
	struct relay_source *sources;
};

// Only `advance` and `finish` may close the relay.
struct relay_kind {
	size_t size; // of its struct
	void (*tick)(struct relay *r); // every RELAY_TICK_MS; may be NULL, as may `release`
	void (*report_lost)(struct relay *r, const char *node, const char *why); // no more comes from this node
	void (*advance)(struct relay *r); // a source has ended
	void (*finish)(struct relay *r); // sends the last reply when the time is over
	void (*report_no_leader)(struct relay *r);
	void (*release)(struct relay *r); // frees what the kind's struct owns
};

// Begins a relay, with room for `max_sources` nodes. Returns NULL if out of memory.
struct relay *relay_open(const struct relay_kind *kind, struct peer *p, uint64_t request_id, uint32_t max_sources,
                         uint32_t timeout_ms);
// Frees the relay.
void relay_close(struct relay *r);

// Returns the newest relay of this kind, or NULL. *ret_n, unless it is NULL, gets their number.
struct relay *relay_of_kind(const struct server *s, const struct relay_kind *kind, uint32_t *ret_n);

// Sends the request to a node, and makes it a source. Returns false if that fails.
bool relay_ask(struct relay *r, struct node *node, struct message *request);
// Sends a step to a source.
void relay_send_step(const struct relay *r, const struct relay_source *source, enum capture_step step);
// Sends CAPTURE_END to all sources that have not ended.
void relay_end_all(const struct relay *r);

// Returns the relay for which a node has sent a reply with this id, and sets *ret_source. Returns NULL if it is over.
struct relay *relay_of_reply(const struct node *node, const struct relay_kind *kind, uint64_t id,
                             struct relay_source **ret_source);
// Notes that no more comes from a source, and calls `advance`.
void relay_end_source(struct relay *r, struct relay_source *source);

extern const struct service relay_hooks;
