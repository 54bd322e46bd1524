#include "manager/clients/kubernetes/core/objects/objects.h"

#include "common/base/list_reader.h"
#include "common/base/memory.h"
#include "common/base/sorted.h"

void kube_service_destroy(struct kube_service *s)
{
	if (s == nullptr)
		return;
	kube_labels_fini(&s->labels);
	memory_free(s->class);
	memory_free(s->ports);
	memory_free(s->sorted_ports);
	memory_free(s->ranges);
	memory_free(s->problems);
	memory_free(s->ingress);
	memory_free(s->condition.message);
	memory_free(s);
}

void kube_slice_destroy(struct kube_slice *s)
{
	if (s == nullptr)
		return;
	for (uint32_t i = 0; i < s->n_endpoints; i++)
		memory_free(s->endpoints[i].node);
	memory_free(s->endpoints);
	memory_free(s->ports);
	memory_free(s);
}

void kube_node_destroy(struct kube_node *n)
{
	if (n == nullptr)
		return;
	memory_free(n->addresses);
	memory_free(n);
}

void kube_namespace_destroy(struct kube_namespace *n)
{
	if (n == nullptr)
		return;
	kube_labels_fini(&n->labels);
	memory_free(n);
}

bool kube_node_equal(const struct kube_node *a, const struct kube_node *b)
{
	if (a->rank != b->rank || a->is_labelled != b->is_labelled || a->n_addresses != b->n_addresses ||
	    a->n_pod_cidrs != b->n_pod_cidrs)
		return false;
	for (uint32_t i = 0; i < a->n_addresses; i++)
		if (!ip_addr_equal(&a->addresses[i], &b->addresses[i]))
			return false;
	for (uint32_t i = 0; i < a->n_pod_cidrs; i++)
		if (ip_prefix_compare(&a->pod_cidrs[i], &b->pod_cidrs[i]) != 0)
			return false;
	return true;
}

bool kube_service_has_family(const struct kube_service *s, enum kube_family family)
{
	return s->n_families == KUBE_FAMILIES || (s->n_families == 1 && s->families[0] == family);
}

int kube_port_compare_pointed(const void *a, const void *b)
{
	const struct kube_port *x = *(const struct kube_port *const *)a;
	const struct kube_port *y = *(const struct kube_port *const *)b;
	return x->port != y->port ? x->port - y->port : x->protocol - y->protocol;
}

bool kube_service_has_port(const struct kube_service *s, const struct kube_port *like)
{
	if (s->sorted_ports != nullptr)
		return sorted_lookup(&like, s->sorted_ports, s->n_ports, sizeof(void *), kube_port_compare_pointed) != nullptr;
	for (uint32_t i = 0; i < s->n_ports; i++)
		if (s->ports[i].protocol == like->protocol && s->ports[i].port == like->port)
			return true;
	return false;
}

bool kube_pattern_is_valid(const char *pattern)
{
	const char *end = pattern + strspn(pattern, "abcdefghijklmnopqrstuvwxyz0123456789-");
	return pattern[0] != '\0' && strlen(pattern) < NAME_BYTES && (*end == '\0' || strcmp(end, "*") == 0);
}

bool kube_pattern_matches(const char *pattern, const char *name)
{
	const size_t n = strcspn(pattern, "*");
	return strncmp(pattern, name, n) == 0 && (pattern[n] == '*' || name[n] == '\0');
}

bool kube_patterns_match(const char *list, const char *name)
{
	for (struct list_reader l = { .rest = list }; list_next(&l);)
		if (kube_pattern_matches(l.item, name))
			return true;
	return false;
}

bool kube_service_is_wanted(const struct kube_service *s, const char *class, bool is_default_class)
{
	if (s->is_deleting)
		return false;
	if (s->is_unreadable && (s->has_finalizer || s->condition.is_present))
		return true;
	return s->is_load_balancer && (s->class != nullptr ? kube_patterns_match(class, s->class) : is_default_class);
}
