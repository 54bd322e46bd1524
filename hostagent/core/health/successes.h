// The connections that a DIP has completed in each of the last seconds. The leader compares the DIPs of an endpoint by
// them (manager/core/health/outliers.h). Pure. All 0 at first.
#pragma once

#include "common/model/dip_traffic.h"

#define SUCCESSES_SECONDS 32u
#define SUCCESSES_BUSY 256u // in a second

static_assert(DIP_SAMPLE_S <= SUCCESSES_SECONDS, "the longest window fits");

struct successes {
	struct successes_second {
		uint32_t at_s;
		uint32_t n;
		uint64_t clients; // one bit for each, by its hash
	} seconds[SUCCESSES_SECONDS];
};

// Counts a completed connection of this client. Returns false if the present second is busy, and has probably had this
// client before.
static inline bool successes_note(struct successes *s, uint64_t client_hash, uint32_t now_s)
{
	struct successes_second *second = &s->seconds[now_s % SUCCESSES_SECONDS];
	if (second->at_s != now_s)
		*second = (struct successes_second){ .at_s = now_s };
	second->n++;
	const uint64_t before = second->clients;
	second->clients |= 1ull << (client_hash >> 58);
	return second->n <= SUCCESSES_BUSY || second->clients != before;
}

// Fills in the sample's n_served and n_clients for its window. The present second counts as a whole one, so nothing
// older than the window counts.
static inline void successes_count(const struct successes *s, uint32_t now_s, struct dip_sample *sample)
{
	uint64_t clients = 0;
	for (const struct successes_second *second = s->seconds; second < s->seconds + SUCCESSES_SECONDS; second++) {
		if (now_s - second->at_s >= sample->window_s)
			continue;
		sample->n_served += second->n;
		clients |= second->clients;
	}
	sample->n_clients = (uint32_t)__builtin_popcountll(clients);
}
