// Asks managers how they are, again and again, each over a connection that is kept. So a manager without data finds out
// whether there is a cluster, and any other one whether its site has another leader, and what time it is.
// Threads: the loop's. Who does not answer is asked again, after a pause that grows to a few rounds.
#pragma once

#include <uv.h>

#include "common/io/rpc/conn.h"

#define MANAGER_POLL_MAX (2 * LINEAGE_MANAGERS_MAX)
#define MANAGER_POLL_DENIED_ROUNDS 20 // the pause after one side has refused the other's certificate
#define MANAGER_POLL_DENIED_MAX_MS 10000

struct manager_poll;

struct manager_poll_handler {
	// Begins each round: calls manager_poll_add for each manager that is to be asked.
	void (*list)(struct manager_poll *p, void *user);
	void (*describe)(struct cluster_reply *ret_sender, void *user); // this manager, for the others. May be NULL
	void (*on_reply)(const struct conn *c, const struct cluster_reply *reply, void *user);
	void (*on_redirect)(const char *leader, void *user); // from a manager without a state. May be NULL
	// One of the two has refused the other. `c` is NULL unless the other's certificate is from our CA. May be NULL.
	void (*on_refusal)(const char *address, const struct conn *c, const struct error *why, void *user);
	bool ignores_dates; // of the others' certificates
};

// Of the credentials a reference is taken.
NODISCARD int manager_poll_create(uv_loop_t *loop, struct credentials *credentials, uint32_t each_ms,
                                  const struct manager_poll_handler *handler, void *user,
                                  struct manager_poll **ret_poll);

// ADDRESS:PORT is asked in the next few rounds. One that has no room is left out.
void manager_poll_add(struct manager_poll *p, const char *address);

// Adds ADDRESS:PORT, and asks it without the usual pause, because it is known to be back.
void manager_poll_hurry(struct manager_poll *p, const char *address);

// Asks those that are connected, between two rounds.
void manager_poll_ask_now(struct manager_poll *p);

// Closes this connection, or all if it is NULL. The next round makes new ones.
void manager_poll_reconnect(struct manager_poll *p, const struct conn *c);

// Is a connection under way that has neither brought an answer nor failed?
bool manager_poll_awaits_answer(const struct manager_poll *p);

// In on_reply: the time since that reply's request was sent.
uint64_t manager_poll_round_trip_ms(const struct manager_poll *p);

// Ends it; on_closed (may be NULL) is called when its handles are closed. NULL is fine, and then on_closed is not called.
void manager_poll_destroy(struct manager_poll *p, void (*on_closed)(void *user), void *user);
