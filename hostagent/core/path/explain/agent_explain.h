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

// Allocates the working memory of agent_explain. Returns NULL if out of memory.
struct agent_explainer *agent_explainer_create(void);
// Frees the explainer, which may be NULL.
void agent_explainer_destroy(struct agent_explainer *x);

// Describes in *ret_answer what the agent would do with the query's packet. It zeroes *ret_answer first, and also fills
// in the name of the interface.
// query->inner is a packet from a mux or another agent, or with is_from_vm a packet of the VM of query->src. If
// query->inner is empty, the function builds the packet that the query describes.
// Any shard can be asked. Returns NO_SHARD when the answer is complete, or else the shard that must be called next with
// the same arguments.
uint32_t agent_explain(struct agent_explainer *x, struct agent *a, const struct explain_query *query,
                       struct explain_answer *ret_answer);
