// Explains a gap to the owner of a cluster: its cause, and the chart's value that mends it.
#pragma once

#include "common/model/objects/announce_gap.h"
#include "manager/clients/kubernetes/core/objects/problem.h"

// Writes the cause and the repair of a gap in the VIP's announcement. Returns buf.
const char *kube_gap_format(enum announce_gap gap, const struct vip_config *vip, char buf[KUBE_PROBLEM_BYTES]);
