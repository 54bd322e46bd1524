// Large frames (frame_port.h) in packet buffers: cut into ordinary ones, and made of those by merging. common/packet/segments.h has the rules.
//
//   struct large_cut cut;
//   if (!large_cut_begin(&cut, frame, pool)) drop(frame)              // no packets can be made of it
//   while ((n = large_cut_next(&cut, pool, packets, 32)) > 0) ...     // linear ones, complete; the caller's
//   drops += cut.segments.n_left;                                     // not 0 when the pool is empty
//   rte_pktmbuf_free(frame);
//
// Any thread, with frames that nobody else has. Nothing is kept between calls, and nothing allocated but packets.
#pragma once

#include <rte_mbuf.h>
#include <stdint.h>

#include "common/base/error.h"
#include "common/packet/segments.h"

#define MERGE_FLOWS 8 // whose segments may alternate in a burst

struct large_cut {
	struct segments segments;
	const struct rte_mbuf *part; // where the payload goes on
	uint32_t part_off;
};

// Prepares to cut a large frame into packets. Returns false if segments_begin rejects the frame, or if its packets do
// not fit the pool's buffers.
NODISCARD bool large_cut_begin(struct large_cut *c, const struct rte_mbuf *frame, const struct rte_mempool *pool);

// Writes up to n of the remaining packets, in order, into buffers from the pool. Returns their number, which is 0 if
// none remain or the pool is empty.
uint16_t large_cut_next(struct large_cut *c, struct rte_mempool *pool, struct rte_mbuf **packets, uint16_t n);

// Returns true if the large frame has an outer header.
bool large_frame_is_in_tunnel(const struct rte_mbuf *frame);

// Merges the TCP segments of a burst for one port into large frames, in place, and returns how many frames remain. The
// frames of one flow stay in order, as do those that are not TCP. It copies and moves no payload, but reads that of the
// merged segments once, for their checksums.
uint16_t large_frames_merge(struct rte_mbuf **frames, uint16_t n);
