#include "common/dpdk/poller.h"

#include <errno.h>
#include <poll.h>
#include <sched.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/prctl.h>
#include <time.h>
#include <unistd.h>

#include "common/io/os/system_calls.h"

#define ALL_QUEUES UINT32_MAX
#define SLACK_NS 1000 // of timers: the kernel's 50 us would double a nap

int dpdk_poller_init(struct dpdk_poller *p, struct error *err)
{
	*p = (struct dpdk_poller){ .n_ready = 0 };
	p->epoll_fd = epoll_create1(EPOLL_CLOEXEC);
	p->wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	struct epoll_event event = { .events = EPOLLIN | EPOLLET };
	if (p->epoll_fd < 0 || p->wake_fd < 0 || epoll_ctl(p->epoll_fd, EPOLL_CTL_ADD, p->wake_fd, &event) != 0) {
		int code = error_set(err, ERR_IO, "cannot make a poller: %s", strerror(errno));
		dpdk_poller_fini(p);
		return code;
	}
	return 0;
}

void dpdk_poller_fini(struct dpdk_poller *p)
{
	if (p->epoll_fd >= 0)
		close(p->epoll_fd);
	if (p->wake_fd >= 0)
		close(p->wake_fd);
	p->epoll_fd = -1;
	p->wake_fd = -1;
}

// The tap driver keeps one queue detached to hold the device; such a descriptor is for ever in error and never readable.
static bool is_detached_tun(const struct dpdk_port *port, uint32_t i)
{
	struct pollfd fd = { .fd = port->fds[i], .events = POLLIN };
	return port->fd_is_tun[i] && poll(&fd, 1, 0) == 1 && (fd.revents & POLLERR) != 0;
}

// AF_PACKET and AF_XDP have a socket for each queue, made in their order.
static bool is_of_queue(const struct dpdk_port *port, uint32_t i, uint32_t queue)
{
	return queue == ALL_QUEUES || port->n_fds != port->n_queues || i == queue;
}

static int add_fds(struct dpdk_poller *p, const struct dpdk_port *port, uint32_t queue, struct error *err)
{
	uint32_t n_watched = 0;
	for (uint32_t i = 0; i < port->n_fds; i++) {
		if (!is_of_queue(port, i, queue) || is_detached_tun(port, i))
			continue;
		struct epoll_event event = { .events = port->fd_is_tun[i] ? EPOLLIN : EPOLLIN | EPOLLET };
		if (epoll_ctl(p->epoll_fd, EPOLL_CTL_ADD, port->fds[i], &event) != 0 && errno != EEXIST) {
			int code = error_set(err, ERR_IO, "cannot watch port %s: %s", port->name, strerror(errno));
			dpdk_poller_remove_port(p, port);
			return code;
		}
		n_watched++;
	}
	if (n_watched == 0)
		atomic_fetch_add_explicit(&p->n_blind_ports, 1, memory_order_relaxed);
	dpdk_poller_wake(p);
	return 0;
}

int dpdk_poller_add_port(struct dpdk_poller *p, const struct dpdk_port *port, struct error *err)
{
	return add_fds(p, port, ALL_QUEUES, err);
}

int dpdk_poller_add_queue(struct dpdk_poller *p, const struct dpdk_port *port, uint16_t queue, struct error *err)
{
	return add_fds(p, port, queue, err);
}

void dpdk_poller_remove_port(struct dpdk_poller *p, const struct dpdk_port *port)
{
	uint32_t n_watched = 0;
	for (uint32_t i = 0; i < port->n_fds; i++)
		if (epoll_ctl(p->epoll_fd, EPOLL_CTL_DEL, port->fds[i], NULL) == 0)
			n_watched++;
	if (n_watched == 0)
		atomic_fetch_sub_explicit(&p->n_blind_ports, 1, memory_order_relaxed);
}

// How long a port may go unseen: longer the longer nothing came.
static uint32_t blind_us(uint32_t idle_polls)
{
	if (idle_polls < POLLER_BLIND_IDLE_POLLS) // the port was added a moment ago
		return 0;
	uint32_t n_doublings = (idle_polls - POLLER_BLIND_IDLE_POLLS) / POLLER_BLIND_POLLS;
	return n_doublings < POLLER_BLIND_DOUBLINGS ? POLLER_BLIND_US << n_doublings
	                                            : POLLER_BLIND_US << POLLER_BLIND_DOUBLINGS;
}

