// How replicas reach each other: a raft_uv_transport over connections like all others (common/io/rpc/conn.h), so that Raft's own
// traffic has the same certificates, limits and liveness. The Raft library wants to have the streams itself: it gets one end of a
// socket pair, and what goes in at the other end goes on through the connection.
//
//   library --stream--> pump --conn, TLS--> pump --stream--> library       one way: replies have a connection of their own
//
// A replica's certificate names it by its id; nobody else's is taken. A connection whose peer is silent for TRANSPORT_DEAD_MS is
// given up and made anew: a network that comes back after a partition must not wait for the next of TCP's ever rarer
// retransmissions (RFC 6298 section 5.5).
// Full: what the library writes waits in its stream while TRANSPORT_QUEUE_BYTES are on their way, and the other replica waits while
// the library has as many to read.
// Threads: the loop's.
#pragma once

#include <raft/uv.h>
#include <uv.h>

#include "common/io/rpc/conn.h"
#include "manager/raft/replica.h"

#define TRANSPORT_PING_MS 250
#define TRANSPORT_DEAD_MS 1000
#define TRANSPORT_RETRY_MS 200 // between attempts to connect
#define TRANSPORT_QUEUE_BYTES (4u << 20)
#define TRANSPORT_CONNS_MAX 64

struct pump;

struct transport {
	struct raft_uv_transport raft; // what the library is given
	uv_loop_t *loop;
	struct credentials *credentials;
	const char *address; // own; the library's
	struct conn_listener *listener;
	raft_uv_accept_cb on_accept;
	raft_uv_transport_close_cb on_closed; // once it is closing
	uv_timer_t closer; // so that on_closed comes with a later turn of the loop
	bool is_closer_closed;
	const struct raft_configuration *members; // the library's; NULL: not known
	replica_admits_fn admits; // NULL: every manager
	bool (*may_link)(uint64_t id, void *user); // see replica_config
	void (*on_unlink)(uint64_t id, void *user);
	void *user;
	struct pump *pumps;
};

// The credentials are those of the replica; a reference is taken.
void transport_init(struct transport *t, uv_loop_t *loop, struct credentials *credentials);

// A live connection to this replica, or from it; NULL: there is none.
const struct conn *transport_conn_of(const struct transport *t, raft_id id);

// Closes the open connections that `admits` does not admit any more.
void transport_review(struct transport *t);

// When raft_io is closed, or was never opened.
void transport_fini(struct transport *t);
