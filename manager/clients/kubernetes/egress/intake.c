#include "manager/clients/kubernetes/egress/intake.h"

#include "common/base/scope.h"
#include "common/io/os/utc.h"
#include "manager/clients/kubernetes/decode/decode.h"
#include "manager/clients/kubernetes/decode/reader.h"

SCOPED_PTR_DEFINE(struct kube_service *, kube_service_destroy)
SCOPED_PTR_DEFINE(struct kube_slice *, kube_slice_destroy)
SCOPED_PTR_DEFINE(struct kube_node *, kube_node_destroy)

static int put_service(struct egress_facts *f, const json_t *object, const struct egress_plan *in_force,
                       struct error *err)
{
	SCOPED_PTR(kube_service_destroy) struct kube_service *service = nullptr;
	TRY(kube_service_decode(object, &service, err));
	bool is_in_force = false;
	for (uint32_t i = 0; i < service->n_ingress; i++)
		is_in_force |= egress_plan_has_source(in_force, &service->ingress[i].addr);
	return egress_facts_put_service(f, service, is_in_force);
}

static int put_slice(struct egress_facts *f, const json_t *object, struct error *err)
{
	SCOPED_PTR(kube_slice_destroy) struct kube_slice *slice = nullptr;
	TRY(kube_slice_decode(object, &slice, err));
	return egress_facts_put_slice(f, slice);
}

static int put_node(struct egress_facts *f, const json_t *object, struct error *err)
{
	SCOPED_PTR(kube_node_destroy) struct kube_node *node = nullptr;
	TRY(kube_node_decode(object, &node, err));
	return egress_facts_put_node(f, node);
}

// A pod that has finished keeps its addresses in its status, although another pod may have them by now.
static int put_pod(struct egress_facts *f, const json_t *object, struct error *err)
{
	struct kube_reader r = {};
	struct egress_pod pod = {};
	TRY(kube_meta_decode(object, &pod.meta, err));
	const json_t *spec = kube_read(&r, object, "spec", JSON_OBJECT);
	const json_t *status = kube_read(&r, object, "status", JSON_OBJECT);
	const json_t *addrs = kube_read(&r, status, "podIPs", JSON_ARRAY);
	const bool owns_addrs = !kube_read_flag(&r, spec, "hostNetwork", false) &&
	                        !kube_read_is(&r, status, "phase", "Succeeded") &&
	                        !kube_read_is(&r, status, "phase", "Failed");
	for (size_t i = 0; owns_addrs && i < KUBE_FAMILIES; i++)
		if (ip_addr_parse(kube_read_text(&r, json_array_get(addrs, i), "ip"), &pod.addrs[pod.n_addrs], nullptr) == 0)
			pod.n_addrs++;
	if (utc_parse(kube_read_text(&r, json_object_get(object, "metadata"), "creationTimestamp"), &pod.created_ms,
	              nullptr) != 0)
		pod.created_ms = 0;
	if (r.err.code != ERR_OK)
		return error_set(err, r.err.code, "Pod \"%s\": %s", pod.meta.name, r.err.text);
	return egress_facts_put_pod(f, &pod);
}

int egress_intake_put(struct egress_facts *f, enum egress_kind kind, const json_t *object,
                      const struct egress_plan *in_force, struct error *err)
{
	if (kind == EGRESS_SERVICES)
		return put_service(f, object, in_force, err);
	if (kind == EGRESS_SLICES)
		return put_slice(f, object, err);
	return kind == EGRESS_NODES ? put_node(f, object, err) : put_pod(f, object, err);
}

int egress_intake_remove(struct egress_facts *f, enum egress_kind kind, const json_t *object, struct error *err)
{
	struct kube_meta meta;
	TRY(kube_meta_decode(object, &meta, err));
	egress_facts_remove(f, kind, &meta);
	return 0;
}
