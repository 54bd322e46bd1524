// Watches the BGP and BFD sessions of the BIRD beside a mux or an agent. It polls BIRD's control socket, and reports
// faults as troubles.
//
//   bird-down   BIRD does not answer: routers hear of no route
//   bgp-down    a router has no BGP session with the mux
//   bfd-down    BFD does not reach a router, so that one of both would be missed late
//   bfd-port-shared   another program listens on BFD's port too
//
// What was never up is not called down before SESSION_WATCH_GRACE_MS. An operator's own BIRD may have its socket elsewhere: it is missed only when it
// has answered before. Threads: the control thread, which never waits for BIRD.
#pragma once

#include <uv.h>

#include "common/io/node/node_troubles.h"
#include "common/bgp/bgp_config.h"

#define SESSION_WATCH_MS 500 // BIRD's next attempt can overwrite a router's notification after 750 ms
#define SESSION_WATCH_GRACE_MS 5000
#define SESSION_WATCH_HINT_MS 30000 // an attempt that got as far as OPEN explains a session for so long
#define SESSION_WATCH_PORTS_MS 10000 // between looks at BFD's ports

struct session_watch;

struct session_watch_parts { // borrowed; they outlive the watch
	const struct bgp_file_config *bgp;
	const struct node_config *node; // names the routers of unnumbered links; may be NULL
	struct node_troubles *troubles;
	void (*on_change)(void *user); // whether the mux is isolated
	void *user;
};

// Creates the watch, and starts to poll BIRD if the BGP mode has one. Fails with ERR_NO_MEMORY.
NODISCARD int session_watch_create(uv_loop_t *loop, const struct session_watch_parts *parts,
                                   struct session_watch **ret_watch);
// Stops and frees the watch. Accepts NULL.
void session_watch_destroy(struct session_watch *w);

// Returns true if no router receives the mux's routes. Returns false while that is not known.
bool session_watch_is_isolated(const struct session_watch *w);

// Returns true until all sessions are up, with their BFD, but for at most SESSION_WATCH_GRACE_MS. Returns false for
// NULL.
bool session_watch_is_starting(const struct session_watch *w);

// Copies the sessions into the status, which owns the copy. Adds none if out of memory.
void session_watch_fill(const struct session_watch *w, struct node_status *status);
