// Ports that a port worker serves, with a device that is two rings: both sides sleep when there is nothing, frames stay in order, and nobody loses
// one but who does not read.
#include "hostagent/dpdk/port_worker.h"

#include <poll.h>
#include <rte_lcore.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "common/dpdk/eal.h"
#include "tests/support/hang.h"
#include "tests/support/vip_builder.h"
#include "tests/unit/dpdk/ring_port.h"

#define BURST 32
#define N_FRAMES 200000u

// A device that signals each frame for which its port sleeps.
struct device {
	struct frame_port port;
	struct rte_ring *from_vm;
	struct rte_ring *to_vm;
	atomic_uint n_waiting; // in from_vm
	atomic_bool sleeps;
	atomic_bool is_closed;
};

static struct rte_mempool *pool;
static struct port_worker *worker;
static struct device device;
static struct frame_port *port; // the loop's

// ---- The device ----

static uint16_t device_receive(struct frame_port *p, struct rte_mbuf **frames, uint16_t n)
{
	struct device *d = (struct device *)p;
	ck_assert(!atomic_load(&d->is_closed));
	n = (uint16_t)rte_ring_dequeue_burst(d->from_vm, (void **)frames, n, NULL);
	atomic_fetch_sub(&d->n_waiting, n);
	return n;
}

static uint16_t device_send(struct frame_port *p, struct rte_mbuf **frames, uint16_t n)
{
	struct device *d = (struct device *)p;
	ck_assert(!atomic_load(&d->is_closed));
	return (uint16_t)rte_ring_enqueue_burst(d->to_vm, (void **)frames, n, NULL);
}

static bool device_sleep(struct frame_port *p)
{
	struct device *d = (struct device *)p;
	(void)atomic_exchange(&d->sleeps, true);
	return atomic_load(&d->n_waiting) == 0;
}

static bool device_look(struct frame_port *p)
{
	return !atomic_load(&((struct device *)p)->is_closed);
}

static void device_close(struct frame_port *p)
{
	atomic_store(&((struct device *)p)->is_closed, true);
	close(p->fd);
}

static const struct frame_port_ops device_ops = {
	.receive = device_receive, .send = device_send, .sleep = device_sleep, .look = device_look, .close = device_close
};

static struct rte_mbuf *frame_of(uint32_t i)
{
	struct rte_mbuf *m = rte_pktmbuf_alloc(pool);
	if (m != NULL)
		memcpy(rte_pktmbuf_append(m, 64), &i, sizeof i);
	return m;
}

static uint32_t number_of(struct rte_mbuf *m)
{
	uint32_t i;
	memcpy(&i, rte_pktmbuf_mtod(m, void *), sizeof i);
	rte_pktmbuf_free(m);
	return i;
}

static bool vm_sends(uint32_t i)
{
	const uint64_t one = 1;
	struct rte_mbuf *m = frame_of(i);
	atomic_fetch_add(&device.n_waiting, 1);
	if (m == NULL || rte_ring_enqueue(device.from_vm, m) != 0) {
		atomic_fetch_sub(&device.n_waiting, 1);
		rte_pktmbuf_free(m);
		return false;
	}
	if (atomic_exchange(&device.sleeps, false))
		ck_assert_int_eq(write(device.port.fd, &one, sizeof one), sizeof one);
	return true;
}

// ---- Around each test ----

static void open_port(void)
{
	struct error err;
	if (worker == NULL)
		ck_assert_int_eq(port_worker_start(rte_get_next_lcore(-1, 1, 0), pool, &worker, &err), 0);
	device.port = (struct frame_port){ .ops = &device_ops,
		                               .pool = pool,
		                               .fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK),
		                               .n_queues = 1,
		                               .mtu = 1500,
		                               .has_carrier = true };
	atomic_store(&device.sleeps, false);
	atomic_store(&device.n_waiting, 0);
	atomic_store(&device.is_closed, false);
	port = &device.port;
	ck_assert_int_eq(port_worker_serve(worker, &port, &err), 0);
	ck_assert_ptr_ne(port, &device.port);
}

// The loop sleeps until its port has something, as it does when it has nothing else.
static uint16_t receive(struct rte_mbuf **frames)
{
	struct pollfd p = { .fd = port->fd, .events = POLLIN };
	uint64_t count;
	uint16_t n;
	while ((n = frame_port_receive(port, frames, BURST)) == 0) {
		if (!frame_port_sleep(port))
			continue;
		ck_assert_msg(poll(&p, 1, HANG_MS) == 1, "nobody wakes the loop");
		ck_assert_int_eq(read(p.fd, &count, sizeof count), sizeof count);
	}
	return n;
}

