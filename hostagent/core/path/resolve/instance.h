// The backend that gets a new flow, among those of an endpoint that share one address (docs/internals/priorities.md).
#pragma once

#include "hostagent/core/path/conntrack/failover.h"
#include "hostagent/core/path/resolve/affinity.h"
#include "hostagent/core/path/resolve/target.h"

// Returns the tuple of the flow that this packet would begin at `dip`, where `target` is its target. A restart and the
// muxes' buckets have no part in the hash that chooses the port. With affinity, a client stays at the port that it has.
static inline struct flow_tuple instance_choose(const struct agent *a, const struct packet *p, struct addr_ref dip,
                                                const struct packet_target *target)
{
	struct flow_tuple t = packet_tuple(p, FLOW_INBOUND);
	t.dip = dip;
	t.dip_port = target->dip_port;
	if (target->endpoint == nullptr || !target->endpoint->has_priorities)
		return t;
	const bool keeps_clients = target->endpoint->keeps_clients;
	const uint64_t seed = keeps_clients ? 0 : p->ip.src_port;
	const uint64_t hash = hash_mix64(hash_bytes(packet_src(p), p->ip.is_ip6 ? IP6_ADDR_BYTES : sizeof(be32), seed));
	t.dip_port = failover_choose_instance(a, &t, hash, keeps_clients ? affinity_find_port(a, &t) : 0);
	return t;
}
