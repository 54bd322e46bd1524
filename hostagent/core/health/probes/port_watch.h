// Which VMs of the host cannot be reached because their port is closed, and what the leader knows of it.
//
//   store --port_watch_configure--> DIPs; port_watch_set (the VM's interface) --> port_watch_append --> HealthReport
//
// A port that was open is closed for the leader when it has not been open for PORT_GRACE_MS: a VM that is started anew in that time
// keeps its place. One that is missing when it is first looked at, since the VM was just attached or the agent started, is closed at once.
// Closed ports are reported to the leader, and so are those that are open again.
// Pure, time is given. Cost: all functions O(number of DIPs), port_watch_set O(log n).
#pragma once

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

// Makes the watch cover the DIPs that are attached to `host`. Known DIPs keep their state. If out of memory, it returns
// ERR_NO_MEMORY and changes nothing.
NODISCARD int port_watch_configure(struct port_watch *w, const struct store *store, const char *host);

// Records whether the DIP's VM can get packets. If it cannot, `cause` says why.
void port_watch_set(struct port_watch *w, const struct ip_addr *dip, bool is_open, const char *cause,
                    struct mono_time now);

// Returns true if the state of every port is known. Until then, no report can cover all of them.
bool port_watch_is_known(const struct port_watch *w);

// Gets the next time at which a closed port must be reported to the leader. Returns false if there is no such port.
bool port_watch_due(const struct port_watch *w, struct mono_time *ret_due);

// Marks all ports as unreported, because there is a new leader or none.
void port_watch_forget(struct port_watch *w);

// Appends the changes of ports that the leader does not know yet, and marks them as reported. Returns 0 or
// ERR_NO_MEMORY.
NODISCARD int port_watch_append(struct port_watch *w, struct mono_time now, struct health_report *report);

// Returns the number of ports that count as closed for the leader at this time.
uint32_t port_watch_n_closed(const struct port_watch *w, struct mono_time now);
