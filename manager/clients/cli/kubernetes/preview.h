// Predicts what a cluster's Services would get. The controller's own decisions run against a copy of the managers'
// state, with one node and no pods, as if the controller served the Services without a class too.
#pragma once

#include <jansson.h>

#include "manager/core/state/cluster_state.h"
#include "manager/clients/kubernetes/core/sync/sync.h"
#include "manager/clients/kubernetes/decode/annotations.h"
#include "manager/clients/kubernetes/decode/decode.h"
#include "manager/clients/kubernetes/decode/pool_policy.h"

struct preview_service {
	json_t *object; // borrowed
	struct kube_service *before;
	bool has_class_to_add; // MetalLB's or kube-vip's, which counts as served here
	struct kube_write after; // the last write, without its `service`; all 0: there was none
};

struct preview {
	struct kube_mapping_config mapping; // the caller sets `cluster` and `pool`
	json_t *pools; // the caller lends the chart's value of this name, if it knows that
	const json_t *namespaces; // likewise, a list of those objects
	struct cluster_state state;
	uint32_t n_services;
	struct preview_service *services; // of type LoadBalancer, by namespace and name
};

// Runs the controller's decisions for `items`, a list of distinct Services of type LoadBalancer, against a copy of
// `site`. The caller frees the preview with preview_fini, also after a failure.
// Fails with ERR_INVALID, ERR_MALFORMED or ERR_NO_MEMORY.
NODISCARD int preview_run(struct preview *p, const struct store *site, const json_t *items, struct error *err);
void preview_fini(struct preview *p);
