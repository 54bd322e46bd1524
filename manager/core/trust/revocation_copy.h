// A manager's copy of the site's revocations, which outlives the state. If the state goes back or is replaced, by a
// restore or by a loss of data, the revocations that it lacks become pending. The manager enforces a pending
// revocation, and the leader commits it again. While the state merely advances, the copy follows it, so `pki forget`
// works.
//
// Pure. Cost: an update walks the state's revocations and the copy.
#pragma once

#include "common/model/objects/store.h"

struct kept_revocation {
	struct standing standing;
	bool is_pending;
};

struct revocation_copy {
	uint64_t site; // the cluster ID of the state that it was last updated from; 0: it never was
	uint64_t former_site; // the one before that; 0: none
	uint64_t history; // it changes whenever that state is replaced
	uint64_t version;
	uint32_t n;
	uint32_t capacity;
	struct kept_revocation *items; // sorted by ID
};

void revocation_copy_fini(struct revocation_copy *c);

// Appends an item. The caller must call revocation_copy_sort afterwards. Returns ERR_NO_MEMORY if out of memory.
NODISCARD int revocation_copy_append(struct revocation_copy *c, const struct kept_revocation *item);
void revocation_copy_sort(struct revocation_copy *c);

// Updates the copy from the state, whose history is `history`. Returns ERR_NO_MEMORY if out of memory.
NODISCARD int revocation_copy_update(struct revocation_copy *c, const struct store *s, uint64_t history);

// Returns the revocation of this identity that the copy has and the state has lost, or NULL.
const struct standing *revocation_copy_lookup_lost(const struct revocation_copy *c, const struct store *s,
                                                   uint64_t history, const struct identity *who);

// Appends at most `most` changes that give the state its lost revocations back. Returns ERR_NO_MEMORY if out of memory.
NODISCARD int revocation_copy_list_changes(const struct revocation_copy *c, const struct store *s, uint64_t now_ms,
                                           uint32_t most, struct change_list *changes);

// A cut-off of this identity covers the certificates of all operators and viewers. A restore makes one if the
// revocations since its backup are unknown.
extern const struct identity revocation_of_all_persons;
