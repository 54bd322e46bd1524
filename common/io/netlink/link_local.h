// The link-local IPv4 addresses that an agent uses inside its machine. Other software may use the usual ones, as Calico
// does for the gateway of all pods, so each has a substitute.
// Threads: the control thread.
#pragma once

#include "common/model/ip_addr.h"

// The value is the last byte of the address.
enum link_local_use { LINK_LOCAL_PROBES = 1, LINK_LOCAL_HAIRPIN, LINK_LOCAL_END };

// Returns the address of 169.254.1.0/24, or that of 169.254.203.0/24 if other software uses the first. `interface` is
// where the agent puts it, and is borrowed for the life of the process.
struct ip_addr link_local_choose(enum link_local_use use, const char *interface);

// Returns true if this process has chosen an address in the usual range, 169.254.1.0/24.
bool link_local_may_collide(void);

// Returns true if other software has begun to use an address that this process chose in 169.254.1.0/24. It then logs
// that the program must restart.
bool link_local_collides(void);
