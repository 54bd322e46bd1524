// The parts of Services, EndpointSlices, Nodes and namespaces that Ananta needs. decode/ makes them from JSON.
//
// Each object owns its lists and strings, which come from common/base/memory.h. A zero member is the API's default.
#pragma once

#include "common/model/vip.h"
#include "manager/clients/kubernetes/core/objects/options.h"
#include "manager/clients/kubernetes/core/objects/problem.h"
#include "manager/clients/kubernetes/core/objects/selector.h"

#define KUBE_CLASS "ananta.io/load-balancer"
#define KUBE_FINALIZER "ananta.io/load-balancer"
#define KUBE_CONDITION "ananta.io/Ready"
#define KUBE_CONDITION_KUBE_VIP "ananta.io/FromKubeVIP" // the Service came to Ananta with kube-vip's annotations
// `helm uninstall` leaves this annotation.
#define KUBE_LAST_ADDRESSES "status.ananta.io/last-addresses"

#define KUBE_NAME_BYTES 254 // a DNS subdomain. The names of namespaces, Services and ports fit into NAME_BYTES
#define KUBE_SHARE_BYTES 63
#define KUBE_SHARE_WITH_BYTES 256
#define KUBE_EGRESS_NAMESPACES_MAX 16 // each costs a watch on every node

enum kube_family { KUBE_IPV4, KUBE_IPV6 };
#define KUBE_FAMILIES 2

static inline enum kube_family kube_family_of(const struct ip_addr *a)
{
	return ip_addr_is_v4(a) ? KUBE_IPV4 : KUBE_IPV6;
}

static inline const char *kube_family_name(enum kube_family family)
{
	return family == KUBE_IPV4 ? "IPv4" : "IPv6";
}

// The first member of each object.
struct kube_meta {
	char namespace[NAME_BYTES]; // "" for a Node or a namespace
	char name[KUBE_NAME_BYTES];
	char uid[NAME_BYTES];
	char version[NAME_BYTES]; // resourceVersion
};

struct kube_port {
	char name[NAME_BYTES]; // may be ""
	uint8_t protocol; // IP_PROTO_TCP, IP_PROTO_UDP, or 0 for any other
	uint16_t port;
	uint16_t node_port; // 0: none
};

struct kube_options {
	char pool[NAME_BYTES];
	struct ip_addr addresses[KUBE_FAMILIES]; // also from spec.loadBalancerIP; all 0: any
	char share[KUBE_SHARE_BYTES];
	char share_namespace[NAME_BYTES]; // to which the key belongs; "": the Service's own
	char share_with[KUBE_SHARE_WITH_BYTES]; // a list of the other namespaces that may use the key
	bool is_share_optional; // as in MetalLB and kube-vip: the key only permits sharing, and holds in all namespaces
	bool is_of_kube_vip; // it has annotations of kube-vip, and they count
	uint64_t values[KUBE_OPTIONS]; // of the other options; 0 unless they are set. Of a name, its offset in `texts`
	char texts[KUBE_OPTION_TEXT_BYTES];
	bool is_set[KUBE_OPTIONS];
	bool is_unclear[KUBE_OPTIONS]; // the value is bad or the key misspelt, so the setting in force stays
};

struct kube_ingress {
	struct ip_addr addr; // all 0: the entry has no address
	bool is_proxy;
};

struct kube_condition {
	bool is_present;
	bool is_true;
	char reason[NAME_BYTES];
	char since[NAME_BYTES]; // lastTransitionTime
	char *message; // NULL unless is_present
};

struct kube_namespace {
	struct kube_meta meta;
	struct kube_labels labels;
};

