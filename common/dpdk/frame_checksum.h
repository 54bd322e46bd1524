// Checksums that a VM's card or the kernel left for somebody else to complete, and those that a large frame is sent with.
// Threads: any; frames are the caller's.
#pragma once

#include <rte_mbuf.h>

#include "common/base/error.h"
#include "common/dpdk/frame_port.h"
#include "common/packet/parse.h"

// Parses the headers of an IPv4 or IPv6 frame, which must all lie in its first buffer. Returns DROP_ETHER_TYPE for
// other frames.
enum drop_reason frame_read_headers(const struct rte_mbuf *m, struct parsed *ret_parsed);

// Returns true if a large frame may be cut into packets with `segment_bytes` of payload each. The lower limit is
// Linux's TCP_MIN_SND_MSS, since less would make thousands of packets of one frame.
static inline bool frame_may_have_segments(const struct parsed *ip, uint32_t segment_bytes)
{
	return segment_bytes >= 48 && ip->l4_off + 60 + segment_bytes <= FRAME_ORDINARY_BYTES; // with all options of TCP
}

// Completes a partial checksum of a linear frame. It sums all bytes from `start` on into the field at `start` +
// `offset`, which holds the pseudo header's sum. It uses the Internet checksum, or CRC32c if the field can only be
// SCTP's (RFC 9260 appendix A). Returns false if the field lies outside the frame.
NODISCARD bool frame_complete_checksum(struct rte_mbuf *m, uint32_t start, uint32_t offset);

// Converts a frame from librte_vhost or virtio's driver to the form that frame_port.h describes. Returns false if no
// packet can be made of the frame.
NODISCARD bool frame_accept_from_virtio(struct rte_mbuf *m);

// Writes the sum of the pseudo header, with the length, into a large frame's TCP checksum. Linux expects that in a
// frame that has a segment size (virtio 1.2, section 5.1.6.2).
void frame_write_pseudo_sum(struct rte_mbuf *m, const struct parsed *ip);

// Returns the number of packets that a large frame stands for, or 1 if it cannot be cut.
uint32_t frame_count_segments(const struct rte_mbuf *m);

// Returns the number of packets that a frame stands for, which is 1 unless the frame is large.
static inline uint32_t frame_packets(const struct rte_mbuf *m)
{
	return __builtin_expect(frame_is_large(m), 0) ? frame_count_segments(m) : 1;
}
