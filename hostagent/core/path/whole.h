// VIPs that a VM has as a whole (config/wholes.h), and addresses whose packets come without a mux; internal to the core.
//
//   in    a packet to the VIP that is of no flow and for no endpoint: access list --> VIP becomes DIP --> walls --> VM
//   out   a packet of the DIP that is of no flow and for the outside: walls --> DIP becomes VIP --> gateway, or the other VM's host
//
// Nothing is remembered, unless the VM has security groups: the walls see the packet as one to or from the DIP, and track it like those.
// So that they do with `as_is`, too, such a packet is translated for them and back. whole_burst.h is the short way of the usual packet.
#pragma once

#include "hostagent/core/path/fragmented.h"
#include "hostagent/core/path/verdict.h"

static inline bool whole_any(const struct agent *a)
{
	return __builtin_expect(a->config->wholes.n > 0, 0);
}

// ---- In. p->ip is the packet inside the tunnel. False: it is not of that kind, and is as it was ----

bool whole_deliver(struct agent *a, struct agent_packet *p);

// The same of a fragment that need not wait for its first one; and of a later one whose first one went to a VM as it was.
bool whole_deliver_fragment(struct agent *a, struct agent_packet *p);
bool whole_follow(struct agent *a, struct agent_packet *p);

// Can whole_deliver take this large frame?
bool whole_passes_large(struct agent *a, const struct agent_packet *p);

// A packet from the uplink to a VIP that this host announces, or to its outside address, gets the outer header that a mux would have
// given it. It is to be parsed anew then.
bool whole_wrap(struct agent *a, struct agent_packet *p, const struct parsed *ip);

// Is it an address whose VM takes no offers of Fastpath, since it has no lease?
bool whole_takes_no_offers(const struct agent *a, const struct agent_packet *p);

// ---- Out ----

// The VIP that a packet of a DIP leaves with unless it is of a flow; NULL: none.
const struct agent_whole *whole_of_sender(const struct agent *a, const struct agent_packet *p, const struct parsed *ip);

// Such a packet, which the sender's walls have let pass.
void whole_send(struct agent *a, struct agent_packet *p, const struct agent_whole *w);

// Is this address, as a packet has it, a VIP that the VM behind the port has on its interface?
bool whole_is_on_interface(const struct agent *a, uint16_t port, const uint8_t *addr, bool is_ip6);

// A VM's packet whose source is none of its DIPs, in stage 1. False: it is spoofed.
bool whole_send_as_is(struct agent *a, struct agent_packet *p, struct parsed ip, enum drop_reason reason);

// The same of a later fragment that has waited, and whose first one has left.
bool whole_release_as_is(struct agent *a, struct agent_packet *p);
