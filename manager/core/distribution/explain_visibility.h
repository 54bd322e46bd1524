// Limits a tenant's `anantactl explain` queries and their answers to packets to its VIPs and from its DIPs.
//
// A trace goes from node to node with the packet that the last one would send. For a tenant that packet stays with the leader, so the
// tenant can neither read nor forge it. Pure.
#pragma once

#include "common/model/explain.h"
#include "manager/core/distribution/visibility.h"

// Where a connection's trace may go on. All 0: nowhere.
struct explain_trail {
	struct ip_addr vip;
	struct ip_addr to; // a DIP, or its via
	struct explain_packet packet;
	bool is_routed; // it is a member's packet to its next hop, so `vip` is only its destination
};

// Checks that the reader may send this `explain` query, and returns ERR_DENIED if not. If a tenant's query continues a
// trace, it also puts the trail's packet into the query.
NODISCARD int explain_visibility_admit(const struct sight *sight, const struct explain_trail *trail,
                                       struct explain_query *query, struct error *err);

// Removes the details that the reader may not see from the answer to an admitted query, and advances the trail.
void explain_visibility_filter(const struct sight *sight, const struct explain_query *query,
                               struct explain_answer *answer, struct explain_trail *trail);

// Returns true if the query asks a member's host about a packet from one of the reader's own members of the same
// network, or the host of one of the reader's closed VMs about a packet to that VM.
bool explain_is_for_receiver(const struct sight *sight, const struct explain_query *query);
