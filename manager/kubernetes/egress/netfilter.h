// What egress asks of netfilter directly, by netlink. It needs CAP_NET_ADMIN. Errors are ERR_IO.
#pragma once

#include "manager/kubernetes/core/egress/plan.h"

#define EGRESS_TABLE "ananta-egress" // of the family inet

// A hash of the table's flags and rules, or 0 if it has no rules. Its cost does not grow with the other tables' rules.
NODISCARD int netfilter_hash_table(uint64_t *ret_hash, struct error *err);

// Deletes the tracked flows, other than TCP, that were translated to a source of `old` which `plan` lacks. Ananta no longer serves that
// source here, and a UDP flow that keeps sending would keep it for ever.
NODISCARD int netfilter_forget_flows(const struct egress_plan *old, const struct egress_plan *plan, struct error *err);
