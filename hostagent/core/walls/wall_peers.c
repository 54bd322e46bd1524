#include "hostagent/core/walls/wall_peers.h"

#include <string.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/base/sorted.h"
#include "hostagent/core/maps/map.h"

// A table of this size that is half full still has room for the gateways.
#define SLOTS_MIN (4 * WALLS_GATEWAYS_MAX)

static bool peer_is_used(const void *slot)
{
	return ((const struct wall_peer *)slot)->is_used;
}

static uint32_t peer_start(const void *slot)
{
	return walls_peer_start(((const struct wall_peer *)slot)->key);
}

static struct map map_of(struct walls *w)
{
	static const struct map_kind kind = { sizeof(struct wall_peer), peer_is_used, peer_start };
	return (struct map){ &kind, &w->peers_mask, &w->n_peers, (void **)&w->peers };
}

// Adds it if it is new. NULL: out of memory.
static struct wall_peer *take_peer(struct walls *w, const struct ip_addr *addr)
{
	const struct wall_peer peer = { .key = peer_key_of(addr), .is_used = true };
	if (!walls_find_peer(w, peer.key)->is_used && map_insert(map_of(w), &peer) != 0)
		return nullptr;
	return walls_find_peer(w, peer.key);
}

static void remove_if_unused(struct walls *w, const struct wall_peer *peer)
{
	if (peer->n_closers == 0 && peer->groups == nullptr)
		map_remove(map_of(w), (uint32_t)(peer - w->peers));
}

// ---- the infrastructure ----

// Marks stay when their address goes: they only say that the table must be asked.
static void mark_networks(struct walls *w, const struct ip_addr *addr, uint32_t bits)
{
	const bool is_ip6 = !ip_addr_is_v4(addr);
	const uint32_t at = is_ip6 ? WALLS_NETWORK_AT6 : WALLS_NETWORK_AT4;
	const uint32_t n_free = bits < 8 * at + 16 ? 8 * at + 16 - bits : 0;
	const uint32_t mask = n_free < 16 ? (1u << n_free) - 1 : UINT16_MAX;
	const uint8_t *bytes = addr->bytes + (is_ip6 ? 0 : 12);
	const uint32_t first = be16_to(load16(bytes + at)) & ~mask;
	for (uint32_t i = first; i <= (first | mask); i++)
		w->networks[be16_from((uint16_t)i)] |= (uint8_t)(bits < 8 ? UINT8_MAX : 1u << walls_network_bit(bytes, is_ip6));
}

static int count_address(struct walls *w, const struct ip_addr *addr, int by)
{
	if (ip_addr_is_unspecified(addr))
		return 0;
	struct wall_peer *peer = take_peer(w, addr);
	if (peer == nullptr)
		return ERR_NO_MEMORY;
	peer->n_closers += (uint32_t)by;
	remove_if_unused(w, peer);
	mark_networks(w, addr, 128);
	return 0;
}

static bool knows_machines(const struct walls *w)
{
	return w->closes_machines || w->has_members;
}

int wall_peers_count_node(struct walls *w, const struct node_info *node, int by)
{
	if (node == nullptr || !knows_machines(w))
		return 0;
	for (uint32_t i = 0; w->closes_other_addresses && i < node->n_other_addresses; i++)
		TRY(count_address(w, &node->other_addresses[i].addr, by));
	TRY(count_address(w, &node->addr, by));
	return count_address(w, &node->addr6, by);
}

static int close_endpoint(struct walls *w, const char *text)
{
	struct ip_addr addr;
	uint16_t port;
	return ip_endpoint_parse(text, &addr, &port, nullptr) == 0 ? count_address(w, &addr, 1) : 0;
}

static struct rule close_prefix(struct walls *w, struct ip_prefix prefix)
{
	mark_networks(w, &prefix.addr, prefix.bits);
	return (struct rule){ { .peers = { prefix, true }, .protocol = TRAFFIC_ANY }, RULE_NO_GROUP };
}

