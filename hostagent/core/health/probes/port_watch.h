// Which VMs of the host cannot be reached because their port is closed, and what the leader knows of it.
//
//   store --port_watch_configure--> DIPs; port_watch_set (the VM's interface) --> port_watch_append --> HealthReport
//
// A port that was open is closed for the leader when it has not been open for PORT_GRACE_MS: a VM that is started anew in that time
// keeps its place. One that is missing when it is first looked at, since the VM was just attached or the agent started, is closed at once.
// The leader is told of closed ports, and when they are open again.
// Pure, time is given. Cost: all functions O(number of DIPs), port_watch_set O(log n).
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "common/base/mono.h"
#include "common/model/objects/health.h"
#include "common/model/objects/store.h"

#define PORT_GRACE_MS 1000

enum port_state { PORT_UNKNOWN, PORT_OPEN, PORT_SHUT };

struct watched_port {
	struct ip_addr dip;
	enum port_state state;
	struct mono_time closes; // of PORT_SHUT: when it is closed for the leader
	bool is_told; // the leader that there is now knows that it is closed
	char cause[CAUSE_BYTES];
};

struct port_watch {
	uint32_t n;
	struct watched_port *ports; // ascending by DIP
};

void port_watch_fini(struct port_watch *w);

// The DIPs that are attached to `host`. ERR_NO_MEMORY: nothing was changed.
NODISCARD int port_watch_configure(struct port_watch *w, const struct store *store, const char *host);

// Whether the VM can get packets; `cause` says why not.
void port_watch_set(struct port_watch *w, const struct ip_addr *dip, bool is_open, const char *cause,
                    struct mono_time now);

// Has every port been looked at? Before that nothing can be said of all.
bool port_watch_is_known(const struct port_watch *w);

// When the leader must be told next that a port is closed; false: of none.
bool port_watch_due(const struct port_watch *w, struct mono_time *ret_due);

// There is another leader, or none: it knows nothing.
void port_watch_forget(struct port_watch *w);

// Appends what the leader does not know yet, which it knows then. ERR_NO_MEMORY.
NODISCARD int port_watch_append(struct port_watch *w, struct mono_time now, struct health_report *report);

// Closed for the leader, at this time.
uint32_t port_watch_n_closed(const struct port_watch *w, struct mono_time now);
