// Holds objects against the filter of a query.
//
// The text is looked for in these, in any case:
//   VIP        address, NAME@TENANT
//   DIP        address, the VM's name
//   host, mux  name, addresses
//   group      TENANT/NAME
//   network    NAME@TENANT, subnets
//   others     the name in their key
// The address of a member or a private VIP is ADDRESS%NETWORK@TENANT, or its DIP.
#pragma once

#include "common/model/objects/query.h"
#include "manager/core/networks/block_index.h"

struct query_matcher {
	const struct query_filter *filter;
	struct selector selector;
	bool may_be_address; // the text
	bool has_range;
	struct addr_range range; // that the text names
	const struct block_index *blocks; // the leader sets it. Without it, any text passes a private VIP
};

// Initializes a matcher, which borrows the filter. Returns ERR_INVALID if the filter's labels are not a valid selector.
NODISCARD int query_matcher_init(struct query_matcher *m, const struct query_filter *filter, struct error *err);

// Returns true if the object passes the filter. It ignores is_impaired, which depends on other objects.
bool query_matcher_passes(const struct query_matcher *m, enum object_kind kind, const void *object);

// Returns true if the text is an address, a prefix or a range that overlaps this range, or else a part of its first
// address.
bool query_matcher_has_range(const struct query_matcher *m, struct addr_range range);

// Copies a user's search text into a member of a filter, without the spaces around it. Text that no name can contain is
// replaced by text that finds nothing.
void query_filter_set_text(char *member, size_t size, const char *text);

// Returns true if `name` contains `text`, ignoring case.
bool query_text_is_in(const char *text, const char *name);
