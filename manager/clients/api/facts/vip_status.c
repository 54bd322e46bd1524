#include "manager/clients/api/facts/vip_status.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/model/stored_causes.h"
#include "manager/clients/api/facts/dip_health.h"
#include "manager/core/state/merged_owners.h"
#include "manager/core/state/vip_health.h"
#include "manager/clients/documents/json_values.h"

// An endpoint remembers its oldest generation at most until drain_s after the next one began. 0: it has only one.
static uint64_t find_oldest_goes_ms(const struct vip_config *vip, const struct endpoint_history *h)
{
	return h->n_generations < 2 ? 0 : h->generations[1].since_ms + vip->drain_s * 1000ull;
}

static json_t *make_generation(const struct generation *g)
{
	json_t *dips = json_array();
	for (uint32_t i = 0; i < g->n_members; i++)
		json_array_append_new(dips, json_pack("{s:o, s:i}", "dip", json_from_addr(&g->members[i].dip), "weight",
		                                      (int)g->members[i].weight));
	json_t *generation = json_pack("{s:o, s:o}", "since", json_from_time(g->since_ms), "dips", dips);
	if (g->is_by_client)
		json_object_set_new(generation, "affinity", json_string("client"));
	return generation;
}

static bool is_searched(const struct merged_owner *m)
{
	return !merged_owner_is_placed(m);
}

static bool has_moved_flows(const struct merged_owner *m)
{
	return m->buckets.n > 0;
}

static uint32_t count_owners(const struct endpoint_history *h, bool (*is_wanted)(const struct merged_owner *m))
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < h->n_merged; i++)
		n += is_wanted(&h->merged[i]);
	return n;
}

static json_t *make_owners(const struct vip_config *vip, const struct endpoint_history *h,
                           bool (*is_wanted)(const struct merged_owner *m))
{
	json_t *list = json_array();
	for (const struct merged_owner *m = h->merged; m < h->merged + h->n_merged; m++) {
		if (!is_wanted(m))
			continue;
		const uint64_t goes_ms = m->until_s != MERGED_NO_END ? merged_owner_expire_ms(m, vip) : 0;
		json_t *owner = json_pack("{s:o, s:o}", "dip", json_from_addr(&m->dip), "goes", json_from_time(goes_ms));
		if (merged_owner_is_placed(m)) {
			json_object_set_new(owner, "buckets", json_integer(m->buckets.n));
			json_object_set_new(owner, "of_buckets", json_integer(m->buckets.n_buckets));
		}
		json_array_append_new(list, owner);
	}
	return list;
}

static json_t *make_endpoint(const struct vip_config *vip, const struct endpoint *e, const struct endpoint_history *h)
{
	json_t *generations = json_array();
	for (uint32_t i = 0; i < h->n_generations; i++)
		json_array_append_new(generations, make_generation(&h->generations[i]));
	json_t *endpoint =
		json_pack("{s:s, s:s, s:i, s:o, s:o}", "name", e->name, "protocol", protocol_name(e->protocol), "port",
	              (int)e->port, "oldest_goes", json_from_time(find_oldest_goes_ms(vip, h)), "generations", generations);
	if (count_owners(h, is_searched) > 0)
		json_object_set_new(endpoint, "merged", make_owners(vip, h, is_searched));
	if (count_owners(h, has_moved_flows) > 0)
		json_object_set_new(endpoint, "moved", make_owners(vip, h, has_moved_flows));
	return endpoint;
}

// The history may list an endpoint only to tell the muxes that it is down.
static bool has_generations(const struct endpoint_history *h, const struct endpoint *e)
{
	return h != NULL && !(h->is_down && generations_are_plain(h, e));
}

static json_t *make_endpoints(const struct store *state, const struct vip_config *vip)
{
	json_t *list = json_array();
	const struct vip_history *history = store_lookup_history(state, &vip->vip);
	for (uint32_t i = 0; i < vip->n_endpoints; i++) {
		const struct endpoint *e = &vip->endpoints[i];
		const struct endpoint_history *h = vip_history_lookup(history, e->protocol, e->port);
		if (has_generations(h, e))
			json_array_append_new(list, make_endpoint(vip, e, h));
	}
	return list;
}

