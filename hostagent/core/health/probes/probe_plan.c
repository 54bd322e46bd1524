// From the configuration to what is probed: endpoints, and the targets that they share.
#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/model/fields.h"
#include "common/model/objects/machine.h"
#include "hostagent/core/config/config.h"
#include "hostagent/core/health/probes/probes.h"

// One endpoint's wish for one of its DIPs.
struct wish {
	struct probe_what what;
	struct probe_endpoint endpoint;
	const struct probe *probe; // of the store
	uint8_t tenant;
};

struct plan {
	uint32_t n;
	struct wish *wishes;
	uint32_t n_targets;
	struct probe_target *targets;
	struct probe_endpoint *endpoints;
	struct due_entry *entries;
};

// ---- Wishes ----

static bool is_at_service_port(const struct endpoint *e, uint16_t port)
{
	return port == e->port || (port > e->port && port <= e->last_port);
}

// All 0 unless the VIP is in a network.
static struct ip_addr private_address_of(const struct store *store, const struct vip_config *vip,
                                         const struct ip_addr *dip)
{
	struct ip_addr address = { 0 };
	if (vip->network[0] == '\0')
		return address;
	const struct ip_addr id = network_id(vip->tenant, vip->network);
	const struct network *network = store_lookup_network(store, &id);
	return network != NULL && network_to_address(network, dip, &address) ? address : (struct ip_addr){ 0 };
}

// The last backup at a port of its own is a maintenance page, which answers with 503 and lacks the service's paths.
static bool is_maintenance_page(const struct endpoint *e, const struct endpoint_dip *page)
{
	if (!page->is_backup || page->own_probe != 0 || e->probe.port != 0 || e->min_backends > 1)
		return false;
	const uint8_t priority = endpoint_dip_priority(page);
	bool has_service = false;
	for (const struct endpoint_dip *d = e->dips; d < e->dips + e->n_dips; d++) {
		if (endpoint_dip_priority(d) > priority || (endpoint_dip_priority(d) < priority && d->port == page->port))
			return false;
		has_service |= endpoint_dip_priority(d) < priority;
	}
	return has_service;
}

static struct wish make_wish(const struct store *store, const struct vip_config *vip, const struct endpoint *e,
                             const struct endpoint_dip *d)
{
	struct wish w = {
		.what = probe_what_of(endpoint_probe_of(e, d), d),
		.endpoint = { .dip = d->dip,
		              .vip = vip->vip,
		              .protocol = e->protocol,
		              .port = e->port,
		              .instance_port = endpoint_instance_port(e, d) },
		.probe = endpoint_probe_of(e, d),
		.tenant = (uint8_t)hash_bytes(vip->tenant, strlen(vip->tenant), 0),
	};
	if (w.what.expect_min != 0 && is_maintenance_page(e, d)) {
		w.what.expect_min = 100;
		w.what.expect_max = 599;
	}
	w.what.private_address = private_address_of(store, vip, &d->dip);
	w.what.is_machine = dip_info_is_machine(store_lookup_dip(store, &d->dip));
	if (w.what.is_machine && e->as_is && is_at_service_port(e, w.what.port))
		w.what.vip = vip->vip;
	return w;
}

struct wish_walk {
	const struct store *store;
	const char *host;
	const struct vip_config *vip; // NULL has no wishes
	uint32_t endpoint;
	uint32_t dip;
};

static bool next_wish(struct wish_walk *w, struct wish *ret_wish)
{
	for (; w->vip != NULL && w->endpoint < w->vip->n_endpoints; w->endpoint++, w->dip = 0) {
		const struct endpoint *e = &w->vip->endpoints[w->endpoint];
		while ((e->probe.type != PROBE_NONE || e->n_own_probes > 0) && w->dip < e->n_dips) {
			const struct endpoint_dip *d = &e->dips[w->dip++];
			if (!endpoint_is_probed(e, d) || !agent_config_dip_is_local(w->store, w->host, &d->dip))
				continue;
			*ret_wish = make_wish(w->store, w->vip, e, d);
			return true;
		}
	}
	return false;
}

