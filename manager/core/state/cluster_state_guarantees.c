// Refuses a command that takes what is guaranteed to other tenants (guarantee.h), or promised to a shared address
// (locator_rules.h). Only growth is refused.
// Cost: the command's changes. Once little is free, also the VIPs of a pool, or all networks.
#include <string.h>

#include "common/base/scope.h"
#include "common/model/schema.h"
#include "manager/core/pools/pool_rules.h"
#include "manager/core/state/cluster_state_parts.h"
#include "manager/core/state/guarantee.h"
#include "manager/core/state/locator_rules.h"

// The pairs of a tenant and a supply that the command has passed, so that each is counted once.
struct passed {
	char tenant[NAME_BYTES];
	bool of_blocks[2]; // by family
	const struct pool *pools[2]; // likewise: the last one
};

static const struct quota *quota_or_none(const struct store *store, const char *tenant)
{
	static const struct quota none;
	const struct quota *quota = store_lookup_quota(store, tenant);
	return quota != nullptr ? quota : &none;
}

// ---- pools ----

// Adds the used and the resting addresses of the tenants that the pool admits.
static int add_pool(const struct cluster_state *s, const struct pool *pool, bool is_v4, uint64_t now_ms,
                    struct guarantee *g, struct error *err)
{
	struct pool_cursor cursor = {};
	for (const struct vip_config *vip; (vip = pool_next_vip(&s->store, pool, &cursor)) != nullptr;)
		if (ip_addr_is_v4(&vip->vip) == is_v4 && pool_lists_tenant(pool, vip->tenant))
			TRY(guarantee_add(g, vip->tenant, 1, err));
	const struct rest_filter filter = { RESTS_OF_POOL, pool->name, is_v4, "" };
	const struct rest_span rests = pool_index_rests(&s->index.pools, filter, now_ms);
	for (uint32_t i = rests.first_resting; i < rests.end; i++)
		if (pool_lists_tenant(pool, rest_span_at(&rests, i)->tenant))
			TRY(guarantee_add(g, rest_span_at(&rests, i)->tenant, 1, err));
	return 0;
}

static int check_vip(const struct cluster_state *s, const struct vip_config *vip, uint64_t now_ms,
                     struct passed *passed, struct error *err)
{
	const bool is_v4 = ip_addr_is_v4(&vip->vip);
	const struct pool *pool = pool_index_find(&s->index.pools, &(struct addr_range){ vip->vip, vip->vip }, nullptr);
	if (pool == nullptr || passed->pools[is_v4] == pool || quota_or_none(&s->store, vip->tenant)->most[QUOTA_VIPS] != 0)
		return 0;
	passed->pools[is_v4] = pool;
	const uint32_t n_tenants = pool_lists_tenant(pool, GRANT_ALL_TENANTS) ? s->index.named_tenants.n : pool->n_tenants;
	if (n_tenants < 2)
		return 0;
	const struct pool_facts facts = state_index_pool_facts(&s->index, &s->store);
	const struct pool_usage usage = pool_usage_of(&facts, pool, is_v4, now_ms);
	SCOPED(guarantee_fini) struct guarantee g = { usage.n_addrs, (int64_t)usage.n_free, n_tenants, {} };
	if (guarantee_is_tight(&g))
		TRY(add_pool(s, pool, is_v4, now_ms, &g, err));
	if (guarantee_admits(&g, vip->tenant))
		return 0;
	return error_set(err, ERR_LIMIT,
	                 "pool: the rest of \"%s\" is kept for other tenants than \"%s\"; an operator adds addresses with "
	                 "`anantactl pool set`, or allows more with `anantactl tenant set --max-vips`",
	                 pool->name, vip->tenant);
}

// Returns true if undo entry i takes back a VIP at a free address. One that ends its own rest takes nothing new.
static bool takes_address(const struct progress *p, uint32_t i)
{
	const struct change *undo = &p->undo.items[i];
	if (undo->key.kind != OBJECT_VIP || !undo->is_delete)
		return false;
	const struct change *before = i > 0 ? undo - 1 : undo;
	return before->key.kind != OBJECT_REST || before->is_delete || before->rest.until_ms <= p->now_ms ||
	       !ip_addr_equal(&before->key.addr, &undo->key.addr);
}

// ---- networks.prefixes ----

// Returns the size of the prefixes of one family, in IPv4 addresses or IPv6 subnets.
static uint64_t measure(const struct ip_prefix *prefixes, uint32_t n, bool is_v4)
{
	const uint32_t unit_bits = is_v4 ? 32 : SUBNET6_BITS;
	uint64_t sum = 0;
	for (uint32_t i = 0; i < n; i++)
		if (ip_addr_is_v4(&prefixes[i].addr) == is_v4 && prefixes[i].bits != 0 && prefixes[i].bits <= unit_bits)
			sum += UINT64_C(1) << (unit_bits - prefixes[i].bits < 32 ? unit_bits - prefixes[i].bits : 32);
	return sum;
}

