// Ethernet headers.
//
// They are written field by field straight into the frame: building a struct in memory and reading it back with wider loads costs a
// store-forwarding stall each time.
#pragma once

#include <string.h>

#include "common/base/bytes.h"
#include "common/packet/headers.h"

static inline bool mac_equal(const struct mac *a, const struct mac *b)
{
	return ((load32(a->bytes) ^ load32(b->bytes)) | (uint32_t)(load16(a->bytes + 4) ^ load16(b->bytes + 4))) == 0;
}

static inline bool mac_is_group(const struct mac *m)
{
	return (m->bytes[0] & 1) != 0;
}

static inline void eth_put(uint8_t *frame, const struct mac *dst, const struct mac *src, bool is_ip6)
{
	memcpy(frame, dst, MAC_BYTES);
	memcpy(frame + MAC_BYTES, src, MAC_BYTES);
	store16(frame + 2 * MAC_BYTES, be16_from(is_ip6 ? ETHER_IP6 : ETHER_IP4));
}
