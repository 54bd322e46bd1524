// Pages of lists, for operations with ARGS_PAGE. A cursor is the key at which a page begins, so any gateway can continue a list.
#pragma once

#include "manager/clients/api/base/operation.h"

// Returns a Page with these items, and takes ownership of them. `next` is the next page's cursor, or "" on the last
// page.
json_t *page_make(json_t *items, const char *next);

// Fetches the page that the arguments "cursor" and "limit" select into call->state, and writes the next page's cursor
// to `ret_next`. The query may have at most QUERY_ADDRS_MAX addresses.
NODISCARD int page_query(struct api_call *call, const json_t *args, struct query query, char ret_next[NAME_BYTES]);

// Returns the requested page of a complete list, and takes ownership of the list. This suits only short lists. With a
// limit, the page is sorted by `key`, a string field that is unique among the items.
json_t *page_cut(json_t *items, const json_t *args, const char *key);
