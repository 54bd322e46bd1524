#include "mux/io/updater.h"

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/io/os/log.h"
#include "common/io/os/pages.h"
#include "common/io/os/long_work.h"
#include "common/model/value_text.h"

void updater_init(struct updater *u, uv_loop_t *loop, const struct updater_parts *parts)
{
	u->parts = *parts;
	store_init(&u->store);
	u->store.has_brief_dips = true;
	tables_pair_init(&u->tables);
	pages_trim(&u->tables, sizeof u->tables); // it has room for the most VIPs
	avoidance_init(&u->avoidance);
	uv_idle_init(loop, &u->turn);
	u->work.data = u;
}

void updater_fini(struct updater *u)
{
	(void)workers_publish(u->parts.workers, nullptr);
	staged_update_fini(&u->staged);
	tables_pair_fini(&u->tables);
	avoidance_fini(&u->avoidance);
	store_fini(&u->store);
}

void updater_stop(struct updater *u)
{
	u->is_stopping = true;
}

// ---- parts ----

int updater_add_part(struct updater *u, struct update *part)
{
	if (!u->staged.has_begun)
		staged_update_begin(&u->staged, update_is_snapshot(part));
	return staged_update_add(&u->staged, &u->store, &part->changes);
}

struct dropped {
	uv_work_t work;
	struct staged_update staged;
};

static void free_dropped(uv_work_t *work)
{
	staged_update_fini(&((struct dropped *)work)->staged);
}

static void on_freed(uv_work_t *work, int status)
{
	memory_free(work);
}

void updater_drop_parts(struct updater *u)
{
	if (u->is_busy)
		return;
	struct dropped *dropped = u->staged.first != nullptr ? memory_array(1, sizeof *dropped) : nullptr;
	if (dropped == nullptr) {
		staged_update_fini(&u->staged);
		return;
	}
	dropped->staged = u->staged;
	u->staged = (struct staged_update){};
	(void)uv_queue_work(u->turn.loop, &dropped->work, free_dropped, on_freed);
}

// ---- from step to step ----

static void review_leases(const struct updater *u)
{
	long_work_begin();
	workers_review_leases(u->parts.workers);
	long_work_end();
}

static void finish_update(struct updater *u, int code)
{
	if (code == 0)
		u->lease_version = u->update.lease_version;
	else if (u->update.leases.n > 0) // some of them may have changed the live maps
		review_leases(u);
	if (code == 0 && u->file == nullptr && !u->is_local)
		u->store.cluster.position = u->update.position;
	u->snat_totals = u->tables.snat;
	u->is_busy = false;
	u->is_broken = code != 0;
	u->parts.on_done(code, u->parts.user);
	u->file = nullptr;
	u->is_local = false;
	lease_list_fini(&u->update.leases);
	updater_drop_parts(u);
}

// Runs a step, and finishes the update if the step fails or names no next one.
static void run_step(struct updater *u, updater_step_fn step)
{
	u->next = nullptr;
	const int code = step(u);
	if (code != 0 || u->next == nullptr)
		finish_update(u, code);
}

static void on_turn(uv_idle_t *turn)
{
	struct updater *u = (struct updater *)((char *)turn - offsetof(struct updater, turn));
	uv_idle_stop(turn);
	run_step(u, u->next);
}

static int in_next_iteration(struct updater *u, updater_step_fn step)
{
	u->next = step;
	uv_idle_start(&u->turn, on_turn);
	return 0;
}

static void on_work(uv_work_t *work)
{
	struct updater *u = work->data;
	u->job_code = u->job(u);
}

static void on_worked(uv_work_t *work, int status)
{
	struct updater *u = work->data;
	if (u->job_code != 0)
		finish_update(u, u->job_code);
	else
		run_step(u, u->next);
}

static int on_other_thread(struct updater *u, updater_step_fn job, updater_step_fn then)
{
	u->job = job;
	u->next = then;
	(void)uv_queue_work(u->turn.loop, &u->work, on_work, on_worked); // it refuses only a missing function
	return 0;
}

// ---- the steps, from the last to the first ----

static struct tables_update tables_update_of(const struct updater *u)
{
	return (struct tables_update){ .store = &u->store,
		                           .change = &u->staged.change,
		                           .leases = &u->update.leases,
		                           .replaces_leases = u->update.replaces_leases,
		                           .handles = u->parts.handles,
		                           .avoided = &u->avoidance.avoided };
}

static bool are_routes_due(const struct updater *u)
{
	return !u->is_stopping && vip_announcer_is_busy(u->parts.announcer);
}

static int await_announcement(struct updater *u)
{
	return are_routes_due(u) ? in_next_iteration(u, await_announcement) : 0;
}

static int catch_up(struct updater *u)
{
	const struct tables_update update = tables_update_of(u);
	tables_pair_catch_up(&u->tables, &update);
	return 0;
}

// Publishes the new tables, and waits for the workers. The watchdog reports a worker that hangs.
static int publish_tables(struct updater *u)
{
	long_work_begin();
	(void)workers_publish(u->parts.workers, u->tables.spare);
	long_work_end();
	tables_pair_swap(&u->tables);
	if (u->parts.handles != nullptr)
		addr_handles_collect(u->parts.handles);
	u->store.version = u->update.to_version;
	avoidance_on_change(&u->avoidance, &u->store, &u->staged.change);
	const struct tables_update update = tables_update_of(u);
	long_work_begin();
	workers_review_cache(u->parts.workers, &update);
	long_work_end();
	if (!u->is_stopping)
		u->parts.on_published(&u->staged.change, u->parts.user);
	return on_other_thread(u, catch_up, await_announcement);
}

