#include "manager/clients/kubernetes/decode/decode.h"

#include <stdcountof.h>

#include "common/base/list_reader.h"
#include "common/base/memory.h"
#include "common/model/typed_addr.h"
#include "manager/clients/kubernetes/decode/reader.h"
#include "manager/clients/kubernetes/decode/selector.h"

int kube_meta_decode(const json_t *object, struct kube_meta *ret_meta, struct error *err)
{
	struct kube_reader r = {};
	struct kube_meta m = {};
	const json_t *metadata = kube_read(&r, object, "metadata", JSON_OBJECT);
	kube_read_into(&r, metadata, "namespace", m.namespace, sizeof m.namespace);
	kube_read_into(&r, metadata, "name", m.name, sizeof m.name);
	kube_read_into(&r, metadata, "uid", m.uid, sizeof m.uid);
	kube_read_into(&r, metadata, "resourceVersion", m.version, sizeof m.version);
	if (m.name[0] == '\0')
		kube_read_fail(&r, "name");
	if (r.err.code != ERR_OK)
		return error_set(err, r.err.code, "metadata: %s", r.err.text);
	*ret_meta = m;
	return 0;
}

int kube_namespace_decode(const json_t *object, struct kube_namespace **ret_namespace, struct error *err)
{
	struct kube_meta meta;
	if (kube_meta_decode(object, &meta, err) != 0)
		return ERR_MALFORMED;
	struct kube_namespace *n = memory_array(1, sizeof *n);
	if (n == nullptr || kube_labels_decode(object, &n->labels) != 0) {
		kube_namespace_destroy(n);
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	}
	n->meta = meta;
	*ret_namespace = n;
	return 0;
}

// ---- EndpointSlices ----

static void read_endpoints(struct kube_reader *r, const json_t *list, struct kube_slice *s)
{
	s->endpoints = kube_read_allocate(r, json_array_size(list), sizeof *s->endpoints);
	for (size_t i = 0; s->endpoints != nullptr && i < json_array_size(list); i++) {
		const json_t *item = json_array_get(list, i);
		const json_t *conditions = kube_read(r, item, "conditions", JSON_OBJECT);
		const char *node = kube_read_text(r, item, "nodeName");
		struct kube_endpoint *e = &s->endpoints[s->n_endpoints];
		// Only the first address has a meaning.
		const char *addr = kube_read_item(r, kube_read(r, item, "addresses", JSON_ARRAY), 0);
		if (ip_addr_parse(addr, &e->addr, nullptr) != 0 || kube_family_of(&e->addr) != s->family)
			continue;
		e->is_ready = kube_read_flag(r, conditions, "ready", true);
		e->is_serving = kube_read_flag(r, conditions, "serving", true);
		e->is_terminating = kube_read_flag(r, conditions, "terminating", false);
		e->node = node[0] != '\0' ? kube_read_copy(r, node) : nullptr;
		s->n_endpoints++;
	}
}

static void read_slice(struct kube_reader *r, const json_t *object, struct kube_slice *s)
{
	const json_t *labels = kube_read(r, json_object_get(object, "metadata"), "labels", JSON_OBJECT);
	kube_read_into(r, labels, "kubernetes.io/service-name", s->service, sizeof s->service);
	s->ports = kube_read_ports(r, object, &s->n_ports);
	s->family = kube_read_is(r, object, "addressType", "IPv6") ? KUBE_IPV6 : KUBE_IPV4;
	if (s->family == KUBE_IPV6 || kube_read_is(r, object, "addressType", "IPv4"))
		read_endpoints(r, kube_read(r, object, "endpoints", JSON_ARRAY), s);
}

int kube_slice_decode(const json_t *object, struct kube_slice **ret_slice, struct error *err)
{
	struct kube_reader r = {};
	struct kube_slice *s = kube_read_allocate(&r, 1, sizeof *s);
	if (s != nullptr && kube_meta_decode(object, &s->meta, &r.err) == 0)
		read_slice(&r, object, s);
	if (r.err.code == ERR_OK) {
		*ret_slice = s;
		return 0;
	}
	(void)error_set(err, r.err.code, "EndpointSlice \"%s\": %s", s != nullptr ? s->meta.name : "", r.err.text);
	kube_slice_destroy(s);
	return r.err.code;
}

// ---- Nodes ----

static void add_address(struct kube_node *n, const char *text)
{
	struct ip_addr addr;
	if (typed_addr_parse(text, &addr, nullptr) == 0 && ip_addr_is_usable(&addr))
		n->addresses[n->n_addresses++] = addr;
}

