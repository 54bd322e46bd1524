// What the files of a replica share: the replica itself. Included by manager/raft only.
#pragma once

#include <limits.h>
#include <raft.h>
#include <raft/uv.h>
#include <sys/queue.h>

#include "manager/raft/membership.h"
#include "manager/raft/padded.h"
#include "manager/raft/replica.h"
#include "manager/raft/transport.h"

// This folder uses the library's inner fields, reads its files and works around its faults. Allow another version only
// after the folder's tests, and the suites `histories` and `chaos`, have passed with it.
#if RAFT_VERSION_NUMBER != 2201
#error "manager/raft has been tested only with libraft 0.22.1"
#endif

#define ADDRESS_BYTES 64

// A call of the machine that waits for the program's loop.
struct delivery {
	STAILQ_ENTRY(delivery) next;
	void (*run)(struct replica *r, struct delivery *d);
	size_t n_bytes; // that it keeps in memory
	raft_index applied_before; // the machine has come so far when its turn comes
};

struct raft_loop {
	uv_loop_t loop;
	// These three are on the program's loop.
	uv_prepare_t prepare;
	uv_poll_t poll;
	uv_timer_t timer;
	uint32_t n_handles;
	bool is_running;
	bool is_yielding; // it runs in the middle of the program's work
	STAILQ_HEAD(, delivery) deliveries;
	size_t queued_bytes;
};

struct proposal {
	struct delivery delivery; // of its result; it must come first
	int status; // the library's
	struct raft_apply request; // the library's, once submitted
	struct proposal *next;
	struct replica *replica;
	struct raft_buffer command; // until submitted
	size_t n_bytes;
	replica_result_fn on_result;
	void *user;
	uint64_t version; // the result, from apply
	struct error err;
};

struct proposal_queue {
	struct proposal *first;
	struct proposal **end;
};

// The library's own functions, around which log_guard.c has put its own.
struct log_guard {
	struct raft_tracer tracer;
	int (*set_term)(struct raft_io *io, raft_term term);
	int (*set_vote)(struct raft_io *io, raft_id id);
	int (*append)(struct raft_io *io, struct raft_io_append *request, const struct raft_entry entries[], unsigned n,
	              raft_io_append_cb on_done);
};

// See boot_log.h.
struct boot_log {
	typeof(((struct raft_io *)NULL)->load) load; // the library's own
	struct boot_record *first;
	size_t n_bytes;
	raft_index last_index; // 0: the machine has come so far
};

// The snapshot that snapshot_work.c holds back from the disk.
struct snapshot_work {
	int (*snapshot_put)(struct raft_io *io, unsigned trailing, struct raft_io_snapshot_put *request,
	                    const struct raft_snapshot *snapshot, raft_io_snapshot_put_cb on_done);
	uv_work_t work;
	struct delivery delivery;
	bool is_running;
	unsigned trailing; // 0: it is the leader's
	struct raft_io_snapshot_put *request;
	const struct raft_snapshot *snapshot;
	raft_io_snapshot_put_cb on_done;
	// The thread's, while it runs:
	struct raft_buffer received;
	uint8_t *bytes; // of this replica's own
	size_t n_bytes;
	uint64_t took_us;
	struct error err;
	uint64_t length;
	struct raft_buffer bufs[PADDED_BUFFERS];
};

// A follower to which this leader sends a snapshot; `id` 0: none.
struct snapshot_receiver {
	raft_id id;
	raft_term term; // of this leader
};

// The same of snapshot_guard.c, and what it remembers.
struct snapshot_guard {
	int (*start)(struct raft_io *io, unsigned tick_ms, raft_io_tick_cb on_tick, raft_io_recv_cb on_received);
	int (*send)(struct raft_io *io, struct raft_io_send *request, const struct raft_message *message,
	            raft_io_send_cb on_sent);
	int (*get)(struct raft_io *io, struct raft_io_snapshot_get *request, raft_io_snapshot_get_cb on_got);
	raft_io_recv_cb on_message;
	struct snapshot_transfer *transfers;
	struct snapshot_receiver receivers[REPLICA_SERVERS_MAX];
	uint64_t spoke_ms; // of the loop: for them
	bool has_waiting;
	struct raft_message waiting; // a leader's snapshot, while this replica writes its own
	char waiting_from[ADDRESS_BYTES];
};

