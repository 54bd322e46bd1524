// Of a snapshot (config.h): what VIPs mean to this host, one by one. What was counted for a VIP can be taken back.
#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/model/priorities.h"
#include "hostagent/core/config/config_build.h"

// ---- endpoints ----

static bool endpoint_is_used(const void *slot)
{
	return ((const struct agent_endpoint *)slot)->n_users != 0;
}

static uint32_t endpoint_start(const void *slot)
{
	const struct agent_endpoint *e = slot;
	return config_endpoint_start(e->vip, e->vip_port, e->protocol, e->dip);
}

static uint32_t service_start(const void *slot)
{
	const struct agent_endpoint *e = slot;
	return config_service_start(e->dip, e->dip_port, e->protocol);
}

static const struct map_kind endpoints = { sizeof(struct agent_endpoint), endpoint_is_used, endpoint_start };
static const struct map_kind services = { sizeof(struct agent_endpoint), endpoint_is_used, service_start };

// Several endpoints may use one DIP:port. The VIPs and their ports are then laid over each other by exclusive or, so that the last one is
// there again when the others have gone.
static void count_user(struct config_build *b, const struct agent_endpoint *e, int by)
{
	struct endpoint_map *m = &b->config->by_dip;
	struct agent_endpoint *service =
		(struct agent_endpoint *)agent_config_lookup_service(b->config, e->dip, e->dip_port, e->protocol);
	if (service == NULL) {
		struct agent_endpoint first = *e;
		first.n_users = 1;
		config_note(b, map_insert(MAP_OF(&services, m), &first));
		return;
	}
	service->vip.value ^= e->vip.value;
	service->vip_port ^= e->vip_port;
	service->n_users = (service->n_users + (uint32_t)by) & AGENT_ENDPOINT_USERS_MAX;
	if (service->n_users == 0)
		map_remove(MAP_OF(&services, m), (uint32_t)(service - m->slots));
}

static void count_endpoint(struct config_build *b, const struct agent_service *service, bool is_main, int by)
{
	struct agent_endpoint named = service->endpoint;
	const struct agent_endpoint *e = &named;
	struct endpoint_map *m = &b->config->by_vip;
	if (service->last_port != 0)
		named.dip_port = named.vip_port;
	else if (!e->as_is)
		count_user(b, e, by);
	b->config->n_as_is += e->as_is ? (uint32_t)by : 0;
	b->config->n_limited += e->has_limits ? (uint32_t)by : 0;
	config_count_service(b, service, by);
	if (!is_main)
		return;
	if (by > 0) {
		config_note(b, map_insert(MAP_OF(&endpoints, m), e));
		return;
	}
	const struct agent_endpoint *old = agent_config_find_endpoint(b->config, e->vip, e->vip_port, e->protocol, e->dip);
	map_remove(MAP_OF(&endpoints, m), (uint32_t)(old - m->slots));
}

// Whom an endpoint answers whose server may speak first: it would not hear the others' answers.
static struct access_list *access_of(struct config_build *b, const struct endpoint *endpoint, int by)
{
	if (by < 0 || endpoint->n_access == 0 || endpoint->protocol == IP_PROTO_TCP)
		return NULL;
	struct access_list *access = access_list_create(endpoint->access, endpoint->n_access);
	if (access == NULL)
		config_note(b, ERR_NO_MEMORY);
	return access;
}

// The filters carry the flows of one instance of an address. That is the heaviest one of those that serve or would.
static const struct endpoint_dip *find_main_instance(const struct endpoint *e, const struct endpoint_history *h,
                                                     const struct ip_addr *dip)
{
	const uint8_t priority = priorities_of_address(e, h, dip);
	const struct endpoint_dip *best = nullptr;
	uint32_t best_score = 0;
	for (const struct endpoint_dip *d = endpoint_lookup_dip(e, dip); d != nullptr; d = endpoint_next_instance(e, d)) {
		const uint32_t score = d->weight + (endpoint_history_serves(h, d) ? LIMIT_WEIGHT : 0u);
		if (endpoint_dip_priority(d) == priority && score > best_score) {
			best = d;
			best_score = score;
		}
	}
	return best;
}

