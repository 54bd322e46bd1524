#include "common/dpdk/link_ports.h"

#include <rte_ring.h>

#include "common/base/memory.h"
#include "common/base/token_bucket.h"
#include "common/dpdk/eal.h"
#include "common/dpdk/large_frames.h"
#include "common/dpdk/port_io.h"
#include "common/dpdk/tick_clock.h"
#include "common/io/os/clock.h"
#include "common/packet/bgp_snoop.h"

enum {
	BURST = 32,
	RING_FRAMES = 256,
	REMOTE_PER_S = 1000, // for each worker
	STEP_US = 10000,
	STALE_STEPS = 2, // after which a link's own frames no longer wait for room
};

struct frame_queue {
	uint16_t n;
	struct rte_mbuf *frames[BURST];
};

struct link_worker {
	alignas(64) struct frame_port port; // both links, where they take large frames
	struct frame_port *frames[PAIR_LINKS]; // this worker's queue of each link
	struct link_ports *all;
	uint16_t queue;
	uint32_t first_link; // alternates, so that a busy link does not starve the other
	struct token_bucket remote_limit;
};

struct link_ports {
	struct link_ports_config config;
	struct tick_clock clock;
	struct rte_ring *to_first;
	struct dpdk_poller *first_poller;
	struct link_pair pair;
	// The first worker owns these.
	struct bgp_book *bgp_book; // may be NULL
	struct mono_time stepped;
	struct frame_queue to_core;
	struct frame_queue to_wire[PAIR_LINKS];
	uint32_t n_stuck_steps[PAIR_LINKS];
	struct link_worker workers[DPDK_WORKERS_MAX];
};

static struct mono_time read_clock(const struct link_ports *p)
{
	return tick_clock_read(p->clock);
}

static struct link_frame frame_of(struct rte_mbuf *m, uint32_t link)
{
	return (struct link_frame){ .data = rte_pktmbuf_mtod(m, uint8_t *), .len = m->data_len, .link = link };
}

static void queue_put(struct frame_queue *q, struct rte_mbuf *m)
{
	if (q->n < BURST)
		q->frames[q->n++] = m;
	else
		rte_pktmbuf_free(m);
}

static void queue_skip(struct frame_queue *q, uint16_t n)
{
	q->n = (uint16_t)(q->n - n);
	memmove(q->frames, q->frames + n, q->n * sizeof *q->frames);
}

static void queue_clear(struct frame_queue *q)
{
	rte_pktmbuf_free_bulk(q->frames, q->n);
	q->n = 0;
}

// Sends the queued frames on a link. The frames that the link does not take stay in `q`.
static void send_link(struct link_ports *p, uint32_t link, uint16_t queue, struct frame_queue *q)
{
	struct frame_port *port = p->workers[queue].frames[link];
	if (q->n > 0)
		queue_skip(q, port != nullptr ? frame_port_send(port, q->frames, q->n)
		                              : port_io_send_one(p->config.ports[link]->id, queue, q->frames, q->n));
}

// ---- The links' own frames ----

static void wake_first(struct link_ports *p)
{
	if (p->first_poller != nullptr)
		dpdk_poller_wake(p->first_poller);
}

static void send_own(struct link_ports *p)
{
	for (uint32_t link = 0; link < PAIR_LINKS; link++) {
		send_link(p, link, 0, &p->to_wire[link]);
		if (p->to_wire[link].n == 0)
			p->n_stuck_steps[link] = 0;
	}
}

static void send_tap(const struct dpdk_port *tap, struct rte_mbuf *m)
{
	struct large_cut cut;
	struct rte_mbuf *packet;
	if (!frame_is_large(m) && port_io_send_one(tap->id, 0, &m, 1) == 1)
		return;
	if (frame_is_large(m) && large_cut_begin(&cut, m, tap->pool))
		while (large_cut_next(&cut, tap->pool, &packet, 1) == 1)
			if (port_io_send_one(tap->id, 0, &packet, 1) == 0)
				rte_pktmbuf_free(packet);
	rte_pktmbuf_free(m);
}

