#include "manager/core/networks/prefix_rules.h"

#include "common/base/scope.h"
#include "common/model/pools/addr_range.h"
#include "common/model/replay/old_schemas.h"
#include "common/model/value_text.h"

static bool overlaps_prefixes(const struct cluster_settings *settings, const struct addr_range *range)
{
	for (uint32_t i = 0; i < settings->n_network_prefixes; i++) {
		const struct addr_range reserved = addr_range_of_prefix(&settings->network_prefixes[i]);
		if (ip_addr_is_same_family(&reserved.first, &range->first) && addr_range_overlaps(&reserved, range))
			return true;
	}
	return false;
}

static int refuse_reserved(const char *field, const char *what, struct error *err)
{
	return error_set(err, ERR_CONFLICT, "%s: %s overlaps networks.prefixes, which only private networks may use", field,
	                 what);
}

int prefix_rules_check_outside(const struct cluster_settings *settings, const struct ip_prefix *prefix,
                               const char *field, struct error *err)
{
	const struct addr_range range = addr_range_of_prefix(prefix);
	return overlaps_prefixes(settings, &range) ? refuse_reserved(field, IP_PREFIX_TEXT(prefix), err) : 0;
}

int prefix_rules_check_addr(const struct cluster_settings *settings, const struct ip_addr *addr, const char *field,
                            struct error *err)
{
	const struct ip_prefix prefix = { *addr, ip_addr_is_v4(addr) ? 32 : 128 };
	return prefix_rules_check_outside(settings, &prefix, field, err);
}

// ---- one object ----

int prefix_rules_check_routes(const struct cluster_settings *settings, uint32_t schema, const struct network *network,
                              struct error *err)
{
	for (uint32_t i = 0; i < network->n_routes; i++) {
		const struct ip_prefix *prefix = &network->routes[i].destination.prefix;
		if (!schema_replays_before(schema, SCHEMA_SEAMS) && !prefix_rules_cover(settings, prefix))
			continue;
		if (prefix->bits != 0 && prefix_rules_check_outside(settings, prefix, "prefix", err) != 0)
			return error_prefix(err, "routes[%u].", i);
	}
	return 0;
}

int prefix_rules_check_pool(const struct cluster_settings *settings, const struct pool *pool, struct error *err)
{
	for (uint32_t i = 0; i < pool->n_ranges; i++)
		if (overlaps_prefixes(settings, &pool->ranges[i]))
			return refuse_reserved("addresses", ADDR_RANGE_TEXT(&pool->ranges[i]), err);
	return 0;
}

// Checks that no address of a host or mux lies in networks.prefixes. This includes a mux's further sources, because
// agents accept encapsulated packets from them, so no member may have such an address.
static int check_node(const struct cluster_settings *settings, const struct node_info *node, struct error *err)
{
	TRY(prefix_rules_check_addr(settings, &node->addr, "address", err));
	TRY(prefix_rules_check_addr(settings, &node->addr6, "address6", err));
	for (uint32_t i = 0; i < 2; i++)
		TRY(prefix_rules_check_addr(settings, &node->outside.addrs[i], "outside", err));
	for (uint32_t i = 0; i < node->n_encap_sources; i++)
		TRY(prefix_rules_check_outside(settings, &node->encap_sources[i], "encap_sources", err));
	return 0;
}

static int check_manager(const struct cluster_settings *settings, const struct manager_info *m, struct error *err)
{
	const char *const endpoints[] = { m->api, m->raft };
	for (uint32_t i = 0; i < 2; i++) {
		struct ip_addr addr;
		uint16_t port;
		if (ip_endpoint_parse(endpoints[i], &addr, &port, nullptr) == 0)
			TRY(prefix_rules_check_addr(settings, &addr, i == 0 ? "manager.api" : "manager.raft", err));
	}
	return 0;
}

bool prefix_rules_is_listed(const struct vip_config *vip, const struct ip_prefix *prefix)
{
	for (uint32_t i = 0; i < vip->n_endpoints; i++)
		for (uint32_t k = 0; k < vip->endpoints[i].n_dips; k++)
			if (ip_prefix_contains(prefix, &vip->endpoints[i].dips[k].dip))
				return true;
	for (uint32_t i = 0; i < vip->n_snat_dips; i++)
		if (ip_prefix_contains(prefix, &vip->snat_dips[i]))
			return true;
	return ip_prefix_contains(prefix, &vip->vm.dip);
}

// Checks that a mux, host or manager that is put stays outside the network prefixes of `settings`.
static int check_object(const struct cluster_settings *settings, const struct change *c, struct error *err)
{
	switch ((int)c->key.kind) {
	case OBJECT_MUX:
	case OBJECT_HOST: return check_node(settings, &c->node, err);
	case OBJECT_MANAGER: return check_manager(settings, &c->manager, err);
	default: return 0;
	}
}

