#include "manager/clients/gateway/work/workers.h"

#include <malloc.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/io/os/clock.h"
#include "common/tls/credentials.h"

enum { KEEP_ALIVE_MS = 250, KINDS_MAX = 256 };

enum worker_state { WORKER_IDLE, WORKER_BUSY, WORKER_DONE, WORKER_LEAVING };

struct worker {
	struct workers *all;
	pthread_t thread;
	pthread_cond_t wake;
	enum worker_state state; // under the lock
	// The worker's thread owns these while it is busy, and otherwise the loop does:
	struct job *job;
	struct error err;
	struct workers_link link;
	bool has_new_link;
	// The loop owns this:
	uint32_t generation; // of `link`
	// The worker's thread owns these:
	struct credentials *credentials;
	struct client *client;
};

struct job_kind {
	const void *key;
	uint64_t average_us; // 0: none has run
};

struct workers {
	uv_async_t done;
	pthread_mutex_t lock;
	struct scheduler scheduler; // changed only under the lock
	struct workers_link link;
	uint32_t generation;
	bool is_stopping;
	struct job_kind kinds[KINDS_MAX];
	uint32_t n;
	struct worker items[];
};

// ---- on a worker's thread ----

static void disconnect_worker(struct worker *w)
{
	client_destroy(w->client);
	credentials_unref(w->credentials);
	w->client = nullptr;
	w->credentials = nullptr;
}

static int connect_anew(struct worker *w)
{
	struct client_config config = { .n_managers = w->link.managers.n, .timeout_ms = w->link.timeout_ms };
	disconnect_worker(w);
	for (uint32_t i = 0; i < config.n_managers; i++)
		config.managers[i] = w->link.managers.items[i];
	TRY(credentials_load(w->link.tls_dir, &w->credentials, &w->err));
	config.credentials = w->credentials;
	return client_create(&config, &w->client, &w->err);
}

static void run_job(struct worker *w)
{
	w->err.code = ERR_OK;
	if ((w->client == nullptr || w->has_new_link) && connect_anew(w) != 0)
		return;
	const uint64_t wall_us = clock_us(CLOCK_MONOTONIC);
	const uint64_t cpu_us = clock_us(CLOCK_THREAD_CPUTIME_ID);
	w->job->run(w->job, w->client);
	w->job->wall_us = clock_us(CLOCK_MONOTONIC) - wall_us;
	w->job->cpu_us = clock_us(CLOCK_THREAD_CPUTIME_ID) - cpu_us;
	if (w->job->ticket.n_bytes > SCHEDULER_POOL_BYTES) // the next such job may allocate from another arena
		(void)malloc_trim(0);
}

bool workers_grow(struct job *job, size_t n_bytes)
{
	pthread_mutex_lock(&job->workers->lock);
	const bool has_room = scheduler_grow(&job->workers->scheduler, &job->ticket, n_bytes);
	pthread_mutex_unlock(&job->workers->lock);
	return has_room;
}

static void set_state(struct worker *w, enum worker_state state)
{
	pthread_mutex_lock(&w->all->lock);
	w->state = state;
	pthread_mutex_unlock(&w->all->lock);
	pthread_cond_broadcast(&w->wake);
}

static enum worker_state await_order(struct worker *w)
{
	const uint64_t until_ms = clock_ms(CLOCK_MONOTONIC) + KEEP_ALIVE_MS;
	const struct timespec until = { .tv_sec = (time_t)(until_ms / 1000), .tv_nsec = (long)(until_ms % 1000) * 1000000 };
	int code = 0;
	pthread_mutex_lock(&w->all->lock);
	while (code == 0 && (w->state == WORKER_IDLE || w->state == WORKER_DONE))
		code = w->client != nullptr ? pthread_cond_clockwait(&w->wake, &w->all->lock, CLOCK_MONOTONIC, &until)
		                            : pthread_cond_wait(&w->wake, &w->all->lock);
	const enum worker_state state = w->state;
	pthread_mutex_unlock(&w->all->lock);
	return state;
}

static void *run_worker(void *user)
{
	struct worker *w = user;
	for (enum worker_state state = await_order(w); state != WORKER_LEAVING; state = await_order(w)) {
		if (state == WORKER_BUSY) {
			run_job(w);
			set_state(w, WORKER_DONE);
			uv_async_send(&w->all->done);
		} else {
			client_keep_alive(w->client);
		}
	}
	disconnect_worker(w);
	return nullptr;
}

// ---- on the loop's thread ----

// If the table is full, all further kinds share its last entry.
static struct job_kind *find_kind(struct workers *w, const void *key)
{
	struct job_kind *kind = w->kinds;
	while (kind < w->kinds + KINDS_MAX - 1 && kind->key != nullptr && kind->key != key)
		kind++;
	kind->key = key;
	return kind;
}

