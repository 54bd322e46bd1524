// Remembers the last commands of a log by their content, so that a manager can tell whether another copy of the state
// comes from its own past. Pure.
//
// Full: a list forgets its older half, so it always has the last STAMPS_KEPT. Cost: O(log n) a lookup.
#pragma once

#include "common/model/lineage.h"
#include "common/model/objects/command.h"

#define STAMPS_KEPT 4096

// Appends the stamp of a command, and lists it among the changes too if `is_change` is set. Indexes must rise from call
// to call. Returns ERR_NO_MEMORY if out of memory.
NODISCARD int log_stamps_add(struct log_stamps *s, struct stamp stamp, bool is_change);
NODISCARD int log_stamps_copy(const struct log_stamps *s, struct log_stamps *ret_copy);

// Moves the stamps out of a snapshot. A snapshot of an earlier release has none, and leaves the past unknown.
struct log_stamps log_stamps_take(struct state_snapshot *snapshot);

// Returns true if this author is a client, whose commands count as changes. The commands of managers and nodes only
// record facts that they would observe again.
bool log_stamps_is_client(const char *author);

struct stamp stamp_list_last(const struct stamp_list *l);

// Returns true if it is certain that the log has no command with this stamp.
bool stamp_list_lacks(const struct stamp_list *l, struct stamp stamp);

// Compares another manager's log with this one, which ends at `last_index` and has stamps up to `applied_index`.
enum log_match log_stamps_match(const struct log_stamps *s, uint64_t applied_index, uint64_t last_index,
                                const struct log_report *other);
