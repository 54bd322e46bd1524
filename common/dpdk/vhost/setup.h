// Listens to the messages by which QEMU sets up a card: admits its rings, and knows why a connection failed, which librte_vhost only logs.
// Threads: librte_vhost's, or the control thread while there is no connection. Any may read `refusal` and `is_postcopy`.
#pragma once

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

// Inspects a vhost-user message before librte_vhost handles it. Returns false if the connection must end.
bool vhost_setup_on_message(struct vhost_setup *s, const void *message);

// Records that librte_vhost has handled a message successfully, and checks that descriptors remain to spare.
void vhost_setup_on_handled(struct vhost_setup *s);

// Recovers the device's position in a packed ring, once per connection and not during post-copy. Call it when any ring
// is ready, before a worker uses it.
void vhost_setup_on_ring(struct vhost_setup *s, int vid, uint16_t ring_idx);

// Sets `refusal` for a connection that has ended, and resets the state for the next one. Call it while librte_vhost
// still holds the connection's memory and descriptors.
void vhost_setup_on_end(struct vhost_setup *s);

// Returns the resource that the process lacks for another NIC, in words for operators, or NULL if it lacks none.
const char *vhost_setup_find_shortage(void);

// Returns true if this process can use userfaultfd, which a post-copy migration needs.
bool vhost_setup_can_postcopy(void);
