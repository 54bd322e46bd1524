#include "hostagent/dpdk/loop.h"

#include <rte_mbuf.h>
#include <unistd.h>

#include "common/base/compiler.h"
#include "common/dpdk/eal.h"
#include "common/dpdk/frame_checksum.h"
#include "common/dpdk/ip_parts.h"
#include "common/dpdk/large_frames.h"
#include "common/dpdk/port_io.h"
#include "common/io/clock.h"
#include "hostagent/core/path/conntrack/metering.h"
#include "hostagent/dpdk/loop_send.h"

#define TEND_US 10000 // next hops and flow expiry, while packets come
#define MACS_US 1000000 // between questions for a VM's MAC
#define ORDERS_BURST 64
#define ORDERS_TURN 1024 // orders carried out in a turn: some 100 us

struct mono_time loop_now(void)
{
	return mono_from_us(clock_us(CLOCK_BOOTTIME));
}

// ---- Bursts ----

_Static_assert(RTE_PKTMBUF_HEADROOM >= AGENT_HEADROOM, "the answer to what is refused begins in front of the frame");

static void packet_begin(struct agent_packet *p, struct rte_mbuf *m, uint16_t port)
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

// The frame in a buffer that may be kept for a while: of the main pool, where it fits. NULL: it is too long, and as many like it are kept as
// VM ports can spare.
static struct rte_mbuf *to_keep(struct loop *l, struct rte_mbuf *m)
{
	if (m->pool == l->pool)
		return m;
	struct rte_mbuf *copy =
		m->nb_segs == 1 && m->data_len <= dpdk_pool_data_bytes(l->pool) ? rte_pktmbuf_alloc(l->pool) : NULL;
	if (copy == NULL && rte_mempool_avail_count(m->pool) > m->pool->size / 2)
		return m;
	if (copy != NULL)
		memcpy(rte_pktmbuf_append(copy, m->data_len), rte_pktmbuf_mtod(m, void *), m->data_len);
	rte_pktmbuf_free(m);
	return copy;
}

// What is in the slot gave way, and is counted.
static void fragment_hold(struct loop *l, const struct agent_packet *p, struct rte_mbuf *m)
{
	struct held_fragment *held = &l->fragments[p->hold_slot];
	rte_pktmbuf_free(held->frame);
	*held = (struct held_fragment){ .frame = to_keep(l, m), .port = p->port };
	if (held->frame == NULL)
		counter_add(&l->agent.counters.drops[DROP_FRAGMENT_HOLD_FULL], 1);
}

static void drop(struct loop *l, struct rte_mbuf *m, enum drop_reason reason)
{
	counter_add(&l->agent.counters.drops[reason], 1);
	rte_pktmbuf_free(m);
}

// The frame stays in its buffer until there are ports for it, or has waited for too long.
static void packet_hold(struct loop *l, uint16_t slot, const struct held_frame *frame)
{
	struct held_frame kept = *frame;
	kept.frame = to_keep(l, frame->frame);
	if (kept.frame == NULL) {
		counter_add(&l->agent.counters.drops[DROP_SNAT_HOLD_FULL], 1);
		return;
	}
	struct rte_mbuf *gone = hold_queue_put(&l->held, slot, &kept);
	if (gone != NULL)
		drop(l, gone, DROP_SNAT_HOLD_FULL);
}

static void stream_hold(struct loop *l, const struct held_frame *frame)
{
	l->stream[l->n_stream] = *frame;
	l->stream[l->n_stream].frame = to_keep(l, frame->frame);
	if (l->stream[l->n_stream].frame != NULL)
		l->n_stream++;
	else
		counter_add(&l->agent.counters.drops[DROP_NO_BUFFER], 1);
}

// The buffer follows what the core made of its frame, which may begin earlier or later. A large one ends where it ended.
static void follow(struct rte_mbuf *m, const struct agent_packet *p)
{
	const uint16_t data_off = (uint16_t)(p->frame - (uint8_t *)m->buf_addr);
	m->data_len = m->nb_segs == 1 ? (uint16_t)p->len : (uint16_t)(m->data_len + m->data_off - data_off);
	m->data_off = data_off;
	m->pkt_len = p->len;
}

