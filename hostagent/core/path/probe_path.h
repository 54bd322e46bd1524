// The way of health probes: between the host's own kernel, where the prober's sockets are, and the VMs (internal to the core).
//
//   prober --socket bound to the probe address--> kernel --tap--> agent_from_host ----> VM port
//   prober <------------------------------------- kernel <--tap-- probe_path_answer <-- VM port (agent_outbound)
//
// What the kernel sends from the probe address goes to a DIP that is attached here, or nowhere: never to the uplink, for every
// host has this address. VMs reach nothing but the answer: TCP that is no SYN of their own, one datagram for each probe over UDP, and ICMP errors; AGENT_PROBE_PPS of
// them, so that no VM can load the host's kernel by it. No flow is made, here or by a packet from outside that bears the address,
// and no SNAT done: so what has a flow is no answer, and the fast path of flows does not ask.
#pragma once

#include "common/packet/martian.h"
#include "hostagent/core/path/verdict.h"

static inline bool probe_path_has6(const struct agent *a, const uint8_t *addr)
{
	return ip6_addr_equal(addr, a->settings.probe_address6) && !ip6_is_unspecified(addr);
}

// Is the packet's source, its destination, the probe address of its family?
static inline bool probe_path_is_source(const struct agent *a, const uint8_t *frame, const struct parsed *ip)
{
	if (ip->is_ip6)
		return probe_path_has6(a, parsed_src6(frame, ip));
	return addr_ref_equal(ip->src, addr_ref_of_ip4(a->settings.probe_address)) && !addr_ref_is_none(ip->src);
}

static inline bool probe_path_is_destination(const struct agent *a, const uint8_t *frame, const struct parsed *ip)
{
	if (ip->is_ip6)
		return probe_path_has6(a, parsed_dst6(frame, ip));
	return addr_ref_equal(ip->dst, addr_ref_of_ip4(a->settings.probe_address)) && !addr_ref_is_none(ip->dst);
}

// A packet of a VM to the probe address, whose source has been checked. `reason`: why its ports cannot be
// known, or DROP_NONE.
void probe_path_answer(struct agent *a, struct agent_packet *p, struct parsed ip, enum drop_reason reason);
