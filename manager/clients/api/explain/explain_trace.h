// The way of one packet through the cluster, as the mux and the agents on it say when they are asked one after the other.
//
//   from outside:  mux --its packet--> agent of the DIP's host --its packet, if the connection is another DIP's--> the next agent ...
//   from a VM:     agent of its host, then a mux about the answer
//   in a network:  agent of the sender's host, then the receiver's agent, or as from outside if it calls a private VIP
//   along a route: agent of the sender's host --its packet--> agent of the next hop's host
//
// Of TCP they are asked about a packet in the middle of the connection first. If nobody knows that, they are asked about a SYN: the connection
// would begin.
#pragma once

#include "common/model/networks/network.h"
#include "manager/clients/api/facts/vip_arrivals.h"
#include "manager/clients/rpc/client.h"

#define EXPLAIN_HOPS_MAX 8 // more than packets of a chain ever take

struct explain_hop {
	char host[NAME_BYTES];
	struct explain_answer answer;
};

struct explain_trace {
	struct explain_query query; // of the packet
	bool is_outbound; // a VM sends it
	const struct network *network; // the one that holds both ends, or NULL; borrowed from the client's cache
	bool is_to_closed_vm; // outside private networks, so the trace goes on to that VM's host
	bool is_example; // its source port is one of many
	struct store *state; // the trace adds the objects that it meets
	const struct vip_config *vip; // of a packet from outside
	const struct node_list *muxes;
	bool has_mux; // it was asked
	char mux[NAME_BYTES];
	struct explain_answer at_mux;
	uint32_t n_hops;
	struct explain_hop hops[EXPLAIN_HOPS_MAX];
	struct error err; // why the next one on the way did not say anything; code 0: all did
	char silent_host[NAME_BYTES]; // that one, if it is a host
	struct optional_prefix route; // of the sender's private network, if the packet takes one
	bool is_unattached; // there is no next one, because no host has the DIP
	struct traffic_findings failing; // of the VIP, if the caller adds them; borrowed
};

// Queries the mux and the agents along the packet's path, and fills the members of *t from `mux` on. The caller fills
// the other members first, and gets `muxes` from vip_arrivals_ask.
void explain_trace_run(struct client *c, struct explain_trace *t);

// Returns the answer that gives the packet's final fate, or NULL if no node was queried.
const struct explain_answer *explain_trace_end(const struct explain_trace *t);

// Returns the arrivals of the traced VIP, summed over all muxes. The result is all zeroes if the trace has no VIP.
struct arrivals_sum explain_trace_arrivals(const struct explain_trace *t);
bool explain_trace_is_withdrawn(const struct explain_trace *t);

// Returns true if the first host sends the packet through a tunnel to a private VIP, as it does for a client behind a
// route.
bool explain_trace_is_tunnelled_to_vip(const struct explain_trace *t);
