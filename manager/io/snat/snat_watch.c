// What the leader looks at every second: pools that run out of ports, and hosts that are gone for so long that they lose their
// leases (settings.snat_gone_s).
//
// A second costs the same at any size. The leader looks at the pools whose leases have changed, and at the next VIPs and hosts in turn. At the
// limits a round takes 196 s for the VIPs, and 40 s for the hosts.
#include "manager/io/snat/snat_watch.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/io/os/log.h"
#include "common/model/conditions/conditions.h"
#include "manager/core/snat/snat_pool_level.h"
#include "manager/core/snat/snat_queue.h"
#include "manager/io/peers/commands.h"
#include "manager/io/peers/event_service.h"
#include "manager/io/peers/node.h"
#include "manager/io/peers/roster.h"
#include "manager/io/snat/snat_service.h"

#define ROUND_STEP 256 // VIPs and hosts in a second
#define CHANGES_STEP 4096 // of leases in a second; the round finds the pools of further ones

struct snat_pool_watch {
	struct ip_addr vip;
	enum snat_pool_level level; // of which the event was logged; not SNAT_POOL_OK
};

struct snat_gone_host {
	char name[NAME_BYTES];
	struct mono_time since; // not connected, or this leadership began
	bool is_logged;
};

struct snat_watch {
	struct paged_array pools; // struct snat_pool_watch, ascending by VIP
	struct paged_array gone; // struct snat_gone_host, ascending by name
	uint64_t version; // of the leases that were looked at
	uint32_t next_vip; // of the rounds
	uint32_t next_pool;
	uint32_t next_host;
};

static void remove_at(struct paged_array *array, uint32_t i)
{
	memory_free(paged_array_at(array, i));
	paged_array_remove(array, i);
}

// Without memory nothing is inserted, and the next round tries again.
static void insert_copy(struct paged_array *array, uint32_t i, const void *item, size_t n_bytes)
{
	void *copy = memory_copy(item, n_bytes);
	if (copy != NULL && paged_array_insert(array, i, copy) != 0)
		memory_free(copy);
}

static uint32_t take_turn(uint32_t *next, uint32_t n)
{
	if (*next >= n)
		*next = 0;
	return (*next)++;
}

// ---- pools ----

static struct snat_pool_counts count_pool(struct server *s, const struct ip_addr *vip)
{
	const struct cluster_state *state = &s->machine.state;
	struct snat_pool_counts counts;
	snat_state_pool_status(&state->snat, vip, server_state_ms(s), state->store.settings.snat_quarantine_s, &counts);
	return counts;
}

static void set_level(struct server *s, const struct ip_addr *vip, enum snat_pool_level level)
{
	struct paged_array *pools = &s->snat_watch->pools;
	void *found;
	const uint32_t i = paged_array_find(pools, vip, ip_addr_compare_pointed, &found);
	struct snat_pool_watch *w = found;
	enum snat_pool_level before = w == NULL ? SNAT_POOL_OK : w->level;
	struct snat_pool_counts counts = count_pool(s, vip);
	char text[IP_ADDR_TEXT_BYTES];
	if (level == before)
		return;
	if (level > before) {
		struct cluster_event e =
			event_make(level == SNAT_POOL_EXHAUSTED ? EVENT_SNAT_POOL_EXHAUSTED : EVENT_SNAT_POOL_80_PERCENT,
		               ip_addr_format(vip, text), "%u ports, %u leased, %u in quarantine", counts.n_ports,
		               counts.n_held, counts.n_quarantined);
		event_service_add(s, &e);
	}
	if (w == NULL)
		insert_copy(pools, i, &(struct snat_pool_watch){ *vip, level }, sizeof *w);
	else if (level == SNAT_POOL_OK)
		remove_at(pools, i);
	else
		w->level = level;
}

void snat_watch_note_empty(struct server *s, const struct ip_addr *vip)
{
	set_level(s, vip, SNAT_POOL_EXHAUSTED);
}

static void watch_pool(struct server *s, struct ip_addr vip)
{
	const struct snat_pool_watch *w = paged_array_lookup(&s->snat_watch->pools, &vip, ip_addr_compare_pointed);
	const struct snat_pool *pool = snat_state_lookup_pool(&s->machine.state.snat, &vip);
	const bool has_snat = pool != NULL && !pool->is_retired;
	// Nearly all pools are far from full, which is seen without counting.
	if (w == NULL && (!has_snat || pool->n_held * 5 < (pool->n_ranges - pool->n_excluded) * 4))
		return;
	struct snat_pool_counts counts = count_pool(s, &vip);
	set_level(s, &vip, has_snat ? snat_pool_level_next(w == NULL ? SNAT_POOL_OK : w->level, &counts) : SNAT_POOL_OK);
}