static int list_wishes(const struct store *store, const char *host, struct plan *plan)
{
	uint32_t capacity = 0;
	struct wish wish;
	for (uint32_t v = 0; v < store->vips.n; v++)
		for (struct wish_walk w = { .store = store, .host = host, .vip = store_vip(store, v) }; next_wish(&w, &wish);) {
			struct wish *wishes = memory_grow(plan->wishes, plan->n, &capacity, sizeof wish);
			if (wishes == NULL)
				return ERR_NO_MEMORY;
			plan->wishes = wishes;
			wishes[plan->n++] = wish;
		}
	return 0;
}

static int compare_wishes(const void *a, const void *b)
{
	return probe_what_compare(&((const struct wish *)a)->what, &((const struct wish *)b)->what);
}

// ---- Targets ----

static uint32_t least(uint32_t a, uint32_t b)
{
	return a == 0 || b < a ? b : a;
}

static void add_wish(struct probe_target *t, const struct probe *probe)
{
	t->interval_ms = least(t->interval_ms, probe->interval_ms);
	t->timeout_ms = least(t->timeout_ms, probe->timeout_ms);
	t->health.up = (uint8_t)least(t->health.up, probe->up);
	t->health.down = (uint8_t)least(t->health.down, probe->down);
}

static void make_targets(struct plan *plan)
{
	for (uint32_t i = 0; i < plan->n; i++) {
		struct wish *w = &plan->wishes[i];
		if (i == 0 || compare_wishes(w - 1, w) != 0)
			plan->targets[plan->n_targets++] = (struct probe_target){ .what = w->what, .tenant = w->tenant };
		add_wish(&plan->targets[plan->n_targets - 1], w->probe);
		w->endpoint.target = plan->n_targets - 1;
		plan->endpoints[i] = w->endpoint;
	}
}

// The targets of a DIP stand together.
static void limit_handshakes(struct plan *plan)
{
	for (uint32_t first = 0, end = 0; first < plan->n_targets; first = end) {
		uint32_t n_tls = 0;
		for (; end < plan->n_targets && ip_addr_equal(&plan->targets[end].what.dip, &plan->targets[first].what.dip);
		     end++)
			n_tls += probe_what_is_tls(&plan->targets[end].what);
		const uint32_t shortest_ms = n_tls * (1000 / PROBE_HANDSHAKES_PER_S);
		for (struct probe_target *t = &plan->targets[first]; t < &plan->targets[end]; t++)
			if (probe_what_is_tls(&t->what) && t->interval_ms < shortest_ms)
				t->interval_ms = shortest_ms;
	}
}

static int compare_targets(const void *a, const void *b)
{
	return probe_what_compare(&((const struct probe_target *)a)->what, &((const struct probe_target *)b)->what);
}

// What is known of it stays; how it is probed is as the configuration says now.
static void keep_target(const struct probes *p, struct probe_target *t, struct mono_time now)
{
	const struct probe_target *old =
		p->n_targets == 0 ? NULL : bsearch(t, p->targets, p->n_targets, sizeof *t, compare_targets);
	if (old == NULL)
		return;
	struct probe_target wanted = *t;
	*t = *old;
	t->tenant = wanted.tenant;
	t->interval_ms = wanted.interval_ms;
	t->timeout_ms = wanted.timeout_ms;
	t->health.up = wanted.health.up;
	t->health.down = wanted.health.down;
	if (mono_is_before(mono_add_us(now, (uint64_t)t->interval_ms * 1100), t->due))
		t->due = probe_first_due(p, t, now); // the interval is shorter than it was
}

static void follow_mac(const struct probes *p, const struct store *store, struct probe_target *t, struct mono_time now)
{
	const struct dip_info *dip = store_lookup_dip(store, &t->what.dip);
	if (dip == NULL || memcmp(t->mac, dip->mac, sizeof t->mac) == 0)
		return;
	memcpy(t->mac, dip->mac, sizeof t->mac);
	t->attempt = 0; // a probe that is under way went to the old MAC
	t->due = probe_first_due(p, t, now);
	probe_health_discount_failures(&t->health, now);
}

// ---- Endpoints ----

static int compare_endpoints(const void *a, const void *b)
{
	const struct probe_endpoint *x = a;
	const struct probe_endpoint *y = b;
	int order = ip_addr_compare(&x->dip, &y->dip);
	if (order == 0)
		order = ip_addr_compare(&x->vip, &y->vip);
	if (order == 0)
		order = (int)x->protocol - y->protocol;
	if (order == 0)
		order = (int)x->port - y->port;
	return order != 0 ? order : (int)x->instance_port - y->instance_port;
}

