// The frames that a worker keeps for a while: for SNAT ports, for their first fragment, for Fastpath or for a move.
#include <unistd.h>

#include "common/base/compiler.h"
#include "common/dpdk/eal.h"
#include "hostagent/dpdk/loop_parts.h"
#include "hostagent/dpdk/loop_send.h"
#include "hostagent/dpdk/loop_usage.h"

// The frame in a buffer that may be kept for a while: of the main pool, where it fits. NULL: it is too long, and as many like it are kept as
// VM ports can spare.
struct rte_mbuf *loop_keep(struct loop *l, struct rte_mbuf *m)
{
	if (m->pool == l->pool)
		return m;
	struct rte_mbuf *copy =
		m->nb_segs == 1 && m->data_len <= dpdk_pool_data_bytes(l->pool) ? rte_pktmbuf_alloc(l->pool) : nullptr;
	if (copy == nullptr && rte_mempool_avail_count(m->pool) > m->pool->size / 2)
		return m;
	if (copy != nullptr)
		memcpy(rte_pktmbuf_append(copy, m->data_len), rte_pktmbuf_mtod(m, void *), m->data_len);
	rte_pktmbuf_free(m);
	return copy;
}

// What is in the slot gave way, and is counted.
void loop_hold_fragment(struct loop *l, const struct agent_packet *p, struct rte_mbuf *m)
{
	struct held_fragment *held = &l->fragments[p->hold_slot];
	rte_pktmbuf_free(held->frame);
	*held = (struct held_fragment){ .frame = loop_keep(l, m), .port = p->port };
	if (held->frame == nullptr)
		counter_add(&l->agent.counters.drops[DROP_FRAGMENT_HOLD_FULL], 1);
}

// The frame stays in its buffer until there are ports for it, or has waited for too long.
void loop_hold_packet(struct loop *l, uint16_t slot, const struct held_frame *frame)
{
	struct held_frame kept = *frame;
	kept.frame = loop_keep(l, frame->frame);
	if (kept.frame == nullptr) {
		counter_add(&l->agent.counters.drops[DROP_SNAT_HOLD_FULL], 1);
		return;
	}
	struct rte_mbuf *gone = hold_queue_put(&l->held, slot, &kept);
	if (gone != nullptr)
		loop_drop(l, gone, DROP_SNAT_HOLD_FULL);
}

void loop_hold_stream(struct loop *l, const struct held_frame *frame)
{
	l->stream[l->n_stream] = *frame;
	l->stream[l->n_stream].frame = loop_keep(l, frame->frame);
	if (l->stream[l->n_stream].frame != nullptr)
		l->n_stream++;
	else
		counter_add(&l->agent.counters.drops[DROP_NO_BUFFER], 1);
}

// Fragments whose first one has come by now, or which waited too long.
void loop_submit_fragments(struct loop *l)
{
	struct agent_released released;
	uint16_t n = 0;
	while (agent_next_fragment(&l->agent, &released)) {
		struct held_fragment *held = &l->fragments[released.slot];
		struct agent_packet p;
		if (held->frame == nullptr)
			continue; // it was too long to be kept
		loop_begin_packet(&p, held->frame, held->port);
		struct usage_note note = { .port = held->port };
		if (released.slot >= FRAGMENT_SLOTS) // it has come from a VM
			loop_usage_note(l, held->frame, held->port, &note);
		agent_release_fragment(&l->agent, &released, &p);
		loop_usage_settle(l, &p, held->frame, l->agent.now, &note);
		held->frame = nullptr;
		if (++n % AGENT_BURST == 0)
			loop_send_all(l);
	}
	if (n > 0)
		loop_send_all(l);
}

// Only a frame with the VM's own MAC says that it is there.
COLD_PATH void loop_hold_first_frames(struct loop *l, struct rte_mbuf **mbufs, uint16_t n, uint16_t port)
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
			loop_drop(l, mbufs[i], DROP_MOVE_STANDBY);
			continue;
		}
		const struct held_frame frame = { .frame = loop_keep(l, mbufs[i]), .since = l->agent.now, .port = port };
		if (frame.frame != nullptr)
			l->first_frames[l->n_first_frames++] = frame;
		else
			counter_add(&l->agent.counters.drops[DROP_NO_BUFFER], 1);
	}
}

