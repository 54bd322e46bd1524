#include "hostagent/dpdk/loop_send.h"

#include <rte_mbuf.h>

#include "common/dpdk/frame_checksum.h"
#include "common/dpdk/large_frames.h"
#include "common/dpdk/port_io.h"
#include "common/packet/bgp_snoop.h"
#include "common/packet/ethernet.h"
#include "hostagent/core/path/network/locators.h"
#include "hostagent/core/path/network/self_source.h"
#include "hostagent/dpdk/loop_parts.h"
#include "hostagent/dpdk/loop_usage.h"

uint32_t loop_count_packets(struct rte_mbuf *const *frames, uint16_t n)
{
	uint32_t n_packets = 0;
	for (uint16_t i = 0; i < n; i++)
		n_packets += frame_packets(frames[i]);
	return n_packets;
}

// Drops the frames that a port did not take.
static void drop_unsent(struct loop *l, struct rte_mbuf **frames, uint16_t n)
{
	counter_add(&l->agent.counters.drops[DROP_TX_FULL], loop_count_packets(frames, n));
	rte_pktmbuf_free_bulk(frames, n);
}

// Sends the frames of the VM `number` through a port, and counts those that the port takes.
static void send_frames(struct loop *l, uint16_t number, struct tx_buffer *b, struct frame_port *port)
{
	const struct usage_sums offered = loop_usage_sum(b->frames, b->n);
	const uint16_t n_sent = frame_port_send(port, b->frames, b->n);
	const uint16_t n_refused = (uint16_t)(b->n - n_sent);
	const struct usage_sums refused = loop_usage_sum(b->frames + n_sent, n_refused);
	counter_add(&l->vms[number].tx_packets, loop_usage_count_delivered(l, number, &offered, &refused));
	if (n_refused > 0)
		drop_unsent(l, b->frames + n_sent, n_refused);
	b->n = 0;
}

// Returns how many frames it took.
static uint16_t try_send_uplink(struct loop *l, struct rte_mbuf **frames, uint16_t n)
{
	const uint32_t n_packets = loop_count_packets(frames, n);
	const uint16_t n_sent = l->uplink_frames != nullptr ? frame_port_send(l->uplink_frames, frames, n)
	                                                    : port_io_send(l->uplink, l->agent.shard.index, frames, n);
	counter_add(&l->agent.counters.tx_packets, n_packets - loop_count_packets(frames + n_sent, (uint16_t)(n - n_sent)));
	return n_sent;
}

void loop_trim_backlog(struct loop *l, uint32_t most_buffers)
{
	for (struct rte_mbuf *m; (m = fair_queue_evict(&l->backlog, most_buffers)) != nullptr;)
		drop_unsent(l, &m, 1);
}

// Each frame is tried once more, since the uplink may refuse only the first.
static void give_up_backlog(struct loop *l)
{
	for (struct rte_mbuf *m; (m = fair_queue_peek(&l->backlog)) != nullptr; fair_queue_pop(&l->backlog))
		if (try_send_uplink(l, &m, 1) == 0)
			drop_unsent(l, &m, 1);
}

bool loop_send_backlog(struct loop *l)
{
	for (struct rte_mbuf *m; (m = fair_queue_peek(&l->backlog)) != nullptr && try_send_uplink(l, &m, 1) == 1;) {
		fair_queue_pop(&l->backlog);
		l->uplink_took = l->agent.now;
	}
	if (mono_elapsed_us(l->uplink_took, l->agent.now) >= BACKLOG_STALL_US)
		give_up_backlog(l);
	return l->backlog.n_buffers > 0;
}

static_assert(FAIR_QUEUE_SENDERS > AGENT_PORTS_MAX, "each port, and the host");

