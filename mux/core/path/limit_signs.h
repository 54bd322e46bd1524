// Tells the packets of real clients from floods and scans, among those that a VIP's limits drop.
// mux/core/overload/limit_watch.h evaluates the counts.
//
// A client sends to an endpoint, offers TCP options in its SYN, retransmits it, and sends no ACK without a SYN.
// Cost: none for admitted packets other than SYNs. Threads: one worker, which gets all packets of a connection.
#pragma once

#include "mux/core/path/pipeline.h"
#include "mux/core/overload/seen_syns.h"

// A packet to a VIP with limits.
struct limited_packet {
	const struct mux_tables *tables;
	const uint8_t *frame;
	const struct parsed *parsed;
	uint32_t slot;
	uint64_t now_us; // by the clock of the limits
};

// Counts a SYN. If it looks like a client's, also records it, and counts a retransmission or a repeated drop.
void limit_signs_on_syn(struct seen_syns *s, struct mux_worker *w, const struct limited_packet *l, bool is_dropped);

// Counts a dropped packet other than a SYN, if it seems to belong to an open connection to a service.
void limit_signs_on_dropped(const struct seen_syns *s, struct mux_worker *w, const struct limited_packet *l);
