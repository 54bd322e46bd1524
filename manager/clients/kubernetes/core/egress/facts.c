#include "manager/clients/kubernetes/core/egress/facts.h"

#include "common/base/memory.h"
#include "common/base/sorted.h"
#include "common/packet/headers.h"

struct key {
	const char *namespace;
	const char *name;
};

static int compare_key(const void *key, const void *item)
{
	const struct key *k = key;
	const struct egress_fact *fact = *(const struct egress_fact *const *)item;
	const int order = strcmp(k->namespace, fact->namespace);
	return order != 0 ? order : strcmp(k->name, fact->name);
}

static uint32_t find(const struct egress_fact_list *list, const char *namespace, const char *name, bool *ret_found)
{
	return sorted_find(&(struct key){ namespace, name }, list->items, list->n, sizeof(void *), compare_key, ret_found);
}

const struct egress_fact *egress_facts_lookup(const struct egress_facts *f, enum egress_kind kind,
                                              const char *namespace, const char *name)
{
	bool found;
	const uint32_t i = find(&f->lists[kind], namespace, name, &found);
	return found ? f->lists[kind].items[i] : nullptr;
}

void egress_facts_remove(struct egress_facts *f, enum egress_kind kind, const struct kube_meta *meta)
{
	struct egress_fact_list *list = &f->lists[kind];
	bool found;
	const uint32_t i = find(list, meta->namespace, meta->name, &found);
	if (!found)
		return;
	memory_free(list->items[i]);
	list->n--;
	memmove(list->items + i, list->items + i + 1, (list->n - i) * sizeof(void *));
	f->has_changed = true;
}

static bool is_equal(const struct egress_fact *a, const struct egress_fact *b)
{
	return strcmp(a->service, b->service) == 0 && a->created_ms == b->created_ms && a->has_egress == b->has_egress &&
	       a->is_proxy == b->is_proxy && a->is_serving == b->is_serving && a->n_ports == b->n_ports &&
	       memcmp(a->ports, b->ports, a->n_ports * sizeof *a->ports) == 0 && a->n_prefixes == b->n_prefixes &&
	       memcmp(a->prefixes, b->prefixes, a->n_prefixes * sizeof *a->prefixes) == 0;
}

// Takes the fact. One without addresses has no effect, and is not kept.
static int put(struct egress_facts *f, enum egress_kind kind, const struct kube_meta *meta, struct egress_fact *fact)
{
	if (fact->n_prefixes == 0) {
		memory_free(fact);
		egress_facts_remove(f, kind, meta);
		return 0;
	}
	memcpy(fact->namespace, meta->namespace, sizeof fact->namespace);
	memcpy(fact->name, meta->name, sizeof fact->name);
	fact->is_listed = true;
	struct egress_fact_list *list = &f->lists[kind];
	bool found;
	const uint32_t i = find(list, meta->namespace, meta->name, &found);
	f->has_changed |= !found || !is_equal(list->items[i], fact);
	if (found) {
		memory_free(list->items[i]);
	} else {
		struct egress_fact **items = memory_grow(list->items, list->n, &list->capacity, sizeof(void *));
		if (items == nullptr) {
			memory_free(fact);
			return ERR_NO_MEMORY;
		}
		memmove(items + i + 1, items + i, (list->n - i) * sizeof(void *));
		list->items = items;
		list->n++;
	}
	list->items[i] = fact;
	return 0;
}

static struct egress_fact *create_fact(uint32_t max_prefixes, uint32_t max_ports)
{
	const size_t head_bytes = sizeof(struct egress_fact) + max_prefixes * sizeof(struct ip_prefix);
	const size_t first_port = head_bytes / sizeof(struct egress_port) + 1;
	void *memory = memory_array(first_port + max_ports, sizeof(struct egress_port));
	struct egress_fact *fact = memory;
	if (fact != nullptr)
		fact->ports = (struct egress_port *)memory + first_port;
	return fact;
}

static void add_addr(struct egress_fact *fact, const struct ip_addr *addr)
{
	if (ip_addr_is_usable(addr))
		fact->prefixes[fact->n_prefixes++] = (struct ip_prefix){ *addr, ip_addr_is_v4(addr) ? 32 : 128 };
}

