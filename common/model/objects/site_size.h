// The limits that have risen with a schema. A stored log must replay alike, so the values of a released schema are
// frozen. Pure.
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

// Returns the limit of a cluster at this schema.
uint32_t site_size_limit(enum site_count what, uint32_t schema);

// Checks that the store has room for one more object. Returns ERR_LIMIT if it has none.
NODISCARD int site_size_check_room(const struct store *store, enum site_count what, struct error *err);
