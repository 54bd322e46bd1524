// Flows are evaluated again after each change of the configuration, so that packets of known flows need no check
// (agent_review_flows).
//
//   its authorization is gone, or has had a handover (config/authorizations.h)  -->  it is removed
//   the walls forbid it (filter/walls.c)                                 -->  it is removed, or remembered as forbidden
//   its backend is passive (failover.h)                                  -->  it is muted or aborted
//
// A pass always runs to the end of the table, and another one follows if the configuration has changed meanwhile: frequent changes starve no flow.
// A flow does not say when it began, so one that begins between a handover and the end of its pass may end, too.
// Threads: the worker's.
#pragma once

#include "hostagent/core/path/conntrack/review_progress.h"
#include "hostagent/core/path/state/state.h"

#define REVIEW_US 500000u
#define REVIEW_FLOWS_MIN 64u
// Ends the flows that the present configuration forbids, a part of the table at a time and all within REVIEW_US. Call
// it in each loop iteration, and do not sleep while it returns true.
bool agent_review_flows(struct agent *a);

// Returns true if the review will end this flow when its pass gets there.
bool flow_review_would_end(const struct agent *a, const struct flow_entry *e);

// Returns true if a flow to an endpoint may continue. It serves flows that have no entry, and so meet no pass.
bool flow_review_allows(const struct agent *a, const struct flow_tuple *t);

// Returns true if the endpoint would give the flow the DIP port and the as_is that it has.
static inline bool flow_review_is_translated_as(const struct flow_tuple *t, const struct agent_endpoint *e)
{
	return e->as_is == t->as_is && agent_endpoint_dip_port(e, t->vip_port) == t->dip_port;
}

#define REVIEW_EARLIER_US 8000000u
// Returns true if this UDP endpoint may have flows to the machine that began before its DIP's port or its as_is
// changed. While any endpoint has, a pass runs every REVIEW_EARLIER_US. Only an agent with a flow cache looks for them.
bool flow_review_may_find_earlier(const struct agent *a, struct addr_ref vip, be16 port);

// Keeps the filters from opening flows at an endpoint whose flow `e` has just moved to another port of its VM
// (resolve/other_port.h). They would take that flow's next datagram for a first one. The agent must have a cache.
void flow_review_on_other_port(struct agent *a, const struct flow_entry *e);

// Reviews up to `budget` flows at once if a handover is pending. Returns true if none was pending, so that a flow that
// begins now will not be taken for an earlier owner's.
bool flow_review_finish_handovers(struct agent *a, uint32_t budget);

#define REVIEW_FRAGMENTS_US 400000u
// Returns true if the later fragments of a datagram from `since` must be dropped. They follow their first one without a
// look at its flow. If that flow may have ended, they do so only for REVIEW_FRAGMENTS_US.
static inline bool flow_review_outdates(const struct flow_review *r, struct mono_time since, struct mono_time now)
{
	return !mono_is_before(r->ended, since) && mono_elapsed_us(since, now) > REVIEW_FRAGMENTS_US;
}

// Records whether a member's untranslated flow takes a route. Returns true if it did at the last call, and no longer
// does. The flow must end then, or it would stand for a connection to whoever has the remote's address outside the
// network.
bool flow_review_note_route(struct agent *a, const struct flow_entry *e);
