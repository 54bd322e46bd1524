// Captured packets of many nodes, put into the order of their times. Each node's come in order, but later or earlier than those of others: so
// they wait here for a while, and leave the oldest first.
#pragma once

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

// Queues a packet and takes ownership of its bytes, so that *packet has none afterwards. Returns ERR_NO_MEMORY if out
// of memory, and the caller then still owns them.
NODISCARD int packet_order_put(struct packet_order *o, struct captured_packet *packet, uint32_t interface);

// Removes the oldest packet from the queue and hands it to the caller. Returns false if the queue is empty.
bool packet_order_take(struct packet_order *o, struct ordered_packet *ret_packet);