static void submit(struct loop *l, struct rte_mbuf **mbufs, uint16_t n, uint16_t port);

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
		submit(l, mbufs, n, port);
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
		drop(l, m, DROP_NO_BUFFER);
	for (uint16_t i = 0; i < n; i++)
		submit(l, &parts[i], 1, p->port);
}

_Static_assert(SHAPER_LANES == 2 * AGENT_PORTS_MAX, "each port has a lane for each family");

static void delay_packet(struct loop *l, const struct agent_packet *p, struct rte_mbuf *m)
{
	struct shaper_frame frame = { .lane = (uint16_t)(p->hold_slot - 1),
		                          .to = p->verdict == AGENT_TO_VM ? p->port : AGENT_NO_PORT };
	const uint32_t n_bytes = m->pkt_len - ETH_BYTES;
	const enum drop_reason reason = shaper_refusal(&l->agent.shaper, frame.lane);
	if (reason != DROP_NONE) {
		metering_on_egress_dropped(&l->agent, shaper_port_of(frame.lane));
		drop(l, m, reason);
		return;
	}
	frame.frame = to_keep(l, m);
	if (frame.frame == NULL) {
		counter_add(&l->agent.counters.drops[DROP_NO_BUFFER], 1);
		return;
	}
	shaper_put(&l->agent.shaper, frame, n_bytes);
	counter_add(&l->agent.counters.egress_delayed, 1);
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
	if (__builtin_expect(p->hold_slot != 0, 0))
		delay(l, p, m);
	else if (p->verdict == AGENT_TO_UPLINK)
		loop_put_uplink(l, m);
	else
		loop_put_vm(l, p->port, m);
}

// What is too long for where it goes goes in fragments.
static void put_parts(struct loop *l, const struct agent_packet *p, struct rte_mbuf *m)
{
	struct rte_mbuf *parts[IP_PARTS_MAX];
	const uint16_t n = ip_parts_cut(m, p->part_bytes, l->pool, parts);
	if (n == 0)
		drop(l, m, DROP_NO_BUFFER);
	for (uint16_t i = 0; i < n; i++)
		put(l, p, parts[i]);
}

// Carries out the verdict about a frame that came at `since`.
static void settle(struct loop *l, struct agent_packet *p, struct rte_mbuf *m, struct mono_time since, uint16_t port)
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
	case AGENT_TO_TAP:
		follow(m, p);
		loop_put_tap(l, m);
		return;
	case AGENT_HOLD_FRAGMENT:
		follow(m, p);
		fragment_hold(l, p, m);
		return;
	case AGENT_HOLD: packet_hold(l, p->hold_slot, &frame); return;
	case AGENT_HOLD_STREAM: stream_hold(l, &frame); return;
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
static void submit(struct loop *l, struct rte_mbuf **mbufs, uint16_t n, uint16_t port)
{
	struct agent_packet packets[AGENT_BURST];
	const bool is_inbound = port == AGENT_NO_PORT;
	for (uint16_t i = 0; i < n; i++)
		packet_begin(&packets[i], mbufs[i], is_inbound ? 0 : port);
	const bool is_captured = l->capture.tap != NULL;
	if (__builtin_expect(is_captured, 0))
		captured_begin(&l->capture, &l->agent, packets, (const struct rte_mbuf *const *)mbufs, n, port);
	if (is_inbound)
		agent_inbound(&l->agent, packets, n);
	else
		agent_outbound(&l->agent, packets, n);
	if (__builtin_expect(is_captured, 0))
		captured_end(&l->capture, packets, (const struct rte_mbuf *const *)mbufs, n);
	for (uint16_t i = 0; i < n; i++)
		settle(l, &packets[i], mbufs[i], l->agent.now, port);
}

// Fragments whose first one has come by now, or which waited too long.
static void submit_fragments(struct loop *l)
{
	struct agent_released released;
	uint16_t n = 0;
	while (agent_next_fragment(&l->agent, &released)) {
		struct held_fragment *held = &l->fragments[released.slot];
		struct agent_packet p;
		if (held->frame == NULL)
			continue; // it was too long to be kept
		packet_begin(&p, held->frame, held->port);
		agent_release_fragment(&l->agent, &released, &p);
		settle(l, &p, held->frame, l->agent.now, held->port);
		held->frame = NULL;
		if (++n % AGENT_BURST == 0)
			loop_send_all(l);
	}
	if (n > 0)
		loop_send_all(l);
}

