// Passes what the state machine does to the archive (manager/audit/archive.h), and hides from tenants what is not
// theirs.
#pragma once

#include "manager/audit/archive.h"
#include "manager/core/distribution/visibility.h"

struct archive_feed {
	struct archive *archive;
	uint64_t seq; // of the last event that the archive has got
	uint64_t number; // of the last command whose ports it has got
	uint64_t time_ms; // of the last entry; 0: none has been applied
};

// Archives the events and ports that an entry of the log has brought. It may be called several times for one entry, and
// `result` may be NULL in the last call.
void archive_feed_on_entry(struct archive_feed *f, const struct cluster_state *state,
                           const struct apply_result *result);

// Archives the events of a snapshot or backup that has replaced the state, and notes the time that the archive has
// missed.
void archive_feed_on_restored(struct archive_feed *f, const struct cluster_state *state);

// Returns the lines of a page that a tenant may see, for the caller to free. Returns NULL if out of memory.
char *archive_feed_filter(const struct sight *sight, enum audit_series_kind kind, const char *lines);
