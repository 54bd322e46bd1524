#include "hostagent/dpdk/port_worker.h"

#include <errno.h>
#include <rte_launch.h>
#include <rte_lcore.h>
#include <rte_ring.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "common/base/memory.h"
#include "common/dpdk/frame_checksum.h"
#include "common/dpdk/large_frames.h"
#include "common/io/clock.h"
#include "hostagent/dpdk/awake.h"

enum { BURST = 32, RING_FRAMES = 128 };

// Frames from one thread to another. The reader may sleep until `fd` has an event.
struct frame_queue {
	struct rte_ring *ring;
	atomic_bool is_awaited;
	int fd;
};

struct served_port {
	struct frame_port port; // the loop's
	struct frame_port *device; // the port worker's
	struct port_worker *worker;
	uint16_t number; // among the worker's
	struct frame_queue from_vm;
	struct frame_queue to_vm;
	uint64_t n_unsent; // packets for which the device had no room
};

struct port_worker {
	unsigned lcore;
	bool is_running;
	atomic_bool is_stopping;
	struct dpdk_poller poller;
	struct dpdk_rcu rcu; // this worker alone
	struct packet_buffers *buffers;
	struct awake_ports awake;
	_Atomic(struct served_port *) ports[AGENT_PORTS_MAX]; // NULL: none of this number
};

// ---- Queues ----

static int queue_open(struct frame_queue *q, struct error *err)
{
	q->fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	if (q->fd < 0)
		return error_set(err, ERR_IO, "cannot make an eventfd: %s", strerror(errno));
	const ssize_t bytes = rte_ring_get_memsize(RING_FRAMES);
	q->ring = memory_aligned(RTE_CACHE_LINE_SIZE, (size_t)bytes);
	if (q->ring == NULL)
		return error_set(err, ERR_NO_MEMORY, "no memory for a port's frames");
	return rte_ring_init(q->ring, "frames", RING_FRAMES, RING_F_SP_ENQ | RING_F_SC_DEQ) == 0
	           ? 0
	           : error_set(err, ERR_IO, "no ring for a port's frames");
}

static void queue_close(struct frame_queue *q)
{
	struct rte_mbuf *frame;
	while (q->ring != NULL && rte_ring_sc_dequeue(q->ring, (void **)&frame) == 0)
		rte_pktmbuf_free(frame);
	memory_free(q->ring);
	if (q->fd >= 0)
		close(q->fd);
}

static uint16_t queue_put(struct frame_queue *q, struct rte_mbuf **frames, uint16_t n)
{
	const uint64_t one = 1;
	const uint16_t n_put = (uint16_t)rte_ring_sp_enqueue_burst(q->ring, (void **)frames, n, NULL);
	// Either the reader sees the frames before it sleeps, or this its wish.
	if (atomic_exchange(&q->is_awaited, false))
		(void)!write(q->fd, &one, sizeof one);
	return n_put;
}

static uint16_t queue_take(struct frame_queue *q, struct rte_mbuf **frames, uint16_t n)
{
	return (uint16_t)rte_ring_sc_dequeue_burst(q->ring, (void **)frames, n, NULL);
}

// For how many frames there is room: for who puts them.
static uint32_t queue_room(const struct frame_queue *q)
{
	const struct rte_ring *r = q->ring;
	return r->capacity - (r->prod.tail - __atomic_load_n(&r->cons.tail, __ATOMIC_ACQUIRE));
}

// For who takes them. True: the next frame will be an event.
static bool queue_await(struct frame_queue *q)
{
	(void)atomic_exchange(&q->is_awaited, true);
	return __atomic_load_n(&q->ring->prod.tail, __ATOMIC_ACQUIRE) == q->ring->cons.tail;
}

// ---- The worker ----

// Says whether there was anything.
static bool serve_from_vm(struct served_port *p)
{
	struct rte_mbuf *frames[BURST];
	if (queue_room(&p->from_vm) < BURST)
		return true; // the core has yet to take what there is
	const uint16_t n = frame_port_receive(p->device, frames, BURST);
	if (n > 0)
		(void)queue_put(&p->from_vm, frames, n);
	return n > 0;
}

