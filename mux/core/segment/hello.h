// The datagram by which two muxes of a subnet tell each other that they are alive (docs/internals/segment.md).
//
// It is signed with a key that is derived from the cluster's. Where ownership is enforced, agents cannot derive it.
// The penalties follow in a trailer with a signature of its own, then a short signature, and then the signed bids.
// A hello that echoes no stamp may end before the bids.
// Each further page of bids goes in a copy of the hello, with the same stamp.
// Pure. Fuzz target: tests/fuzz/segment/fuzz_segment.c.
#pragma once

#include "common/model/cluster_keys.h"
#include "common/model/ip_addr.h"
#include "common/packet/parse.h"
#include "mux/core/segment/bids.h"
#include "mux/core/segment/penalties.h"
#include "mux/core/segment/priorities.h"

#define HELLO_PORT 7405
#define HELLO_BYTES 96 // without the trailer
#define HELLO_BYTES_MAX (HELLO_BYTES + 10 + 4 * PENALTIES_LISTED_MAX + 23 + 10 * BIDS_PER_PAGE + 6 * PRIORITIES_MAX)

struct hello {
	struct ip_addr from;
	struct ip_addr to;
	struct mac mac; // the sender's
	enum hello_level level;
	enum hello_level seen_level; // the receiver's, as the sender knows it
	uint8_t n_returns; // a change asks the receiver to announce its VIPs again
	uint64_t stamp; // the sender's clock, in microseconds from a random start
	uint64_t echo; // the last stamp that the sender has had from the receiver
	uint64_t digest; // of the VIPs that the sender could hold
	uint64_t version; // of its configuration
	struct penalties penalties;
	struct bids bids;
	struct priorities priorities; // they travel with the bids
};

static inline bool hello_has_port(const struct parsed *p)
{
	return p->protocol == IP_PROTO_UDP && p->dst_port == be16_from(HELLO_PORT);
}

// Writes a signed hello as a whole Ethernet frame, and returns its length.
uint32_t hello_encode(const struct hello *h, uint64_t cluster_id, const struct cluster_key *key,
                      const struct mac *next_hop, uint8_t *frame);

// Verifies and decodes a hello. Returns false if it is malformed, from another cluster, or not signed with a valid key.
bool hello_decode(const uint8_t *frame, const struct parsed *p, uint64_t cluster_id, const struct cluster_keys *keys,
                  struct hello *ret_hello);
