// A cross-thread call from the control thread to a worker. The worker runs the function between two loop iterations,
// where nothing else touches its state. The control thread waits for the end, which takes some 10 us, plus a wake-up if
// the worker sleeps. Such calls must therefore be short and rare.
//
//   control: dpdk_errands_run(errands, poller, work, user)      worker, in each iteration: dpdk_errands_take(errands)
//
// Cost for the worker: a load and a branch in each iteration, and a system call for each cross-thread call.
// Threads: one thread calls, and one worker runs the calls.
#pragma once

#include <errno.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stddef.h>

#include "common/dpdk/poller.h"
#include "common/io/os/clock.h"

struct dpdk_call {
	void (*work)(void *user);
	void *user;
	atomic_bool is_done; // also orders the work for ThreadSanitizer, which does not know sem_clockwait
	sem_t ended; // a thread that spins may have the CPU that the worker is waiting for
};

struct dpdk_errands {
	_Atomic(struct dpdk_call *) next; // NULL: none, or it was taken
};

// Runs the pending cross-thread call, if there is one, and wakes its caller. The worker calls it in each iteration.
static inline void dpdk_errands_take(struct dpdk_errands *e)
{
	if (__builtin_expect(atomic_load_explicit(&e->next, memory_order_relaxed) == nullptr, 1))
		return;
	struct dpdk_call *call = atomic_exchange_explicit(&e->next, nullptr, memory_order_acq_rel);
	if (call == nullptr) // the control thread has not waited for it
		return;
	call->work(call->user);
	atomic_store_explicit(&call->is_done, true, memory_order_release);
	sem_post(&call->ended);
}

// Makes the worker run work(user), and waits for the end of the call. Returns false if the worker has not begun it
// within `timeout_us`; the call then never runs.
static inline bool dpdk_errands_run(struct dpdk_errands *e, struct dpdk_poller *poller, uint64_t timeout_us,
                                    void (*work)(void *user), void *user)
{
	struct dpdk_call call = { .work = work, .user = user };
	const uint64_t until_us = clock_us(CLOCK_MONOTONIC) + timeout_us;
	const struct timespec until = { .tv_sec = (time_t)(until_us / 1000000),
		                            .tv_nsec = (long)(until_us % 1000000) * 1000 };
	int code;
	sem_init(&call.ended, 0, 0);
	atomic_store_explicit(&e->next, &call, memory_order_release);
	dpdk_poller_wake(poller);
	do
		code = sem_clockwait(&call.ended, CLOCK_MONOTONIC, &until);
	while (code != 0 && errno == EINTR);
	if (code != 0 &&
	    atomic_exchange_explicit(&e->next, nullptr, memory_order_acq_rel) == nullptr) // the worker is at it
		while (sem_wait(&call.ended) != 0)
			continue;
	sem_destroy(&call.ended);
	return atomic_load_explicit(&call.is_done, memory_order_acquire);
}
