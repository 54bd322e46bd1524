// The VM ports that a thread polls in each loop iteration: those that had frames lately. The others sleep
// (frame_port.h) until their descriptor has an event, so that a thousand idle ones cost nothing.
//
// While any port is awake, or has just been, the thread checks for events every AWAKE_EVENTS_US. After some empty
// iterations (poller.h) it sleeps.
//
// A thread that busy-polls has time to spare while its traffic is light. It then keeps the ports awake that are cheap
// to poll.
#pragma once

#include "common/base/mono.h"
#include "common/dpdk/poller.h"
#include "hostagent/core/config/config.h"

#define AWAKE_EVENTS_US 20 // how late a port that slept is seen while others are busy
#define AWAKE_IDLE_US 100000 // the longest sleep of a worker that has flows

struct awake_ports {
	uint16_t n;
	uint16_t ports[AGENT_PORTS_MAX];
	bool has[AGENT_PORTS_MAX];
	bool keeps_idle; // ports that are cheap to poll
	struct mono_time looked; // for events
};

static inline void awake_add(struct awake_ports *a, uint16_t port)
{
	if (a->has[port])
		return;
	a->has[port] = true;
	a->ports[a->n++] = port;
}

// Removes the i-th port from the list. The last port takes its place.
static inline void awake_remove(struct awake_ports *a, uint16_t i)
{
	a->has[a->ports[i]] = false;
	a->ports[i] = a->ports[--a->n];
}

static inline void awake_clear(struct awake_ports *a)
{
	a->n = 0;
	memset(a->has, 0, sizeof a->has);
}
