// Counts a reader's VIPs by their health and names the worst, so that an overview need not fetch all broken ones.
//
// cluster_state.graded has an entry for each VIP that was not whole when it was last graded. A change leaves the VIPs
// that it may affect ungraded (dirty_vips.h), and the next count grades them. None of this is replicated, so a new
// leader grades each VIP once.
// Cost: at most QUERY_PAGE_WORK for grading, and one pass over the entries and the findings. Memory: about 56 bytes an entry.
#pragma once

#include "manager/core/health/traffic_evaluator.h"

// Fills an empty reply with the counts of VIPs by health and with the first faults. While VIPs remain ungraded, the
// reply stays empty. Returns ERR_NO_MEMORY if out of memory. The caller frees `items` and `census.worst` either way.
NODISCARD int vip_grade_counts_collect(struct cluster_state *state, const struct sight *sight,
                                       const struct traffic_judge *judge, struct traffic_findings *reply);
