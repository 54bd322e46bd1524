// What the library (0.22.1) gets wrong about its log, put right between it and its disk.
#include <string.h>

#include "manager/raft/replica_parts.h"

// A write that failed is tried again by the library (0.22.1), and there it goes wrong: it takes one structure for another. Nothing is lost by
// ending here: what was acknowledged is on the disk, and the log is read up to the last whole entry.
static void on_trace(struct raft_tracer *tracer, int type, const void *data)
{
	const struct raft_tracer_info *info = data;
	struct replica *r = tracer->impl;
	struct error err = { 0 };
	if (type != RAFT_TRACER_DIAGNOSTIC || strncmp(info->diagnostic.message, "retry failed write", 18) != 0)
		return;
	error_set(&err, ERR_IO, "%s", info->diagnostic.message);
	replica_die(r, "the log cannot be written", &err);
}

// A term or a vote that is not on the disk must not be acted on: after a restart this replica could vote twice.
static int set_term(struct raft_io *io, raft_term term)
{
	struct replica *r = ((struct raft *)io->data)->data;
	struct error err = { 0 };
	if (r->guard.set_term(io, term) == 0)
		return 0;
	error_set(&err, ERR_IO, "%s", io->errmsg);
	replica_die(r, "the term cannot be written", &err);
	return RAFT_IOERR;
}

static int set_vote(struct raft_io *io, raft_id id)
{
	struct replica *r = ((struct raft *)io->data)->data;
	struct error err = { 0 };
	if (r->guard.set_vote(io, id) == 0)
		return 0;
	error_set(&err, ERR_IO, "%s", io->errmsg);
	replica_die(r, "the vote cannot be written", &err);
	return RAFT_IOERR;
}

// A change of members that comes behind other entries in one message is noted by the library (0.22.1) at the index of the first of them. It
// would never hear that the change is committed, and refuse all others once this replica leads.
// After an append that failed, as one does whose entries are still being written by an earlier one, its log ends before the entries that it takes
// next. It finds none then, and asks for them to be written all the same.
static int append(struct raft_io *io, struct raft_io_append *request, const struct raft_entry entries[], unsigned n,
                  raft_io_append_cb on_done)
{
	struct raft *raft = io->data;
	struct replica *r = raft->data;
	struct error err = { 0 };
	if (entries == NULL) {
		error_set(&err, ERR_IO, "%u entries are missing after one that could not be written", n);
		replica_die(r, "the log cannot be written", &err);
	}
	for (unsigned i = 0; i < n; i++)
		if (entries[i].type == RAFT_CHANGE)
			raft->configuration_uncommitted_index = raft_last_index(raft) - n + 1 + i;
	const int status = r->guard.append(io, request, entries, n, on_done);
	// If the kernel refuses to begin the write, the library keeps the request in its queue, and frees the entries twice.
	if (status == RAFT_IOERR) {
		error_set(&err, ERR_IO, "%s", io->errmsg);
		replica_die(r, "the log cannot be written", &err);
	}
	return status;
}

void log_guard_install(struct replica *r)
{
	r->guard.tracer = (struct raft_tracer){ .impl = r, .version = 2, .emit = on_trace };
	raft_uv_set_tracer(&r->io, &r->guard.tracer);
	r->guard.set_term = r->io.set_term;
	r->guard.set_vote = r->io.set_vote;
	r->io.set_term = set_term;
	r->io.set_vote = set_vote;
	r->guard.append = r->io.append;
	r->io.append = append;
}
