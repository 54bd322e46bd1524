// Answers that callers share, and the rule for how long.
//
// An answer is current for a second, or for 40 times the processor time that it took, up to 30 s. The gateway's time stands in for the
// leader's, as both follow the amount of data. A dear answer serves for as long again while the next one is made. No answer is older
// than its reader allows. When many different answers are in demand, all are current for longer: for 200 times their total time, up to 5 s.
// Full: the least recently used entries go. Pure.
#pragma once

#include <sys/queue.h>

#include "manager/clients/gateway/request/reply.h"

#define ANSWER_CACHE_BYTES (64u << 20)
#define ANSWER_CACHE_OF_TENANTS_BYTES (8u << 20)
#define ANSWER_CURRENT_MIN_MS 1000
#define ANSWER_CROWDED_MS 5000
#define ANSWER_CURRENT_MAX_MS 30000

struct cached_answer {
	const char *key; // first
	TAILQ_ENTRY(cached_answer) link;
	struct reply reply; // its status is 0 while there is none
	uint64_t made_ms; // when its computation began
	uint64_t cpu_us;
	uint64_t used_ms;
	void *refresh; // the user's. The entry stays while it is set
};

struct answer_cache {
	void *tree;
	TAILQ_HEAD(cached_answers, cached_answer) by_use;
	size_t n_bytes;
	size_t limit_bytes;
	uint64_t least_current_ms;
};

enum answer_state { ANSWER_CURRENT, ANSWER_AGING, ANSWER_USELESS }; // one that is aging serves, but is to be refreshed

void answer_cache_init(struct answer_cache *c, size_t limit_bytes);

// Returns the entry for this key, adding an empty one if there is none. Returns NULL if out of memory.
struct cached_answer *answer_cache_get(struct answer_cache *c, const char *key, uint64_t now_ms);

// Stores the reply in the entry, sharing its bodies. A reply whose status is not 200 only empties the entry.
void answer_cache_put(struct answer_cache *c, struct cached_answer *a, const struct reply *reply, uint64_t made_ms,
                      uint64_t cpu_us);

// Removes the entries that exceed the size limit or are too old for any reader. A `now_ms` of UINT64_MAX empties the
// cache.
void answer_cache_trim(struct answer_cache *c, uint64_t now_ms);

// Sets the least time for which answers stay current, from the total cost of the recently used ones. Call this a few
// times a second.
void answer_cache_weigh_demand(struct answer_cache *c, uint64_t now_ms);

// Returns whether a cached answer is current, aging or useless for a reader that accepts an age below `max_age_ms`.
enum answer_state answer_evaluate(const struct answer_cache *c, const struct cached_answer *a, uint64_t max_age_ms,
                                  uint64_t now_ms);
