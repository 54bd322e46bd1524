// What the library applies, and its snapshots: from and to the machine that is replicated.
#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/io/os/log.h"
#include "manager/raft/padded.h"
#include "manager/raft/replica_parts.h"

#define SNAPSHOT_BYTES (64u << 20)
#define TRAILING_BYTES (16u << 20)
#define TRAILING_MIN 64
#define BUSY_MAX_MS 120000 // that a snapshot waits for a busy machine,
#define BUSY_MAX_BYTES (3 * SNAPSHOT_BYTES) // unless the log grows to this

static _Noreturn void die_at(const struct replica *r, uint64_t index, const char *what, const struct error *err)
{
	log_error("stopping", "replica=%llu index=%llu reason=\"%s: %s\"", (unsigned long long)r->id,
	          (unsigned long long)index, what, err->text);
	abort();
}

void replica_die(const struct replica *r, const char *what, const struct error *err)
{
	die_at(r, r->raft.last_applied + 1, what, err);
}

// Each replica has its own remainder of the index, so that they stay apart after restarts and snapshots from the leader.
uint32_t state_machine_snapshot_distance(uint64_t last_index, uint32_t period, uint32_t place, uint32_t n)
{
	const uint32_t distance = period - (uint32_t)((last_index + (uint64_t)period * place / n) % period);
	return distance < period / 4 ? distance + period : distance;
}

static bool is_snapshot_requested(const struct replica *r)
{
	const struct replica_machine *m = &r->machine;
	return m->snapshot_due_index != NULL && m->snapshot_due_index(m->user) > r->raft.trail.snapshot.index;
}

// The library compares entries only: when the bytes are too many, or the machine asks, one entry is enough.
void state_machine_step(struct replica *r)
{
	const struct raft_configuration *members = &r->raft.configuration;
	uint32_t distance = r->snapshot_threshold;
	uint64_t max_bytes = SNAPSHOT_BYTES;
	for (unsigned i = 0; r->takes_turns && i < members->n; i++) {
		if (members->servers[i].id != r->id)
			continue;
		distance = state_machine_snapshot_distance(r->raft.trail.snapshot.index, distance, i, members->n);
		max_bytes -= SNAPSHOT_BYTES / 4 / members->n * i;
	}
	raft_set_snapshot_threshold(&r->raft, r->n_log_bytes >= max_bytes || is_snapshot_requested(r) ? 1 : distance);
}

// Called when a snapshot is being taken: how many entries are kept behind it depends on how large they were.
static void begin_log_anew(struct replica *r)
{
	uint64_t trailing = r->snapshot_trailing;
	if (r->n_log_bytes > TRAILING_BYTES)
		trailing = TRAILING_BYTES * r->n_log_entries / r->n_log_bytes;
	if (trailing < TRAILING_MIN)
		trailing = TRAILING_MIN;
	if (trailing > r->snapshot_trailing)
		trailing = r->snapshot_trailing;
	raft_set_snapshot_trailing(&r->raft, (unsigned)trailing);
	r->n_log_entries = r->n_log_bytes = 0;
}

// A committed entry. It is a copy, because the library may drop its own before the machine has come to it.
struct queued_entry {
	struct delivery delivery;
	uint64_t words[];
};

static void deliver_entry(struct replica *r, struct delivery *d)
{
	const struct raft_buffer buf = { .base = ((struct queued_entry *)d)->words, .len = d->n_bytes };
	struct replica_entry entry = { .index = d->applied_before + 1 };
	struct error err = { 0 };
	uint64_t version = 0;
	if (padded_decode(&buf, &entry.bytes, &entry.n))
		entry.is_checked = padded_is_checked(&buf);
	err.code = (enum error_code)r->machine.apply(&entry, &version, &err, r->machine.user);
	if (err.code == ERR_NO_MEMORY || err.code == ERR_MALFORMED || err.code == ERR_VERSION)
		die_at(r, entry.index, "a command cannot be carried out", &err);
	proposals_on_entry(r, entry.index, version, &err);
	memory_free(d);
}

static int fsm_apply(struct raft_fsm *fsm, const struct raft_buffer *buf, void **result)
{
	struct replica *r = fsm->data;
	struct queued_entry *e = memory_resize(NULL, 1, sizeof *e + buf->len);
	if (e == NULL)
		replica_die(r, "a command cannot be carried out", &(struct error){ .text = "out of memory" });
	e->delivery = (struct delivery){ .run = deliver_entry, .n_bytes = buf->len };
	memcpy(e->words, buf->base, buf->len);
	raft_loop_deliver(r, &e->delivery);
	r->n_log_entries++;
	r->n_log_bytes += buf->len;
	*result = NULL;
	return 0;
}

static bool waits_for_machine(struct replica *r)
{
	if (r->snapshot_due_ms == 0)
		r->snapshot_due_ms = uv_now(r->loop);
	return r->machine.is_busy != NULL && r->machine.is_busy(r->machine.user) &&
	       uv_now(r->loop) - r->snapshot_due_ms < BUSY_MAX_MS && r->n_log_bytes < BUSY_MAX_BYTES;
}

// snapshot_work.c fills the buffers. The library tries again after a failure.
static int fsm_snapshot(struct raft_fsm *fsm, struct raft_buffer *bufs[], unsigned *n_bufs)
{
	struct replica *r = fsm->data;
	if (!r->is_started || !raft_loop_is_machine_current(r))
		return RAFT_BUSY;
	if (uv_now(r->loop) < r->no_snapshot_until_ms || waits_for_machine(r))
		return RAFT_BUSY;
	if (r->machine.freeze(r->machine.user) != 0)
		return RAFT_NOMEM;
	r->snapshot_due_ms = 0;
	begin_log_anew(r);
	*bufs = r->snapshot_work.bufs;
	*n_bufs = PADDED_BUFFERS;
	return 0;
}

static int fsm_snapshot_finalize(struct raft_fsm *fsm, struct raft_buffer *bufs[], unsigned *n_bufs)
{
	struct replica *r = fsm->data;
	raft_set_snapshot_threshold(&r->raft, r->snapshot_threshold); // until the next step, which knows the new index
	snapshot_work_free_bytes(r);
	*bufs = NULL;
	*n_bufs = 0;
	return 0;
}

// Takes the buffer's memory on success. One that is on the disk at the start and cannot be restored is an error of the start.
static int fsm_restore(struct raft_fsm *fsm, struct raft_buffer *buf)
{
	struct replica *r = fsm->data;
	struct error err = { 0 };
	const uint8_t *bytes;
	size_t n;
	if (!padded_decode(buf, &bytes, &n))
		error_set(&err, ERR_MALFORMED, "a snapshot in an unknown format");
	else
		err.code = (enum error_code)r->machine.restore(bytes, n, &err, r->machine.user);
	if (err.code != 0 && r->is_started)
		replica_die(r, "a snapshot cannot be restored", &err);
	if (err.code != 0) {
		r->start_err = err;
		return RAFT_INVALID;
	}
	log_info("restored", "replica=%llu bytes=%zu", (unsigned long long)r->id, n);
	raft_free(buf->base);
	return 0;
}

struct raft_fsm state_machine_of(struct replica *r)
{
	return (struct raft_fsm){
		.version = 2,
		.data = r,
		.apply = fsm_apply,
		.snapshot = fsm_snapshot,
		.restore = fsm_restore,
		.snapshot_finalize = fsm_snapshot_finalize,
	};
}
