// The next step from the members that Raft has to those that there should be. One server changes at a time (Raft dissertation,
// section 4.3), and none that would leave the others without a majority that answers:
//
//   take out those that do not answer; take in new ones, first without a vote; give them one when they have caught up; take out
//   those that still answer; at last the leader itself, by handing over
//
// Two voters stop when either fails. A member that stands by therefore gets the log at once, but becomes a second voter only when a
// third has caught up, too, or when the first leaves.
//
// A member of a pair may yield its vote: the other becomes a voter, takes over, and makes that member its standby.
//
// Pure; nothing in it is of the library.
#pragma once

#include <stdbool.h>
#include <stdint.h>

struct member {
	uint64_t id;
	bool votes;
	bool is_alive; // has acknowledged an entry just now
	bool is_stuck; // did not catch up lately: others go first
	bool is_wanted;
	bool stands_by;
	bool yields;
	bool gets_log; // although it has no vote
};

enum membership_step {
	MEMBERSHIP_DONE,
	MEMBERSHIP_WAIT, // there is something to do, and it cannot be done now
	MEMBERSHIP_REMOVE,
	MEMBERSHIP_ADD,
	MEMBERSHIP_PROMOTE,
	MEMBERSHIP_HAND_OVER,
	MEMBERSHIP_STAND_BY,
};

// `have` are Raft's members, n_missing of those that are wanted are not among them, `self` leads. *ret_id is whom the step is about
// (of MEMBERSHIP_ADD: the caller's to choose).
enum membership_step membership_plan(const struct member *have, uint32_t n_have, uint32_t n_missing, uint64_t self,
                                     uint64_t *ret_id);
