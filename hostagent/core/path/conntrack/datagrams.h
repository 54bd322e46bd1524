// The decisions of fragmented datagrams (common/packet/fragments.h).
//
// Only a first fragment has ports. It passes the stages as a whole packet does, and its decision is stored. The others get the same
// addresses in their IP headers, and nothing else: the checksum of TCP or UDP covers the whole datagram, and is corrected in the first one
// (RFC 3022 sections 4.1 and 6.3). Nothing is reassembled.
#pragma once

#include "hostagent/core/path/packet/decision.h"

#define AGENT_FRAGMENT_SLOTS (2 * FRAGMENT_SLOTS)

// Allocates the tables for n_datagrams at a time in each direction, at 1120 bytes for each. n_datagrams is a power of
// two and at least FRAGMENT_WAYS, and `seed` is random.
// Returns NULL if out of memory. The caller puts the result into agent->fragments.
struct agent_fragments *agent_fragments_create(uint32_t n_datagrams, uint64_t seed);
void agent_fragments_destroy(struct agent_fragments *f);

struct agent_released {
	uint16_t slot;
	enum drop_reason reason;
	struct fragment_decision decision;
};

// Takes the next held fragment whose wait is over. Its slot is free from now on. Returns false if there is none.
bool agent_next_fragment(struct agent *a, struct agent_released *ret_released);

// Releases the fragments that have waited too long, so that they are dropped. Call it as often as agent_expire_flows.
void agent_expire_fragments(struct agent *a, struct mono_time now);

// A datagram whose first fragment is on its way through the stages.
struct open_datagram {
	struct fragment_datagram *entry; // NULL: there is none
	enum flow_direction direction;
	bool is_kept;
	struct fragment_decision decision;
};

// Records a fragment in the table of datagrams. A first one opens *ret_datagram, and a later one becomes
// PACKET_LATER_FRAGMENT. Returns true if the fragment waits or is refused instead.
bool datagram_take(struct agent *a, struct packet *p, struct decision *d, struct open_datagram *ret_datagram);

// Stores the first fragment's decision in `datagram`. A datagram that gets another source also gets a new
// Identification.
void datagram_keep(const struct agent *a, const struct packet *p, struct decision *d, struct open_datagram *datagram);

// Records the first fragment's verdict for its datagram. The other fragments follow it if it got through, and are
// refused if it did not.
void datagram_close(struct agent *a, const struct open_datagram *datagram, const struct agent_packet *io);
