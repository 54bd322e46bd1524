// VIPs that a VM has as a whole (config/wholes.h).
//
//   in    a packet to the VIP that is of no flow and for no endpoint: access list --> VIP becomes DIP --> walls --> VM
//   out   a packet of the DIP that is of no flow and for the outside: walls --> DIP becomes VIP --> gateway, or the other VM's host
//
// Nothing is remembered, unless the VM has security groups: the walls see the packet as one to or from the DIP, and track it like those.
// The exception is a client of the inside, which the VM reaches with its DIP. Each of its connections gets a translated
// flow, so that the replies leave with the VIP. Its later packets are those of a known flow, except for ICMP echoes.
// burst/whole.h is the short way of the usual packet.
#pragma once

#include "hostagent/core/path/packet/decision.h"

// Returns true if a fragment to this whole VIP may go to its VM without waiting for its first one. The DIP must have no
// flows of endpoints, which may be left from one that the VIP had before.
static inline bool whole_takes_any_fragment(const struct agent *a, const struct packet *p, const struct agent_whole *w)
{
	return w != nullptr && (w->rules == nullptr || w->rules->n_endpoints == 0) &&
	       dip_flows_read(&a->dip_flows, w->dip) == 0 && !walls_are_concerned(a, p, w->port) &&
	       !whole_needs_flow(a, p, w);
}

// Resolves a packet to a whole VIP of a local VM. Returns false if it is for no such VIP, or may be for an endpoint.
bool whole_deliver(const struct agent *a, const struct packet *p, struct decision *d);

// Returns true if a packet to a whole VIP is for the VM and not for an endpoint, and the access list lets it in.
bool whole_rules_pass(const struct packet *p, const struct agent_whole *w);

// Returns the whole VIP to whose VM the packet goes without a mux, or NULL. The sender's own VIP qualifies even without
// Fastpath, unless it has endpoints. A packet that does not fit the tunnel goes by the mux, which cuts or answers it.
// So do fragments, which the mux keeps together.
const struct agent_whole *whole_find_peer(const struct agent *a, const struct packet *p, const struct agent_whole *w);

// Resolves a DIP's packet that leaves with the whole VIP `w`. It always decides.
bool whole_send(const struct agent *a, const struct packet *p, struct decision *d, const struct agent_whole *w);

// Decides to send an echo reply with the whole VIP, if it answers a client of the inside that has pinged the VIP.
// Returns false for any other packet.
bool whole_send_echo_reply(const struct agent *a, const struct packet *p, struct decision *d);

// Resolves a packet from a whole VIP on the VM's interface. Returns false if the packet has another source.
bool whole_send_as_is(const struct agent *a, const struct packet *p, struct decision *d);
