#include "common/io/os/workers.h"

#include <sys/eventfd.h>
#include <sys/resource.h>
#include <unistd.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/io/os/scoped.h"

#define THREADS_MAX 4

struct work_queue {
	struct work *first;
	struct work **end;
};

struct workers {
	int done_fd; // an eventfd: there is work done
	uv_poll_t wake;
	int nice;
	uv_mutex_t lock; // guards all the fields below
	uv_cond_t has_work;
	struct work_queue waiting;
	struct work_queue done;
	bool is_ending;
	uint32_t n_threads;
	uv_thread_t threads[THREADS_MAX];
};

static void push_work(struct work_queue *q, struct work *work)
{
	work->next = nullptr;
	if (q->first == nullptr)
		q->end = &q->first;
	*q->end = work;
	q->end = &work->next;
}

static struct work *pop_work(struct work_queue *q)
{
	struct work *work = q->first;
	if (work != nullptr)
		q->first = work->next;
	return work;
}

// The event loop often takes the CPU from the thread that wakes it, and on a busy machine the thread then waits for a
// long time. So the thread must not hold the lock at that moment. Nor may it be inside uv_async_send, because the loop
// would spin until that call ends.
static void run_thread(void *user)
{
	struct workers *w = user;
	(void)setpriority(PRIO_PROCESS, (id_t)gettid(), getpriority(PRIO_PROCESS, (id_t)gettid()) + w->nice);
	uv_mutex_lock(&w->lock);
	while (!w->is_ending) {
		struct work *work = pop_work(&w->waiting);
		if (work == nullptr) {
			uv_cond_wait(&w->has_work, &w->lock);
			continue;
		}
		uv_mutex_unlock(&w->lock);
		work->run(work);
		uv_mutex_lock(&w->lock);
		push_work(&w->done, work);
		uv_mutex_unlock(&w->lock);
		(void)eventfd_write(w->done_fd, 1);
		uv_mutex_lock(&w->lock);
	}
	uv_mutex_unlock(&w->lock);
}

static void on_wake(uv_poll_t *wake, int status, int events)
{
	struct workers *w = wake->data;
	(void)eventfd_read(w->done_fd, &(eventfd_t){ 0 });
	uv_mutex_lock(&w->lock);
	struct work *done = w->done.first;
	w->done.first = nullptr;
	uv_mutex_unlock(&w->lock);
	while (done != nullptr) {
		struct work *work = done;
		done = work->next;
		work->on_done(work);
	}
}

void workers_submit(struct workers *w, struct work *work)
{
	uv_mutex_lock(&w->lock);
	push_work(&w->waiting, work);
	uv_mutex_unlock(&w->lock);
	uv_cond_signal(&w->has_work);
}

static void on_closed(uv_handle_t *handle)
{
	struct workers *w = handle->data;
	close(w->done_fd);
	memory_free(w);
}

void workers_destroy(struct workers *w)
{
	if (w == nullptr)
		return;
	uv_mutex_lock(&w->lock);
	w->is_ending = true;
	uv_cond_broadcast(&w->has_work);
	uv_mutex_unlock(&w->lock);
	for (uint32_t i = 0; i < w->n_threads; i++)
		uv_thread_join(&w->threads[i]);
	uv_cond_destroy(&w->has_work);
	uv_mutex_destroy(&w->lock);
	uv_close((uv_handle_t *)&w->wake, on_closed);
}

int workers_create(uv_loop_t *loop, uint32_t n_threads, int nice, struct workers **ret_workers)
{
	struct workers *w = memory_array(1, sizeof *w);
	CHECK(n_threads > 0 && n_threads <= THREADS_MAX);
	if (w == nullptr)
		return ERR_NO_MEMORY;
	SCOPED_FD int fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	if (fd < 0 || uv_poll_init(loop, &w->wake, fd) != 0) {
		memory_free(w);
		return ERR_NO_MEMORY;
	}
	w->done_fd = fd_take(&fd);
	w->wake.data = w;
	w->nice = nice;
	CHECK(uv_mutex_init(&w->lock) == 0 && uv_cond_init(&w->has_work) == 0);
	CHECK(uv_poll_start(&w->wake, UV_READABLE, on_wake) == 0);
	while (w->n_threads < n_threads && uv_thread_create(&w->threads[w->n_threads], run_thread, w) == 0)
		w->n_threads++;
	if (w->n_threads == 0) {
		workers_destroy(w);
		return ERR_NO_MEMORY;
	}
	*ret_workers = w;
	return 0;
}