static bool serves_endpoint(const struct vip_config *vip, const struct ip_addr *dip)
{
	for (uint32_t i = 0; i < vip->n_endpoints; i++)
		if (endpoint_lookup_dip(&vip->endpoints[i], dip) != NULL)
			return true;
	return false;
}

// A DIP can be drained of this VIP and of all at once, in two drains that follow each other; it is one drained DIP.
static json_t *make_drained(const struct store *state, const struct vip_config *vip)
{
	json_t *list = json_array();
	for (uint32_t i = 0; i < state->drains.n; i++) {
		const struct ip_addr *dip = &store_mark_at(&state->drains, i)->key.addr;
		const struct store_mark *d = store_lookup_drain(state, dip, &vip->vip);
		if (d == store_mark_at(&state->drains, i) && serves_endpoint(vip, dip))
			json_array_append_new(
				list, json_pack("{s:o, s:o}", "dip", json_from_addr(dip), "since", json_from_time(d->info.since_ms)));
	}
	return list;
}

static json_t *make_unhealthy(const struct store *state, const struct vip_config *vip)
{
	json_t *list = json_array();
	for (uint32_t i = 0; i < vip->n_endpoints; i++) {
		const struct endpoint *e = &vip->endpoints[i];
		for (uint32_t k = 0; k < e->n_dips; k++) {
			const struct store_mark *m = store_lookup_backend_health(state, &vip->vip, e, &e->dips[k]);
			if (m == NULL || cause_probe_is_awaited(m->info.cause))
				continue;
			json_t *item = json_pack("{s:o, s:s, s:s, s:i}", "dip", json_from_addr(&e->dips[k].dip), "name", e->name,
			                         "protocol", protocol_name(e->protocol), "port", (int)e->port);
			json_object_set_new(item, "since", json_from_time(m->info.since_ms));
			json_object_set_new(item, "cause", json_string(m->info.cause));
			json_array_append_new(list, item);
		}
	}
	return list;
}

// Those that cannot answer, each once: attached nowhere, or with the port of their VM closed.
static json_t *make_unable(const struct store *state, const struct vip_config *vip, bool wants_detached)
{
	json_t *list = json_array();
	for (uint32_t i = 0; i < vip->n_endpoints; i++)
		for (uint32_t k = 0; k < vip->endpoints[i].n_dips; k++) {
			const struct ip_addr *dip = &vip->endpoints[i].dips[k].dip;
			bool is_listed = k > 0 && ip_addr_equal(dip, &vip->endpoints[i].dips[k - 1].dip);
			for (uint32_t before = 0; before < i; before++)
				is_listed = is_listed || endpoint_lookup_dip(&vip->endpoints[before], dip) != NULL;
			const struct store_mark *closed = store_lookup_closed_port(state, dip);
			if (is_listed || (wants_detached ? store_lookup_member(state, &vip->vip, dip) != NULL : closed == NULL))
				continue;
			json_t *item = wants_detached ? json_object() : dip_health_make_mark(closed);
			json_object_set_new(item, "dip", json_from_addr(dip));
			json_array_append_new(list, item);
		}
	return list;
}

static json_t *list_dips_on(const struct store *state, const struct vip_config *vip, const char *host)
{
	json_t *list = json_array();
	for (uint32_t i = 0; i < state->dips.n; i++) {
		const struct dip_info *dip = store_dip(state, i);
		const struct store_mark *gone =
			strcmp(dip->move.first_host, host) == 0 ? store_lookup_gone_host(state, &dip->dip) : NULL;
		if (strcmp(gone != NULL ? gone->key.name : dip->host, host) == 0 && vip_config_has_dip(vip, &dip->dip))
			json_array_append_new(list, json_from_addr(&dip->dip));
	}
	return list;
}

static json_t *make_hosts_gone(const struct store *state, const struct vip_config *vip)
{
	json_t *list = json_array();
	for (uint32_t i = 0; i < state->gone_hosts.n; i++) {
		const struct store_mark *m = store_mark_at(&state->gone_hosts, i);
		json_t *dips = list_dips_on(state, vip, m->key.name);
		if (json_array_size(dips) > 0)
			json_array_append_new(list, json_pack("{s:s, s:O, s:o, s:s}", "host", m->key.name, "dips", dips, "since",
			                                      json_from_time(m->info.since_ms), "cause", m->info.cause));
		json_decref(dips);
	}
	return list;
}

