// Who was refused by this manager lately, and why: for events, and for what is said of muxes and hosts that are not connected.
//
// A node whose certificate has expired comes again each second, for days. Its event comes once, and again after REFUSED_AGAIN_S or for another
// reason; and of all peers together there is one event in REFUSED_SPACING_S at most, which says how many more there were.
//
// Pure. Threads: one owner. Capacity: REFUSED_PEERS_MAX addresses; then the one goes that was not refused for the longest time.
#pragma once

#include <stdint.h>

#include "common/base/mono.h"
#include "common/model/event.h"
#include "common/model/objects/object.h"

#define REFUSED_PEERS_MAX 64
#define REFUSED_SPACING_S 10
#define REFUSED_AGAIN_S 3600
#define REFUSED_FRESH_S 10 // so long it is why the peer is not connected, unless it comes again

struct refused_peer {
	struct ip_addr addr;
	char cause[EVENT_CAUSE_BYTES];
	struct mono_time since; // without a pause of REFUSED_FRESH_S
	struct mono_time last;
	struct mono_time told; // 0: not yet
};

struct refused_peers {
	uint32_t n;
	struct refused_peer items[REFUSED_PEERS_MAX];
	uint64_t n_untold; // since the last event
	struct mono_time next; // no event before
};

// Records that the peer at this address was refused. `object` is the peer's name in the event.
// Returns true if the caller must report *ret_event.
bool refused_peers_note(struct refused_peers *r, struct mono_time now, const struct ip_addr *addr, enum event_type type,
                        const char *object, const char *cause, struct cluster_event *ret_event);

// Returns the latest refusal of this address, or NULL if there was none in the last REFUSED_FRESH_S.
const struct refused_peer *refused_peers_lookup(const struct refused_peers *r, struct mono_time now,
                                                const struct ip_addr *addr);

// Prepends the reason of the refusal to the cause of a host's mark: "certificate refused: expired on 2026-12-01; agent
// not connected for 2.0 s". It omits names, because there is little room.
void refused_peer_add_to_cause(const struct refused_peer *p, char cause[CAUSE_BYTES]);
