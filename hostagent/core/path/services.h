// What some services need of the packet path beyond NAT of a flow; internal to the core. All of it is reached from where a packet has no
// flow, so that packets of known flows pay nothing.
#pragma once

#include "common/packet/dhcp/dhcp.h"
#include "hostagent/core/path/verdict.h"

// ---- DHCP (dhcp_path.c): the agent is the server of each VM port, at 169.254.0.1 and fe80::1 ----

#define AGENT_DHCP_SERVER 0xa9fe0001u

// A request that a VM sends to the server's own address, as it does to renew.
static inline bool dhcp_path_is_renewal(const struct parsed *ip)
{
	return ip->dst.value == be32_from(AGENT_DHCP_SERVER) && ip->dst_port == be16_from(DHCP_SERVER_PORT) &&
	       ip->protocol == IP_PROTO_UDP;
}

// Such a request, or any IP packet of a VM to a group; the frame's source MAC has been checked. It gets its verdict.
void dhcp_path_take(struct agent *a, struct agent_packet *p);

// ---- Pings of the gateway (gateway_echo.c): the agent answers them itself, so nothing reaches the infrastructure ----

// Any packet of a VM, whose source address need not have been checked. `reason` is the parser's. True: it has become its answer.
bool gateway_echo_take(struct agent *a, struct agent_packet *p, struct parsed ip, enum drop_reason reason);

// ---- A server that answers from another port (other_port.c) ----
//
// Muxes know no way to that port, so the client goes on seeing the endpoint's, and its flow is moved:
//
//   client --> VIP:69 --> DIP:69          the VM has not answered yet
//   client <-- VIP:69 <-> DIP:40000       it answers from there, within OTHER_PORT_S
//   client --> VIP:69 --> DIP:69          it has closed that port again, or speaks from the endpoint's
//
// Not for a client whose own port is the service's: that is a peer, to which the VM may well be a client.

#define OTHER_PORT_S 10u

// A UDP packet of a VM that has no flow: the flow that it is an answer of, moved to its port. NULL: there is none.
struct flow_entry *other_port_follow(struct agent *a, const struct agent_packet *p);

// The VM says "port unreachable" about a packet of this flow. True: the flow had been moved and is back at the endpoint's port, and p has
// its verdict: it has become the packet that the error quotes, on its way to that port.
bool other_port_take_refusal(struct agent *a, struct agent_packet *p, struct flow_entry *flow,
                             const struct icmp_error *error);

// ---- A VM that calls its own VIP without SNAT, and is chosen to answer (self_call.c) ----
//
// It would drop a packet from its own address, so it is shown the VIP as the client:
//
//   DIP:s --> VIP:80      becomes    VIP:s --> DIP:8080
//   DIP:8080 --> VIP:s    becomes    VIP:80 --> DIP:s, and does not leave the host
//
// The flow has the unspecified address for its remote: no packet finds it but here. Fragments and ICMP errors of it are not translated.

bool self_call_is_flow(const struct agent *a, const struct flow_entry *e);

// Of a packet to a VIP: is its source the DIP that it is for?
static inline bool self_call_is_one(const struct agent *a, const struct agent_packet *p)
{
	return p->ip.is_ip6 ? ip6_addr_equal(parsed_src6(p->frame, &p->ip), agent_addr6(a, p->dip))
	                    : addr_ref_equal(p->ip.src, p->dip);
}

// Such a packet of TCP or UDP, for p->endpoint: it begins a flow, or belongs to one. It gets its verdict.
void self_call_deliver(struct agent *a, struct agent_packet *p);

// Any packet to a VIP. True: it belongs to such a flow, and has its verdict.
bool self_call_deliver_known(struct agent *a, struct agent_packet *p);

// Any packet of a VM: the flow of which it is a reply, or NULL; and its way back to the VM.
struct flow_entry *self_call_flow_of_reply(const struct agent *a, const struct agent_packet *p);
void self_call_reply(struct agent *a, struct agent_packet *p, struct flow_entry *flow);
