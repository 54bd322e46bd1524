// What the files of the loop call of each other. Threads: the worker.
#pragma once

#include <rte_mbuf.h>

#include "hostagent/dpdk/loop.h"

// Initialises the core's description of the frame `m`.
static inline void loop_begin_packet(struct agent_packet *p, struct rte_mbuf *m, uint16_t port)
{
	p->frame = rte_pktmbuf_mtod(m, uint8_t *);
	p->len = frame_is_large(m) ? m->pkt_len | AGENT_LARGE : m->pkt_len;
	p->segment_bytes = frame_is_large(m) ? m->tso_segsz : 0;
	p->part_bytes = 0;
	p->hold_slot = 0;
	p->port = port;
	p->was_held = false;
	p->held_too_long = false;
	p->in.origin = FROM_MUX; // the burst path leaves it, and packet_is_from_tunnel must then be false
}

static inline void loop_drop(struct loop *l, struct rte_mbuf *m, enum drop_reason reason)
{
	counter_add(&l->agent.counters.drops[reason], 1);
	rte_pktmbuf_free(m);
}

// ---- loop.c ----

// Passes a burst through the core, and carries out the verdicts. `port` is a VM's port, or AGENT_NO_PORT for the
// uplink.
void loop_submit(struct loop *l, struct rte_mbuf **mbufs, uint16_t n, uint16_t port);
// Carries out the core's verdict on a frame that arrived at `since`. It takes ownership of the frame.
void loop_settle(struct loop *l, struct agent_packet *p, struct rte_mbuf *m, struct mono_time since, uint16_t port);

// Submits a burst as a VM has sent it. If the VM is in a private network, it first swaps the private addresses for
// DIPs. Use loop_submit for frames that have passed the VM's port before.
void loop_submit_from_vm(struct loop *l, struct rte_mbuf **mbufs, uint16_t n, uint16_t port);

// ---- loop_members.c ----

// Returns true if the port's VM is a member of a private network.
static inline bool loop_is_member(const struct loop *l, uint16_t port)
{
	return l->agent.config != nullptr && l->agent.config->network_of_port[port] != nullptr;
}

// Swaps the private addresses for DIPs, in place, in frames from a member of a private network. Drops the frames that
// may not pass, and returns how many remain.
uint16_t loop_swap_from_member(struct loop *l, struct rte_mbuf **frames, uint16_t n, uint16_t port);
// Swaps the DIPs for private addresses, in place, in frames for a member of a private network. Drops the frames that
// may not pass, and returns how many remain.
uint16_t loop_swap_to_member(struct loop *l, struct rte_mbuf **frames, uint16_t n, uint16_t port);
// Swaps locators for DIPs, in place, in frames from the uplink. Call it only if locators_are_used.
void loop_swap_from_uplink(struct loop *l, struct rte_mbuf **frames, uint16_t n);
// Swaps a member's DIP for its locator, in place, in a frame for the uplink. Call it only if locators_are_used.
void loop_swap_to_uplink(struct loop *l, struct rte_mbuf *m);

// ---- loop_held.c ----

// Returns the frame in a buffer that may be held for a while, and copies it to the main pool if it fits. Frees the
// frame and returns NULL if it cannot be copied and its own pool has no buffers to spare.
struct rte_mbuf *loop_keep(struct loop *l, struct rte_mbuf *m);
void loop_hold_fragment(struct loop *l, const struct agent_packet *p, struct rte_mbuf *m);
// Holds a frame until there are SNAT ports for it, or it has waited too long.
void loop_hold_packet(struct loop *l, uint16_t slot, const struct held_frame *frame);
// Holds a frame with the verdict AGENT_HOLD_STREAM until loop_submit_stream.
void loop_hold_stream(struct loop *l, const struct held_frame *frame);
// Processes the held fragments whose first fragment has arrived, or that have waited too long.
void loop_submit_fragments(struct loop *l);
// Holds the frames of a VM whose port is on standby for a move, and reports the first one to the control thread.
void loop_hold_first_frames(struct loop *l, struct rte_mbuf **mbufs, uint16_t n, uint16_t port);
// Submits the held first frames of ports that are no longer on standby. Drops those that are too old, or whose port has
// closed.
void loop_submit_first_frames(struct loop *l);
// Resubmits the frames of loop_hold_stream, once the core releases them.
void loop_submit_stream(struct loop *l);
// Resubmits the held frames whose DIPs have SNAT ports now.
void loop_submit_ready(struct loop *l);
// Resubmits the frames that have waited SNAT_HOLD_US for SNAT ports, marked as held too long.
void loop_submit_expired(struct loop *l, struct mono_time now);
// Drops the held and delayed frames of VMs that have gone, or all such frames if `is_all`.
void loop_free_orphans(struct loop *l, bool is_all);

// ---- loop_poll.c ----

#define LOOP_POLL_US 10000 // next hops and flow expiry, while packets come

// Applies the control thread's pending SNAT orders, and returns their number.
uint32_t loop_take_orders(struct loop *l);
// Passes the core's SNAT reports to the control thread, as far as the ring has room.
void loop_send_reports(struct loop *l);
// Sends the copies of a frame with the verdict AGENT_RELAY.
void loop_relay(struct loop *l, const struct agent_packet *p);
// Sends the queries and RSTs of idle and aborted connections.
void loop_send_resets(struct loop *l);
// Sends the pending pin reports to the muxes. Other shards pass theirs to HOST_SHARD instead.
void loop_send_pins(struct loop *l);
// Does the worker's periodic work, such as the expiry of flows and held frames, at most once in LOOP_POLL_US.
void loop_tend(struct loop *l, struct mono_time now);
