// ICMP errors of the mux's own: to who sent a packet, about that packet. Threads: the worker.
#pragma once

#include "common/base/hash.h"
#include "common/packet/icmp.h"
#include "mux/core/path/verdict.h"
#include "mux/core/tables/tables.h"

// Returns the hash by which a packet's VIP has its share of the answers. `dst6` is read only for IPv6.
static inline uint64_t answer_hash(const struct mux_worker *w, const struct parsed *p, const uint8_t *dst6)
{
	const uint64_t seed = w->tables != NULL ? w->tables->hash.seed : 0;
	return hash_mix64(p->is_ip6 ? hash_mix64(load64(dst6) ^ seed) ^ load64(dst6 + 8) : p->dst.value ^ seed);
}

// May this packet to a VIP be answered, by one of the worker's limits? What comes for one VIP does not use up what others have.
static inline bool answer_is_due(struct mux_worker *w, struct token_shares *limit, const uint8_t *frame,
                                 const struct parsed *p)
{
	return token_shares_take(limit, answer_hash(w, p, parsed_dst6(frame, p)), w->now);
}

// Turns the frame, an IPv4 packet as it came, into the error, which goes back to where it came from. It is dropped instead for
// DROP_RATE_LIMITED, or for `otherwise` when packets of its kind are never answered (icmp_may_answer).
void answer_with_error(struct mux_worker *w, struct mux_frame *f, const struct parsed *p, const struct icmp_answer *a,
                       enum drop_reason otherwise);
