// The burst path (burst.h) of the usual SYN, whose keys are free and which the walls allow. It opens its flow like any other (commit/open.h).
// syn_burst_deliver and syn_burst_send take a parsed packet for which stage 2 has found no candidate.
#pragma once

#include "hostagent/core/path/burst/burst.h"

// Returns true if the packet is a plain, unfragmented SYN for which no candidate flow was found.
static HOT_PATH bool syn_burst_may_take(const struct packet *p)
{
	return p->kind == PACKET_FLOW && tcp_is_syn(p->ip.tcp_flags) && p->candidate == FLOW_NO_CANDIDATE &&
	       p->notes == 0 && !packet_is_piece(p);
}

// Prefetches the slots that lead to a SYN's meter and to its endpoint's owners. The SYN must have its target.
void syn_burst_prefetch_slots(const struct agent *a, const struct packet *p);
// Prefetches a SYN's meter and its endpoint's owners. Call it a round after syn_burst_prefetch_slots.
void syn_burst_prefetch_items(const struct agent *a, const struct packet *p);

// Opens the flow of a SYN to an endpoint without a history, and delivers the SYN. The packet must have its target.
// Returns false if it leaves the burst path, unchanged.
bool syn_burst_deliver(struct agent *a, struct agent_packet *io);

// Opens the flow of a SYN from a DIP with SNAT, and sends the SYN. Returns false if it leaves the burst path,
// unchanged.
bool syn_burst_send(struct agent *a, struct agent_packet *io);
