// Neighbor Discovery (RFC 4861), the counterpart of arp.h.
//
//   uplink  what gateways say is learned; the node's own goes to the tap; for DIPs and vias here the answer is given, where proxy_arp is on
//   VMs     whatever a VM asks for is behind the gateway's MAC, but its own DIPs; who takes an address into use is not answered (RFC 4862
//           section 5.4); a Router Solicitation brings an advertisement of AGENT_GATEWAY_IP6 without prefixes: addresses come by DHCPv6
//   tap     the kernel finds DIPs behind the gateway's MAC, for probes
//
// A VM that has no IPv6 DIP gets no advertisement. A default route that came by one ends after its lifetime, so that it is repeated
// unasked (agent_next_advertisement).
#pragma once

#include "hostagent/core/path/packet/decision.h"

static inline bool nd_is_all_nodes(const uint8_t *addr)
{
	static const uint8_t all_nodes[IP6_ADDR_BYTES] = { 0xff, 0x02, [15] = 1 };
	return ip6_addr_equal(addr, all_nodes);
}

// Handles a Neighbor Discovery packet from the uplink, a VM or the host's kernel.
void nd_take(struct agent *a, struct agent_packet *io, struct decision *d);

#define AGENT_ROUTER_LIFETIME_S 1800u
#define AGENT_ADVERTISE_US 300000000u // well within the lifetime, and less than the 600 s of RFC 4861 section 6.2.1
// Writes the next unsolicited router advertisement that is due, for the VM port *ret_port. `frame` has
// AGENT_ADVERTISEMENT_BYTES_MAX. Returns its length, or 0 if none is due. Call it as often as agent_expire_flows, until
// it returns 0.
uint32_t agent_next_advertisement(struct agent *a, uint8_t *frame, uint16_t *ret_port);
