// Applies the modes of passive backends to their flows (docs/internals/passive-backends.md).
//
//   datagrams  --MODE_STANDBY--> UDP_LOST, *muted* while the mode lasts  --the client speaks--> a new flow
//   TCP        --MODE_CLOSING--> FORBIDDEN, *aborted* for good           --the backend's RST--> RESET
//   a SYN      --MODE_FENCED---> dropped, so that the client repeats it when the muxes may agree again
//
// Neither state is steady, so the burst path and the filters need no check. The review (review.h) changes the states.
// Threads: the worker.
#pragma once

#include "hostagent/core/path/packet/addresses.h"

#define FAILOVER_GRACE_US 1000000u // a new flow may be ahead of the notice that makes its backend active
#define FAILOVER_ROUNDS 3u
#define FAILOVER_ROUND_US 1000000u // between rounds. Linux answers one query of a connection in 500 ms
#define FAILOVER_QUERIES 32u // of one call of failover_poll
#define FAILOVER_ENTRIES 4096u // that each of its two searches looks at

// Gives the agent a new table of passive backends, and schedules a review of its flows. The agent borrows the table's
// items. The flow cache needs a review afterwards.
void agent_use_passive(struct agent *a, const struct passive_table *table);

// Looks up the mode of the flow's backend in the table of passive backends. Returns MODE_ACTIVE if it is not there.
enum backend_mode failover_find_mode(const struct agent *a, const struct flow_tuple *t);

// Returns the mode of the backend of a flow through an endpoint.
static inline enum backend_mode failover_mode(const struct agent *a, const struct flow_tuple *t)
{
	return a->failover.passive.n == 0 ? MODE_ACTIVE : failover_find_mode(a, t);
}

// Returns true if a flow through an endpoint must be muted or aborted because of its backend's mode.
static inline bool failover_stops(const struct agent *a, const struct flow_tuple *t)
{
	return failover_mode(a, t) >= (t->protocol == IP_PROTO_TCP ? MODE_CLOSING : MODE_STANDBY);
}

// Returns true if the flow is a datagram flow that its backend's mode keeps muted.
static inline bool failover_is_muted(const struct agent *a, const struct flow_entry *e)
{
	if (__builtin_expect(flow_entry_state(e) != FLOW_UDP_LOST, 1))
		return false;
	const struct flow_tuple t = flow_entry_tuple(&a->flows, e);
	return failover_mode(a, &t) >= MODE_UNKNOWN;
}

// Returns the port of the instance that gets a new flow with this hash. That is t->dip_port if the address has no
// instances. The port `preferred`, which may be 0, wins while its instance serves. The tuple needs no remote.
be16 failover_choose_instance(const struct agent *a, const struct flow_tuple *t, uint64_t hash, be16 preferred);

// Returns true if new flows to the tuple's endpoint and DIP may go to another port than t->dip_port.
bool failover_has_other_instance(const struct agent *a, const struct flow_tuple *t);

// Mutes or aborts the flow if its backend's mode calls for that.
void failover_review(struct agent *a, struct flow_entry *e);

// Handles a segment from either end of an aborted connection. An ACK queues a RST for each end, and the VM's RST ends
// the connection.
void failover_on_segment(struct agent *a, const struct packet *p, struct flow_entry *e);

// Queries the backends of aborted connections, and looks for flows that have begun at passive backends.
void failover_poll(struct agent *a, uint64_t elapsed_us);

// Returns true if the worker should call failover_poll at its shortest interval.
static inline bool failover_is_busy(const struct agent *a)
{
	return a->failover.n_rounds > 0;
}
