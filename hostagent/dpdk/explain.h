// Asks the workers what they would do with a packet. Threads: the control thread.
#pragma once

#include "common/model/explain.h"
#include "hostagent/dpdk/loop.h"

#define EXPLAIN_PATIENCE_US 500000

// Asks the workers what they would do with the query's packet, and waits for the answer. Fails with ERR_NO_MEMORY, or
// with ERR_TIMEOUT if a worker does not answer.
NODISCARD int loop_explain(struct loop *const *loops, const struct explain_query *query,
                           struct explain_answer *ret_answer, struct error *err);
