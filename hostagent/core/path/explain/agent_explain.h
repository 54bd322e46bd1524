// What an agent would do with a packet: the first five stages of the scalar path decide about one that nobody has sent, and nothing is committed.
// So the answer is that of the packet path, and no counter, flow, port, pin or limit of the agent notices it.
//
// Of what only commit knows, it peeks at SNAT. It says whether a flow is direct, and shows the packet as it would go by the muxes. It does not ask
// whether the table or the DIP's share of it is full.
// Threads: the worker whose state it is; or none runs.
#pragma once

#include "common/model/explain.h"
#include "hostagent/core/path/agent.h"

struct agent_explainer;

// NULL: no memory.
struct agent_explainer *agent_explainer_create(void);
void agent_explainer_destroy(struct agent_explainer *x); // NULL is fine

// query->inner is a packet from a mux or another agent. With is_from_vm it is one of the VM of query->src, or, if there is none, the packet that the
// query describes. *ret_answer is zeroed; the name of the interface is filled.
// Any shard can be asked. It returns NO_SHARD when the answer is complete, or the shard that must be called next with the same arguments.
uint32_t agent_explain(struct agent_explainer *x, struct agent *a, const struct explain_query *query,
                       struct explain_answer *ret_answer);
