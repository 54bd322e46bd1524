// Whether and how a mux announces its VIPs, and the word for it that operators see.
//
//              first configuration              drained by an operator, or stopping
//   no-config ---------------------> announcing <--------------------------------> draining
//                                        |                                            | quiet
//   any --fenced by the leader--> fenced |                                            v
//   any --on its way out--> withdrawn    '--------------- undrained --------------- drained
//
// In place of announcing: no-gateway, when no gateway answers, so that every VIP is withdrawn until one does; isolated, when no router
// has a BGP session with the mux: the routes are there, and nobody hears of them.
//
// Draining: routers are asked to send elsewhere (RFC 8326) and what still comes is served; when no packet to a VIP has come for
// DRAIN_QUIET_US, and DRAIN_LEAST_US after it began, the routes go: it is drained. A mux whose first configuration says that
// it is drained announces nothing at all. Fenced goes before drained: when the fence is lifted it is as drained as it was.
//
// A drained or fenced mux that has been alone for LAST_RESORT_US (last_resort.h) is draining again until another mux
// serves. It then carries the traffic, but with the lowest preference. A mux that is locked out or stopping never does.
// Pure; the control thread's.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "common/base/mono.h"
#include "common/model/node_state.h"

#define DRAIN_QUIET_US 1000000
#define DRAIN_LEAST_US 2000000 // so that routers have heard of it
#define LAST_RESORT_US 1000000 // a mux that has just started has heard its peers by then

struct announcement {
	bool has_config;
	bool is_fenced;
	bool is_locked_out; // the fence is there because the mux is no member
	bool is_last_resort;
	bool is_marked; // the cluster's state has a drain mark of this mux
	bool is_stopping; // the program ends when it is drained
	bool is_withdrawn;
	bool is_quiet; // since it drains
	bool awaits_gateway; // it is not known yet whether one answers, which counts as no configuration
	bool has_no_gateway;
	bool is_isolated;
	struct mono_time alone_since; // 0: it is not alone
	struct mono_time began; // to drain
	struct mono_time moved; // when the last packet was seen
	uint64_t n_packets; // up to then
};

enum node_state announcement_state(const struct announcement *a);

// Configuration is held: with or without a drain mark. n_packets have come for VIPs since the program started.
void announcement_on_config(struct announcement *a, bool is_marked, uint64_t n_packets, struct mono_time now);

// The program is to end: drains if it does not already.
void announcement_stop(struct announcement *a, uint64_t n_packets, struct mono_time now);

// Now and then while it drains.
void announcement_step(struct announcement *a, uint64_t n_packets, struct mono_time now);

// Call it several times a second.
void announcement_set_alone(struct announcement *a, bool is_alone, struct mono_time now);
