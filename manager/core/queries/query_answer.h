// One page of the answer to a query (common/model/objects/query.h), as far as the reader may see it.
//
// The leader keeps nothing between pages. An object and what comes with it are in one page, and so of one version. An object that is
// selected during the whole listing is found exactly once. Cost: QUERY_PAGE_WORK, plus that of the page's last object.
#pragma once

#include "common/model/objects/query.h"
#include "manager/core/state/cluster_state.h"

// Work is counted in units of about one microsecond: a look-up is 1.
#define QUERY_PAGE_WORK 8192
#define QUERY_OBJECT_WORK 4 // to copy and encode a small object

struct query_answer {
	struct change_list objects; // puts, each once
	struct query_page page;
	bool
		is_private; // nothing was found yet, and page.next is a key that the reader must not learn: go on from there without answering
	uint32_t work;
};

// Builds one page of the answer to a query. It changes nothing in the state but the set of dirty VIPs (dirty_vips.h).
// On success the caller owns the objects. Fails with ERR_INVALID or ERR_NO_MEMORY.
NODISCARD int query_answer(struct cluster_state *state, const struct identity *who, const struct query *q,
                           struct query_answer *ret_answer, struct error *err);
