// Decides whether a mux or an agent hangs, from what the watchdog sees of its control thread and its workers.
//
// Each thread counts the iterations of its loop. One that has not counted for `limit` hangs. Only time in which the
// thread could have run counts against it, so that neither a paused nor a busy machine gets its programs killed:
// - If the watchdog itself is late, the whole machine stood still, and the delay counts as one look.
// - A thread that is ready to run is charged only for the CPU time that it got.
// - The control thread is not charged while a worker is ready to run but behind, since it may wait for that worker.
// - A control thread in long work (common/io/os/long_work.h) may take WATCHDOG_WORK_US.
//
// With a long limit the watchdog looks less often. It then assumes that a thread made its last turn just after the
// look before, and rounds the limit down to whole looks, so that no hang lasts longer than with frequent looks.
// Pure; one owner.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "common/base/mono.h"

#define WATCHDOG_LOOK_US 50000 // between looks
#define WATCHDOG_SLOW_LOOK_US 250000 // the same with a limit of at least
#define WATCHDOG_SLOW_MS 3000
#define WATCHDOG_WORK_US 60000000
#define WATCHDOG_MS_MIN 300 // the worker sleeps up to 100 ms, and must not be killed for two bad moments
#define WATCHDOG_MS_MAX 60000
#define WATCHDOG_WORKERS_MAX 16

enum watchdog_thread {
	WATCHDOG_CONTROL,
	WATCHDOG_WORKER, // the first one; the others follow
	WATCHDOG_THREADS = WATCHDOG_WORKER + WATCHDOG_WORKERS_MAX,
};

// What it sees in one look.
struct watchdog_sight {
	uint32_t n_workers;
	uint64_t turns[WATCHDOG_THREADS];
	bool is_runnable[WATCHDOG_THREADS]; // it runs, or waits for a CPU. Needed only if watchdog_suspects the thread
	uint64_t cpu_us[WATCHDOG_THREADS]; // since the start of a runnable thread
	bool is_in_long_work; // the control thread
};

struct watchdog {
	uint64_t limit_us;
	uint64_t look_us;
	struct mono_time looked;
	uint64_t turns[WATCHDOG_THREADS]; // at that look
	uint64_t cpu_us[WATCHDOG_THREADS]; // when each was last seen runnable
	uint64_t still_us[WATCHDOG_THREADS]; // how long each has not moved
};

enum watchdog_verdict { WATCHDOG_MOVES, WATCHDOG_WORKER_HANGS, WATCHDOG_CONTROL_HANGS };

static inline uint32_t watchdog_look_us(uint32_t limit_ms)
{
	return limit_ms >= WATCHDOG_SLOW_MS ? WATCHDOG_SLOW_LOOK_US : WATCHDOG_LOOK_US;
}

// For how long an idle thread may sleep.
static inline uint32_t watchdog_longest_sleep_us(uint32_t limit_ms)
{
	return 2 * watchdog_look_us(limit_ms);
}

// The first look: nothing is held against anybody yet.
void watchdog_init(struct watchdog *w, uint32_t limit_ms, const struct watchdog_sight *sight, struct mono_time now);

// Has the thread been still for as long as an idle one sleeps? Only then is its state worth asking the kernel for.
static inline bool watchdog_suspects(const struct watchdog *w, uint32_t thread)
{
	return w->still_us[thread] >= 2 * w->look_us;
}

// A further one, due every look_us. Where all hang the workers are named.
enum watchdog_verdict watchdog_look(struct watchdog *w, const struct watchdog_sight *sight, struct mono_time now);