// Gets the tenant and the size of entry i of all networks, followed by all resting blocks. An idle block is free.
static uint64_t measure_holding(const struct store *store, uint32_t i, bool is_v4, const char **ret_tenant)
{
	if (i < store->networks.n) {
		const struct network *network = store_at(&store->networks, i);
		*ret_tenant = network->tenant;
		return measure(network->blocks, network->n_blocks, is_v4);
	}
	const struct block_rest *rest = store_at(&store->block_rests, i - store->networks.n);
	*ret_tenant = rest->tenant;
	return block_rest_is_idle(rest) ? 0 : measure(&rest->block, 1, is_v4);
}

static int check_blocks(const struct cluster_state *s, const char *tenant, bool is_v4, struct error *err)
{
	const struct store *store = &s->store;
	const uint64_t capacity = measure(store->settings.network_prefixes, store->settings.n_network_prefixes, is_v4);
	const uint32_t n = store->networks.n + store->block_rests.n;
	SCOPED(guarantee_fini) struct guarantee g = { capacity, (int64_t)capacity, s->index.named_tenants.n, {} };
	const char *holder;
	for (uint32_t i = 0; i < n; i++)
		g.n_free -= (int64_t)measure_holding(store, i, is_v4, &holder);
	for (uint32_t i = 0; i < n && guarantee_is_tight(&g); i++) {
		const uint64_t size = measure_holding(store, i, is_v4, &holder);
		if (size > 0)
			TRY(guarantee_add(&g, holder, size, err));
	}
	if (guarantee_admits(&g, tenant))
		return 0;
	return error_set(err, ERR_LIMIT,
	                 "subnets: the rest of networks.prefixes is kept for other tenants than \"%s\"; an operator adds a "
	                 "prefix, or allows more with %s",
	                 tenant,
	                 is_v4 ? "`anantactl tenant set --max-addresses`" : "`anantactl tenant set --max-networks`");
}

// `old` is NULL for a new network.
static int check_network(const struct cluster_state *s, const struct network *old, const struct network *network,
                         struct passed *passed, struct error *err)
{
	const struct quota *quota = quota_or_none(&s->store, network->tenant);
	for (int is_v4 = 0; is_v4 < 2; is_v4++) {
		const uint64_t before = old != nullptr ? measure(old->blocks, old->n_blocks, is_v4) : 0;
		const bool has_quota = (is_v4 ? quota->max_addresses : quota->max_networks) != 0;
		if (has_quota || passed->of_blocks[is_v4] || measure(network->blocks, network->n_blocks, is_v4) <= before)
			continue;
		passed->of_blocks[is_v4] = true;
		TRY(check_blocks(s, network->tenant, is_v4, err));
	}
	return 0;
}

// ---- a command ----

// Checks what undo entry i takes back, if that is a new VIP or a network.
static int check_document(const struct cluster_state *s, const struct progress *p, uint32_t i,
                          struct name_table *tenants, struct error *err)
{
	const struct change *undo = &p->undo.items[i];
	const struct vip_config *vip = takes_address(p, i) ? store_lookup(&s->store, &undo->key) : nullptr;
	const struct network *network = undo->key.kind == OBJECT_NETWORK ? store_lookup(&s->store, &undo->key) : nullptr;
	if (vip == nullptr && network == nullptr)
		return 0;
	struct passed *passed = name_table_insert(tenants, vip != nullptr ? vip->tenant : network->tenant, sizeof *passed);
	if (passed == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	if (vip != nullptr)
		return check_vip(s, vip, p->now_ms, passed, err);
	return check_network(s, undo->is_delete ? nullptr : undo->network, network, passed, err);
}

int cluster_state_check_guarantees(const struct cluster_state *s, const struct progress *p, struct error *err)
{
	SCOPED(name_table_fini) struct name_table tenants = {};
	if (s->store.schema < SCHEMA_GUARANTEES)
		return 0;
	for (uint32_t i = 0; i < p->undo.n; i++) {
		const struct change *undo = &p->undo.items[i];
		if (undo->key.kind == OBJECT_DIP)
			TRY(locator_rules_check_promises(&s->store, &s->index, undo->is_delete ? nullptr : &undo->dip,
			                                 store_lookup_address(&s->store, &undo->key.addr), err));
		else if (p->author.role == IDENTITY_TENANT)
			TRY(check_document(s, p, i, &tenants, err));
	}
	return 0;
}
