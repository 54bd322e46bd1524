// The limits of a DIP's way out, around a whole burst. They apply to forwarded packets, so ARP and answers to probes always pass.
#pragma once

#include "hostagent/core/path/packet/frame.h"
#include "hostagent/core/path/state/state.h"

struct sender {
	struct addr_ref dip;
	uint16_t port;
	uint16_t packet; // its index in the burst
};

// Returns the DIP and the VM port that a VM's frame is charged to.
struct sender egress_sender_of(const struct agent *a, const struct agent_packet *p);

// Lists the packets of VMs that have a limit, before they are rewritten. Returns their number.
uint32_t egress_note_senders(const struct agent *a, const struct agent_packet *packets, uint32_t n,
                             struct sender *ret_senders);

// Applies the egress limits to the packets of these n senders, once they have their verdicts. A packet passes, waits in
// the shaper, or is dropped.
void egress_limit(struct agent *a, struct agent_packet *packets, uint32_t n, const struct sender *senders);

// Returns true if any of the packets comes from a VM with an egress limit. Call it only if the host has limits.
bool egress_is_limited(const struct agent *a, const struct agent_packet *packets, uint32_t n);
