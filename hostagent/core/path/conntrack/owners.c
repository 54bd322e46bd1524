#include "hostagent/core/path/conntrack/owners.h"

#include "hostagent/core/path/packet/keys.h"

#include "hostagent/core/path/packet/read_only.h"

COLD_PATH struct bucket_owners chain_owners_by_client(const struct endpoint_owners *owners, const struct chain_flow *f,
                                                      const struct flow_hash_key *key)
{
	return owners_of_client(owners, chain_flow_hash(f, key), chain_client_hash(f, key));
}

static struct chain_flow chain_flow_of(const struct agent *a, const struct flow_tuple *tuple)
{
	return (struct chain_flow){
		.remote = tuple->remote,
		.vip = tuple->vip,
		.remote_port = tuple->remote_port,
		.vip_port = tuple->vip_port,
		.protocol = tuple->protocol,
		.remote6 = tuple->remote6,
		.vip6 = tuple->remote6 == nullptr ? nullptr : agent_addr6(a, tuple->vip),
	};
}

bool chain_owners(const struct agent *a, const struct flow_tuple *tuple, struct bucket_owners *ret_owners)
{
	if (addr_ref_is_none(tuple->vip)) // an IPv6 address without a handle
		return false;
	const struct chain_flow f = chain_flow_of(a, tuple);
	const struct endpoint_owners *owners = chain_find_endpoint(a->config, f.vip, f.vip_port, f.protocol);
	if (owners == nullptr || owners->stays_at_holder)
		return false;
	*ret_owners = chain_find_owners(a, owners, &f);
	return true;
}

// Does a search for the flow come to its DIP?
COLD_PATH static bool is_unlisted(const struct agent *a, const struct flow_tuple *tuple)
{
	const struct endpoint_owners *o =
		agent_config_lookup_owners(a->config, tuple->vip, tuple->vip_port, ip_protocol_of_endpoint(tuple->protocol));
	const uint64_t key = chain_search_key(a, tuple->dip);
	const uint32_t at = o == nullptr ? SEARCH_NOT_FOUND : search_find(o->unlisted_keys, o->n_unlisted, 0, key);
	return at != SEARCH_NOT_FOUND && o->unlisted_keys[at] == key;
}

// Without the cluster's seed nobody can tell buckets apart.
enum chain_way chain_way_back(const struct agent *a, const struct flow_tuple *tuple)
{
	struct bucket_owners bucket;
	if (!chain_owners(a, tuple, &bucket))
		return CHAIN_FROM_MUXES;
	for (uint32_t i = 0; i < bucket.n; i++)
		if (agent_owns_dip(a, bucket.dips[i]))
			return i == 0 ? CHAIN_FROM_MUXES : CHAIN_BY_CHAIN;
	return bucket.more != MORE_NONE && is_unlisted(a, tuple) ? CHAIN_BY_CHAIN : CHAIN_NOT_BACK;
}

const struct endpoint_owners *chain_owners_of_flow(const struct agent *a, const struct flow_entry *flow)
{
	return agent_config_lookup_owners(a->config, flow->vip, flow->vip_port,
	                                  ip_protocol_of_endpoint(flow_entry_protocol(flow)));
}

bool chain_is_out(const struct agent *a, const struct flow_entry *flow)
{
	const struct endpoint_owners *owners = chain_owners_of_flow(a, flow);
	return owners != nullptr && !owners_is_present(owners, flow->dip);
}

struct flow_tuple chain_tuple_of(const struct agent *a, const struct flow_entry *flow)
{
	struct flow_tuple t = flow_entry_tuple(&a->flows, flow);
	if (self_call_is_flow(a, flow)) {
		t.remote = t.dip;
		t.remote6 = t.remote6 != nullptr ? agent_addr6(a, t.dip) : nullptr;
	}
	return t;
}

bool chain_find_moved(const struct agent *a, const struct endpoint_owners *owners, const struct flow_tuple *tuple,
                      uint64_t *ret_hash)
{
	const bool may_be_anywhere =
		owners->stays_at_holder || (owners->history.has_candidates && agent_passes_anywhere(a));
	if (may_be_anywhere && owners_is_present(owners, tuple->dip))
		return false;
	const struct chain_flow f = chain_flow_of(a, tuple);
	const struct flow_hash_key *key = &a->config->hash;
	*ret_hash = owners->history.is_by_client ? chain_client_hash(&f, key) : chain_flow_hash(&f, key);
	const struct bucket_pair pair = owners_pair(owners, *ret_hash);
	return !addr_ref_equal(pair.owner, tuple->dip) && !addr_ref_equal(pair.candidate, tuple->dip);
}

bool chain_has_moved(const struct agent *a, const struct flow_entry *flow)
{
	const struct endpoint_owners *owners = chain_owners_of_flow(a, flow);
	const struct flow_tuple tuple = chain_tuple_of(a, flow);
	uint64_t hash;
	return owners != nullptr && chain_find_moved(a, owners, &tuple, &hash);
}

enum chain_owner chain_owner_of(const struct agent *a, const struct flow_entry *flow)
{
	const struct endpoint_owners *owners = chain_owners_of_flow(a, flow);
	if (owners == nullptr)
		return CHAIN_HERE;
	if (!owners_is_present(owners, flow->dip))
		return CHAIN_OUT;
	if (owners->stays_at_holder)
		return CHAIN_HERE;
	const struct flow_tuple tuple = chain_tuple_of(a, flow);
	const struct chain_flow f = chain_flow_of(a, &tuple);
	const struct bucket_owners bucket = chain_find_owners(a, owners, &f);
	return addr_ref_equal(bucket.dips[0], flow->dip) ? CHAIN_HERE : CHAIN_ELSEWHERE;
}
