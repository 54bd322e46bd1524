// The MTUs that an uplink may have, in bytes after the Ethernet header, and the packet buffers for them. A packet always lies in one buffer.
#pragma once

#include <stdint.h>

#define MTU_STANDARD_MAX 1700u // longer packets are jumbo frames
#define MTU_XDP_MAX 3000u // AF_XDP keeps a buffer within one page, and cards refuse XDP a little above this
#define MTU_MAX 9000u

struct mtu_class {
	uint16_t mtu_max;
	uint16_t buffer_bytes; // beside the headroom. AF_XDP takes 256 of them, and some cards use whole kilobytes only
};

// Returns the smallest class that holds `mtu`, or else the largest class.
static inline struct mtu_class mtu_class_of(uint32_t mtu)
{
	if (mtu <= MTU_STANDARD_MAX)
		return (struct mtu_class){ MTU_STANDARD_MAX, 2048 };
	return mtu <= MTU_XDP_MAX ? (struct mtu_class){ MTU_XDP_MAX, 3584 } : (struct mtu_class){ MTU_MAX, 9216 };
}
