// Logs each change of a VIP's active server, and keeps it for the leader, which makes an event of it.
//
// A move often coincides with the leader's death, so it is sent again to each new leader until a link has lasted for
// MOVE_REPORTS_KEEP_S. The leader drops duplicates. Nothing is saved. Threads: the control thread.
#pragma once

#include "common/io/node/node_troubles.h"
#include "mux/core/segment/segment.h"

#define MOVE_REPORTS_KEEP_S 30

struct move_reports {
	const struct node_troubles *troubles; // has the link, and must be part of every status
	const struct store *store;
	bool has_leader;
	uint32_t linked_s; // since the last sending
	uint32_t n_sent; // over the present link
	uint32_t n;
	struct vip_move items[VIP_MOVES_MAX]; // the latest ones, oldest first
};

// Takes the segment's new moves, logs them, and sends them to the leader if there is one.
void move_reports_collect(struct move_reports *r, struct segment *segment);
// Records whether there is a leader, and sends a new one all stored moves.
void move_reports_set_leader(struct move_reports *r, bool has_leader);
// Forgets the moves once the link has lasted for MOVE_REPORTS_KEEP_S after they were sent. Call it every second.
void move_reports_on_second(struct move_reports *r);
