#include "mux/io/last_state.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "common/base/memory.h"
#include "common/io/os/clock.h"
#include "common/io/os/file_access.h"
#include "common/io/os/log.h"
#include "common/io/node/state_saver.h"

struct last_state {
	const struct state_dir *dir;
	struct last_state_source from;
	struct state_saver *saver;
	bool is_whole; // the source: no update has left it half changed
	bool has_views;
	struct store objects;
	struct snat_maps_view leases;
};

static int take_views(struct state_snapshot *ret_snapshot, void *user)
{
	struct last_state *l = user;
	if (!l->is_whole || store_freeze(l->from.store, &l->objects) != 0)
		return ERR_NO_MEMORY;
	if (snat_maps_view_init(l->from.snat, &l->leases) != 0) {
		store_fini(&l->objects);
		return ERR_NO_MEMORY;
	}
	l->has_views = true;
	ret_snapshot->version = l->objects.version;
	ret_snapshot->snat = (struct snat_image){ .version = *l->from.lease_version, .clock_ms = clock_ms(CLOCK_REALTIME) };
	return 0;
}

static int write_views(struct state_snapshot *snapshot, void *user, struct error *err)
{
	const struct last_state *l = user;
	const int code = snat_maps_view_get_leases(&l->leases, &snapshot->snat.held) != 0
	                     ? error_set(err, ERR_NO_MEMORY, "not enough memory to save the configuration")
	                     : store_file_write_store(l->dir, &l->objects, snapshot, err);
	lease_list_fini(&snapshot->snat.held);
	return code;
}

static void release_views(void *user)
{
	struct last_state *l = user;
	if (!l->has_views)
		return;
	l->has_views = false;
	store_fini(&l->objects);
	snat_maps_view_fini(l->from.snat, &l->leases);
}

static void on_ended(void *user)
{
	struct last_state *l = user;
	l->from.on_ended(l->from.user);
	memory_free(l);
}

int last_state_create(uv_loop_t *loop, const struct state_dir *dir, const struct last_state_source *from,
                      struct last_state **ret_state, struct error *err)
{
	struct last_state *l = memory_array(1, sizeof *l);
	if (l == NULL)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	*l = (struct last_state){ .dir = dir, .from = *from };
	const struct state_saver_config config = { .dir = dir,
		                                       .delay_ms = LAST_STATE_DELAY_MS,
		                                       .every_ms = LAST_STATE_SAVE_MS,
		                                       .take = take_views,
		                                       .write = write_views,
		                                       .release = release_views,
		                                       .on_ended = on_ended,
		                                       .user = l };
	int code = state_saver_create(loop, &config, &l->saver, err);
	if (code != 0) {
		memory_free(l);
		return code;
	}
	*ret_state = l;
	return 0;
}

void last_state_destroy(struct last_state *l)
{
	if (l != NULL)
		state_saver_destroy(l->saver);
}

uint64_t last_state_saved_version(const struct last_state *l)
{
	return l != NULL ? state_saver_saved_version(l->saver) : 0;
}

void last_state_begin_update(struct last_state *l)
{
	if (l != NULL)
		state_saver_hold(l->saver, true);
}

void last_state_end_update(struct last_state *l, bool is_applied)
{
	if (l == NULL)
		return;
	l->is_whole = is_applied;
	if (is_applied)
		state_saver_on_change(l->saver);
	state_saver_hold(l->saver, false);
}

void last_state_end_local_update(struct last_state *l)
{
	if (l != NULL)
		state_saver_hold(l->saver, false);
}

// ---- the fence ----

#define FENCE_FILE "fenced"
#define LATE_FILE "fenced.late" // the mux was only late. Without this file, a fence counts as a lockout

static void set_flag(const struct last_state *l, const char *name, bool is_set)
{
	char path[STATE_PATH_BYTES];
	state_dir_path(l->dir, name, path);
	if (!is_set) {
		if (unlink(path) != 0 && errno != ENOENT)
			log_warn("state-not-saved", "text=\"cannot remove %s: %s\"", path, strerror(errno));
		return;
	}
	int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
	if (fd < 0)
		log_warn("state-not-saved", "text=\"cannot make %s: %s\"", path, strerror(errno));
	else
		close(fd);
}

static bool has_flag(const struct last_state *l, const char *name)
{
	char path[STATE_PATH_BYTES];
	return l != NULL && file_is_accessible(state_dir_path(l->dir, name, path), F_OK);
}

void last_state_save_fence(struct last_state *l, const struct announcement *a)
{
	if (l == NULL)
		return;
	set_flag(l, FENCE_FILE, a->is_fenced);
	set_flag(l, LATE_FILE, a->is_fenced && !a->is_locked_out);
}

void last_state_load_fence(const struct last_state *l, struct announcement *a)
{
	a->is_fenced = has_flag(l, FENCE_FILE);
	a->is_locked_out = a->is_fenced && !has_flag(l, LATE_FILE);
}

bool last_state_load(const struct last_state *l, struct store *store, struct snat_image *ret_leases)
{
	struct error err = { 0 };
	if (l == NULL)
		return false;
	int code = store_file_load(l->dir, store, ret_leases, &err);
	if (code != 0)
		log_warn("last-state-not-used", "code=%s text=\"%s\"", error_code_name(err.code), err.text);
	return code == 0;
}