// ---- the setting ----

bool prefix_rules_cover(const struct cluster_settings *settings, const struct ip_prefix *prefix)
{
	for (uint32_t i = 0; i < settings->n_network_prefixes; i++) {
		const struct ip_prefix *outer = &settings->network_prefixes[i];
		if (outer->bits <= prefix->bits && ip_prefix_contains(outer, &prefix->addr))
			return true;
	}
	return false;
}

static bool covers_all(const struct cluster_settings *settings, const struct cluster_settings *other)
{
	for (uint32_t i = 0; i < other->n_network_prefixes; i++)
		if (!prefix_rules_cover(settings, &other->network_prefixes[i]))
			return false;
	return true;
}

static int check_blocks_stay(const struct store *store, const struct cluster_settings *next, struct error *err)
{
	for (uint32_t i = 0; i < store->networks.n; i++) {
		const struct network *network = store_at(&store->networks, i);
		for (uint32_t k = 0; k < network->n_blocks; k++)
			if (!prefix_rules_cover(next, &network->blocks[k]))
				return error_set(err, ERR_CONFLICT,
				                 "networks.prefixes: network \"%s\" of tenant \"%s\" uses %s; keep that, or delete the "
				                 "network first",
				                 network->name, network->tenant, IP_PREFIX_TEXT(&network->blocks[k]));
	}
	return 0;
}

// Returns true if the new prefixes would take an address of this object. A DIP inside the old prefixes is a member, and
// so is not in the way.
static bool is_in_the_way(const struct store *store, const struct cluster_settings *next, const struct change *c)
{
	if (c->key.kind == OBJECT_VIP) {
		const struct ip_prefix own = vip_config_prefix(c->vip);
		for (uint32_t i = 0; c->vip->network[0] == '\0' && i < next->n_network_prefixes; i++)
			if (prefix_rules_is_listed(c->vip, &next->network_prefixes[i]))
				return true;
		return !c->vip->is_private && prefix_rules_check_outside(next, &own, "vip", nullptr) != 0;
	}
	if (c->key.kind == OBJECT_NETWORK)
		return prefix_rules_check_routes(next, store->schema, c->network, nullptr) != 0;
	if (c->key.kind != OBJECT_DIP)
		return check_object(next, c, nullptr) != 0;
	if (network_prefixes_contain(&store->settings, &c->dip.dip))
		return false;
	return network_prefixes_contain(next, &c->dip.dip) || network_prefixes_contain(next, &c->dip.via);
}

// The walk includes the DIPs that VIPs only list, which no index has by address.
static int check_prefixes_are_free(const struct store *store, const struct cluster_settings *next, struct error *err)
{
	struct store_cursor cursor = {};
	for (uint32_t i = 0; i < store->pools.n; i++) {
		const struct pool *pool = store_at(&store->pools, i);
		if (prefix_rules_check_pool(next, pool, nullptr) != 0)
			return error_set(err, ERR_CONFLICT, "networks.prefixes: they overlap pool %s; choose others", pool->name);
	}
	for (struct change c; store_walk(store, &cursor, &c);) {
		if (!is_in_the_way(store, next, &c))
			continue;
		if (c.key.kind == OBJECT_NETWORK)
			return error_set(
				err, ERR_CONFLICT,
				"networks.prefixes: they overlap a route of network \"%s\" of tenant \"%s\"; choose others",
				c.network->name, c.network->tenant);
		return error_set(err, ERR_CONFLICT, "networks.prefixes: %s %s uses an address in them; choose others",
		                 object_type_of(c.key.kind)->name,
		                 c.key.name[0] != '\0' ? c.key.name : IP_ADDR_TEXT(&c.key.addr));
	}
	return 0;
}

static int check_settings(const struct store *store, const struct cluster_settings *next, struct error *err)
{
	for (uint32_t i = 0; i < next->n_host_prefixes; i++)
		TRY(prefix_rules_check_outside(next, &next->host_prefixes[i], "hosts.prefixes", err));
	if (!covers_all(next, &store->settings))
		TRY(check_blocks_stay(store, next, err));
	return covers_all(&store->settings, next) ? 0 : check_prefixes_are_free(store, next, err);
}

int prefix_rules_check(const struct store *store, const struct change *c, struct error *err)
{
	static const struct cluster_settings without_prefixes;
	if (c->key.kind == OBJECT_SETTINGS)
		return check_settings(store, c->is_delete ? &without_prefixes : &c->settings, err);
	return c->is_delete ? 0 : check_object(&store->settings, c, err);
}
