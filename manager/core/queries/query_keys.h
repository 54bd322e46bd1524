// The keys that a query may select, in ascending order, from the narrowest source that has them: the query's own list, an index, or the store.
//
// A step costs O(log n). Good until the state changes.
#pragma once

#include "common/model/objects/query.h"
#include "manager/core/distribution/visibility.h"
#include "manager/core/queries/query_filter.h"
#include "manager/core/state/addr_list.h"

#define QUERY_OWN_MAX 4096

struct query_keys {
	const struct sight *sight;
	const struct query *query;
	struct query_matcher matcher;
	bool has_list;
	struct addr_list list;
	const struct addr_index *index; // NULL: none
	uint64_t index_key;
	const struct ip_addr *holders[QUERY_DIPS_MAX]; // of a QUERY_DIP: the next VIP of each DIP; NULL: none
	struct object_key from; // the next key is not below this one
	bool is_over;
};

// Starts an iteration over the keys that the query may select. Call query_keys_fini only after a success.
// Returns ERR_INVALID if the selector does not go with the kind, and ERR_NO_MEMORY if out of memory.
NODISCARD int query_keys_init(struct query_keys *k, const struct sight *sight, const struct query *q,
                              struct error *err);
void query_keys_fini(struct query_keys *k);

// Gets the next candidate key, and returns false after the last one. *ret_is_selected is true if the object exists,
// matches the selector and the filter, and is visible to the reader. QUERY_TROUBLE selects the dirty VIPs
// (dirty_vips.h).
bool query_keys_next(struct query_keys *k, struct object_key *ret_key, bool *ret_is_selected);

// Builds a set that includes all VIPs, groups or DIPs that a tenant's certificate sees, so that its query need not
// search the cluster. Returns false if the reader is not a tenant, if there are more than QUERY_OWN_MAX, or if out of
// memory.
bool query_keys_list_own(const struct sight *sight, enum object_kind kind, struct addr_list *ret_list);

// Turns a name into the cursor that sorts directly after that name.
void query_keys_skip_name(char name[NAME_BYTES]);
