// Decides which pods of this node leave with which address.
//
// An address in a slice counts only if a pod of the Service's namespace has it on this node, because any user can write a slice. Of two
// pods that claim an address, the newer one has it. A pod in several Services takes the oldest one that has an address of its family.
// The plan does not depend on the order in which the facts arrived.
//
// It also closes the UDP ports of Services with the policy Local that no pod serves here. kube-proxy drops their packets silently, and the
// agent needs 30 s to tell that from a quiet pod. After a "port unreachable" it passes the client to another node at once.
#pragma once

#include "manager/clients/kubernetes/core/egress/redirects.h"

struct egress_rule {
	struct ip_addr pod;
	struct ip_addr source;
};

struct egress_closed_port {
	struct ip_addr addr; // the Service's; all 0: it is a node port
	uint32_t port;
};

struct egress_plan { // starts zeroed
	struct egress_rule *rules; // by pod
	uint32_t n_rules;
	// Destinations to leave alone: the configured ones, nodes, pod networks and Services. They are sorted and disjoint. A plan without rules
	// has none, so a node without such pods does no work when they change.
	struct ip_prefix *exempt;
	uint32_t n_exempt;
	struct egress_closed_port *closed;
	uint32_t n_closed;
	struct egress_redirects redirects; // the caller adds them
	uint32_t n_contested; // pod addresses to which a younger Service would give another source
};

// Computes the node's rules, exempt destinations and closed ports from the facts. Returns 0 or ERR_NO_MEMORY.
NODISCARD int egress_plan_make(const struct egress_facts *f, struct egress_plan *ret_plan);
void egress_plan_fini(struct egress_plan *plan);

// Returns true if both plans yield the same nftables table.
bool egress_plan_equal(const struct egress_plan *a, const struct egress_plan *b);
bool egress_plan_has_source(const struct egress_plan *plan, const struct ip_addr *source);
