// The chain as a resolver: chain/chain.h decides each step.
//
// DIPs of one shard share one flow table, so what is not known to one of them is to none: a step to a DIP of this shard is taken
// without leaving it. A DIP of another shard is asked like one of another host, but without a tunnel.
#pragma once

#include "hostagent/core/path/conntrack/owners.h"
#include "hostagent/core/path/packet/decision.h"

// A packet to a VIP that may belong to another owner of its bucket. False: it is d->dip's, which may be another DIP of this host than before, at
// *ret_target. That is so when all owners were asked or the endpoint's DIPs have not changed, and the packet has come for a while (chain/strays.h).
bool chain_resolve(const struct agent *a, const struct packet *p, struct decision *d, struct packet_target *ret_target);

#define CHAIN_ENDED_S 2u // after which no packet of an ended connection is expected any more

// A packet of d->flow, which has ended. The other owners are asked first, but only by the present one, to which the
// chain brings back what nobody knows. An earlier owner passes a mux's packet to the present one.
// A search passes it by. False: it is the flow's.
bool chain_resolve_ended(const struct agent *a, const struct packet *p, struct decision *d);

// An ICMP error about a flow that is not known here. It always decides.
bool chain_resolve_error(const struct agent *a, const struct packet *p, struct decision *d);

// A packet to the outside address that has no flow here. Steering sees no port in ICMP and in fragments, so the shards are asked in turn.
// False: it stays here.
bool chain_ask_shards(const struct agent *a, const struct packet *p, struct decision *d);

// A later fragment of a packet that was sent on: to the same owner, with the same mark.
void chain_follow(const struct agent *a, const struct packet *p, struct decision *d);

// A packet that is to be sent on is longer than `most` bytes: it is dropped, and its sender is told, unless it could have been cut.
void chain_refuse_too_big(const struct packet *p, struct decision *d, uint32_t most);
