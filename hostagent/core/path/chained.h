// The chain as packets take it: what chain.h decides, done to frames; internal to the core.
//
// DIPs of one host share one flow table, so what is not known to one of them is to none: a step to a DIP of this host is taken
// without leaving it.
#pragma once

#include "common/packet/icmp_error.h"
#include "hostagent/core/path/agent.h"

// Is the outer header of an encapsulated packet, or of one that was sent on, of IPv6?
static inline bool chained_outer_is_ip6(const struct agent_packet *p)
{
	return p->frame[ETH_BYTES] >> 4 == 6;
}

// The hop mark of an encapsulated packet that has no verdict yet, or was sent on: its outer Identification, or the lower 16 bits of its
// outer flow label.
static inline be16 chained_mark(const struct agent_packet *p)
{
	if (__builtin_expect(chained_outer_is_ip6(p), 0))
		return load16(p->frame + ETH_BYTES + 2);
	return ((const struct ip4_header *)(p->frame + ETH_BYTES))->id;
}

// An encapsulated TCP or UDP packet whose flow is not known here, of an endpoint with these owners. True: it is to be adopted, by
// p->dip, behind p->port, which may be another DIP of this host than before. False: it has its verdict.
bool chained_adopts(struct agent *a, struct agent_packet *p, const struct endpoint_owners *owners);

// Of an adopted packet whose endpoint no longer lists p->dip. True: affinity keeps its client there, and p->dip_port is set.
bool chained_find_kept_port(const struct agent *a, struct agent_packet *p, const struct endpoint_owners *owners);

// Has the flow's connection ended a while ago? A packet that fits it then may be of the client's next connection from that port, which began
// at another owner. The last packets of its own connection come sooner, and are spared the question.
#define CHAINED_ENDED_S 2u
static inline bool chained_has_ended(const struct agent *a, const struct flow_entry *flow)
{
	return flow_state_is_over(flow_entry_state(flow)) && flow_entry_is_balanced(flow) &&
	       flow_entry_idle_s(&a->flows, flow) >= CHAINED_ENDED_S;
}

// Of a packet of such a flow. The other owners are asked first, but only by the present one, to which the chain brings back what nobody knows.
// A search passes it by. True: it is the flow's. False: it has its verdict.
bool chained_keeps_ended(struct agent *a, struct agent_packet *p, const struct flow_entry *flow);

// Would what the remote of this flow sends to the VIP come to this host: from the muxes, as the bucket is one's of its DIPs, or by the
// chain, as it was?
enum chained_way { CHAINED_NOT_BACK, CHAINED_BY_CHAIN, CHAINED_FROM_MUXES };
enum chained_way chained_way_back(const struct agent *a, const struct flow_tuple *tuple);

// Who owned the bucket of this flow, as far as they are known here: the present owner first. False: it is of no endpoint that this host serves.
bool chained_owners(const struct agent *a, const struct flow_tuple *tuple, struct bucket_owners *ret_owners);

// The same with an ICMP error about a flow that is not known here; it always has its verdict then.
void chained_error(struct agent *a, struct agent_packet *p, const struct icmp_error *error);

// A fragment of a packet that was sent on, to the same owner with the same mark.
void chained_follow(struct agent *a, struct agent_packet *p, struct addr_ref to, uint16_t mark);

// A packet of this flow came with one of CHAIN_MARKS_DETOUR: the muxes should know where it belongs.
void chained_found(struct agent *a, const struct agent_packet *p, const struct flow_entry *flow);

// Where the packets of a flow through an endpoint go by now, as far as this agent knows.
enum chained_owner {
	CHAINED_HERE, // to its own DIP
	CHAINED_ELSEWHERE, // its bucket has another owner
	CHAINED_OUT, // likewise, and its DIP gets no new flows: it is drained, unhealthy or was removed
};
enum chained_owner chained_owner_of(const struct agent *a, const struct flow_entry *flow);

// Is it CHAINED_OUT? That takes less.
bool chained_is_out(const struct agent *a, const struct flow_entry *flow);

// A packet that is to be sent on is longer than `most` bytes: it is dropped, and its sender is told, unless it could have been cut.
void chained_refuse_too_big(struct agent *a, struct agent_packet *p, uint32_t most);
