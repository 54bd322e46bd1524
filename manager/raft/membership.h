// Makes Raft's members those that are wanted, one step after the other (membership_plan.h), while this replica leads. A new leader
// goes on where the old one was: what is wanted is in the replicated state, what Raft has in its log.
//
// Who answers is found out by an entry of its own, so that a dead member is never counted on.
// Threads: the loop's; to be called from its prepare phase, never from a callback of the library.
#pragma once

#include <raft.h>

#include "common/base/error.h"
#include "manager/raft/membership_plan.h"
#include "manager/raft/replica.h"

#define MEMBERSHIP_ADDRESS_BYTES 64

struct wanted_member {
	uint64_t id;
	char address[MEMBERSHIP_ADDRESS_BYTES];
	bool stands_by;
	bool yields;
	uint64_t stuck_until_ms; // it did not catch up
};

struct membership {
	struct raft *raft;
	uint32_t n_wanted; // 0: whoever there is
	struct wanted_member wanted[REPLICA_MEMBERS_MAX];
	bool is_busy; // one of these is under way
	struct raft_change change;
	struct raft_barrier probe;
	struct raft_transfer transfer;
	uint64_t changed_id;
	raft_index probe_index; // who has this entry is alive
	uint64_t probed_ms;
	bool is_confirming; // that entry is the last check before a standby gets its vote
	uint64_t retry_ms; // nothing before
	uint64_t hand_over_to; // an operator asks for it; 0: nobody does
};

void membership_init(struct membership *m, struct raft *raft);
void membership_want(struct membership *m, uint32_t n, const struct replica_member *members);
NODISCARD int membership_hand_over(struct membership *m, uint64_t to, struct error *err); // to 0: whoever is ready

// To be called while this replica leads and has applied an entry of its term, without which members must not change.
void membership_step(struct membership *m, uint64_t now_ms);