enum probe_verdict probes_find_verdict(const struct probes *p, const struct probe_endpoint *key)
{
	const struct probe_endpoint *e = sorted_lookup(key, p->endpoints, p->n_endpoints, sizeof *e, compare_endpoints);
	return e != nullptr ? p->targets[e->target].health.verdict : PROBE_UNKNOWN;
}

static void keep_endpoint(const struct probes *p, struct probe_endpoint *e)
{
	const struct probe_endpoint *old =
		p->n_endpoints == 0 ? NULL : bsearch(e, p->endpoints, p->n_endpoints, sizeof *e, compare_endpoints);
	e->is_new = old != NULL ? old->is_new : probes_are_reported(p);
	if (old == NULL)
		return;
	e->is_told = old->is_told;
	e->told = old->told;
	e->said = old->said;
}

// ---- All of it ----

static int allocate(struct plan *plan)
{
	plan->targets = memory_array(plan->n, sizeof *plan->targets);
	plan->endpoints = memory_array(plan->n, sizeof *plan->endpoints);
	plan->entries = memory_array(plan->n, sizeof *plan->entries);
	if (plan->targets != NULL && plan->endpoints != NULL && plan->entries != NULL)
		return 0;
	memory_free(plan->targets);
	memory_free(plan->endpoints);
	memory_free(plan->entries);
	return ERR_NO_MEMORY;
}

static void take_over(struct probes *p, const struct plan *plan)
{
	memory_free(p->targets);
	memory_free(p->endpoints);
	memory_free(p->queue.entries);
	p->n_targets = plan->n_targets;
	p->targets = plan->targets;
	p->n_endpoints = plan->n;
	p->endpoints = plan->endpoints;
	p->queue = (struct due_queue){ .entries = plan->entries };
	p->queue_is_stale = true;
	p->has_updates = true;
	p->has_words = true;
	p->n_awaited = 0;
	p->n_unknown = 0;
	p->n_tenants = 0;
	bool has_tenant[UINT8_MAX + 1] = {};
	for (uint32_t i = 0; i < p->n_targets; i++) {
		p->n_tenants += !has_tenant[p->targets[i].tenant];
		has_tenant[p->targets[i].tenant] = true;
		p->n_awaited += p->targets[i].is_awaited;
		p->n_unknown += p->targets[i].health.verdict == PROBE_UNKNOWN;
	}
}

bool probes_are_concerned(const struct store *store, const char *host, const struct config_change *change)
{
	struct wish was;
	struct wish is;
	for (uint32_t i = 0; i < change->n_vips; i++) {
		struct wish_walk before = { .store = store, .host = host, .vip = change->vips[i].config };
		struct wish_walk now = { .store = store, .host = host, .vip = store_lookup_vip(store, &change->vips[i].addr) };
		while (next_wish(&before, &was))
			if (!next_wish(&now, &is) || was.tenant != is.tenant || compare_wishes(&was, &is) != 0 ||
			    compare_endpoints(&was.endpoint, &is.endpoint) != 0 ||
			    !fields_equal(&probe_record, was.probe, is.probe))
				return true;
		if (next_wish(&now, &is))
			return true;
	}
	return change->is_all;
}

int probes_configure(struct probes *p, const struct store *store, const char *host, struct mono_time now)
{
	struct plan plan = { 0 };
	if (list_wishes(store, host, &plan) != 0 || allocate(&plan) != 0) {
		memory_free(plan.wishes);
		return ERR_NO_MEMORY;
	}
	if (plan.n > 0)
		qsort(plan.wishes, plan.n, sizeof *plan.wishes, compare_wishes);
	make_targets(&plan);
	limit_handshakes(&plan);
	qsort(plan.endpoints, plan.n, sizeof *plan.endpoints, compare_endpoints);
	for (uint32_t i = 0; i < plan.n_targets; i++) {
		keep_target(p, &plan.targets[i], now);
		follow_mac(p, store, &plan.targets[i], now);
	}
	for (uint32_t i = 0; i < plan.n; i++)
		keep_endpoint(p, &plan.endpoints[i]);
	memory_free(plan.wishes);
	take_over(p, &plan);
	return 0;
}
