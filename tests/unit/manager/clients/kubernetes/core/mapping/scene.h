// The Services of one address, with nodes and pods. JSON is written with ' in place of ".
//
// Node i is called n<i>, and has the addresses 10.0.0.0 + i and fd00:: + i. Service i is called s<i>, and s0 is the oldest.
#pragma once

#include "manager/clients/kubernetes/core/mapping/mapping.h"
#include "manager/clients/kubernetes/decode/decode.h"
#include "tests/support/suite.h"

#define SCENE_NODES 4200
#define SCENE_SERVICES 2
#define SCENE_SLICES 3

#define LOCAL "'externalTrafficPolicy':'Local','healthCheckNodePort':32000"
#define DUAL "'ipFamilies':['IPv4','IPv6']"

struct scene {
	struct kube_mapping_config config;
	bool awaits_finalize;
	bool lacks_affinity_timeouts;
	uint32_t n_nodes; // from 1
	struct scene_node {
		enum kube_node_rank rank;
		bool is_labelled;
		bool is_unknown[KUBE_FAMILIES];
		bool is_gone;
		bool is_server;
		bool has_mux;
	} nodes[SCENE_NODES + 1];
	struct kube_service *services[SCENE_SERVICES];
	struct kube_slice *slices[SCENE_SLICES]; // of s0
	// The results of scene_map:
	struct kube_mapped mapped[KUBE_FAMILIES];
	struct kube_outcome outcomes[SCENE_SERVICES];
};

extern struct scene scene;

void scene_begin(uint32_t n_nodes);
json_t *scene_json(const char *format, ...) __attribute__((format(printf, 1, 2)));

// Sets Service i. The members of `spec` replace those of a Service with TCP port 80 and node port 30080.
struct kube_service *scene_service(uint32_t i, const char *annotations, const char *spec);

// Gives the Service TCP ports from 1 on.
void scene_ports(struct kube_service *s, uint32_t n);

// Sets slice i, for the unnamed TCP port. `pods` is like "1@2 3@2u": pod 1 and pod 3 are on node 2. A letter means unready, terminating or gone.
struct kube_slice *scene_slice(uint32_t i, const char *pods);

// Maps with the last result as the present VIPs, and places new ones at 203.0.113.1 and 2001:db8::1. Returns the IPv4 VIP.
// It also checks that the reverse order of the input, and a second mapping, give the same documents.
struct vip_config *scene_map(void);

// Fails each allocation of a mapping in turn, and returns their number.
uint32_t scene_map_without_memory(void);

// "1 2*3": node 1 with weight 1, and node 2 with weight 3.
const char *scene_dips(const struct endpoint *e);
const char *scene_reasons(uint32_t service);
const char *scene_place(const struct vip_config *vip);
uint32_t scene_node_of(const struct ip_addr *dip);
