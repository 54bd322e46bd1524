// The cluster's nodes with their DIPs, indexed for the mapping. A set never changes and borrows nothing. Making one costs n log n.
//
// The policy Cluster uses the nodes of the best rank that has a live agent, and those of better ranks. So an agent's
// restart changes no VIP while other nodes of its rank work, and cordoned nodes take over when the last other one fails.
#pragma once

#include "manager/clients/kubernetes/core/objects/objects.h"

// An address that Ananta knows, and that the tenant may list.
struct kube_dip {
	struct ip_addr addr; // as its node knows it
	struct ip_addr member_dip; // the DIP, if `addr` is a private address; else all 0
	char host[NAME_BYTES];
	bool is_server; // and no VM
	bool is_gone; // its host
	bool has_mux; // likewise, as far as the controller has seen
};

struct kube_backend {
	char name[KUBE_NAME_BYTES];
	char host[NAME_BYTES]; // of its DIPs
	struct ip_addr dips[KUBE_FAMILIES]; // all 0: the node has no DIP of this family that the tenant may use
	bool is_vm;
	bool has_mux;
	bool is_unready;
	bool is_excluded; // it is leaving, or has the label while a node without it has a DIP
	bool is_candidate[KUBE_FAMILIES];
};

struct kube_candidate {
	struct ip_addr dip;
	uint16_t weight;
};

// The nodes of one family that get new connections.
struct kube_candidates {
	uint32_t n;
	struct kube_candidate *items; // sorted and distinct
	bool are_few; // most nodes with a DIP have a worse rank
	const char *stranger; // the first node that is left out because it has no DIP; NULL: none
};

struct kube_node_set {
	uint32_t n;
	struct kube_backend *backends; // sorted by name
	struct kube_candidates candidates[KUBE_FAMILIES];
	// For `serve: holder`: the candidates that have a mux, and all usable nodes that have one.
	struct kube_candidates best_holders[KUBE_FAMILIES];
	struct kube_candidates holders[KUBE_FAMILIES];
	bool has_vms; // among the nodes that are not excluded
};

// Builds the set from the nodes and the DIPs, which must be sorted. Returns NULL if out of memory.
struct kube_node_set *kube_node_set_create(const struct kube_node *const *nodes, uint32_t n_nodes,
                                           const struct kube_dip *dips, uint32_t n_dips);
void kube_node_set_destroy(struct kube_node_set *set);

// Returns true if both sets have the same backends, and so give equal mappings.
bool kube_node_set_equal(const struct kube_node_set *a, const struct kube_node_set *b);

const struct kube_backend *kube_node_set_lookup(const struct kube_node_set *set, const char *name);
