// The rules of balancing by load: when the owner of a bucket offers a new connection to other backends, which ones it
// asks, and when they take it (docs/internals/load-balancing.md).
//
// Each backend is described by its own counts, at its own agent. Nothing here outlives the process, and a new process
// learns all of it again within a few dozen connections.
// Threads: the worker.
#pragma once

#include <stdint.h>

#include "common/base/mono.h"
#include "common/model/dip_traffic.h"
#include "common/packet/addr_ref.h"

#define OFFERS_FLOOD_HANDSHAKES 128u // unfinished ones, beyond the completions of a second
#define OFFERS_QUICK_FACTOR 8u // a backend whose connections are so much shorter than its peers' may be failing
#define OFFERS_QUICK_US 500000u // they must also be shorter than this,
#define OFFERS_INSTANT_US 10000u // or than this beside a single peer
#define OFFERS_ANSWER_US 20000u // offers to a candidate pause if it has not answered for so long,
#define OFFERS_PAUSE_US 10000000u // until it answers after all, or for so long
#define OFFERS_CANDIDATES 1024u

constexpr uint32_t OFFERS_ASKS = 4; // backends that an owner asks about one connection, unless it is full
constexpr uint32_t OFFERS_REMEMBERED = 4; // the lightest backends that it has heard of
constexpr uint32_t OFFERS_FREE_US = 2000; // so long after its last offer, an owner asks regardless of its threshold

// Stand-ins for a number of connections.
constexpr uint32_t OFFERS_HEAVIEST = INT32_MAX; // any other backend is the better choice
constexpr uint32_t OFFERS_NO_ROOM = UINT32_MAX; // the backend cannot take the connection at all

// The connections of a backend, as it has last stated them.
struct peer_load {
	struct addr_ref dip; // none: there is no such backend
	uint32_t n_connections;
	uint32_t weight;
};

// What an agent remembers about one backend of an endpoint. It begins as zeros.
struct backend_load {
	uint32_t n_connections; // open ones and handshakes
	bool is_flooded;
	float threshold; // the backend is busy from so many connections on, and at least one
	struct mono_time offered; // when it last began to offer a connection
	struct peer_load lightest[OFFERS_REMEMBERED];
	uint32_t n_owed; // connections that it has lately taken beyond its share by hash
	uint32_t usual_us; // its average duration at its lowest; 0: unknown
	struct mono_time unqueued; // when that duration was last near the usual one
	// Sums over the latest connections. Older ones fade as new ones begin and end.
	float open_us; // for which they were open
	float n_begun;
	float n_ended;
	float n_failed;
	// The counts at the last update, and at the start of the present second.
	struct mono_time updated;
	uint32_t all_begun;
	uint32_t all_ended;
	uint32_t all_failed;
	struct mono_time second;
	uint32_t all_completed;
	uint32_t completed_per_s;
	// One bit for each owner that has made an offer under the history `generation`.
	uint64_t generation;
	uint64_t peers;
	uint64_t slow_peers; // their connections last OFFERS_QUICK_FACTOR times as long as this backend's
	uint64_t slower_peers; // theirs last clearly longer, although they have no queue
};

// What an owner says about itself, and what the candidate's own tables say about that owner.
struct offer {
	struct peer_load owner;
	uint32_t duration_us; // of its average connection
	bool has_queue; // its connections last far longer than they usually do
	uint32_t peer; // its index among the endpoint's DIPs
};

// Brings a backend's load up to date from its meter's counts, and its number of unfinished handshakes.
void backend_load_update(struct backend_load *load, const struct traffic_counts *counts, uint32_t n_pending,
                         struct mono_time now);

// Leaves a connection that a limit has refused out of the load, since it says nothing about the backend.
void backend_load_skip_refusal(struct backend_load *load, bool had_begun);

// Returns how long the backend's latest connections lasted on average.
uint32_t backend_load_duration_us(const struct backend_load *load);

// Forgets the peers of an earlier history. Returns true if the history with this fingerprint is a new one.
bool backend_load_follow(struct backend_load *load, uint64_t generation);

// Returns true if the owner should offer a new connection. Otherwise it lowers the threshold a little.
bool offers_is_busy(struct backend_load *owner, struct mono_time now);

// Returns the offer of an owner, in which the caller fills in its DIP, its weight and its index.
struct offer offers_make(const struct backend_load *owner);

// Notes the load of another backend, and keeps it if it is among the lightest. OFFERS_NO_ROOM forgets the backend.
void offers_remember(struct backend_load *load, struct peer_load peer);

// Returns the lightest backend that the owner remembers, other than `except`.
struct peer_load offers_find_lightest(const struct backend_load *owner, struct addr_ref except);

// A candidate's answer to an offer.
struct offer_answer {
	struct peer_load candidate;
	bool is_taken;
};

// Chooses the next step after `n_asked` offers, of which `last` is the latest answer. Returns that answer's DIP if it
// gets the connection, another DIP that should be asked, or none if the owner is the best choice.
struct addr_ref offers_choose(const struct backend_load *owner, struct peer_load own, struct offer_answer last,
                              uint32_t n_asked);

// Adjusts the owner's threshold to the outcome of its offers, so that it asks about as often as asking helps.
void offers_on_outcome(struct backend_load *owner, bool is_passed);

// Answers an offer for the candidate with this DIP and weight, which remembers the offer in any case.
struct offer_answer offers_answer(struct backend_load *candidate, struct addr_ref dip, uint32_t weight,
                                  const struct offer *offer);

// Notes that a passed connection has begun at the candidate.
void offers_on_taken(struct backend_load *candidate);

// The candidates that owe this shard an answer. Of two that share a place, only the first is watched.
struct silent_candidates {
	struct {
		struct addr_ref dip;
		struct mono_time since; // the oldest offer without an answer
	} items[OFFERS_CANDIDATES];
};

// Returns true if the candidate gets no offers now, because it has not answered an earlier one.
bool offers_are_paused(const struct silent_candidates *s, struct addr_ref dip, struct mono_time now);
void offers_on_sent(struct silent_candidates *s, struct addr_ref dip, struct mono_time now);
void offers_on_heard(struct silent_candidates *s, struct addr_ref dip);
