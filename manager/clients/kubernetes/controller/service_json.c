#include "manager/clients/kubernetes/controller/service_json.h"

#include <string.h>

#include "common/base/scope.h"
#include "common/io/os/utc.h"
#include "common/model/value_text.h"
#include "manager/clients/kubernetes/core/objects/objects.h"

#define COMPONENT "ananta-kubernetes"

static json_t *make_metadata(const struct kube_write *w)
{
	const struct kube_meta *meta = &w->service->meta;
	const char *finalizers = w->has_finalizer ? "finalizers" : "$deleteFromPrimitiveList/finalizers";
	if (w->has_finalizer == w->service->has_finalizer)
		return json_pack("{s:s, s:s}", "uid", meta->uid, "resourceVersion", meta->version);
	return json_pack("{s:s, s:s, s:[s]}", "uid", meta->uid, "resourceVersion", meta->version, finalizers,
	                 KUBE_FINALIZER);
}

static json_t *make_ingress(const struct kube_write *w)
{
	json_auto_t *list = json_array();
	for (uint32_t i = 0; i < w->n_addrs; i++) {
		json_t *entry =
			json_pack("{s:s, s:s}", "ip", IP_ADDR_TEXT(&w->addrs[i]), "ipMode", w->is_proxy ? "Proxy" : "VIP");
		if (json_array_append_new(list, entry) != 0)
			return nullptr;
	}
	return TAKE(list);
}

static json_t *make_condition(const char *type, bool is_true, const char *reason, const char *message,
                              const char *since)
{
	return json_pack("{s:s, s:s, s:s, s:s, s:s}", "type", type, "status", is_true ? "True" : "False", "reason", reason,
	                 "message", message, "lastTransitionTime", since);
}

static json_t *make_deletion(const char *type)
{
	return json_pack("{s:s, s:s}", "type", type, "$patch", "delete");
}

static json_t *make_conditions(const struct kube_write *w, uint64_t now_ms)
{
	char now[UTC_TEXT_BYTES];
	const struct kube_service *s = w->service;
	if (!w->has_condition && s->came_from_kube_vip)
		return json_pack("[o, o]", make_deletion(KUBE_CONDITION), make_deletion(KUBE_CONDITION_KUBE_VIP));
	if (!w->has_condition)
		return s->condition.is_present ? json_pack("[o]", make_deletion(KUBE_CONDITION)) : json_array();
	const struct kube_condition *old = &s->condition;
	const bool is_same = old->is_present && old->is_true == w->is_ready && old->since[0] != '\0';
	utc_format(now_ms, now);
	json_t *ready = make_condition(KUBE_CONDITION, w->is_ready, w->reason, w->message, is_same ? old->since : now);
	if (w->is_unknown)
		json_object_set_new(ready, "status", json_string("Unknown"));
	if (!s->options.is_of_kube_vip || s->came_from_kube_vip)
		return json_pack("[o]", ready);
	const char *message = "Ananta follows this Service's annotations of kube-vip";
	return json_pack("[o, o]", ready, make_condition(KUBE_CONDITION_KUBE_VIP, true, "Annotated", message, now));
}

json_t *service_json_patch(const struct kube_write *w, uint64_t now_ms)
{
	json_t *balancer = w->sets_ingress ? json_pack("{s:o}", "ingress", make_ingress(w)) : json_object();
	json_t *metadata = make_metadata(w);
	if (w->service->has_last_addrs && w->sets_ingress && w->n_addrs == w->service->n_families)
		json_object_set_new(metadata, "annotations", json_pack("{s:n}", KUBE_LAST_ADDRESSES));
	return json_pack("{s:o, s:{s:o, s:o}}", "metadata", metadata, "status", "loadBalancer", balancer, "conditions",
	                 make_conditions(w, now_ms));
}

json_t *service_json_event(const struct kube_write *w, const char *instance, uint64_t now_ms)
{
	char now[UTC_TEXT_BYTES];
	char name[KUBE_NAME_BYTES];
	const struct kube_meta *meta = &w->service->meta;
	utc_format(now_ms, now);
	// Timestamps have whole seconds, so the names keep the Events in order.
	text_format(name, sizeof name, "%s.%llx", meta->name, (unsigned long long)now_ms);
	json_t *object = json_pack("{s:s, s:s, s:s, s:s, s:s}", "apiVersion", "v1", "kind", "Service", "namespace",
	                           meta->namespace, "name", meta->name, "uid", meta->uid);
	return json_pack("{s:{s:s}, s:o, s:s, s:s, s:s, s:{s:s}, s:s, s:s, s:s, s:s, s:i}", "metadata", "name", name,
	                 "involvedObject", object, "type", w->event == KUBE_WRITE_WARNING ? "Warning" : "Normal", "reason",
	                 w->reason, "message", w->message, "source", "component", COMPONENT, "reportingComponent",
	                 COMPONENT, "reportingInstance", instance, "firstTimestamp", now, "lastTimestamp", now, "count", 1);
}
