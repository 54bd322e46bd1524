// Adaptive polling: a worker polls its ports while packets come, lingers as sockets/idling.h decides, and then sleeps in epoll on the
// ports' own descriptors. Idle costs nothing; the first packet after a pause is late by a wake-up, some 10 us.
//
//   dpdk_poller_adopt_thread();
//   for (;;) {
//       dpdk_poller_on_turn(poller, turn(now), now);  // receive, process, transmit, quiescent state
//       if (dpdk_poller_linger(poller) == IDLING_SLEEP)
//           dpdk_poller_wait(poller, rcu, worker, timeout_us);
//   }
//
// Sockets are watched edge-triggered: a link that is down reports its error once and does not spin. A tap is watched
// level-triggered, because its driver learns of packets by a signal that may come after the descriptor is readable.
// Ports without descriptors (net_memif, NICs) are only polled: while one is open a worker sleeps later, after POLLER_BLIND_IDLE_POLLS (some
// 100 us, so that a gap between packets under load is none to sleep in), for 50 us at first, and up to 3.2 ms after a fifth of a second
// without a packet (1 % of a CPU). That is how late a first packet can be seen. A worker that busy-polls never pauses.
// Ports of VMs (frame_port.h) have a number by which the worker is told that one of them has something: it looks only at those.
// Threads: add, remove and wake by any thread, at any time; the rest by its worker only.
#pragma once

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "common/base/error.h"
#include "common/dpdk/port.h"
#include "common/dpdk/rcu.h"
#include "common/dpdk/sockets/idling.h"

#define POLLER_BLIND_IDLE_POLLS 4000
#define POLLER_BLIND_US 50
#define POLLER_BLIND_POLLS 64 // after so many sleeps they are twice as long,
#define POLLER_BLIND_DOUBLINGS 6 // so many times

#define POLLER_EVENTS 64

struct dpdk_poller {
	int epoll_fd;
	int wake_fd;
	bool is_busy_polling; // set before the first iteration
	uint32_t idle_polls; // empty turns in a row
	struct idling idling;
	bool is_napping;
	bool has_set_batch; // the poller has moved the thread to SCHED_BATCH
	bool lacks_pwait2; // the kernel or a seccomp filter refuses epoll_pwait2, as that of systemd 247 does
	uint16_t n_ready; // of the worker: numbers that it was not told yet
	uint16_t ready[POLLER_EVENTS];
	_Atomic uint32_t n_blind_ports;
};

NODISCARD int dpdk_poller_init(struct dpdk_poller *p, struct error *err);
void dpdk_poller_fini(struct dpdk_poller *p);

// Also wakes the worker, so that it polls the new port at once. ERR_IO.
NODISCARD int dpdk_poller_add_port(struct dpdk_poller *p, const struct dpdk_port *port, struct error *err);
// The same for one queue: what comes to the others wakes nobody here, where the port has a descriptor for each.
NODISCARD int dpdk_poller_add_queue(struct dpdk_poller *p, const struct dpdk_port *port, uint16_t queue,
                                    struct error *err);
void dpdk_poller_remove_port(struct dpdk_poller *p, const struct dpdk_port *port);

// The worker calls it before its first turn.
void dpdk_poller_adopt_thread(void);

// `begun` is the time at the start of the turn.
static inline void dpdk_poller_on_turn(struct dpdk_poller *p, uint32_t n_frames, struct mono_time begun)
{
	p->idle_polls = n_frames > 0 ? 0 : p->idle_polls + 1;
	idling_on_turn(&p->idling, n_frames, begun);
}

// Yields or naps if that is due, and returns the step. IDLING_SLEEP is left to the caller, and never follows a turn with frames.
enum idling_step dpdk_poller_linger(struct dpdk_poller *p);

// Sleeps until a packet, a wake or the timeout. The worker is offline in `rcu` meanwhile: it must hold no published pointer across this call.
// rcu may be NULL.
void dpdk_poller_wait(struct dpdk_poller *p, struct dpdk_rcu *rcu, uint32_t worker, uint32_t timeout_us);

// Watches a descriptor of a port that has a number (EPOLLIN | EPOLLET). Closing the descriptor ends that. ERR_IO.
NODISCARD int dpdk_poller_add_number(struct dpdk_poller *p, int fd, uint16_t number, struct error *err);

// Takes what events there are, without waiting, as dpdk_poller_wait does when it has waited. One system call.
void dpdk_poller_look(struct dpdk_poller *p);

// The next port that had an event. False: none had. To be asked until then, before the next wait or look.
static inline bool dpdk_poller_next(struct dpdk_poller *p, uint16_t *ret_number)
{
	if (p->n_ready == 0)
		return false;
	*ret_number = p->ready[--p->n_ready];
	return true;
}

// Ends the sleep that is, or the next one.
void dpdk_poller_wake(struct dpdk_poller *p);
