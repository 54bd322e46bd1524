#include "manager/clients/rpc/network_cache.h"

#include <stdlib.h>

#include "common/base/scope.h"
#include "common/base/sorted.h"
#include "common/io/os/clock.h"
#include "common/model/value_text.h"
#include "manager/clients/rpc/known_networks.h"

enum {
	FIRST_QUERY_LIMIT = 32, // networks
	QUERIES_MAX = 32, // the next one fetches all networks
	TENANTS_SHOWN = 4,
	LIFETIME_MS = 2000,
};

static struct ip_addr id_of_name(const char *name)
{
	return network_id("", name);
}

static const struct network *known_at(const struct network_cache *cache, uint32_t i)
{
	return store_at(&cache->known.networks, i);
}

static int rebuild_indexes(struct network_cache *cache, struct error *err)
{
	const uint32_t n = cache->known.networks.n;
	memory_free(cache->name_ids);
	cache->name_ids = memory_array(n, sizeof *cache->name_ids);
	if (cache->name_ids == nullptr || network_map_fill(&cache->map, &cache->known.networks) != 0) {
		network_map_fini(&cache->map);
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	}
	for (uint32_t i = 0; i < n; i++)
		cache->name_ids[i] = id_of_name(known_at(cache, i)->name);
	qsort(cache->name_ids, n, sizeof *cache->name_ids, ip_addr_compare_items);
	return 0;
}

static bool is_name_shared(const struct network_cache *cache, const struct ip_addr *name_id)
{
	bool is_found;
	const uint32_t n = cache->name_ids != nullptr ? cache->known.networks.n : 0;
	const uint32_t i = sorted_find(name_id, cache->name_ids, n, sizeof *name_id, ip_addr_compare_items, &is_found);
	return is_found && i + 1 < n && ip_addr_equal(&cache->name_ids[i + 1], name_id);
}

static int fetch_networks(struct client *c, struct query query, bool *ret_is_complete, struct error *err)
{
	struct network_cache *cache = client_network_cache(c);
	if (cache->n_queries++ >= QUERIES_MAX || query.n_addrs > QUERY_ADDRS_MAX)
		query = query_all(OBJECT_NETWORK, 0);
	const int code = client_query_aside(c, query, &cache->known, ret_is_complete, err);
	cache->has_all = code == 0 && query.by == QUERY_ALL && *ret_is_complete;
	cache->fetched_ms = clock_ms(CLOCK_MONOTONIC);
	return rebuild_indexes(cache, err) != 0 ? ERR_NO_MEMORY : code;
}

static int fetch_first(struct client *c, struct error *err)
{
	const struct query few = { .kind = OBJECT_NETWORK, .limit = FIRST_QUERY_LIMIT, .max_pages = 1 };
	bool is_complete;
	return client_network_cache(c)->n_queries == 0 ? fetch_networks(c, few, &is_complete, err) : 0;
}

// ---- from names to DIPs ----

static int fetch_wanted(struct client *c, struct query query, struct error *err)
{
	struct network_cache *cache = client_network_cache(c);
	bool is_complete;
	TRY(fetch_first(c, err));
	return cache->has_all ? 0 : fetch_networks(c, query, &is_complete, err);
}

int network_cache_get(struct client *c, const struct ip_addr *id, const struct network **ret_network, struct error *err)
{
	const struct store *known = &client_network_cache(c)->known;
	if (store_lookup_network(known, id) == nullptr)
		TRY(fetch_wanted(c, query_addr(OBJECT_NETWORK, QUERY_KEY, id, 0), err));
	const struct network *network = store_lookup_network(known, id);
	if (network == nullptr)
		return error_set(err, ERR_NOT_FOUND, "the network does not exist");
	*ret_network = network;
	return 0;
}

static int find_by_name(struct client *c, const char *name, const struct network **ret_network, struct error *err)
{
	const struct network_cache *cache = client_network_cache(c);
	const struct ip_addr id = id_of_name(name);
	struct query query = query_addr(OBJECT_NETWORK, QUERY_NAMED, &id, 0);
	query.limit = TENANTS_SHOWN;
	TRY(fetch_wanted(c, query, err));
	const struct network *found = nullptr;
	for (uint32_t i = 0; i < cache->known.networks.n; i++) {
		const struct network *network = known_at(cache, i);
		if (strcmp(network->name, name) != 0)
			continue;
		if (found != nullptr)
			return error_set(err, ERR_CONFLICT,
			                 "several tenants have a network %s; add the tenant, as in %s@%s or %s@%s", name, name,
			                 found->tenant, name, network->tenant);
		found = network;
	}
	if (found == nullptr)
		return error_set(err, ERR_NOT_FOUND, "there is no network %s", name);
	*ret_network = found;
	return 0;
}

int network_cache_find(struct client *c, const char *name, const char *tenant, const struct network **ret_network,
                       struct error *err)
{
	if (tenant[0] == '\0')
		return find_by_name(c, name, ret_network, err);
	const struct ip_addr id = network_id(tenant, name);
	const int code = network_cache_get(c, &id, ret_network, err);
	return code == ERR_NOT_FOUND ? error_set(err, code, "tenant %s has no network %s", tenant, name) : code;
}

int network_cache_resolve(struct client *c, const struct member_name *name, struct ip_addr *ret_dip, struct error *err)
{
	const struct network *network = nullptr;
	TRY(network_cache_find(c, name->network, name->tenant, &network, err));
	if (network_to_dip(network, &name->address, ret_dip))
		return 0;
	return error_set(err, ERR_INVALID, "%s%%%s lies in none of the network's subnets", IP_ADDR_TEXT(&name->address),
	                 name->network);
}

