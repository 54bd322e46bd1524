// The cluster's nodes with their DIPs, indexed for the mapping. A set never changes and borrows nothing. Making one costs n log n.
#pragma once

#include "manager/kubernetes/core/objects/objects.h"

struct kube_backend {
	char name[KUBE_NAME_BYTES];
	struct ip_addr dips[KUBE_FAMILIES]; // all 0: the node has no DIP of this family that the tenant may use
	bool is_ready;
	bool is_excluded;
};

struct kube_candidate {
	struct ip_addr dip;
	uint16_t weight;
	bool is_ready;
};

// The nodes of one family that are not excluded.
struct kube_candidates {
	uint32_t n;
	uint32_t n_ready;
	struct kube_candidate *items; // sorted and distinct
	const char *stranger; // the first node that is left out because it has no DIP; NULL: none
};

struct kube_node_set {
	uint32_t n;
	struct kube_backend *backends; // sorted by name
	struct kube_candidates candidates[KUBE_FAMILIES];
};

// `dips` are the sorted addresses that Ananta knows and that the tenant may list. Returns NULL when memory is short.
struct kube_node_set *kube_node_set_create(const struct kube_node *const *nodes, uint32_t n_nodes,
                                           const struct ip_addr *dips, uint32_t n_dips);
void kube_node_set_destroy(struct kube_node_set *set);

// Equal sets give equal mappings.
bool kube_node_set_equal(const struct kube_node_set *a, const struct kube_node_set *b);

const struct kube_backend *kube_node_set_lookup(const struct kube_node_set *set, const char *name);
