// The chain as a resolver: chain/chain.h decides each step.
//
// DIPs of one shard share one flow table, so what is not known to one of them is to none: a step to a DIP of this shard is taken
// without leaving it. A DIP of another shard is asked like one of another host, but without a tunnel.
#pragma once

#include "hostagent/core/path/conntrack/owners.h"
#include "hostagent/core/path/packet/decision.h"

// Resolves a packet to a VIP that may belong to another owner of its bucket. Returns true if it has decided.
// Returns false if the packet belongs to d->dip, which may be another DIP of this host than before, at *ret_target.
// That is so when all owners were asked or the endpoint's DIPs have not changed, and the packet has been coming for a
// while (chain/strays.h).
bool chain_resolve(const struct agent *a, const struct packet *p, struct decision *d, struct packet_target *ret_target);

// Resolves a packet of d->flow, which has ended. Returns false if the packet stays with that flow.
// The other owners are asked first, since the client may have used its port again. The chain brings back a packet that
// none of them knows. A search passes the ended flow by.
bool chain_resolve_ended(const struct agent *a, const struct packet *p, struct decision *d);

// Sends a packet of the passed flow d->flow to its bucket's candidate, outside the chain's rate limit. Returns false if
// the packet must be resolved like one without a flow.
bool chain_resolve_passed(const struct agent *a, const struct packet *p, struct decision *d);

// Passes an ICMP error about a flow that is unknown here along the chain, or drops it. It always decides.
bool chain_resolve_error(const struct agent *a, const struct packet *p, struct decision *d);

// Hands a packet to the outside address that has no flow here over to the next shard. Steering sees no port in ICMP and
// in fragments, so the shards are asked in turn. Returns false if the packet stays here.
bool chain_ask_shards(const struct agent *a, const struct packet *p, struct decision *d);

// Sends a later fragment after its first one, which was sent on: to the same owner, with the same mark.
void chain_follow(const struct agent *a, const struct packet *p, struct decision *d);

// Drops a packet that is to be sent on but is longer than `most` bytes. Its sender gets an ICMP error, unless the
// packet could have been fragmented.
void chain_refuse_too_big(const struct packet *p, struct decision *d, uint32_t most);
