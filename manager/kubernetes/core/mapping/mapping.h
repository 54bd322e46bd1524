// Maps the Services of one address to a VIP for each family. docs/reference/kubernetes.md has the rules.
//
// The result does not depend on the order of members, slices or pods. Mapping it again as `present` changes nothing.
// Cost: the members' ports times their pods or chosen nodes. Only a subset that needs another node looks at all nodes.
#pragma once

#include "common/model/pools/pool.h"
#include "manager/kubernetes/core/mapping/node_set.h"

#define KUBE_MAX_NODES_DEFAULT 16
#define KUBE_PROXY_HEALTH_PORT 10256
#define KUBE_UID_LABEL "ananta.io/cluster-uid"
#define KUBE_REASON_SINGLE_STACK "SingleStack" // the only problem that leaves a Service with all that it needs

struct kube_mapping_config {
	char tenant[NAME_BYTES];
	char cluster[NAME_BYTES];
	char owner[NAME_BYTES];
	char cluster_uid[LABEL_VALUE_BYTES];
	char pool[NAME_BYTES]; // "": the pool "default"
	uint32_t max_nodes; // at least 1
	uint16_t proxy_health_port; // for the policy Cluster; 0: probe TCP node ports instead
};

// What a Service gets.
struct kube_outcome {
	bool has_family[KUBE_FAMILIES]; // that VIP's address belongs into its status. With neither, `problems` says why
	bool is_proxy; // ipMode
	struct kube_problems problems;
};

struct kube_member {
	const struct kube_service *service;
	const struct kube_slice *const *slices; // of both families
	uint32_t n_slices;
	struct kube_outcome outcome; // kube_map writes it
};

struct kube_group {
	const struct kube_mapping_config *config;
	const struct kube_node_set *nodes;
	const struct pool *const *pools; // those that the tenant may use
	uint32_t n_pools; // 0: they are unknown
	const char *name; // of the VIPs
	const struct vip_config *present[KUBE_FAMILIES]; // NULL: none. It may have another name
	struct kube_member *members; // the wanted Services
	uint32_t n_members;
};

// Both documents are validated, and the caller destroys them.
struct kube_mapped {
	// It has the address and pool of the present VIP. Without one, it has the requested address or is unplaced. NULL: there should be no VIP.
	struct vip_config *vip;
	// The same at the other address or pool that the Services now request; else NULL. Delete the present VIP and put this one in one
	// transaction. While the managers refuse that, `vip` holds.
	struct vip_config *moved;
};

// CLUSTER/NAMESPACE/SERVICE, or CLUSTER/NAMESPACE/_KEY for a shared address. Returns buf.
const char *kube_vip_name(const char *cluster, const struct kube_service *s, char buf[VIP_NAME_BYTES]);

// Returns 0 or ERR_NO_MEMORY. Everything else is a problem in an outcome.
NODISCARD int kube_map(const struct kube_group *group, struct kube_mapped ret_mapped[KUBE_FAMILIES]);
void kube_mapped_fini(struct kube_mapped mapped[KUBE_FAMILIES]);

// What to put while the managers refuse `wanted`: the present VIP, whose existing ports and egress follow the pods. NULL when memory is short.
struct vip_config *kube_vip_fallback(const struct vip_config *present, const struct vip_config *wanted);
