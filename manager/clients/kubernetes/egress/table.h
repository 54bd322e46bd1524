// The nftables table that carries out a plan. The program nft replaces it in one transaction, and the calls wait for that.
// A plan without rules has no table. The table outlives the process.
#pragma once

#include "manager/clients/kubernetes/core/egress/plan.h"

struct egress_table {
	struct egress_plan plan; // in force. Before the first write it has only the rules that an earlier process left
	bool is_written;
	uint64_t hash;
};

// Reads the rules that an earlier process has left in the kernel. It fails without nft or CAP_NET_ADMIN.
NODISCARD int egress_table_init(struct egress_table *t, struct error *err);
void egress_table_fini(struct egress_table *t);

// Replaces the kernel's table by the plan's, and deletes the tracked flows that would be stuck. On success it takes
// over the plan and clears it.
NODISCARD int egress_table_write(struct egress_table *t, struct egress_plan *plan, struct error *err);

// Returns true if the kernel still has the table that was last written.
bool egress_table_is_intact(const struct egress_table *t);
