// A model of the API server: objects with versions and finalizers, and watches that lag.
#pragma once

#include "manager/clients/kubernetes/core/sync/sync.h"

#define API_SERVICES 5000
#define API_NODES 500
#define POD_NODES 4 // a Service has pods on so many nodes at most

// The N-th is called "sN", and has the port 1000 + N.
struct service {
	bool exists;
	struct kube_service object; // without its lists and strings, which follow
	const char *class;
	struct kube_port ports[2];
	struct kube_ingress ingress[KUBE_FAMILIES];
	char message[KUBE_WRITE_MESSAGE_BYTES];
	uint32_t first_node;
	uint8_t pods[POD_NODES];
};

extern struct api {
	uint64_t version;
	uint32_t n_services; // beyond which none has existed
	struct service services[API_SERVICES];
	bool has_node[API_NODES];
} api;

struct ip_addr api_node_addr(uint32_t node, enum kube_family f);
void api_set_node(uint32_t node, bool exists);

// With the policy Local and one pod. It exists after api_save.
struct service *api_draft(uint32_t number);
void api_save(struct service *v);
void api_save_pods(const struct service *v);
void api_delete(struct service *v);

// Sends an event about the namespace "shop". Lists have no namespaces.
void api_save_namespace(const struct kube_labels *labels);

// False: the watch has no event.
bool api_deliver(struct kube_sync *s, enum kube_source source);

// Begins a list with the objects below this number, and drops the watch's events.
void api_list(struct kube_sync *s, enum kube_source source, uint32_t end);

void api_end(void);
