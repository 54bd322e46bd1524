// Clocks, threads and their waits, on fibers. No fiber waits while it holds a mutex, so mutexes stay as they are.
#include <stdlib.h>
#include <sys/time.h>

#include "common/base/check.h"
#include "tests/pair/os/interpose.h"
#include "tests/pair/os/processes.h"

#define EPOCH_US (1800000000 * SECOND_US)

// ---- Clocks ----

static uint64_t read_clock_us(clockid_t id)
{
	if (id == CLOCK_REALTIME || id == CLOCK_REALTIME_COARSE || current_process == NULL)
		return EPOCH_US + world_us;
	return world_us - current_process->server->booted_us;
}

static uint64_t timespec_us(const struct timespec *t)
{
	return (uint64_t)t->tv_sec * SECOND_US + (uint64_t)t->tv_nsec / 1000;
}

INTERPOSE(int, clock_gettime, clockid_t id, struct timespec *t)
{
	const uint64_t us = read_clock_us(id);
	*t = (struct timespec){ (time_t)(us / SECOND_US), (long)(us % SECOND_US * 1000) };
	return 0;
}

INTERPOSE(int, gettimeofday, struct timeval *t, void *zone)
{
	const uint64_t us = read_clock_us(CLOCK_REALTIME);
	*t = (struct timeval){ (time_t)(us / SECOND_US), (long)(us % SECOND_US) };
	return 0;
}

INTERPOSE(time_t, time, time_t *ret_s)
{
	const time_t s = (time_t)(read_clock_us(CLOCK_REALTIME) / SECOND_US);
	if (ret_s != NULL)
		*ret_s = s;
	return s;
}

INTERPOSE(int, nanosleep, const struct timespec *duration, struct timespec *left)
{
	fiber_sleep(timespec_us(duration));
	return 0;
}

// ---- Threads ----

INTERPOSE(int, pthread_create, void)
{
	return EAGAIN;
}

INTERPOSE(int, uv_thread_create, struct fiber **ret_thread, uv_thread_cb run, void *arg)
{
	*ret_thread = fiber_start(current_process, run, arg);
	return 0;
}

INTERPOSE(int, uv_thread_join, struct fiber **thread)
{
	fiber_join(*thread);
	return 0;
}

INTERPOSE(void, uv_cond_wait, uv_cond_t *cond, uv_mutex_t *mutex)
{
	uv_mutex_unlock(mutex);
	fiber_wait(cond, NEVER);
	uv_mutex_lock(mutex);
}

INTERPOSE(void, uv_cond_broadcast, uv_cond_t *cond)
{
	fiber_wake(cond);
}
INTERPOSE_ALIAS(uv_cond_signal, uv_cond_broadcast);

static int take_semaphore(sem_t *sem, uint64_t deadline_us)
{
	while (sem_trywait(sem) != 0)
		if (!fiber_wait(sem, deadline_us))
			return fail_with(ETIMEDOUT);
	return 0;
}

INTERPOSE(int, sem_wait, sem_t *sem)
{
	return take_semaphore(sem, NEVER);
}

INTERPOSE(int, sem_clockwait, sem_t *sem, clockid_t id, const struct timespec *until)
{
	return take_semaphore(sem, world_us + timespec_us(until) - read_clock_us(id));
}

INTERPOSE(int, sem_post, sem_t *sem)
{
	fiber_wake(sem);
	return REAL(sem_post)(sem);
}

// ---- libuv's thread pool ----

static void run_work(void *arg)
{
	uv_async_t *done = arg;
	uv_work_t *work = done->data;
	work->work_cb(work);
	uv_async_send(done);
}

static void finish_work(uv_async_t *done)
{
	uv_work_t *work = done->data;
	uv_close((uv_handle_t *)done, (uv_close_cb)free);
	if (work->after_work_cb != NULL)
		work->after_work_cb(work, 0);
}

INTERPOSE(int, uv_queue_work, uv_loop_t *loop, uv_work_t *work, uv_work_cb run, uv_after_work_cb on_done)
{
	uv_async_t *done = malloc(sizeof *done);
	CHECK(done != NULL && uv_async_init(loop, done, finish_work) == 0);
	done->data = work;
	work->loop = loop;
	work->work_cb = run;
	work->after_work_cb = on_done;
	fiber_start(current_process, run_work, done);
	return 0;
}
