// Fetches all pages of a query from the managers.
#pragma once

#include "manager/clients/kubernetes/controller/context.h"

struct paged_query {
	struct kube_context *context;
	struct query query; // its addresses are borrowed until on_end
	// May move out what the object owns. An object may come twice. Returns 0 or ERR_NO_MEMORY.
	int (*on_object)(struct change *object, uint64_t version, void *user);
	void (*on_end)(const struct error *err, void *user); // NULL: all pages came. It may start the next query
	void *user;
	uint64_t version; // of the first page
	uint32_t schema; // of the managers' state
	bool is_short; // of memory
};

// Starts fetching the query's pages. The struct must stay in place until `on_end`, which may be called before this
// returns.
void paged_query_start(struct paged_query *q);

// Moves an object into a list. Returns ERR_NO_MEMORY if out of memory.
NODISCARD int paged_query_keep(struct change *object, struct change_list *list);
