#include "tests/unit/manager/clients/kubernetes/core/sync/api.h"

#include "common/base/memory.h"
#include "common/packet/headers.h"
#include "tests/unit/manager/objects.h"

struct api api;

static struct watch {
	uint32_t n;
	uint32_t n_delivered;
	uint32_t capacity;
	struct watched {
		void *object;
		bool is_deleted;
	} * events;
} watches[KUBE_SOURCE_MANAGERS];

static void emit(enum kube_source source, void *object, bool is_deleted)
{
	struct watch *w = &watches[source];
	w->events = memory_grow(w->events, w->n, &w->capacity, sizeof *w->events);
	w->events[w->n++] = (struct watched){ object, is_deleted };
}

static void drop_events(enum kube_source source)
{
	struct watch *w = &watches[source];
	for (uint32_t i = w->n_delivered; i < w->n; i++) {
		if (source == KUBE_SOURCE_SERVICES)
			kube_service_destroy(w->events[i].object);
		else if (source == KUBE_SOURCE_SLICES)
			kube_slice_destroy(w->events[i].object);
		else if (source == KUBE_SOURCE_NAMESPACES)
			kube_namespace_destroy(w->events[i].object);
		else
			kube_node_destroy(w->events[i].object);
	}
	memory_free(w->events);
	*w = (struct watch){ 0 };
}

bool api_deliver(struct kube_sync *s, enum kube_source source)
{
	struct watch *w = &watches[source];
	if (w->n_delivered == w->n)
		return false;
	const struct watched e = w->events[w->n_delivered++];
	if (source == KUBE_SOURCE_SERVICES)
		kube_sync_on_service(s, e.object, e.is_deleted);
	else if (source == KUBE_SOURCE_SLICES)
		kube_sync_on_slice(s, e.object, e.is_deleted);
	else if (source == KUBE_SOURCE_NAMESPACES)
		kube_sync_on_namespace(s, e.object, e.is_deleted);
	else
		kube_sync_on_node(s, e.object, e.is_deleted);
	return true;
}

static char *copy_text(const char *text)
{
	return memory_copy(text, strlen(text) + 1);
}

struct ip_addr api_node_addr(uint32_t node, enum kube_family f)
{
	struct ip_addr addr = addr_of(f == KUBE_IPV4 ? "10.1.0.0" : "2001:db8:1::");
	addr.bytes[14] = (uint8_t)(node / 250);
	addr.bytes[15] = (uint8_t)(node % 250 + 1);
	return addr;
}

void api_set_node(uint32_t node, bool exists)
{
	const struct ip_addr addrs[] = { api_node_addr(node, KUBE_IPV4), api_node_addr(node, KUBE_IPV6) };
	struct kube_node n = { .n_addresses = 2, .addresses = memory_copy(addrs, sizeof addrs) };
	(void)text_format(n.meta.name, sizeof n.meta.name, "n%u", node);
	api.has_node[node] = exists;
	emit(KUBE_SOURCE_NODES, memory_copy(&n, sizeof n), !exists);
}

void api_save_pods(const struct service *v)
{
	char node[NAME_BYTES];
	for (enum kube_family f = 0; f < KUBE_FAMILIES; f++) {
		struct kube_slice s = {
			.meta = v->object.meta, .family = f, .n_ports = 2, .ports = memory_copy(v->ports, sizeof v->ports)
		};
		(void)text_copy(s.service, sizeof s.service, v->object.meta.name);
		(void)text_format(s.meta.name, sizeof s.meta.name, "%s-%u", s.service, f);
		for (uint32_t i = 0; i < POD_NODES; i++) {
			(void)text_format(node, sizeof node, "n%u", v->first_node + i);
			for (uint32_t k = 0; k < v->pods[i]; k++, s.n_endpoints++) {
				s.endpoints = memory_resize(s.endpoints, s.n_endpoints + 1, sizeof *s.endpoints);
				s.endpoints[s.n_endpoints] =
					(struct kube_endpoint){ .addr = api_node_addr(API_NODES + s.n_endpoints, f),
					                        .node = copy_text(node),
					                        .is_ready = true,
					                        .is_serving = true };
			}
		}
		emit(KUBE_SOURCE_SLICES, memory_copy(&s, sizeof s), !v->exists);
	}
}