static uint16_t turn_uplink(struct loop *l)
{
	struct rte_mbuf *mbufs[AGENT_BURST];
	const uint16_t n = l->uplink_frames != NULL ? frame_port_receive(l->uplink_frames, mbufs, AGENT_BURST)
	                                            : port_io_receive(l->uplink, 0, mbufs, AGENT_BURST);
	if (n == 0)
		return 0;
	counter_add(&l->agent.counters.rx_packets, l->uplink_frames != NULL ? loop_count_packets(mbufs, n) : n);
	submit(l, mbufs, n, AGENT_NO_PORT);
	loop_send_all(l);
	submit_fragments(l);
	return n;
}

// Only a frame with the VM's own MAC says that it is there.
COLD_PATH static void hold_first_frames(struct loop *l, struct rte_mbuf **mbufs, uint16_t n, uint16_t port)
{
	static const struct mac none;
	const struct mac *mac = &l->agent.config->ports[port].mac;
	const uint64_t one = 1;
	for (uint16_t i = 0; i < n; i++) {
		const bool is_of_vm = mbufs[i]->data_len >= ETH_BYTES &&
		                      (memcmp(mac, &none, sizeof none) == 0 ||
		                       memcmp(mac, rte_pktmbuf_mtod_offset(mbufs[i], uint8_t *, MAC_BYTES), sizeof *mac) == 0);
		if (is_of_vm && !atomic_exchange_explicit(&l->has_first_frame[port], true, memory_order_relaxed))
			(void)!write(l->vm_events_fd, &one, sizeof one);
		if (!is_of_vm || l->n_first_frames == FIRST_FRAMES_MAX) {
			drop(l, mbufs[i], DROP_MOVE_STANDBY);
			continue;
		}
		const struct held_frame frame = { .frame = to_keep(l, mbufs[i]), .since = l->agent.now, .port = port };
		if (frame.frame != NULL)
			l->first_frames[l->n_first_frames++] = frame;
		else
			counter_add(&l->agent.counters.drops[DROP_NO_BUFFER], 1);
	}
}

static void submit_first_frames(struct loop *l)
{
	uint32_t n_kept = 0;
	for (uint32_t i = 0; i < l->n_first_frames; i++) {
		struct held_frame frame = l->first_frames[i];
		if (!l->agent.port_is_open[frame.port] || mono_elapsed_us(frame.since, l->agent.now) > FIRST_FRAMES_US) {
			drop(l, frame.frame, DROP_MOVE_STANDBY);
		} else if (l->agent.config->is_standby[frame.port]) {
			l->first_frames[n_kept++] = frame;
		} else {
			submit(l, (struct rte_mbuf *[]){ frame.frame }, 1, frame.port);
			loop_send_all(l);
		}
	}
	l->n_first_frames = n_kept;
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
	counter_add(&l->vms[port].rx_packets, loop_count_packets(mbufs, n));
	if (__builtin_expect(l->agent.config != NULL && l->agent.config->is_standby[port], 0)) {
		hold_first_frames(l, mbufs, n, port);
		return n;
	}
	if (__builtin_expect(vm_macs_is_doubtful(&l->agent.vm_macs, port), 0))
		look_for_own_mac(l, mbufs, n, port);
	l->sender = (uint16_t)(1 + port);
	submit(l, mbufs, n, port);
	loop_send_all(l);
	submit_fragments(l);
	l->sender = 0;
	return n;
}

// The host's own packets leave as they are, but for probes of the VMs.
static uint16_t turn_tap(struct loop *l)
{
	struct rte_mbuf *mbufs[AGENT_BURST];
	struct agent_packet packets[AGENT_BURST];
	uint16_t n = port_io_receive(l->tap, 0, mbufs, AGENT_BURST);
	if (n == 0)
		return 0;
	for (uint16_t i = 0; i < n; i++)
		packet_begin(&packets[i], mbufs[i], 0);
	if (l->capture.tap != NULL)
		captured_begin(&l->capture, &l->agent, packets, (const struct rte_mbuf *const *)mbufs, n, CAPTURED_TAP);
	agent_from_host(&l->agent, packets, n);
	if (l->capture.tap != NULL)
		captured_end(&l->capture, packets, (const struct rte_mbuf *const *)mbufs, n);
	for (uint16_t i = 0; i < n; i++)
		settle(l, &packets[i], mbufs[i], l->agent.now, 0);
	loop_send_all(l);
	return n;
}

