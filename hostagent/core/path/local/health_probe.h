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

// From the kernel with the probe address, or from a VM to it.
void health_probe_take(struct agent *a, struct agent_packet *io, struct decision *d);

// The VM begins no connection, and an error is about what was sent to this VM: the kernel would believe it of any of its connections.
// A datagram is none unless it is awaited (probes/probe_ports.h), which this does not ask.
bool health_probe_is_answer(const struct agent *a, const struct packet *p);
