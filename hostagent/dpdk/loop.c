#include "hostagent/dpdk/loop.h"

#include <rte_mbuf.h>

#include "common/base/compiler.h"
#include "common/dpdk/frame_checksum.h"
#include "common/dpdk/ip_parts.h"
#include "common/dpdk/large_frames.h"
#include "common/dpdk/port_io.h"
#include "common/dpdk/record_bgp.h"
#include "common/io/os/clock.h"
#include "common/packet/bgp_snoop.h"
#include "hostagent/core/path/cache/agent_cache.h"
#include "hostagent/core/path/conntrack/metering.h"
#include "hostagent/core/path/network/locators.h"
#include "hostagent/core/path/network/self_source.h"
#include "hostagent/core/path/packet/routes.h"
#include "hostagent/dpdk/loop_parts.h"
#include "hostagent/dpdk/loop_send.h"
#include "hostagent/dpdk/loop_usage.h"
#include "hostagent/dpdk/exchange.h"
#include "hostagent/dpdk/host_state.h"

// ---- Bursts ----

_Static_assert(RTE_PKTMBUF_HEADROOM >= AGENT_HEADROOM, "the answer to what is refused begins in front of the frame");

// The buffer follows what the core made of its frame, which may begin earlier or later. A large one ends where it ended.
static void follow(struct rte_mbuf *m, const struct agent_packet *p)
{
	const uint16_t data_off = (uint16_t)(p->frame - (uint8_t *)m->buf_addr);
	m->data_len = m->nb_segs == 1 ? (uint16_t)p->len : (uint16_t)(m->data_len + m->data_off - data_off);
	m->data_off = data_off;
	m->pkt_len = p->len;
}

// The packets that a large frame stands for go through the core in its place.
static void cut_and_submit(struct loop *l, struct rte_mbuf *large, uint16_t port)
{
	struct rte_mbuf *mbufs[AGENT_BURST];
	struct large_cut cut;
	struct rte_mempool *pool = l->pool;
	uint16_t n;
	if (l->capture.tap != NULL)
		captured_begin_cut(&l->capture, large);
	if (!large_cut_begin(&cut, large, pool) && !large_cut_begin(&cut, large, pool = large->pool))
		counter_add(&l->agent.counters.drops[DROP_L4_LENGTH], 1);
	while ((n = large_cut_next(&cut, pool, mbufs, AGENT_BURST)) > 0)
		loop_submit(l, mbufs, n, port);
	counter_add(&l->agent.counters.drops[DROP_NO_BUFFER], cut.segments.n_left);
	if (l->capture.tap != NULL)
		captured_end_cut(&l->capture);
	rte_pktmbuf_free(large);
}

static void fragment_and_submit(struct loop *l, const struct agent_packet *p, struct rte_mbuf *m)
{
	struct rte_mbuf *parts[IP_PARTS_MAX];
	const uint16_t n = ip_parts_cut(m, p->part_bytes, l->pool, parts);
	if (n == 0)
		loop_drop(l, m, DROP_NO_BUFFER);
	for (uint16_t i = 0; i < n; i++)
		loop_submit(l, &parts[i], 1, p->port);
}

_Static_assert(SHAPER_LANES == 2 * AGENT_PORTS_MAX, "each port has a lane for each family");

// The shaper keeps one number for where a frame goes: a VM port, AGENT_PORTS_MAX plus a shard, or AGENT_NO_PORT for the uplink.
static uint16_t destination_of(const struct agent_packet *p)
{
	if (p->verdict == AGENT_HAND_OVER)
		return (uint16_t)(AGENT_PORTS_MAX + p->port);
	return p->verdict == AGENT_TO_VM ? p->port : AGENT_NO_PORT;
}

static HOT_PATH void mark_if_routed(const struct loop *l, const struct agent_packet *p, struct rte_mbuf *m)
{
	if (p->verdict == AGENT_TO_VM && packet_is_from_tunnel(&p->in) && loop_is_member(l, p->port))
		m->ol_flags |= FRAME_IS_ROUTED;
}

static void delay_packet(struct loop *l, const struct agent_packet *p, struct rte_mbuf *m)
{
	struct shaper_frame frame = { .lane = (uint16_t)(p->hold_slot - 1), .to = destination_of(p) };
	const uint32_t n_bytes = m->pkt_len - ETH_BYTES;
	const enum drop_reason reason = shaper_refusal(&l->agent.shaper, frame.lane);
	if (reason != DROP_NONE) {
		metering_on_egress_dropped(&l->agent, shaper_port_of(frame.lane));
		loop_drop(l, m, reason);
		return;
	}
	frame.frame = loop_keep(l, m);
	if (frame.frame == NULL) {
		counter_add(&l->agent.counters.drops[DROP_NO_BUFFER], 1);
		return;
	}
	mark_if_routed(l, p, frame.frame);
	shaper_put(&l->agent.shaper, frame, n_bytes);
	counter_add(&l->agent.counters.egress_delayed, 1);
	l->delayed.packets++;
	l->delayed.bytes += n_bytes;
}

