#include "mux/dpdk/ask.h"

#include "common/base/memory.h"
#include "mux/core/path/explain/mux_explain.h"

struct question {
	struct workers *workers;
	struct mux_explainer *explainer;
	const struct explain_query *query;
	struct explain_answer *answer;
};

static void answer(void *user)
{
	struct question *q = user;
	const struct loop *first = q->workers->loops[0];
	mux_explain(q->explainer, &first->worker, first->gate, first->worker.tables, q->query, q->answer);
	q->answer->is_cached =
		first->cache != nullptr && q->answer->verdict == EXPLAIN_SENT && mux_cache_has(first->cache, q->query);
}

int ask_workers(struct workers *w, const struct explain_query *query, struct explain_answer *ret_answer,
                struct error *err)
{
	struct question q = { w, memory_aligned(64, sizeof *q.explainer), query, ret_answer };
	if (q.explainer == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	const bool is_answered =
		w->n > 0 && dpdk_errands_run(&w->errands, &w->loops[0]->poller, ASK_TIMEOUT_US, answer, &q);
	memory_free(q.explainer);
	return is_answered ? 0
	                   : error_set(err, ERR_TIMEOUT, "the worker did not answer within %d ms", ASK_TIMEOUT_US / 1000);
}
