// Keeps a program's state file (store_file.h) close to what the program holds, without standing in its way: what is to be saved is copied or frozen on
// the loop's thread, and written by another one.
//
//   changed --delay_ms--> take --> written by the other thread --> on_saved --changed meanwhile--> again, every_ms after the last time
//
// So a change of the last moment can be missing after a crash. One that cannot be written is tried again.
// Threads: that of the loop.
#pragma once

#include <uv.h>

#include "common/io/node/store_file.h"

struct state_saver;

struct state_saver_config {
	const struct state_dir *dir; // borrowed
	struct store_copy copy; // if it has a directory, it is written instead of the file in `dir`
	uint32_t delay_ms; // after the first change: many in a row are one write
	uint32_t every_ms; // from one write to the next, or longer: writing takes at most a tenth of a CPU
	// What is to be saved, in memory of its own. ERR_NO_MEMORY.
	int (*take)(struct state_snapshot *ret_snapshot, void *user);
	void (*on_saved)(void *user); // what was taken last is in the file. May be NULL
	void *user;
	// For a state that is too large to be copied; all three or none. `take` then freezes views, of which there is one set at a time.
	int (*write)(struct state_snapshot *snapshot, void *user, struct error *err); // on any thread
	void (*release)(void *user); // ends the views
	void (*on_ended)(void *user); // after state_saver_destroy: the state is not needed any more
};

NODISCARD int state_saver_create(uv_loop_t *loop, const struct state_saver_config *config,
                                 struct state_saver **ret_saver, struct error *err);

// Saves once more what was not saved yet, without on_saved; its memory goes with the loop's handles. NULL is fine.
void state_saver_destroy(struct state_saver *s);

void state_saver_on_change(struct state_saver *s);

// While it is held, neither `take` nor `release` is called. It must not be held at state_saver_destroy.
void state_saver_hold(struct state_saver *s, bool is_held);

// Would a crash lose a change now?
bool state_saver_is_behind(const struct state_saver *s);

// Has the last write failed?
bool state_saver_is_failing(const struct state_saver *s);

// By the loop's clock, when something was taken last; 0: never.
uint64_t state_saver_taken_ms(const struct state_saver *s);

// Of the state, as it was written last; 0: never.
uint64_t state_saver_saved_version(const struct state_saver *s);
