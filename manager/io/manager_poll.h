// Asks managers how they are, again and again, each over a connection that is kept: so a manager without data finds out whether there is
// a cluster, and one that hears of no leader whether it was removed.
// Threads: the loop's. Who does not answer is asked again; nothing is ever given up.
#pragma once

#include <uv.h>

#include "common/tls/credentials.h"
#include "common/wire/message.h"

#define MANAGER_POLL_MAX (2 * REPLICAS_MAX)

struct manager_poll;

typedef void (*manager_poll_fn)(const struct cluster_reply *reply, void *user);

// Of the credentials a reference is taken.
NODISCARD int manager_poll_create(uv_loop_t *loop, struct credentials *credentials, uint32_t each_ms,
                                  manager_poll_fn on_reply, void *user, struct manager_poll **ret_poll);

// Also reports the errors with which managers refuse this one.
void manager_poll_watch_refusals(struct manager_poll *p, void (*on_refusal)(const struct error *why, void *user));

// One more to ask: ADDRESS:PORT. One that is asked already, or has no room, is left out.
void manager_poll_add(struct manager_poll *p, const char *address);

// Ends it; on_closed (may be NULL) is called when its handles are closed. NULL is fine, and then on_closed is not called.
void manager_poll_destroy(struct manager_poll *p, void (*on_closed)(void *user), void *user);
