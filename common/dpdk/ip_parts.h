// An IPv4 packet in a buffer that is longer than what it goes to takes: cut into fragments (common/packet/ip4_cut.h).
#pragma once

#include <rte_mbuf.h>
#include <stdint.h>

#include "common/base/error.h"

#define IP_PARTS_MAX 64

// Fragments a linear frame whose IPv4 packet is longer than most_bytes. The first fragment stays in the frame's buffer,
// and the others get buffers from the pool. Returns the number of fragments, which are in order and belong to the
// caller.
// Returns 0 if there are too few buffers or too many fragments. The caller then still owns the frame, which may already
// be truncated.
NODISCARD uint16_t ip_parts_cut(struct rte_mbuf *frame, uint16_t most_bytes, struct rte_mempool *pool,
                                struct rte_mbuf *ret_parts[IP_PARTS_MAX]);
