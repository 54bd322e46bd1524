// How the loop sends; internal to it. Frames wait for the end of their burst in a buffer for each port, and leave in order, by one transmit call for
// each port; the uplink comes first, with the messages of Fastpath that the burst gave rise to: a VM's answer must not overtake them.
// Under load, the frames for VMs may wait for some further bursts of the uplink (GATHER_PACKETS_MAX).
//
// Large frames go to VMs whole, and packets of a connection are merged before, since what costs there is the frame. The tap gets them cut, and so
// does the uplink, unless it is one that takes them (node_ports.h, offload.h).
#pragma once

#include "hostagent/dpdk/exchange.h"

// Returns the number of packets that these frames stand for.
uint32_t loop_count_packets(struct rte_mbuf *const *frames, uint16_t n);

// Queues a frame for the uplink, and cuts a large one if necessary. It takes ownership of the frame.
void loop_put_uplink(struct loop *l, struct rte_mbuf *m);
// Queues a frame for the tap, and cuts a large one. It takes ownership of the frame.
void loop_put_tap(struct loop *l, struct rte_mbuf *m);
// Queues a frame for a VM's port. It takes ownership of the frame.
void loop_put_vm(struct loop *l, uint16_t port, struct rte_mbuf *m);

// Copies a frame of n bytes that the core wrote, and queues it for the uplink. Returns false if there is no buffer.
NODISCARD bool loop_write_uplink(struct loop *l, const uint8_t *frame, uint32_t n);
// Copies a frame of n bytes that the core wrote, and queues it for another shard. Returns false if there is no buffer.
NODISCARD bool loop_write_shard(struct loop *l, uint32_t shard, enum handoff_kind kind, const uint8_t *frame,
                                uint32_t n);
// Copies a frame of n bytes that the core wrote, and queues it for a VM. Returns false if there is no buffer.
NODISCARD bool loop_write_vm(struct loop *l, uint16_t port, const uint8_t *frame, uint32_t n);

// Sends the frames that are queued for the uplink. Those that it does not take join the backlog.
void loop_send_uplink(struct loop *l);
// Sends the messages of Fastpath, and the frames that are queued for the uplink and the tap.
void loop_send_all_but_vms(struct loop *l);
// Sends all queued frames: to the uplink, the tap, the VMs and other shards.
void loop_send_all(struct loop *l);

// An uplink that has taken no frame for this long is down.
#define BACKLOG_STALL_US 20000u
// Sends the backlog for as long as the uplink takes frames, and returns true if any remain. Drops them if the uplink
// has taken none for BACKLOG_STALL_US.
bool loop_send_backlog(struct loop *l);

// Drops frames from the uplink's backlog until it holds at most `most_buffers` buffers.
void loop_trim_backlog(struct loop *l, uint32_t most_buffers);
