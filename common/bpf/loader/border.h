// The border of private networks on a site whose servers share one segment. No router lies between them and the
// segment's other machines, so the filters accept networks.prefixes only from the servers' MAC addresses.
//
// The border is open while any server's frames may come from another MAC, such as a router's.
// Threads: the control thread.
#pragma once

#include "common/io/node/node_config.h"
#include "common/io/node/node_troubles.h"
#include "common/model/objects/store.h"
#include "common/bpf/loader/filter_set.h"

#define BORDER_ALARM_MS 60000 // how long the alarm lasts after the last refused frame

// All 0 is an open border.
struct border {
	uint64_t digest; // a hash of the prefixes and servers that the filters have; 0: they have none
	uint64_t n_frames; // the frames that were refused so far
	uint64_t refused_ms;
};

// Returns the uplink's MAC address as a number for a struct node_info, or 0 if the source of its frames may vary.
// `node` must already have its shared_mac.
uint64_t border_own_mac(const struct node_config *node);

// Copies the private prefixes and the servers' MAC addresses into the filters' maps, if they have changed.
// Returns false and sets errno if the kernel refuses an entry.
bool border_follow(struct border *b, struct filter_set *s, const struct store *store);

// Raises or ends the alarm about impostors.
void border_poll(struct border *b, const struct filter_set *s, struct node_troubles *troubles, uint64_t now_ms);
