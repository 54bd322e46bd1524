// The controller's metrics and readiness.
//
// A replica is ready once it has a certificate and has read the cluster and the Lease. It stays ready, so that its metrics are still
// scraped in an outage.
#pragma once

#include "manager/clients/kubernetes/controller/inventory.h"
#include "manager/clients/kubernetes/controller/view.h"
#include "manager/clients/kubernetes/identity/identity.h"

struct kube_report {
	const struct kube_context *context;
	const struct kube_view *view;
	const struct inventory *inventory;
	const struct kube_identity *identity;
	bool was_ready;
};

// Returns a monitor that serves the report's metrics and readiness. The monitor borrows the report.
struct kube_monitor kube_report_monitor(struct kube_report *r);
