// While a mux or an agent has no leader, it keeps a connection to each manager that it reaches, and answers requests
// for its status there (docs/internals/without-a-leader.md). It takes nothing else from these connections, and its
// search for a leader does not depend on them.
// Threads: that of its uv loop.
#pragma once

#include "common/io/rpc/conn.h"

#define STATUS_LINKS_MAX (2 * REPLICAS_MAX)
#define STATUS_LINKS_REFUSED_MS 60000 // the pause after a manager has declined: it is older, or the site is large

struct status_link {
	struct status_links *all;
	char manager[ENDPOINT_TEXT_BYTES]; // "": the slot is free
	struct conn *conn;
	uint64_t not_before_ms; // of the loop
};

// The owner sets the first three members, and zeroes the rest.
struct status_links {
	uv_loop_t *loop;
	void (*on_request)(struct conn *c, const struct message *request, void *user);
	void *user;
	struct status_link items[STATUS_LINKS_MAX];
};

// Opens a status link to the manager at config.address, unless that manager has one or must be left alone for now.
// config.handler and config.user are ignored.
void status_links_offer(struct status_links *links, struct conn_config config);

// Closes all connections. No callback follows.
void status_links_close(struct status_links *links);