struct service *api_draft(uint32_t number)
{
	struct service *v = &api.services[number];
	*v = (struct service){
		.object = { .meta.namespace = "shop",
		            .created_ms = ++api.version,
		            .is_load_balancer = true,
		            .n_families = 1,
		            .families = { KUBE_IPV4, KUBE_IPV6 },
		            .is_local = true,
		            .health_port = 29999,
		            .n_ports = 1 },
		.class = KUBE_CLASS,
		.ports = { { "a", IP_PROTO_TCP, (uint16_t)(1000 + number), (uint16_t)(30000 + number) },
		           { "b", IP_PROTO_UDP, (uint16_t)(1000 + number), (uint16_t)(30000 + number) } },
		.pods = { 1 },
	};
	(void)text_format(v->object.meta.name, NAME_BYTES, "s%u", number);
	(void)text_format(v->object.meta.uid, NAME_BYTES, "%llu", (unsigned long long)api.version);
	api.n_services = number < api.n_services ? api.n_services : number + 1;
	return v;
}

static struct kube_labels copy_labels(const struct kube_labels *l)
{
	return (struct kube_labels){ l->n, l->n > 0 ? memory_copy(l->items, l->n * sizeof *l->items) : NULL };
}

void api_save_namespace(const struct kube_labels *labels)
{
	const struct kube_namespace n = { .meta.name = "shop", .labels = copy_labels(labels) };
	emit(KUBE_SOURCE_NAMESPACES, memory_copy(&n, sizeof n), false);
}

static void emit_service(const struct service *v)
{
	struct kube_service s = v->object;
	s.class = s.is_load_balancer && v->class != NULL ? copy_text(v->class) : NULL;
	s.labels = copy_labels(&v->object.labels);
	s.ports = memory_copy(v->ports, sizeof v->ports);
	s.ingress = memory_copy(v->ingress, sizeof v->ingress);
	s.condition.message = s.condition.is_present ? copy_text(v->message) : NULL;
	emit(KUBE_SOURCE_SERVICES, memory_copy(&s, sizeof s), !v->exists);
}

void api_save(struct service *v)
{
	const bool existed = v->exists;
	v->exists = !v->object.is_deleting || v->object.has_finalizer;
	if (!v->object.is_load_balancer)
		v->object.n_ingress = 0;
	(void)text_format(v->object.meta.version, NAME_BYTES, "%llu", (unsigned long long)++api.version);
	emit_service(v);
	if (v->exists != existed)
		api_save_pods(v);
}

void api_delete(struct service *v)
{
	v->object.is_deleting = true;
	api_save(v);
}

void api_list(struct kube_sync *s, enum kube_source source, uint32_t end)
{
	drop_events(source);
	kube_sync_list_begin(s, source);
	for (uint32_t i = 0; source == KUBE_SOURCE_NODES && i < end && i < API_NODES; i++)
		if (api.has_node[i])
			api_set_node(i, true);
	for (uint32_t i = 0; source < KUBE_SOURCE_NODES && i < end && i < api.n_services; i++)
		if (api.services[i].exists)
			(source == KUBE_SOURCE_SERVICES ? emit_service : api_save_pods)(&api.services[i]);
	while (api_deliver(s, source))
		continue;
}

void api_end(void)
{
	for (enum kube_source source = 0; source < KUBE_SOURCE_MANAGERS; source++)
		drop_events(source);
	memset(api.services, 0, api.n_services * sizeof *api.services);
	memset(api.has_node, 0, sizeof api.has_node);
	api.n_services = 0;
}
