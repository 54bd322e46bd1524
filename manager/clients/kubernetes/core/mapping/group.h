// The input of the mapping: the Services of one address, and their surroundings.
#pragma once

#include "common/model/pools/pool.h"
#include "manager/clients/kubernetes/core/mapping/node_set.h"
#include "manager/clients/kubernetes/core/objects/pool_policy.h"

#define KUBE_MAX_NODES_DEFAULT 16
#define KUBE_PROXY_HEALTH_PORT 10256
#define KUBE_UID_LABEL "ananta.io/cluster-uid"
#define KUBE_REASON_SINGLE_STACK "SingleStack" // the only problem that leaves a Service with all that it needs

// Pools, by their index in kube_group.pools. An index from LIMIT_POOLS on is in no set.
struct kube_pool_set {
	uint64_t words[LIMIT_POOLS / 64];
};

static inline bool kube_pool_set_has(const struct kube_pool_set *set, uint32_t i)
{
	return i < LIMIT_POOLS && (set->words[i / 64] >> i % 64 & 1) != 0;
}

static inline void kube_pool_set_add(struct kube_pool_set *set, uint32_t i)
{
	if (i < LIMIT_POOLS)
		set->words[i / 64] |= 1ULL << i % 64;
}

struct kube_mapping_config {
	char tenant[NAME_BYTES];
	char cluster[NAME_BYTES];
	char owner[NAME_BYTES];
	char cluster_uid[LABEL_VALUE_BYTES];
	char pool[NAME_BYTES]; // "": the pool "default"
	char network[NAME_BYTES]; // the private network whose members the nodes are; "": none
	struct kube_pool_policies pools;
	bool limits_egress;
	char egress_namespaces[KUBE_EGRESS_NAMESPACES_MAX * NAME_BYTES]; // a list, which counts with `limits_egress`
	uint32_t max_nodes; // at least 1
	uint16_t proxy_health_port; // for the policy Cluster; 0: probe TCP node ports instead
	struct kube_defaults defaults;
};

// What a Service gets.
struct kube_outcome {
	bool has_family[KUBE_FAMILIES]; // that VIP's address belongs into its status. With neither, `problems` says why
	bool is_admitted[KUBE_FAMILIES]; // it may use that VIP, if there can be one
	bool is_proxy; // ipMode
	struct kube_problems problems;
	struct kube_problems advice; // how other pools could give the addresses that it lacks. It ends the message
};

struct kube_member {
	const struct kube_service *service;
	const struct kube_slice *const *slices; // of both families
	uint32_t n_slices;
	struct ip_addr addrs[KUBE_FAMILIES]; // those that its status has, or is about to get; all 0: none
	uint64_t port_edit; // orders the edits that added a port to a Service; 0: none was seen
	bool awaits_proxy; // kube-proxy may still lack the rules for its address
	bool is_guest; // it has left the group, and stays on its VIP only until it has another
	struct kube_outcome outcome; // kube_map writes it
};

struct kube_group {
	const struct kube_mapping_config *config;
	const struct kube_node_set *nodes;
	const struct pool *const *pools; // those that the tenant may use, by name
	uint32_t n_pools; // 0: they are unknown
	bool awaits_finalize; // the site is below SCHEMA_OWNER_REPORTS
	bool lacks_affinity_timeouts; // it is below SCHEMA_EXPLICIT, and an unchanged Service must not raise it
	struct kube_pool_set full[KUBE_FAMILIES]; // those in which the managers have found no address for the group
	const char *name; // of the VIPs
	const struct vip_config *present[KUBE_FAMILIES]; // NULL: none. It may have another name
	struct kube_member *members; // the wanted Services
	uint32_t n_members;
};
