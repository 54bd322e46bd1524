// Decides from echo requests whether frames of the full MTU pass an uplink in both directions, for one address family.
//
// A round has several attempts. The first sends only a full request to each gateway, which is usually enough. The others
// send each gateway three requests at once, in the order of enum echo_kind, and each further peer a full one.
//
//   any peer returns a full reply in one piece                            passed
//   a gateway answers short requests four times, and never a full one     lost: inbound if it answered a padded one
//   anything else                                                         unproved
//
// The full request goes first, so a gateway that limits its rate cannot answer only the short ones. Only gateways count
// against an uplink, because the path to other peers may be narrower. A proof that has passed is not repeated by itself.
// Pure; one owner.
#pragma once

#include "common/base/mono.h"
#include "common/model/uplink/uplink_status.h"

#define PROOF_PEERS_MAX 6
#define PROOF_ATTEMPTS 6
#define PROOF_STRIKES 4
#define PROOF_AFTER_LOSS_US 5000000u
#define PROOF_PAUSE_MIN_US 1000000u // after a round without a result; it doubles each time
#define PROOF_PAUSE_MAX_US 300000000u

enum echo_kind {
	ECHO_FULL, // a packet of the full MTU, and so is its reply
	ECHO_PADDED, // a short packet in a frame of the full MTU; its reply is short
	ECHO_SHORT,
	ECHO_KINDS,
};

struct uplink_proof {
	enum proof_result result; // of the last round
	uint32_t n_gateways; // they are the first peers
	uint32_t n_attempts; // of this round; 0: no round is under way
	uint8_t round;
	uint32_t pause_us;
	struct mono_time due; // of the next round
	bool has_whole_reply;
	uint8_t answered[PROOF_PEERS_MAX][ECHO_KINDS]; // a bit for each attempt
};

void uplink_proof_init(struct uplink_proof *p, uint32_t n_gateways);

// Makes the next step begin a new round. The present result stays until that round ends.
void uplink_proof_restart(struct uplink_proof *p);

// Returns true if a round is under way, or if the next step will begin one.
static inline bool uplink_proof_is_due(const struct uplink_proof *p, struct mono_time now)
{
	return p->result != PROOF_OFF && (p->n_attempts > 0 || !mono_is_before(now, p->due));
}

// Advances the proof, which ends the wait for the last attempt's replies. Returns true if the caller must make another
// attempt now.
bool uplink_proof_step(struct uplink_proof *p, struct mono_time now);

// Returns true if the present attempt sends this kind of request to this peer. *ret_seq is then its sequence number.
bool uplink_proof_request(const struct uplink_proof *p, uint32_t peer_idx, enum echo_kind kind, uint16_t *ret_seq);

// Records an echo reply, unless it belongs to another round. `is_whole` says that it was one packet of the full MTU.
void uplink_proof_on_reply(struct uplink_proof *p, uint32_t peer_idx, uint16_t seq, bool is_whole);
