// The nftables table that carries out a plan. The program nft replaces it in one transaction, and the calls wait for that.
// A plan without rules has no table. The table outlives the process.
#pragma once

#include "manager/clients/kubernetes/core/egress/plan.h"

struct egress_table {
	struct egress_plan plan; // in force. Before the first write it has only the rules that an earlier process left
	bool is_written;
	uint64_t hash;
};

// Reads what an earlier process has left. It fails without nft or CAP_NET_ADMIN.
NODISCARD int egress_table_init(struct egress_table *t, struct error *err);
void egress_table_fini(struct egress_table *t);

// On success it takes over the plan and clears it.
NODISCARD int egress_table_write(struct egress_table *t, struct egress_plan *plan, struct error *err);

// Whether the kernel still has what was last written.
bool egress_table_is_intact(const struct egress_table *t);