void loop_send_uplink(struct loop *l)
{
	struct tx_buffer *b = &l->to_uplink;
	uint16_t n_sent = 0;
	if (l->lacks_queue)
		exchange_put_all(l, exchange_uplink_shard_of(l), HANDOFF_TO_UPLINK, AGENT_NO_PORT, b);
	if (b->n == 0)
		return;
	if (__builtin_expect(l->backlog.n_buffers == 0, 1) || !loop_send_backlog(l)) {
		n_sent = try_send_uplink(l, b->frames, b->n);
		l->uplink_took = l->agent.now;
	}
	for (uint16_t i = n_sent; i < b->n; i++) {
		struct rte_mbuf *m = b->frames[i];
		fair_queue_put(&l->backlog, l->sender,
		               (struct fair_frame){ .frame = m, .n_bytes = m->pkt_len, .n_buffers = m->nb_segs });
		loop_trim_backlog(l, FAIR_QUEUE_BUFFERS);
	}
	b->n = 0;
}

static void send_tap(struct loop *l)
{
	struct tx_buffer *b = &l->to_tap;
	if (!loop_serves_host(l))
		exchange_put_all(l, HOST_SHARD, HANDOFF_TO_TAP, AGENT_NO_PORT, b);
	for (uint16_t i = 0; i < b->n; i++)
		gateway_set_on_received(&l->gateway_set, &l->gateways, rte_pktmbuf_mtod(b->frames[i], uint8_t *),
		                        b->frames[i]->data_len, l->agent.now);
	for (uint16_t i = 0; i < b->n && l->bgp_book != nullptr; i++)
		bgp_snoop_on_received(l->bgp_book, rte_pktmbuf_mtod(b->frames[i], uint8_t *), b->frames[i]->data_len);
	const uint16_t n_sent = b->n > 0 ? port_io_send(l->tap, 0, b->frames, b->n) : 0;
	if (n_sent < b->n)
		counter_add(&l->agent.counters.drops[DROP_TX_FULL],
		            port_io_give_up(l->tap, 0, b->frames + n_sent, (uint16_t)(b->n - n_sent)).n);
	b->n = 0;
}

static bool has_permit(const struct rte_mbuf *m)
{
	return mac_is_group(rte_pktmbuf_mtod_offset(m, const struct mac *, MAC_BYTES));
}

// Sends a VM's frames in their order. Those that bring a permit (cache/services.h) take the machine's port, whose
// filter reads the permit.
static void send_with_permits(struct loop *l, uint16_t number, struct tx_buffer *b, struct frame_port *port)
{
	struct frame_port *of_machine = l->view_now->port[l->agent.config->machine_port];
	for (uint16_t i = 0; i < b->n;) {
		const bool has_permits = has_permit(b->frames[i]);
		struct tx_buffer run = {};
		while (i < b->n && has_permit(b->frames[i]) == has_permits)
			run.frames[run.n++] = b->frames[i++];
		send_frames(l, number, &run, has_permits ? of_machine : port);
	}
	b->n = 0;
}

static void send_vm(struct loop *l, uint16_t number)
{
	struct frame_port *port = l->view_now->port[number];
	struct tx_buffer *b = &l->to_vm[number];
	if (!agent_owns_port(&l->agent, number)) {
		exchange_put_all(l, l->agent.config->shard_of_port[number], HANDOFF_TO_VM, number, b);
		return;
	}
	loop_usage_classify(l, b->frames, b->n);
	if (loop_is_member(l, number))
		b->n = loop_swap_to_member(l, b->frames, b->n, number);
	if (self_source_is_used(&l->agent, number))
		for (uint16_t i = 0; i < b->n; i++)
			self_source_to_machine(&l->agent, rte_pktmbuf_mtod(b->frames[i], uint8_t *), b->frames[i]->data_len);
	if (port->wants_large)
		b->n = large_frames_merge(b->frames, b->n);
	if (port->filtered_link != 0 && l->agent.config->machine_port != AGENT_NO_PORT)
		send_with_permits(l, number, b, port);
	else
		send_frames(l, number, b, port);
}

static void send_messages(struct loop *l)
{
	uint8_t frame[AGENT_MESSAGE_BYTES];
	uint32_t n;
	uint32_t shard;
	while ((n = agent_next_message(&l->agent, frame, &shard)) > 0) // without a buffer it is as good as lost on its way
		(void)!(shard == NO_SHARD ? loop_write_uplink(l, frame, n)
		                          : loop_write_shard(l, shard, PARCEL_HANDED_OVER, frame, n));
}

