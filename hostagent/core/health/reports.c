#include "hostagent/core/health/reports.h"

#include "common/model/objects/machine.h"
#include "common/model/priorities.h"

struct round {
	const struct report_facts *facts;
	report_fn *report;
	void *user;
	uint32_t n_reported;
	uint32_t n_confirmed;
};

static bool is_machine(const struct report_facts *f, const struct ip_addr *dip)
{
	return node_info_shares(store_lookup_host(f->store, f->host), dip);
}

// Returns true if the leader's last decision takes the backend for one that serves.
static bool is_recorded_as_serving(const struct store *store, const struct traffic_key *key)
{
	const struct vip_history *vip = store_lookup_history(store, &key->vip);
	const struct endpoint_history *h = vip_history_lookup(vip, key->protocol, key->port);
	return !vip_history_is_down(vip, h) && (h == nullptr || generation_has_dip(endpoint_history_present(h), &key->dip));
}

// Returns true if a mux without a leader fences other backends only when it hears that this one serves.
static bool may_fence_others(const struct store *store, const struct traffic_key *key)
{
	const struct vip_config *vip = store_lookup_vip(store, &key->vip);
	const struct endpoint *e = vip != nullptr ? vip_config_lookup_endpoint(vip, key->protocol, key->port) : nullptr;
	return e != nullptr && priorities_are_fenced(vip, e);
}

// Reports one backend, unless the muxes need not hear of it. Without a leader a mux may try a backend that the last
// one has left out, so it must hear of every failure.
static void report_backend(struct round *r, const struct traffic_key *key, enum probe_verdict verdict)
{
	const struct report_facts *f = r->facts;
	const bool is_asked = f->is_asked && is_machine(f, &key->dip);
	if (f->probes->is_up && !is_asked)
		return;
	const bool is_ejected = ejections_is_out(f->ejections, key) || ejections_is_outlier(f->ejections, key, f->now);
	if (verdict == PROBE_UNKNOWN && !is_ejected && !f->has_booted)
		return;
	const bool serves = verdict == PROBE_HEALTHY && !is_ejected;
	const bool is_needed = serves != is_recorded_as_serving(f->store, key) ||
	                       (!f->probes->is_up && (!serves || may_fence_others(f->store, key)));
	if (!is_needed && (!is_asked || r->n_confirmed++ >= REPORTS_CONFIRMED_MAX))
		return;
	r->n_reported++;
	r->report(key, serves, r->user);
}

static bool has_probed_instance(const struct endpoint *e, const struct endpoint_dip *d)
{
	for (; d != nullptr; d = endpoint_next_instance(e, d))
		if (endpoint_is_probed(e, d))
			return true;
	return false;
}

// Muxes know only addresses. One serves if any instance does that has the priority by which they rank the address.
static enum probe_verdict find_verdict_of_instances(const struct report_facts *f, struct probe_endpoint key)
{
	const struct vip_config *vip = store_lookup_vip(f->store, &key.vip);
	const struct endpoint *e = vip != nullptr ? vip_config_lookup_endpoint(vip, key.protocol, key.port) : nullptr;
	if (e == nullptr)
		return PROBE_UNKNOWN;
	const struct vip_history *history = store_lookup_history(f->store, &key.vip);
	const uint8_t priority = priorities_of_address(e, vip_history_lookup(history, e->protocol, e->port), &key.dip);
	enum probe_verdict best = PROBE_UNHEALTHY;
	for (const struct endpoint_dip *d = endpoint_lookup_dip(e, &key.dip); d != nullptr;
	     d = endpoint_next_instance(e, d)) {
		key.instance_port = d->port;
		const enum probe_verdict verdict =
			endpoint_is_probed(e, d) ? probes_find_verdict(f->probes, &key) : PROBE_HEALTHY;
		if (endpoint_dip_priority(d) == priority && verdict != PROBE_UNHEALTHY && best != PROBE_HEALTHY)
			best = verdict;
	}
	return best;
}

static bool is_of_same_address(const struct probe_endpoint *a, const struct probe_endpoint *b)
{
	return a->port == b->port && a->protocol == b->protocol && ip_addr_equal(&a->dip, &b->dip) &&
	       ip_addr_equal(&a->vip, &b->vip);
}

// Reports an address of the server in all endpoints that have no probe.
static void report_unprobed(struct round *r, const struct watched_port *port)
{
	const struct store *store = r->facts->store;
	const bool is_closed = port->state == PORT_SHUT && !mono_is_before(r->facts->now, port->closes);
	const enum probe_verdict if_closed = is_closed ? PROBE_UNHEALTHY : PROBE_UNKNOWN;
	for (uint32_t i = 0; i < store->vips.n; i++) {
		const struct vip_config *vip = store_vip(store, i);
		for (const struct endpoint *e = vip->endpoints; e < vip->endpoints + vip->n_endpoints; e++) {
			const struct endpoint_dip *d = endpoint_lookup_dip(e, &port->dip);
			if (d != nullptr && !has_probed_instance(e, d))
				report_backend(r,
				               &(struct traffic_key){ vip->vip, port->dip, e->port, e->protocol, TRAFFIC_OF_ENDPOINT },
				               port->state == PORT_OPEN ? PROBE_HEALTHY : if_closed);
		}
	}
}

uint32_t reports_make(const struct report_facts *f, report_fn *report, void *user)
{
	struct round r = { .facts = f, .report = report, .user = user };
	if (f->probes->is_up && !f->is_asked)
		return 0;
	for (uint32_t i = 0; i < f->probes->n_endpoints; i++) {
		const struct probe_endpoint *e = &f->probes->endpoints[i];
		const struct traffic_key key = probe_endpoint_key(e);
		if (i > 0 && is_of_same_address(e - 1, e))
			continue;
		enum probe_verdict verdict =
			e->instance_port != 0 ? find_verdict_of_instances(f, *e) : f->probes->targets[e->target].health.verdict;
		// The leader keeps a new backend out until its first probe has passed, and so must the muxes.
		if (verdict == PROBE_UNKNOWN && e->is_new && !is_recorded_as_serving(f->store, &key))
			verdict = PROBE_UNHEALTHY;
		report_backend(&r, &key, verdict);
	}
	for (uint32_t i = 0; i < f->ports->n; i++)
		if (is_machine(f, &f->ports->ports[i].dip))
			report_unprobed(&r, &f->ports->ports[i]);
	for (uint32_t i = 0; i < f->ejections->n; i++) {
		const struct ejection *x = &f->ejections->items[i];
		if (x->is_out && !is_machine(f, &x->key.dip))
			report_backend(&r, &x->key, PROBE_UNHEALTHY);
	}
	return r.n_reported;
}
