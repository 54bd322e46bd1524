// The chain: where a packet goes whose flow nobody here knows, of an endpoint whose DIPs have changed (docs/internals/connection-survival.md).
//
//   mux --mark 0--> DIP at position p of the bucket's owners ---> p + 1 ---> ... ---> last ---> 0 ---> ... ---> p - 1
//                                                                                                        | all were asked
//   a SYN at a DIP that gets no new connections ------------------- mark ADOPT --> owner 0, the present one: adopts it
//
//   flow known here                  delivered, before anyone asks this module; so also at the end of a chain
//   SYN, DIP gets new connections    a new flow
//   mark ADOPT                       a new flow, adopted
//   an owner was not asked yet       on to the latest of them
//   the bucket had more owners       the search goes on among those (owner_search.h)
//   all were asked                   adopted if this is the present owner, else to it, with the mark ADOPT
//
// Behind the packet, inside the outer one, lie the names of those who were asked, 4 bytes for each hop: what follows a packet there is padding
// to whoever delivers it. So everyone on anybody's list is asked, and nobody twice, also when lists differ.
// An earlier owner at which the flow has ended cannot tell a late packet from one of the client's next connection. It
// *defers*: it adds its name with all bits inverted, and gets the packet back if no other owner knows the flow.
// Where names are missing (a packet nearly as long as the MTU), the walk goes around the list by the counts
// in the mark; a DIP that is in none of its owners' places sends to owner 0, from where it is the same. Once lists were found to differ, each
// holder takes another one of its own owners with each hop then, so that two do not send it to and fro between them.
//
// Programs learn of a change at different times, so those asked may have different owners in mind. A walk goes on to the end of
// the list of whoever has the packet, even if enough have been asked by the count; and the mark carries seven bits of a hash of
// the first one's list: if anyone asked has another list, then an end without a finding proves nothing. TCP is then dropped
// (DROP_CHAIN_SKEW), and its sender repeats it when they agree, a moment later. To adopt it would be to let a VM that does not
// know the connection reset it.
//
// The mark is the Identification of the outer IPv4 header, which is free with DF set (RFC 6864), or the lower 16 bits of the flow
// label of the outer IPv6 header:
//
//   15 chained | 14 ADOPT | 13..7 whose list, 0: they differed | 6 passed the end of a list | 5..3 owners asked | 2..0 hops
//
// Never more than CHAIN_HOPS_MAX hops, whatever the views and the marks: each hop counts up, and at the limit there is none.
// With equal views OWNERS_MAX - 1 hops ask everyone, one more brings it to the present owner, and one more is for a start at
// somebody who is no owner.
//
// Packets that were cut out of a large frame of a mux count up from ENCAP_COUNTED, without bit 15, and say nothing.
//
// The marks of a mux (encap.h) lack bit 15, too. With ENCAP_PASSED_PIN, whoever knows the flow pins it anew.
// Pure: no state.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "common/packet/drop.h"
#include "common/packet/encap.h"
#include "hostagent/core/chain/mark.h"
#include "hostagent/core/config/owner_search.h"
#include "hostagent/core/config/owners.h"

#define CHAIN_ENDED_S 2u // after which no packet of an ended connection is expected any more

#define CHAIN_HOPS_MAX (OWNERS_MAX + 1)
#define CHAIN_NOT_OWNER OWNERS_MAX
#define CHAIN_NO_NAMES UINT32_MAX

// Who was asked, in order. It counts when there are as many as hops.
struct chain_asked {
	uint32_t n; // CHAIN_NO_NAMES: there is no room for them
	uint32_t names[CHAIN_HOPS_MAX];
};

// Of a DIP: its address, or of IPv6 what is left of its word (owners.h).
static inline uint32_t chain_name(uint64_t word)
{
	return (uint32_t)(word ^ word >> 32);
}

// Returns the name that an owner adds when it defers.
static inline uint32_t chain_deferred_name(uint32_t name)
{
	return ~name;
}

// To be called with each step to another DIP.
static inline void chain_asked_add(struct chain_asked *a, uint32_t name)
{
	if (a->n < CHAIN_HOPS_MAX)
		a->names[a->n++] = name;
}

enum chain_kind {
	CHAIN_SYN, // TCP that begins
	CHAIN_TCP, // in the middle of a connection
	CHAIN_UDP,
	CHAIN_ERROR, // an ICMP error, about a packet of the flow: adopted nowhere
};

struct chain_packet {
	enum chain_kind kind;
	uint16_t mark;
	uint32_t position; // of the DIP that has it, among the owners; CHAIN_NOT_OWNER
	uint32_t name; // of that DIP
	const struct chain_asked *asked; // before it
	bool is_present; // that DIP gets new connections
	bool can_adopt; // it serves the endpoint, by its configuration
	bool has_ended_flow; // that DIP is an earlier owner, and a connection with this tuple has ended there
};

enum chain_action { CHAIN_ADOPT, CHAIN_FORWARD, CHAIN_DROP, CHAIN_SEARCH };

struct chain_step {
	enum chain_action action;
	struct addr_ref to; // of CHAIN_FORWARD, as what follows
	uint16_t mark; // of CHAIN_SEARCH, too
	enum drop_reason reason; // of CHAIN_DROP
};

// Of a packet whose flow is not known where it is.
struct chain_step chain_decide(const struct bucket_owners *owners, const struct chain_packet *p);

// The mark with which a search goes on from a holder that has these owners.
uint16_t chain_search_mark(const struct bucket_owners *owners, uint16_t mark, enum search_round round);

// Of a packet whose search has found nothing.
struct chain_step chain_end_search(const struct bucket_owners *owners, const struct chain_packet *p);

static inline uint32_t chain_position(const struct bucket_owners *owners, struct addr_ref dip)
{
	for (uint32_t i = 0; i < owners->n; i++)
		if (addr_ref_equal(owners->dips[i], dip))
			return i;
	return CHAIN_NOT_OWNER;
}
