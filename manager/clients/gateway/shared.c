#include "manager/clients/gateway/shared.h"

#include <inttypes.h>

#include "common/base/memory.h"
#include "common/io/os/scoped.h"
#include "manager/clients/gateway/answer.h"
#include "manager/clients/gateway/call.h"

struct refresh {
	struct answer_cache *cache;
	struct cached_answer *answer;
	uint64_t began_ms;
	void (*run_alone)(struct exchange *x);
	LIST_HEAD(, exchange) waiting;
};

static struct answer_cache *cache_of(const struct exchange *x)
{
	return &x->gateway->answers[x->caller->is_tenant];
}

static void send_shared(struct exchange *x, const struct reply *reply, uint64_t made_ms)
{
	char age[24];
	text_format(age, sizeof age, "%" PRIu64, (gateway_now_ms(x->gateway) - made_ms) / 1000);
	x->gateway->counters.shared_answers++;
	answer_exchange(x, reply, ANSWER_FIELD("Age", age));
}

static void on_refreshed(struct call *c)
{
	struct refresh *r = c->user;
	struct gateway *g = c->gateway;
	while (!LIST_EMPTY(&r->waiting)) {
		struct exchange *x = LIST_FIRST(&r->waiting);
		LIST_REMOVE(x, link);
		if (c->reply.status / 100 == 4 && x->caller != c->caller) // a refusal may concern only the token that was used
			r->run_alone(x);
		else
			send_shared(x, &c->reply, r->began_ms);
	}
	r->answer->refresh = nullptr;
	answer_cache_put(r->cache, r->answer, &c->reply, r->began_ms, c->job.cpu_us);
	answer_cache_trim(r->cache, gateway_now_ms(g));
	memory_free(r);
	call_destroy(c);
}

static struct refresh *begin_refresh(struct exchange *x, struct cached_answer *a, void (*run_alone)(struct exchange *x))
{
	struct refresh *r = memory_array(1, sizeof *r);
	struct call *c = r != nullptr ? call_create(x, x->op, json_deep_copy(x->args), on_refreshed, r) : nullptr;
	if (c == nullptr || !call_set_path(c, x->path)) {
		call_destroy(c);
		memory_free(r);
		return nullptr;
	}
	*r = (struct refresh){ .cache = cache_of(x), .answer = a, .began_ms = c->submitted_ms, .run_alone = run_alone };
	c->wants_reply = c->wants_gzip = true;
	x->gateway->counters.shared_computations++;
	call_submit(c);
	return r;
}

static struct cached_answer *find_answer(const struct exchange *x)
{
	const uint64_t *sight = x->caller->sight.words;
	json_auto_t *parts = json_pack("[I, I, s, O]", (json_int_t)sight[0], (json_int_t)sight[1], x->op->name, x->args);
	SCOPED_PTR(free) char *key = json_dumps(parts, JSON_COMPACT | JSON_SORT_KEYS);
	return key != nullptr ? answer_cache_get(cache_of(x), key, gateway_now_ms(x->gateway)) : nullptr;
}

void shared_serve(struct exchange *x, void (*run_alone)(struct exchange *x))
{
	struct cached_answer *a = find_answer(x);
	if (a == nullptr) {
		run_alone(x);
		return;
	}
	const uint64_t changed_ms = x->caller->changed_ms;
	const enum answer_state state = a->made_ms > changed_ms
	                                    ? answer_evaluate(cache_of(x), a, x->max_age_ms, gateway_now_ms(x->gateway))
	                                    : ANSWER_USELESS;
	const bool begins = state != ANSWER_CURRENT && a->refresh == nullptr;
	if (begins)
		a->refresh = begin_refresh(x, a, run_alone);
	struct refresh *r = a->refresh;
	if (state != ANSWER_USELESS)
		send_shared(x, &a->reply, a->made_ms);
	else if (r != nullptr && (begins || r->began_ms > changed_ms))
		LIST_INSERT_HEAD(&r->waiting, x, link);
	else
		run_alone(x);
}
