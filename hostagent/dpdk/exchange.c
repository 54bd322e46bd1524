#include "hostagent/dpdk/exchange.h"

#include "common/dpdk/frame_checksum.h"
#include "common/packet/ethernet.h"
#include "hostagent/core/path/cache/services.h"
#include "hostagent/dpdk/loop_parts.h"
#include "hostagent/dpdk/loop_send.h"

// ---- Giving ----

static void drop_packets(struct loop *l, struct rte_mbuf *m, enum drop_reason reason)
{
	counter_add(&l->agent.counters.drops[reason], frame_packets(m));
	rte_pktmbuf_free(m);
}

static void put(struct loop *l, uint32_t shard, enum handoff_kind kind, uint16_t port, struct rte_mbuf *m)
{
	const struct handoff handoff = {
		.frame = m, .n_buffers = m->nb_segs, .kind = kind, .port = port, .sender = l->sender
	};
	if (!inbox_put(l->shards->inboxes[shard], l->agent.shard.index, handoff)) {
		drop_packets(l, m, DROP_HANDOVER_FULL);
		return;
	}
	l->unflushed |= 1u << shard;
	counter_add(&l->n_handed_over, 1);
}

void exchange_put(struct loop *l, uint32_t shard, enum handoff_kind kind, struct rte_mbuf *m)
{
	put(l, shard, kind, AGENT_NO_PORT, m);
}

void exchange_put_all(struct loop *l, uint32_t shard, enum handoff_kind kind, uint16_t port, struct tx_buffer *b)
{
	for (uint16_t i = 0; i < b->n; i++)
		put(l, shard, kind, port, b->frames[i]);
	b->n = 0;
}

void exchange_flush(struct loop *l)
{
	for (; l->unflushed != 0; l->unflushed &= l->unflushed - 1) {
		const int shard = __builtin_ctz(l->unflushed);
		if (inbox_publish(l->shards->inboxes[shard], l->agent.shard.index))
			dpdk_poller_wake(&l->shards->loops[shard]->poller);
	}
}

static uint32_t shard_of(const struct loop *l, const struct rte_mbuf *m)
{
	return steering_find_shard(&l->agent, rte_pktmbuf_mtod(m, const uint8_t *), m->data_len);
}

static void prefetch_frames(struct rte_mbuf **mbufs, uint32_t n)
{
	for (uint32_t i = 0; i < n; i++)
		rte_prefetch0(rte_pktmbuf_mtod(mbufs[i], void *));
}

uint16_t exchange_steer(struct loop *l, struct rte_mbuf **mbufs, uint16_t n)
{
	uint16_t n_own = 0;
	prefetch_frames(mbufs, n);
	for (uint16_t i = 0; i < n; i++) {
		const uint32_t shard = shard_of(l, mbufs[i]);
		if (shard == l->agent.shard.index)
			mbufs[n_own++] = mbufs[i];
		else
			exchange_put(l, shard, HANDOFF_RECEIVED, mbufs[i]);
	}
	exchange_flush(l);
	return n_own;
}

// ---- Taking ----

// A capture shows the port at which the frames entered the host.
static uint16_t captured_port_of(const struct loop *l, const struct handover *h)
{
	if (l->sender != 0)
		return (uint16_t)(l->sender - 1);
	return h->origin == FROM_HOST ? CAPTURED_TAP : CAPTURED_UPLINK;
}

static void take_over(struct loop *l, struct rte_mbuf **mbufs, uint16_t n)
{
	struct agent_packet packets[AGENT_BURST];
	struct handover handovers[AGENT_BURST];
	for (uint16_t i = 0; i < n; i++) {
		handovers[i] = agent_unpack_handover(&l->agent, rte_pktmbuf_mtod(mbufs[i], uint8_t *));
		loop_begin_packet(&packets[i], mbufs[i], captured_port_of(l, &handovers[i]));
	}
	if (l->capture.tap != nullptr)
		captured_begin(&l->capture, &l->agent, packets, (const struct rte_mbuf *const *)mbufs, n, 0);
	agent_take_over(&l->agent, packets, handovers, n);
	if (l->capture.tap != nullptr)
		captured_end(&l->capture, packets, (const struct rte_mbuf *const *)mbufs, n);
	for (uint16_t i = 0; l->agent.cache != nullptr && i < n; i++)
		services_on_delivered(&l->agent, &packets[i]);
	for (uint16_t i = 0; i < n; i++)
		loop_settle(l, &packets[i], mbufs[i], l->agent.now, packets[i].port);
}

// The port may have closed, or got another VM, while the frame waited.
static void deliver(struct loop *l, uint16_t port, struct rte_mbuf *m)
{
	const struct agent *a = &l->agent;
	if (a->port_is_open[port] && mac_equal(rte_pktmbuf_mtod(m, const struct mac *), &a->config->ports[port].mac))
		loop_put_vm(l, port, m);
	else
		drop_packets(l, m, DROP_VM_NOT_READY);
}

// Muxes want rising stamps from a host, so one shard signs and sends all pins.
static void report_pins(struct loop *l, struct rte_mbuf *m)
{
	loop_send_pins(l);
	memcpy(l->agent.pin_reports.items, rte_pktmbuf_mtod(m, void *), m->data_len);
	l->agent.pin_reports.n = m->data_len / sizeof(struct pin);
	loop_send_pins(l);
	rte_pktmbuf_free(m);
}

static void take_one(struct loop *l, const struct handoff *handoff)
{
	if (handoff->kind == HANDOFF_TO_VM)
		deliver(l, handoff->port, handoff->frame);
	else if (handoff->kind == HANDOFF_TO_TAP)
		loop_put_tap(l, handoff->frame);
	else if (handoff->kind == HANDOFF_TO_UPLINK)
		loop_put_uplink(l, handoff->frame);
	else
		report_pins(l, handoff->frame);
}

// Takes the first hand-offs that have one kind and one sender, and returns how many. Received frames are steered again,
// since the configuration may have changed.
static uint16_t take_run(struct loop *l, const struct handoff *handoffs, uint32_t n_handoffs)
{
	struct rte_mbuf *mbufs[AGENT_BURST];
	uint16_t n = 0;
	for (; n < n_handoffs && handoffs[n].kind == handoffs->kind && handoffs[n].sender == handoffs->sender; n++)
		mbufs[n] = handoffs[n].frame;
	prefetch_frames(mbufs, n);
	l->sender = handoffs->sender;
	if (handoffs->kind == HANDOFF_RECEIVED)
		loop_submit(l, mbufs, exchange_steer(l, mbufs, n), AGENT_NO_PORT);
	else if (handoffs->kind == PARCEL_HANDED_OVER)
		take_over(l, mbufs, n);
	else
		for (uint16_t i = 0; i < n; i++)
			take_one(l, &handoffs[i]);
	loop_send_all(l);
	loop_submit_fragments(l);
	l->sender = 0;
	return n;
}

uint32_t exchange_turn(struct loop *l)
{
	struct handoff handoffs[AGENT_BURST];
	uint32_t n_all = 0;
	for (uint32_t from = 0; from < l->shards->n; from++) {
		const uint32_t n = inbox_take(loop_inbox(l), from, handoffs, AGENT_BURST);
		for (uint32_t i = 0; i < n;)
			i += take_run(l, handoffs + i, n - i);
		n_all += n;
	}
	return n_all;
}

void exchange_discard(struct loop *l)
{
	struct handoff handoff;
	for (uint32_t from = 0; from < l->shards->n; from++)
		while (inbox_take(loop_inbox(l), from, &handoff, 1) > 0)
			rte_pktmbuf_free(handoff.frame);
}