// ---- Frames that waited for ports ----

static void submit_held(struct loop *l, const struct held_frame *frames, uint16_t n, bool held_too_long)
{
	struct agent_packet packets[AGENT_BURST];
	const struct rte_mbuf *mbufs[AGENT_BURST];
	l->sender = (uint16_t)(1 + frames[0].port); // those that go on are of one DIP
	for (uint16_t i = 0; i < n; i++) {
		packet_begin(&packets[i], frames[i].frame, frames[i].port);
		packets[i].was_held = true;
		packets[i].held_too_long = held_too_long;
		mbufs[i] = frames[i].frame;
	}
	if (l->capture.tap != NULL)
		captured_begin(&l->capture, &l->agent, packets, mbufs, n, 0);
	agent_outbound(&l->agent, packets, n);
	if (l->capture.tap != NULL)
		captured_end(&l->capture, packets, mbufs, n);
	for (uint16_t i = 0; i < n; i++) {
		if (packets[i].verdict == AGENT_HOLD && held_too_long)
			drop(l, frames[i].frame, DROP_SNAT_HOLD_TIMEOUT);
		else
			settle(l, &packets[i], frames[i].frame, frames[i].since, frames[i].port);
	}
	loop_send_all(l);
	submit_fragments(l);
	l->sender = 0;
}

// All frames of the slot once more, in order; those that must go on waiting come to the end of the queue in the same order.
static void submit_slot(struct loop *l, uint16_t slot)
{
	uint32_t n_left = hold_queue_count(&l->held, slot);
	while (n_left > 0) {
		struct held_frame frames[AGENT_BURST];
		uint16_t n = 0;
		while (n < AGENT_BURST && n < n_left && hold_queue_take(&l->held, slot, &frames[n]))
			n++;
		n_left -= n;
		submit_held(l, frames, n, false);
	}
}

// They were not translated yet, and go their new way now, or still the old one.
static void submit_stream(struct loop *l)
{
	if (__builtin_expect(l->n_stream == 0, 1) || !agent_release_stream(&l->agent))
		return;
	uint32_t n = l->n_stream;
	l->n_stream = 0;
	for (uint32_t i = 0; i < n; i += AGENT_BURST)
		submit_held(l, &l->stream[i], (uint16_t)(n - i < AGENT_BURST ? n - i : AGENT_BURST), false);
}

static void submit_ready(struct loop *l)
{
	uint16_t slot;
	while (agent_snat_next_ready(&l->agent, &slot))
		submit_slot(l, slot);
}

static void submit_expired(struct loop *l, struct mono_time now)
{
	struct mono_time since = mono_from_us(now.us < SNAT_HOLD_US ? 0 : now.us - SNAT_HOLD_US);
	struct held_frame frames[AGENT_BURST];
	uint16_t n = 0;
	uint16_t slot;
	uint32_t cursor = 0;
	while (hold_queue_take_expired(&l->held, since, &cursor, &slot, &frames[n])) {
		if (++n < AGENT_BURST)
			continue;
		submit_held(l, frames, n, true);
		n = 0;
	}
	if (n > 0)
		submit_held(l, frames, n, true);
}

// The DIP that sent a frame, which is IPv4 or IPv6 without a VLAN tag; 0: it has no handle any more.
static struct addr_ref source_of(const struct agent_config *config, const uint8_t *frame)
{
	if (frame_ether_type(frame) == be16_from(ETHER_IP6))
		return addr_handles_lookup(config->handles, ((const struct ip6_header *)(frame + ETH_BYTES))->src);
	return addr_ref_of_ip4(((const struct ip4_header *)(frame + ETH_BYTES))->src);
}

