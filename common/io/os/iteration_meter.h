// Measures the longest iteration of an event loop in the CPU time of its thread. Waiting and a busy machine do not
// count, so the figure shows how long the program itself makes its timers and peers wait.
//
// Cost: one system call per loop iteration. Threads: that of the loop.
#pragma once

#include <uv.h>

#include "common/io/os/clock.h"

struct turn_meter {
	uv_prepare_t handle; // the owner closes it with uv_close, and may use its `data`
	uint64_t began_us; // the present loop iteration; 0: the loop has not run yet
	uint64_t longest_us; // since the start
};

static inline void meter_loop_iteration(uv_prepare_t *handle)
{
	struct turn_meter *m = (struct turn_meter *)handle;
	const uint64_t now_us = clock_us(CLOCK_THREAD_CPUTIME_ID);
	if (m->began_us != 0 && now_us - m->began_us > m->longest_us)
		m->longest_us = now_us - m->began_us;
	m->began_us = now_us;
}

// Starts measuring the iterations of `loop`. The meter does not keep the loop alive.
static inline void turn_meter_init(struct turn_meter *m, uv_loop_t *loop)
{
	m->began_us = m->longest_us = 0;
	uv_prepare_init(loop, &m->handle);
	uv_prepare_start(&m->handle, meter_loop_iteration);
	uv_unref((uv_handle_t *)&m->handle);
}
