// Tells the packets of real clients from floods and scans, among those that a VIP's limits drop. mux/core/overload/limit_watch.h judges the
// counts.
//
// A client sends to an endpoint, offers TCP options in its SYN, retransmits it, and sends no ACK without a SYN.
// Cost: none for admitted packets other than SYNs. Threads: one worker, which gets all packets of a connection.
#pragma once

#include "mux/core/path/pipeline.h"

#define LIMIT_SIGNS_SYNS 32768 // a later SYN replaces an earlier one

struct limit_signs { // all 0 at first
	struct seen_syn {
		uint32_t tag; // of its addresses and ports
		uint16_t isn : 15; // the lowest bits
		uint16_t is_dropped : 1;
		uint16_t tick;
	} syns[LIMIT_SIGNS_SYNS];
	uint32_t last_dropped_client[VIP_SLOTS_MAX]; // a hash
};

// A packet to a VIP with limits.
struct limited_packet {
	const struct mux_tables *tables;
	const uint8_t *frame;
	const struct parsed *parsed;
	uint32_t slot;
};

void limit_signs_on_syn(struct limit_signs *s, struct mux_worker *w, const struct limited_packet *l, bool is_dropped);

// For all other packets.
void limit_signs_on_dropped(const struct limit_signs *s, struct mux_worker *w, const struct limited_packet *l);