// A large frame waits as its packets, so that a full lane costs TCP some segments and not its whole flight.
COLD_PATH static void delay(struct loop *l, const struct agent_packet *p, struct rte_mbuf *m)
{
	struct large_cut cut;
	struct rte_mempool *pool = l->pool;
	if (!frame_is_large(m)) {
		delay_packet(l, p, m);
		return;
	}
	if (!large_cut_begin(&cut, m, pool) && !large_cut_begin(&cut, m, pool = m->pool))
		counter_add(&l->agent.counters.drops[DROP_TOO_BIG], frame_packets(m));
	for (struct rte_mbuf *packet; large_cut_next(&cut, pool, &packet, 1) > 0;)
		delay_packet(l, p, packet);
	counter_add(&l->agent.counters.drops[DROP_NO_BUFFER], cut.segments.n_left);
	rte_pktmbuf_free(m);
}

static void send_delayed(struct loop *l)
{
	struct shaper_frame frames[AGENT_BURST];
	for (uint32_t n; (n = shaper_take(&l->agent.shaper, l->agent.now, frames, AGENT_BURST)) > 0;) {
		for (uint32_t i = 0; i < n; i++) {
			l->sender = (uint16_t)(1 + shaper_port_of(frames[i].lane));
			if (frames[i].to == AGENT_NO_PORT)
				loop_put_uplink(l, frames[i].frame);
			else if (frames[i].to >= AGENT_PORTS_MAX)
				exchange_put(l, frames[i].to - AGENT_PORTS_MAX, PARCEL_HANDED_OVER, frames[i].frame);
			else
				loop_put_vm(l, frames[i].to, frames[i].frame);
			if (i + 1 == n || frames[i + 1].lane != frames[i].lane)
				loop_send_all(l);
		}
	}
	l->sender = 0;
}

static void put(struct loop *l, const struct agent_packet *p, struct rte_mbuf *m)
{
	if (__builtin_expect(p->hold_slot != 0, 0)) {
		delay(l, p, m);
	} else if (p->verdict == AGENT_TO_UPLINK) {
		loop_put_uplink(l, m);
	} else {
		mark_if_routed(l, p, m);
		loop_put_vm(l, p->port, m);
	}
}

// What is too long for where it goes goes in fragments.
static void put_parts(struct loop *l, const struct agent_packet *p, struct rte_mbuf *m)
{
	struct rte_mbuf *parts[IP_PARTS_MAX];
	const uint16_t n = ip_parts_cut(m, p->part_bytes, l->pool, parts);
	if (n == 0)
		loop_drop(l, m, DROP_NO_BUFFER);
	for (uint16_t i = 0; i < n; i++)
		put(l, p, parts[i]);
}

// Carries out the verdict about a frame that came at `since`.
void loop_settle(struct loop *l, struct agent_packet *p, struct rte_mbuf *m, struct mono_time since, uint16_t port)
{
	const struct held_frame frame = { .frame = m, .since = since, .port = port };
	switch (p->verdict) {
	case AGENT_DROP: rte_pktmbuf_free(m); return;
	case AGENT_TO_UPLINK:
	case AGENT_TO_VM:
		follow(m, p);
		if (__builtin_expect(p->part_bytes == 0, 1))
			put(l, p, m);
		else
			put_parts(l, p, m);
		return;
	case AGENT_HAND_OVER:
		follow(m, p);
		if (p->hold_slot != 0)
			delay(l, p, m);
		else
			exchange_put(l, p->port, PARCEL_HANDED_OVER, m);
		return;
	case AGENT_RELAY:
		loop_relay(l, p);
		rte_pktmbuf_free(m);
		return;
	case AGENT_TO_TAP:
		follow(m, p);
		loop_put_tap(l, m);
		return;
	case AGENT_HOLD_FRAGMENT:
		follow(m, p);
		loop_hold_fragment(l, p, m);
		return;
	case AGENT_HOLD: loop_hold_packet(l, p->hold_slot, &frame); return;
	case AGENT_HOLD_STREAM: loop_hold_stream(l, &frame); return;
	case AGENT_CUT:
		follow(m, p);
		if (p->part_bytes != 0)
			fragment_and_submit(l, p, m);
		else
			cut_and_submit(l, m, p->port);
		return;
	}
}