int dpdk_poller_add_number(struct dpdk_poller *p, int fd, uint16_t number, struct error *err)
{
	struct epoll_event event = { .events = EPOLLIN | EPOLLET, .data.u32 = 1u + number }; // 0: a port without one
	if (epoll_ctl(p->epoll_fd, EPOLL_CTL_ADD, fd, &event) != 0)
		return error_set(err, ERR_IO, "cannot watch a port: %s", strerror(errno));
	return 0;
}

// epoll_wait counts milliseconds, which is too coarse, so ppoll does the waiting.
static int wait_with_ppoll(int epoll_fd, struct epoll_event *events, const struct timespec *timeout)
{
	const bool waits = timeout->tv_sec != 0 || timeout->tv_nsec != 0;
	if (waits && ppoll(&(struct pollfd){ .fd = epoll_fd, .events = POLLIN }, 1, timeout, NULL) < 0 && errno != EINTR)
		system_calls_fail("ppoll");
	const int n = epoll_wait(epoll_fd, events, POLLER_EVENTS, 0);
	if (n < 0 && errno != EINTR)
		system_calls_fail("epoll_wait");
	return n;
}

static void take_events(struct dpdk_poller *p, const struct timespec *timeout)
{
	struct epoll_event events[POLLER_EVENTS];
	int n = 0;
	if (!p->lacks_pwait2) {
		n = epoll_pwait2(p->epoll_fd, events, POLLER_EVENTS, timeout, NULL);
		p->lacks_pwait2 = n < 0 && errno != EINTR;
	}
	if (p->lacks_pwait2)
		n = wait_with_ppoll(p->epoll_fd, events, timeout);
	p->n_ready = 0;
	for (int i = 0; i < n; i++)
		if (events[i].data.u32 != 0)
			p->ready[p->n_ready++] = (uint16_t)(events[i].data.u32 - 1);
}

void dpdk_poller_look(struct dpdk_poller *p)
{
	take_events(p, &(struct timespec){ 0 });
}

void dpdk_poller_adopt_thread(void)
{
	prctl(PR_SET_TIMERSLACK, SLACK_NS);
}

static bool has_blind_ports(const struct dpdk_poller *p)
{
	return atomic_load_explicit(&p->n_blind_ports, memory_order_relaxed) > 0;
}

// Under SCHED_BATCH, a thread that wakes preempts nobody. A policy that the operator has chosen stays.
static void set_napping(struct dpdk_poller *p, bool is_napping)
{
	static const struct sched_param none;
	if (p->is_napping == is_napping)
		return;
	p->is_napping = is_napping;
	if (is_napping)
		p->has_set_batch = sched_getscheduler(0) == SCHED_OTHER && sched_setscheduler(0, SCHED_BATCH, &none) == 0;
	else if (p->has_set_batch && sched_getscheduler(0) == SCHED_BATCH)
		(void)sched_setscheduler(0, SCHED_OTHER, &none);
}

enum idling_step dpdk_poller_linger(struct dpdk_poller *p)
{
	if (p->idle_polls == 0 || p->is_busy_polling)
		return IDLING_POLL;
	if (has_blind_ports(p))
		return p->idle_polls < POLLER_BLIND_IDLE_POLLS ? IDLING_POLL : IDLING_SLEEP;
	const enum idling_step step = idling_take_step(&p->idling);
	set_napping(p, step == IDLING_NAP);
	if (step == IDLING_YIELD)
		sched_yield();
	else if (step == IDLING_NAP)
		nanosleep(&(struct timespec){ .tv_nsec = IDLING_NAP_US * 1000L }, NULL);
	return step;
}

void dpdk_poller_wait(struct dpdk_poller *p, struct dpdk_rcu *rcu, uint32_t worker, uint32_t timeout_us)
{
	uint32_t us = timeout_us;
	if (has_blind_ports(p) && blind_us(p->idle_polls) < us)
		us = blind_us(p->idle_polls);
	struct timespec timeout = { .tv_sec = us / 1000000, .tv_nsec = (long)(us % 1000000) * 1000 };
	if (rcu != NULL)
		dpdk_rcu_offline(rcu, worker);
	// The wake descriptor is edge-triggered and never read: each write is one edge, and it cannot overflow in 2^64 writes.
	take_events(p, &timeout);
	if (rcu != NULL)
		dpdk_rcu_online(rcu, worker);
}

void dpdk_poller_wake(struct dpdk_poller *p)
{
	uint64_t one = 1;
	(void)!write(p->wake_fd, &one, sizeof one);
}
