// The keys that a query may select, in ascending order, from the narrowest source that has them: the query's own list, an index, or the store.
//
// A step costs O(log n). Good until the state changes.
#pragma once

#include "common/model/objects/query.h"
#include "manager/core/distribution/sight.h"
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

// ERR_INVALID: the selector does not go with the kind. ERR_NO_MEMORY. For query_keys_fini on success only.
NODISCARD int query_keys_init(struct query_keys *k, const struct sight *sight, const struct query *q,
                              struct error *err);
void query_keys_fini(struct query_keys *k);

// False after the last one. *ret_is_selected: the object exists, selector and filter mean it, and the reader may see it. QUERY_TROUBLE selects
// the VIPs that are in doubt (vip_doubts.h).
bool query_keys_next(struct query_keys *k, struct object_key *ret_key, bool *ret_is_selected);

// A set that has all VIPs, groups or DIPs that a tenant's certificate sees, so that it need not search the cluster. False: it is another
// reader, there are more than QUERY_OWN_MAX, or memory is short.
bool query_keys_list_own(const struct sight *sight, enum object_kind kind, struct addr_list *ret_list);

// Makes a name the cursor right behind itself.
void query_keys_skip_name(char name[NAME_BYTES]);