// A burst of a VM port, or with AGENT_NO_PORT of the uplink.
void loop_submit(struct loop *l, struct rte_mbuf **mbufs, uint16_t n, uint16_t port)
{
	struct agent_packet packets[AGENT_BURST];
	struct usage_note notes[AGENT_BURST];
	const bool is_inbound = port == AGENT_NO_PORT;
	for (uint16_t i = 0; !is_inbound && i < n; i++)
		loop_usage_note(l, mbufs[i], port, &notes[i]);
	for (uint16_t i = 0; i < n; i++)
		loop_begin_packet(&packets[i], mbufs[i], is_inbound ? 0 : port);
	const bool is_captured = l->capture.tap != NULL;
	if (__builtin_expect(is_captured, 0))
		captured_begin(&l->capture, &l->agent, packets, (const struct rte_mbuf *const *)mbufs, n, port);
	if (is_inbound)
		agent_inbound(&l->agent, packets, n);
	else
		agent_outbound(&l->agent, packets, n);
	if (__builtin_expect(is_captured, 0))
		captured_end(&l->capture, packets, (const struct rte_mbuf *const *)mbufs, n);
	for (uint16_t i = 0; l->agent.cache != NULL && i < n; i++)
		services_on_delivered(&l->agent, &packets[i]);
	for (uint16_t i = 0; i < n; i++) {
		if (is_inbound)
			loop_settle(l, &packets[i], mbufs[i], l->agent.now, port);
		else
			loop_usage_settle(l, &packets[i], mbufs[i], l->agent.now, &notes[i]);
	}
}

void loop_submit_from_vm(struct loop *l, struct rte_mbuf **mbufs, uint16_t n, uint16_t port)
{
	if (loop_is_member(l, port))
		n = loop_swap_from_member(l, mbufs, n, port);
	if (n > 0)
		loop_submit(l, mbufs, n, port);
}

// Returns how many packets the frames stand for.
static uint32_t note_received(struct loop *l, struct rte_mbuf *const *frames, uint16_t n)
{
	const uint32_t n_packets = loop_count_packets(frames, n);
	if (n_packets > n)
		idling_on_large_frame(&l->poller.idling);
	return n_packets;
}

static void show_cache(struct loop *l, struct rte_mbuf *const *frames, uint16_t n, enum cache_action action)
{
	for (uint16_t i = 0; i < n; i++)
		agent_punts_on_frame(&l->agent, rte_pktmbuf_mtod(frames[i], uint8_t *), frames[i]->data_len, action,
		                     frame_packets(frames[i]));
}

// Under overload, the gateways' answers may be lost, but their traffic still shows that they are there.
static void hear_gateways(struct loop *l, const struct rte_mbuf *m)
{
	const uint8_t *src_mac = rte_pktmbuf_mtod_offset(m, const uint8_t *, MAC_BYTES);
	neighbor_table_on_frame(&l->agent.neighbors, src_mac, l->agent.now);
	neighbor_table_on_frame(&l->agent.neighbors6, src_mac, l->agent.now);
}

// Leaves the frames for VMs in their buffers.
static uint16_t take_uplink_burst(struct loop *l)
{
	struct rte_mbuf *mbufs[AGENT_BURST];
	const uint16_t n = l->uplink_frames != NULL ? frame_port_receive(l->uplink_frames, mbufs, AGENT_BURST)
	                                            : port_io_receive(l->uplink, l->agent.shard.index, mbufs, AGENT_BURST);
	if (n == 0)
		return 0;
	counter_add(&l->agent.counters.rx_packets, note_received(l, mbufs, n));
	if (l->agent.neighbors.is_watched)
		hear_gateways(l, mbufs[0]);
	if (l->agent.cache != NULL)
		show_cache(l, mbufs, n, CACHE_UNWRAP);
	if (locators_are_used(l->agent.config))
		loop_swap_from_uplink(l, mbufs, n);
	loop_submit(l, mbufs, l->shards != NULL ? exchange_steer(l, mbufs, n) : n, AGENT_NO_PORT);
	loop_send_all_but_vms(l);
	loop_submit_fragments(l);
	return n;
}

