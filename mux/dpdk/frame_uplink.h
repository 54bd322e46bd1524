// An uplink that is a packet socket (common/dpdk/packet_port.h), for one worker. Clients on the same machine, and kernels that merge, send large
// frames, each of which stands for dozens of packets:
//
//   large frame --> cut into packets --> gate, pipeline, counters, as with any port --> those of a frame that all go one way: joined again
//
// So limits, MTUs, counters and captures are about packets, and only what a packet costs in the kernel is saved. What is joined gets the outer
// header of its first packet. Joined is only where the port takes tunnels; the kernel cuts the frame again where a device or its way needs that.
//
// The pipeline reads a TCP packet's payload only if the packet is for the node itself or too long. Other packets after a frame's first are therefore
// cut as stubs, with headers and a length but without the payload. A joined frame refers to the payload in the received one, and a stub that cannot
// be joined is filled before it leaves.
//
// Frames wait for frame_uplink_flush, which follows a loop iteration's received frames, and also its timed work.
// Threads: the worker.
#pragma once

#include <rte_mbuf.h>
#include <stdint.h>

#include "common/dpdk/frame_port.h"
#include "common/dpdk/large_frames.h"

#define FRAME_UPLINK_BURST 32
#define FRAME_UPLINK_ROOM 512 // packets that wait, before they leave anyway
#define FRAME_UPLINK_KEPT 256 // large frames in one loop iteration

struct mux_settings;

struct frame_uplink {
	struct frame_port *port;
	struct rte_mempool *pool; // of what large frames are cut into
	uint32_t n_unreadable; // since the last flush: large frames that no packets can be made of,
	uint32_t n_unbuffered; // and those that were not cut to their end, for want of buffers
	struct frame_port_counters seen; // the port's, at the last flush
	// Received, and not given out yet: the first one may be half cut.
	uint16_t first;
	uint16_t n_received;
	struct rte_mbuf *received[FRAME_UPLINK_BURST];
	struct rte_mempool *cut_pool; // NULL: the first one is whole
	struct large_cut cut;
	const struct mux_settings *stub_settings; // NULL: this loop iteration has no stubs
	uint16_t n_kept;
	struct rte_mbuf *kept[FRAME_UPLINK_KEPT]; // cut in this loop iteration: their packets refer to them
	uint16_t n_waiting;
	struct rte_mbuf *waiting[FRAME_UPLINK_ROOM];
};

// Since the last flush.
struct frame_uplink_sent {
	uint32_t n_packets;
	uint64_t n_bytes; // of them
	uint32_t n_unsent; // packets that the port did not take
	uint32_t n_too_big; // frames that are longer than the interface takes
	uint32_t n_unreadable; // of what was received: see struct frame_uplink
	uint32_t n_unbuffered;
};

void frame_uplink_init(struct frame_uplink *u, struct frame_port *port, struct rte_mempool *pool);
// Frees the frames that the uplink still holds. The caller closes the port.
void frame_uplink_fini(struct frame_uplink *u);

// Frees the large frames of the last loop iteration, whose packets must have been flushed. Pass NULL for
// `stub_settings` if this iteration needs every payload, as a capture does.
void frame_uplink_begin_turn(struct frame_uplink *u, const struct mux_settings *stub_settings);

// Receives up to n ordinary frames, and cuts large ones for that. Returns fewer than n if there are no more for now.
uint16_t frame_uplink_receive(struct frame_uplink *u, struct rte_mbuf **packets, uint16_t n);

// Queues packets from the pipeline for sending, and takes ownership of them. Returns false if there is no room before a
// flush; the caller then still owns them.
NODISCARD bool frame_uplink_put(struct frame_uplink *u, struct rte_mbuf *const *packets, uint16_t n);

// Sends the queued packets, and returns the counts since the last flush.
struct frame_uplink_sent frame_uplink_flush(struct frame_uplink *u);
