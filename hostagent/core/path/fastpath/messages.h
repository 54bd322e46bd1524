// The messages that Fastpath sends, and the tunnel destinations by which they and packets reach the other VM's host.
// local/fastpath.c receives the messages.
#pragma once

#include "hostagent/core/path/packet/addresses.h"

// Returns the number for a new message. It is never 0, and repeats only after a long time.
static inline uint32_t fastpath_new_count(struct fastpath *f)
{
	f->last_count += f->last_count == UINT32_MAX ? 2 : 1;
	return f->last_count;
}

// Converts the tunnel destination that a message names to 32 bits. Returns false if this host cannot send there.
bool fastpath_parse_tunnel_dst(const struct agent *a, const struct pin_addr *way, struct addr_ref *ret_way);

// Returns the local DIP that a tunnel destination leads to, or 0 if there is none. For IPv6, `way6` has its 16 bytes.
struct addr_ref fastpath_local_dip(const struct agent *a, struct addr_ref way, const uint8_t *way6);

// Queues an offer or a query about a flow. An offer goes by the muxes, and a query to the flow's tunnel destination.
void fastpath_say(struct agent *a, const struct flow_entry *flow, enum fastpath_kind kind, uint32_t count);

// Queues the answer to the message `m`, which came for this DIP.
void fastpath_answer(struct agent *a, struct addr_ref dip, const struct fastpath_message *m, enum fastpath_kind kind,
                     uint32_t count);

// Returns true if an accept echoes the flow's open offer. Where hosts have keys of their own, that also proves the
// tunnel destination that it names.
bool fastpath_answers_offer(const struct agent *a, const struct flow_entry *flow,
                            const struct fastpath_message *accept);

// Writes a message like fastpath_write, signed with this host's key. If the host has a key of its own, an offer goes to
// the mux, which passes it on.
uint32_t fastpath_write_signed(const struct agent *a, const struct fastpath_message *m, uint8_t *end,
                               uint32_t packet_bytes);

// Returns the flow's open offer as a message.
struct fastpath_message fastpath_offer_of(const struct agent *a, const struct flow_entry *flow);