// Is the VM still there that sent it?
static bool is_orphan(const struct loop *l, const struct held_frame *frame)
{
	const struct rte_mbuf *m = frame->frame;
	const struct agent_config *config = l->agent.config;
	return !l->agent.port_is_open[frame->port] || config == NULL ||
	       agent_config_lookup_dip(config, source_of(config, rte_pktmbuf_mtod(m, const uint8_t *))) != frame->port;
}

// The frames of VMs that have gone, or all.
static void free_held(struct loop *l, bool is_all)
{
	static const bool none_is_open[AGENT_PORTS_MAX];
	const bool *is_open = is_all ? none_is_open : l->agent.port_is_open;
	uint32_t cursor = 0;
	for (struct rte_mbuf *m; (m = shaper_cancel_next(&l->agent.shaper, is_open, &cursor)) != NULL;)
		drop(l, m, DROP_VM_NOT_READY);
	for (uint32_t slot = 0; l->held.n > 0 && slot < l->held.n_slots; slot++) {
		for (uint32_t n = hold_queue_count(&l->held, (uint16_t)slot); n > 0; n--) {
			struct held_frame frame;
			if (!hold_queue_take(&l->held, (uint16_t)slot, &frame))
				break;
			if (is_all || is_orphan(l, &frame))
				drop(l, frame.frame, DROP_VM_NOT_READY);
			else
				packet_hold(l, (uint16_t)slot, &frame);
		}
	}
}

void loop_free_held(struct loop *l)
{
	free_held(l, true);
	loop_trim_backlog(l, 0);
	for (uint32_t i = 0; i < AGENT_FRAGMENT_SLOTS; i++)
		rte_pktmbuf_free(l->fragments[i].frame);
	memset(l->fragments, 0, sizeof l->fragments);
	for (; l->n_stream > 0; l->n_stream--)
		rte_pktmbuf_free(l->stream[l->n_stream - 1].frame);
	for (; l->n_first_frames > 0; l->n_first_frames--)
		rte_pktmbuf_free(l->first_frames[l->n_first_frames - 1].frame);
}

// ---- Orders and reports ----

static uint32_t take_orders(struct loop *l)
{
	struct snat_order orders[ORDERS_BURST];
	uint32_t n_all = 0;
	uint32_t n;
	do {
		n = snat_rings_take_orders(&l->rings, orders, ORDERS_BURST);
		for (uint32_t i = 0; i < n; i++)
			agent_snat_order(&l->agent, &orders[i]);
		n_all += n;
	} while (n == ORDERS_BURST && n_all < ORDERS_TURN);
	return n_all;
}

static void send_reports(struct loop *l)
{
	struct snat_report report;
	bool is_any = false;
	while (snat_rings_has_room(&l->rings) && agent_snat_next_report(&l->agent, &report)) {
		snat_rings_put_report(&l->rings, &report);
		is_any = true;
	}
	if (is_any)
		snat_rings_wake(&l->rings);
}

// ---- Pins ----

static void send_pins(struct loop *l)
{
	if (__builtin_expect(l->agent.pin_reports.n == 0, 1))
		return;
	uint32_t n = agent_pins_begin(&l->agent, clock_us(CLOCK_REALTIME));
	for (uint32_t i = 0; i < n; i++) {
		uint8_t frame[PIN_REPORTS_FRAME_BYTES];
		const uint32_t n_bytes = agent_pins_write(&l->agent, i, frame);
		if (n_bytes > 0)
			(void)!loop_write_uplink(l, frame, n_bytes); // else it is reported with a later packet of the flow
	}
	loop_send_uplink(l);
}

// ---- What time brings ----

// Who has the next hops' addresses? Of one family; the rest is asked at the next turn.
static void ask_neighbors(struct loop *l, struct neighbor_table *neighbors, struct mono_time now)
{
	uint8_t frame[NEIGHBOR_FRAME_BYTES];
	uint32_t n;
	while (l->to_uplink.n < AGENT_BURST && (n = neighbor_table_step(neighbors, now, frame)) > 0)
		if (!loop_write_uplink(l, frame, n))
			break; // the next probe is due in a second
	loop_send_uplink(l);
	uint32_t failed = 0;
	for (uint32_t i = 0; i < neighbors->n; i++)
		failed |= (uint32_t)(neighbors->entries[i].state == NEIGHBOR_FAILED) << i;
	atomic_store_explicit(&l->failed_gateways[neighbors->is_ip6], failed, memory_order_relaxed);
}

