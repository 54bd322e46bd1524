// Decides what follows when a lone voter may have been rolled back (docs/internals/histories.md). Each side's report
// has its check of the other's log (log_stamps_match), so both evaluate the same facts. Pure.
#pragma once

#include "manager/core/lineage/lineage_rules.h"

enum rollback_step {
	ROLLBACK_NONE,
	ROLLBACK_TAKE_OVER, // this standby has the newer data, and becomes the voter
	ROLLBACK_COPY, // the other has all changes, so this manager drops its log and copies the other's
	ROLLBACK_SAVE_AND_COPY, // likewise, but the other cannot tell any more whether it has them
	ROLLBACK_SPLIT, // unless the other takes a step, only an operator can choose
};

// Returns the step that the manager of `own` must take after comparing logs with the other manager.
enum rollback_step rollback_decide(const struct side *own, const struct side *other);

// Returns how much of the other's present log `side` has, according to the report of `side`.
enum log_match rollback_match(const struct side *side, const struct side *other);

// Returns true if the other's log ends while there were still several voters, before the entry that left only one. Raft
// alone then knows which of its entries count, and brings it up to date.
bool rollback_predates_lone_voter(const struct log_report *other, uint64_t members_index);

// Returns true if `own`, the lone voter, may exchange Raft's messages with the other manager.
bool rollback_may_link(const struct side *own, const struct side *other);

// Returns true if the node holds a change that the leader lacks, and whose loss no operator has accepted.
bool rollback_is_node_newer(const struct log_stamps *stamps, const struct log_position *leader,
                            const struct log_position *node);