static void count_dips(struct config_build *b, const struct vip_config *config, const struct endpoint *endpoint,
                       const struct vip_history *history, int by)
{
	const struct ip_addr *vip = &config->vip;
	const struct endpoint_history *h = vip_history_lookup(history, endpoint->protocol, endpoint->port);
	const bool is_fenced = priorities_are_fenced(config, endpoint);
	struct access_list *access = NULL;
	for (uint32_t i = 0; b->code == 0 && i < endpoint->n_dips; i++) {
		const struct endpoint_dip *dip = &endpoint->dips[i];
		if (ip_addr_is_v4(vip) != ip_addr_is_v4(&dip->dip) || !agent_config_dip_is_local(b->store, b->host, &dip->dip))
			continue;
		struct agent_endpoint e = {
			.vip = config_handle(b, vip),
			.dip = config_handle(b, &dip->dip),
			.vip_port = be16_from(endpoint->port),
			.dip_port = be16_from(dip->port),
			.protocol = endpoint->protocol,
		};
		e.n_users = 1;
		e.as_is = endpoint->as_is;
		e.keeps_clients = endpoint->affinity == AFFINITY_CLIENT;
		e.balances_load = endpoint->balance == BALANCE_LOAD;
		const bool is_instance = endpoint_dip_is_instance(endpoint, dip);
		e.has_priorities = is_instance || is_fenced;
		e.has_limits = (endpoint->max_connections | endpoint->max_client_connections) != 0;
		if (access == NULL)
			access = access_of(b, endpoint, by);
		const struct agent_service service = { .endpoint = e,
			                                   .access = access,
			                                   .last_port = endpoint->last_port,
			                                   .follows_answers = !endpoint->answers_from_one_port };
		if (b->code == 0)
			count_endpoint(b, &service, !is_instance || find_main_instance(endpoint, h, &dip->dip) == dip, by);
	}
	access_list_unref(access);
}

// ---- SNAT: which VIPs have DIPs here ----

static void count_snat(struct config_build *b, const struct vip_config *vip, int by)
{
	struct agent_config *c = b->config;
	bool is_served = false;
	for (uint32_t d = 0; d < vip->n_snat_dips; d++)
		is_served = is_served || config_snat_is_served(b, &vip->vip, &vip->snat_dips[d]);
	if (!is_served)
		return;
	b->has_snat_change = true;
	uint32_t at = c->n_snat_sources;
	while (at > 0 && ip_addr_compare(&c->snat_sources[at - 1], &vip->vip) >= 0)
		at--;
	struct ip_addr *sources =
		by > 0 ? memory_grow(c->snat_sources, c->n_snat_sources, &c->snat_sources_capacity, sizeof *sources)
			   : c->snat_sources;
	if (sources == NULL) {
		config_note(b, ERR_NO_MEMORY);
		return;
	}
	c->snat_sources = sources;
	const size_t n_behind = c->n_snat_sources - at;
	if (by > 0) {
		memmove(sources + at + 1, sources + at, n_behind * sizeof *sources);
		sources[at] = vip->vip;
	} else {
		memmove(sources + at, sources + at + 1, (n_behind - 1) * sizeof *sources);
	}
	c->n_snat_sources += (uint32_t)by;
}

// ---- how long flows may be silent ----

static int compare_idles(const void *a, const void *b)
{
	struct addr_ref x = ((const struct flow_idle *)a)->vip;
	struct addr_ref y = ((const struct flow_idle *)b)->vip;
	return x.value < y.value ? -1 : x.value > y.value;
}

static void add_idle(struct config_build *b, const struct flow_idle *idle)
{
	struct agent_config *c = b->config;
	struct flow_idle *list = memory_grow(c->idles.list, c->idles.n, &c->idles_capacity, sizeof *list);
	if (list == NULL) {
		config_note(b, ERR_NO_MEMORY);
		return;
	}
	uint32_t at = c->idles.n;
	while (!b->is_new && at > 0 && list[at - 1].vip.value > idle->vip.value)
		at--;
	memmove(list + at + 1, list + at, (c->idles.n - at) * sizeof *list);
	list[at] = *idle;
	c->idles.list = list;
	c->idles.n++;
}

