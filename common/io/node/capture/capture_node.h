// A mux's or an agent's part in a capture: it empties the taps of its workers, and reports the packets to the leader.
//
// On CAPTURE_BEGIN the node sets the taps, and reports that to the leader. Every CAPTURE_TICK_MS it sends the waiting
// packets in a message of up to CAPTURE_MESSAGE_BYTES, if CAPTURE_GO_ON has answered the last one. When the time is
// over, a bound is reached or CAPTURE_END arrives, it removes the taps and reports the rest; `ended` says why.
//
// A leader that answers slowly gets fewer packets, because the taps' rings fill up, and the node reports how many were
// lost. One capture runs at a time: a new one replaces the one before, and the leader has only one. A capture ends with
// the link to the leader.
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
// Stops any capture, and frees the node. Accepts NULL. The workers may still be running, or may have ended.
void capture_node_destroy(struct capture_node *n);

// Handles the leader's request to begin, continue or end a capture.
void capture_node_on_request(struct capture_node *n, const struct capture_request *request);
// Stops any capture, because the link to the leader is lost.
void capture_node_on_link_down(struct capture_node *n);
