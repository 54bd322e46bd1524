// Client affinity in the chain: a new flow begins at the latest owner at which its client has an open one, or is
// remembered (conntrack/persistence.h).
#pragma once

#include "hostagent/core/path/conntrack/owners.h"
#include "hostagent/core/path/packet/decision.h"

// Returns true if the DIP serves the flow's endpoint: by its port, a range, or the endpoint of all protocols.
static inline bool chain_is_served(const struct agent *a, const struct chain_flow *f, struct addr_ref dip)
{
	if (__builtin_expect(agent_config_find_endpoint(a->config, f->vip, f->vip_port, f->protocol, dip) != nullptr, 1))
		return true;
	const uint8_t protocol = ip_protocol_of_endpoint(f->protocol);
	return agent_config_lookup_endpoint(a->config, f->vip, protocol == IP_PROTO_ANY ? 0 : f->vip_port, protocol, dip) !=
	       nullptr;
}

// Returns the 32-bit name by which a chain records that it has asked this DIP.
static inline uint32_t chain_name_of(const struct agent *a, struct addr_ref dip)
{
	return chain_name(addr_ref_is_ip6(dip) ? owners_word(agent_addr6(a, dip)) : dip.value);
}

// Returns true if the client has an open flow at the DIP that draws the new flow there, or if the DIP is a listed
// keeper that remembers the client. A DIP that is no keeper keeps only UDP to the same port, which is most likely the
// same connection. *ret_dip_port is the port to use at a DIP that the endpoint no longer lists.
bool affinity_keeps_client(const struct agent *a, const struct decision *d, const struct chain_flow *f,
                           const struct endpoint_owners *owners, struct addr_ref dip, be16 *ret_dip_port);

// Returns the DIP port at which the tuple's client has an open flow to the tuple's endpoint, or is remembered.
// Returns 0 if there is none. It keeps a client at one of several backends that share an address.
be16 affinity_find_port(const struct agent *a, const struct flow_tuple *t);

// Walks the chain among this host's DIPs, from d->dip on, for a packet that may begin a flow, and returns the last
// step. A SYN ends its walk where its client is. A datagram asks all owners first, since one of them may know its very
// flow.
struct chain_step affinity_walk(const struct agent *a, const struct packet *p, struct decision *d,
                                const struct chain_flow *f, const struct endpoint_owners *owners,
                                struct chain_asked *asked);
