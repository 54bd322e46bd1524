#include <stdlib.h>

#include "common/base/list_reader.h"
#include "common/io/os/utc.h"
#include "manager/clients/kubernetes/decode/annotations.h"
#include "manager/clients/kubernetes/decode/decode.h"
#include "manager/clients/kubernetes/decode/reader.h"
#include "manager/clients/kubernetes/decode/selector.h"

#define UNINDEXED_PORTS_MAX 32
#define RANGES_ANNOTATION "service.beta.kubernetes.io/load-balancer-source-ranges"

static void read_lifecycle(struct kube_reader *r, const json_t *metadata, struct kube_service *s)
{
	const json_t *finalizers = kube_read(r, metadata, "finalizers", JSON_ARRAY);
	for (size_t i = 0; i < json_array_size(finalizers); i++)
		s->has_finalizer |= strcmp(kube_read_item(r, finalizers, i), KUBE_FINALIZER) == 0;
	s->is_deleting = !kube_read_is(r, metadata, "deletionTimestamp", "");
	if (utc_parse(kube_read_text(r, metadata, "creationTimestamp"), &s->created_ms, nullptr) != 0)
		s->created_ms = UINT64_MAX;
}

static void read_status(struct kube_reader *r, const json_t *status, struct kube_service *s)
{
	const json_t *list = kube_read(r, kube_read(r, status, "loadBalancer", JSON_OBJECT), "ingress", JSON_ARRAY);
	s->ingress = kube_read_allocate(r, json_array_size(list), sizeof *s->ingress);
	for (; s->ingress != nullptr && s->n_ingress < json_array_size(list); s->n_ingress++) {
		const json_t *item = json_array_get(list, s->n_ingress);
		struct kube_ingress *ingress = &s->ingress[s->n_ingress];
		if (ip_addr_parse(kube_read_text(r, item, "ip"), &ingress->addr, nullptr) == 0)
			ingress->is_proxy = kube_read_is(r, item, "ipMode", "Proxy");
	}
	s->came_from_kube_vip = kube_read_condition(r, status, KUBE_CONDITION_KUBE_VIP) != nullptr;
	const json_t *condition = kube_read_condition(r, status, KUBE_CONDITION);
	if (condition == nullptr)
		return;
	struct kube_condition *c = &s->condition;
	c->is_present = true;
	c->is_true = kube_read_is(r, condition, "status", "True");
	// A longer reason is not ours. It stays empty, and so gets replaced.
	text_copy(c->reason, sizeof c->reason, kube_read_text(r, condition, "reason"));
	kube_read_into(r, condition, "lastTransitionTime", c->since, sizeof c->since);
	c->message = kube_read_copy(r, kube_read_text(r, condition, "message"));
}

static void read_families(struct kube_reader *r, const json_t *spec, struct kube_service *s)
{
	const json_t *list = kube_read(r, spec, "ipFamilies", JSON_ARRAY);
	for (size_t i = 0; i < json_array_size(list); i++) {
		const char *name = kube_read_item(r, list, i);
		const enum kube_family family = strcmp(name, "IPv6") == 0 ? KUBE_IPV6 : KUBE_IPV4;
		if (strcmp(name, kube_family_name(family)) != 0 || kube_service_has_family(s, family))
			kube_read_fail(r, "ipFamilies");
		else
			s->families[s->n_families++] = family;
	}
	if (s->n_families == 0)
		s->families[s->n_families++] = KUBE_IPV4;
	s->prefers_dual_stack = s->n_families > 1 && kube_read_is(r, spec, "ipFamilyPolicy", "PreferDualStack");
}

static void add_ranges(struct kube_service *s, const char *list, struct kube_problems *problems)
{
	for (struct list_reader l = { .rest = list }; list_next(&l);) {
		if (kube_prefix_parse(l.item, &s->ranges[s->n_ranges]))
			s->n_ranges++;
		else
			kube_problems_add(problems, "InvalidSourceRange",
			                  "the source range \"%.63s\" admits nobody, because it is not a prefix like 192.0.2.0/24",
			                  l.item);
	}
}

static int compare_prefixes(const void *a, const void *b)
{
	return ip_prefix_compare(a, b);
}

static void read_ranges(struct kube_reader *r, const json_t *spec, const json_t *annotations, struct kube_service *s,
                        struct kube_problems *problems)
{
	const json_t *list = kube_read(r, spec, "loadBalancerSourceRanges", JSON_ARRAY);
	const char *annotation = json_array_size(list) == 0 ? kube_read_text(r, annotations, RANGES_ANNOTATION) : "";
	size_t n = list_count(annotation);
	for (size_t i = 0; i < json_array_size(list); i++)
		n += list_count(kube_read_item(r, list, i));
	s->is_restricted = n > 0 || json_array_size(list) > 0;
	s->ranges = kube_read_allocate(r, n, sizeof *s->ranges);
	if (s->ranges == nullptr)
		return;
	add_ranges(s, annotation, problems);
	for (size_t i = 0; i < json_array_size(list); i++)
		add_ranges(s, kube_read_item(r, list, i), problems);
	qsort(s->ranges, s->n_ranges, sizeof *s->ranges, compare_prefixes);
	uint32_t n_distinct = 0;
	for (uint32_t i = 0; i < s->n_ranges; i++)
		if (i == 0 || ip_prefix_compare(&s->ranges[n_distinct - 1], &s->ranges[i]) != 0)
			s->ranges[n_distinct++] = s->ranges[i];
	s->n_ranges = n_distinct;
}

