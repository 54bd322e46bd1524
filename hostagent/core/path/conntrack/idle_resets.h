// RST-on-idle: when a connection of a VIP that wants it (`idle.reset`) has been silent for too long, both of its ends are told,
// instead of finding out when they speak again. Internal to the core, but for agent_next_idle_frame (agent.h).
//
// A RST is believed only with the very number that its receiver expects next (RFC 9293 section 3.10.7.4, RFC 5961 section 3.2), and
// flows keep none: they would cost every packet. So the VM is asked. A segment far from what it can be is answered by an ACK (RFC 9293
// section 3.10.7.4), which says both: SEG.SEQ, what the remote expects next, and SEG.ACK, what the VM does itself.
//
//   ESTABLISHED --silent for too long: a query to the VM--> ASKED --its ACK: a RST to each end--> RESET
//   ASKED --anything else, of either end--> on as if nothing had been    --10 s without an answer--> forgotten, silently
//
// The machine is asked even without `idle.reset`, and its ACK then keeps the flow. Such a query has the machine's own
// MAC address as its source, and the filters answer it for an open socket, since a stateful firewall would drop it.
// A VM's ACK likewise keeps a flow whose bucket has moved, since only that flow keeps the VM in the owner history.
//
// In one of 2^32 / window cases the query falls inside the window, and is not answered. Nor is it answered by stacks
// that drop segments without the timestamps that they agreed on (RFC 7323 section 3.2).
// Capacity: IDLE_WORDS_MAX frames to be sent; when they are too many, flows wait for the next round of expiry. Nothing is asked
// when the table needs the room. Cost: nothing for packets of a connection that is alive. Threads: the worker.
#pragma once

#include "hostagent/core/path/packet/addresses.h"

// Queues a frame about an idle flow, or an aborted one (failover.h). Returns false if there is no room.
bool idle_resets_queue(struct agent *a, const struct flow_entry *e, enum idle_word_kind kind, be32 seq);

// Queues a query to the VM of an expired flow, if its VIP wants resets, its DIP is the machine's, or its bucket has
// moved. Returns true if the flow must stay, because its VM is being queried or will be.
bool idle_resets_ask(struct agent *a, struct flow_entry *e);

// Returns true if this packet of a VM answers the query about its idle flow.
static inline bool idle_resets_is_answer(const struct packet *p, const struct flow_entry *e)
{
	return flow_entry_state(e) == FLOW_ASKED && packet_is_bare_ack(p);
}

// Queues the remote's RST, which needs the answer's sequence number.
void idle_resets_on_answer(struct agent *a, const struct packet *p, const struct flow_entry *e);

// Takes the next queued frame into *ret_word, and returns its flow. Returns NULL if there is none.
const struct flow_entry *idle_resets_next(struct agent *a, struct idle_word *ret_word);
