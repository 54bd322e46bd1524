// What the files of the loop call of each other. Threads: the worker.
#pragma once

#include <rte_mbuf.h>

#include "hostagent/dpdk/loop.h"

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
}

static inline void loop_drop(struct loop *l, struct rte_mbuf *m, enum drop_reason reason)
{
	counter_add(&l->agent.counters.drops[reason], 1);
	rte_pktmbuf_free(m);
}

// ---- loop.c ----

void loop_submit(struct loop *l, struct rte_mbuf **mbufs, uint16_t n, uint16_t port);
void loop_settle(struct loop *l, struct agent_packet *p, struct rte_mbuf *m, struct mono_time since, uint16_t port);

// A burst as a VM has sent it. Frames that have passed its port before go to loop_submit.
void loop_submit_from_vm(struct loop *l, struct rte_mbuf **mbufs, uint16_t n, uint16_t port);

// ---- loop_members.c ----

static inline bool loop_is_member(const struct loop *l, uint16_t port)
{
	return l->agent.config != NULL && l->agent.config->network_of_port[port] != NULL;
}

// They swap the frames in place, drop those that may not pass, and return how many are left.
uint16_t loop_swap_from_member(struct loop *l, struct rte_mbuf **frames, uint16_t n, uint16_t port);
uint16_t loop_swap_to_member(struct loop *l, struct rte_mbuf **frames, uint16_t n, uint16_t port);

// ---- loop_held.c ----

struct rte_mbuf *loop_keep(struct loop *l, struct rte_mbuf *m);
void loop_hold_fragment(struct loop *l, const struct agent_packet *p, struct rte_mbuf *m);
void loop_hold_packet(struct loop *l, uint16_t slot, const struct held_frame *frame);
void loop_hold_stream(struct loop *l, const struct held_frame *frame);
void loop_submit_fragments(struct loop *l);
void loop_hold_first_frames(struct loop *l, struct rte_mbuf **mbufs, uint16_t n, uint16_t port);
void loop_submit_first_frames(struct loop *l);
void loop_submit_stream(struct loop *l);
void loop_submit_ready(struct loop *l);
void loop_submit_expired(struct loop *l, struct mono_time now);
void loop_free_orphans(struct loop *l, bool is_all);

// ---- loop_tend.c ----

#define LOOP_POLL_US 10000 // next hops and flow expiry, while packets come

uint32_t loop_take_orders(struct loop *l);
void loop_send_reports(struct loop *l);
void loop_relay(struct loop *l, const struct agent_packet *p); // sends the copies of a frame with AGENT_RELAY
void loop_send_resets(struct loop *l); // the queries and RSTs of idle and aborted connections
void loop_send_pins(struct loop *l);
void loop_tend(struct loop *l, struct mono_time now);
