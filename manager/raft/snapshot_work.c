// Encodes, checks and decodes snapshots on another thread. The library (0.22.1) calls even its `snapshot_async` on the
// loop's thread, but it waits for its disk as long as that takes. So the work stands between the library and the disk:
//
//   this replica's   freeze --thread: encode, read back--> thaw --> disk
//   the leader's     shed   --thread: load--> disk --> restore
//
// A snapshot that cannot be read never reaches the disk. If it is this replica's, the log stays. If it is the leader's,
// this replica exits, and keeps all its data.
#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/io/os/log.h"
#include "manager/raft/replica_parts.h"

#define FAILURE_PAUSE_MS 60000 // each try takes as long as a snapshot

static int check_snapshot(const struct replica_machine *m, const uint8_t *bytes, size_t n, struct error *err)
{
	return m->check_snapshot == nullptr ? 0 : m->check_snapshot(bytes, n, err, m->user);
}

static int encode_snapshot(const struct replica_machine *m, struct snapshot_work *w)
{
	if (m->snapshot(&w->bytes, &w->n_bytes, m->user) != 0)
		return error_set(&w->err, ERR_NO_MEMORY, "out of memory");
	padded_wrap(w->bytes, w->n_bytes, &w->length, w->bufs);
	return check_snapshot(m, w->bytes, w->n_bytes, &w->err);
}

static int load_snapshot(const struct replica_machine *m, struct snapshot_work *w)
{
	const uint8_t *bytes;
	size_t n;
	if (!padded_decode(&w->received, &bytes, &n))
		return error_set(&w->err, ERR_MALFORMED, "a snapshot in an unknown format");
	return m->load != nullptr ? m->load(bytes, n, &w->err, m->user) : check_snapshot(m, bytes, n, &w->err);
}

static void run_snapshot_work(uv_work_t *work)
{
	struct replica *r = work->data;
	struct snapshot_work *w = &r->snapshot_work;
	const uint64_t begin_ns = uv_hrtime();
	w->err.code = (enum error_code)(w->trailing != 0 ? encode_snapshot(&r->machine, w) : load_snapshot(&r->machine, w));
	w->took_us = (uv_hrtime() - begin_ns) / 1000;
}

void snapshot_work_free_bytes(struct replica *r)
{
	if (r->snapshot_work.is_running)
		return; // the replica stops, and deliver_end frees them
	memory_free(r->snapshot_work.bytes);
	r->snapshot_work.bytes = nullptr;
}

// The library drops a cancelled snapshot and keeps its log, but asserts that this happens only while it closes.
static void give_up(struct replica *r)
{
	const struct snapshot_work *w = &r->snapshot_work;
	const bool is_unreadable = w->err.code != ERR_NO_MEMORY;
	log_error("snapshot-not-stored", "replica=%llu index=%llu reason=\"%s%s\"", (unsigned long long)r->id,
	          (unsigned long long)w->snapshot->index, is_unreadable ? "it could not be read back: " : "", w->err.text);
	r->no_snapshot_until_ms = uv_now(r->loop) + FAILURE_PAUSE_MS;
	r->raft.legacy.closing = true;
	w->on_done(w->request, RAFT_CANCELED);
	r->raft.legacy.closing = false;
	if (is_unreadable && r->machine.on_bad_snapshot != nullptr)
		r->machine.on_bad_snapshot(&w->err, r->machine.user);
}

static void store_snapshot(struct replica *r)
{
	struct snapshot_work *w = &r->snapshot_work;
	if (w->err.code == 0 && w->snapshot_put(&r->io, w->trailing, w->request, w->snapshot, w->on_done) != 0)
		error_set(&w->err, ERR_NO_MEMORY, "out of memory");
	if (w->err.code != 0 && w->trailing == 0)
		replica_die(r, "the snapshot that the leader has sent cannot be read", &w->err);
	else if (w->err.code != 0)
		give_up(r);
	else if (w->trailing != 0)
		log_info("snapshot", "replica=%llu index=%llu bytes=%zu us=%llu", (unsigned long long)r->id,
		         (unsigned long long)w->snapshot->index, w->n_bytes, (unsigned long long)w->took_us);
}

static void deliver_end(struct replica *r, struct delivery *d)
{
	struct snapshot_work *w = &r->snapshot_work;
	w->is_running = false;
	if (w->trailing != 0 && r->machine.thaw != nullptr)
		r->machine.thaw(r->machine.user);
	if (!r->is_stopping)
		store_snapshot(r);
	else if (w->trailing != 0)
		snapshot_work_free_bytes(r);
	else
		raft_free(w->received.base);
}

static void on_ran(uv_work_t *work, int status)
{
	struct replica *r = work->data;
	r->snapshot_work.delivery.run = deliver_end;
	raft_loop_deliver(r, &r->snapshot_work.delivery);
}

static void deliver_start(struct replica *r, struct delivery *d)
{
	struct snapshot_work *w = &r->snapshot_work;
	if (w->trailing == 0 && r->machine.shed != nullptr)
		r->machine.shed(r->machine.user);
	CHECK(uv_queue_work(r->loop, &w->work, run_snapshot_work, on_ran) == 0);
}

static int put_snapshot(struct raft_io *io, unsigned trailing, struct raft_io_snapshot_put *request,
                        const struct raft_snapshot *snapshot, raft_io_snapshot_put_cb on_done)
{
	struct replica *r = ((struct raft *)io->data)->data;
	struct snapshot_work *w = &r->snapshot_work;
	CHECK(!w->is_running);
	w->is_running = true;
	w->trailing = trailing;
	w->request = request;
	w->snapshot = snapshot;
	w->on_done = on_done;
	w->received = snapshot->bufs[0];
	w->delivery.run = deliver_start;
	raft_loop_deliver(r, &w->delivery);
	return 0;
}

void snapshot_work_stop(struct replica *r)
{
	const struct snapshot_work *w = &r->snapshot_work;
	if (!w->is_running)
		return;
	if (w->trailing == 0)
		w->snapshot->bufs[0].base = nullptr; // the thread still reads it
	w->on_done(w->request, RAFT_CANCELED);
}

void snapshot_work_install(struct replica *r)
{
	r->snapshot_work.work.data = r;
	r->snapshot_work.snapshot_put = r->io.snapshot_put;
	r->io.snapshot_put = put_snapshot;
}
