// Which packets a capture is about. All that is given must be found in a packet, as it came or as it was sent on: a reply of a VM, say, has
// the VIP only when it leaves. Anywhere in it counts: in a tunnel, and in what an ICMP error quotes.
#pragma once

#include "common/packet/capture/headers.h"

enum capture_condition {
	CAPTURE_VIP = 1,
	CAPTURE_CLIENT = 2,
	CAPTURE_DIP = 4,
	CAPTURE_PORT = 8, // either one, of the client or of the service
	CAPTURE_PROTOCOL = 16,
};

// What the way through a mux or agent never brings into a packet that had it not.
#define CAPTURE_LASTING (CAPTURE_CLIENT | CAPTURE_PROTOCOL)

struct capture_filter {
	uint32_t conditions; // that must hold
	uint8_t vip[IP6_ADDR_BYTES]; // IPv4 as v4-mapped
	uint8_t client[IP6_ADDR_BYTES];
	uint8_t dip[IP6_ADDR_BYTES];
	be16 port;
	uint8_t protocol;
};

// Returns the filter's conditions that hold for these headers. A fragment without ports matches any port.
uint32_t capture_filter_find(const struct capture_filter *f, const struct capture_headers *h);
