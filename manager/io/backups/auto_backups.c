#include "manager/io/backups/auto_backups.h"

#include <sys/param.h>

#include "common/base/check.h"
#include "common/io/os/backup_dir.h"
#include "common/io/os/log.h"
#include "common/model/objects/machine.h"
#include "manager/io/backups/backup_writer.h"
#include "manager/io/peers/commands.h"
#include "manager/io/snat_stats.h"
#include "manager/raft/data_dir.h"

constexpr uint64_t CHANGE_PAUSE_US = 60'000'000;
constexpr uint64_t PERIOD_US = 3'600'000'000;
constexpr uint64_t RETRY_US = 5'000'000;
constexpr uint64_t PAUSE_PER_WORK = 100;

struct auto_backups {
	struct backup_job job; // its thread owns it while is_writing
	struct backup_job before_raise; // while has_raise
	bool is_writing;
	bool has_raise;
	bool follows_restart; // the manager began with a log, and has written no backup since
	uv_work_t work;
	uint64_t boot_index; // the last entry of that log
	// Of the last attempt:
	struct mono_time began;
	uint64_t work_us;
	uint64_t version;
	struct kept_backup last;
	bool is_failing;
	uint64_t newest_s;
	uint64_t n_bytes;
	char dir[BACKUPS_DIR_BYTES];
};

static bool is_empty_site(const struct store *store)
{
	for (uint32_t i = 0; store->vips.n == 0 && i < store->dips.n; i++)
		if (!dip_info_is_machine(store_dip(store, i)))
			return false;
	return store->vips.n == 0 && store->stopped.n == 0 && store->networks.n == 0;
}

// Returns false if out of memory.
static bool freeze_job(struct server *s, enum backup_kind kind, struct backup_job *job)
{
	const struct store *store = &s->machine.state.store;
	*job = (struct backup_job){ .backup = { .site = (uint32_t)store->cluster.cluster_id,
		                                    .n_vips = store->vips.n,
		                                    .kind = is_empty_site(store) ? BACKUP_EMPTY_SITE : kind } };
	if (state_view_init(&job->view, &s->machine.state, false) != 0)
		return false;
	job->view.copied.clock.uncertain = s->machine.clock.uncertain;
	s->machine.n_views++;
	s->machine.n_saving++;
	return true;
}

static void release_job(struct server *s, struct backup_job *job)
{
	state_view_fini(&job->view);
	s->machine.n_views--;
	s->machine.n_saving--;
}

static void drop_raise(struct server *s)
{
	if (s->backups->has_raise)
		release_job(s, &s->backups->before_raise);
	s->backups->has_raise = false;
}

// The command may yet be refused, so `tick` checks that the schema has risen.
static void on_raising(void *user)
{
	struct server *s = user;
	drop_raise(s);
	s->backups->has_raise = freeze_job(s, BACKUP_BEFORE_SCHEMA, &s->backups->before_raise);
}

static void write_job(uv_work_t *work)
{
	struct server *s = work->data;
	backup_writer_run(&s->backups->job, &s->config);
}

static void on_written(uv_work_t *work, int status)
{
	struct server *s = work->data;
	struct auto_backups *b = s->backups;
	struct backup_job *job = &b->job;
	if (job->err.code == 0)
		log_info("backup-written", "file=%s/%s", job->dir, BACKUP_NAME_TEXT(&job->backup));
	else if (!b->is_failing)
		log_warn("backup-failed", "text=\"%s\"", job->err.text);
	b->is_writing = false;
	b->is_failing = job->err.code != 0;
	b->follows_restart &= b->is_failing;
	b->work_us = mono_elapsed_us(b->began, server_now());
	b->version = job->view.store.version;
	b->last = job->backup;
	b->newest_s = job->newest_s;
	b->n_bytes = job->n_bytes;
	text_copy(b->dir, sizeof b->dir, job->dir);
	release_job(s, job);
	server_release(s);
}

static void begin_writing(struct server *s)
{
	struct auto_backups *b = s->backups;
	b->job.backup.time_s = server_clock_ms() / 1000;
	b->job.follows_restart = b->follows_restart;
	b->is_writing = true;
	b->began = server_now();
	b->work.data = s;
	s->n_open++;
	CHECK(uv_queue_work(s->loop, &b->work, write_job, on_written) == 0);
}

static bool is_due(const struct server *s)
{
	const struct auto_backups *b = s->backups;
	const struct store *store = &s->machine.state.store;
	const uint64_t elapsed_us = mono_elapsed_us(b->began, server_now());
	const uint64_t rest_us = MIN(b->work_us * PAUSE_PER_WORK, PERIOD_US);
	if (b->dir[0] == '\0')
		return true;
	if (b->is_failing)
		return elapsed_us >= MAX(rest_us, RETRY_US);
	if (b->version == store->version)
		return elapsed_us >= PERIOD_US;
	const bool is_first_of_site = b->last.kind == BACKUP_EMPTY_SITE && !is_empty_site(store);
	if (is_first_of_site || b->last.site != (uint32_t)store->cluster.cluster_id)
		return true;
	return elapsed_us >= MAX(rest_us, CHANGE_PAUSE_US);
}

static bool has_current_state(const struct server *s)
{
	const uint64_t needed_index = MIN(s->backups->boot_index, replica_last_index(s->replica));
	return s->machine.state.store.has_cluster && !s->machine.load.is_shed && replica_leader_id(s->replica) != 0 &&
	       replica_applied_index(s->replica) >= needed_index;
}

static void tick(struct server *s)
{
	struct auto_backups *b = s->backups;
	if (b->has_raise && s->machine.state.store.schema <= b->before_raise.view.copied.schema)
		drop_raise(s);
	if (b->is_writing)
		return;
	if (b->has_raise) {
		b->job = b->before_raise;
		b->has_raise = false;
		begin_writing(s);
		return;
	}
	const bool is_encoding = s->machine.is_frozen || s->machine.is_backing_up; // a second image would double the memory
	if (!is_encoding && has_current_state(s) && is_due(s) && freeze_job(s, BACKUP_PERIODIC, &b->job))
		begin_writing(s);
}

const char *auto_backups_dir(const struct server *s)
{
	return s->backups->dir[0] != '\0' ? s->backups->dir : s->config.backups.dir;
}

static void fill(const struct server *s, struct counter *counters, uint32_t *n)
{
	const struct auto_backups *b = s->backups;
	const uint64_t now_s = MAX(server_clock_ms() / 1000, b->newest_s);
	if (b->newest_s != 0)
		snat_stats_put(counters, n, "backup_age_us", (now_s - b->newest_s) * 1'000'000);
	snat_stats_put(counters, n, "backup_failing", b->is_failing);
	snat_stats_put(counters, n, "backups_bytes", b->n_bytes);
}

static int init(struct server *s)
{
	s->backups->follows_restart = !data_dir_is_empty(s->config.data_dir);
	s->machine.on_raising = on_raising;
	return 0;
}

static void start(struct server *s)
{
	s->backups->boot_index = replica_last_index(s->replica);
}

const struct service auto_backups_hooks = {
	SERVICE_STATE(backups), .init = init, .start = start, .tick = tick, .fill = fill, .fini = drop_raise,
};