void link_ports_record_bgp(struct link_ports *p, struct bgp_book *book)
{
	p->bgp_book = book;
}

static enum link_target record_bgp(struct bgp_book *book, const struct link_frame *f, enum link_target target)
{
	const struct mono_time now = mono_from_us(clock_us(CLOCK_MONOTONIC));
	if (target == LINK_TO_TAP)
		bgp_snoop_on_received(book, f->data, f->len);
	if (target == LINK_TO_WIRE && !bgp_book_on_sending(book, f->data, f->len, f->link, now))
		return LINK_TO_NOBODY;
	return target;
}

static void deliver_own_frame(struct link_ports *p, struct rte_mbuf *m, const struct link_frame *f,
                              enum link_target target)
{
	m->pkt_len = m->pkt_len - m->data_len + f->len;
	m->data_len = (uint16_t)f->len;
	if (p->bgp_book != nullptr)
		target = record_bgp(p->bgp_book, f, target);
	if (target == LINK_TO_WIRE) {
		queue_put(&p->to_wire[f->link], m);
	} else if (target == LINK_TO_TAP) {
		send_tap(p->config.tap, m);
	} else if (target == LINK_TO_CORE) {
		queue_put(&p->to_core, m);
		wake_first(p);
	} else {
		rte_pktmbuf_free(m);
	}
}

static void step_pair(struct link_ports *p, struct mono_time now)
{
	uint8_t request[NEIGHBOR_FRAME_BYTES];
	struct link_frame f = { .data = request };
	p->stepped = now;
	for (uint32_t link = 0; link < PAIR_LINKS; link++)
		if (++p->n_stuck_steps[link] > STALE_STEPS)
			queue_clear(&p->to_wire[link]);
	while (link_pair_step(&p->pair, now, &f)) {
		struct rte_mbuf *m = rte_pktmbuf_alloc(p->config.tap->pool);
		if (m == nullptr)
			continue;
		memcpy(rte_pktmbuf_mtod(m, void *), request, f.len);
		deliver_own_frame(p, m, &f, LINK_TO_WIRE);
	}
}

static void poll_own_frames(struct link_ports *p)
{
	const struct mono_time now = read_clock(p);
	struct rte_mbuf *m;
	for (uint32_t i = 0; i < RING_FRAMES && rte_ring_sc_dequeue(p->to_first, (void **)&m) == 0; i++) {
		struct link_frame f = frame_of(m, m->port);
		deliver_own_frame(p, m, &f, link_pair_on_received(&p->pair, &f, now));
	}
	if (mono_elapsed_us(p->stepped, now) >= STEP_US)
		step_pair(p, now);
	send_own(p);
}

// ---- Receiving ----

static void hand_over(struct link_ports *p, uint16_t queue, struct rte_mbuf *m, enum link_class class)
{
	const bool is_wanted = class == LINK_ADJACENT ||
	                       (class == LINK_REMOTE && token_bucket_take(&p->workers[queue].remote_limit, read_clock(p)));
	if (!is_wanted || rte_ring_mp_enqueue(p->to_first, m) != 0)
		rte_pktmbuf_free(m);
	else if (queue != 0)
		wake_first(p);
}

static uint16_t receive_link(struct link_ports *p, uint32_t link, uint16_t queue, struct rte_mbuf **frames, uint16_t n)
{
	struct frame_port *port = p->workers[queue].frames[link];
	uint16_t n_kept = 0;
	n = port != nullptr ? frame_port_receive(port, frames, n)
	                    : port_io_receive_one(p->config.ports[link]->id, queue, frames, n);
	for (uint16_t i = 0; i < n; i++)
		rte_prefetch0(rte_pktmbuf_mtod(frames[i], void *));
	for (uint16_t i = 0; i < n; i++) {
		const struct link_frame f = frame_of(frames[i], link);
		const enum link_class class = link_pair_sort_received(&p->pair, &f);
		if (class == LINK_TRAFFIC) {
			frames[n_kept++] = frames[i];
			continue;
		}
		frames[i]->port = (uint16_t)link;
		hand_over(p, queue, frames[i], class);
	}
	return n_kept;
}

