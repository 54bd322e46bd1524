// Raft assumes that no disk ever goes back in time. This file, between the library and its network, lets the replicas
// notice and survive it when one does (docs/internals/histories.md).
//
//   lone voter  sends an entry only once it has stored it, so a loss of power never leaves its standby ahead of it
//   standby     may therefore apply its whole log without a leader, and so can say what it has
//   leader      begins a new term if a follower has lost acknowledged entries, which the library would never send again
//   follower    ignores a leader that would replace a committed entry, and reports that to the program
//   copier      has dropped its log, and keeps out of elections, although the first entries may name it alone
#include "common/base/memory.h"
#include "common/base/text.h"
#include "common/io/os/log.h"
#include "manager/raft/data_dir.h"
#include "manager/raft/replica_parts.h"

enum { REGRESSED_HEARTBEATS = 3 }; // a single refusal may answer an outdated message

struct deferred_send {
	STAILQ_ENTRY(deferred_send) next;
	struct raft_io_send *request;
	struct raft_message message; // the library keeps its entries until on_sent
	char address[ADDRESS_BYTES];
	raft_io_send_cb on_sent;
};

// ---- roles ----

static const struct raft_server *find_lone_voter(const struct replica *r)
{
	const struct raft_configuration *c = &r->raft.configuration;
	const struct raft_server *voter = nullptr;
	for (unsigned i = 0; i < c->n; i++) {
		if (c->servers[i].role != RAFT_VOTER)
			continue;
		if (voter != nullptr)
			return nullptr;
		voter = &c->servers[i];
	}
	return r->rollback_guard.is_copying ? nullptr : voter;
}

uint64_t replica_lone_voter(const struct replica *r)
{
	const struct raft_server *voter = find_lone_voter(r);
	return voter != nullptr ? voter->id : 0;
}

uint64_t replica_members_index(const struct replica *r)
{
	const raft_index uncommitted = r->raft.configuration_uncommitted_index;
	return uncommitted != 0 ? uncommitted : r->raft.configuration_committed_index;
}

bool replica_is_established(const struct replica *r)
{
	if (replica_has_role(r, RAFT_STANDBY))
		return find_lone_voter(r) != nullptr;
	return replica_has_role(r, RAFT_VOTER) && !r->rollback_guard.is_copying;
}

// ---- lone voter ----

static bool is_stored(const struct replica *r, const struct raft_append_entries *m)
{
	return m->prev_log_index + m->n_entries <= r->raft.last_stored;
}

// Returns true if this leader would be the only voter after a crash. The promotion of a second voter may not be on its
// disk yet.
static bool may_restart_alone(const struct replica *r)
{
	const struct raft_configuration *c = &r->raft.configuration;
	uint32_t n_voters = 0;
	for (unsigned i = 0; i < c->n; i++)
		n_voters += c->servers[i].role == RAFT_VOTER;
	return n_voters == 1 || (n_voters == 2 && replica_members_index(r) > r->raft.last_stored);
}

// A heartbeat must not overtake the entries that it follows.
static bool must_defer(const struct replica *r, const struct raft_message *m)
{
	if (m->type != RAFT_APPEND_ENTRIES || r->is_stopping)
		return false;
	if (!STAILQ_EMPTY(&r->rollback_guard.deferred))
		return true;
	return may_restart_alone(r) && !is_stored(r, &m->append_entries);
}

static int send_message(struct raft_io *io, struct raft_io_send *request, const struct raft_message *m,
                        raft_io_send_cb on_sent)
{
	struct replica *r = ((struct raft *)io->data)->data;
	if (!must_defer(r, m))
		return r->rollback_guard.send(io, request, m, on_sent);
	struct deferred_send *d = memory_array(1, sizeof *d);
	if (d == nullptr)
		return RAFT_NOMEM;
	*d = (struct deferred_send){ .request = request, .message = *m, .on_sent = on_sent };
	text_copy(d->address, sizeof d->address, m->server_address);
	d->message.server_address = d->address;
	STAILQ_INSERT_TAIL(&r->rollback_guard.deferred, d, next);
	return 0;
}

