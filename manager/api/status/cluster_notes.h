// Conditions that are no faults, but that an operator should know of: open walls, and an upgrade that is not finalized.
#pragma once

#include <jansson.h>

#include "manager/client/cluster_view.h"

// [{"what": "walls-dips-open", "text": ..}, ..]
json_t *cluster_notes_make(const struct cluster_view *v);
