// Recognises the control packets of single-hop BFD (RFC 5881). Pure.
#pragma once

#include "common/packet/parse.h"

enum { BFD_PORT = 3784 };

struct bfd_packet { // RFC 5880 section 4.1
	uint8_t version_diag;
	uint8_t state_flags;
	uint8_t detect_multiplier;
	uint8_t length;
	be32 discriminators[2];
	be32 desired_tx_us;
	be32 required_rx_us;
	be32 required_echo_us;
} PACKED;

struct parsed_bfd {
	const struct bfd_packet *packet; // NULL: it is none
	bool is_ip6;
	const uint8_t *addrs; // the source, and then the destination
};

// Finds the BFD control packet in any frame. The result's `packet` is NULL if there is none, or if the frame has passed
// a router.
struct parsed_bfd bfd_parse(const uint8_t *frame, uint32_t len);

bool bfd_is_up(const struct bfd_packet *packet);