uint16_t link_ports_receive(struct link_ports *p, uint16_t queue, struct rte_mbuf **frames, uint16_t n)
{
	uint16_t n_taken = 0;
	while (queue == 0 && n_taken < n && p->to_core.n > 0)
		frames[n_taken++] = p->to_core.frames[--p->to_core.n];
	const uint32_t first = p->workers[queue].first_link ^= p->config.n_links - 1;
	for (uint32_t i = 0; i < p->config.n_links && n_taken < n; i++)
		n_taken += receive_link(p, first ^ i, queue, frames + n_taken, (uint16_t)(n - n_taken));
	if (queue == 0)
		poll_own_frames(p);
	return n_taken;
}

// ---- Sending ----

// Distributes the queued frames over the links. Unsent frames stay in `q`. Returns a bit for each link that had no
// room.
static uint32_t spread_over_links(struct link_ports *p, uint16_t queue, struct frame_queue *q, uint32_t refusing)
{
	const struct link_ways ways = link_pair_ways(&p->pair);
	const uint16_t n = q->n;
	struct frame_queue out[PAIR_LINKS];
	q->n = out[0].n = out[1].n = 0;
	for (uint16_t i = 0; i < n; i++) {
		struct rte_mbuf *m = q->frames[i];
		const int link = link_ways_choose(&ways, &p->pair, rte_pktmbuf_mtod(m, uint8_t *), refusing);
		if (link < 0 && refusing == 0) // no router is known: waiting would only block the other family
			rte_pktmbuf_free(m);
		else
			queue_put(link < 0 ? q : &out[link], m);
	}
	for (uint32_t link = 0; link < PAIR_LINKS; link++) {
		send_link(p, link, queue, &out[link]);
		for (uint16_t i = 0; i < out[link].n; i++) {
			link_pair_take_back(&p->pair, rte_pktmbuf_mtod(out[link].frames[i], uint8_t *), link);
			queue_put(q, out[link].frames[i]);
			refusing |= 1u << link;
		}
	}
	return refusing;
}

uint16_t link_ports_send(struct link_ports *p, uint16_t queue, struct rte_mbuf **frames, uint16_t n)
{
	struct frame_queue q;
	uint16_t n_seen = 0;
	for (q.n = 0; n_seen < n && q.n == 0;) {
		while (n_seen < n && q.n < BURST) {
			struct rte_mbuf *m = frames[n_seen++];
			struct link_frame f = frame_of(m, 0);
			const enum link_target target = queue == 0 ? link_pair_on_sending(&p->pair, &f) : LINK_TO_EITHER;
			if (target == LINK_TO_EITHER)
				queue_put(&q, m);
			else
				deliver_own_frame(p, m, &f, target);
		}
		if (queue == 0)
			send_own(p);
		const uint32_t refusing = spread_over_links(p, queue, &q, 0);
		if (refusing != 0)
			(void)spread_over_links(p, queue, &q, refusing);
	}
	memcpy(frames + n_seen - q.n, q.frames, q.n * sizeof *frames);
	return (uint16_t)(n_seen - q.n);
}

// ---- As a port of large frames ----

static void raise_to(uint64_t *counter, uint64_t value)
{
	counter_add(counter, value - counter_read(counter));
}

static uint16_t receive_frames(struct frame_port *port, struct rte_mbuf **frames, uint16_t n)
{
	const struct link_worker *w = (struct link_worker *)port;
	uint64_t rx_refused = 0;
	uint64_t tx_refused = 0;
	for (uint32_t link = 0; link < w->all->config.n_links; link++) {
		rx_refused += counter_read(&w->frames[link]->counters.rx_refused);
		tx_refused += counter_read(&w->frames[link]->counters.tx_refused);
	}
	raise_to(&port->counters.rx_refused, rx_refused);
	raise_to(&port->counters.tx_refused, tx_refused);
	return link_ports_receive(w->all, w->queue, frames, n);
}