void loop_submit_first_frames(struct loop *l)
{
	uint32_t n_kept = 0;
	for (uint32_t i = 0; i < l->n_first_frames; i++) {
		struct held_frame frame = l->first_frames[i];
		if (!l->agent.port_is_open[frame.port] || mono_elapsed_us(frame.since, l->agent.now) > FIRST_FRAMES_US) {
			loop_drop(l, frame.frame, DROP_MOVE_STANDBY);
		} else if (l->agent.config->is_standby[frame.port]) {
			l->first_frames[n_kept++] = frame;
		} else {
			loop_submit_from_vm(l, (struct rte_mbuf *[]){ frame.frame }, 1, frame.port);
			loop_send_all(l);
		}
	}
	l->n_first_frames = n_kept;
}

// ---- Frames that waited for ports ----

static void submit_held(struct loop *l, const struct held_frame *frames, uint16_t n, bool held_too_long)
{
	struct agent_packet packets[AGENT_BURST];
	struct usage_note notes[AGENT_BURST];
	const struct rte_mbuf *mbufs[AGENT_BURST];
	l->sender = (uint16_t)(1 + frames[0].port); // those that go on are of one DIP
	for (uint16_t i = 0; i < n; i++) {
		loop_begin_packet(&packets[i], frames[i].frame, frames[i].port);
		packets[i].was_held = true;
		packets[i].held_too_long = held_too_long;
		mbufs[i] = frames[i].frame;
		loop_usage_note(l, mbufs[i], frames[i].port, &notes[i]);
	}
	if (l->capture.tap != nullptr)
		captured_begin(&l->capture, &l->agent, packets, mbufs, n, 0);
	agent_outbound(&l->agent, packets, n);
	if (l->capture.tap != nullptr)
		captured_end(&l->capture, packets, mbufs, n);
	for (uint16_t i = 0; i < n; i++) {
		if (packets[i].verdict == AGENT_HOLD && held_too_long)
			loop_drop(l, frames[i].frame, DROP_SNAT_HOLD_TIMEOUT);
		else
			loop_usage_settle(l, &packets[i], frames[i].frame, frames[i].since, &notes[i]);
	}
	loop_send_all(l);
	loop_submit_fragments(l);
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
void loop_submit_stream(struct loop *l)
{
	if (__builtin_expect(l->n_stream == 0, 1) || !agent_release_stream(&l->agent))
		return;
	uint32_t n = l->n_stream;
	l->n_stream = 0;
	for (uint32_t i = 0; i < n; i += AGENT_BURST)
		submit_held(l, &l->stream[i], (uint16_t)(n - i < AGENT_BURST ? n - i : AGENT_BURST), false);
}

void loop_submit_ready(struct loop *l)
{
	uint16_t slot;
	while (agent_snat_next_ready(&l->agent, &slot))
		submit_slot(l, slot);
}

void loop_submit_expired(struct loop *l, struct mono_time now)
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
	return !l->agent.port_is_open[frame->port] || config == nullptr ||
	       agent_config_lookup_dip(config, source_of(config, rte_pktmbuf_mtod(m, const uint8_t *))) != frame->port;
}

// The frames of VMs that have gone, or all.
void loop_free_orphans(struct loop *l, bool is_all)
{
	static const bool none_is_open[AGENT_PORTS_MAX];
	const bool *is_open = is_all ? none_is_open : l->agent.port_is_open;
	uint32_t cursor = 0;
	for (struct rte_mbuf *m; (m = shaper_cancel_next(&l->agent.shaper, is_open, &cursor)) != nullptr;)
		loop_drop(l, m, DROP_VM_NOT_READY);
	for (uint32_t slot = 0; l->held.n > 0 && slot < l->held.n_slots; slot++) {
		for (uint32_t n = hold_queue_count(&l->held, (uint16_t)slot); n > 0; n--) {
			struct held_frame frame;
			if (!hold_queue_take(&l->held, (uint16_t)slot, &frame))
				break;
			if (is_all || is_orphan(l, &frame))
				loop_drop(l, frame.frame, DROP_VM_NOT_READY);
			else
				loop_hold_packet(l, (uint16_t)slot, &frame);
		}
	}
}

void loop_free_held(struct loop *l)
{
	loop_free_orphans(l, true);
	loop_trim_backlog(l, 0);
	for (uint32_t i = 0; i < AGENT_FRAGMENT_SLOTS; i++)
		rte_pktmbuf_free(l->fragments[i].frame);
	memset(l->fragments, 0, sizeof l->fragments);
	for (; l->n_stream > 0; l->n_stream--)
		rte_pktmbuf_free(l->stream[l->n_stream - 1].frame);
	for (; l->n_first_frames > 0; l->n_first_frames--)
		rte_pktmbuf_free(l->first_frames[l->n_first_frames - 1].frame);
}
