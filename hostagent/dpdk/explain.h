// Asks the workers what they would do with a packet. Threads: the control thread.
#pragma once

#include "common/model/explain.h"
#include "hostagent/dpdk/loop.h"

#define EXPLAIN_PATIENCE_US 500000

// ERR_NO_MEMORY; ERR_TIMEOUT: the worker is not there.
NODISCARD int loop_explain(struct loop *const *loops, const struct explain_query *query,
                           struct explain_answer *ret_answer, struct error *err);