// A call into a VM's port costs more than all other work for a frame. So while the uplink has more, bursts that are
// spread over many VMs are gathered. AF_PACKET's pool has too few buffers for that.
static uint16_t turn_uplink(struct loop *l)
{
	const uint64_t n_earlier = l->agent.counters.rx_packets;
	uint16_t n = take_uplink_burst(l);
	uint16_t n_all = n;
	while (n == AGENT_BURST && l->uplink_frames == NULL) {
		const uint64_t n_packets = l->agent.counters.rx_packets - n_earlier; // a large frame holds many buffers
		if (n_packets >= GATHER_PACKETS_MAX || n_packets >= (uint64_t)l->n_touched * GATHER_PACKETS_PER_VM)
			break;
		n = take_uplink_burst(l);
		n_all += n;
	}
	if (n_all > 0)
		loop_send_all(l);
	return n_all;
}

// The burst path does not note frames from the right MAC, and a VM need not answer ARP to prove that it has it.
COLD_PATH static void look_for_own_mac(struct loop *l, struct rte_mbuf **mbufs, uint16_t n, uint16_t port)
{
	for (uint16_t i = 0; i < n && l->agent.config != NULL; i++)
		if (mbufs[i]->data_len >= ETH_BYTES &&
		    memcmp(&l->agent.config->ports[port].mac, rte_pktmbuf_mtod_offset(mbufs[i], uint8_t *, MAC_BYTES),
		           MAC_BYTES) == 0)
			vm_macs_note_own(&l->agent.vm_macs, port);
}

static uint16_t turn_vm(struct loop *l, uint16_t port)
{
	struct rte_mbuf *mbufs[AGENT_BURST];
	uint16_t n = frame_port_receive(l->view_now->port[port], mbufs, AGENT_BURST);
	if (n == 0)
		return 0;
	counter_add(&l->vms[port].rx_packets, note_received(l, mbufs, n));
	if (__builtin_expect(l->agent.config != NULL && l->agent.config->is_standby[port], 0)) {
		loop_hold_first_frames(l, mbufs, n, port);
		return n;
	}
	if (__builtin_expect(vm_macs_is_doubtful(&l->agent.vm_macs, port), 0))
		look_for_own_mac(l, mbufs, n, port);
	if (l->agent.cache != NULL && reach_has_port(&l->agent, port))
		show_cache(l, mbufs, n, CACHE_REPLY);
	if (self_source_is_used(&l->agent, port))
		for (uint16_t i = 0; i < n; i++)
			self_source_from_machine(&l->agent, rte_pktmbuf_mtod(mbufs[i], uint8_t *), mbufs[i]->data_len);
	l->sender = (uint16_t)(1 + port);
	loop_submit_from_vm(l, mbufs, n, port);
	loop_send_all(l);
	loop_submit_fragments(l);
	l->sender = 0;
	return n;
}

// The host's own packets leave as they are, but for probes of the VMs.
static uint16_t turn_tap(struct loop *l)
{
	struct rte_mbuf *mbufs[AGENT_BURST];
	struct agent_packet packets[AGENT_BURST];
	uint16_t n = port_io_receive(l->tap, 0, mbufs, AGENT_BURST);
	if (n > 0 && l->bgp_book != NULL)
		n = record_bgp(l->bgp_book, mbufs, n);
	if (n == 0)
		return 0;
	for (uint16_t i = 0; i < n; i++) {
		loop_begin_packet(&packets[i], mbufs[i], 0);
		gateway_set_on_sent(&l->gateway_set, &l->gateways, packets[i].frame, mbufs[i]->data_len);
	}
	if (l->capture.tap != NULL)
		captured_begin(&l->capture, &l->agent, packets, (const struct rte_mbuf *const *)mbufs, n, CAPTURED_TAP);
	agent_from_host(&l->agent, packets, n);
	if (l->capture.tap != NULL)
		captured_end(&l->capture, packets, (const struct rte_mbuf *const *)mbufs, n);
	for (uint16_t i = 0; i < n; i++)
		loop_settle(l, &packets[i], mbufs[i], l->agent.now, 0);
	loop_send_all(l);
	return n;
}

// ---- A turn ----

static void wake_all_ports(struct loop *l, const struct view *view)
{
	for (uint16_t i = 0; i < view->n_open; i++)
		if (agent_owns_port(&l->agent, view->open[i]))
			awake_add(&l->awake, view->open[i]);
}

