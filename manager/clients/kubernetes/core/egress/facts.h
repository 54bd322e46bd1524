// What one node must know of the cluster to translate its pods' connections, and to close its unserved UDP ports.
//
// It keeps the Services that have an address, all Nodes, this node's pods, and the slices that name this node: about 500 bytes each.
// A change that leaves these facts as they are costs a binary search, and does not set `has_changed`.
#pragma once

#include "manager/clients/kubernetes/core/objects/objects.h"

enum egress_kind { EGRESS_SERVICES, EGRESS_SLICES, EGRESS_NODES, EGRESS_PODS, EGRESS_KINDS };

struct egress_config { // borrowed
	const char *node;
	const char *class;
	bool is_default_class;
	const struct ip_prefix *exempt; // without host bits
	uint32_t n_exempt;
};

struct egress_pod {
	struct kube_meta meta;
	uint64_t created_ms;
	uint32_t n_addrs; // 0 if it uses the node's network or has finished
	struct ip_addr addrs[KUBE_FAMILIES];
};

struct egress_port {
	uint16_t port;
	uint16_t node_port; // 0: none
};

struct egress_fact {
	char namespace[NAME_BYTES];
	char name[KUBE_NAME_BYTES];
	char service[NAME_BYTES]; // of a slice
	uint64_t created_ms; // of a Service or pod
	bool has_egress; // of a Service
	bool is_proxy; // of a Service: its ipMode
	bool is_serving; // of a slice: a pod on this node serves, even if it is terminating
	bool is_listed; // it was put since the last list began
	uint32_t n_ports;
	struct egress_port *ports; // the UDP ports of a Service of ours with the policy Local; in the fact's own memory
	uint32_t n_prefixes;
	struct ip_prefix prefixes[]; // single addresses, except for a Node's pod networks
};

struct egress_fact_list {
	struct egress_fact **items; // by namespace and name
	uint32_t n;
	uint32_t capacity;
	bool was_complete; // a list has ended
};

struct egress_facts { // starts zeroed, except for `config`
	struct egress_config config;
	struct egress_fact_list lists[EGRESS_KINDS];
	bool has_changed; // the caller clears it
};

void egress_facts_fini(struct egress_facts *f);

// Begins a list of one kind of object, in one namespace or in all for NULL. A list that fails just never ends.
void egress_facts_begin_list(struct egress_facts *f, enum egress_kind kind, const char *namespace);
// Ends a list, and removes the facts in its namespace (all for NULL) that were not put since it began.
void egress_facts_end_list(struct egress_facts *f, enum egress_kind kind, const char *namespace);

// Adds or updates the fact for a Service. Returns 0 or ERR_NO_MEMORY.
// A Service whose annotation is unclear keeps its setting. If it is new to this process, `is_in_force` decides, which
// says whether the kernel already translates to its address.
NODISCARD int egress_facts_put_service(struct egress_facts *f, const struct kube_service *service, bool is_in_force);
// Adds or updates the fact for an EndpointSlice. Returns 0 or ERR_NO_MEMORY.
NODISCARD int egress_facts_put_slice(struct egress_facts *f, const struct kube_slice *slice);
// Adds or updates the fact for a Node. Returns 0 or ERR_NO_MEMORY.
NODISCARD int egress_facts_put_node(struct egress_facts *f, const struct kube_node *node);
// Adds or updates the fact for a pod. Returns 0 or ERR_NO_MEMORY.
NODISCARD int egress_facts_put_pod(struct egress_facts *f, const struct egress_pod *pod);
void egress_facts_remove(struct egress_facts *f, enum egress_kind kind, const struct kube_meta *meta);

const struct egress_fact *egress_facts_lookup(const struct egress_facts *f, enum egress_kind kind,
                                              const char *namespace, const char *name);
