// Threads that compute for a loop. (libuv has threads of its own; Raft's disk needs those.)
//
// Threads: all functions on that of the loop.
#pragma once

#include <uv.h>

#include "common/base/error.h"

struct workers;

struct work {
	struct work *next;
	void (*run)(struct work *w); // on a thread
	void (*on_done)(struct work *w); // on the loop's; may free it
};

// Starts up to `n_threads` threads. `nice` is added to the program's nice value, for work that can wait.
// Returns ERR_NO_MEMORY if out of memory, and also if it cannot create any thread or a descriptor.
NODISCARD int workers_create(uv_loop_t *loop, uint32_t n_threads, int nice, struct workers **ret_workers);

// Queues work for the threads, which take it in the order of submission. `work` is borrowed until it is done.
void workers_submit(struct workers *w, struct work *work);

// Ends the threads. Call it only when all work is done. Accepts NULL. The memory is freed in the next loop iteration.
void workers_destroy(struct workers *w);
