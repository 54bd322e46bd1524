// The SYN-ACKs that a VM has replaced by a later one.
//
// A VM that uses SYN cookies may answer a repeated SYN with another sequence number, and then accepts the
// acknowledgement of either answer. A flow has room only for the latest number, so the earlier ones are kept here.
// If another flow's number takes the slot, the acknowledgement follows the chain like that of a split handshake.
// Threads: the worker.
#pragma once

#include "hostagent/core/path/state/state.h"

static inline uint64_t syn_acks_hash(const struct agent *a, const struct flow_entry *flow, uint32_t isn)
{
	return hash_mix64(((uint64_t)(flow - a->flows.entries) << 32 | isn) ^ a->flows.seed);
}

// Remembers the flow's present SYN-ACK if the VM now sends one with another sequence number. Call it before the flow
// learns of the new one.
static inline void syn_acks_on_sent(struct agent *a, const struct flow_entry *flow, uint32_t isn)
{
	if (flow_entry_served_state(flow) != FLOW_SYN_ACK || flow->vm_isn == isn)
		return;
	const uint64_t hash = syn_acks_hash(a, flow, flow->vm_isn);
	a->replaced_syn_acks[hash % AGENT_REPLACED_SYN_ACKS] = (uint32_t)(hash >> 32);
}

// Returns true if `ack` acknowledges any SYN-ACK that the VM of a half-open flow has sent.
static inline bool syn_acks_match(const struct agent *a, const struct flow_entry *flow, uint32_t ack)
{
	if (flow_entry_is_answer(flow, ack))
		return true;
	const uint64_t hash = syn_acks_hash(a, flow, ack - 1);
	return flow_entry_served_state(flow) == FLOW_SYN_ACK &&
	       a->replaced_syn_acks[hash % AGENT_REPLACED_SYN_ACKS] == hash >> 32;
}
