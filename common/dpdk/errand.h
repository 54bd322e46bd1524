// An errand of the control thread to a worker: a function that the worker runs between two turns, where nothing else touches what is the worker's
// own. The control thread waits for its end, some 10 us, or a wake-up longer when the worker sleeps; so errands are short, and rare.
//
//   control: dpdk_errands_run(errands, poller, work, user)      worker, in each turn: dpdk_errands_take(errands)
//
// Cost for the worker: a load and a branch a turn, and a system call an errand. Threads: one asks, one worker takes.
#pragma once

#include <errno.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>

#include "common/dpdk/poller.h"
#include "common/io/os/clock.h"

struct dpdk_errand {
	void (*work)(void *user);
	void *user;
	atomic_bool is_done; // also orders the work for ThreadSanitizer, which does not know sem_clockwait
	sem_t ended; // a thread that spins may have the CPU that the worker is waiting for
};

struct dpdk_errands {
	_Atomic(struct dpdk_errand *) next; // NULL: none, or it was taken
};

static inline void dpdk_errands_take(struct dpdk_errands *e)
{
	if (__builtin_expect(atomic_load_explicit(&e->next, memory_order_relaxed) == NULL, 1))
		return;
	struct dpdk_errand *errand = atomic_exchange_explicit(&e->next, NULL, memory_order_acq_rel);
	if (errand == NULL) // the control thread has not waited for it
		return;
	errand->work(errand->user);
	atomic_store_explicit(&errand->is_done, true, memory_order_release);
	sem_post(&errand->ended);
}

// False: the worker did not come to it within so many microseconds, and will not any more.
static inline bool dpdk_errands_run(struct dpdk_errands *e, struct dpdk_poller *poller, uint64_t patience_us,
                                    void (*work)(void *user), void *user)
{
	struct dpdk_errand errand = { .work = work, .user = user };
	const uint64_t until_us = clock_us(CLOCK_MONOTONIC) + patience_us;
	const struct timespec until = { .tv_sec = (time_t)(until_us / 1000000),
		                            .tv_nsec = (long)(until_us % 1000000) * 1000 };
	int code;
	sem_init(&errand.ended, 0, 0);
	atomic_store_explicit(&e->next, &errand, memory_order_release);
	dpdk_poller_wake(poller);
	do
		code = sem_clockwait(&errand.ended, CLOCK_MONOTONIC, &until);
	while (code != 0 && errno == EINTR);
	if (code != 0 && atomic_exchange_explicit(&e->next, NULL, memory_order_acq_rel) == NULL) // the worker is at it
		while (sem_wait(&errand.ended) != 0)
			continue;
	sem_destroy(&errand.ended);
	return atomic_load_explicit(&errand.is_done, memory_order_acquire);
}
