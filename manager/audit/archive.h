// A manager's archive of events, of the holders of outbound ports and of usage, in the files of its audit record.
//
// Every manager writes these lines as it applies the Raft log, into a share for each tenant. A line has a number and a
// part, by which a replay of the log is recognised. The archive also says what it lacks, in lines of its own:
//
//   archive-gap         it has missed the time from "since" to "until": it got a snapshot, or its disk was full
//   archive-trimmed     the lines of "tenant", or of all if it has no such field, are deleted up to "until"
//   archive-checkpoint  all earlier lines are on the disk, so a start from Raft's snapshot of this time leaves no gap
//
// Full: beyond ARCHIVE_WAITING_MAX lines that wait for the thread, further ones become a gap.
// Threads: all functions on that of the loop.
#pragma once

#include "common/model/port_use.h"
#include "manager/audit/audit.h"

#define ARCHIVE_WAITING_MAX 200000
#define ARCHIVE_GAP "archive-gap"
#define ARCHIVE_TRIMMED "archive-trimmed"
#define ARCHIVE_RELEASED "ports-released"

struct archive;

// `audit` must outlive the archive. Returns NULL if out of memory.
struct archive *archive_create(struct audit *audit, uint64_t manager);
// Frees the archive once its waiting lines are written. `a` may be NULL.
void archive_destroy(struct archive *a);

struct archived_event {
	struct cluster_event event;
	// The event's texts with private addresses in place of members' DIPs; "": the text has none.
	char private_object[NAME_BYTES];
	char private_cause[EVENT_CAUSE_BYTES];
};

// Archives one or more events, and takes ownership of the array.
void archive_add_events(struct archive *a, struct archived_event *events, uint32_t n);

// Archives a copy of one command's uses for `keep_s` seconds. `number` rises from command to command.
void archive_add_ports(struct archive *a, const struct port_use_list *uses, uint64_t time_ms, uint64_t number,
                       uint32_t keep_s);

// The rows of usage in one entry of the Raft log.
struct archived_usage {
	const struct usage_rows *rows;
	uint64_t time_ms;
	uint64_t entry;
	// May be NULL. With this function, a failure leaves no gap, since the caller has the rows sent again.
	void (*on_written)(bool is_written, void *user);
	void *user;
};

// Archives a copy of the rows. Returns false if they have become a gap instead, and on_written is then not called.
bool archive_add_usage(struct archive *a, const struct archived_usage *usage);

// Notes that the lines of this kind are missing for a time.
void archive_add_gap(struct archive *a, enum audit_series_kind kind, struct time_span gap);

// Notes that the state has jumped over this time, which is a gap as far as no checkpoint covers it.
void archive_skip(struct archive *a, enum audit_series_kind kind, struct time_span span);

// Writes all lines through to the disk, and notes that they are complete up to this time.
void archive_checkpoint(struct archive *a, uint64_t time_ms);

// Deletes the files that are too old.
void archive_prune(struct archive *a, uint32_t keep_ports_s);

// Works like audit_read for the request's kind. A tenant's grant limits the shares that are read, and NULL allows all.
NODISCARD int archive_read(struct archive *a, const struct audit_page *request, const struct grant *grant,
                           audit_page_fn on_page, void *user);
