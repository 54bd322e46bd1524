// The search for a TCP connection that may have begun at a stand-in (docs/internals/failover.md). It runs only for
// packets that a mux has marked with ENCAP_UNSETTLED, and the ordinary chain follows if it finds nothing.
//
//   the bucket's owners --> from a random DIP to the last --> all DIPs --> on request, one silent or dead DIP
//
// A packet is lost at a host that is down, and agents do not know which ones are. So each packet takes its own way: it
// goes up or down the addresses, and leaves out the first round half of the time if the mux avoids one of the owners.
// A retransmission then gets past the host that swallowed the original.
// Rounds only rise, and so does the address within a round. A packet cannot loop, whatever each agent knows.
//
// Its mark is that of owner_search.h without hops: 15 chained | 11 owes silent | 10 asks silent | 9 down | 8..7 round | 6..3 all set | 2..0 zero
#pragma once

#include "hostagent/core/path/conntrack/owners.h"

// Returns true if the tunnel mark is that of a search for a stand-in.
static inline bool stand_in_search_has_begun(uint16_t mark)
{
	return (mark & (SEARCH_MARK_MASK | CHAIN_MARK_HOPS)) == SEARCH_MARK;
}

// Returns true if a packet with this tunnel mark must begin or continue a search for a stand-in.
static inline bool stand_in_search_is_due(uint16_t mark)
{
	return encap_is_marked(mark, ENCAP_UNSETTLED) || stand_in_search_has_begun(mark);
}

// Returns the search's next step for a packet at `dip`, which does not know its flow. CHAIN_ADOPT means that all DIPs
// were asked.
struct chain_step stand_in_search_step(const struct agent *a, const struct endpoint_owners *owners,
                                       const struct chain_flow *f, struct addr_ref dip, uint16_t mark);
