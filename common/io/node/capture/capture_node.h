// The part of a capture that a mux or an agent has: taps for its workers, which it empties, and what it tells the leader.
//
//   CAPTURE_BEGIN --> taps are set, the leader is told --> every CAPTURE_TICK_MS: what is there, in a message of up to CAPTURE_MESSAGE_BYTES, if the last one
//   was answered by CAPTURE_GO_ON --> time or a bound is over, or CAPTURE_END: taps are taken away, the rest is told, `ended` says why
//
// Who does not answer soon gets less, and is told how much was lost: the taps' rings are full then. One capture at a time; a new one takes the
// place of the one before, and the leader has one only. It ends with the link to the leader.
// Threads: the control thread.
#pragma once

#include <uv.h>

#include "common/packet/capture/tap.h"
#include "common/wire/message.h"

#define CAPTURE_TICK_MS 20
#define CAPTURE_MESSAGE_BYTES (256u << 10)

struct capture_node;

struct capture_node_parts {
	const char *name; // the node's
	uint32_t n_workers;
	// Each worker gets its tap; NULL: there are none any more. Returns when no worker uses the ones before.
	void (*set_taps)(struct capture_tap *const *taps, void *user);
	const char *(*port_name)(uint16_t port, void *user); // by the numbers in records
	int (*tell)(const struct message *m, void *user); // the leader
	void *user;
};

NODISCARD int capture_node_create(uv_loop_t *loop, const struct capture_node_parts *parts,
                                  struct capture_node **ret_node);
void capture_node_destroy(struct capture_node *n); // NULL is fine; the workers still run, or have ended

void capture_node_on_request(struct capture_node *n, const struct capture_request *request);
void capture_node_on_link_down(struct capture_node *n);