// What becomes of new connections where no DIP is fit for them. NULL: one is.
static const char *find_down(const struct store *state, const struct vip_config *vip, const struct endpoint *e,
                             struct endpoint_verdict *v)
{
	*v = generations_verdict(state, vip, e);
	if (v->is_refusing)
		return "refused";
	if (v->state == ENDPOINT_ALL_DOWN)
		return "sent to all";
	if (v->state == ENDPOINT_ABSENT)
		return "unanswered";
	return v->state == ENDPOINT_STATIC ? "as before" : NULL;
}

static json_t *make_down(const struct store *state, const struct vip_config *vip)
{
	json_t *list = json_array();
	struct endpoint_verdict v;
	for (uint32_t i = 0; i < vip->n_endpoints; i++) {
		const struct endpoint *e = &vip->endpoints[i];
		const char *down = find_down(state, vip, e, &v);
		if (down != NULL)
			json_array_append_new(list,
			                      json_pack("{s:s, s:s, s:i, s:s}", "name", e->name, "protocol",
			                                protocol_name(e->protocol), "port", (int)e->port, "new_connections", down));
	}
	return list;
}

static void append_away(json_t *list, const struct store *state, enum object_kind kind, const struct ip_addr *vip)
{
	const struct store_mark *m;
	for (uint32_t i = 0; (m = dip_health_mark(state, kind, vip, i)) != NULL; i++)
		json_array_append_new(
			list, json_pack("{s:s, s:o, s:o, s:s, s:s*}", "what", kind == OBJECT_VIP_DIVERT ? "diverted" : "withdrawn",
		                    "since", json_from_time(m->info.since_ms), "until", json_from_time(m->info.until_ms),
		                    "cause", m->info.cause[0] != '\0' ? m->info.cause : "an operator asked for it", "only_at",
		                    m->info.mux[0] != '\0' ? m->info.mux : NULL));
}

json_t *vip_status_make_away(const struct store *state, const struct ip_addr *vip)
{
	json_t *list = json_array();
	append_away(list, state, OBJECT_VIP_DIVERT, vip);
	append_away(list, state, OBJECT_VIP_BLACKHOLE, vip);
	return list;
}

json_t *vip_status_make(const struct store *state, const struct vip_config *vip)
{
	json_t *status = json_pack("{s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o}", "drained", make_drained(state, vip),
	                           "unhealthy", make_unhealthy(state, vip), "detached", make_unable(state, vip, true),
	                           "ports_closed", make_unable(state, vip, false), "hosts_gone",
	                           make_hosts_gone(state, vip), "away", vip_status_make_away(state, &vip->vip), "down",
	                           make_down(state, vip), "endpoints", make_endpoints(state, vip));
	bool is_empty = true;
	const char *name;
	json_t *list;
	json_object_foreach(status, name, list) is_empty &= json_array_size(list) == 0;
	if (generations_is_withdrawn(state, vip))
		json_object_set_new(status, "withdrawn", json_true());
	if (!is_empty)
		return status;
	json_decref(status);
	return NULL;
}

// ---- summaries ----

// DIPs that are no member of the present generation, but of an earlier one.
static uint32_t count_earlier(const struct endpoint_history *h)
{
	struct ip_addr *dips;
	uint32_t n;
	if (endpoint_history_list_dips(h, &dips, &n) != 0)
		return 0;
	memory_free(dips);
	return n - endpoint_history_present(h)->n_members;
}

static uint32_t count_by_client(const struct endpoint_history *h)
{
	uint32_t n = 0;
	for (uint32_t g = 0; g < h->n_generations; g++)
		n += h->generations[g].is_by_client;
	return n;
}

