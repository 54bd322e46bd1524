// Turns the life of flows into the lines of the connection log (docs/guides/connection-log.md).
//
// The flow's state says which line is due, so a flow that a restart or a move has brought needs no second beginning:
//
//   no flow, or ended --> open    a `begin`
//   open --> ended, or no flow    an `end`
//
// A flow has *ended* while it is closed, reset, disputed or forbidden. The copies of a VM that runs elsewhere get no
// lines. Call the functions of this file only if logging_is_on.
#pragma once

#include "hostagent/core/connection_log/log_queue.h"
#include "hostagent/core/path/packet/decision.h"

// Why the agent ends a flow, where no packet has ended it.
enum flow_end {
	FLOW_END_NONE, // the connection goes on in another entry
	FLOW_END_IDLE,
	FLOW_END_EVICTED,
	FLOW_END_REPLACED,
	FLOW_END_FORBIDDEN,
	FLOW_END_REMOVED, // it has lost its authorization
	FLOW_END_VM_GONE,
	FLOW_END_ABORTED, // by `connection close`, or at the end of a drain
	FLOW_END_FAILOVER,
	FLOW_END_BACKEND_FULL,
	FLOW_END_CLIENT_LIMIT,
};

// A worker's part of the log. It has that only while the host has a subject.
struct worker_log {
	struct log_queue queue;
	struct recent_hashes refusals; // so that a repeated attempt gets one line
	struct log_subject *subjects[]; // for each entry of the flow table: a reference, or NULL
};

// Returns NULL if out of memory. The caller frees the result with memory_free.
struct worker_log *worker_log_create(uint32_t flow_capacity);

static HOT_PATH bool logging_is_on(const struct agent *a)
{
	return __builtin_expect(a->log != nullptr, 0);
}

// Logs the beginning of a flow that has just been inserted. `p` is its first packet, unchanged, or NULL.
void logging_on_opened(struct agent *a, const struct flow_entry *e, const struct packet *p);
// Logs what a packet is about to do to the flow's state.
void logging_on_packet(struct agent *a, const struct flow_entry *e, enum flow_direction direction, uint8_t tcp_flags);
// Logs that a forbidden flow is about to be allowed again.
void logging_on_revived(struct agent *a, const struct flow_entry *e);
// Logs that the agent is about to end the flow, unless it has ended already.
void logging_on_ended(struct agent *a, const struct flow_entry *e, enum flow_end why);
// Logs the end likewise, and lets go of the flow's subject.
void logging_on_removed(struct agent *a, const struct flow_entry *e, enum flow_end why);
// Gives the flow the subject that it has by the present configuration, unless it is about to lose its authorization.
void logging_review(struct agent *a, const struct flow_entry *e);

// Logs the beginning and the end of a kernel-only flow in this state (cache/kernel_only.h). FLOW_FREE stands for a
// flow that the filters have opened, and for which the table has no room.
void logging_on_kernel_only(struct agent *a, const struct flow_tuple *t, enum flow_state state);

// Logs the packet's connection as refused, if the decision drops its first packet by a rule or a limit.
void logging_on_dropped(struct agent *a, const struct packet *p, const struct decision *d);

// Returns true if the table has room to spare for the decision's flow, which only the log needs. Otherwise it counts
// the line as left out.
bool logging_has_room(const struct agent *a, const struct packet *p, const struct decision *d);