// To VMs, that the gateway is still there.
static void advertise(struct loop *l)
{
	uint8_t frame[AGENT_FRAME_BYTES_MAX];
	uint16_t port;
	uint32_t n;
	for (uint32_t i = 0; i < AGENT_BURST && (n = agent_next_advertisement(&l->agent, frame, &port)) > 0; i++)
		if (!loop_write_vm(l, port, frame, n))
			break; // it holds for many times as long
	loop_send_all(l);
}

// Both ends of connections that were silent for too long.
static void send_idle_frames(struct loop *l)
{
	uint8_t frame[AGENT_FRAME_BYTES_MAX];
	struct agent_packet p;
	for (uint32_t i = 0; i < AGENT_BURST && agent_next_idle_frame(&l->agent, frame, &p); i++) {
		const bool is_written =
			p.verdict == AGENT_TO_VM ? loop_write_vm(l, p.port, p.frame, p.len) : loop_write_uplink(l, p.frame, p.len);
		if (!is_written)
			break; // the flow is forgotten all the same
	}
	loop_send_all(l);
}

static void count_unsent(struct loop *l)
{
	const uint64_t n = atomic_load_explicit(&l->n_unsent, memory_order_relaxed);
	counter_add(&l->agent.counters.drops[DROP_TX_FULL], n - l->n_unsent_counted);
	l->n_unsent_counted = n;
}

// Asks the VMs that vm_macs.h wants asked, for each of their DIPs.
static void ask_macs(struct loop *l, struct mono_time now)
{
	const struct agent_config *config = l->agent.config;
	struct vm_macs *macs = &l->agent.vm_macs;
	if (config == NULL || mono_elapsed_us(l->macs_asked, now) < MACS_US)
		return;
	uint8_t frame[AGENT_FRAME_BYTES_MAX];
	uint32_t n_asked[AGENT_PORTS_MAX] = { 0 };
	l->macs_asked = now;
	for (uint32_t i = 0; i < config->n_dips; i++) {
		const struct agent_dip *dip = &config->dips[i];
		if (dip->port == AGENT_NO_PORT || dip->port == config->machine_port || !l->agent.port_is_open[dip->port])
			continue;
		const uint32_t n = vm_macs_write_question(macs, dip, &config->ports[dip->port].mac, frame);
		n_asked[dip->port] += n > 0 && loop_write_vm(l, dip->port, frame, n);
	}
	loop_send_all(l);
	for (uint16_t i = 0; i < l->view_now->n_open; i++) {
		const uint16_t port = l->view_now->open[i];
		vm_macs_end_round(macs, port, n_asked[port], l->vms[port].rx_packets, l->vms[port].tx_packets);
	}
}

// The control thread learns them.
static void tell_macs(struct loop *l)
{
	const uint64_t one = 1;
	if (l->n_macs_told == l->agent.vm_macs.n_notes)
		return;
	l->n_macs_told = l->agent.vm_macs.n_notes;
	(void)!write(l->vm_events_fd, &one, sizeof one);
}

static void tend(struct loop *l, struct mono_time now)
{
	uint64_t elapsed_us = mono_elapsed_us(l->tended, now);
	if (elapsed_us < TEND_US)
		return;
	l->tended = now;
	ask_neighbors(l, &l->agent.neighbors, now);
	ask_neighbors(l, &l->agent.neighbors6, now);
	advertise(l);
	agent_expire_flows(&l->agent, now, elapsed_us);
	send_idle_frames(l);
	agent_expire_fragments(&l->agent, now);
	submit_fragments(l);
	agent_snat_tend(&l->agent, now, elapsed_us);
	submit_expired(l, now);
	count_unsent(l);
	ask_macs(l, now);
	tell_macs(l);
	atomic_store_explicit(&l->n_flows, l->agent.flows.n_flows, memory_order_relaxed);
}

