// Balancing by load as a step of the chain (docs/internals/load-balancing.md). chain/offers.h has the rules.
//
//                        +---<--- TAKEN or DECLINED, with its load ---<---+
//                        v                                                |
//   mux --SYN-------->  owner --OFFER--> the bucket's candidate, and then the lightest ones that the owner remembers
//                        |    |
//                        v    +--FOLLOWS--> the best of them --> VM, or DECLINED if it has filled up meanwhile
//                        VM
//
// The owner thus hears the answer to each offer, and no VM sees the SYN before the choice is final. A candidate on the
// owner's own shard is asked without any packet.
#pragma once

#include "hostagent/core/path/conntrack/owners.h"
#include "hostagent/core/path/packet/decision.h"

constexpr uint32_t BALANCE_FALLBACKS = 32; // further backends that a full owner asks, one after the other

// Decides a SYN of an endpoint with candidates. Returns false if the chain's ordinary rules apply. Otherwise *ret_step
// forwards the SYN with the words in `trailer`, or lets d->dip adopt it. `may_send` says that the rate limit allows one
// more SYN to be sent on, and that the SYN has room for a trailer.
bool balance_syn(const struct agent *a, const struct packet *p, struct decision *d, const struct chain_flow *f,
                 const struct endpoint_owners *owners, bool may_send, struct chain_step *ret_step,
                 struct chain_asked *trailer);

// Decides a later packet of the passed flow d->flow. Returns false if the chain must look for its connection.
bool balance_follow(const struct agent *a, const struct packet *p, struct decision *d, const struct chain_flow *f,
                    const struct endpoint_owners *owners, struct chain_step *ret_step);