static uint16_t send_frames(struct frame_port *port, struct rte_mbuf **frames, uint16_t n)
{
	const struct link_worker *w = (struct link_worker *)port;
	return link_ports_send(w->all, w->queue, frames, n);
}

static bool look_at_links(struct frame_port *port)
{
	const struct link_worker *w = (struct link_worker *)port;
	uint64_t rx_missed = 0;
	bool exists = false;
	bool has_carrier = false;
	for (uint32_t link = 0; link < w->all->config.n_links; link++) {
		exists |= frame_port_look(w->frames[link]);
		has_carrier |= w->frames[link]->has_carrier;
		rx_missed += counter_read(&w->frames[link]->counters.rx_missed);
	}
	raise_to(&port->counters.rx_missed, rx_missed);
	port->has_carrier = has_carrier;
	return exists;
}

struct frame_port *link_ports_frames(struct link_ports *p)
{
	return p->config.frames[0] != nullptr ? &p->workers[0].port : nullptr;
}

// ---- The control thread ----

static void init_worker(struct link_ports *p, uint16_t queue)
{
	static const struct frame_port_ops ops = { .receive = receive_frames, .send = send_frames, .look = look_at_links };
	struct link_worker *w = &p->workers[queue];
	w->all = p;
	w->queue = queue;
	token_bucket_init(&w->remote_limit, REMOTE_PER_S, BURST, read_clock(p));
	for (uint32_t link = 0; link < PAIR_LINKS; link++)
		w->frames[link] = frame_port_queue(p->config.frames[link], queue);
	if (w->frames[0] == nullptr)
		return;
	w->port = *w->frames[0];
	w->port.ops = &ops;
	w->port.next_queue = w->port.next_queue != nullptr ? &w[1].port : nullptr;
}

int link_ports_create(const struct link_ports_config *config, struct link_ports **ret_ports, struct error *err)
{
	struct link_ports *p = memory_aligned(64, sizeof *p);
	if (p != nullptr)
		p->to_first = rte_ring_create("links", RING_FRAMES, SOCKET_ID_ANY, RING_F_SC_DEQ);
	if (p == nullptr || p->to_first == nullptr) {
		memory_free(p);
		return error_set(err, ERR_NO_MEMORY, "out of memory for two links");
	}
	p->config = *config;
	p->clock = tick_clock_make();
	link_pair_init(&p->pair, config->links);
	for (uint16_t i = 0; i < DPDK_WORKERS_MAX; i++)
		init_worker(p, i);
	*ret_ports = p;
	return 0;
}

void link_ports_destroy(struct link_ports *p)
{
	struct rte_mbuf *m;
	if (p == nullptr)
		return;
	while (rte_ring_sc_dequeue(p->to_first, (void **)&m) == 0)
		rte_pktmbuf_free(m);
	rte_ring_free(p->to_first);
	queue_clear(&p->to_core);
	for (uint32_t link = 0; link < PAIR_LINKS; link++)
		queue_clear(&p->to_wire[link]);
	memory_free(p);
}

int link_ports_watch(struct link_ports *p, struct dpdk_poller *poller, uint16_t queue, struct error *err)
{
	if (p == nullptr)
		return 0;
	if (queue == 0)
		p->first_poller = poller;
	if (p->config.n_links == 1)
		return 0;
	return dpdk_poller_add_queue(poller, p->config.ports[1], queue, err);
}

uint32_t link_ports_count(const struct link_ports *p)
{
	return p->config.n_links;
}

uint16_t link_ports_id(const struct link_ports *p, uint32_t link)
{
	return p->config.ports[link]->id;
}

struct gateway_set *link_ports_gateways(struct link_ports *p)
{
	return p != nullptr ? &p->pair.gateways : nullptr;
}
