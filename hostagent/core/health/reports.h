// The agent's report to the muxes: which of its backends serve, and which fail (docs/internals/failover.md).
//
// A server reports on its own addresses for as long as a mux asks for that. Any host reports while it has no leader.
// A backend without a verdict is left out, and the muxes then go by the leader's last decision.
// Pure. Cost: a lookup for each probed backend, and for each endpoint if the host is a server.
#pragma once

#include "hostagent/core/health/ejections.h"
#include "hostagent/core/health/probes/port_watch.h"

#define REPORTS_REPEAT_MS 500
#define REPORTS_CONFIRMED_MAX 256 // so many backends are reported although the leader's last decision says the same

struct report_facts {
	const struct store *store;
	const char *host;
	const struct probes *probes;
	const struct port_watch *ports;
	const struct ejections *ejections;
	bool is_asked; // by a mux
	bool has_booted; // so a backend cannot serve before its first probe has passed
	struct mono_time now;
};

typedef void report_fn(const struct traffic_key *backend, bool serves, void *user);

// Calls `report` for each backend that the muxes are to hear of, and returns the number of calls.
uint32_t reports_make(const struct report_facts *facts, report_fn *report, void *user);