// The last large entries that a follower was sent, by the index of the one before them; `to` 0: none.
struct sent_entries {
	raft_id to;
	raft_term term;
	raft_index behind;
	uint64_t at_ms; // of the loop
};

// The same of repeat_guard.c, and what it remembers.
struct repeat_guard {
	int (*send)(struct raft_io *io, struct raft_io_send *request, const struct raft_message *message,
	            raft_io_send_cb on_sent);
	struct sent_entries sent[REPLICA_SERVERS_MAX];
};

// The same of rollback_guard.c, and what it remembers.
struct rollback_guard {
	int (*start)(struct raft_io *io, unsigned tick_ms, raft_io_tick_cb on_tick, raft_io_recv_cb on_received);
	int (*send)(struct raft_io *io, struct raft_io_send *request, const struct raft_message *message,
	            raft_io_send_cb on_sent);
	raft_io_tick_cb on_tick;
	raft_io_recv_cb on_message;
	STAILQ_HEAD(, deferred_send) deferred;
	raft_id regressed_id; // a follower that refuses entries which it has acknowledged; 0: none
	uint64_t regressed_ms; // of the loop: since when
	bool is_copying; // see REPLICA_COPY_NOTE
	raft_index copy_index; // the copy is complete with this entry; 0: no leader has spoken yet
	raft_id copy_source; // the leader that spoke last
	uint64_t copy_stalls_ms; // of the loop, unless a leader speaks before; 0: one has spoken, and is still connected
	char data_dir[PATH_MAX];
	void (*on_contradicted)(uint64_t leader, void *user);
	void (*on_copy_stalled)(void *user);
	void *user;
};

// What a follower's log has allotted ahead on its disk, as it has said last; `id` 0: none.
struct log_room {
	raft_id id;
	unsigned kib;
	uint64_t said_ms; // of the loop
};

struct replica {
	uv_loop_t *loop; // the library's
	struct raft_loop own;
	uint64_t term; // as the program sees it: replica_yield does not change it
	uint64_t led_ms; // since when `leads`
	struct replica_machine machine;
	uint64_t id;
	char address[ADDRESS_BYTES]; // own; the transport keeps a pointer to it
	int lock_fd;
	struct raft raft;
	struct raft_io io;
	struct log_guard guard;
	struct snapshot_guard snapshot_guard;
	struct snapshot_work snapshot_work;
	struct repeat_guard repeat_guard;
	struct rollback_guard rollback_guard;
	struct raft_fsm fsm;
	struct boot_log boot_log;
	struct transport transport;
	uint32_t snapshot_threshold;
	uint32_t snapshot_trailing;
	bool takes_turns; // with the other replicas, in taking snapshots
	uint64_t snapshot_due_ms; // of the loop: since when one waits for a busy machine; 0: none does
	uint64_t n_log_entries; // applied since the last snapshot
	uint64_t n_log_bytes;
	uint64_t no_snapshot_until_ms; // of the loop: the last one could not be read back
	bool is_started; // the library has read the disk
	struct error start_err; // why it could not
	bool is_stopping;
	bool is_closed; // the library has stopped; work on a snapshot may still run
	void (*on_stopped)(void *user);
	void *on_stopped_user;

	uint64_t led_term; // in which this replica was elected; 0: it is not leader
	bool leads; // its barrier was applied
	bool has_barrier; // under way
	struct raft_barrier barrier;
	struct delivery barrier_delivery;
	uint64_t barrier_number; // what it proves when it is applied
	uint32_t heartbeat_ms;
	uint32_t election_ms;
	raft_time heard_since; // leadership.c has moved the library's mark here
	uint64_t last_turn_ms; // of the loop
	uint64_t appended_ms; // of the loop: when a leader last sent entries or a heartbeat
	struct log_room rooms[REPLICA_SERVERS_MAX];
	uint64_t fit_ms; // of the loop: when no follower had a better disk last, or one was to lead

