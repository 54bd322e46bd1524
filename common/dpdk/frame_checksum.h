// Checksums that a VM's card or the kernel left for somebody else to complete, and those that a large frame is sent with.
// Threads: any; frames are the caller's.
#pragma once

#include <rte_mbuf.h>
#include <stdbool.h>

#include "common/base/error.h"
#include "common/dpdk/frame_port.h"
#include "common/packet/parse.h"

// The headers of a frame of IPv4 or IPv6 whose first buffer holds them all. Other frames: DROP_ETHER_TYPE.
enum drop_reason frame_read_headers(const struct rte_mbuf *m, struct parsed *ret_parsed);

// May a frame be made of packets with so many payload bytes each, at the least and at the most? Linux's own least is TCP_MIN_SND_MSS: less would
// make thousands of packets of a frame.
static inline bool frame_may_have_segments(const struct parsed *ip, uint32_t segment_bytes)
{
	return segment_bytes >= 48 && ip->l4_off + 60 + segment_bytes <= FRAME_ORDINARY_BYTES; // with all options of TCP
}

// Sums all from `start` on into the field `offset` bytes behind it, which holds the pseudo header's sum: the Internet checksum, or, where that
// field can only be SCTP's, CRC32c (RFC 9260 appendix A). The frame is linear. False: there is no such place in it.
NODISCARD bool frame_complete_checksum(struct rte_mbuf *m, uint32_t start, uint32_t offset);

// Turns a frame from librte_vhost or virtio's driver into what frame_port.h promises. False: no packet can be made of it.
NODISCARD bool frame_accept_from_virtio(struct rte_mbuf *m);

// Writes into a large frame's TCP checksum the sum of its pseudo header with the length, which Linux wants with a segment size (virtio 1.2,
// section 5.1.6.2).
void frame_write_pseudo_sum(struct rte_mbuf *m, const struct parsed *ip);

// How many packets a frame stands for: 1, unless it is a large one.
uint32_t frame_count_segments(const struct rte_mbuf *m);

static inline uint32_t frame_packets(const struct rte_mbuf *m)
{
	return __builtin_expect(frame_is_large(m), 0) ? frame_count_segments(m) : 1;
}
