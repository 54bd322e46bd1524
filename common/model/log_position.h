// How far a copy of the state has come. After a rollback, the same terms, indexes and versions stand for other
// commands, so a position names commands by their content (docs/internals/histories.md).
#pragma once

#include <stdint.h>

// One command of the log.
struct stamp {
	uint64_t index; // 0: none
	uint64_t hash; // of its bytes, which include the time
};

// The newest stamps of a log, oldest first.
struct stamp_list {
	uint32_t n;
	uint32_t capacity;
	struct stamp *items;
	uint64_t horizon; // the list says nothing about the indexes up to this one
};

struct log_stamps {
	struct stamp_list commands;
	struct stamp_list changes;
};

struct log_position {
	uint64_t cluster_id; // 0: unknown, as in a state that a release up to 0.5.0 has saved
	struct stamp command; // the last one
	struct stamp change; // the last command by which a client has changed something
	uint64_t reset_term; // of the manager's lineage
};

extern const struct record stamp_record;
extern const struct record log_position_record;

static inline bool stamp_equal(struct stamp a, struct stamp b)
{
	return a.index == b.index && a.hash == b.hash;
}
