// What egress asks of netfilter directly, by netlink. It needs CAP_NET_ADMIN. Errors are ERR_IO.
#pragma once

#include "manager/clients/kubernetes/core/egress/plan.h"

#define EGRESS_TABLE "ananta-egress" // of the family inet

// Computes a hash of the table's flags and rules, or 0 if it has no rules. The cost does not grow with the other
// tables' rules.
NODISCARD int netfilter_hash_table(uint64_t *ret_hash, struct error *err);

// Deletes the conntrack entries that would be stuck after a change of plan, since a tracked flow keeps its source for
// as long as it sends. These are flows from a source of `old` that `plan` lacks, and unanswered flows that began before
// their pod's rule. Their next packet meets the new rules. Established TCP connections stay.
NODISCARD int netfilter_forget_flows(const struct egress_plan *old, const struct egress_plan *plan, struct error *err);
