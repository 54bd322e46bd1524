// Flows without connections (UDP, and protocols like ESP) whose VM does not answer any more: the client goes on asking from its port, and would
// keep the flow alive for ever, at a VM where nobody hears it. Such a flow ends with the client's next packet, which goes on as one of
// an unknown flow (chain.h): to the present owner of its bucket. Internal to the core.
//
//   its endpoint's probe failed                       UDP --> UDP_DOUBTED
//   ... so often that the VM is unhealthy             UDP_DOUBTED, UDP_IN --> UDP_LOST      the VM said nothing since the first failure
//   ... and succeeds again                            UDP_DOUBTED --> UDP, UDP_LOST --> UDP_IN
//   the VM answers that the port is unreachable,
//   or its interface is gone, except by a move        any --> UDP_LOST
//   its DIP gets no new flows (drained, removed):
//      and never answered this one                    UDP_IN --> UDP_LOST                   syslog, metrics
//      and used to answer                             UDP --> UDP_DOUBTED --client asks for UNANSWERED_TIMEOUT_MS--> it ends
//   the VM speaks                                     any --> UDP
//
// A flow whose bucket is its own DIP's stays in any case: there is no better place. Nor is silence alone a reason to leave a healthy DIP that gets
// new flows: there are protocols that are answered once and never again (syslog over DTLS), and another VM does not know them. So nothing
// moves to and fro, and a flow that went is found at its new VM by the chain from then on.
//
// What a probe says comes from the control thread as an order, and is carried out by a pass over the flow table, 320 ms for a million flows. Flows
// of DIPs that get no new ones are looked for as long as there are such DIPs, as slowly as expired ones (FLOW_SWEEP_US).
// Cost: nothing for packets of flows that are not in doubt. Threads: the worker.
#pragma once

#include "hostagent/core/path/state/state.h"

#define UNANSWERED_TIMEOUT_MS 30000u // more than any keep-alive needs for its answer
#define UNANSWERED_BUDGET 32768u // entries of a pass that are looked at together: 0.1 ms of TCP, 0.6 ms of UDP

// Records an order about a service's health, which unanswered_go_on then applies to the service's flows.
void unanswered_on_health(struct agent *a, const struct snat_order *order);

// Applies the recorded results of probes to the next `budget` entries.
void unanswered_go_on(struct agent *a, uint32_t budget);

// Scans the next `budget` entries of the flow table for flows whose DIP gets no new flows, and moves them to
// UDP_DOUBTED or UDP_LOST.
void unanswered_look(struct agent *a, uint32_t budget);

// Returns true if the flow is in the state FLOW_UDP_DOUBTED or FLOW_UDP_LOST.
static inline bool unanswered_is_doubtful(const struct flow_entry *flow)
{
	return ((1u << FLOW_UDP_DOUBTED | 1u << FLOW_UDP_LOST) >> flow_entry_state(flow) & 1) != 0;
}

// Returns true if a doubtful flow ends with its client's next packet, which then continues as one of an unknown flow.
bool unanswered_ends(const struct agent *a, const struct flow_entry *flow);

// Handles a client's packet of a doubtful flow that stays. In FLOW_UDP_DOUBTED the first such packet starts a timeout,
// and one after the timeout makes the flow FLOW_UDP_IN.
void unanswered_on_asked(struct agent *a, struct flow_entry *flow);

// Marks a datagram flow as lost because the VM has refused one of its packets, unless its bucket still leads to its
// DIP.
void unanswered_on_refused(struct agent *a, struct flow_entry *flow);

// Handles a packet whose VM has no interface to receive it. That counts as a refusal, unless the VM is on its way to
// another host.
void unanswered_on_interface_gone(struct agent *a, struct flow_entry *flow);