static json_t *sum_generations(const struct vip_config *vip, const struct endpoint_history *h)
{
	const struct generation *present = endpoint_history_present(h);
	return json_pack("{s:i, s:i, s:o, s:i, s:i, s:i, s:i, s:o}", "count", (int)h->n_generations, "by_client",
	                 (int)count_by_client(h), "since", json_from_time(present->since_ms), "dips",
	                 (int)present->n_members, "earlier", (int)count_earlier(h), "merged",
	                 (int)count_owners(h, is_searched), "moved", (int)count_owners(h, has_moved_flows), "oldest_goes",
	                 json_from_time(find_oldest_goes_ms(vip, h)));
}

// "http 8080 /health": the type, its port when it is not the DIP's own, and the path, service or name.
static const char *format_probe(const struct probe *p, char buf[PROBE_PATH_BYTES + 16])
{
	char port[8] = "";
	const char *type = probe_type_name(p->type);
	const char *what = p->path[0] != '\0' ? p->path : p->service[0] != '\0' ? p->service : p->name;
	if (p->port != 0)
		(void)text_format(port, sizeof port, " %u", p->port);
	(void)text_format(buf, PROBE_PATH_BYTES + 16, "%s%s%s%s", type, port, what[0] != '\0' ? " " : "", what);
	return buf;
}

json_t *vip_status_make_probe(const struct probe *p)
{
	char text[PROBE_PATH_BYTES + 16];
	return json_pack("{s:s, s:i, s:i, s:i, s:i}", "text", format_probe(p, text), "interval_ms", (int)p->interval_ms,
	                 "timeout_ms", (int)p->timeout_ms, "up", p->up, "down", p->down);
}

void vip_status_put_backups(json_t *object, uint32_t n_serving, uint32_t n_idle)
{
	if (n_serving > 0)
		json_object_set_new(object, "backups_serving", json_integer(n_serving));
	if (n_idle > 0)
		json_object_set_new(object, "backups_idle", json_integer(n_idle));
}

static json_t *make_verdict(const struct store *state, const struct vip_config *vip, const struct endpoint *e)
{
	struct endpoint_verdict v;
	const char *down = find_down(state, vip, e, &v);
	const uint32_t n_standby = vip_health_count_standbys(state, vip, e);
	json_t *verdict =
		json_pack("{s:i, s:i, s:i, s:i, s:i, s:i, s:s?, s:o*}", "fit", v.n_fit, "drained", v.n_drained, "unhealthy",
	              v.n_unhealthy, "host_gone", v.n_gone, "detached", v.n_detached, "port_closed", v.n_closed,
	              "new_connections", down, "standby", n_standby > 0 ? json_integer(n_standby) : NULL);
	vip_status_put_backups(verdict, v.n_serving_backups, v.n_idle_backups);
	return verdict;
}

json_t *vip_status_sum_endpoint(const struct store *state, const struct vip_config *vip, const struct endpoint *e)
{
	char ports[ENDPOINT_PORTS_BYTES];
	const struct endpoint_history *h = vip_history_lookup(store_lookup_history(state, &vip->vip), e->protocol, e->port);
	return json_pack("{s:s, s:s, s:i, s:s, s:i, s:s*, s:o*, s:o*, s:o*, s:o*, s:o*, s:o*, s:[]}", "name", e->name,
	                 "protocol", protocol_name(e->protocol), "port", e->port, "ports", endpoint_ports_format(e, ports),
	                 "n_dips", (int)e->n_dips, "balance", e->balance == BALANCE_LOAD ? "load" : NULL, "min_backends",
	                 e->min_backends != 0 ? json_integer(e->min_backends) : NULL, "max_connections",
	                 e->max_connections != 0 ? json_integer(e->max_connections) : NULL, "max_client_connections",
	                 e->max_client_connections != 0 ? json_integer(e->max_client_connections) : NULL, "probe",
	                 e->probe.type != PROBE_NONE ? vip_status_make_probe(&e->probe) : NULL, "verdict",
	                 state->has_cluster ? make_verdict(state, vip, e) : NULL, "generations",
	                 has_generations(h, e) ? sum_generations(vip, h) : NULL, "dips");
}

uint32_t vip_status_count_down(const struct store *state, const struct vip_config *vip)
{
	struct endpoint_verdict v;
	uint32_t n = 0;
	for (uint32_t i = 0; i < vip->n_endpoints; i++)
		n += find_down(state, vip, &vip->endpoints[i], &v) != NULL;
	return n;
}
