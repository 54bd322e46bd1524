// The work that an agent leaves to a NIC with a DPDK driver. Software does whatever the NIC cannot.
//
// Cutting: the NIC cuts large frames (frame_port.h) into packets, and writes their checksums. It gets only ordinary-looking frames within its
// limits, because VMs choose their shape and an odd one can stop a NIC's queue. It gets a tunnel only with an outer IPv6 header: NICs count
// an outer IPv4 Identification up, and that field holds the mark (encap.h).
// Checking: merging (large_frames.h) does not sum a TCP packet again that the NIC has verified.
// Merging: only virtio merges. It reports the size of the segments, so the frame can be cut into the same packets again. Other NICs' LRO does not.
//
// Threads: offload_prepare runs on the worker of the queue. The control thread does the rest, and starts and stops only while no worker uses the port.
#pragma once

#include <rte_ethdev.h>

#include "common/dpdk/eal.h"

#define OFFLOAD_SEGMENT_BYTES_MIN 256 // i40e's limit
#define OFFLOAD_BUFFERS_MAX 64 // of a frame; well below the size of a transmit ring

// All 0: the NIC does nothing.
struct offload_plan {
	const char *driver;
	uint64_t rx; // RTE_ETH_RX_OFFLOAD_*
	uint64_t tx; // RTE_ETH_TX_OFFLOAD_*
	uint16_t mtu;
	uint16_t frame_buffers_max;
	uint16_t packet_buffers_max; // that one packet of a frame may lie in
};

// In packets.
struct offload_counters {
	uint64_t cut;
	uint64_t checked;
	uint64_t merged;
	uint64_t refused; // received, and dropped because their offload made no sense
};

struct offload_queue {
	alignas(64) struct offload_counters counters;
	const struct rte_eth_rxtx_callback *callback;
};

struct offload {
	struct offload_plan plan;
	struct offload_queue queues[DPDK_WORKERS_MAX];
};

// Returns the offloads to use, given the NIC's driver and capabilities.
struct offload_plan offload_choose(const struct rte_eth_dev_info *info, uint16_t mtu);
void offload_log(const struct offload_plan *plan, const char *port_name);

// Returns true if a NIC with one plan can send a large frame that was prepared for the other plan.
bool offload_cuts_alike(const struct offload_plan *a, const struct offload_plan *b);

// Makes the port, which is configured with o->plan, deliver frames as frame_port.h describes them. Call it after
// vlan_port_start. Fails with ERR_NO_MEMORY. Call offload_stop after a failure, too.
NODISCARD int offload_start(struct offload *o, uint16_t port, uint16_t n_queues, struct error *err);
void offload_stop(struct offload *o, uint16_t port);

// Prepares a large frame for segmentation by the NIC. Only its Ethernet header may change afterwards. Returns false if
// the caller must cut the frame.
NODISCARD bool offload_prepare(struct offload *o, uint16_t port, uint16_t queue, struct rte_mbuf *frame);

void offload_add_counters(const struct offload *o, struct offload_counters *sum);
