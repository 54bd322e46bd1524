#include "manager/clients/kubernetes/controller/view.h"

#include <string.h>

#include "common/io/os/log.h"
#include "manager/clients/kubernetes/decode/decode.h"

#define RETRY_US 500000

// kube-proxy ignores the slices of headless Services by the same selector.
static const struct kube_mirror_config mirrors[KUBE_COLLECTIONS] = {
	[KUBE_SOURCE_SERVICES] = { .kind = "Service", .path = "/api/v1/services" },
	[KUBE_SOURCE_SLICES] = { .kind = "EndpointSlice",
	                         .path = "/apis/discovery.k8s.io/v1/"
	                                 "endpointslices?labelSelector=%21service.kubernetes.io%2Fheadless" },
	[KUBE_SOURCE_NODES] = { .kind = "Node", .path = "/api/v1/nodes" },
	[KUBE_SOURCE_NAMESPACES] = { .kind = "Namespace", .path = "/api/v1/namespaces" },
};

// ---- objects ----

static int pass_on(const struct kube_collection *c, const json_t *object, bool is_deleted, struct error *err)
{
	struct kube_sync *sync = c->view->context->sync;
	struct kube_service *service;
	struct kube_slice *slice;
	struct kube_node *node;
	struct kube_namespace *namespace;
	if (c->source == KUBE_SOURCE_SERVICES && kube_service_decode(object, &service, err) == 0)
		kube_sync_on_service(sync, service, is_deleted);
	else if (c->source == KUBE_SOURCE_SLICES && kube_slice_decode(object, &slice, err) == 0)
		kube_sync_on_slice(sync, slice, is_deleted);
	else if (c->source == KUBE_SOURCE_NODES && kube_node_decode(object, &node, err) == 0)
		kube_sync_on_node(sync, node, is_deleted);
	else if (c->source == KUBE_SOURCE_NAMESPACES && kube_namespace_decode(object, &namespace, err) == 0)
		kube_sync_on_namespace(sync, namespace, is_deleted);
	else
		return err->code != 0 ? err->code : ERR_NO_MEMORY;
	return 0;
}

static int on_event(json_t *object, bool is_deleted, void *user)
{
	const struct kube_collection *c = user;
	struct kube_context *x = c->view->context;
	struct error err = {};
	const int code = pass_on(c, object, is_deleted, &err);
	if (code != 0 && kube_context_may_log(x, &c->view->log_debt_ms))
		log_error("object-unreadable", "kind=%s name=%s text=\"%s\"", c->kind,
		          json_string_value(json_object_get(json_object_get(object, "metadata"), "name")), err.text);
	x->wake(x);
	return code;
}

static int on_item(json_t *object, void *user)
{
	return on_event(object, false, user);
}

static void on_begin(void *user)
{
	const struct kube_collection *c = user;
	kube_sync_list_begin(c->view->context->sync, c->source);
}

static void on_end(void *user)
{
	const struct kube_collection *c = user;
	kube_sync_list_end(c->view->context->sync, c->source, kube_context_now(c->view->context));
}

static void on_abort(void *user)
{
	const struct kube_collection *c = user;
	kube_sync_list_abort(c->view->context->sync, c->source, kube_context_now(c->view->context));
}

static void on_current(bool is_current, void *user)
{
	const struct kube_collection *c = user;
	struct kube_view *v = c->view;
	kube_call_cancel(v->call);
	v->call = nullptr;
	v->is_identified = false;
	v->context->wake(v->context);
}

static const char *find_mirror_problem(const struct kube_view *v)
{
	const char *problem = nullptr;
	for (const struct kube_collection *c = v->collections; c < v->collections + v->n_collections; c++) {
		if (kube_mirror_is_current(c->mirror))
			continue;
		if (kube_mirror_trouble(c->mirror)[0] != '\0')
			return kube_mirror_trouble(c->mirror);
		problem = "the first lists are not complete yet";
	}
	return problem;
}

