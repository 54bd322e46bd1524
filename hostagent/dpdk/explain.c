#include "hostagent/dpdk/explain.h"

#include "hostagent/core/path/explain/agent_explain.h"

struct question {
	struct loop *const *loops;
	uint32_t shard; // whose turn it is
	struct agent_explainer *explainer;
	const struct explain_query *query;
	struct explain_answer *answer;
};

static void answer(void *user)
{
	struct question *q = user;
	q->shard = agent_explain(q->explainer, &q->loops[q->shard]->agent, q->query, q->answer);
}

int loop_explain(struct loop *const *loops, const struct explain_query *query, struct explain_answer *ret_answer,
                 struct error *err)
{
	struct question q = { loops, HOST_SHARD, agent_explainer_create(), query, ret_answer };
	if (q.explainer == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	bool is_answered = true;
	while (is_answered && q.shard != NO_SHARD)
		is_answered =
			dpdk_errands_run(&loops[q.shard]->errands, &loops[q.shard]->poller, EXPLAIN_PATIENCE_US, answer, &q);
	agent_explainer_destroy(q.explainer);
	return is_answered
	           ? 0
	           : error_set(err, ERR_TIMEOUT, "the worker did not answer within %d ms", EXPLAIN_PATIENCE_US / 1000);
}