START_TEST(what_a_vm_sends_comes_whole_and_in_order)
{
	struct rte_mbuf *frames[BURST];
	uint32_t n_sent = 0;
	uint32_t n_received = 0;
	open_port();
	ck_assert_uint_eq(port->mtu, 1500);
	ck_assert(port->has_carrier);
	while (n_received < N_FRAMES) {
		const uint32_t end = n_sent + 1 + n_sent % 97; // bursts of all lengths, and pauses between them
		while (n_sent < end && n_sent < N_FRAMES && vm_sends(n_sent))
			n_sent++;
		while (n_received < n_sent)
			for (uint16_t n = receive(frames), i = 0; i < n; i++)
				ck_assert_uint_eq(number_of(frames[i]), n_received++);
	}
	frame_port_close(port);
}
END_TEST

START_TEST(what_the_loop_sends_comes_in_order_and_without_a_sleeper_in_between)
{
	uint32_t n_sent = 0;
	uint32_t n_received = 0;
	open_port();
	while (n_received < N_FRAMES) {
		struct rte_mbuf *frames[BURST];
		uint16_t n = 0;
		while (n < 1 + n_sent % BURST && n_sent + n < N_FRAMES && (frames[n] = frame_of(n_sent + n)) != NULL)
			n++;
		const uint16_t n_taken = frame_port_send(port, frames, n);
		rte_pktmbuf_free_bulk(frames + n_taken, n - n_taken);
		n_sent += n_taken;
		struct rte_mbuf *m;
		while (rte_ring_dequeue(device.to_vm, (void **)&m) == 0)
			ck_assert_uint_eq(number_of(m), n_received++);
	}
	frame_port_close(port);
}
END_TEST

// The ring is full, and the VM's frames stay in its device.
START_TEST(a_vm_that_floods_fills_its_own_ring)
{
	struct rte_mbuf *frames[BURST];
	uint32_t n_sent = 0;
	open_port();
	while (n_sent < 400 && vm_sends(n_sent))
		n_sent++;
	while (atomic_load(&device.n_waiting) > 400 - 96)
		sched_yield();
	ck_assert_uint_ge(atomic_load(&device.n_waiting), 400 - 127);
	for (uint32_t n_received = 0; n_received < n_sent;)
		for (uint16_t n = receive(frames), i = 0; i < n; i++)
			ck_assert_uint_eq(number_of(frames[i]), n_received++);
	frame_port_close(port);
}
END_TEST

START_TEST(packets_for_a_vm_that_does_not_read_are_counted)
{
	struct rte_mbuf *frames[BURST];
	open_port();
	uint32_t n_lost = 0;
	for (uint32_t n_taken = 0; n_taken < RING_PORT_FRAMES + 100;) {
		frames[0] = frame_of(n_taken);
		ck_assert_ptr_nonnull(frames[0]);
		if (frame_port_send(port, frames, 1) == 1)
			n_taken++;
		else
			rte_pktmbuf_free(frames[0]);
	}
	while (n_lost < 100) {
		ck_assert(frame_port_look(port));
		n_lost = (uint32_t)counter_read(&port->counters.tx_unsent);
	}
	ck_assert_uint_eq(n_lost, 100);
	frame_port_close(port);
}
END_TEST

// The device's functions see to it that the worker has let go of it.
START_TEST(a_port_closes_while_its_vm_sends_and_receives)
{
	const unsigned n_before = rte_mempool_avail_count(pool);
	for (uint32_t round = 0; round < 300; round++) {
		struct rte_mbuf *m = frame_of(round);
		open_port();
		for (uint32_t i = 0; i < 50; i++)
			(void)vm_sends(i);
		if (frame_port_send(port, &m, 1) != 1)
			rte_pktmbuf_free(m);
		frame_port_close(port);
		ck_assert(atomic_load(&device.is_closed));
		while (rte_ring_dequeue(device.from_vm, (void **)&m) == 0 || rte_ring_dequeue(device.to_vm, (void **)&m) == 0)
			rte_pktmbuf_free(m);
	}
	ck_assert_uint_eq(rte_mempool_avail_count(pool), n_before);
}
END_TEST

static void end(void)
{
	struct rte_mbuf *m;
	port_worker_stop(worker);
	port_worker_destroy(worker);
	worker = NULL;
	while (rte_ring_dequeue(device.from_vm, (void **)&m) == 0 || rte_ring_dequeue(device.to_vm, (void **)&m) == 0)
		rte_pktmbuf_free(m);
}

int main(void)
{
	const TTest *const tests[] = { what_a_vm_sends_comes_whole_and_in_order,
		                           what_the_loop_sends_comes_in_order_and_without_a_sleeper_in_between,
		                           a_vm_that_floods_fills_its_own_ring, packets_for_a_vm_that_does_not_read_are_counted,
		                           a_port_closes_while_its_vm_sends_and_receives };
	if (!ring_port_start_eal("test-port-worker", "(0-1)@(0-1)"))
		return EXIT_FAILURE;
	pool = dpdk_frame_pool_create(2047);
	device.from_vm = ring_port_create_ring("from_vm");
	device.to_vm = ring_port_create_ring("to_vm");
	if (pool == NULL || device.from_vm == NULL || device.to_vm == NULL)
		return EXIT_FAILURE;
	return ring_port_run("port_worker", tests, sizeof tests / sizeof *tests, end);
}
