// What follows from the rows of common/model/schema_features.h.
#pragma once

#include "common/model/schema_features.h"
#include "common/model/objects/object.h"

extern const struct feature_row features[N_FEATURES];

static inline bool feature_is_enabled(enum feature f, uint32_t schema)
{
	return schema >= features[f].schema;
}

// Returns true if the change uses the feature. Always returns false for a feature that waits.
bool feature_is_used(enum feature f, const struct change *c);

// Returns the refusal of the feature's row if the change uses the feature, and the schema is too low for it.
NODISCARD int feature_check(enum feature f, const struct change *c, uint32_t schema, struct error *err);

// Returns the row of the feature that needs the highest schema among those that these changes use. If there is none, it
// returns the row of FEATURE_NONE, which has SCHEMA_OLDEST.
const struct feature_row *feature_newest(const struct change_list *changes);

// Returns the schema that muxes and agents must know for these changes.
uint32_t feature_node_schema(const struct change_list *changes);
