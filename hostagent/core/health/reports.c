#include "hostagent/core/health/reports.h"

#include "common/model/history.h"
#include "common/model/objects/machine.h"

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
	const bool is_needed = serves != is_recorded_as_serving(f->store, key) || (!serves && !f->probes->is_up);
	if (!is_needed && (!is_asked || r->n_confirmed++ >= REPORTS_CONFIRMED_MAX))
		return;
	r->n_reported++;
	r->report(key, serves, r->user);
}

// Reports an address of the server in all endpoints that have no probe.
static void report_unprobed(struct round *r, const struct watched_port *port)
{
	const struct store *store = r->facts->store;
	const bool is_closed = port->state == PORT_SHUT && !mono_is_before(r->facts->now, port->closes);
	const enum probe_verdict if_closed = is_closed ? PROBE_UNHEALTHY : PROBE_UNKNOWN;
	for (uint32_t i = 0; i < store->vips.n; i++) {
		const struct vip_config *vip = store_vip(store, i);
		for (const struct endpoint *e = vip->endpoints; e < vip->endpoints + vip->n_endpoints; e++)
			if (e->probe.type == PROBE_NONE && endpoint_lookup_dip(e, &port->dip) != nullptr)
				report_backend(r,
				               &(struct traffic_key){ vip->vip, port->dip, e->port, e->protocol, TRAFFIC_OF_ENDPOINT },
				               port->state == PORT_OPEN ? PROBE_HEALTHY : if_closed);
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
		enum probe_verdict verdict = f->probes->targets[e->target].health.verdict;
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
