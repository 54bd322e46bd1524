// Messages of Fastpath, and the ways they and packets take to the other VM's host; internal to the core.
#pragma once

#include "hostagent/core/path/agent.h"
#include "hostagent/core/path/fastpath.h"

// Another number than all those of a long time before; never 0.
static inline uint32_t fastpath_new_count(struct fastpath *f)
{
	f->last_count += f->last_count == UINT32_MAX ? 2 : 1;
	return f->last_count;
}

// The 32 bits of a way that a message names. False: nothing can be sent there from here.
bool fastpath_way_parse(const struct agent *a, const struct pin_addr *way, struct addr_ref *ret_way);

// Does it lead to a VM of this host? `way6`: of IPv6 its 16 bytes.
bool fastpath_way_is_here(const struct agent *a, struct addr_ref way, const uint8_t *way6);

// The outer header in front of p->ip, and the frame's beginning and length.
void fastpath_encapsulate(const struct agent *a, struct agent_packet *p, struct addr_ref way, const uint8_t *way6);

// Puts an offer or a question about a flow into the queue: an offer goes by the muxes, a question the flow's own way.
void fastpath_say(struct agent *a, const struct flow_entry *flow, enum fastpath_kind kind, uint32_t count);

// The same with the answer to a message that came for this DIP.
void fastpath_answer(struct agent *a, struct addr_ref dip, const struct fastpath_message *m, enum fastpath_kind kind,
                     uint32_t count);

// Turns a VM's SYN-ACK, which is translated by now, into an offer that brings it.
void fastpath_offer_with(struct agent *a, struct agent_packet *p, const struct flow_entry *flow, uint32_t count);

// An authentic message about a flow of this host; `syn_ack` is what an offer brings, or NULL. DROP_NONE: it was understood.
enum drop_reason fastpath_on_message(struct agent *a, struct flow_entry *flow, const struct fastpath_message *m,
                                     const struct tcp_header *syn_ack);

// Does an accept echo the offer that the flow has open? Under keys of hosts that also proves its way.
bool fastpath_answers_offer(const struct agent *a, const struct flow_entry *flow,
                            const struct fastpath_message *accept);
