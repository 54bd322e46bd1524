// What a mux remembers across its process in its state_dir: the configuration and the leases that it holds, and whether it is
// fenced. With that a mux which starts while no manager can be reached serves as it did.
//
// Another thread encodes and writes frozen views, at most once a second and a tenth of the time. The latest changes can be missing,
// but for the fence, which is there before anything else follows from it.
// The file is that of common/io/node/store_file.h, the fence a file beside it.
// Threads: the control thread.
#pragma once

#include <uv.h>

#include "common/io/node/store_file.h"
#include "mux/core/routes/announcement.h"
#include "mux/core/tables/snat_map.h"

#define LAST_STATE_SAVE_MS 1000 // from one save to the next, and at first LAST_STATE_DELAY_MS after the change
#define LAST_STATE_DELAY_MS 100

struct last_state;

// What is saved; borrowed.
struct last_state_source {
	const struct store *store;
	struct snat_maps *snat;
	const uint64_t *lease_version;
	void (*on_ended)(void *user); // after last_state_destroy: these are not needed any more
	void *user;
};

NODISCARD int last_state_create(uv_loop_t *loop, const struct state_dir *dir, const struct last_state_source *from,
                                struct last_state **ret_state, struct error *err);

// Saves once more what was not saved yet; its memory goes with the loop's handles. NULL is fine, here and below.
void last_state_destroy(struct last_state *l);

// The version of the configuration that a mux would start with now; 0: none was saved by this process.
uint64_t last_state_saved_version(const struct last_state *l);

// Around an update, during which the source is not touched. After one that failed nothing is saved, until another succeeds.
void last_state_begin_update(struct last_state *l);
void last_state_end_update(struct last_state *l, bool is_applied);
void last_state_end_local_update(struct last_state *l); // it has changed nothing that is saved

// Both concern only is_fenced and is_locked_out.
void last_state_load_fence(const struct last_state *l, struct announcement *a);
void last_state_save_fence(struct last_state *l, const struct announcement *a);

// Fills an empty store; ret_leases is for snat_image_fini. False, with an event in the log where there is something to say, when
// there is nothing that can be used. Any thread.
bool last_state_load(const struct last_state *l, struct store *store, struct snat_image *ret_leases);
