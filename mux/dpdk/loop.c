#include "mux/dpdk/loop.h"

#include <rte_cycles.h>
#include <rte_launch.h>
#include <rte_mbuf.h>
#include <rte_random.h>
#include <rte_ring.h>
#include <unistd.h>

#include "common/base/memory.h"
#include "common/dpdk/eal.h"
#include "common/dpdk/port_io.h"
#include "common/dpdk/record_bgp.h"
#include "common/io/os/clock.h"
#include "common/io/os/pages.h"
#include "mux/core/path/host_probe.h"
#include "mux/core/path/vip_ping.h"
#include "mux/dpdk/burst.h"
#include "mux/dpdk/captured.h"
#include "mux/dpdk/frame_uplink.h"
#include "mux/dpdk/workers.h"

#define TEND_US 100000 // between looks at the next hops; also the longest sleep

static struct mono_time loop_now(const struct loop *l)
{
	return tick_clock_read(l->all->clock);
}

// A read of some 50 ns, done rarely.
static void read_wall_clock(struct loop *l, struct mono_time now)
{
	l->tended = now;
	l->real_us_at_tended = clock_us(CLOCK_REALTIME);
}

static int make_pins(struct loop *l, uint32_t max_pins, struct error *err)
{
	l->worker.stamps = &l->stamps;
	if (max_pins == 0)
		return 0;
	void *sets = pages_create(pins_memory_bytes(max_pins));
	if (sets == NULL)
		return error_set(err, ERR_NO_MEMORY, "out of memory for %u pins", max_pins);
	l->n_pin_bytes = pins_memory_bytes(max_pins);
	pins_init(&l->pins, max_pins, sets);
	l->worker.pins = &l->pins;
	return 0;
}

void loop_move_pins(struct loop *l, void *sets)
{
	pages_destroy(l->pins.sets, l->n_pin_bytes);
	l->n_pin_bytes = 0;
	l->pins.sets = sets;
}