// The first free worker takes the job, so a quiet gateway has few connections.
static void dispatch_jobs(struct workers *all)
{
	for (struct worker *w = all->items; !all->is_stopping && w < all->items + all->n; w++) {
		if (w->job != nullptr)
			continue;
		pthread_mutex_lock(&all->lock);
		w->job = (struct job *)scheduler_start_next(&all->scheduler);
		pthread_mutex_unlock(&all->lock);
		if (w->job == nullptr)
			return;
		w->has_new_link = w->generation != all->generation;
		if (w->has_new_link)
			w->link = all->link;
		w->generation = all->generation;
		set_state(w, WORKER_BUSY);
	}
}

static void collect_job(struct workers *all, struct worker *w)
{
	struct job *job = w->job;
	if (job == nullptr)
		return;
	pthread_mutex_lock(&all->lock);
	while (all->is_stopping && w->state == WORKER_BUSY)
		pthread_cond_wait(&w->wake, &all->lock);
	const bool is_done = w->state == WORKER_DONE;
	if (is_done) {
		w->state = WORKER_IDLE;
		scheduler_finish(&all->scheduler, &job->ticket);
	}
	pthread_mutex_unlock(&all->lock);
	if (!is_done)
		return;
	const struct error err = w->err;
	struct job_kind *kind = find_kind(all, job->kind);
	kind->average_us = kind->average_us == 0 ? job->wall_us : (3 * kind->average_us + job->wall_us) / 4;
	w->job = nullptr;
	job->on_done(job, err.code != 0 ? &err : nullptr);
}

static void on_done(uv_async_t *async)
{
	struct workers *w = async->data;
	for (uint32_t i = 0; i < w->n; i++)
		collect_job(w, &w->items[i]);
	dispatch_jobs(w);
}

void workers_submit(struct workers *w, struct job *job)
{
	const uint64_t average_us = find_kind(w, job->kind)->average_us;
	job->ticket.is_slow = average_us == 0 || average_us / 1000 > WORKERS_SLOW_MS;
	job->ticket.queued_ms = uv_now(w->done.loop);
	job->workers = w;
	pthread_mutex_lock(&w->lock);
	scheduler_add(&w->scheduler, &job->ticket);
	pthread_mutex_unlock(&w->lock);
	dispatch_jobs(w);
}

void workers_expire(struct workers *w, uint64_t time_ms)
{
	static const struct error busy = { .code = ERR_UNAVAILABLE,
		                               .text = "the gateway had no free worker in time, and has changed nothing" };
	dispatch_jobs(w);
	for (;;) {
		pthread_mutex_lock(&w->lock);
		struct job *job = (struct job *)scheduler_remove_older(&w->scheduler, time_ms);
		pthread_mutex_unlock(&w->lock);
		if (job == nullptr)
			return;
		job->on_done(job, &busy);
	}
}

void workers_relink(struct workers *w, const struct workers_link *link)
{
	w->link = *link;
	w->generation++;
}

const struct scheduler *workers_scheduler(const struct workers *w)
{
	return &w->scheduler;
}

int workers_create(uv_loop_t *loop, uint32_t n, const struct workers_link *link, struct workers **ret_workers,
                   struct error *err)
{
	struct workers *all = memory_array(1, sizeof *all + n * sizeof *all->items);
	if (all == nullptr || uv_async_init(loop, &all->done, on_done) != 0) {
		memory_free(all);
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	}
	all->done.data = all;
	pthread_mutex_init(&all->lock, nullptr);
	scheduler_init(&all->scheduler, n);
	workers_relink(all, link);
	for (; all->n < n; all->n++) {
		struct worker *w = &all->items[all->n];
		w->all = all;
		pthread_cond_init(&w->wake, nullptr);
		const int code = pthread_create(&w->thread, nullptr, run_worker, w);
		if (code != 0) {
			workers_destroy(all);
			return error_set(err, ERR_IO, "workers: a thread cannot start: %s", strerror(code));
		}
	}
	*ret_workers = all;
	return 0;
}

static void on_closed(uv_handle_t *handle)
{
	memory_free(handle->data);
}

void workers_destroy(struct workers *all)
{
	if (all == nullptr)
		return;
	all->is_stopping = true;
	for (struct worker *w = all->items; w < all->items + all->n; w++) {
		collect_job(all, w);
		set_state(w, WORKER_LEAVING);
		pthread_join(w->thread, nullptr);
		pthread_cond_destroy(&w->wake);
	}
	workers_expire(all, UINT64_MAX);
	pthread_mutex_destroy(&all->lock);
	uv_close((uv_handle_t *)&all->done, on_closed);
}
