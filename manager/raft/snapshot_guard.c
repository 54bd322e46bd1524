// Works around the library's (0.22.1) faults in sending snapshots to another replica, between it and its network.
//
//   leader    The library takes a follower that is silent for a moment for gone, and sends the whole snapshot again.
//             But a follower is silent while the snapshot is on its way, since all other messages wait behind it. So
//             this file sends signs of life in the follower's name as long as its connection lives.
//             The library also sends heartbeats while it reads the snapshot, and reads it once more for each heartbeat
//             that the follower refuses. Until the snapshot has left, such a refusal becomes a mere sign of life.
//   follower  The library follows a NULL pointer if a snapshot comes while it writes its own. So the snapshot waits
//             here until that write ends. Meanwhile the library gets no entries either: it would refuse them, and the
//             leader would send the snapshot again.
//             The library also leaks a snapshot that comes while it stores another, which takes long on a slow or full
//             disk. This file drops such a snapshot, and the leader hears afterwards how far this replica has come.
//
// Full: one snapshot waits; a newer one takes its place.
#include <string.h>

#include "common/base/memory.h"
#include "common/base/text.h"
#include "manager/raft/replica_parts.h"

// ---- follower ----

void replica_free_payload(struct raft_message *m)
{
	if (m->type == RAFT_INSTALL_SNAPSHOT) {
		raft_configuration_close(&m->install_snapshot.conf);
		raft_free(m->install_snapshot.data.base);
	} else if (m->append_entries.n_entries > 0) {
		raft_free(m->append_entries.entries[0].batch);
		raft_free(m->append_entries.entries);
	}
}

static void drop_waiting(struct snapshot_guard *g)
{
	if (g->has_waiting)
		replica_free_payload(&g->waiting);
	g->has_waiting = false;
}

static void keep_waiting(struct replica *r, const struct raft_message *m)
{
	struct snapshot_guard *g = &r->snapshot_guard;
	drop_waiting(g);
	g->has_waiting = true;
	g->waiting = *m;
	text_copy(g->waiting_from, sizeof g->waiting_from, m->server_address);
	g->waiting.server_address = g->waiting_from;
}

// Returns true if the library must not get the message now. The message is then kept for later, or freed.
static bool intercept_message(struct replica *r, struct raft_message *m)
{
	struct snapshot_guard *g = &r->snapshot_guard;
	if (m->type == RAFT_INSTALL_SNAPSHOT && r->raft.legacy.snapshot_taking) {
		keep_waiting(r, m);
		return true;
	}
	if (m->type == RAFT_INSTALL_SNAPSHOT && r->raft.snapshot.installing) {
		r->raft.election_timer_start = r->raft.now; // the leader is there
		replica_free_payload(m);
		return true;
	}
	if (m->type != RAFT_APPEND_ENTRIES || !g->has_waiting || m->append_entries.term != g->waiting.install_snapshot.term)
		return false;
	r->raft.election_timer_start = r->raft.now; // the leader is there
	replica_free_payload(m);
	return true;
}

// ---- leader ----

static struct snapshot_receiver *find_receiver(struct snapshot_guard *g, raft_id id)
{
	for (uint32_t i = 0; i < REPLICA_SERVERS_MAX; i++)
		if (g->receivers[i].id == id)
			return &g->receivers[i];
	return nullptr;
}

// A request of the library to read a snapshot or to send one, inside a request of this file.
struct snapshot_transfer {
	struct snapshot_transfer *next;
	struct snapshot_guard *guard;
	raft_id to; // 0: it is being read, and the library does not say for whom
	struct raft_io_snapshot_get get;
	struct raft_io_send send;
	void *request; // the library's
	raft_io_snapshot_get_cb on_got;
	raft_io_send_cb on_sent;
};

static struct snapshot_transfer *begin_transfer(struct snapshot_guard *g, raft_id to, void *request)
{
	struct snapshot_transfer *t = memory_array(1, sizeof *t);
	if (t == nullptr)
		return nullptr;
	*t = (struct snapshot_transfer){
		.next = g->transfers, .guard = g, .to = to, .get.data = t, .send.data = t, .request = request
	};
	g->transfers = t;
	return t;
}

static void end_transfer(struct snapshot_transfer *t)
{
	struct snapshot_transfer **at = &t->guard->transfers;
	while (*at != t)
		at = &(*at)->next;
	*at = t->next;
	memory_free(t);
}

static void on_snapshot_got(struct raft_io_snapshot_get *request, struct raft_snapshot *snapshot, int status)
{
	struct snapshot_transfer *t = request->data;
	t->on_got(t->request, snapshot, status);
	end_transfer(t);
}

static int get_snapshot(struct raft_io *io, struct raft_io_snapshot_get *request, raft_io_snapshot_get_cb on_got)
{
	struct replica *r = ((struct raft *)io->data)->data;
	struct snapshot_transfer *t = begin_transfer(&r->snapshot_guard, 0, request);
	if (t == nullptr)
		return RAFT_NOMEM;
	t->on_got = on_got;
	const int status = r->snapshot_guard.get(io, &t->get, on_snapshot_got);
	if (status != 0)
		end_transfer(t);
	return status;
}