struct kube_service {
	struct kube_meta meta;
	struct kube_labels labels; // only with is_load_balancer
	const struct kube_namespace *namespace; // kube_sync sets and owns it; NULL: unknown
	uint64_t created_ms;
	bool is_deleting;
	bool has_finalizer; // KUBE_FINALIZER
	bool is_unreadable; // the spec cannot be trusted, so the Service's VIPs must stay as they are
	bool is_load_balancer;
	uint32_t affinity_timeout_s; // 0: none
	char *class; // NULL: none
	uint32_t n_families; // 1 or 2
	enum kube_family families[KUBE_FAMILIES]; // the primary one first
	bool prefers_dual_stack; // one of the two families is enough
	bool is_local; // externalTrafficPolicy
	bool has_affinity;
	uint16_t health_port; // healthCheckNodePort
	uint32_t n_ports;
	struct kube_port *ports;
	const struct kube_port **sorted_ports; // an index of `ports`, or NULL if there are few
	bool is_restricted; // only `ranges` may connect, even if there are none
	uint32_t n_ranges;
	struct ip_prefix *ranges; // sorted, distinct, and without host bits
	struct kube_options options;
	struct kube_problems *problems; // those that decoding found; NULL: none
	uint32_t n_ingress;
	struct kube_ingress *ingress;
	bool has_last_addrs; // KUBE_LAST_ADDRESSES
	struct ip_addr last_addrs[KUBE_FAMILIES]; // all 0: none
	struct kube_condition condition; // KUBE_CONDITION
	bool came_from_kube_vip; // it has KUBE_CONDITION_KUBE_VIP
};

// One pod.
struct kube_endpoint {
	struct ip_addr addr;
	char *node; // NULL: unknown
	bool is_ready;
	bool is_serving;
	bool is_terminating;
};

struct kube_slice {
	struct kube_meta meta;
	char service[NAME_BYTES]; // "": it belongs to none
	enum kube_family family;
	uint32_t n_ports;
	struct kube_port *ports;
	uint32_t n_endpoints; // 0 in a slice of host names
	struct kube_endpoint *endpoints;
};

// How well a node is suited to forward new connections, the best first.
enum kube_node_rank {
	KUBE_NODE_READY,
	KUBE_NODE_CORDONED, // it works, but may soon be shut down
	KUBE_NODE_UNREADY, // or without a pod network
	KUBE_NODE_LEAVING, // it is being deleted, and gets none
};

struct kube_node {
	struct kube_meta meta;
	enum kube_node_rank rank;
	bool is_labelled; // with exclude-from-external-load-balancers
	uint32_t n_addresses;
	struct ip_addr *addresses; // its possible DIPs, best first: ananta.io/addresses, InternalIP, ExternalIP
	uint32_t n_pod_cidrs;
	struct ip_prefix pod_cidrs[KUBE_FAMILIES];
};

// Frees a Service. Like the other kube_*_destroy functions here, it accepts NULL.
void kube_service_destroy(struct kube_service *s);
void kube_slice_destroy(struct kube_slice *s);
void kube_node_destroy(struct kube_node *n);
void kube_namespace_destroy(struct kube_namespace *n);

// Compares two versions of a node, and ignores `meta`. A heartbeat leaves it equal.
bool kube_node_equal(const struct kube_node *a, const struct kube_node *b);

bool kube_service_has_family(const struct kube_service *s, enum kube_family family);

// Orders two ports by their number and then their protocol. The arguments are pointers to pointers to ports.
int kube_port_compare_pointed(const void *a, const void *b);
// Returns true if the Service has a port with the protocol and number of `like`.
bool kube_service_has_port(const struct kube_service *s, const struct kube_port *like);

// Returns true if the pattern is the name of a namespace, or the beginning of such names followed by a *.
bool kube_pattern_is_valid(const char *pattern);
bool kube_pattern_matches(const char *pattern, const char *name);
// Returns true if any pattern in the list matches the name.
bool kube_patterns_match(const char *list, const char *name);

// Returns true if this controller should serve the Service. `class` may be a list. A Service that is being deleted is
// not wanted. An unreadable one is wanted if its finalizer or condition is ours.
bool kube_service_is_wanted(const struct kube_service *s, const char *class, bool is_default_class);
