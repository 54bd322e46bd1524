// The messages that Fastpath sends, and the ways that they and packets take to the other VM's host. local/fastpath.c receives them.
#pragma once

#include "hostagent/core/path/packet/addresses.h"

// Another number than all those of a long time before; never 0.
static inline uint32_t fastpath_new_count(struct fastpath *f)
{
	f->last_count += f->last_count == UINT32_MAX ? 2 : 1;
	return f->last_count;
}

// The 32 bits of a way that a message names. False: nothing can be sent there from here.
bool fastpath_way_parse(const struct agent *a, const struct pin_addr *way, struct addr_ref *ret_way);

// The DIP of this host that it leads to; 0: none. `way6`: of IPv6 its 16 bytes.
struct addr_ref fastpath_local_dip(const struct agent *a, struct addr_ref way, const uint8_t *way6);

// Puts an offer or a question about a flow into the queue: an offer goes by the muxes, a question the flow's own way.
void fastpath_say(struct agent *a, const struct flow_entry *flow, enum fastpath_kind kind, uint32_t count);

// The same with the answer to a message that came for this DIP.
void fastpath_answer(struct agent *a, struct addr_ref dip, const struct fastpath_message *m, enum fastpath_kind kind,
                     uint32_t count);

// Does an accept echo the offer that the flow has open? Under keys of hosts that also proves its way.
bool fastpath_answers_offer(const struct agent *a, const struct flow_entry *flow,
                            const struct fastpath_message *accept);

// As fastpath_write. Under a key of this host's own, an offer goes to the mux, which passes it on.
uint32_t fastpath_write_signed(const struct agent *a, const struct fastpath_message *m, uint8_t *end,
                               uint32_t packet_bytes);

// The offer that the flow has open.
struct fastpath_message fastpath_offer_of(const struct agent *a, const struct flow_entry *flow);
