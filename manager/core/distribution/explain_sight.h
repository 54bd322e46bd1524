// What a tenant may ask with `anantactl explain`, and what it is told: packets to its VIPs, and from its DIPs.
//
// A trace goes from node to node with the packet that the last one would send. For a tenant that packet stays with the leader, so the
// tenant can neither read nor forge it. Pure.
#pragma once

#include "common/model/explain.h"
#include "manager/core/distribution/sight.h"

// Where a connection's trace may go on. All 0: nowhere.
struct explain_trail {
	struct ip_addr vip;
	struct ip_addr to; // a DIP, or its via
	struct explain_packet packet;
	bool is_routed; // it is a member's packet to its next hop, so `vip` is only its destination
};

// Puts the trail's packet into a query that continues it. ERR_DENIED.
NODISCARD int explain_sight_admit(const struct sight *sight, const struct explain_trail *trail,
                                  struct explain_query *query, struct error *err);

// Removes from the answer to an admitted query what the reader may not see, and moves the trail on.
void explain_sight_filter(const struct sight *sight, const struct explain_query *query, struct explain_answer *answer,
                          struct explain_trail *trail);

// Does it ask a member's host about a packet from one of the reader's own members of the same network?
bool explain_is_for_receiver(const struct sight *sight, const struct explain_query *query);