int network_cache_put(struct client *c, const struct network *network, struct error *err)
{
	struct network_cache *cache = client_network_cache(c);
	struct change change = { .key = object_key_of_addr(OBJECT_NETWORK, &network->id),
		                     .network = network_clone(network) };
	const bool is_put = change.network != nullptr && store_apply(&cache->known, &change) == 0;
	change_fini(&change);
	cache->fetched_ms = clock_ms(CLOCK_MONOTONIC);
	return is_put ? rebuild_indexes(cache, err) : error_set(err, ERR_NO_MEMORY, "out of memory");
}

// ---- from DIPs to names ----

// Returns true if the address may lie in a network's block. Tenants and placers do not get the settings, so for them
// any usable address may.
static bool may_be_in_block(const struct network_cache *cache, const struct ip_addr *addr)
{
	if (cluster_settings_network_prefix(&cache->known.settings, addr) != nullptr)
		return true;
	return !cache->known.has_settings && ip_addr_is_usable(addr);
}

// Asks for the blocks that hold these addresses.
static int fetch_blocks(struct client *c, const struct ip_addr *addrs, uint32_t n)
{
	struct network_cache *cache = client_network_cache(c);
	SCOPED(addr_list_fini) struct addr_list missing = {};
	struct error err = {};
	bool is_complete;
	for (uint32_t i = 0; i < n; i++)
		if (may_be_in_block(cache, &addrs[i]) && network_map_lookup(&cache->map, &addrs[i]) == nullptr &&
		    !addr_list_has(&cache->asked, &addrs[i]))
			TRY(addr_list_append(&missing, &addrs[i]));
	if (missing.n == 0)
		return 0;
	addr_list_make_set(&missing);
	const struct query query = { OBJECT_NETWORK, QUERY_KEY, .n_addrs = missing.n, .addrs = missing.items };
	TRY(fetch_networks(c, query, &is_complete, &err));
	int code = 0;
	for (uint32_t i = 0; code == 0 && i < missing.n; i++)
		if (network_map_lookup(&cache->map, &missing.items[i]) == nullptr)
			code = addr_list_append(&cache->asked, &missing.items[i]);
	addr_list_make_set(&cache->asked);
	return code;
}

// Lists the name IDs of the addresses' networks for which the cache does not yet know whether another tenant uses the
// same name.
static int list_open_names(const struct network_cache *cache, const struct ip_addr *addrs, uint32_t n,
                           struct addr_list *ids)
{
	ids->n = 0;
	for (uint32_t i = 0; i < n; i++) {
		const struct network *network = network_map_lookup(&cache->map, &addrs[i]);
		if (network == nullptr)
			continue;
		const struct ip_addr id = id_of_name(network->name);
		if (!is_name_shared(cache, &id) && !addr_list_has(&cache->asked, &id) && addr_list_append(ids, &id) != 0)
			return ERR_NO_MEMORY;
	}
	addr_list_make_set(ids);
	return 0;
}

// Fetches the networks that have the same names as the addresses' networks. Thousands of tenants may use one name, so
// each query has a limit. An answer that reaches the limit has two networks for at least one name, and the next query
// leaves that name out.
static int fetch_namesakes(struct client *c, const struct ip_addr *addrs, uint32_t n)
{
	struct network_cache *cache = client_network_cache(c);
	SCOPED(addr_list_fini) struct addr_list ids = {};
	struct error err = {};
	bool is_complete = false;
	while (!is_complete && !cache->has_all) {
		TRY(list_open_names(cache, addrs, n, &ids));
		if (ids.n == 0)
			break;
		const struct query query = { OBJECT_NETWORK, QUERY_NAMED, .limit = 2 * ids.n, .n_addrs = ids.n,
			                         .addrs = ids.items };
		TRY(fetch_networks(c, query, &is_complete, &err));
	}
	int code = 0;
	for (uint32_t i = 0; code == 0 && i < ids.n; i++)
		code = addr_list_append(&cache->asked, &ids.items[i]);
	if (ids.n > 0)
		addr_list_make_set(&cache->asked);
	return code;
}

void network_cache_prefetch(struct client *c, const struct ip_addr *addrs, uint32_t n)
{
	struct network_cache *cache = client_network_cache(c);
	struct error err = {};
	if (n == 0 || !client_has_networks(c) || cache->has_all || cache->has_failed || !client_can_ask_now(c))
		return;
	int code = fetch_first(c, &err);
	if (code == 0 && !cache->has_all)
		code = fetch_blocks(c, addrs, n);
	if (code == 0)
		code = fetch_namesakes(c, addrs, n);
	cache->has_failed = code != 0;
}

const struct network *network_cache_match(struct client *c, const struct ip_addr *dip)
{
	network_cache_prefetch(c, dip, 1);
	const struct network_cache *cache = client_network_cache(c);
	const struct network *network = network_map_lookup(&cache->map, dip);
	if (network == nullptr || cache->hidden_from == 0)
		return network;
	return network->grants[network_find_block(network, dip)].version < cache->hidden_from ? network : nullptr;
}

void network_cache_hide_after(struct client *c, uint64_t version)
{
	client_network_cache(c)->hidden_from = version + 1;
}

bool network_cache_needs_tenant(struct client *c, const struct network *network)
{
	const struct ip_addr id = id_of_name(network->name);
	return is_name_shared(client_network_cache(c), &id);
}

// ---- expiry ----

void network_cache_clear(struct client *c)
{
	network_cache_fini(client_network_cache(c));
}

void network_cache_expire(struct client *c)
{
	const uint64_t fetched_ms = client_network_cache(c)->fetched_ms;
	if (fetched_ms != 0 && clock_ms(CLOCK_MONOTONIC) - fetched_ms > LIFETIME_MS)
		network_cache_clear(c);
}
