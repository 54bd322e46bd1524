// Sends a node's membership queries, and answers those of other nodes at a mux (common/wire/membership.h).
//
// It uses a UDP socket of the kernel on each of the node's addresses. A socket that cannot be opened is logged, and the
// node works without it. Each round asks MEMBERSHIP_ROUND_MUXES muxes, and the pause between rounds doubles.
// Threads: the control thread.
#pragma once

#include <uv.h>

#include "common/io/node/node_config.h"
#include "common/wire/membership.h"

#define MEMBERSHIP_ROUND_MUXES 4
#define MEMBERSHIP_FIRST_PAUSE_MS 250
#define MEMBERSHIP_DENIALS_PER_S 200

struct membership_socket;

struct membership_socket_parts { // borrowed
	const struct node_config *node;
	bool is_mux;
	uint32_t longest_pause_ms;
	// Of a mux: the state by which it answers. It returns NULL while that is half updated.
	const struct store *(*get_store)(void *user);
	// The mux at `source` holds this version of the state, in which the node is no member. It comes with each round.
	void (*on_denial)(const char *source, uint64_t version, void *user);
	void *user;
};

NODISCARD int membership_socket_create(uv_loop_t *loop, const struct membership_socket_parts *parts,
                                       struct membership_socket **ret_socket, struct error *err);
// Closes the sockets, and frees `s`. Accepts NULL.
void membership_socket_destroy(struct membership_socket *s);

// Copies the cluster's ID, the muxes and the node's own record from the store.
void membership_socket_learn(struct membership_socket *s, const struct store *store);

// Starts sending rounds of queries after `delay_ms`. Denials count only from this call until
// membership_socket_stop_asking.
void membership_socket_start_asking(struct membership_socket *s, uint32_t delay_ms);
void membership_socket_stop_asking(struct membership_socket *s);

uint64_t membership_socket_denials_sent(const struct membership_socket *s);
