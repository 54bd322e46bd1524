// The direct VIPs for which this host answers ARP or ND, and the times at which it announces and probes them.
//
// The configuration says which host has a VIP, so there is no election. The host announces a VIP as soon as it can
// deliver its packets, since probing first would add seconds to each move. Probes follow once the former host has
// stopped answering, and duplicates.h notes the replies.
// Pure; one owner. An update costs a pass over the snapshot's floating IPs.
#pragma once

#include "hostagent/core/config/config.h"
#include "hostagent/core/duplicates.h"

struct direct_vip {
	struct ip_addr addr;
	struct mono_time since;
	struct mono_time due;
	uint32_t step; // of the schedule
};

struct direct_vips { // all 0: none
	uint32_t n;
	struct direct_vip *items; // by address
	uint64_t generation; // changes with the set of addresses
};

struct direct_frame {
	struct ip_addr addr;
	bool is_probe; // else an announcement
};

// Returns true if the host answers ARP or ND for this slot of c->wholes. `port_is_open` has a flag for each VM port.
bool direct_vip_is_answered(const struct agent_config *c, const struct agent_whole *w, const struct direct_means *means,
                            const bool *port_is_open);

// Rebuilds the list of direct VIPs from the configuration. VIPs that were already listed keep their schedule. If out of
// memory, it returns ERR_NO_MEMORY and leaves the list as it was.
NODISCARD int direct_vips_update(struct direct_vips *d, const struct agent_config *c, const struct direct_means *means,
                                 const bool *port_is_open, struct mono_time now);
void direct_vips_fini(struct direct_vips *d);

const struct direct_vip *direct_vips_lookup(const struct direct_vips *d, const struct ip_addr *addr);

// Writes up to `max` announcements and probes that are due into ret_frames, and returns their number. The others stay
// due.
uint32_t direct_vips_take_due(struct direct_vips *d, struct mono_time now, struct direct_frame *ret_frames,
                              uint32_t max);

// Returns true if another machine still claims one of the listed VIPs, although the VIP's move is over.
bool direct_vips_is_contested(const struct direct_vips *d, const struct duplicate *other);
