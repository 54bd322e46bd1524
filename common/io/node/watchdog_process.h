// The process that kills a mux or an agent when it hangs, so that the service manager starts it again.
//
// The program starts itself anew with WATCHDOG_ARGUMENT, and with a page of memory that both share (a memfd, as
// descriptor 3 of the new process). Each worker counts the iterations of its loop there, and a timer counts those of
// the control thread. The watchdog looks every watchdog_look_us, says on stderr why it kills, and kills with SIGKILL.
// It learns of the program's death by the end of a pipe that nobody else holds. It ignores the signals that service
// managers and terminals send to a whole group, and is started anew when it dies.
// Threads: the control thread's.
#pragma once

#include <uv.h>

#include "common/base/error.h"
#include "common/base/watchdog.h"
#include "common/io/json/json_reader.h"
#include "common/io/node/watchdog_counter.h"

#define WATCHDOG_ARGUMENT "--watchdog"

struct watchdog_program {
	const char *process_name; // of the watchdog. It is not the program's, so that `pidof` finds only the program
	const char *node_key; // in the log
	const char *kill_text; // likewise
	size_t page_bytes; // of struct watchdog_page, or of a struct that begins with one
};

struct watchdog_page {
	char magic[8];
	char name[64]; // of the node, for the log
	uint32_t limit_ms;
	int32_t pid; // of the program
	uint32_t n_workers; // 1 unless set before the start
	_Atomic uint32_t long_works; // that the control thread is in, one inside the other (common/io/os/long_work.h)
	_Alignas(64) struct watchdog_counter threads[WATCHDOG_THREADS];
};

struct watchdog_process;

// Reads `watchdog_ms` of a configuration file. 0: no watchdog.
uint32_t watchdog_process_read_limit(struct json_reader *r, uint32_t default_ms);

// Makes the page; nothing watches yet, so that the worker can be given the page before it starts. ERR_IO, ERR_NO_MEMORY.
NODISCARD int watchdog_process_create(const struct watchdog_program *program, const char *name, uint32_t limit_ms,
                                      struct watchdog_process **ret_watchdog, struct error *err);
struct watchdog_page *watchdog_process_page(const struct watchdog_process *w);

// Begins to watch, and to count the turns of the loop. Both threads must be running. ERR_IO.
NODISCARD int watchdog_process_start(struct watchdog_process *w, uv_loop_t *loop, struct error *err);

// Ends the watching; before either thread ends. The page stays, since workers still write to it. NULL is fine.
void watchdog_process_stop(struct watchdog_process *w);

// After the loop and the workers have ended. NULL is fine.
void watchdog_process_destroy(struct watchdog_process *w);

// ---- in the watchdog ----

// Maps the page of the program that started this process. NULL, after a message: it was started by hand.
const struct watchdog_page *watchdog_process_attach(const struct watchdog_program *program);

// Further work of a watchdog. Returns the microseconds until it must run again. It also runs after each look.
typedef uint64_t watchdog_task(struct mono_time now, void *user);

// Returns when the program is dead, whoever killed it. `task` may be NULL.
void watchdog_process_watch(const struct watchdog_program *program, const struct watchdog_page *page,
                            watchdog_task *task, void *user);
