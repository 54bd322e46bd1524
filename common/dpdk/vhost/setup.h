// Listens to the messages by which QEMU sets up a card: admits its rings, and knows why a connection failed, which librte_vhost only logs.
// Threads: librte_vhost's, or the control thread while there is no connection. Any may read `refusal` and `is_postcopy`.
#pragma once

#include <stdbool.h>

#include "common/dpdk/vhost/ring_memory.h"

#define VHOST_SPARE_FDS 64 // that rings leave to the rest of the program

struct vhost_setup {
	const char *_Atomic refusal; // why the agent has refused the card, in words for operators; NULL: it has not
	atomic_bool is_postcopy; // pages of the VM are still on the host that it comes from
	// Of this connection:
	const char *failure; // the refusal, should it end now
	bool is_refused;
	bool has_started[2 * VHOST_PAIRS_MAX];
	struct ring_memory memory;
};

void vhost_setup_init(struct vhost_setup *s);

// Before librte_vhost handles a message. False: the connection is to end.
bool vhost_setup_on_message(struct vhost_setup *s, const void *message);

// After it has handled one with success.
void vhost_setup_on_handled(struct vhost_setup *s);

// A ring is ready, and no worker has used it yet.
void vhost_setup_on_ring(struct vhost_setup *s, int vid, uint16_t ring_idx);

// The connection has ended; librte_vhost still holds its memory and descriptors.
void vhost_setup_on_end(struct vhost_setup *s);

// What the process lacks for another card, in words for operators. NULL: nothing.
const char *vhost_setup_find_shortage(void);

// Does the kernel allow this process what a post-copy migration needs?
bool vhost_setup_can_postcopy(void);