void loop_send_all_but_vms(struct loop *l)
{
	send_messages(l);
	loop_send_uplink(l);
	send_tap(l);
}

void loop_send_all(struct loop *l)
{
	loop_send_all_but_vms(l);
	for (uint16_t i = 0; i < l->n_touched; i++)
		send_vm(l, l->touched[i]);
	l->n_touched = 0;
	if (l->unflushed != 0)
		exchange_flush(l);
}

// The packets that a large frame stands for, into the buffer of a port that takes no other.
static void put_packets(struct loop *l, struct tx_buffer *b, void (*send)(struct loop *l), struct rte_mbuf *large)
{
	struct large_cut cut;
	uint16_t n;
	if (!large_cut_begin(&cut, large, l->pool))
		counter_add(&l->agent.counters.drops[DROP_TOO_BIG], frame_packets(large));
	while ((n = large_cut_next(&cut, l->pool, b->frames + b->n, (uint16_t)(AGENT_BURST - b->n))) > 0) {
		b->n = (uint16_t)(b->n + n);
		if (b->n == AGENT_BURST)
			send(l);
	}
	counter_add(&l->agent.counters.drops[DROP_NO_BUFFER], cut.segments.n_left);
	rte_pktmbuf_free(large);
}

static bool uplink_takes_whole(struct loop *l, struct rte_mbuf *large)
{
	if (l->uplink_frames == nullptr)
		return port_io_prepare_large(l->uplink, l->agent.shard.index, large);
	return !large_frame_is_in_tunnel(large); // the kernel cuts none with two headers
}

void loop_put_uplink(struct loop *l, struct rte_mbuf *m)
{
	if (l->to_uplink.n == AGENT_BURST)
		loop_send_uplink(l);
	if (locators_are_used(l->agent.config))
		loop_swap_to_uplink(l, m);
	if (__builtin_expect(frame_is_large(m), 0) && !l->lacks_queue && !uplink_takes_whole(l, m)) {
		counter_add(&l->agent.counters.software_cut_packets, frame_packets(m));
		put_packets(l, &l->to_uplink, loop_send_uplink, m);
	} else {
		l->to_uplink.frames[l->to_uplink.n++] = m;
	}
}

void loop_put_tap(struct loop *l, struct rte_mbuf *m)
{
	if (l->to_tap.n == AGENT_BURST)
		send_tap(l);
	if (__builtin_expect(frame_is_large(m), 0))
		put_packets(l, &l->to_tap, send_tap, m);
	else
		l->to_tap.frames[l->to_tap.n++] = m;
}

void loop_put_vm(struct loop *l, uint16_t port, struct rte_mbuf *m)
{
	struct tx_buffer *b = &l->to_vm[port];
	if (b->n == AGENT_BURST)
		loop_send_all(l); // in order with what the uplink gets
	if (b->n == 0)
		l->touched[l->n_touched++] = port;
	b->frames[b->n++] = m;
}

static struct rte_mbuf *write_frame(struct loop *l, const uint8_t *frame, uint32_t n)
{
	struct rte_mbuf *m = rte_pktmbuf_alloc(l->pool);
	if (m != nullptr)
		memcpy(rte_pktmbuf_append(m, (uint16_t)n), frame, n);
	return m;
}

bool loop_write_uplink(struct loop *l, const uint8_t *frame, uint32_t n)
{
	struct rte_mbuf *m = write_frame(l, frame, n);
	if (m != nullptr)
		loop_put_uplink(l, m);
	return m != nullptr;
}

bool loop_write_vm(struct loop *l, uint16_t port, const uint8_t *frame, uint32_t n)
{
	struct rte_mbuf *m = write_frame(l, frame, n);
	if (m != nullptr)
		loop_put_vm(l, port, m);
	return m != nullptr;
}

bool loop_write_shard(struct loop *l, uint32_t shard, enum handoff_kind kind, const uint8_t *frame, uint32_t n)
{
	struct rte_mbuf *m = write_frame(l, frame, n);
	if (m != nullptr)
		exchange_put(l, shard, kind, m);
	return m != nullptr;
}
