// A manager's audit record: who changed what, who was refused, and who read secrets. docs/guides/audit.md describes the lines.
//
// Every manager writes the changes as it applies them, so each has all of them. Their lines name the entry of the Raft log: what is
// applied again after a restart is not written twice, and what a crash has lost is written then. Refusals and readings are written by the
// manager that has seen them. Anybody can cause refusals, so these have a series of their own and cannot push changes out.
// Tenants and other clients with limited rights have series of their own, too (audit_files.h).
//
// A thread of its own makes the JSON and does the I/O. Full: beyond AUDIT_WAITING_MAX records that wait for it, further ones are
// counted as lost. Threads: all functions on that of the loop.
#pragma once

#include <jansson.h>
#include <uv.h>

#include "common/io/os/workers.h"
#include "common/wire/message.h"
#include "manager/audit/audit_config.h"

#define AUDIT_WAITING_MAX 100000 // of the main series, and again of all shares
#define AUDIT_SHARE_BYTES IDENTITY_TEXT_BYTES

enum audit_series_kind {
	AUDIT_RECORD, // changes, and readings of secrets by operators
	AUDIT_ACCESS, // refusals, and the keys that muxes and agents get when they subscribe
	AUDIT_EVENT_LOG, // this and the rest are the archive (archive.h). Their numbers go over the wire
	AUDIT_PORT_LOG,
	AUDIT_USAGE_LOG,
	AUDIT_SERIES,
};

struct audit;

struct audit_author {
	uint64_t time_ms;
	const char *who; // "operator/alice"; "": not known
	const char *from; // ADDRESS:PORT
	const char *share; // that the record counts against, fit for a file's name; NULL: the main series
	const struct caller *caller; // may be NULL
};

// Creates the audit record and its thread. The files are in `data_dir`/audit, which is not touched before the first
// record or query. Returns ERR_NO_MEMORY if out of memory.
NODISCARD int audit_create(uv_loop_t *loop, const struct audit_config *config, const char *data_dir, uint64_t manager,
                           struct audit **ret_audit);

// Frees the audit record once the waiting records are written and the waiting queries are answered. `a` may be NULL.
void audit_destroy(struct audit *a);

// Records the changes of the command at index `entry` of the Raft log, and moves the contents out of `before` and
// `after`. `notes` are the command's other effects, whose times are ignored. It takes ownership of `members`, which may
// be NULL: an array that has, for each change, the private address of its object or null.
void audit_add_command(struct audit *a, const struct audit_author *author, uint64_t entry, uint64_t version,
                       struct change_list *before, struct change_list *after, const struct event_list *notes,
                       json_t *members);

// Adds one line to a series of the audit record. `what`, `object` and `text` are fields of the line.
void audit_add(struct audit *a, enum audit_series_kind series, const struct audit_author *author, const char *what,
               const char *object, const char *text);

// Deletes the files that are too old. A quiet cluster needs this call now and then.
void audit_prune(struct audit *a);

// Receives the page that follows the request, or NULL if out of memory. The page holds all records that were added
// before. The function is never called from inside audit_read.
typedef void (*audit_page_fn)(const struct audit_page *page, void *user);
// Starts to read the page that follows the request, and later passes it to `on_page`.
// Returns ERR_NO_MEMORY if out of memory.
NODISCARD int audit_read(struct audit *a, const struct audit_page *request, audit_page_fn on_page, void *user);

struct audit_counts {
	uint64_t n_written; // records
	uint64_t n_lost; // not written: there were too many, or the disk refused
	uint64_t n_not_exported; // the file of the configuration refused
	uint64_t n_archived; // lines of the archive
	uint64_t n_not_archived;
	uint64_t kept_since_s; // as series_set_kept_since_s, of the changes
};

struct audit_counts audit_counts(const struct audit *a);
void audit_count_not_archived(struct audit *a, uint32_t n_lines);

struct audit_files;

// Work with the record's files. Tasks run in the order in which they were submitted.
struct audit_task {
	struct work work;
	struct audit *audit;
	// Runs on the record's thread, and may be NULL. `files` is NULL if memory is too short to open them.
	void (*run)(struct audit_task *task, struct audit_files *files);
	void (*on_done)(struct audit_task *task); // runs on the loop's thread, and may free the task
	struct audit_counts counts; // are added to the record's
	struct error err; // is logged
};

// Queues a task, of which the caller has set `run` and `on_done`, and zeroed the rest.
void audit_submit(struct audit *a, struct audit_task *task);
