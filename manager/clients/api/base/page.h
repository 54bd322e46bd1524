// Pages of lists, for operations with ARGS_PAGE. A cursor is the key at which a page begins, so any gateway can continue a list.
#pragma once

#include "manager/clients/api/base/operation.h"

// Takes the items. `next` is "" on the last page.
json_t *page_make(json_t *items, const char *next);

// Queries the page that the arguments ask for, into call->state. It takes at most QUERY_ADDRS_MAX addresses.
NODISCARD int page_query(struct api_call *call, const json_t *args, struct query query, char ret_next[NAME_BYTES]);

// Cuts the page out of a whole list, which it takes. Only for short lists. With a limit, the page is in the order of `key`, a unique string
// field of the items.
json_t *page_cut(json_t *items, const json_t *args, const char *key);