static void remove_idle(struct agent_config *c, struct addr_ref vip)
{
	const struct flow_idle key = { .vip = vip };
	struct flow_idle *old = bsearch(&key, c->idles.list, c->idles.n, sizeof key, compare_idles);
	memmove(old, old + 1, (size_t)(c->idles.list + c->idles.n - old - 1) * sizeof *old);
	c->idles.n--;
}

static void count_idle(struct config_build *b, const struct vip_config *vip, int by)
{
	const struct flow_idle idle = { .vip = config_handle(b, &vip->vip),
		                            .tcp_s = vip->idle_tcp_s,
		                            .udp_s = vip->idle_udp_s,
		                            .wants_reset = vip->idle_resets };
	if (idle.tcp_s == 0 && idle.udp_s == 0 && !idle.wants_reset)
		return;
	if (by > 0)
		add_idle(b, &idle);
	else
		remove_idle(b->config, idle.vip);
}

// ---- all of it ----

// With SNAT, the VIP's ports belong to real clients.
static void count_options(struct config_build *b, const struct vip_config *vip, int by)
{
	uint16_t options = 0;
	if (vip->stays_at_holder && vip->closes_on_failover)
		options |= VIP_RESETS_STRAYS;
	if (vip->calls_itself_as_vip && vip->n_snat_dips == 0)
		options |= VIP_IS_SELF_SOURCE;
	if (options == 0)
		return;
	if (by > 0)
		config_map_insert(b, &b->config->vip_options, config_handle(b, &vip->vip), options);
	else
		config_map_remove(&b->config->vip_options, config_handle(b, &vip->vip));
}

void config_count_vip(struct config_build *b, const struct vip_config *vip, const struct vip_history *history, int by)
{
	if (by > 0)
		config_add_owners(b, vip, history);
	else
		config_remove_owners(b, vip, history);
	if (vip == NULL)
		return;
	for (uint32_t i = 0; i < vip->n_endpoints; i++) {
		count_dips(b, vip, &vip->endpoints[i], history, by);
		config_count_range(b, &vip->vip, &vip->endpoints[i], by);
	}
	if (vip->snat.as_is)
		config_count_sources(b, vip, by);
	else
		count_snat(b, vip, by);
	if (vip->stays_at_holder)
		b->config->holder_digest ^= (uint32_t)hash_bytes(&vip->vip, sizeof vip->vip, 0);
	b->config->n_logged_vips += vip->logs_connections ? (uint32_t)by : 0;
	count_idle(b, vip, by);
	count_options(b, vip, by);
	config_count_fastpath(b, vip, by);
	config_count_whole(b, vip, by);
	config_count_grounds(b, vip, history, by);
}

void config_end_vips(struct config_build *b)
{
	struct flow_idles *idles = &b->config->idles;
	if (b->is_new && idles->n > 0)
		qsort(idles->list, idles->n, sizeof *idles->list, compare_idles);
	config_end_services(b);
	if (b->code == 0 && (b->is_new || b->has_snat_change))
		config_set_snats(b);
	if (b->code == 0)
		config_divide_reserves(b);
}

int config_init_vips(struct agent_config *c)
{
	int code = map_init(MAP_OF(&endpoints, &c->by_vip));
	if (code == 0)
		code = config_init_wholes(c);
	if (code == 0)
		code = config_init_sources(c);
	return code != 0 ? code : map_init(MAP_OF(&services, &c->by_dip));
}

void config_fini_vips(struct agent_config *c)
{
	config_fini_services(c);
	config_fini_wholes(c);
	memory_free(c->by_vip.slots);
	memory_free(c->by_dip.slots);
	memory_free(c->snat_sources);
	memory_free(c->as_is_sources.slots);
	memory_free(c->idles.list);
}
