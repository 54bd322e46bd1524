// Chooses the source address of a node's connection to each manager.
//
// The kernel's own choice leads to a login NIC, if that has the default route. The node's address leads into the fabric
// (uplink/tap_routes.h). A manager may be behind either, so the node tries them in turn and keeps the one that works.
// No clock and no sockets; all 0 is the initial state.
#pragma once

#include "common/wire/message.h"

#define MANAGER_SOURCES_MAX (3 * REPLICAS_MAX) // as many as manager_list.h has; a further one replaces the oldest

enum manager_attempt {
	ATTEMPT_UNANSWERED,
	ATTEMPT_REFUSED, // by the manager's machine, or by a firewall on the wrong path
	ATTEMPT_ANSWERED,
};

struct manager_source {
	char manager[ENDPOINT_TEXT_BYTES];
	bool is_bound; // to the node's address
	bool has_worked[2]; // by is_bound
};

struct manager_sources {
	struct manager_source items[MANAGER_SOURCES_MAX];
	uint32_t next;
	bool has_reached_any;
	bool next_is_bound; // for a manager that was not tried yet
};

// Returns true if the next connection to this manager should use the node's address as its source.
bool manager_sources_is_bound(struct manager_sources *s, const char *manager);
// Records the result of an attempt to connect, and chooses the source for the next attempt.
void manager_sources_on_attempt(struct manager_sources *s, const char *manager, enum manager_attempt result);
