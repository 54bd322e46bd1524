// Lets the proof's pings pass a tap whose MTU is smaller than the uplink's.
//
// Without jumbo frames the tap keeps an MTU of 1500, so that the node reaches its managers even over a link that lacks
// the room for tunnels. During a round, a callback lengthens the proof's requests as they leave the tap, and another one
// lets the long replies in. Between rounds the workers pay nothing.
// Threads: the control thread. The callbacks run on the worker that owns the tap.
#pragma once

#include "common/dpdk/jumbo.h"
#include "common/dpdk/rcu.h"

#define LONG_PINGS_TAP_MTU 1500u

struct long_pings {
	uint16_t tap; // DPDK's port
	uint16_t mtu;
	uint16_t echo_id;
	struct jumbo_callbacks callbacks;
};

// Adds the callbacks to the tap, unless they are there already. If out of memory, the pings stay short and prove
// nothing.
void long_pings_start(struct long_pings *p);
// Removes the callbacks, if they are there, and waits until no worker runs them.
void long_pings_stop(struct long_pings *p, struct dpdk_rcu *rcu);
