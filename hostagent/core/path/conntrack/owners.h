// The DIPs that own, or owned, the bucket of a flow (chain/chain.h). It only reads.
#pragma once

#include "hostagent/core/chain/chain.h"
#include "hostagent/core/path/state/state.h"

// The flow as its packets to the VIP have it.
struct chain_flow {
	struct addr_ref remote;
	struct addr_ref vip;
	be16 remote_port;
	be16 vip_port;
	uint8_t protocol;
	enum chain_kind kind;
	struct addr_ref ended_at; // an earlier owner here at which a connection with this tuple has ended, or none
	const uint8_t *remote6; // of IPv6, as the next one: the whole address; else NULL
	const uint8_t *vip6;
};

// Returns the flow's hash as muxes compute it, over the full addresses.
static inline uint64_t chain_flow_hash(const struct chain_flow *f, const struct flow_hash_key *key)
{
	if (f->remote6 != nullptr)
		return flow_hash_ip6(f->remote6, f->vip6, f->remote_port, f->vip_port, f->protocol, key);
	return flow_hash_v4(addr_ref_ip4(f->remote), addr_ref_ip4(f->vip), f->remote_port, f->vip_port, f->protocol,
	                    key->seed);
}

// Returns the hash of the flow's client and VIP alone, without ports and protocol.
static inline uint64_t chain_client_hash(const struct chain_flow *f, const struct flow_hash_key *key)
{
	const struct chain_flow client = { .remote = f->remote, .vip = f->vip, .remote6 = f->remote6, .vip6 = f->vip6 };
	return chain_flow_hash(&client, key);
}

// Returns the owners of the flow's bucket, for an endpoint that hashes by client or did so.
struct bucket_owners chain_owners_by_client(const struct endpoint_owners *owners, const struct chain_flow *f,
                                            const struct flow_hash_key *key);

// Returns the owners of the flow's bucket that the chain must ask. TCP asks silent ones, too, since their links may
// come back with the connection still there. In other protocols any packet may begin a flow, so none should wait for
// them.
static HOT_PATH struct bucket_owners chain_find_owners(const struct agent *a, const struct endpoint_owners *owners,
                                                       const struct chain_flow *f)
{
	const struct flow_hash_key *key = &a->config->hash;
	struct bucket_owners bucket;
	if (__builtin_expect(owner_history_knows_clients(&owners->history), 0))
		bucket = chain_owners_by_client(owners, f, key);
	else
		bucket = owners_of(owners, chain_flow_hash(f, key));
	if (f->protocol != IP_PROTO_TCP) {
		bucket.n -= bucket.n_silent;
		bucket.n_silent = 0;
	}
	return bucket;
}

// Returns the owner history of the flow's endpoint, or NULL if its owners have not changed lately.
const struct endpoint_owners *chain_owners_of_flow(const struct agent *a, const struct flow_entry *flow);

// Returns the owners of the endpoint for this port and IP protocol, whether or not they have changed lately. Returns
// NULL if there is no such endpoint.
static inline const struct endpoint_owners *chain_find_endpoint(const struct agent_config *c, struct addr_ref vip,
                                                                be16 vip_port, uint8_t ip_protocol)
{
	const uint8_t protocol = ip_protocol_of_endpoint(ip_protocol);
	const struct endpoint_owners *o = agent_config_lookup_owners(c, vip, vip_port, protocol);
	return o != nullptr ? o : agent_config_find_present(c, vip, vip_port, protocol);
}

// Returns a DIP's key in a search (config/owner_search.h).
static inline uint64_t chain_search_key(const struct agent *a, struct addr_ref dip)
{
	return addr_ref_is_ip6(dip) ? search_key6(agent_addr6(a, dip)) : be32_to(addr_ref_ip4(dip));
}

// How the remote's packets to a VIP reach this shard.
enum chain_way { CHAIN_NOT_BACK, CHAIN_BY_CHAIN, CHAIN_FROM_MUXES };
// Returns how the remote's packets to the VIP would reach this shard: from the muxes, because one of its DIPs owns the
// bucket; by the chain, because one owned it earlier; or not at all. If the owners are unknown, it returns
// CHAIN_FROM_MUXES.
enum chain_way chain_way_back(const struct agent *a, const struct flow_tuple *tuple);

// Finds the owners of this flow's bucket, as far as they are known here, with the present owner first. Returns false if
// the flow is of no endpoint that this host serves, or its VIP stays at its holder.
bool chain_owners(const struct agent *a, const struct flow_tuple *tuple, struct bucket_owners *ret_owners);

// Returns the flow's tuple as the muxes see it. A VM's call to itself is stored without a remote, but comes from its
// DIP.
struct flow_tuple chain_tuple_of(const struct agent *a, const struct flow_entry *flow);

// Where the packets of a flow through an endpoint go by now, as far as this agent knows.
enum chain_owner {
	CHAIN_HERE, // to its own DIP
	CHAIN_ELSEWHERE, // its bucket has another owner
	CHAIN_OUT, // likewise, and its DIP gets no new flows: it is drained, unhealthy or was removed
};
enum chain_owner chain_owner_of(const struct agent *a, const struct flow_entry *flow);

// Returns true if only the history of these owners leads to the flow, because its DIP is neither the present owner of
// its bucket nor the candidate. It then sets *ret_hash to the hash that picks the bucket.
bool chain_find_moved(const struct agent *a, const struct endpoint_owners *owners, const struct flow_tuple *tuple,
                      uint64_t *ret_hash);

// Returns true if only its endpoint's history leads to this flow.
bool chain_has_moved(const struct agent *a, const struct flow_entry *flow);

// Returns true if chain_owner_of would return CHAIN_OUT. This check is cheaper.
bool chain_is_out(const struct agent *a, const struct flow_entry *flow);