int loop_init(struct loop *l, const struct loop_config *config, struct error *err)
{
	struct vip_counters *vips = memory_aligned(64, sizeof *vips);
	l->poller = (struct dpdk_poller){ .epoll_fd = -1, .wake_fd = -1 };
	l->iterations = &l->unwatched;
	mux_worker_init(&l->worker, config->settings, vips, loop_now(l));
	read_wall_clock(l, l->worker.now);
	packet_budget_init(&l->budget, config->max_pps, l->worker.now);
	l->gate = memory_array(1, sizeof *l->gate); // so large that only what is used takes memory
	l->samples = memory_array(1, sizeof *l->samples);
	if (vips == NULL || l->gate == NULL || l->samples == NULL ||
	    side_buffers_init(&l->side, l->all->pool, rte_rdtsc() ^ rte_rand()) != 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	l->worker.side = &l->side.frames;
	gate_init(l->gate, config->max_pps, l->worker.now);
	int code = make_pins(l, config->max_pins, err);
	return code != 0 ? code : dpdk_poller_init(&l->poller, err);
}

void loop_fini(struct loop *l)
{
	rte_pktmbuf_free_bulk(l->own, l->n_own);
	l->n_own = 0;
	if (l->source.frames != NULL)
		frame_uplink_fini(l->source.frames);
	memory_free(l->source.frames);
	dpdk_poller_fini(&l->poller);
	side_buffers_fini(&l->side);
	if (l->n_pin_bytes > 0)
		pages_destroy(l->pins.sets, l->n_pin_bytes);
	mux_cache_destroy(l->cache);
	memory_free(l->worker.vips);
	memory_free(l->gate);
	memory_free(l->samples);
}

// ---- sending ----

// What waits for an uplink that takes large frames.
static void flush_uplink(struct loop *l)
{
	struct mux_counters *c = &l->worker.counters;
	if (__builtin_expect(l->source.frames == NULL, 1))
		return;
	const struct frame_uplink_sent sent = frame_uplink_flush(l->source.frames);
	c->tx_packets += sent.n_packets;
	c->tx_bytes += sent.n_bytes;
	c->drops[DROP_TX_FULL] += sent.n_unsent;
	c->drops[DROP_TOO_BIG] += sent.n_too_big;
	c->drops[DROP_L4_LENGTH] += sent.n_unreadable;
	c->drops[DROP_NO_BUFFER] += sent.n_unbuffered;
}

// Takes the buffers over; what the port does not take is dropped.
static struct port_io_dropped send_burst(struct loop *l, uint16_t port, struct rte_mbuf **mbufs, uint16_t n)
{
	const uint16_t queue = port == l->all->tap ? 0 : (uint16_t)l->idx;
	const uint16_t n_sent = n == 0 ? 0 : port_io_send(port, queue, mbufs, n);
	struct port_io_dropped dropped = { 0 };
	if (n_sent < n) {
		dropped = port_io_give_up(port, queue, mbufs + n_sent, (uint16_t)(n - n_sent));
		l->worker.counters.drops[DROP_TX_FULL] += dropped.n;
	}
	return dropped;
}

// n_bytes[i]: of the first i buffers.
static void add_up(struct rte_mbuf **mbufs, uint16_t n, uint64_t n_bytes[LOOP_BURST + 1])
{
	n_bytes[0] = 0;
	for (uint16_t i = 0; i < n; i++)
		n_bytes[i + 1] = n_bytes[i] + mbufs[i]->pkt_len;
}

static void count_sent(struct loop *l, uint32_t n, uint64_t n_bytes)
{
	l->worker.counters.tx_packets += n;
	l->worker.counters.tx_bytes += n_bytes;
}

static void send_uplink(struct loop *l, struct rte_mbuf **mbufs, uint16_t n)
{
	uint64_t n_bytes[LOOP_BURST + 1];
	if (__builtin_expect(l->source.frames != NULL, 0)) {
		if (!frame_uplink_put(l->source.frames, mbufs, n)) {
			flush_uplink(l);
			(void)!frame_uplink_put(l->source.frames, mbufs, n); // there is room now
		}
		return;
	}
	add_up(mbufs, n, n_bytes); // before they are gone
	const struct port_io_dropped dropped = send_burst(l, l->all->uplink, mbufs, n);
	count_sent(l, (uint32_t)(n - dropped.n), n_bytes[n] - dropped.n_bytes);
}

// One by one, since the uplink may refuse only the first.
static void give_up_own(struct loop *l)
{
	for (uint16_t i = 0; i < l->n_own; i++) {
		send_uplink(l, &l->own[i], 1);
		flush_uplink(l);
	}
	l->n_own = 0;
}

// The node's own frames: those that the uplink does not take wait, and are the first of the next turn.
static void send_own(struct loop *l)
{
	uint64_t n_bytes[LOOP_BURST + 1];
	if (l->n_own == 0)
		return;
	add_up(l->own, l->n_own, n_bytes);
	const uint16_t n_sent = l->source.frames != NULL ? frame_port_send(l->source.frames->port, l->own, l->n_own)
	                                                 : port_io_send(l->all->uplink, (uint16_t)l->idx, l->own, l->n_own);
	count_sent(l, n_sent, n_bytes[n_sent]);
	l->n_own = (uint16_t)(l->n_own - n_sent);
	memmove(l->own, l->own + n_sent, l->n_own * sizeof *l->own);
	if (n_sent > 0 || !l->is_own_waiting)
		l->own_moved = l->worker.now;
	else if (mono_elapsed_us(l->own_moved, l->worker.now) >= LOOP_OWN_WAIT_US)
		give_up_own(l);
	l->is_own_waiting = l->n_own > 0;
}

// ---- other workers ----

// The buffer is theirs, or dropped. Whoever sleeps wakes up.
static void hand_over(struct loop *l, uint32_t taker, struct rte_mbuf *m)
{
	struct loop *other = l->all->loops[taker];
	if (rte_ring_mp_enqueue(other->source.handed, m) != 0) {
		rte_pktmbuf_free(m);
		l->worker.counters.drops[DROP_HANDOVER_FULL]++;
		return;
	}
	l->worker.counters.handed_over_packets++;
}

static void hand_over_others(struct loop *l, const struct rx_batch *g)
{
	uint32_t takers = 0;
	for (uint32_t i = 0; i < g->n_others; i++) {
		hand_over(l, g->takers[i], g->others[i]);
		takers |= 1u << g->takers[i];
	}
	for (uint32_t i = 0; takers != 0; i++, takers >>= 1)
		if ((takers & 1) != 0)
			dpdk_poller_wake(&l->all->loops[i]->poller);
}

// The tap is the first one's. That another one finds something for it is not to be expected: it was handed over before.
static void send_tap(struct loop *l, struct rte_mbuf **mbufs, uint16_t n)
{
	for (uint16_t i = 0; i < n; i++)
		gateway_set_on_received(&l->all->gateways, &l->gateways, rte_pktmbuf_mtod(mbufs[i], uint8_t *),
		                        mbufs[i]->data_len, l->worker.now);
	if (l->idx == 0)
		(void)send_burst(l, l->all->tap, mbufs, n);
	for (uint16_t i = 0; l->idx != 0 && i < n; i++)
		hand_over(l, 0, mbufs[i]);
}

// What the first one has learned since the last turn.
static void read_updates(struct loop *l)
{
	struct workers *all = l->all;
	struct mux_worker *w = &l->worker;
	if (next_hops_are_new(&all->next_hops, l->next_hops_seen))
		next_hops_adopt(&all->next_hops, &l->next_hops_seen, &w->neighbors, &w->neighbors6);
	if (all->pin_ring != NULL && pin_ring_has_more(all->pin_ring, l->idx - 1))
		w->counters.pins_evicted += pin_ring_read(all->pin_ring, l->idx - 1, &l->pins);
}

// ---- bursts ----

// After those of the burst: what waited follows its first fragment, second halves the first ones.
static void send_side_frames(struct loop *l)
{
	struct rte_mbuf *mbufs[LOOP_BURST];
	while (side_frames_has_next(&l->side.frames))
		send_uplink(l, mbufs, side_buffers_take(&l->side, &l->worker, mbufs, LOOP_BURST));
}

// Up to RX_BATCH_MAX buffers through the pipeline, burst by burst. `gate` may be NULL. Returns how many it refused.
static uint32_t process(struct loop *l, struct gate *gate, const struct mux_tables *tables, struct rte_mbuf **mbufs,
                        uint32_t n)
{
	struct burst_out out;
	uint32_t n_refused = 0;
	for (uint32_t i = 0; i < n; i += LOOP_BURST) {
		uint16_t n_burst = (uint16_t)(n - i < LOOP_BURST ? n - i : LOOP_BURST);
		out.n_held = 0;
		if (__builtin_expect(l->capture == NULL, 1))
			n_refused += burst_process_gated(gate, &l->worker, tables, mbufs + i, n_burst, &out);
		else
			captured_process(l->capture, &l->worker, tables, mbufs + i, n_burst, &out);
		rte_pktmbuf_free_bulk(out.drop, out.n_drop);
		send_tap(l, out.tap, out.n_tap);
		send_uplink(l, out.uplink, out.n_uplink);
		side_buffers_hold(&l->side, &out);
		send_side_frames(l);
	}
	return n_refused;
}

// Beyond max_pps: gone before anything was looked at.
static void drop_over(struct loop *l, struct rte_mbuf **mbufs, uint32_t n)
{
	struct mux_counters *c = &l->worker.counters;
	if (l->capture != NULL)
		captured_drop(l->capture, mbufs, n, DROP_OVER_MAX_PPS);
	for (uint32_t i = 0; i < n; i++)
		c->rx_bytes += mbufs[i]->pkt_len;
	c->rx_packets += n;
	c->drops[DROP_OVER_MAX_PPS] += n;
	rte_pktmbuf_free_bulk(mbufs, n);
}

// Those that the gate lets in, in their order; the others are gone. Returns how many.
static uint32_t let_in(struct loop *l, const struct mux_tables *tables, struct rte_mbuf **mbufs, uint32_t n)
{
	struct rte_mbuf *refused[LOOP_BURST];
	uint32_t n_in = 0;
	for (uint32_t i = 0; i < n; i += LOOP_BURST) {
		const uint32_t n_burst = n - i < LOOP_BURST ? n - i : LOOP_BURST;
		const uint32_t n_more =
			l->capture == NULL
				? burst_let_in(l->gate, &l->worker, tables, mbufs + i, n_burst, mbufs + n_in, refused)
				: captured_let_in(l->capture, l->gate, &l->worker, tables, mbufs + i, n_burst, mbufs + n_in, refused);
		rte_pktmbuf_free_bulk(refused, n_burst - n_more);
		n_in += n_more;
	}
	return n_in;
}

static uint32_t admit_by_max_pps(struct loop *l, uint32_t n)
{
	return l->cache != NULL ? mux_cache_admit(l->cache, n) : packet_budget_take(&l->budget, n, l->worker.now);
}

// Takes packets for VIPs through the gate, max_pps and the pipeline. Returns how many reached the pipeline.
// One pass parses each packet once. When many are shed, the gate goes first, so that the rest form full bursts.
static uint32_t serve(struct loop *l, const struct mux_tables *tables, struct rte_mbuf **mbufs, uint32_t n)
{
	struct gate *gate = tables == NULL || gate_is_open(l->gate, tables) ? NULL : l->gate;
	if (l->capture == NULL && l->budget.per_s == 0 && !overload_sheds_much(&l->gate->overload))
		return n - process(l, gate, tables, mbufs, n);
	const uint32_t n_in = gate == NULL ? n : let_in(l, tables, mbufs, n);
	const uint32_t n_passing = gate_is_policing(l->gate) ? n_in : admit_by_max_pps(l, n_in);
	(void)process(l, NULL, tables, mbufs, n_passing);
	if (n_passing < n_in)
		drop_over(l, mbufs + n_passing, n_in - n_passing);
	l->gate->seen.n_over += n_in - n_passing;
	return n_passing;
}

static void sample(struct loop *l, const struct mux_tables *tables, const struct rx_batch *g)
{
	const uint32_t i = samples_pick(l->samples, g->n_rest, l->worker.now);
	if (i >= g->n_rest)
		return;
	const uint8_t *frame = rte_pktmbuf_mtod(g->rest[i], uint8_t *);
	if (vip_ping_is_ours(tables, frame, g->rest[i]->data_len))
		l->samples->n_since = 0; // the next sample must not stand for the pings
	else
		samples_put(l->samples, frame, g->rest[i]->data_len);
}

static void follow_max_pps(struct loop *l, struct mono_time now)
{
	const uint64_t max_pps = atomic_load_explicit(&l->all->max_pps, memory_order_relaxed);
	if (max_pps == l->budget.per_s || l->worker.tables == NULL)
		return;
	packet_budget_init(&l->budget, max_pps, now);
	mux_cache_set_max_pps(l->cache, max_pps);
}

static void end_window(struct loop *l, struct mono_time now)
{
	const uint64_t n_missed = atomic_load_explicit(&l->all->rx_missed, memory_order_relaxed);
	l->gate->seen.n_missed = n_missed - l->n_missed;
	l->n_missed = n_missed;
	if (l->cache == NULL) {
		gate_end_window(l->gate, now);
		return;
	}
	mux_cache_end_window(l->cache, now);
	follow_max_pps(l, now);
}

// Whatever a gateway sends shows that it is there: own traffic, such as BFD's, and the first of the other packets.
static void hear_gateways(struct loop *l, const struct rx_batch *g)
{
	struct mux_worker *w = &l->worker;
	for (uint32_t i = 0; w->neighbors.is_watched && i < g->n_own + (g->n_rest > 0 ? 1u : 0u); i++) {
		const uint8_t *src_mac = rte_pktmbuf_mtod(i < g->n_own ? g->own[i] : g->rest[0], uint8_t *) + MAC_BYTES;
		neighbor_table_on_frame(&w->neighbors, src_mac, w->now);
		neighbor_table_on_frame(&w->neighbors6, src_mac, w->now);
	}
}

static void show_cache(struct loop *l, const struct rx_batch *g)
{
	for (uint32_t i = 0; i < g->n_own; i++)
		mux_cache_on_frame(l->cache, rte_pktmbuf_mtod(g->own[i], uint8_t *), g->own[i]->data_len);
	for (uint32_t i = 0; i < g->n_rest; i++)
		mux_cache_on_frame(l->cache, rte_pktmbuf_mtod(g->rest[i], uint8_t *), g->rest[i]->data_len);
}

// The tables go when the program stops, and the entries must then stay as they are.
static void update_cache(struct loop *l)
{
	if (l->source.frames == NULL || l->source.frames->n_received == 0)
		flow_cache_on_sent(mux_cache_flows(l->cache));
	if (l->worker.tables != NULL)
		mux_cache_update(l->cache);
}

// The node's own traffic goes first, whatever comes with it.
static uint32_t turn_uplink(struct loop *l, const struct mux_tables *tables)
{
	struct rx_batch g;
	struct overload_window *seen = &l->gate->seen;
	if (l->source.frames != NULL)
		frame_uplink_begin_turn(l->source.frames, l->capture == NULL ? &l->worker.settings : NULL);
	uint32_t n = rx_batch_take(&g, &l->source, &l->worker.settings);
	struct overload_turn turn = { .begun = l->worker.now, .is_idle = n == 0, .is_full = n >= RX_BATCH_MAX };
	if (n == 0) {
		overload_note_turn(&l->gate->overload, seen, turn);
		return 0;
	}
	if (l->source.frames != NULL && l->source.frames->n_kept > 0)
		idling_on_large_frame(&l->poller.idling);
	hand_over_others(l, &g);
	if (l->cache != NULL)
		show_cache(l, &g);
	hear_gateways(l, &g);
	seen->n_own += g.n_own;
	(void)process(l, NULL, tables, g.own, g.n_own);
	sample(l, tables, &g);
	seen->n_offered += g.n_rest;
	turn.n_served = serve(l, tables, g.rest, g.n_rest);
	overload_note_turn(&l->gate->overload, seen, turn);
	return n;
}

// The node's own packets leave as they are. While some wait, the rest waits in the kernel.
static uint32_t turn_tap(struct loop *l)
{
	if (l->n_own == 0) {
		l->n_own = port_io_receive(l->all->tap, 0, l->own, LOOP_BURST);
		l->worker.counters.from_tap_packets += l->n_own;
		for (uint16_t i = 0; i < l->n_own; i++)
			gateway_set_on_sent(&l->all->gateways, &l->gateways, rte_pktmbuf_mtod(l->own[i], uint8_t *),
			                    l->own[i]->data_len);
		if (l->n_own > 0 && l->all->bgp_book != NULL)
			l->n_own = record_bgp(l->all->bgp_book, l->own, l->n_own);
	}
	uint32_t n = l->n_own;
	send_own(l);
	return n;
}

// What the control thread wants to know of the paths to hosts. It is told when nothing can be sent: that says nothing of the host.
static void send_probes(struct loop *l, const struct mux_tables *tables)
{
	struct path_note probe;
	while (l->n_own < LOOP_BURST && path_notes_take(&l->all->path_probes, &probe)) {
		struct rte_mbuf *m = rte_pktmbuf_alloc(l->all->pool);
		const uint32_t n = m == NULL ? 0 : host_probe_write(&l->worker, tables, &probe, rte_pktmbuf_mtod(m, uint8_t *));
		if (n == 0) {
			rte_pktmbuf_free(m);
			probe.addr = (struct pin_addr){ { 0 } };
			(void)path_notes_put(&l->all->path_answers, &probe); // else it counts as lost
			continue;
		}
		m->pkt_len = m->data_len = (uint16_t)n;
		l->own[l->n_own++] = m;
	}
}

// False: there is no buffer.
static bool add_own(struct loop *l, const uint8_t *frame, uint32_t n_bytes)
{
	struct rte_mbuf *m = rte_pktmbuf_alloc(l->all->pool);
	if (m == NULL)
		return false;
	memcpy(rte_pktmbuf_append(m, (uint16_t)n_bytes), frame, n_bytes);
	l->own[l->n_own++] = m;
	return true;
}

// Signals what the last turn has received: the worker never sleeps after such a turn. The tap's frames, such as BFD's, have gone first.
static uint32_t turn_segment(struct loop *l)
{
	struct segment_port *port = atomic_load_explicit(&l->all->segment, memory_order_acquire);
	if (__builtin_expect(port == NULL, 1))
		return 0;
	l->worker.segment_in = &port->in;
	const uint64_t one = 1;
	const uint32_t n_written = atomic_load_explicit(&port->in.n_written, memory_order_relaxed);
	if (n_written != port->n_signalled)
		(void)!write(port->wake_fd, &one, sizeof one);
	port->n_signalled = n_written;
	struct segment_frame frame;
	uint32_t n = 0;
	for (; l->n_own < LOOP_BURST && segment_ring_take(&port->out, &frame); n++)
		(void)add_own(l, frame.data, frame.len); // the segment bears a loss
	send_own(l);
	return n;
}

// Of the gateways of either family; 0: none is due.
static uint32_t next_request(struct loop *l, struct mono_time now, uint8_t *frame)
{
	uint32_t n_bytes = neighbor_table_step(&l->worker.neighbors, now, frame);
	return n_bytes > 0 ? n_bytes : neighbor_table_step(&l->worker.neighbors6, now, frame);
}

static void tend(struct loop *l, struct mono_time now)
{
	uint8_t frame[NEIGHBOR_FRAME_BYTES];
	uint32_t n_bytes;
	if (mono_elapsed_us(l->tended, now) < TEND_US)
		return;
	read_wall_clock(l, now);
	side_frames_expire(&l->worker);
	send_side_frames(l);
	while (l->idx == 0 && l->n_own < LOOP_BURST && (n_bytes = next_request(l, now, frame)) > 0)
		if (!add_own(l, frame, n_bytes))
			break; // the next probe is due in a second
	flush_uplink(l);
	send_own(l);
	if (l->idx == 0)
		gateway_set_evaluate(&l->all->gateways, &l->gateways, now);
}

uint32_t loop_turn(struct loop *l, struct mono_time now)
{
	const struct mux_tables *tables = atomic_load_explicit(&l->all->tables, memory_order_acquire);
	struct capture_tap *const *captures = atomic_load_explicit(&l->all->captures, memory_order_acquire);
	l->capture = captures != NULL ? captures[l->idx] : NULL;
	l->worker.now = now;
	l->worker.tables = tables;
	l->worker.spreads_sources = atomic_load_explicit(&l->all->spreads_sources, memory_order_relaxed);
	l->worker.now_real_us = l->real_us_at_tended + mono_elapsed_us(l->tended, now);
	if (l->cache != NULL)
		flow_cache_begin_iteration(mux_cache_flows(l->cache), mono_from_us(clock_us(CLOCK_MONOTONIC)),
		                           l->capture != NULL ? &l->capture->filter : NULL);
	uint32_t n = 0;
	if (l->idx == 0) {
		l->worker.segment_in = NULL; // the port may be gone, and an errand may copy the worker
		dpdk_errands_take(&l->all->errands);
		send_probes(l, tables);
		n = turn_tap(l);
		n += turn_segment(l);
	} else {
		read_updates(l);
	}
	n += turn_uplink(l, tables);
	flush_uplink(l);
	if (l->cache != NULL)
		update_cache(l);
	if (gate_is_window_over(l->gate, now))
		end_window(l, now);
	tend(l, now);
	if (l->idx == 0 && l->all->n > 1)
		(void)next_hops_publish(&l->all->next_hops, &l->worker.neighbors, &l->worker.neighbors6);
	return n;
}

// A flood that stays in the kernel wakes nobody, but needs its fair shares just as soon.
static uint32_t longest_sleep_us(const struct loop *l)
{
	return l->cache != NULL && l->budget.per_s != 0 ? OVERLOAD_WINDOW_US : TEND_US;
}

static int run(void *arg)
{
	struct loop *l = arg;
	struct workers *all = l->all;
	dpdk_poller_adopt_thread();
	watchdog_counter_adopt(l->iterations);
	if (l->idx == 0)
		dpdk_take_tap_signals();
	dpdk_rcu_online(&all->rcu, l->idx);
	while (!atomic_load_explicit(&all->is_stopping, memory_order_relaxed)) {
		const struct mono_time now = loop_now(l);
		dpdk_poller_on_turn(&l->poller, loop_turn(l, now), now);
		watchdog_counter_increment(l->iterations);
		dpdk_rcu_quiescent(&all->rcu, l->idx);
		if (dpdk_poller_linger(&l->poller) == IDLING_SLEEP)
			dpdk_poller_wait(&l->poller, &all->rcu, l->idx, longest_sleep_us(l));
	}
	dpdk_rcu_offline(&all->rcu, l->idx);
	return 0;
}

int loop_start(struct loop *l, unsigned lcore, struct error *err)
{
	if (rte_eal_remote_launch(run, l, lcore) != 0)
		return error_set(err, ERR_IO, "the worker did not start: lcore %u is taken", lcore);
	l->lcore = lcore;
	l->is_running = true;
	return 0;
}

void loop_wait_end(struct loop *l)
{
	if (!l->is_running)
		return;
	dpdk_poller_wake(&l->poller);
	rte_eal_wait_lcore(l->lcore);
	l->is_running = false;
}
