// The one rule for a new flow whose key another flow holds. It only plans: commit/open.h carries it out.
//
// A VM cannot tell two connections of one client address and port to one port of its own apart. In this order:
//
//   the old flow is reset, refused, only guessed, or the copy of a VM that has left  -->  it gives way
//   the new flow is translated by an endpoint, and a port is free                    -->  the VM is shown another client port
//   the old connection is over                                                       -->  it gives way
//   neither has a connection, and the new one comes through a VIP                    -->  the latest VIP speaks
//   the old SYN has no answer, and the filters have delivered the new one before it  -->  it gives way
//   otherwise                                                                        -->  the old flow stays
#pragma once

#include "hostagent/core/path/packet/decision.h"

// So many client ports are tried for a VM that has a connection with the client's own.
#define SHOWN_PORT_TRIES 16u

// How much of the rule a new flow may use. CLAIM_LATEST includes CLAIM_UNUSED, and each of the last two includes both.
enum claim { CLAIM_UNUSED, CLAIM_LATEST, CLAIM_SHOWN_PORT, CLAIM_DELIVERED };

// Clears the way for a new flow: plans the end of the flow `old`, or shows the VM another client port. Returns false if
// `old` stays in the way. `old` may be NULL.
bool opening_displaces(const struct agent *a, struct decision *d, const struct flow_entry *old, enum claim claim);

// Plans to open the flow d->tuple. Returns false, and leaves the decision as it was, if another flow keeps one of its
// keys.
bool opening_plan(const struct agent *a, struct decision *d, enum claim claim, uint32_t state, enum opening opening);

// Guesses from the ports which side began a connection that is older than its flow.
enum flow_direction opening_guess_first(const struct flow_tuple *t);

// Plans to open the flow d->tuple, for a caller that knows that both keys are free and has set d->hashes.
static inline void opening_decide(struct decision *d, uint32_t state, enum opening opening)
{
	d->flow = nullptr;
	d->flow_op = OP_OPEN;
	d->state = (uint8_t)state;
	d->opening = (uint8_t)opening;
	d->keeps_client = false;
}

// Returns true if the packet is a SYN that replaces the flow's connection, which is over (TIME_WAIT reuse).
// After a RST that came in, both the RST and the SYN may have been forged. The VM knows, and answers a SYN that it does
// not want with an ACK (RFC 5961 section 4). Another DIP than the flow's would not know, and no SYN from outside begins
// a flow of SNAT.
static inline bool opening_is_new_connection(const struct packet *p, const struct flow_entry *flow)
{
	if (!tcp_is_syn(p->ip.tcp_flags) || !flow_state_is_over(flow_entry_state(flow)))
		return false;
	return flow_entry_state(flow) != FLOW_RESET_IN || (!addr_ref_equal(flow->dip, p->dip) && !flow_entry_is_snat(flow));
}

// Returns the counter for a flow that a remote's packet begins in this state.
static inline enum opening opening_of_state(enum flow_state state)
{
	return state == FLOW_UDP_IN || state == FLOW_SYN ? OPENS_NEW : OPENS_ADOPTED;
}
