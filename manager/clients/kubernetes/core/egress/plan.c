#include "manager/clients/kubernetes/core/egress/plan.h"

#include <stdlib.h>

#include "common/base/memory.h"
#include "common/base/scope.h"

// A Service that selects a pod, with the rule that would give the pod its address.
struct match {
	struct egress_rule rule;
	const struct egress_fact *service;
};

static uint32_t count_prefixes(const struct egress_fact_list *list)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < list->n; i++)
		n += list->items[i]->n_prefixes;
	return n;
}

static bool has_prefix(const struct egress_fact *fact, const struct ip_prefix *prefix)
{
	for (uint32_t i = 0; fact != nullptr && i < fact->n_prefixes; i++)
		if (ip_prefix_compare(&fact->prefixes[i], prefix) == 0)
			return true;
	return false;
}

static bool is_pod_of(const struct egress_facts *f, const struct ip_prefix *addr, const char *namespace)
{
	const struct egress_fact_list *pods = &f->lists[EGRESS_PODS];
	const struct egress_fact *owner = nullptr;
	for (uint32_t i = 0; i < pods->n; i++)
		if (has_prefix(pods->items[i], addr) && (owner == nullptr || pods->items[i]->created_ms > owner->created_ms))
			owner = pods->items[i];
	return owner != nullptr && strcmp(owner->namespace, namespace) == 0 &&
	       !has_prefix(egress_facts_lookup(f, EGRESS_NODES, "", f->config.node), addr);
}

static const struct ip_addr *source_for(const struct egress_fact *service, const struct ip_addr *pod)
{
	for (uint32_t i = 0; i < service->n_prefixes; i++)
		if (ip_addr_is_same_family(&service->prefixes[i].addr, pod))
			return &service->prefixes[i].addr;
	return nullptr;
}

static uint32_t collect_matches(const struct egress_facts *f, struct match *matches)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < f->lists[EGRESS_SLICES].n; i++) {
		const struct egress_fact *slice = f->lists[EGRESS_SLICES].items[i];
		const struct egress_fact *service = egress_facts_lookup(f, EGRESS_SERVICES, slice->namespace, slice->service);
		for (uint32_t j = 0; service != nullptr && service->has_egress && j < slice->n_prefixes; j++) {
			const struct ip_prefix *pod = &slice->prefixes[j];
			const struct ip_addr *source = source_for(service, &pod->addr);
			if (source != nullptr && is_pod_of(f, pod, slice->namespace))
				matches[n++] = (struct match){ { pod->addr, *source }, service };
		}
	}
	return n;
}

// Kubernetes records ages in whole seconds, so the name often decides.
static int compare_matches(const void *first, const void *second)
{
	const struct match *a = first;
	const struct match *b = second;
	const int order = ip_addr_compare(&a->rule.pod, &b->rule.pod);
	if (order != 0)
		return order;
	if (a->service->created_ms != b->service->created_ms)
		return a->service->created_ms < b->service->created_ms ? -1 : 1;
	return strcmp(a->service->name, b->service->name);
}

static bool plan_rules(const struct egress_facts *f, struct egress_plan *plan)
{
	const uint32_t most = count_prefixes(&f->lists[EGRESS_SLICES]);
	plan->rules = memory_array(most, sizeof *plan->rules);
	SCOPED_MEMORY struct match *matches = plan->rules != nullptr ? memory_array(most, sizeof *matches) : nullptr;
	if (matches == nullptr)
		return false;
	const uint32_t n = collect_matches(f, matches);
	qsort(matches, n, sizeof *matches, compare_matches);
	for (uint32_t i = 0; i < n;) {
		const struct egress_rule *best = &matches[i].rule;
		bool is_contested = false;
		for (; i < n && ip_addr_equal(&matches[i].rule.pod, &best->pod); i++)
			is_contested |= !ip_addr_equal(&matches[i].rule.source, &best->source);
		plan->rules[plan->n_rules++] = *best;
		plan->n_contested += is_contested;
	}
	return true;
}

static uint32_t copy_prefixes(const struct egress_fact_list *list, struct ip_prefix *to)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < list->n; i++)
		for (uint32_t j = 0; j < list->items[i]->n_prefixes; j++)
			to[n++] = list->items[i]->prefixes[j];
	return n;
}

// Orders by family first, because IPv4 would otherwise lie between ::/0 and the prefixes inside it.
static int compare_prefixes(const void *first, const void *second)
{
	const struct ip_prefix *a = first;
	const struct ip_prefix *b = second;
	const int order = (int)kube_family_of(&a->addr) - (int)kube_family_of(&b->addr);
	return order != 0 ? order : ip_prefix_compare(a, b);
}