static void warn_of_ignored(uint32_t n_leases)
{
	if (n_leases > 0)
		log_warn("leases-ignored", "n=%u text=\"of VIPs that have no SNAT DIPs here\"", n_leases);
}

static int build_tables(struct updater *u)
{
	const struct tables_update update = tables_update_of(u);
	uint32_t n_ignored = 0;
	const int code = tables_pair_build(&u->tables, &update, &n_ignored);
	warn_of_ignored(n_ignored);
	return code;
}

static int await_withdrawal(struct updater *u)
{
	return are_routes_due(u) ? in_next_iteration(u, await_withdrawal)
	                         : on_other_thread(u, build_tables, publish_tables);
}

static int assign_slots(struct updater *u)
{
	const struct tables_update update = tables_update_of(u);
	TRY(tables_pair_assign_slots(&u->tables, &update));
	if (!u->is_stopping) {
		u->parts.on_slots(u->parts.user);
		vip_announcer_on_freed_slots(u->parts.announcer);
	}
	return await_withdrawal(u);
}

static int apply_objects(struct updater *u)
{
	bool is_done;
	TRY(staged_update_apply(&u->staged, &u->store, UPDATER_SLICE, &is_done));
	return in_next_iteration(u, is_done ? assign_slots : apply_objects);
}

static int apply_leases(struct updater *u)
{
	warn_of_ignored(snat_maps_apply(&u->tables.snat, &u->update.leases));
	if (u->update.leases.n > 0)
		review_leases(u);
	u->store.version = u->update.to_version;
	return u->tables.snat.is_incomplete ? ERR_NO_MEMORY : 0;
}

// An update of a few leases takes a short way. Only the long way waits for the workers, so only that way frees the
// memory that the SNAT maps have retired.
void updater_apply(struct updater *u, struct update *whole)
{
	u->update = *whole;
	u->update.changes = (struct change_list){};
	whole->leases = (struct lease_list){};
	u->is_busy = true;
	const bool is_short =
		!updater_has_objects(u) && u->update.leases.n <= UPDATER_SLICE && !snat_maps_should_collect(&u->tables.snat);
	run_step(u, is_short ? apply_leases : apply_objects);
}

// ---- from the mux's own findings ----

bool updater_follow_probes(struct updater *u, struct path_probes *paths, bool has_leader, struct mono_time now)
{
	if (u->is_busy || u->staged.has_begun || u->is_broken || u->tables.live == nullptr)
		return false;
	struct path_note report;
	for (uint32_t i = 0; i < PATH_NOTES_MAX && path_notes_take(&u->parts.workers->backend_reports, &report); i++)
		avoidance_on_report(&u->avoidance, &u->store, &report, now);
	const struct segment *segments = segment_speaker_segments(u->parts.speaker);
	for (uint32_t i = 0; i < u->avoidance.avoided.holder_vips.n; i++) {
		struct holder_vip *held = keyed_array_at(&u->avoidance.avoided.holder_vips, i);
		const struct segment *segment = &segments[!ip_addr_is_v4(&held->vip)];
		avoidance_set_active(&u->avoidance, held, segment_is_active(segment, &held->vip));
	}
	const bool is_cut_off = contact_is_cut_off(&segments[0].roles.contact, &segments[1].roles.contact, now);
	avoidance_set_cut_off(&u->avoidance, is_cut_off);
	return avoidance_step(&u->avoidance, &u->store, paths, has_leader, now) ||
	       avoidance_find_expired_mark(&u->avoidance, &u->store, now) != nullptr;
}

// The next leader deletes these marks, too, since their time is over. If memory is short, the next step tries again.
static void delete_expired_marks(struct updater *u, struct mono_time now)
{
	for (const struct object_key *key; (key = avoidance_find_expired_mark(&u->avoidance, &u->store, now)) != nullptr;) {
		struct change change = { .key = *key, .is_delete = true };
		if (tables_change_note(&u->staged.change, &u->store, &change) != 0 || store_apply(&u->store, &change) != 0)
			return;
		log_warn("vip-restored", "vip=%s text=\"its time away is over, and there is no leader to restore it\"",
		         IP_ADDR_TEXT(&change.key.addr));
	}
}

static int collect_avoided(struct updater *u)
{
	u->staged.change.is_all = avoidance_collect(&u->avoidance, &u->store, &u->staged.change) != 0;
	return 0;
}

void updater_avoid(struct updater *u, struct mono_time now)
{
	staged_update_begin(&u->staged, false);
	u->update = (struct update){ .to_version = u->store.version, .lease_version = u->lease_version };
	delete_expired_marks(u, now);
	u->is_local = u->is_busy = true;
	(void)on_other_thread(u, collect_avoided, assign_slots);
}

// ---- from the saved file ----

static int read_saved_state(struct updater *u)
{
	struct snat_image leases;
	store_init(&u->loaded);
	u->loaded.has_brief_dips = true;
	if (!last_state_load(u->file, &u->loaded, &leases))
		return ERR_NOT_FOUND;
	u->update = (struct update){
		.to_version = u->loaded.version, .lease_version = leases.version, .replaces_leases = true, .leases = leases.held
	};
	u->saved_ms = leases.clock_ms;
	leases.held = (struct lease_list){};
	snat_image_fini(&leases);
	return 0;
}

static int adopt_loaded(struct updater *u)
{
	store_fini(&u->store);
	u->store = u->loaded;
	return assign_slots(u);
}

void updater_load(struct updater *u, const struct last_state *file)
{
	staged_update_begin(&u->staged, true);
	u->file = file;
	u->is_busy = true;
	(void)on_other_thread(u, read_saved_state, adopt_loaded);
}
