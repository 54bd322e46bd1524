// A VM that calls its own VIP without SNAT, and is chosen to answer.
//
// It would drop a packet from its own address, so it is shown the VIP as the client:
//
//   DIP:s --> VIP:80      becomes    VIP:s --> DIP:8080
//   DIP:8080 --> VIP:s    becomes    VIP:80 --> DIP:s, and does not leave the host
//
// The flow has the unspecified address for its remote: no packet finds it but here. Fragments and ICMP errors of it are not translated.
// That holds for an as_is endpoint, too: a VM that has the VIP on an interface never sends such a call.
// A shared machine that calls itself gets an ordinary flow, since the filters in its kernel replace the client's address.
#pragma once

#include "hostagent/core/path/packet/decision.h"

// Returns true if a packet to a VIP has this DIP as its source.
static inline bool self_call_is_one(const struct agent *a, const struct packet *p, struct addr_ref dip)
{
	if (!p->ip.is_ip6)
		return addr_ref_equal(p->ip.src, dip);
	const uint8_t *src = packet_src(p);
	return ip6_addr_equal(src, agent_addr6(a, dip));
}

// Resolves a packet that belongs to the existing flow of a VM's call to itself. It takes any packet to a VIP. Returns
// true if it has decided.
bool self_call_known(const struct agent *a, const struct packet *p, struct decision *d);

// Plans the flow of a VM's TCP or UDP call to itself. `d` holds the decision of the packet's endpoint. It always
// decides.
bool self_call_begin(const struct agent *a, const struct packet *p, struct decision *d);

// Plans to open the flow of a VM's call to itself again, whose tuple is d->tuple, and drops the VM's packet that has
// shown that the connection exists. Returns false if another flow is in the way.
bool self_call_recover(const struct agent *a, struct decision *d);

// Returns the flow of the call to itself that a VM's packet replies to, or NULL. It takes any packet of a VM but a SYN.
const struct flow_entry *self_call_flow_of_reply(const struct agent *a, const struct packet *p);
// Decides to turn a reply back to its own VM, by the result of self_call_flow_of_reply. Returns false if `flow` is
// NULL.
bool self_call_reply(const struct packet *p, struct decision *d, const struct flow_entry *flow);
