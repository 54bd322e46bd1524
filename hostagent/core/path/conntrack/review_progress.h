// How far the review (review.h) has followed the changes of owners.
#pragma once

#include "hostagent/core/path/state/state.h"

// Returns true if the authorization exists, and has had no new owner since the handover `done`.
static inline bool flow_review_holds(const struct agent *a, const struct ground *g, uint32_t done)
{
	return g != nullptr &&
	       (a->config->grounds.last_handover == done ||
	        (g->handover <= done && agent_config_authorization_of_dip(a->config, g->dip)->handover <= done));
}

// Returns the last handover whose pass has ended.
static inline uint32_t flow_review_completed_handover(const struct flow_review *r)
{
	return r->at == r->end ? r->handover : r->done_handover;
}

// Returns true if the flow may be an earlier owner's that no pass has ended yet. Another host could not tell, so a move
// must not copy it.
static inline bool flow_review_awaits_handover(const struct agent *a, const struct flow_entry *e)
{
	const uint32_t done = flow_review_completed_handover(&a->review);
	if (a->config->grounds.last_handover == done)
		return false;
	const struct flow_tuple tuple = flow_entry_tuple(&a->flows, e);
	return !flow_review_holds(a, agent_config_authorization_of_flow(a->config, &tuple, flow_entry_is_begun_by_vm(e)),
	                          done);
}
