// How the loop sends; internal to it. Frames wait for the end of their burst in a buffer for each port, and leave in order, by one transmit call for
// each port; the uplink comes first, with the messages of Fastpath that the burst gave rise to: a VM's answer must not overtake them.
//
// Large frames go to VMs whole, and packets of a connection are merged before, since what costs there is the frame. The tap gets them cut, and so
// does the uplink, unless it is one that takes them (node_ports.h, offload.h).
#pragma once

#include "hostagent/dpdk/exchange.h"

// The packets that frames stand for.
uint32_t loop_count_packets(struct rte_mbuf *const *frames, uint16_t n);

// They take the frame.
void loop_put_uplink(struct loop *l, struct rte_mbuf *m);
void loop_put_tap(struct loop *l, struct rte_mbuf *m);
void loop_put_vm(struct loop *l, uint16_t port, struct rte_mbuf *m);

// A frame of n bytes that the core wrote, for the uplink, another shard or a VM. False: there is no buffer.
NODISCARD bool loop_write_uplink(struct loop *l, const uint8_t *frame, uint32_t n);
NODISCARD bool loop_write_shard(struct loop *l, uint32_t shard, enum parcel_kind kind, const uint8_t *frame,
                                uint32_t n);
NODISCARD bool loop_write_vm(struct loop *l, uint16_t port, const uint8_t *frame, uint32_t n);

void loop_send_uplink(struct loop *l);
void loop_send_all(struct loop *l);

// Gives the uplink what waits for it, as long as it takes frames. Returns whether any are left. An uplink that has taken none for
// BACKLOG_STALL_US is down, and they are dropped.
#define BACKLOG_STALL_US 20000u
bool loop_send_backlog(struct loop *l);

// Drops waiting frames until they hold no more than so many buffers.
void loop_trim_backlog(struct loop *l, uint32_t most_buffers);