static void on_snapshot_sent(struct raft_io_send *request, int status)
{
	struct snapshot_transfer *t = request->data;
	t->on_sent(t->request, status);
	end_transfer(t);
}

static int send_message(struct raft_io *io, struct raft_io_send *request, const struct raft_message *m,
                        raft_io_send_cb on_sent)
{
	struct replica *r = ((struct raft *)io->data)->data;
	struct snapshot_guard *g = &r->snapshot_guard;
	if (m->type != RAFT_INSTALL_SNAPSHOT)
		return g->send(io, request, m, on_sent);
	if (r->is_stopping) // the library would open a connection for it, and never finish closing
		return RAFT_CANCELED;
	struct snapshot_receiver *receiver = find_receiver(g, m->server_id);
	if (receiver == nullptr)
		receiver = find_receiver(g, 0);
	if (receiver != nullptr)
		*receiver = (struct snapshot_receiver){ .id = m->server_id, .term = m->install_snapshot.term };
	struct snapshot_transfer *t = begin_transfer(g, m->server_id, request);
	if (t == nullptr)
		return RAFT_NOMEM;
	t->on_sent = on_sent;
	const int status = g->send(io, &t->send, m, on_snapshot_sent);
	if (status != 0)
		end_transfer(t);
	return status;
}

// Returns true if the follower refuses for lack of entries, and a snapshot that may bring them has not left yet.
static bool is_early_refusal(const struct replica *r, const struct raft_message *m)
{
	if (m->type != RAFT_APPEND_ENTRIES_RESULT || m->append_entries_result.rejected == 0 ||
	    m->append_entries_result.rejected > r->raft.trail.snapshot.index)
		return false;
	for (const struct snapshot_transfer *t = r->snapshot_guard.transfers; t != nullptr; t = t->next)
		if (t->to == 0 || t->to == m->server_id)
			return true;
	return false;
}

static void on_message(struct raft_io *io, struct raft_message *m)
{
	struct replica *r = ((struct raft *)io->data)->data;
	struct snapshot_guard *g = &r->snapshot_guard;
	struct snapshot_receiver *receiver = find_receiver(g, m->server_id);
	if (m->type == RAFT_APPEND_ENTRIES_RESULT)
		leadership_on_result(r, m);
	if (m->type == RAFT_APPEND_ENTRIES && m->append_entries.term >= raft_current_term(&r->raft))
		r->appended_ms = uv_now(r->loop);
	if (is_early_refusal(r, m))
		m->append_entries_result.rejected = m->append_entries_result.last_log_index = 0;
	else if (m->type == RAFT_APPEND_ENTRIES_RESULT && receiver != nullptr)
		receiver->id = 0; // it speaks for itself again
	if (!intercept_message(r, m))
		g->on_message(io, m);
}

// Passes the library a sign of life in a follower's name, which says nothing about that follower's log.
static void speak_for(struct replica *r, const struct snapshot_receiver *receiver)
{
	char address[] = "";
	struct raft_message m = {
		.type = RAFT_APPEND_ENTRIES_RESULT,
		.server_id = receiver->id,
		.server_address = address,
		.append_entries_result = { .term = receiver->term },
	};
	r->snapshot_guard.on_message(&r->io, &m);
}

void snapshot_guard_step(struct replica *r)
{
	struct snapshot_guard *g = &r->snapshot_guard;
	if (g->has_waiting && !r->raft.legacy.snapshot_taking && !r->is_stopping) {
		struct raft_message m = g->waiting;
		g->has_waiting = false;
		g->on_message(&r->io, &m);
	}
	uint64_t now_ms = uv_now(r->loop);
	if (now_ms - g->spoke_ms < r->heartbeat_ms)
		return;
	g->spoke_ms = now_ms;
	for (uint32_t i = 0; i < REPLICA_SERVERS_MAX; i++) {
		struct snapshot_receiver *receiver = &g->receivers[i];
		if (receiver->id != 0 && (receiver->term != raft_current_term(&r->raft) || raft_state(&r->raft) != RAFT_LEADER))
			receiver->id = 0;
		if (receiver->id != 0 && transport_conn_of(&r->transport, receiver->id) != nullptr)
			speak_for(r, receiver);
	}
}

static int start_io(struct raft_io *io, unsigned tick_ms, raft_io_tick_cb on_tick, raft_io_recv_cb on_received)
{
	struct replica *r = ((struct raft *)io->data)->data;
	r->snapshot_guard.on_message = on_received;
	return r->snapshot_guard.start(io, tick_ms, on_tick, on_message);
}

void snapshot_guard_install(struct replica *r)
{
	r->snapshot_guard.start = r->io.start;
	r->snapshot_guard.send = r->io.send;
	r->snapshot_guard.get = r->io.snapshot_get;
	r->io.snapshot_get = get_snapshot;
	r->io.start = start_io;
	r->io.send = send_message;
}

void snapshot_guard_fini(struct replica *r)
{
	drop_waiting(&r->snapshot_guard);
}
