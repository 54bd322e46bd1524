// Decides between two managers of one site that are not in one cluster (docs/internals/histories.md). Both managers
// evaluate the same facts, so at most one of two leaders yields. Pure.
#pragma once

#include "common/model/lineage.h"

// What a manager says about itself. The pointers are borrowed.
struct side {
	const struct replica_info *self;
	bool leads;
	bool follows; // it hears from a leader
	bool has_vips; // only replies say so, and requests do not
	uint64_t cluster_id; // 0: it has no state
	uint64_t term;
	uint64_t last_manager;
	uint32_t n_members;
	const struct replica_info *members;
	const struct lineage *lineage;
	const struct log_report *log; // only for rollback_rules.h
};

enum rivalry {
	RIVALRY_NONE, // they are in one cluster, belong to different sites, or neither leads
	RIVALRY_LOST, // this manager must yield
	RIVALRY_WON, // the other one must
	RIVALRY_UNDECIDED, // only an operator can choose
};

// Decides whether the two managers are rivals, and which one must yield. The manager of `own` must lead, or have had no
// leader for a while.
enum rivalry lineage_compare(const struct side *own, const struct side *other);

// Returns true if the side has a member with this manager's number and Raft address.
bool side_lists(const struct side *side, const struct replica_info *m);

// Returns true if the side has a member of any number at this manager's Raft address.
bool side_has_address(const struct side *side, const struct replica_info *m);

// Returns true if the manager of `own` could stay a member with a copy of the other's log. It cannot if either side has
// removed the other.
bool side_may_copy(const struct side *own, const struct side *other);

// ---- the list of managers ----

// Returns the lineage's manager at this API address, or NULL if there is none.
const struct lineage_manager *lineage_lookup(const struct lineage *l, const char *api);

// Adds the manager to the lineage, in place of any other at its address. A full list drops its oldest entry.
void lineage_remember(struct lineage *l, uint64_t id, const char *api);
// Adds the manager to the lineage only if its address is new and the list has room.
void lineage_add(struct lineage *l, uint64_t id, const char *api);
void lineage_forget(struct lineage *l, const char *api);

bool lineage_equal(const struct lineage *a, const struct lineage *b);