static void read_addresses(struct kube_reader *r, const char *annotation, const json_t *list, struct kube_node *n)
{
	static const char *const types[] = { "InternalIP", "ExternalIP" };
	n->addresses = kube_read_allocate(r, list_count(annotation) + json_array_size(list), sizeof *n->addresses);
	if (n->addresses == nullptr)
		return;
	for (struct list_reader l = { .rest = annotation }; list_next(&l);)
		add_address(n, l.item);
	for (size_t t = 0; t < countof(types); t++)
		for (size_t i = 0; i < json_array_size(list); i++)
			if (kube_read_is(r, json_array_get(list, i), "type", types[t]))
				add_address(n, kube_read_text(r, json_array_get(list, i), "address"));
}

static enum kube_node_rank rank_of_taint(const char *key)
{
	static const struct {
		const char *key;
		enum kube_node_rank rank;
	} known[] = {
		{ "ToBeDeletedByClusterAutoscaler", KUBE_NODE_LEAVING },
		{ "node.kubernetes.io/out-of-service", KUBE_NODE_UNREADY },
		{ "node.cloudprovider.kubernetes.io/shutdown", KUBE_NODE_UNREADY },
		{ "node.cilium.io/agent-not-ready", KUBE_NODE_UNREADY },
		{ "karpenter.sh/disrupted", KUBE_NODE_CORDONED },
	};
	for (size_t i = 0; i < countof(known); i++)
		if (strcmp(key, known[i].key) == 0)
			return known[i].rank;
	return KUBE_NODE_READY;
}

static enum kube_node_rank read_rank(struct kube_reader *r, const json_t *metadata, const json_t *spec,
                                     const json_t *status)
{
	const json_t *taints = kube_read(r, spec, "taints", JSON_ARRAY);
	enum kube_node_rank rank = KUBE_NODE_READY;
	if (kube_read_flag(r, spec, "unschedulable", false))
		rank = KUBE_NODE_CORDONED;
	if (!kube_read_is(r, kube_read_condition(r, status, "Ready"), "status", "True") ||
	    kube_read_is(r, kube_read_condition(r, status, "NetworkUnavailable"), "status", "True"))
		rank = KUBE_NODE_UNREADY;
	if (!kube_read_is(r, metadata, "deletionTimestamp", ""))
		rank = KUBE_NODE_LEAVING;
	for (size_t i = 0; i < json_array_size(taints); i++) {
		const enum kube_node_rank tainted = rank_of_taint(kube_read_text(r, json_array_get(taints, i), "key"));
		rank = tainted > rank ? tainted : rank;
	}
	return rank;
}

static bool is_labelled(struct kube_reader *r, const json_t *metadata)
{
	const json_t *labels = kube_read(r, metadata, "labels", JSON_OBJECT);
	const json_t *label = kube_read(r, labels, "node.kubernetes.io/exclude-from-external-load-balancers", JSON_STRING);
	return label != nullptr && strcmp(json_string_value(label), "false") != 0;
}

static void read_node(struct kube_reader *r, const json_t *object, struct kube_node *n)
{
	const json_t *metadata = json_object_get(object, "metadata");
	const json_t *annotations = kube_read(r, metadata, "annotations", JSON_OBJECT);
	const json_t *spec = kube_read(r, object, "spec", JSON_OBJECT);
	const json_t *status = kube_read(r, object, "status", JSON_OBJECT);
	const json_t *cidrs = kube_read(r, spec, "podCIDRs", JSON_ARRAY);
	n->rank = read_rank(r, metadata, spec, status);
	n->is_labelled = is_labelled(r, metadata);
	read_addresses(r, kube_read_text(r, annotations, kube_option_name(KUBE_OPTION_ADDRESSES)),
	               kube_read(r, status, "addresses", JSON_ARRAY), n);
	for (size_t i = 0; i < KUBE_FAMILIES; i++)
		if (kube_prefix_parse(kube_read_item(r, cidrs, i), &n->pod_cidrs[n->n_pod_cidrs]))
			n->n_pod_cidrs++;
}

int kube_node_decode(const json_t *object, struct kube_node **ret_node, struct error *err)
{
	struct kube_reader r = {};
	struct kube_node *n = kube_read_allocate(&r, 1, sizeof *n);
	if (n != nullptr && kube_meta_decode(object, &n->meta, &r.err) == 0)
		read_node(&r, object, n);
	if (r.err.code == ERR_OK) {
		*ret_node = n;
		return 0;
	}
	(void)error_set(err, r.err.code, "Node \"%s\": %s", n != nullptr ? n->meta.name : "", r.err.text);
	kube_node_destroy(n);
	return r.err.code;
}