// NULL: out of memory.
static struct ruleset *close_prefixes(struct walls *w, const struct cluster_settings *s, bool closes_machines,
                                      bool closes_link_local)
{
	struct rule closed[LIMIT_CLOSED_PREFIXES + LIMIT_HOST_PREFIXES + 1] = {};
	uint32_t n_closed = closes_machines ? s->n_closed + s->n_host_prefixes : 0;
	for (uint32_t i = 0; i < n_closed; i++)
		closed[i] = close_prefix(w, i < s->n_closed ? s->closed[i] : s->host_prefixes[i - s->n_closed]);
	if (closes_link_local)
		closed[n_closed++] = close_prefix(w, cluster_settings_link_local());
	return ruleset_create(closed, n_closed, nullptr);
}

static int add_prefixes(struct walls *w, const struct cluster_settings *s, bool closes_link_local)
{
	struct rule open[LIMIT_OPEN_SERVICES + 2 * LIMIT_RESOLVERS] = {};
	for (uint32_t i = 0; i < s->n_open; i++) {
		const struct ip_prefix *prefix = &s->open[i].traffic.peers.prefix;
		open[i] = (struct rule){ s->open[i].traffic, RULE_NO_GROUP };
		if (w->has_members)
			mark_networks(w, &prefix->addr, prefix->bits);
	}
	uint32_t n_open = s->n_open;
	for (uint32_t i = 0; w->has_members && i < s->n_resolvers; i++) {
		const struct ip_addr *addr = &s->resolvers[i].address;
		struct traffic dns = { .peers = { { *addr, ip_addr_is_v4(addr) ? 32 : 128 }, true },
			                   .protocol = IP_PROTO_UDP,
			                   .first_port = DNS_PORT,
			                   .last_port = DNS_PORT };
		open[n_open++] = (struct rule){ dns, RULE_NO_GROUP };
		dns.protocol = IP_PROTO_TCP;
		open[n_open++] = (struct rule){ dns, RULE_NO_GROUP };
		mark_networks(w, addr, 128);
	}
	w->open = ruleset_create(open, n_open, nullptr);
	w->closed = close_prefixes(w, s, w->closes_machines, closes_link_local);
	w->closed_to_members = w->has_members ? close_prefixes(w, s, true, true) : nullptr;
	if (w->open == nullptr || w->closed == nullptr || (w->has_members && w->closed_to_members == nullptr))
		return ERR_NO_MEMORY;
	return 0;
}

static int close_machines(struct walls *w, const struct store *store)
{
	int code = 0;
	for (uint32_t i = 0; code == 0 && i < store->muxes.n; i++)
		code = wall_peers_count_node(w, store_mux(store, i), 1);
	for (uint32_t i = 0; code == 0 && i < store->hosts.n; i++)
		code = wall_peers_count_node(w, store_host(store, i), 1);
	for (uint32_t i = 0; code == 0 && i < store->managers.n; i++) {
		code = close_endpoint(w, store_manager(store, i)->api);
		if (code == 0)
			code = close_endpoint(w, store_manager(store, i)->raft);
	}
	return code;
}

void walls_add_gateways(struct walls *w, const struct ip_addr *gateways, uint32_t n)
{
	CHECK(n <= WALLS_GATEWAYS_MAX);
	if (w == nullptr || !knows_machines(w) || w->has_gateways)
		return;
	w->has_gateways = true;
	for (uint32_t i = 0; i < n; i++) {
		struct wall_peer *peer = walls_find_peer(w, peer_key_of(&gateways[i]));
		w->n_peers += !peer->is_used;
		peer->key = peer_key_of(&gateways[i]);
		peer->is_used = true;
		peer->n_closers++;
		mark_networks(w, &gateways[i], 128);
	}
}

// ---- the DIPs of tenants ----

uint64_t wall_peers_tenant(const struct walls *w, const char *name)
{
	return name[0] == '\0' ? 0 : hash_bytes(name, strlen(name), w->seed) | 1;
}

struct set_key {
	uint32_t n_groups;
	const struct ip_addr *groups;
};

