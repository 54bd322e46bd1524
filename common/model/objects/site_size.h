// The limits that have risen with a schema. Replicas of all releases must refuse alike, so the values of a released
// schema are frozen. Pure.
#pragma once

#include "common/model/objects/store.h"

enum site_count {
	SITE_HOSTS,
	SITE_MUXES,
	SITE_VIPS,
	SITE_DIPS,
	SITE_GRANTS,
	SITE_REVOCATIONS,
	SITE_LEASE_RUNS,
	SITE_COUNTS,
};

struct site_size {
	uint32_t n[SITE_COUNTS];
};

// Counts the objects of a store. The store has no leases, so their count is 0.
struct site_size site_size_of(const struct store *store);

// Returns the limit of a cluster at this schema.
uint32_t site_size_limit(enum site_count what, uint32_t schema);

// Checks that the store has room for one more object. Returns ERR_LIMIT if it has none.
NODISCARD int site_size_check_room(const struct store *store, enum site_count what, struct error *err);