static void take_view(struct loop *l, const struct view *view)
{
	l->generation = view->generation;
	l->agent.shaper.has_queues = true;
	l->agent.flows.lacks_room6 = !view->has_room6;
	for (uint16_t i = 0; i < AGENT_PORTS_MAX; i++)
		if (l->agent.port_is_open[i] && view->port[i] == NULL) // the port may get another VM
			l->refusals[i].n = 0;
	memset(l->agent.port_is_open, 0, sizeof l->agent.port_is_open);
	agent_put_port_mtus(&l->agent, view->mtu);
	for (uint16_t i = 0; i < view->n_open; i++)
		l->agent.port_is_open[view->open[i]] = l->agent.port_was_open[view->open[i]] = true;
	for (uint16_t i = 0; l->agent.cache != NULL && i < AGENT_PORTS_MAX; i++) {
		const struct frame_port *port = view->port[i];
		l->agent.links[i] =
			port != NULL ? (struct vm_link){ port->filtered_link, port->is_veth } : (struct vm_link){ 0 };
	}
	awake_clear(&l->awake);
	wake_all_ports(l, view);
	loop_free_orphans(l, false);
}

// The events may be older than the view.
static void wake_ports(struct loop *l)
{
	for (uint16_t port; dpdk_poller_next(&l->poller, &port);)
		if (l->agent.port_is_open[port] && agent_owns_port(&l->agent, port))
			awake_add(&l->awake, port);
	const bool keeps_idle = l->poller.is_busy_polling && idling_is_light(&l->poller.idling);
	if (keeps_idle && !l->awake.keeps_idle)
		wake_all_ports(l, l->view_now);
	l->awake.keeps_idle = keeps_idle;
}

static bool put_to_sleep(const struct loop *l, struct frame_port *port)
{
	if (l->awake.keeps_idle && port->is_cheap_to_poll)
		return false;
	return frame_port_sleep(port);
}

// Those that had something lately; a port that has nothing goes to sleep as soon as it can.
static uint32_t turn_vms(struct loop *l)
{
	uint32_t n_all = 0;
	for (uint16_t i = 0; i < l->awake.n;) {
		const uint16_t port = l->awake.ports[i];
		const uint16_t n = turn_vm(l, port);
		n_all += n;
		if (n == 0 && put_to_sleep(l, l->view_now->port[port]))
			awake_remove(&l->awake, i);
		else
			i++;
	}
	return n_all;
}

static void begin_cache(struct loop *l)
{
	flow_cache_begin_iteration(l->agent.cache, mono_from_us(clock_us(CLOCK_MONOTONIC)),
	                           l->capture.tap != NULL ? &l->capture.tap->filter : NULL);
}

// A packet that waits for the uplink has not left yet.
static void update_cache(struct loop *l)
{
	if (l->backlog.n_buffers == 0)
		flow_cache_on_sent(l->agent.cache);
	agent_punts_flush(&l->agent);
	agent_cache_update(&l->agent);
}

uint32_t loop_turn(struct loop *l, struct mono_time now)
{
	const struct view *view = atomic_load_explicit(&l->view, memory_order_acquire);
	l->view_now = view;
	l->agent.config = view->config;
	l->usage = atomic_load_explicit(&l->usage_view, memory_order_acquire);
	l->capture.tap = atomic_load_explicit(&l->capture_tap, memory_order_acquire);
	if (view->generation != l->generation)
		take_view(l, view);
	wake_ports(l);
	agent_set_now(&l->agent, now);
	if (l->growth.is_on)
		flow_growth_step(&l->growth, &l->agent.flows, view->has_room6, now);
	if (l->agent.cache != NULL)
		begin_cache(l);
	dpdk_errands_take(&l->errands);
	uint32_t n = loop_take_orders(l);
	if (l->shards != NULL)
		host_state_share_gateways(l);
	if (loop_serves_host(l))
		n += turn_tap(l);
	if (!l->lacks_queue && !atomic_load_explicit(&l->holds_uplink, memory_order_relaxed))
		n += turn_uplink(l);
	if (l->shards != NULL)
		n += exchange_turn(l);
	loop_submit_stream(l);
	if (__builtin_expect(l->n_first_frames > 0, 0))
		loop_submit_first_frames(l);
	if (__builtin_expect(l->agent.shaper.n > 0, 0))
		send_delayed(l);
	n += exchange_relay_is_behind(l) ? 1 : turn_vms(l);
	if (l->agent.cache != NULL)
		update_cache(l);
	loop_tend(l, now);
	if (__builtin_expect(l->agent.idle_resets.n + l->agent.recovery.n_queued > 0, 0))
		loop_send_resets(l);
	loop_submit_ready(l);
	n += agent_renew_pins(&l->agent);
	loop_send_pins(l);
	loop_send_reports(l);
	n += agent_review_flows(&l->agent);
	n += l->backlog.n_buffers > 0 && loop_send_backlog(l);
	return n + l->n_stream; // what waits for some ms is work
}
