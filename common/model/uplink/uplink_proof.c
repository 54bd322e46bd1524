#include "common/model/uplink/uplink_proof.h"

#include <string.h>

void uplink_proof_init(struct uplink_proof *p, uint32_t n_gateways)
{
	*p = (struct uplink_proof){ .result = PROOF_UNPROVED, .n_gateways = n_gateways, .pause_us = PROOF_PAUSE_MIN_US };
}

void uplink_proof_restart(struct uplink_proof *p)
{
	p->n_attempts = 0;
	p->pause_us = PROOF_PAUSE_MIN_US;
	p->due = mono_from_us(0);
}

static enum proof_result evaluate_round(const struct uplink_proof *p)
{
	enum proof_result result = PROOF_UNPROVED;
	if (p->has_whole_reply)
		return PROOF_PASSED;
	for (uint32_t i = 0; i < p->n_gateways; i++) {
		const uint8_t *answered = p->answered[i];
		// A gateway that fragments or shortens its reply has got the request, and proves nothing about the way back.
		if (answered[ECHO_FULL] != 0)
			return PROOF_UNPROVED;
		if (__builtin_popcount(answered[ECHO_SHORT] | answered[ECHO_PADDED]) < PROOF_STRIKES)
			continue;
		if (answered[ECHO_PADDED] != 0)
			result = PROOF_LOST_INBOUND;
		else if (result == PROOF_UNPROVED)
			result = PROOF_LOST_OUTBOUND;
	}
	return result;
}

static void end_round(struct uplink_proof *p, struct mono_time now)
{
	p->result = evaluate_round(p);
	p->n_attempts = 0;
	if (p->result == PROOF_PASSED) {
		p->due = mono_from_us(UINT64_MAX);
	} else if (p->result == PROOF_UNPROVED) {
		p->due = mono_add_us(now, p->pause_us);
		p->pause_us = p->pause_us < PROOF_PAUSE_MAX_US / 2 ? 2 * p->pause_us : PROOF_PAUSE_MAX_US;
	} else {
		p->due = mono_add_us(now, PROOF_AFTER_LOSS_US);
		p->pause_us = PROOF_PAUSE_MIN_US;
	}
}

bool uplink_proof_step(struct uplink_proof *p, struct mono_time now)
{
	if (!uplink_proof_is_due(p, now))
		return false;
	if (p->n_attempts == 0) {
		p->round++;
		p->has_whole_reply = false;
		memset(p->answered, 0, sizeof p->answered);
	} else if (p->has_whole_reply || p->n_attempts == PROOF_ATTEMPTS) {
		end_round(p, now);
		return false;
	}
	p->n_attempts++;
	return true;
}

// The sequence number has the round in its upper byte, then four bits each for the attempt and the kind.
bool uplink_proof_request(const struct uplink_proof *p, uint32_t peer_idx, enum echo_kind kind, uint16_t *ret_seq)
{
	const bool is_gateway = peer_idx < p->n_gateways;
	*ret_seq = (uint16_t)((uint32_t)p->round << 8 | (p->n_attempts - 1) << 4 | kind);
	if (p->n_attempts == 1)
		return is_gateway && kind == ECHO_FULL;
	return is_gateway || kind == ECHO_FULL;
}

void uplink_proof_on_reply(struct uplink_proof *p, uint32_t peer_idx, uint16_t seq, bool is_whole)
{
	const uint32_t attempt = seq >> 4 & 0xf;
	const uint32_t kind = seq & 0xf;
	if (seq >> 8 != p->round || attempt >= p->n_attempts || kind >= ECHO_KINDS || peer_idx >= PROOF_PEERS_MAX)
		return;
	p->answered[peer_idx][kind] |= (uint8_t)(1u << attempt);
	p->has_whole_reply |= is_whole;
}