// ---- identity ----

static void on_namespace(const struct kube_reply *reply, void *user)
{
	struct kube_view *v = user;
	struct kube_context *x = v->context;
	char *known = x->config.mapping.cluster_uid;
	struct kube_meta meta = {};
	v->call = nullptr;
	v->trouble = reply->error;
	if (v->trouble.code == 0 && kube_meta_decode(reply->body, &meta, &v->trouble) == 0 && !label_is_word(meta.uid))
		error_set(&v->trouble, ERR_MALFORMED, "the namespace kube-system has no UID");
	if (v->trouble.code != 0) {
		v->retry = mono_add_us(kube_context_now(x), RETRY_US);
		if (kube_context_may_log(x, &v->log_debt_ms))
			log_warn("cluster-unknown", "text=\"%s\"", v->trouble.text);
	} else if (known[0] != '\0' && strcmp(known, meta.uid) != 0) {
		error_set(&x->fatal, ERR_VERSION,
		          "the API server now belongs to another cluster: kube-system has the UID %s instead of %s", meta.uid,
		          known);
	} else {
		v->is_identified = text_copy(known, LABEL_VALUE_BYTES, meta.uid);
	}
	x->wake(x);
}

struct mono_time kube_view_step(struct kube_view *v)
{
	if (v->is_identified || v->call != nullptr || find_mirror_problem(v) != nullptr)
		return mono_from_us(UINT64_MAX);
	if (mono_is_before(kube_context_now(v->context), v->retry))
		return v->retry;
	const struct kube_request request = { .path = "/api/v1/namespaces/kube-system",
		                                  .on_reply = on_namespace,
		                                  .user = v };
	v->call = kube_client_send(v->context->client, &request);
	if (v->call == nullptr)
		on_namespace(&(struct kube_reply){ .error = { .code = ERR_NO_MEMORY, .text = "out of memory" } }, v);
	return mono_from_us(UINT64_MAX);
}

// ---- the whole ----

const char *kube_view_problem(const struct kube_view *v)
{
	const char *problem = find_mirror_problem(v);
	if (problem != nullptr || v->is_identified)
		return problem;
	return v->trouble.code != 0 ? v->trouble.text : "the cluster is not identified yet";
}

void kube_view_refresh(struct kube_view *v)
{
	for (int i = 0; i < v->n_collections; i++)
		kube_mirror_restart(v->collections[i].mirror);
}

int kube_view_init(struct kube_view *v, struct kube_context *x)
{
	*v = (struct kube_view){ .context = x, .n_collections = KUBE_COLLECTIONS };
	if (!kube_pool_policies_need_namespaces(&x->config.mapping.pools))
		v->n_collections = KUBE_SOURCE_NAMESPACES;
	text_format(v->nodes_path, sizeof v->nodes_path, "%s%s%s", mirrors[KUBE_SOURCE_NODES].path,
	            x->config.node_selector[0] != '\0' ? "?labelSelector=" : "", x->config.node_selector);
	for (int i = 0; i < v->n_collections; i++) {
		struct kube_collection *c = &v->collections[i];
		const struct kube_mirror_config config = { .path = i == KUBE_SOURCE_NODES ? v->nodes_path : mirrors[i].path,
			                                       .kind = mirrors[i].kind,
			                                       .on_begin = on_begin,
			                                       .on_item = on_item,
			                                       .on_end = on_end,
			                                       .on_abort = on_abort,
			                                       .on_event = on_event,
			                                       .on_current = on_current,
			                                       .user = c };
		*c = (struct kube_collection){ v, (enum kube_source)i, config.kind, kube_mirror_create(x->client, &config) };
		if (c->mirror == nullptr)
			return ERR_NO_MEMORY;
	}
	return 0;
}

void kube_view_fini(struct kube_view *v)
{
	kube_call_cancel(v->call);
	for (int i = 0; i < v->n_collections; i++)
		kube_mirror_destroy(v->collections[i].mirror);
}
