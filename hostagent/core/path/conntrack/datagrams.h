// The decisions of fragmented datagrams (common/packet/fragments.h).
//
// Only a first fragment has ports. It passes the stages as a whole packet does, and its decision is stored. The others get the same
// addresses in their IP headers, and nothing else: the checksum of TCP or UDP covers the whole datagram, and is corrected in the first one
// (RFC 3022 sections 4.1 and 6.3). Nothing is reassembled.
#pragma once

#include "hostagent/core/path/packet/decision.h"

#define AGENT_FRAGMENT_SLOTS (2 * FRAGMENT_SLOTS)

// Room for n_datagrams at a time (a power of two, FRAGMENT_WAYS or more) each way; 1120 bytes for each. NULL: no memory. The caller
// puts it into agent->fragments. `seed` is random.
struct agent_fragments *agent_fragments_create(uint32_t n_datagrams, uint64_t seed);
void agent_fragments_destroy(struct agent_fragments *f);

struct agent_released {
	uint16_t slot;
	enum drop_reason reason;
	struct fragment_decision decision;
};

// The next fragment that waits no more; its slot is free from now on. False: there is none.
bool agent_next_fragment(struct agent *a, struct agent_released *ret_released);

// What waited too long is released, to be dropped. As often as agent_expire_flows.
void agent_expire_fragments(struct agent *a, struct mono_time now);

// A datagram whose first fragment is on its way through the stages.
struct open_datagram {
	struct fragment_datagram *entry; // NULL: there is none
	enum flow_direction direction;
	bool is_kept;
	struct fragment_decision decision;
};

// Notes a fragment. A first one opens *ret_datagram, and a later one becomes PACKET_LATER_FRAGMENT. True: it waits or is refused instead.
bool datagram_take(struct agent *a, struct packet *p, struct decision *d, struct open_datagram *ret_datagram);

// Keeps the first fragment's decision. One that gets another source also gets a new Identification.
void datagram_keep(const struct agent *a, const struct packet *p, struct decision *d, struct open_datagram *datagram);

// The first fragment has its verdict. The others follow it if it got through.
void datagram_close(struct agent *a, const struct open_datagram *datagram, const struct agent_packet *io);
