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

// `nice` is added to that of the program, for work that can wait.
// ERR_NO_MEMORY, also when there can be no thread or descriptor.
NODISCARD int workers_create(uv_loop_t *loop, uint32_t n_threads, int nice, struct workers **ret_workers);

// In the order in which they come. The work is borrowed until it is done.
void workers_submit(struct workers *w, struct work *work);

// When all work is done. NULL is fine. The memory goes with the loop's next turn.
void workers_destroy(struct workers *w);