static bool serve_to_vm(struct served_port *p)
{
	struct rte_mbuf *frames[BURST];
	uint16_t n = queue_take(&p->to_vm, frames, BURST);
	if (n == 0)
		return false;
	if (p->device->wants_large)
		n = large_frames_merge(frames, n);
	const uint16_t n_sent = frame_port_send(p->device, frames, n);
	for (uint16_t i = n_sent; i < n; i++)
		counter_add(&p->n_unsent, frame_packets(frames[i]));
	rte_pktmbuf_free_bulk(frames + n_sent, n - n_sent);
	return true;
}

static uint32_t turn(struct port_worker *w)
{
	uint32_t n_busy = 0;
	for (uint16_t i = 0; i < w->awake.n;) {
		struct served_port *p = atomic_load_explicit(&w->ports[w->awake.ports[i]], memory_order_acquire);
		const bool is_busy = p != NULL && ((int)serve_to_vm(p) | (int)serve_from_vm(p));
		n_busy += is_busy;
		if (is_busy || (p != NULL && !(queue_await(&p->to_vm) && frame_port_sleep(p->device))))
			i++;
		else
			awake_remove(&w->awake, i);
	}
	return n_busy;
}

static int run(void *arg)
{
	struct port_worker *w = arg;
	uint32_t idle_polls = 0;
	uint16_t number;
	dpdk_rcu_online(&w->rcu, 0);
	while (!atomic_load_explicit(&w->is_stopping, memory_order_relaxed)) {
		idle_polls = turn(w) > 0 ? 0 : idle_polls + 1;
		dpdk_rcu_quiescent(&w->rcu, 0);
		if (!awake_wait(&w->awake, &w->poller, &w->rcu, idle_polls, mono_from_us(clock_us(CLOCK_BOOTTIME)),
		                AWAKE_IDLE_US))
			continue;
		while (dpdk_poller_next(&w->poller, &number))
			awake_add(&w->awake, number);
	}
	dpdk_rcu_offline(&w->rcu, 0);
	return 0;
}

int port_worker_start(unsigned lcore, struct rte_mempool *frame_pool, struct port_worker **ret_worker,
                      struct error *err)
{
	struct port_worker *w = memory_array(1, sizeof *w);
	if (w == NULL)
		return error_set(err, ERR_NO_MEMORY, "no memory for a port worker");
	w->lcore = lcore;
	w->poller.epoll_fd = w->poller.wake_fd = -1;
	w->buffers = packet_buffers_create(frame_pool);
	int code = dpdk_poller_init(&w->poller, err);
	if (code == 0 && (w->buffers == NULL || dpdk_rcu_init(&w->rcu, 1) != 0))
		code = error_set(err, ERR_NO_MEMORY, "no memory for a port worker");
	if (code == 0 && rte_eal_remote_launch(run, w, lcore) != 0)
		code = error_set(err, ERR_IO, "a port worker does not start");
	if (code != 0) {
		port_worker_destroy(w);
		return code;
	}
	w->is_running = true;
	*ret_worker = w;
	return 0;
}

void port_worker_stop(struct port_worker *w)
{
	if (w == NULL || !w->is_running)
		return;
	atomic_store_explicit(&w->is_stopping, true, memory_order_relaxed);
	dpdk_poller_wake(&w->poller);
	rte_eal_wait_lcore(w->lcore);
	w->is_running = false;
}

void port_worker_destroy(struct port_worker *w)
{
	if (w == NULL)
		return;
	packet_buffers_destroy(w->buffers);
	dpdk_poller_fini(&w->poller);
	dpdk_rcu_fini(&w->rcu);
	memory_free(w);
}

struct packet_buffers *port_worker_buffers(struct port_worker *w)
{
	return w->buffers;
}

