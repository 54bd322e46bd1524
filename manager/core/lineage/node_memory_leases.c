// Gives a backup the leases that its nodes hold now (node_memory.h).
//
// The sources are laid over each other for one VIP at a time: the backup, the agents from the oldest to the newest,
// and last the mux.
#include <stdlib.h>
#include <string.h>

#include "common/base/scope.h"
#include "manager/core/lineage/node_memory.h"
#include "manager/core/snat/snat_state.h"

constexpr uint32_t OF_BACKUP = 0;
constexpr uint32_t OF_MUX = UINT32_MAX;

struct layer {
	const struct lease *run;
	uint32_t source; // between the two constants: an agent
};

struct lease_merge {
	struct snat_state pools; // of the backup's configuration, without leases
	uint32_t n_layers;
	uint32_t capacity;
	struct layer *layers;
	bool has_mux;
	uint64_t now_ms;
	uint32_t next_epoch;
	uint32_t n_ports; // that have changed
	struct lease_list held;
	struct lease_list *freed;
	// For each unit of the present VIP:
	const struct lease *of_backup[SNAT_UNITS];
	const struct lease *exact[SNAT_UNITS]; // of the backup or an agent
	const struct lease *of_mux[SNAT_UNITS]; // it knows neither epochs nor times
};

static void lease_merge_destroy(struct lease_merge *g)
{
	snat_state_fini(&g->pools);
	lease_list_fini(&g->held);
	memory_free(g->layers);
	memory_free(g);
}
SCOPED_PTR_DEFINE(struct lease_merge *, lease_merge_destroy)

static int add_layer(struct lease_merge *g, const struct lease *run, uint32_t source)
{
	if (!lease_is_valid(run))
		return 0;
	struct layer *layers = memory_grow(g->layers, g->n_layers, &g->capacity, sizeof *layers);
	if (layers == nullptr)
		return ERR_NO_MEMORY;
	g->layers = layers;
	layers[g->n_layers++] = (struct layer){ run, source };
	return 0;
}

static int add_host_layers(struct lease_merge *g, const struct store *backup, const struct host_memory *h,
                           uint32_t source)
{
	for (uint32_t i = 0; i < h->leases.n; i++) {
		const struct lease *run = &h->leases.items[i];
		const struct snat_pool *pool = snat_state_lookup_pool(&g->pools, &run->vip);
		const struct dip_info *dip = store_lookup_dip(backup, &run->dip);
		if (pool != nullptr && dip != nullptr && dip_info_involves(dip, h->name) &&
		    snat_pool_lookup_holder(pool, &run->dip) != nullptr)
			TRY(add_layer(g, run, source));
	}
	return 0;
}

static int compare_layers(const void *x, const void *y)
{
	const struct layer *a = x;
	const struct layer *b = y;
	const int order = ip_addr_compare(&a->run->vip, &b->run->vip);
	return order != 0 ? order : (a->source > b->source) - (a->source < b->source);
}

static void paint_layer(struct lease_merge *g, const struct layer *l)
{
	const uint32_t first = l->run->first_port / SNAT_UNIT_PORTS;
	for (uint32_t unit = first; unit < first + l->run->n_ports / SNAT_UNIT_PORTS; unit++) {
		if (l->source == OF_BACKUP)
			g->of_backup[unit] = l->run;
		(l->source == OF_MUX ? g->of_mux : g->exact)[unit] = l->run;
	}
}

static bool have_same_holder(const struct lease *a, const struct lease *b)
{
	return a == nullptr || b == nullptr ? a == b : ip_addr_equal(&a->dip, &b->dip);
}

static int append_range(struct lease_list *list, const struct lease *range)
{
	return list->n > 0 && lease_join(&list->items[list->n - 1], range) ? 0 : lease_list_append(list, range);
}