static void take_view(struct loop *l, const struct view *view)
{
	l->generation = view->generation;
	l->agent.config = view->config;
	l->agent.shaper.has_queues = true;
	l->agent.flows.lacks_room6 = !view->has_room6;
	for (uint16_t i = 0; i < AGENT_PORTS_MAX; i++)
		if (l->agent.port_is_open[i] && view->port[i] == NULL) // the port may get another VM
			l->refusals[i].n = 0;
	memset(l->agent.port_is_open, 0, sizeof l->agent.port_is_open);
	agent_put_port_mtus(&l->agent, view->mtu);
	for (uint16_t i = 0; i < view->n_open; i++)
		l->agent.port_is_open[view->open[i]] = l->agent.port_was_open[view->open[i]] = true;
	awake_clear(&l->awake);
	for (uint16_t i = 0; i < view->n_open; i++)
		awake_add(&l->awake, view->open[i]);
	free_held(l, false);
}

// Those that had something lately; a port that has nothing goes to sleep as soon as it can.
static uint32_t turn_vms(struct loop *l)
{
	uint32_t n_all = 0;
	for (uint16_t i = 0; i < l->awake.n;) {
		const uint16_t port = l->awake.ports[i];
		const uint16_t n = turn_vm(l, port);
		n_all += n;
		if (n == 0 && frame_port_sleep(l->view_now->port[port]))
			awake_remove(&l->awake, i);
		else
			i++;
	}
	return n_all;
}

uint32_t loop_turn(struct loop *l, struct mono_time now)
{
	const struct view *view = atomic_load_explicit(&l->view, memory_order_acquire);
	l->view_now = view;
	l->capture.tap = atomic_load_explicit(&l->capture_tap, memory_order_acquire);
	if (view->generation != l->generation)
		take_view(l, view);
	agent_set_now(&l->agent, now);
	dpdk_errands_take(&l->errands);
	uint32_t n = take_orders(l);
	n += turn_tap(l);
	n += turn_uplink(l);
	submit_stream(l);
	if (__builtin_expect(l->n_first_frames > 0, 0))
		submit_first_frames(l);
	if (__builtin_expect(l->agent.shaper.n > 0, 0))
		send_delayed(l);
	n += turn_vms(l);
	tend(l, now);
	submit_ready(l);
	send_pins(l);
	send_reports(l);
	n += agent_review_flows(&l->agent);
	n += l->backlog.n_buffers > 0 && loop_send_backlog(l);
	return n + l->n_stream; // what waits for some ms is work
}

// Waits for packets, when there have been none for a while; wakes the VM ports that have some.
static void wait_or_look(struct loop *l, uint32_t idle_polls, struct mono_time now)
{
	uint16_t port;
	const struct shaper *shaper = &l->agent.shaper;
	const uint64_t due_us = shaper->n > 0 ? mono_elapsed_us(now, shaper->due) : AWAKE_IDLE_US;
	if (!awake_wait(&l->awake, &l->poller, &l->rcu, idle_polls, now,
	                due_us < AWAKE_IDLE_US ? (uint32_t)due_us : AWAKE_IDLE_US))
		return;
	while (dpdk_poller_next(&l->poller, &port))
		if (l->agent.port_is_open[port])
			awake_add(&l->awake, port);
}

int loop_run(void *arg)
{
	struct loop *l = arg;
	uint32_t idle_polls = 0;
	dpdk_take_tap_signals();
	dpdk_rcu_online(&l->rcu, 0);
	while (!atomic_load_explicit(&l->is_stopping, memory_order_relaxed)) {
		const struct mono_time now = loop_now();
		idle_polls = loop_turn(l, now) > 0 ? 0 : idle_polls + 1;
		dpdk_rcu_quiescent(&l->rcu, 0);
		wait_or_look(l, idle_polls, now);
	}
	dpdk_rcu_offline(&l->rcu, 0);
	atomic_store_explicit(&l->has_ended, true, memory_order_release);
	return 0;
}

void loop_stop(struct loop *l)
{
	atomic_store_explicit(&l->is_stopping, true, memory_order_relaxed);
	dpdk_poller_wake(&l->poller);
}

const struct view *loop_publish(struct loop *l, const struct view *view)
{
	const struct view *old = atomic_exchange_explicit(&l->view, view, memory_order_acq_rel);
	dpdk_rcu_synchronize(&l->rcu);
	return old;
}
