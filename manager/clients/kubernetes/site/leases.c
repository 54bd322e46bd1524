// Reads the Leases of the kubelets and of the controller. The site itself writes none.
#include <string.h>

#include "common/base/hash.h"
#include "common/io/os/clock.h"
#include "manager/clients/kubernetes/api/answer.h"
#include "manager/clients/kubernetes/site/round.h"

#define NODE_LEASES "kube-node-lease"

struct lease_reading site_read_lease(const struct site_round *r, const char *namespace, const char *name,
                                     char ret_holder[SITE_HOLDER_BYTES])
{
	json_auto_t *lease = nullptr;
	ret_holder[0] = '\0';
	if (kube_blocking_request(&r->process->api, "GET", nullptr, &lease, &(struct error){},
	                          "/apis/coordination.k8s.io/v1/namespaces/%s/leases/%s", namespace, name) != 0)
		return (struct lease_reading){};
	const json_t *spec = json_object_get(lease, "spec");
	const char *version = kube_answer_metadata(lease, "resourceVersion");
	const struct lease_reading reading = {
		.version = hash_bytes(version, strlen(version), hash_bytes(name, strlen(name), 0)),
		.duration_ms = (uint32_t)json_integer_value(json_object_get(spec, "leaseDurationSeconds")) * 1000ULL,
	};
	text_copy(ret_holder, SITE_HOLDER_BYTES, kube_answer_text(spec, "holderIdentity"));
	return reading;
}

void site_watch_kubelets(struct site_round *r)
{
	char holder[SITE_HOLDER_BYTES];
	struct lease_reading leases[LEASE_WATCH_NODES];
	uint32_t n = 0;
	r->watches_kubelets =
		r->failover != nullptr && site_may_recover(&r->facts) && r->facts.n_other_nodes < LEASE_WATCH_NODES;
	if (!r->watches_kubelets)
		return;
	leases[n++] = site_read_lease(r, NODE_LEASES, r->process->node_name, holder);
	for (const struct site_node *node = r->nodes; node < r->nodes + r->n_nodes; node++)
		if (node->is_awaited)
			leases[n++] = site_read_lease(r, NODE_LEASES, node->object->meta.name, holder);
	r->facts.have_others_stopped = lease_watch_note(&r->process->leases, leases, n, clock_ms(CLOCK_MONOTONIC));
}