void rollback_guard_flush(struct replica *r)
{
	struct rollback_guard *g = &r->rollback_guard;
	const bool leads = !r->is_stopping && raft_state(&r->raft) == RAFT_LEADER;
	for (struct deferred_send *d; (d = STAILQ_FIRST(&g->deferred)) != nullptr;) {
		if (leads && !is_stored(r, &d->message.append_entries))
			return;
		STAILQ_REMOVE_HEAD(&g->deferred, next);
		const int status = leads ? g->send(&r->io, d->request, &d->message, d->on_sent) : RAFT_CANCELED;
		if (status != 0)
			d->on_sent(d->request, status);
		memory_free(d);
	}
}

// ---- standby ----

// Lets a standby without a leader commit its whole log. The library commits only when a leader says so, so this passes
// it a heartbeat in the voter's name.
static void commit_whole_log(struct replica *r)
{
	const struct raft_server *voter = find_lone_voter(r);
	const raft_index last = raft_last_index(&r->raft);
	if (voter == nullptr || !replica_has_role(r, RAFT_STANDBY) || replica_leader_id(r) != 0)
		return;
	if (r->raft.commit_index >= last || r->raft.last_stored != last || r->raft.snapshot.installing)
		return;
	struct raft_message m = {
		.type = RAFT_APPEND_ENTRIES,
		.server_id = voter->id,
		.server_address = voter->address,
		.append_entries = { .term = raft_current_term(&r->raft),
		                    .prev_log_index = last,
		                    .prev_log_term = replica_last_term(r),
		                    .leader_commit = last },
	};
	r->rollback_guard.on_message(&r->io, &m);
}

// ---- leader ----

static bool has_regressed(const struct replica *r, const struct raft_message *m)
{
	const struct raft_append_entries_result *result = &m->append_entries_result;
	raft_index match;
	if (result->rejected == 0 || result->term != raft_current_term(&r->raft))
		return false;
	return raft_match_index(&r->raft, m->server_id, &match) == 0 && result->last_log_index < match;
}

// Handles the refusal of a follower that has lost acknowledged entries. The library would abort on it, so it gets only
// a sign of life. If the refusals go on, a higher term makes the leader step down, and the next leader knows nothing of
// the lost acknowledgements.
static void screen_result(struct replica *r, struct raft_message *m)
{
	struct rollback_guard *g = &r->rollback_guard;
	struct raft_append_entries_result *result = &m->append_entries_result;
	const uint64_t now_ms = uv_now(r->loop);
	if (!has_regressed(r, m)) {
		if (g->regressed_id == m->server_id)
			g->regressed_id = 0;
		return;
	}
	result->rejected = result->last_log_index = 0;
	if (g->regressed_id == 0) {
		g->regressed_id = m->server_id;
		g->regressed_ms = now_ms;
	}
	if (now_ms - g->regressed_ms < (uint64_t)REGRESSED_HEARTBEATS * r->heartbeat_ms)
		return;
	log_warn("follower-rolled-back", "replica=%llu text=\"it has lost entries, and gets them after an election\"",
	         (unsigned long long)m->server_id);
	g->regressed_id = 0;
	result->term++;
}

// ---- follower ----

// The library's commit index can fall again, when a new leader probes an earlier part of the log.
static bool differs_from_committed(const struct replica *r, raft_index index, raft_term term)
{
	if (index > r->raft.commit_index && index > r->raft.last_applied)
		return false;
	const raft_term own = replica_term_of(r, index);
	return own != 0 && own != term;
}

// Returns true if the message contradicts a committed entry. That happens if one of three voters has lost an entry, and
// has formed a majority with the voter that never had it. The library would abort on such a message, or replace an
// entry that the machine has applied.
static bool contradicts_log(const struct replica *r, const struct raft_message *m)
{
	const struct raft_append_entries *a = &m->append_entries;
	if (m->type != RAFT_APPEND_ENTRIES || a->term < raft_current_term(&r->raft) || r->is_stopping)
		return false;
	for (unsigned i = 0; i < a->n_entries; i++)
		if (differs_from_committed(r, a->prev_log_index + 1 + i, a->entries[i].term))
			return true;
	return differs_from_committed(r, a->prev_log_index, a->prev_log_term);
}