static void watch_pools(struct server *s)
{
	struct snat_watch *watch = s->snat_watch;
	const struct cluster_state *state = &s->machine.state;
	struct lease lease;
	uint64_t at;
	if (snat_state_seek_changes(&state->snat, watch->version, &at) == 0)
		for (uint32_t i = 0; i < CHANGES_STEP && snat_state_next_change(&state->snat, &at, UINT64_MAX, &lease); i++)
			watch_pool(s, lease.vip);
	watch->version = state->snat.version;
	for (uint32_t i = 0; i < ROUND_STEP && i < watch->pools.n; i++) {
		const struct snat_pool_watch *w = paged_array_at(&watch->pools, take_turn(&watch->next_pool, watch->pools.n));
		watch_pool(s, w->vip);
	}
	for (uint32_t i = 0; i < ROUND_STEP && i < state->store.vips.n; i++)
		watch_pool(s, store_vip(&state->store, take_turn(&watch->next_vip, state->store.vips.n))->vip);
}

// ---- hosts ----

static void revoke_leases(struct server *s, struct snat_gone_host *host)
{
	const struct cluster_state *state = &s->machine.state;
	uint32_t n_dips = 0;
	uint32_t n_leases = 0;
	const struct dip_info *dip;
	for (uint32_t i = 0; (dip = cluster_state_next_attached(state, host->name, &i)) != NULL;) {
		struct lease_list leases = { 0 };
		struct snat_op revoke = { .kind = SNAT_REVOKE, .dip = dip->dip };
		int code = snat_state_list_of_dip(&state->snat, &dip->dip, &leases);
		bool has_any = code == 0 && leases.n > 0;
		n_leases += (uint32_t)lease_list_count_ranges(&leases);
		lease_list_fini(&leases);
		if (has_any && snat_queue_push_end(s->snat->queue, &revoke, NULL) == 0)
			n_dips++;
	}
	if (n_dips == 0)
		return;
	s->snat->stats.revoked += n_dips;
	s->has_updates = true;
	if (!host->is_logged)
		log_warn("host-gone-leases-revoked", "host=%s gone_s=%u dips=%u leases=%u", host->name,
		         state->store.settings.snat_gone_s, n_dips, n_leases);
	host->is_logged = true;
}

static int compare_name(const void *name, const void *item)
{
	const struct snat_gone_host *host = *(void *const *)item;
	return strcmp(name, host->name);
}

static void forget_host(struct server *s, const char *name)
{
	void *found;
	const uint32_t i = paged_array_find(&s->snat_watch->gone, name, compare_name, &found);
	if (found != NULL)
		remove_at(&s->snat_watch->gone, i);
}

static void watch_host(struct server *s, const char name[NAME_BYTES])
{
	const uint32_t gone_s = s->machine.state.store.settings.snat_gone_s;
	void *found;
	if (roster_lookup(s->roster, ROLE_AGENT, name) != NULL)
		return;
	const uint32_t i = paged_array_find(&s->snat_watch->gone, name, compare_name, &found);
	struct snat_gone_host *host = found;
	if (host == NULL) {
		struct snat_gone_host gone = { .since = server_now() };
		memcpy(gone.name, name, sizeof gone.name);
		insert_copy(&s->snat_watch->gone, i, &gone, sizeof gone);
	} else if (gone_s > 0 && mono_elapsed_us(host->since, server_now()) >= gone_s * 1000000ULL) {
		revoke_leases(s, host);
	}
}

// ---- hooks ----

static void on_second(struct server *s)
{
	const struct store *store = &s->machine.state.store;
	watch_pools(s);
	for (uint32_t i = 0; i < ROUND_STEP && i < store->hosts.n; i++)
		watch_host(s, store_host(store, take_turn(&s->snat_watch->next_host, store->hosts.n))->name);
}

static void on_node_up(struct node *node)
{
	if (node->role == ROLE_AGENT)
		forget_host(node->server, node->name);
}

static void on_applied(struct server *s, const struct change_list *changes, const struct apply_result *result)
{
	for (uint32_t i = 0; i < changes->n; i++)
		if (changes->items[i].key.kind == OBJECT_HOST && changes->items[i].is_delete)
			forget_host(s, changes->items[i].key.name);
}

static void begin(struct server *s)
{
	s->snat_watch->version = s->machine.state.snat.version;
}

static void clear(struct paged_array *array)
{
	while (array->n > 0)
		remove_at(array, array->n - 1);
	paged_array_fini(array);
}

static void end(struct server *s)
{
	clear(&s->snat_watch->pools);
	clear(&s->snat_watch->gone);
}

const struct service snat_watch_hooks = {
	SERVICE_STATE(snat_watch), .fini = end,           .begin = begin,      .end = end,
	.applied = on_applied,     .node_up = on_node_up, .second = on_second,
};