	// Read barriers are numbered; one is under way at a time.
	uint64_t read_barrier_asked; // the newest that is asked for
	uint64_t read_barrier_begun;
	uint64_t read_barrier_done;
	uint64_t read_barrier_begun_us;
	uint64_t read_barrier_alone_ms; // since when nothing but the word of a majority counts
	uint64_t proven_us;

	struct membership members;

	struct proposal_queue waiting;
	struct proposal_queue submitted; // in the order of their index
	uint32_t n_pending;
	size_t n_pending_bytes;
};

void replica_step(struct replica *r); // once in each iteration of the program's loop
void replica_step_library(struct replica *r); // the part of it that does not call the machine
void replica_free(struct replica *r); // it has stopped, and its loop is closed

// Ends the program: it can neither go on nor leave this out.
_Noreturn void replica_die(const struct replica *r, const char *what, const struct error *err);

// What the library says, as an error: ERR_NO_MEMORY or ERR_IO.
int replica_set_error(const char *what, int status, const char *detail, struct error *err);

// ---- raft_loop.c ----

NODISCARD int raft_loop_init(struct replica *r, struct error *err);
void raft_loop_start(struct replica *r, uv_loop_t *outer); // it calls replica_free when the replica has stopped
void raft_loop_deliver(struct replica *r, struct delivery *d); // queues it
void raft_loop_flush(struct replica *r); // carries out all that are queued
bool raft_loop_is_machine_current(const struct replica *r); // it is idle, and has applied all committed entries

// ---- proposals.c ----

void proposals_init(struct replica *r);
void proposals_submit(struct replica *r); // those that wait; in the loop's prepare phase
void proposals_fail_waiting(struct replica *r); // this replica stops
void proposals_on_entry(struct replica *r, raft_index index, uint64_t version, const struct error *err); // its result

// ---- state_machine.c ----

struct raft_fsm state_machine_of(struct replica *r);
void state_machine_step(struct replica *r); // once in each turn of the loop

// After how many entries the replica at this place of n takes the snapshot that follows the one at `last_index`.
uint32_t state_machine_snapshot_distance(uint64_t last_index, uint32_t period, uint32_t place, uint32_t n);

// ---- snapshot_work.c ----

void snapshot_work_install(struct replica *r); // before the library starts
void snapshot_work_stop(struct replica *r); // right after raft_close
void snapshot_work_free_bytes(struct replica *r); // the library is done with this replica's snapshot

// ---- leadership.c ----

void leadership_step(struct replica *r); // once in each turn of the loop
bool replica_has_role(const struct replica *r, int role); // by its own log
raft_term replica_term_of(const struct replica *r, raft_index index); // 0: its log does not have that entry
void leadership_lose(struct replica *r);
void leadership_on_result(struct replica *r, const struct raft_message *m); // of a follower
void leadership_be_patient(struct raft *raft, uint32_t heartbeat_ms, raft_time *heard_since); // a part of the step

// ---- boot_log.c ----

void boot_log_install(struct replica *r); // before the library starts
void boot_log_step(struct replica *r); // once in each turn of the loop
void boot_log_fini(struct replica *r);

// ---- log_guard.c ----

void log_guard_install(struct replica *r); // before the library starts

// ---- snapshot_guard.c ----

void snapshot_guard_install(struct replica *r); // before the library starts
void snapshot_guard_step(struct replica *r); // once in each turn of the loop
void snapshot_guard_fini(struct replica *r);
void replica_free_payload(struct raft_message *m); // of entries or a snapshot that the library will not get

// ---- repeat_guard.c ----

void repeat_guard_install(struct replica *r); // before the library starts

// ---- rollback_guard.c ----

// Once data_dir is locked.
NODISCARD int rollback_guard_open(struct replica *r, const struct replica_config *config, struct error *err);
void rollback_guard_install(struct replica *r); // after the other guards, which must not see its own messages
void rollback_guard_step(struct replica *r); // once in each turn of the loop
void rollback_guard_flush(struct replica *r); // sends the entries that are stored by now, or drops all at the stop

// ---- birth.c ----

// The first entry of a new log, or the one by which the last replica goes on alone.
NODISCARD int birth_write(struct replica *r, const struct replica_config *config, struct error *err);
