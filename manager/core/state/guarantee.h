// The guaranteed shares of something that the managers hand out to tenants (docs/reference/limits.md).
//
// A quarter of it is divided evenly among the tenants, and each gets at least one. A tenant may take more, as long as
// the shares that the others have not used stay free. At most half is kept free in this way.
// Pure. Cost: O(log n) for each holding that is added, and O(n) for a decision.
#pragma once

#include "common/base/error.h"
#include "manager/core/state/name_table.h"

struct guarantee {
	uint64_t capacity;
	int64_t n_free; // after the change that is to be decided, like the holdings. Negative if it is overbooked
	uint32_t n_tenants;
	struct name_table holdings;
};

void guarantee_fini(struct guarantee *g);

// Returns one tenant's share.
uint64_t guarantee_share(const struct guarantee *g);

// Returns true if the decision depends on the holdings. Otherwise it is yes, and they need not be added.
bool guarantee_is_tight(const struct guarantee *g);

// Adds to what a tenant holds. Fails with ERR_NO_MEMORY.
NODISCARD int guarantee_add(struct guarantee *g, const char *tenant, uint64_t n, struct error *err);

// Returns true if the tenant may hold as much as was added for it.
bool guarantee_admits(const struct guarantee *g, const char *tenant);
