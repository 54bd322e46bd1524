#include "hostagent/io/connection_log/connection_log.h"

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/io/os/clock.h"
#include "hostagent/core/path/conntrack/logging.h"

constexpr uint64_t WRITE_MS = 200;
constexpr uint64_t IDLE_MS = 3600'000;

struct connection_log {
	struct data_plane *dp;
	struct log_subjects subjects;
	struct log_table *live; // the workers may be reading it
	struct log_table *next; // for the configuration that they get next
	uint32_t n_workers;
	struct worker_log *workers[AGENT_WORKERS_MAX];
	uv_timer_t timer;
	bool is_writing;
	struct { // the writer's, while it runs
		uv_work_t work;
		uint32_t n_workers;
		struct log_tenant *tenants;
		struct log_files files;
	} writer;
};

// ---- Workers ----

static void use_log(struct agent *a, void *worker_log)
{
	a->log = worker_log;
}

static void set_worker_log(struct connection_log *log, uint32_t shard, struct worker_log *w)
{
	while (!data_plane_run(log->dp, shard, use_log, w))
		continue; // the watchdog deals with a worker that hangs
	memory_free(log->workers[shard]);
	log->workers[shard] = w;
}

static int equip_workers(struct connection_log *log)
{
	while (log->n_workers < data_plane_shards(log->dp)) {
		struct worker_log *w = worker_log_create(data_plane_flow_capacity(log->dp));
		if (w == nullptr)
			return ERR_NO_MEMORY;
		set_worker_log(log, log->n_workers++, w);
	}
	return 0;
}

// ---- Writing ----

static void write_lines(uv_work_t *work)
{
	struct connection_log *log = work->data;
	const struct log_clock clock = { mono_from_us(clock_us(CLOCK_BOOTTIME)), clock_us(CLOCK_REALTIME) };
	for (uint32_t i = 0; i < log->writer.n_workers; i++)
		log_files_write(&log->writer.files, &log->workers[i]->queue, clock);
	log_files_poll(&log->writer.files, log->writer.tenants, clock);
}

static void prepare_writer(struct connection_log *log)
{
	log->writer.n_workers = log->n_workers;
	log->writer.tenants = log->subjects.tenants;
}

static void on_timer(uv_timer_t *timer);

static void on_written(uv_work_t *work, int status)
{
	struct connection_log *log = work->data;
	log->is_writing = false;
	log_subjects_sweep(&log->subjects);
	if (uv_is_closing((uv_handle_t *)&log->timer))
		return;
	const bool is_on = log->subjects.tenants != nullptr;
	while (!is_on && log->n_workers > 0)
		set_worker_log(log, --log->n_workers, nullptr);
	uv_timer_start(&log->timer, on_timer, is_on ? WRITE_MS : IDLE_MS, 0);
}

static void on_timer(uv_timer_t *timer)
{
	struct connection_log *log = timer->data;
	prepare_writer(log);
	log->is_writing = true;
	(void)uv_queue_work(timer->loop, &log->writer.work, write_lines, on_written); // it refuses only a missing function
}

// ---- Subjects ----

int connection_log_prepare(struct connection_log *log, const struct store *store, struct agent_config *config)
{
	if (log == nullptr)
		return 0;
	log_table_destroy(log->next); // its configuration has failed
	TRY(log_table_create(&log->subjects, store, config, log->live, &log->next));
	config->log_table = log->next;
	return log->next != nullptr ? equip_workers(log) : 0;
}

void connection_log_commit(struct connection_log *log)
{
	if (log == nullptr)
		return;
	log_table_destroy(log->live);
	log->live = TAKE(log->next);
	if (log->live != nullptr && !log->is_writing && uv_timer_get_due_in(&log->timer) > WRITE_MS)
		uv_timer_start(&log->timer, on_timer, WRITE_MS, 0);
}

// ---- Life ----

struct connection_log *connection_log_create(uv_loop_t *loop, struct data_plane *dp,
                                             const struct log_files_config *config)
{
	struct connection_log *log = memory_array(1, sizeof *log);
	if (log == nullptr)
		return nullptr;
	log->dp = dp;
	log_files_init(&log->writer.files, config);
	uv_timer_init(loop, &log->timer);
	log->timer.data = log->writer.work.data = log;
	uv_timer_start(&log->timer, on_timer, WRITE_MS, 0);
	return log;
}

uint32_t connection_log_read_counters(const struct connection_log *log,
                                      struct counter ret_values[CONNECTION_LOG_N_COUNTERS])
{
	if (log == nullptr)
		return 0;
	ret_values[0] = counter_of_agent(AGENT_connection_log_lines, "", counter_read(&log->writer.files.n_written));
	ret_values[1] = counter_of_agent(AGENT_connection_log_lost, "", counter_read(&log->writer.files.n_lost));
	return CONNECTION_LOG_N_COUNTERS;
}

void connection_log_stop(struct connection_log *log)
{
	if (log != nullptr)
		uv_close((uv_handle_t *)&log->timer, nullptr);
}

void connection_log_destroy(struct connection_log *log)
{
	if (log == nullptr)
		return;
	prepare_writer(log);
	write_lines(&log->writer.work);
	for (uint32_t i = 0; i < log->n_workers; i++)
		memory_free(log->workers[i]);
	log_table_destroy(log->live);
	log_table_destroy(log->next);
	log_subjects_fini(&log->subjects);
	log_files_fini(&log->writer.files);
	memory_free(log);
}
