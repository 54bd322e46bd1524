// What the first worker says when the control thread asks what it would do with a packet. Threads: the control thread.
#pragma once

#include "common/model/explain.h"
#include "mux/dpdk/workers.h"

#define ASK_TIMEOUT_US 500000

// Asks the first worker what it would do with the query's packet, and waits for the answer. Fails with ERR_NO_MEMORY,
// or with ERR_TIMEOUT if the worker does not answer.
NODISCARD int ask_workers(struct workers *w, const struct explain_query *query, struct explain_answer *ret_answer,
                          struct error *err);
