// The rules of balancing by load: when the owner of a bucket offers a new connection to the bucket's candidate, and
// when the candidate takes it (docs/internals/load-balancing.md).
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

// What an agent remembers about one backend of an endpoint. It begins as zeros.
struct backend_load {
	uint32_t n_connections; // open ones and handshakes
	bool is_flooded;
	float threshold; // the backend is busy from so many connections on, and at least one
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
};

// What an owner says about itself, and what the candidate's own tables say about that owner.
struct offer {
	uint32_t n_connections;
	uint32_t duration_us; // of its average connection
	uint32_t weight;
	uint32_t peer; // its index among the endpoint's DIPs
	uint64_t generation; // the fingerprint of the history that has this index
};

// Brings a backend's load up to date from its meter's counts, and its number of unfinished handshakes.
void backend_load_update(struct backend_load *load, const struct traffic_counts *counts, uint32_t n_pending,
                         struct mono_time now);

// Returns how long the backend's latest connections lasted on average.
uint32_t backend_load_duration_us(const struct backend_load *load);

// Returns true if the owner should offer a new connection. Otherwise it lowers the threshold a little.
bool offers_is_busy(struct backend_load *owner);

// Adjusts the owner's threshold to the candidate's answer, so that it asks about as often as asking helps.
void offers_on_answer(struct backend_load *owner, bool is_taken);

// Returns true if a candidate with this weight takes the connection. It remembers the offer in either case.
bool offers_accept(struct backend_load *candidate, uint32_t weight, const struct offer *offer);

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
