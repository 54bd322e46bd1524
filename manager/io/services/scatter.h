// A scatter is a client's request that the leader sends to many nodes, and whose replies it gathers: a capture, or a
// list of connections.
//
// It ends when all its nodes have ended, with its time, with the client's connection, and with the leadership. The
// leader then sends CAPTURE_END to the nodes that still work on it.
#pragma once

#include "manager/io/service.h"

#define SCATTER_TICK_MS 20

struct scatter_source {
	struct node *node; // NULL: it has ended
	// Of a capture:
	bool has_begun; // it has said so
	bool waits; // until it is told to go on
	uint64_t n_left_out;
};

// The first member of its kind's own struct.
struct scatter {
	const struct scatter_kind *kind;
	struct server *server;
	struct scatter *next;
	struct peer *asker;
	uint64_t request_id; // the requester's
	uint64_t id; // in the messages to and from nodes; they rise
	struct mono_time until;
	uint32_t n_active; // sources that have not ended
	uint32_t n_sources;
	struct scatter_source *sources;
};

// Only `advance` and `finish` may close the scatter.
struct scatter_kind {
	size_t size; // of its struct
	void (*tick)(struct scatter *r); // every SCATTER_TICK_MS; may be NULL, as may `release`
	void (*report_lost)(struct scatter *r, const char *node, const char *why); // no more comes from this node
	void (*advance)(struct scatter *r); // a source has ended
	void (*finish)(struct scatter *r); // sends the last reply when the time is over
	void (*report_no_leader)(struct scatter *r);
	void (*release)(struct scatter *r); // frees what the kind's struct owns
};

// Begins a scatter, with room for `max_sources` nodes. Returns NULL if out of memory.
struct scatter *scatter_open(const struct scatter_kind *kind, struct peer *p, uint64_t request_id, uint32_t max_sources,
                             uint32_t timeout_ms);
// Frees the scatter.
void scatter_close(struct scatter *r);

// Returns the newest scatter of this kind, or NULL. *ret_n, unless it is NULL, gets their number.
struct scatter *scatter_of_kind(const struct server *s, const struct scatter_kind *kind, uint32_t *ret_n);

// Sends the request to a node, and makes it a source. Returns false if that fails.
bool scatter_ask(struct scatter *r, struct node *node, struct message *request);
// Sends a step to a source.
void scatter_send_step(const struct scatter *r, const struct scatter_source *source, enum capture_step step);
// Sends CAPTURE_END to all sources that have not ended.
void scatter_end_all(const struct scatter *r);

// Returns the scatter for which a node has sent a reply with this id, and sets *ret_source. Returns NULL if it is over.
struct scatter *scatter_of_reply(const struct node *node, const struct scatter_kind *kind, uint64_t id,
                                 struct scatter_source **ret_source);
// Notes that no more comes from a source, and calls `advance`.
void scatter_end_source(struct scatter *r, struct scatter_source *source);

extern const struct service scatter_hooks;
