// Conditions that are no faults, but that an operator should know of: open walls, and an upgrade that is not finalized.
#pragma once

#include "manager/client/cluster_view.h"
#include "manager/cli/shell/command.h"

// [{"what": "walls-dips-open", "text": ..}, ..]
json_t *cluster_notes_make(const struct cluster_view *v);

// Each note on a line of its own, after `before`.
void cluster_notes_print(const struct cluster_view *v, const char *before, FILE *out);
