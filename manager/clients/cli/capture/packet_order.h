// Captured packets of many nodes, put into the order of their times. Each node's come in order, but later or earlier than those of others: so
// they wait here for a while, and leave the oldest first.
#pragma once

#include <stdbool.h>

#include "common/wire/capture.h"

struct ordered_packet {
	struct captured_packet packet; // its bytes are for memory_free
	uint64_t number; // as they came: of equal times the first goes first
	uint32_t interface;
};

struct packet_order {
	uint32_t n;
	uint32_t capacity;
	struct ordered_packet *heap; // the oldest first
	uint64_t n_ever;
	uint64_t n_bytes; // in memory
};

void packet_order_fini(struct packet_order *o);

// Takes the packet over, and leaves it without bytes. ERR_NO_MEMORY: it is still the caller's.
NODISCARD int packet_order_put(struct packet_order *o, struct captured_packet *packet, uint32_t interface);

// The oldest one, which is the caller's then. False: there is none.
bool packet_order_take(struct packet_order *o, struct ordered_packet *ret_packet);
