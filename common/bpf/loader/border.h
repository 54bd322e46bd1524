// The border of private networks on a site whose servers share one segment. No router lies between them and the
// segment's other machines, so the filters accept networks.prefixes only from the servers' MAC addresses.
//
// The border is open while any server's frames may come from another MAC, such as a router's.
// Threads: the control thread.
#pragma once

#include "common/io/node/node_config.h"
#include "common/io/node/node_troubles.h"
#include "common/model/objects/store.h"
#include "common/bpf/loader/steering.h"

#define BORDER_ALARM_MS 60000 // after the last refused frame

// All 0 is an open border.
struct border {
	uint64_t digest; // of what the filters have; 0: nothing
	uint64_t n_frames; // refused so far
	uint64_t refused_ms;
};

// The value of node_info.segment_mac. `node` has its shared_mac.
uint64_t border_own_mac(const struct node_config *node);

// False: the kernel has refused an entry, and errno says why.
bool border_follow(struct border *b, struct steering *s, const struct store *store);

// Raises or ends the alarm about impostors.
void border_poll(struct border *b, const struct steering *s, struct node_troubles *troubles, uint64_t now_ms);