static int compare_sets(const void *key, const void *item)
{
	const struct set_key *a = key;
	const struct group_set *b = *(const struct group_set *const *)item;
	if (a->n_groups != b->n_groups)
		return a->n_groups < b->n_groups ? -1 : 1;
	return a->n_groups == 0 ? 0 : memcmp(a->groups, b->groups, a->n_groups * sizeof *a->groups);
}

// NULL: out of memory.
static struct group_set *ref_set(struct walls *w, struct set_key key)
{
	bool is_known;
	const uint32_t at = sorted_find(&key, w->sets, w->n_sets, sizeof *w->sets, compare_sets, &is_known);
	if (is_known) {
		w->sets[at]->n_users++;
		return w->sets[at];
	}
	struct group_set **sets = memory_grow(w->sets, w->n_sets, &w->sets_capacity, sizeof *sets);
	if (sets == nullptr)
		return nullptr;
	w->sets = sets;
	struct group_set *set = memory_array(1, sizeof *set + key.n_groups * sizeof *key.groups);
	if (set == nullptr)
		return nullptr;
	set->n_users = 1;
	for (; set->n_groups < key.n_groups; set->n_groups++)
		set->groups[set->n_groups] = key.groups[set->n_groups];
	memmove(sets + at + 1, sets + at, (w->n_sets++ - at) * sizeof *sets);
	sets[at] = set;
	w->lacks_rows = true;
	return set;
}

static void unref_set(struct walls *w, struct group_set *set)
{
	bool ignored;
	if (set == nullptr || --set->n_users > 0)
		return;
	const struct set_key key = { set->n_groups, set->groups };
	const uint32_t at = sorted_find(&key, w->sets, w->n_sets, sizeof *w->sets, compare_sets, &ignored);
	memmove(w->sets + at, w->sets + at + 1, (--w->n_sets - at) * sizeof *w->sets);
	memory_free(set);
}

int wall_peers_set_policy(struct walls *w, const struct ip_addr *dip, const struct dip_policy *policy)
{
	struct wall_peer *peer = take_peer(w, dip);
	const struct group_set *set =
		policy != nullptr ? ref_set(w, (struct set_key){ policy->n_groups, policy->groups }) : nullptr;
	if (peer == nullptr || (policy != nullptr && set == nullptr))
		return ERR_NO_MEMORY;
	unref_set(w, (struct group_set *)peer->groups);
	peer->groups = policy != nullptr ? set->row : nullptr;
	peer->tenant = policy != nullptr ? wall_peers_tenant(w, policy->tenant) : 0;
	remove_if_unused(w, peer);
	return 0;
}

// ---- all of them ----

int wall_peers_init(struct walls *w, const struct store *store, bool has_members)
{
	w->has_members = has_members;
	w->seed = store->cluster.hash_seed;
	w->peers_mask = SLOTS_MIN - 1;
	w->peers = memory_array(SLOTS_MIN, sizeof *w->peers);
	int code = w->peers != nullptr ? 0 : ERR_NO_MEMORY;
	for (uint32_t i = 0; code == 0 && i < store->policies.n; i++)
		code = wall_peers_set_policy(w, &store_policy(store, i)->dip, store_policy(store, i));
	w->closes_machines = store_wall_is_closed(store, store->settings.infrastructure);
	w->closes_other_addresses = store_new_wall_is_closed(store, store->settings.other_addresses);
	const bool closes_link_local = store_new_wall_is_closed(store, store->settings.link_local);
	if (code == 0 && (knows_machines(w) || closes_link_local))
		code = add_prefixes(w, &store->settings, closes_link_local);
	if (code == 0 && knows_machines(w))
		code = close_machines(w, store);
	return code;
}

void wall_peers_fini(struct walls *w)
{
	for (uint32_t i = 0; i < w->n_sets; i++)
		memory_free(w->sets[i]);
	memory_free(w->sets);
	memory_free(w->peers);
	ruleset_unref(w->closed);
	ruleset_unref(w->closed_to_members);
	ruleset_unref(w->open);
}