// The controller compares the ports of two Services pairwise, and Kubernetes does not limit their number.
static void index_ports(struct kube_reader *r, struct kube_service *s)
{
	if (s->n_ports <= UNINDEXED_PORTS_MAX)
		return;
	s->sorted_ports = kube_read_allocate(r, s->n_ports, sizeof(void *));
	if (s->sorted_ports == nullptr)
		return;
	for (uint32_t i = 0; i < s->n_ports; i++)
		s->sorted_ports[i] = &s->ports[i];
	qsort(s->sorted_ports, s->n_ports, sizeof(void *), kube_port_compare_pointed);
}

// The API server sets it for each Service with affinity, and allows at most a day.
static uint32_t read_affinity_timeout_s(struct kube_reader *r, const json_t *spec)
{
	const json_t *config = kube_read(r, spec, "sessionAffinityConfig", JSON_OBJECT);
	const json_t *of_client = kube_read(r, config, "clientIP", JSON_OBJECT);
	const json_int_t timeout_s = json_integer_value(kube_read(r, of_client, "timeoutSeconds", JSON_INTEGER));
	return timeout_s > 0 && timeout_s <= 24 * 3600 ? (uint32_t)timeout_s : 0;
}

static void read_spec(struct kube_reader *r, const json_t *spec, json_t *annotations, struct kube_service *s,
                      struct kube_problems *problems)
{
	const char *class = kube_read_text(r, spec, "loadBalancerClass");
	if (kube_read_is(r, spec, "type", "")) // the API server always sets it
		kube_read_fail(r, "type");
	read_families(r, spec, s);
	s->is_load_balancer = kube_read_is(r, spec, "type", "LoadBalancer");
	if (!s->is_load_balancer)
		return;
	s->class = class[0] != '\0' ? kube_read_copy(r, class) : nullptr;
	s->is_local = kube_read_is(r, spec, "externalTrafficPolicy", "Local");
	s->has_affinity = kube_read_is(r, spec, "sessionAffinity", "ClientIP");
	s->affinity_timeout_s = s->has_affinity ? read_affinity_timeout_s(r, spec) : 0;
	s->health_port = kube_read_port(r, spec, "healthCheckNodePort");
	s->ports = kube_read_ports(r, spec, &s->n_ports);
	if (s->n_ports == 0)
		kube_read_fail(r, "ports");
	for (uint32_t i = 0; i < s->n_ports; i++)
		if (s->ports[i].port == 0)
			kube_read_fail(r, "port");
	index_ports(r, s);
	kube_annotations_decode(annotations, kube_read_text(r, spec, "loadBalancerIP"), s, problems);
	read_ranges(r, spec, annotations, s, problems);
}

static void read_service(struct kube_reader *r, const json_t *object, struct kube_service *s)
{
	struct kube_problems problems = {};
	const json_t *metadata = json_object_get(object, "metadata");
	json_t *annotations = kube_read(r, metadata, "annotations", JSON_OBJECT);
	read_lifecycle(r, metadata, s);
	read_status(r, kube_read(r, object, "status", JSON_OBJECT), s);
	read_spec(r, kube_read(r, object, "spec", JSON_OBJECT), annotations, s, &problems);
	if (s->is_load_balancer && kube_labels_decode(object, &s->labels) != 0)
		(void)error_set(&r->err, ERR_NO_MEMORY, "out of memory");
	s->is_unreadable = r->err.code != ERR_OK;
	if (s->is_unreadable) {
		problems.n = 0;
		kube_problems_add(&problems, "Unreadable", "the controller changes nothing, because %s", r->err.text);
	}
	s->problems = problems.n > 0 ? kube_read_allocate(r, 1, sizeof problems) : nullptr;
	if (s->problems != nullptr)
		*s->problems = problems;
}

int kube_service_decode(const json_t *object, struct kube_service **ret_service, struct error *err)
{
	struct kube_reader r = {};
	struct kube_meta meta;
	if (kube_meta_decode(object, &meta, err) != 0)
		return ERR_MALFORMED;
	if (!text_is_name(meta.namespace) || !text_is_name(meta.name))
		return error_set(err, ERR_MALFORMED, "\"%s/%s\" is not the name of a Service", meta.namespace, meta.name);
	struct kube_service *s = kube_read_allocate(&r, 1, sizeof *s);
	if (s != nullptr) {
		s->meta = meta;
		read_service(&r, object, s);
	}
	if (r.err.code == ERR_NO_MEMORY) {
		kube_service_destroy(s);
		return error_set(err, ERR_NO_MEMORY, "%s", r.err.text);
	}
	*ret_service = s;
	return 0;
}
