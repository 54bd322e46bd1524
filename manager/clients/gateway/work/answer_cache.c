#include "manager/clients/gateway/work/answer_cache.h"

#include <search.h>
#include <sys/param.h>

#include "common/base/memory.h"
#include "common/base/scope.h"

enum { COST_FACTOR = 40, DEMAND_FACTOR = 200 };

static int compare_keys(const void *a, const void *b)
{
	return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static size_t size_of(const struct cached_answer *a)
{
	return sizeof *a + strlen(a->key) + reply_size(&a->reply);
}

void answer_cache_init(struct answer_cache *c, size_t limit_bytes)
{
	*c = (struct answer_cache){ .limit_bytes = limit_bytes, .least_current_ms = ANSWER_CURRENT_MIN_MS };
	TAILQ_INIT(&c->by_use);
}

static struct cached_answer *insert_answer(struct answer_cache *c, const char *key)
{
	SCOPED_MEMORY struct cached_answer *a = memory_array(1, sizeof *a + strlen(key) + 1);
	if (a == nullptr)
		return nullptr;
	a->key = memcpy(a + 1, key, strlen(key) + 1);
	if (tsearch(a, &c->tree, compare_keys) == nullptr)
		return nullptr;
	c->n_bytes += size_of(a);
	return TAKE(a);
}

struct cached_answer *answer_cache_get(struct answer_cache *c, const char *key, uint64_t now_ms)
{
	struct cached_answer **found = tfind(&key, &c->tree, compare_keys);
	struct cached_answer *a = found != nullptr ? *found : insert_answer(c, key);
	if (a == nullptr)
		return nullptr;
	if (found != nullptr)
		TAILQ_REMOVE(&c->by_use, a, link);
	TAILQ_INSERT_TAIL(&c->by_use, a, link);
	a->used_ms = now_ms;
	return a;
}

void answer_cache_put(struct answer_cache *c, struct cached_answer *a, const struct reply *reply, uint64_t made_ms,
                      uint64_t cpu_us)
{
	c->n_bytes -= size_of(a);
	reply_fini(&a->reply);
	if (reply->status == 200)
		a->reply = reply_share(reply);
	c->n_bytes += size_of(a);
	a->made_ms = made_ms;
	a->cpu_us = cpu_us;
}

void answer_cache_trim(struct answer_cache *c, uint64_t now_ms)
{
	struct cached_answer *next;
	for (struct cached_answer *a = TAILQ_FIRST(&c->by_use); a != nullptr; a = next) {
		next = TAILQ_NEXT(a, link);
		if (c->n_bytes <= c->limit_bytes && (now_ms - a->used_ms) / 2 < ANSWER_CURRENT_MAX_MS)
			return;
		if (a->refresh != nullptr)
			continue;
		c->n_bytes -= size_of(a);
		TAILQ_REMOVE(&c->by_use, a, link);
		(void)tdelete(a, &c->tree, compare_keys);
		reply_fini(&a->reply);
		memory_free(a);
	}
}

void answer_cache_weigh_demand(struct answer_cache *c, uint64_t now_ms)
{
	uint64_t total_us = 0;
	const struct cached_answer *a = TAILQ_LAST(&c->by_use, cached_answers);
	for (; a != nullptr && now_ms - a->used_ms <= ANSWER_CROWDED_MS; a = TAILQ_PREV(a, cached_answers, link))
		total_us += a->cpu_us;
	c->least_current_ms = MAX(ANSWER_CURRENT_MIN_MS, MIN(DEMAND_FACTOR * total_us / 1000, ANSWER_CROWDED_MS));
}

enum answer_state answer_evaluate(const struct answer_cache *c, const struct cached_answer *a, uint64_t max_age_ms,
                                  uint64_t now_ms)
{
	const uint64_t age_ms = now_ms - a->made_ms;
	const uint64_t current_ms = MIN(COST_FACTOR * a->cpu_us / 1000, ANSWER_CURRENT_MAX_MS);
	if (a->reply.status == 0 || age_ms >= max_age_ms)
		return ANSWER_USELESS;
	if (age_ms < MAX(current_ms, c->least_current_ms))
		return ANSWER_CURRENT;
	return current_ms > ANSWER_CURRENT_MIN_MS && age_ms < 2 * current_ms ? ANSWER_AGING : ANSWER_USELESS;
}
