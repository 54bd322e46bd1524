// Conditions that are not faults, but that an operator should know of, such as open protections and an unfinalized upgrade.
#pragma once

#include <jansson.h>

#include "manager/clients/api/status/summary.h"

// Returns the notes that follow from the managers' own answers, as [{"what": "walls-dips-open", "text": ..}, ..].
json_t *cluster_notes_make(const struct cluster_view *v);

// Returns the notes of cluster_notes_make, together with those that need the leader's state.
json_t *cluster_notes_of_site(const struct status_facts *facts, const struct status_summary *summary);
