// Feeds kube_sync with Services, EndpointSlices, Nodes and namespaces, and finds out which cluster they come from.
//
// The cluster's identity is the UID of the namespace kube-system. It is read again after each interruption, because another cluster may have
// taken the server's place, and its Services must not replace ours. A change of the UID ends the program.
#pragma once

#include "manager/clients/kubernetes/api/mirror.h"
#include "manager/clients/kubernetes/controller/context.h"

#define KUBE_COLLECTIONS KUBE_SOURCE_MANAGERS

struct kube_view {
	struct kube_context *context;
	struct kube_collection {
		struct kube_view *view;
		enum kube_source source;
		const char *kind;
		struct kube_mirror *mirror;
	} collections[KUBE_COLLECTIONS];
	int n_collections; // namespaces come last, and are watched only if a selector needs them
	char nodes_path[NAME_BYTES + KUBE_SELECTOR_BYTES];
	struct kube_call *call; // for the UID
	struct mono_time retry;
	bool is_identified; // since the last interruption
	struct error trouble; // with the UID
	uint64_t log_debt_ms;
};

// Starts a mirror for each collection. Returns ERR_NO_MEMORY if out of memory. The caller calls kube_view_fini in any
// case.
NODISCARD int kube_view_init(struct kube_view *v, struct kube_context *x);
void kube_view_fini(struct kube_view *v);

// Requests the cluster's UID if it needs confirming. Returns the time of the next step, or UINT64_MAX if the view will
// wake the controller itself.
struct mono_time kube_view_step(struct kube_view *v);

// Lists all collections again. The view is not current until it has every change that was made before this call.
void kube_view_refresh(struct kube_view *v);

// Returns the reason why the view is not current, or NULL if it is.
const char *kube_view_problem(const struct kube_view *v);
