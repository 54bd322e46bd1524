// The way of health probes: between the host's own kernel, where the prober's sockets are, and the VMs (internal to the core).
//
//   prober --socket bound to the probe address--> kernel --tap--> agent_from_host ----> VM port
//   prober <------------------------------------- kernel <--tap-- agent_outbound <----- VM port
//
// What the kernel sends from the probe address goes to a DIP that is attached here, or nowhere: never to the uplink, for every
// host has this address. VMs reach nothing but the answer: TCP that is no SYN of their own, one datagram for each probe over UDP, and ICMP errors; AGENT_PROBE_PPS of
// them, so that no VM can load the host's kernel by it. No flow is made, here or by a packet from outside that bears the address,
// and no SNAT done: so what has a flow is no answer, and the fast path of flows does not ask.
#pragma once

#include "hostagent/core/path/packet/decision.h"

// Forwards the kernel's packet from the probe address to its VM, or a VM's answer to that address to the tap. It drops
// a VM's other packets, and those beyond its limit.
void health_probe_take(struct agent *a, struct agent_packet *io, struct decision *d);

// Returns true if a VM's packet to the probe address is TCP that begins no connection, or an ICMP error about a packet
// that was sent to this VM. The kernel would believe an error about any of its connections.
// A datagram is an answer only if it is awaited (probes/probe_ports.h), which this function does not check.
bool health_probe_is_answer(const struct agent *a, const struct packet *p);