static int settle_range(struct lease_merge *g, const struct snat_pool *pool, uint32_t port)
{
	const uint32_t unit = port / SNAT_UNIT_PORTS;
	const struct lease *exact = g->exact[unit];
	const struct lease *holder = g->has_mux ? g->of_mux[unit] : exact;
	struct lease range = { .vip = pool->vip, .first_port = (uint16_t)port, .n_ports = (uint16_t)pool->range_size };
	if (!have_same_holder(holder, g->of_backup[unit]))
		g->n_ports += pool->range_size;
	if (holder == nullptr || snat_pool_lookup_holder(pool, &holder->dip) == nullptr) {
		range.ended_ms = g->now_ms;
		return holder == nullptr && exact == nullptr ? 0 : lease_list_append(g->freed, &range);
	}
	range.dip = holder->dip;
	range.granted_ms = g->now_ms;
	if (have_same_holder(holder, exact) && lease_range_size(exact) == pool->range_size) {
		range.epoch = lease_range_of_port(exact, port).epoch;
		if (exact->granted_ms != 0 && exact->granted_ms < g->now_ms)
			range.granted_ms = exact->granted_ms;
	} else {
		range.epoch = g->next_epoch++;
	}
	return append_range(&g->held, &range);
}

// Settles the VIP of the layer at *at, and moves *at to the next VIP's first layer.
static int settle_vip(struct lease_merge *g, uint32_t *at)
{
	const struct ip_addr *vip = &g->layers[*at].run->vip;
	const struct snat_pool *pool = snat_state_lookup_pool(&g->pools, vip);
	memset(g->of_backup, 0, sizeof g->of_backup);
	memset(g->exact, 0, sizeof g->exact);
	memset(g->of_mux, 0, sizeof g->of_mux);
	for (; *at < g->n_layers && ip_addr_equal(&g->layers[*at].run->vip, vip); ++*at)
		paint_layer(g, &g->layers[*at]);
	for (uint32_t port = 0; pool != nullptr && port <= UINT16_MAX; port += pool->range_size)
		TRY(settle_range(g, pool, port));
	return 0;
}

static int compare_grants(const void *x, const void *y)
{
	const struct lease *a = x;
	const struct lease *b = y;
	if (a->granted_ms != b->granted_ms)
		return a->granted_ms < b->granted_ms ? -1 : 1;
	return (a->epoch > b->epoch) - (a->epoch < b->epoch);
}

int node_memory_merge_leases(const struct node_memory *m, const struct store *backup, struct snat_image *leases,
                             uint64_t now_ms, uint32_t *ret_n_ports)
{
	SCOPED_PTR(lease_merge_destroy) struct lease_merge *g = memory_array(1, sizeof *g);
	if (g == nullptr)
		return ERR_NO_MEMORY;
	g->has_mux = m->mux_leases.version > leases->version;
	g->now_ms = now_ms;
	g->next_epoch = leases->next_epoch;
	g->freed = &leases->freed;
	TRY(snat_state_init(&g->pools));
	TRY(snat_state_restore(&g->pools, backup, &(struct snat_image){}));
	for (uint32_t i = 0; i < leases->held.n; i++)
		TRY(add_layer(g, &leases->held.items[i], OF_BACKUP));
	for (uint32_t i = 0; i < m->n_hosts; i++)
		if (m->hosts[i].lease_version > leases->version)
			TRY(add_host_layers(g, backup, &m->hosts[i], i + 1));
	for (uint32_t i = 0; g->has_mux && i < m->mux_leases.held.n; i++)
		TRY(add_layer(g, &m->mux_leases.held.items[i], OF_MUX));
	for (uint32_t i = 0; i < g->n_layers; i++) {
		const uint32_t end = g->layers[i].run->epoch + g->layers[i].run->n_more + 1;
		if (g->layers[i].source != OF_MUX && (int32_t)(end - g->next_epoch) > 0)
			g->next_epoch = end;
	}
	if (g->n_layers > 0)
		qsort(g->layers, g->n_layers, sizeof *g->layers, compare_layers);
	for (uint32_t at = 0; at < g->n_layers;)
		TRY(settle_vip(g, &at));
	if (g->held.n > 0) // a pool takes each holder's runs with the oldest first
		qsort(g->held.items, g->held.n, sizeof *g->held.items, compare_grants);
	lease_list_fini(&leases->held);
	leases->held = TAKE(g->held);
	leases->next_epoch = g->next_epoch;
	*ret_n_ports = g->n_ports;
	return 0;
}