int egress_facts_put_service(struct egress_facts *f, const struct kube_service *service, bool is_in_force)
{
	struct egress_fact *fact = create_fact(service->n_ingress, service->n_ports);
	if (fact == nullptr)
		return ERR_NO_MEMORY;
	const struct egress_fact *old =
		egress_facts_lookup(f, EGRESS_SERVICES, service->meta.namespace, service->meta.name);
	bool asks = service->options.values[KUBE_OPTION_EGRESS] != 0;
	if (service->is_unreadable || service->options.is_unclear[KUBE_OPTION_EGRESS])
		asks = old != nullptr && old->created_ms == service->created_ms ? old->has_egress : is_in_force;
	// The finalizer shows that the controller serves a Service without a class.
	const bool is_ours =
		kube_service_is_wanted(service, f->config.class, f->config.is_default_class || service->has_finalizer);
	fact->has_egress = asks && is_ours;
	fact->is_proxy = service->n_ingress > 0 && service->ingress[0].is_proxy;
	for (uint32_t i = 0; is_ours && service->is_local && !service->is_unreadable && i < service->n_ports; i++)
		if (service->ports[i].protocol == IP_PROTO_UDP)
			fact->ports[fact->n_ports++] = (struct egress_port){ service->ports[i].port, service->ports[i].node_port };
	fact->created_ms = service->created_ms;
	for (uint32_t i = 0; i < service->n_ingress; i++)
		add_addr(fact, &service->ingress[i].addr);
	return put(f, EGRESS_SERVICES, &service->meta, fact);
}

// Pods that are not ready or are terminating count too: they still open connections.
int egress_facts_put_slice(struct egress_facts *f, const struct kube_slice *slice)
{
	struct egress_fact *fact = create_fact(slice->n_endpoints, 0);
	if (fact == nullptr)
		return ERR_NO_MEMORY;
	memcpy(fact->service, slice->service, sizeof fact->service);
	for (uint32_t i = 0; i < slice->n_endpoints; i++)
		if (slice->endpoints[i].node != nullptr && strcmp(slice->endpoints[i].node, f->config.node) == 0) {
			add_addr(fact, &slice->endpoints[i].addr);
			fact->is_serving |= slice->endpoints[i].is_ready || slice->endpoints[i].is_serving;
		}
	return put(f, EGRESS_SLICES, &slice->meta, fact);
}

int egress_facts_put_node(struct egress_facts *f, const struct kube_node *node)
{
	struct egress_fact *fact = create_fact(node->n_addresses + node->n_pod_cidrs, 0);
	if (fact == nullptr)
		return ERR_NO_MEMORY;
	for (uint32_t i = 0; i < node->n_addresses; i++)
		add_addr(fact, &node->addresses[i]);
	for (uint32_t i = 0; i < node->n_pod_cidrs; i++)
		fact->prefixes[fact->n_prefixes++] = node->pod_cidrs[i];
	return put(f, EGRESS_NODES, &node->meta, fact);
}

int egress_facts_put_pod(struct egress_facts *f, const struct egress_pod *pod)
{
	struct egress_fact *fact = create_fact(pod->n_addrs, 0);
	if (fact == nullptr)
		return ERR_NO_MEMORY;
	fact->created_ms = pod->created_ms;
	for (uint32_t i = 0; i < pod->n_addrs; i++)
		add_addr(fact, &pod->addrs[i]);
	return put(f, EGRESS_PODS, &pod->meta, fact);
}

static bool is_in(const struct egress_fact *fact, const char *namespace)
{
	return namespace == nullptr || strcmp(fact->namespace, namespace) == 0;
}

void egress_facts_begin_list(struct egress_facts *f, enum egress_kind kind, const char *namespace)
{
	for (uint32_t i = 0; i < f->lists[kind].n; i++)
		f->lists[kind].items[i]->is_listed &= !is_in(f->lists[kind].items[i], namespace);
}

void egress_facts_end_list(struct egress_facts *f, enum egress_kind kind, const char *namespace)
{
	struct egress_fact_list *list = &f->lists[kind];
	uint32_t n_kept = 0;
	for (uint32_t i = 0; i < list->n; i++) {
		if (list->items[i]->is_listed || !is_in(list->items[i], namespace))
			list->items[n_kept++] = list->items[i];
		else
			memory_free(list->items[i]);
	}
	f->has_changed |= n_kept != list->n || !list->was_complete;
	list->n = n_kept;
	list->was_complete = true;
}

void egress_facts_fini(struct egress_facts *f)
{
	for (uint32_t kind = 0; kind < EGRESS_KINDS; kind++) {
		for (uint32_t i = 0; i < f->lists[kind].n; i++)
			memory_free(f->lists[kind].items[i]);
		memory_free(f->lists[kind].items);
	}
}
