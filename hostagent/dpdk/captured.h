// What the worker adds to bursts while a capture is on (common/packet/capture/tap.h): notes before the core rewrites frames in place, and what
// became of them after.
//
// A large frame that is cut goes through the core as the packets that it stands for. It is noted once, as it came, with what became of the first of
// them.
// Threads: the worker.
#pragma once

#include <rte_mbuf.h>

#include "common/packet/capture/tap.h"
#include "hostagent/core/path/agent.h"

#define CAPTURED_UPLINK AGENT_NO_PORT // as ports are numbered in records; those of VMs as the configuration has them
#define CAPTURED_TAP (AGENT_NO_PORT - 1)

struct captured {
	struct capture_tap *tap; // of this loop iteration; NULL: no capture is on
	uint16_t from[AGENT_BURST]; // ports of the burst's packets
	const struct rte_mbuf *large[AGENT_BURST]; // of the burst, those that are yet to be cut
	uint16_t cutting; // the place of the one that is being cut, and 1; 0: none is
	bool is_settled; // that one
};

// Records a burst for the capture, before the core rewrites it. `port` is CAPTURED_UPLINK, CAPTURED_TAP or a VM's port.
// For a VM, it takes the port from each packet.
void captured_begin(struct captured *c, const struct agent *a, const struct agent_packet *packets,
                    const struct rte_mbuf *const *mbufs, uint16_t n, uint16_t port);
// Gives the capture the verdicts of a burst, after the core has processed it.
void captured_end(struct captured *c, const struct agent_packet *packets, const struct rte_mbuf *const *mbufs,
                  uint16_t n);

// Marks the start of the packets that are cut from a large frame, so that they are not recorded again.
void captured_begin_cut(struct captured *c, const struct rte_mbuf *large);
// Marks the end of a large frame's packets. The frame is recorded as dropped if it yielded none.
void captured_end_cut(struct captured *c);
