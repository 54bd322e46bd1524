// How a node without a leader finds out that it no longer belongs to the cluster (docs/internals/membership.md).
//
// It sends a query to the muxes that it remembers. A mux stays silent about a member, and answers any other node with a
// denial: the same datagram, with the version of the mux's state. Nothing is signed, because the keys may have been
// replaced since the node left. A denial counts only if it repeats the random number of a recent query.
// Pure. Fuzz target: tests/fuzz/membership.
#pragma once

#include "common/model/objects/store.h"

#define MEMBERSHIP_PORT 7406
#define MEMBERSHIP_BYTES 112

struct membership_message {
	bool is_denial;
	bool is_mux; // else the node is a host
	uint64_t cluster_id;
	uint64_t nonce;
	uint64_t version; // of a denial
	struct ip_addr addr; // with which the node was registered
	char name[NAME_BYTES];
};

void membership_encode(const struct membership_message *m, uint8_t bytes[MEMBERSHIP_BYTES]);

// Decodes a membership datagram. Returns false if it is malformed.
bool membership_decode(const uint8_t *bytes, size_t n, struct membership_message *ret_message);

// Turns a query into a denial if the node was removed or revoked, or if its name now has another address. Returns false
// if a mux with this state must not answer.
bool membership_deny(const struct store *store, struct membership_message *m);
