// ICMP errors of the mux's own: to who sent a packet, about that packet. Threads: the worker.
#pragma once

#include "common/base/hash.h"
#include "common/packet/icmp.h"
#include "mux/core/path/verdict.h"
#include "mux/core/tables/tables.h"

// May this packet to a VIP be answered, by one of the worker's limits? What comes for one VIP does not use up what others have.
static inline bool answer_is_due(struct mux_worker *w, struct token_shares *limit, const uint8_t *frame,
                                 const struct parsed *p)
{
	const uint64_t seed = w->tables != NULL ? w->tables->hash.seed : 0;
	const uint8_t *dst6 = parsed_dst6(frame, p);
	const uint64_t vip = p->is_ip6 ? hash_mix64(load64(dst6) ^ seed) ^ load64(dst6 + 8) : p->dst.value ^ seed;
	return token_shares_take(limit, hash_mix64(vip), w->now);
}

// Turns the frame, an IPv4 packet as it came, into the error, which goes back to where it came from. It is dropped instead for
// DROP_RATE_LIMITED, or for `otherwise` when packets of its kind are never answered (icmp_may_answer).
void answer_with_error(struct mux_worker *w, struct mux_frame *f, const struct parsed *p, const struct icmp_answer *a,
                       enum drop_reason otherwise);
