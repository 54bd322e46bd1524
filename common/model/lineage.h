// The managers of a site, and where their history comes from (docs/internals/histories.md).
#pragma once

#include <stdint.h>

#include "common/model/log_position.h"

#define ENDPOINT_TEXT_BYTES 64
#define REPLICAS_MAX 9
#define LINEAGE_MANAGERS_MAX 24
#define RIVALS_MAX REPLICAS_MAX

enum member_state {
	MEMBER_VOTES,
	MEMBER_JOINS, // is being brought up to date
	MEMBER_LEAVES, // is removed as soon as the others can do without it
	MEMBER_STANDS_BY, // gets its vote together with a third manager
};

struct replica_info {
	uint64_t id;
	char api[ENDPOINT_TEXT_BYTES]; // ADDRESS:PORT
	char raft[ENDPOINT_TEXT_BYTES];
	enum member_state state;
};

struct lineage_manager {
	uint64_t id;
	char api[ENDPOINT_TEXT_BYTES];
};

// It is no part of the replicated state, because it must work at every schema. Each manager keeps it in a file, and the
// followers copy the leader's.
struct lineage {
	uint64_t began_term; // Raft's term at the last recovery or restore; 0: there was none
	uint64_t recovered_by; // the manager that went on alone then; 0 after a restore
	uint64_t restored_version; // of the state, right after the last restore; 0: there was none
	uint64_t reset_term; // rises whenever an operator accepts the loss of changes; like a term, it is a time of day
	bool may_be_copy; // it was restored, and nobody has said that the original is gone
	uint32_t n_managers;
	struct lineage_manager managers[LINEAGE_MANAGERS_MAX]; // present and former ones, one for each address
};

// How much of another copy's log a manager has.
enum log_match {
	LOG_NOT_COMPARED,
	LOG_CONTAINED, // all of it
	LOG_TOO_OLD, // the manager no longer remembers that part of its own log
	LOG_LACKS_ENTRIES, // all changes of clients, but not all other entries, such as health marks
	LOG_LACKS_CHANGES,
};

// A manager's answer to the position that another one has shown it.
struct log_check {
	uint64_t id; // of the other one
	struct log_position position;
	enum log_match match;
};

// What a manager says about its log.
struct log_report {
	struct log_position position;
	uint64_t last_index; // 0: there is nothing to compare, because the manager is joining
	bool is_applied; // the position covers all that it may have acknowledged
	uint64_t lone_voter; // the only voter, by this log; 0: there are several
	uint32_t n_checks;
	struct log_check checks[REPLICAS_MAX];
};

enum rival_kind {
	RIVAL_HISTORY, // it has another history of this cluster
	RIVAL_CLUSTER, // it leads another cluster, at the address of a member
	RIVAL_UNTRUSTED, // one of the two refuses the other's certificate
};

// A manager that runs apart from this one's cluster, although both belong to one site.
struct rival {
	uint64_t id;
	char api[ENDPOINT_TEXT_BYTES];
	enum rival_kind kind;
	bool leads;
};
