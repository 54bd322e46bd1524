#include "manager/clients/kubernetes/controller/report.h"

#include <stdcountof.h>

static void add_sync(struct metrics *page, const struct kube_report *r)
{
	const struct kube_context *x = r->context;
	const struct kube_sync_stats s = kube_sync_stats(x->sync);
	const bool has_api = kube_view_problem(r->view) == nullptr;
	const bool has_managers = x->link != nullptr && manager_link_is_up(x->link) && r->inventory->is_up;
	const struct kube_sample rows[] = {
		{ "leader", kube_lease_is_leader(x->lease), "1 if this replica holds the Lease." },
		{ "api_up", has_api, "1 if the view of the Kubernetes cluster is current." },
		{ "managers_up", has_managers, "1 if this replica leads and the managers answer it." },
		{ "in_sync", s.is_in_sync && has_api && has_managers,
		  "1 if this replica leads and has only retries left to do." },
		{ "services", s.n_services, "Services of this controller." },
		{ "services_ready", s.n_ready, "Services whose condition is true." },
		{ "vips", s.n_vips, "VIPs of this cluster." },
		{ "foreign_vips", s.n_foreign_vips, "VIPs that are left alone because another cluster or owner has them." },
		{ "pending", s.n_pending, "VIP names with work to do." },
		{ "refused", s.n_refused, "VIP names whose last change the managers refused." },
		{ "unknown_nodes", kube_sync_n_unknown_nodes(x->sync), "Nodes that lack a DIP of the tenant." },
		{ "reconciles_total", s.reconciles, "Comparisons of Services with their VIPs." },
		{ "vips_applied_total", s.vips_applied, "VIPs created or changed." },
		{ "vips_deleted_total", s.vips_deleted, "VIPs deleted." },
		{ "spills_total", s.spills, "New VIPs whose first pool was full." },
		{ "refusals_total", s.refusals, "Changes that the managers refused." },
		{ "drifts_total", s.drifts, "VIPs that somebody else changed or deleted." },
	};
	kube_monitor_add(page, rows, countof(rows));
}

static void add_requests(struct metrics *page, const struct kube_report *r)
{
	const struct kube_counters *own = &r->context->counters;
	const struct kube_lease_counters *lease = kube_lease_counters(r->context->lease);
	const struct kube_identity_status *identity = kube_identity_status(r->identity);
	const struct kube_sample rows[] = {
		{ "commands_total", own->commands, "Commands sent to the managers." },
		{ "manager_lists_total", own->manager_lists, "Complete lists of the cluster's VIPs." },
		{ "manager_failures_total", own->manager_failures, "Failed lists and polls of the managers." },
		{ "mux_queries_total", own->mux_queries, "Times that the muxes were asked which VIPs they announce." },
		{ "service_writes_total", own->writes, "Changes written to Services." },
		{ "service_conflicts_total", own->write_conflicts, "Writes that found their Service changed or gone." },
		{ "service_failures_total", own->write_failures, "Writes that failed for another reason." },
		{ "events_total", own->events, "Events posted." },
		{ "event_failures_total", own->event_failures, "Events that could not be posted." },
		{ "lease_acquired_total", lease->acquired, "Times that this replica became the leader." },
		{ "lease_lost_total", lease->lost, "Times that it lost the Lease." },
		{ "lease_failures_total", lease->failures, "Failed requests for the Lease." },
		{ "certificate_expiry_timestamp_seconds", identity->until_s,
		  "When the tenant's certificate expires; 0 without one." },
		{ "certificate_joins_total", identity->joins, "Certificates obtained with the token." },
		{ "certificate_renewals_total", identity->renewals, "Certificates renewed." },
		{ "certificate_failures_total", identity->failures, "Failed attempts to obtain or renew the certificate." },
	};
	kube_monitor_add(page, rows, countof(rows));
}

static void add_samples(struct metrics *page, void *user)
{
	const struct kube_report *r = user;
	const struct metric_label labels[METRIC_LABELS_MAX] = { { "name", r->context->config.mapping.cluster },
		                                                    { "version", ANANTA_VERSION } };
	metrics_add(page, "ananta_kubernetes_info", "The cluster's name and the controller's version.", labels, 1);
	add_sync(page, r);
	add_requests(page, r);
	kube_monitor_add_client(page, r->context->client);
	for (int i = 0; i < r->view->n_collections; i++)
		kube_monitor_add_mirror(page, r->view->collections[i].mirror, r->view->collections[i].kind);
}

static const char *find_blocker(const struct kube_report *r)
{
	const struct kube_identity_status *identity = kube_identity_status(r->identity);
	const struct kube_lease *lease = r->context->lease;
	if (kube_view_problem(r->view) != nullptr)
		return kube_view_problem(r->view);
	if (identity->until_s == 0)
		return identity->problem.code != 0 ? identity->problem.text : "there is no certificate yet";
	if (kube_lease_holder(lease)[0] == '\0')
		return kube_lease_trouble(lease)[0] != '\0' ? kube_lease_trouble(lease) : "nobody holds the Lease yet";
	return nullptr;
}

static const char *find_unreadiness(void *user)
{
	struct kube_report *r = user;
	const char *blocker = r->was_ready ? nullptr : find_blocker(r);
	r->was_ready = blocker == nullptr;
	return blocker;
}

struct kube_monitor kube_report_monitor(struct kube_report *r)
{
	return (struct kube_monitor){ .add_samples = add_samples, .find_unreadiness = find_unreadiness, .user = r };
}
