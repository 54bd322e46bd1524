// The library runs on an event loop of its own, inside the program's loop and on the same thread.
//
// The library never calls the machine for long work. It queues a delivery, and the program's loop carries that out
// later, in order. While the machine works, replica_yield can therefore run the library's loop, so that heartbeats,
// votes and appends go on (docs/internals/whole-state.md).
#include "common/base/check.h"
#include "manager/raft/replica_parts.h"

#define SLICE_NS 5000000 // of deliveries, in one iteration of the program's loop
// With so many bytes of entries in the queue the library must wait, and so the leader waits for this replica.
#define QUEUED_BYTES_MAX REPLICA_PENDING_MAX_BYTES

// ---- deliveries ----

void raft_loop_deliver(struct replica *r, struct delivery *d)
{
	d->applied_before = raft_last_applied(&r->raft);
	r->own.queued_bytes += d->n_bytes;
	STAILQ_INSERT_TAIL(&r->own.deliveries, d, next);
}

static void deliver_first(struct replica *r)
{
	struct delivery *d = STAILQ_FIRST(&r->own.deliveries);
	STAILQ_REMOVE_HEAD(&r->own.deliveries, next);
	r->own.queued_bytes -= d->n_bytes;
	d->run(r, d);
}

void raft_loop_flush(struct replica *r)
{
	while (!STAILQ_EMPTY(&r->own.deliveries))
		deliver_first(r);
}

static void deliver_slice(struct replica *r)
{
	const uint64_t began_ns = uv_hrtime();
	while (!STAILQ_EMPTY(&r->own.deliveries)) {
		deliver_first(r);
		if (uv_hrtime() - began_ns >= SLICE_NS && r->own.queued_bytes < QUEUED_BYTES_MAX)
			return;
	}
}

bool raft_loop_is_machine_current(const struct replica *r)
{
	return !r->own.is_yielding && STAILQ_EMPTY(&r->own.deliveries);
}

uint64_t replica_applied_index(const struct replica *r)
{
	const struct delivery *first = STAILQ_FIRST(&r->own.deliveries);
	return first != nullptr ? first->applied_before : raft_last_applied((struct raft *)&r->raft);
}

// ---- running ----

static void run_library(struct replica *r)
{
	r->own.is_running = true;
	uv_run(r->loop, UV_RUN_NOWAIT);
	rollback_guard_flush(r); // before any client hears of the commit
	r->own.is_running = false;
}

// A snapshot that is being installed ends by replacing the state, which the interrupted work may be reading.
bool replica_yield(struct replica *r)
{
	if (r->own.is_running || r->is_stopping || r->raft.snapshot.installing || r->own.queued_bytes >= QUEUED_BYTES_MAX)
		return false;
	r->own.is_yielding = true;
	run_library(r);
	replica_step_library(r);
	r->own.is_yielding = false;
	return true;
}

static void on_ready(struct replica *r)
{
	run_library(r);
	r->term = raft_current_term(&r->raft);
	deliver_slice(r);
}

static void on_readable(uv_poll_t *poll, int status, int events)
{
	on_ready(poll->data);
}

static void on_due(uv_timer_t *timer)
{
	on_ready(timer->data);
}

static void on_closed(uv_handle_t *handle)
{
	struct replica *r = handle->data;
	if (--r->own.n_handles > 0)
		return;
	CHECK(uv_loop_close(r->loop) == 0);
	replica_free(r);
}

// The library reports finished requests in its loop's next iteration, but does not wake the loop for that.
static bool has_finished_requests(const struct replica *r)
{
	return r->raft.legacy.requests[0] != nullptr && r->raft.legacy.requests[0] != r->raft.legacy.requests;
}

static void on_prepare(uv_prepare_t *prepare)
{
	struct replica *r = prepare->data;
	struct raft_loop *own = &r->own;
	uv_update_time(r->loop);
	if (!r->is_stopping)
		replica_step(r);
	const bool has_deliveries = !STAILQ_EMPTY(&own->deliveries);
	if (r->is_closed && !has_deliveries && !uv_loop_alive(r->loop)) {
		uv_close((uv_handle_t *)&own->prepare, on_closed);
		uv_close((uv_handle_t *)&own->poll, on_closed);
		uv_close((uv_handle_t *)&own->timer, on_closed);
		return;
	}
	const int timeout_ms = has_deliveries || has_finished_requests(r) ? 0 : uv_backend_timeout(r->loop);
	if (timeout_ms < 0)
		uv_timer_stop(&own->timer);
	else
		uv_timer_start(&own->timer, on_due, (uint64_t)timeout_ms, 0);
}

// ---- life ----

int raft_loop_init(struct replica *r, struct error *err)
{
	const int status = uv_loop_init(&r->own.loop);
	if (status != 0)
		return error_set(err, ERR_IO, "raft cannot start: %s", uv_strerror(status));
	r->loop = &r->own.loop;
	STAILQ_INIT(&r->own.deliveries);
	return 0;
}

void raft_loop_start(struct replica *r, uv_loop_t *outer)
{
	struct raft_loop *own = &r->own;
	CHECK(uv_poll_init(outer, &own->poll, uv_backend_fd(r->loop)) == 0);
	uv_timer_init(outer, &own->timer);
	uv_prepare_init(outer, &own->prepare);
	own->poll.data = own->timer.data = own->prepare.data = r;
	own->n_handles = 3;
	uv_poll_start(&own->poll, UV_READABLE, on_readable);
	uv_prepare_start(&own->prepare, on_prepare);
}