struct dpdk_rcu *port_worker_rcu(struct port_worker *w)
{
	return &w->rcu;
}

// ---- The loop's port ----

static uint16_t receive(struct frame_port *port, struct rte_mbuf **frames, uint16_t n)
{
	return queue_take(&((struct served_port *)port)->from_vm, frames, n);
}

static uint16_t send_frames(struct frame_port *port, struct rte_mbuf **frames, uint16_t n)
{
	return queue_put(&((struct served_port *)port)->to_vm, frames, n);
}

static bool may_sleep(struct frame_port *port)
{
	return queue_await(&((struct served_port *)port)->from_vm);
}

static void copy_status(struct served_port *p)
{
	const struct frame_port *d = p->device;
	const struct frame_port_counters *c = &d->counters;
	p->port.n_queues = d->n_queues;
	p->port.mtu = d->mtu;
	p->port.mac = d->mac;
	p->port.has_carrier = d->has_carrier;
	p->port.trouble = d->trouble;
	__atomic_store_n(&p->port.counters.rx_refused, counter_read(&c->rx_refused), __ATOMIC_RELAXED);
	__atomic_store_n(&p->port.counters.rx_missed, counter_read(&c->rx_missed), __ATOMIC_RELAXED);
	__atomic_store_n(&p->port.counters.tx_refused, counter_read(&c->tx_refused), __ATOMIC_RELAXED);
	__atomic_store_n(&p->port.counters.tx_unsent, counter_read(&p->n_unsent), __ATOMIC_RELAXED);
}

static bool look(struct frame_port *port)
{
	struct served_port *p = (struct served_port *)port;
	const bool is_there = frame_port_look(p->device);
	copy_status(p);
	return is_there;
}

static void free_port(struct served_port *p)
{
	queue_close(&p->from_vm);
	queue_close(&p->to_vm);
	memory_free(p);
}

static void close_port(struct frame_port *port)
{
	struct served_port *p = (struct served_port *)port;
	atomic_store_explicit(&p->worker->ports[p->number], NULL, memory_order_release);
	dpdk_rcu_synchronize(&p->worker->rcu);
	frame_port_close(p->device);
	free_port(p);
}

static const struct frame_port_ops served_port_ops = {
	.receive = receive, .send = send_frames, .sleep = may_sleep, .look = look, .close = close_port
};

static int watch(struct port_worker *w, struct served_port *p, struct error *err)
{
	int code = dpdk_poller_add_number(&w->poller, p->device->fd, p->number, err);
	if (code == 0)
		code = dpdk_poller_add_number(&w->poller, p->to_vm.fd, p->number, err);
	return code;
}

int port_worker_serve(struct port_worker *w, struct frame_port **port, struct error *err)
{
	uint16_t number = 0;
	while (number < AGENT_PORTS_MAX && atomic_load_explicit(&w->ports[number], memory_order_relaxed) != NULL)
		number++;
	struct served_port *p = number < AGENT_PORTS_MAX ? memory_array(1, sizeof *p) : NULL;
	if (p == NULL)
		return error_set(err, ERR_NO_MEMORY, "no memory for a port");
	*p = (struct served_port){ .port = { .ops = &served_port_ops, .pool = (*port)->pool },
		                       .device = *port,
		                       .worker = w,
		                       .number = number,
		                       .from_vm = { .fd = -1 },
		                       .to_vm = { .fd = -1 } };
	int code = queue_open(&p->from_vm, err);
	if (code == 0)
		code = queue_open(&p->to_vm, err);
	if (code == 0)
		code = watch(w, p, err);
	if (code != 0) {
		free_port(p);
		return code;
	}
	p->port.fd = p->from_vm.fd;
	copy_status(p);
	atomic_store_explicit(&w->ports[number], p, memory_order_release);
	(void)atomic_exchange(&p->to_vm.is_awaited, true);
	(void)queue_put(&p->to_vm, NULL, 0); // an event, so that the worker begins to look at the port
	*port = &p->port;
	return 0;
}