// ---- copier ----

static void end_copy_if_complete(struct replica *r)
{
	struct rollback_guard *g = &r->rollback_guard;
	struct error err = {};
	if (!g->is_copying || g->copy_index == 0 || r->raft.last_stored < g->copy_index)
		return;
	if (data_dir_forget(g->data_dir, REPLICA_COPY_NOTE, &err) != 0)
		replica_die(r, "a note cannot be removed", &err);
	g->is_copying = false;
}

// A leader's silence proves nothing, because it may be sending a large snapshot.
static void watch_copy(struct replica *r)
{
	enum { COPY_STALL_MS = 10000 };
	struct rollback_guard *g = &r->rollback_guard;
	if (g->copy_stalls_ms == 0 && replica_conn_of(r, g->copy_source) == nullptr)
		g->copy_stalls_ms = uv_now(r->loop) + COPY_STALL_MS;
	if (g->copy_stalls_ms == 0 || uv_now(r->loop) < g->copy_stalls_ms)
		return;
	g->copy_stalls_ms = 0;
	if (g->on_copy_stalled != nullptr)
		g->on_copy_stalled(g->user);
}

static void on_tick(struct raft_io *io)
{
	struct replica *r = ((struct raft *)io->data)->data;
	if (r->rollback_guard.is_copying) {
		r->raft.election_timer_start = io->time(io);
		watch_copy(r);
	}
	r->rollback_guard.on_tick(io);
}

// ---- life ----

static void on_message(struct raft_io *io, struct raft_message *m)
{
	struct replica *r = ((struct raft *)io->data)->data;
	struct rollback_guard *g = &r->rollback_guard;
	if (contradicts_log(r, m)) {
		replica_free_payload(m);
		if (g->on_contradicted != nullptr)
			g->on_contradicted(m->server_id, g->user);
		return;
	}
	if (m->type == RAFT_APPEND_ENTRIES_RESULT)
		screen_result(r, m);
	if (m->type == RAFT_APPEND_ENTRIES) {
		g->copy_source = m->server_id;
		g->copy_stalls_ms = 0;
		if (g->copy_index == 0)
			g->copy_index = m->append_entries.leader_commit;
	}
	if (m->type != RAFT_REQUEST_VOTE || !g->is_copying)
		g->on_message(io, m);
}

void rollback_guard_step(struct replica *r)
{
	rollback_guard_flush(r);
	end_copy_if_complete(r);
	commit_whole_log(r);
}

static int start_io(struct raft_io *io, unsigned tick_ms, raft_io_tick_cb on_ticked, raft_io_recv_cb on_received)
{
	struct replica *r = ((struct raft *)io->data)->data;
	r->rollback_guard.on_tick = on_ticked;
	r->rollback_guard.on_message = on_received;
	return r->rollback_guard.start(io, tick_ms, on_tick, on_message);
}

int rollback_guard_open(struct replica *r, const struct replica_config *config, struct error *err)
{
	struct rollback_guard *g = &r->rollback_guard;
	STAILQ_INIT(&g->deferred);
	text_copy(g->data_dir, sizeof g->data_dir, config->data_dir);
	g->on_contradicted = config->on_contradicted;
	g->on_copy_stalled = config->on_copy_stalled;
	g->user = config->user;
	g->is_copying = data_dir_has_note(g->data_dir, REPLICA_COPY_NOTE);
	return g->is_copying ? data_dir_clear(g->data_dir, err) : 0;
}

void rollback_guard_install(struct replica *r)
{
	r->rollback_guard.start = r->io.start;
	r->rollback_guard.send = r->io.send;
	r->io.start = start_io;
	r->io.send = send_message;
}