static bool plan_exempt(const struct egress_facts *f, struct egress_plan *plan)
{
	const struct egress_fact_list *nodes = &f->lists[EGRESS_NODES];
	const struct egress_fact_list *services = &f->lists[EGRESS_SERVICES];
	struct ip_prefix *all =
		memory_array(f->config.n_exempt + count_prefixes(nodes) + count_prefixes(services), sizeof *all);
	if (all == nullptr)
		return false;
	uint32_t n = copy_prefixes(nodes, all);
	n += copy_prefixes(services, all + n);
	for (uint32_t i = 0; i < f->config.n_exempt; i++)
		all[n++] = f->config.exempt[i];
	qsort(all, n, sizeof *all, compare_prefixes);
	for (uint32_t i = 0; i < n; i++)
		if (plan->n_exempt == 0 || !ip_prefix_contains(&all[plan->n_exempt - 1], &all[i].addr))
			all[plan->n_exempt++] = all[i];
	plan->exempt = all;
	return true;
}

static bool is_served_here(const struct egress_facts *f, const struct egress_fact *service)
{
	for (uint32_t i = 0; i < f->lists[EGRESS_SLICES].n; i++) {
		const struct egress_fact *slice = f->lists[EGRESS_SLICES].items[i];
		if (slice->is_serving && strcmp(slice->service, service->name) == 0 &&
		    strcmp(slice->namespace, service->namespace) == 0)
			return true;
	}
	return false;
}

// The controller delivers to the node port or to the Service's address. With ipMode Proxy, packets for the address
// come from this node's pods instead, and must pass.
static void close_ports(const struct egress_fact *service, struct egress_plan *plan)
{
	for (const struct egress_port *p = service->ports; p < service->ports + service->n_ports; p++) {
		if (p->node_port != 0)
			plan->closed[plan->n_closed++] = (struct egress_closed_port){ .port = p->node_port };
		for (uint32_t i = 0; !service->is_proxy && i < service->n_prefixes; i++)
			plan->closed[plan->n_closed++] = (struct egress_closed_port){ service->prefixes[i].addr, p->port };
	}
}

static bool plan_closed(const struct egress_facts *f, struct egress_plan *plan)
{
	const struct egress_fact_list *services = &f->lists[EGRESS_SERVICES];
	size_t most = 0;
	for (uint32_t i = 0; i < services->n; i++)
		most += (size_t)services->items[i]->n_ports * (services->items[i]->n_prefixes + 1);
	plan->closed = memory_array(most, sizeof *plan->closed);
	for (uint32_t i = 0; plan->closed != nullptr && i < services->n; i++)
		if (services->items[i]->n_ports > 0 && !is_served_here(f, services->items[i]))
			close_ports(services->items[i], plan);
	return plan->closed != nullptr;
}

int egress_plan_make(const struct egress_facts *f, struct egress_plan *ret_plan)
{
	SCOPED(egress_plan_fini) struct egress_plan plan = {};
	if (!plan_rules(f, &plan))
		return ERR_NO_MEMORY;
	if (!plan_closed(f, &plan))
		return ERR_NO_MEMORY;
	if (plan.n_rules > 0 && !plan_exempt(f, &plan))
		return ERR_NO_MEMORY;
	*ret_plan = TAKE(plan);
	return 0;
}

void egress_plan_fini(struct egress_plan *plan)
{
	memory_free(plan->rules);
	memory_free(plan->exempt);
	memory_free(plan->closed);
	*plan = (struct egress_plan){};
}

bool egress_plan_equal(const struct egress_plan *a, const struct egress_plan *b)
{
	return a->n_rules == b->n_rules && a->n_exempt == b->n_exempt && a->n_closed == b->n_closed &&
	       egress_redirects_equal(&a->redirects, &b->redirects) &&
	       (a->n_closed == 0 || memcmp(a->closed, b->closed, a->n_closed * sizeof *a->closed) == 0) &&
	       (a->n_rules == 0 || memcmp(a->rules, b->rules, a->n_rules * sizeof *a->rules) == 0) &&
	       (a->n_exempt == 0 || memcmp(a->exempt, b->exempt, a->n_exempt * sizeof *a->exempt) == 0);
}

bool egress_plan_has_source(const struct egress_plan *plan, const struct ip_addr *source)
{
	for (uint32_t i = 0; i < plan->n_rules; i++)
		if (ip_addr_equal(&plan->rules[i].source, source))
			return true;
	return false;
}
