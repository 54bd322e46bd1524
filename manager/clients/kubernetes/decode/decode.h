// Turns the API server's JSON into the structs of core/objects. Unknown fields are ignored. Fuzz target: tests/fuzz/kube_objects.
//
// Each function returns 0, ERR_NO_MEMORY or ERR_MALFORMED. After a failure the caller must keep the version that it has, and must not take a list
// for complete. A Service is malformed only if it has no usable name: any other defect sets is_unreadable.
#pragma once

#include <jansson.h>

#include "manager/clients/kubernetes/core/objects/objects.h"

// Decodes only the object's metadata, which is enough for an event of type DELETED.
NODISCARD int kube_meta_decode(const json_t *object, struct kube_meta *ret_meta, struct error *err);

NODISCARD int kube_service_decode(const json_t *object, struct kube_service **ret_service, struct error *err);
NODISCARD int kube_slice_decode(const json_t *object, struct kube_slice **ret_slice, struct error *err);
NODISCARD int kube_node_decode(const json_t *object, struct kube_node **ret_node, struct error *err);
NODISCARD int kube_namespace_decode(const json_t *object, struct kube_namespace **ret_namespace, struct error *err);
