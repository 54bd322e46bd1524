#include "manager/core/networks/network_rules.h"

#include "common/base/scope.h"
#include "common/model/replay/old_schemas.h"
#include "common/model/schema.h"
#include "common/model/value_text.h"
#include "manager/core/index/owned_array.h"
#include "manager/core/networks/prefix_rules.h"

static int find_equal(const struct ip_prefix *list, uint32_t n, const struct ip_prefix *prefix)
{
	for (uint32_t i = 0; i < n; i++)
		if (ip_prefix_compare(&list[i], prefix) == 0)
			return (int)i;
	return -1;
}

// ---- removed subnets ----

// Returns the address of the first of these DIPs or VIPs that lies in the block, or NULL.
static const struct ip_addr *find_in_block(const struct paged_array *objects, const struct ip_prefix *block)
{
	const struct ip_addr *addr =
		owned_array_at(objects, owned_array_seek(objects, &block->addr, ip_addr_compare_pointed));
	return addr != nullptr && ip_prefix_contains(block, addr) ? addr : nullptr;
}

// Returns a VIP of the network that uses the block, or any of the network's VIPs if `block` is NULL.
static const struct vip_config *find_vip(const struct network_facts *f, const struct network *network,
                                         const struct ip_prefix *block)
{
	const uint64_t key = addr_index_key_of_addr(&network->id);
	const struct ip_addr *addr;
	for (uint32_t i = 0; (addr = addr_index_at(f->network_vips, key, i)) != nullptr; i++) {
		const struct vip_config *vip = store_lookup_vip(f->store, addr);
		if (strcmp(vip->tenant, network->tenant) != 0 || strcmp(vip->network, network->name) != 0)
			continue;
		if (block == nullptr || ip_prefix_contains(block, &vip->vip) || prefix_rules_is_listed(vip, block))
			return vip;
	}
	return nullptr;
}

static int check_block_is_unused(const struct network_facts *f, const struct change *c, const struct network *old,
                                 uint32_t i, struct error *err)
{
	char subnet[IP_PREFIX_TEXT_BYTES];
	const char *field = c->is_delete ? "network" : "subnets";
	const char *what = c->is_delete ? old->name : ip_prefix_format(&old->subnets[i], subnet);
	const struct vip_config *vip = find_vip(f, old, c->is_delete ? nullptr : &old->blocks[i]);
	if (vip != nullptr)
		return error_set(err, ERR_CONFLICT, "%s: %s is still in use by VIP %s; delete or change that VIP first", field,
		                 what, NETWORK_DIP_TEXT(old, &vip->vip, false));
	const struct ip_addr *member = find_in_block(&f->store->dips, &old->blocks[i]);
	if (member == nullptr)
		member = find_in_block(&f->store->stopped, &old->blocks[i]);
	if (member == nullptr)
		return 0;
	return error_set(err, ERR_CONFLICT,
	                 "%s: %s is still in use by VM \"%s\", which has %s; `anantactl host detach` frees an address",
	                 field, what, store_lookup_address(f->store, member)->vm, NETWORK_DIP_TEXT(old, member, false));
}

static bool keeps_block(const struct change *c, const struct ip_prefix *block)
{
	return !c->is_delete && find_equal(c->network->blocks, c->network->n_blocks, block) >= 0;
}

static int check_freed_blocks(const struct network_facts *f, const struct change *c, const struct network *old,
                              struct error *err)
{
	for (uint32_t i = 0; i < old->n_blocks; i++)
		if (!keeps_block(c, &old->blocks[i]))
			TRY(check_block_is_unused(f, c, old, i, err));
	return 0;
}

uint32_t network_rules_list_freed(const struct store *store, const struct change *c,
                                  struct block_rest ret_rests[LIMIT_SUBNETS])
{
	const struct network *old = store_lookup_network(store, &c->key.addr);
	uint32_t n = 0;
	for (uint32_t i = 0; old != nullptr && i < old->n_blocks; i++) {
		if (keeps_block(c, &old->blocks[i]))
			continue;
		ret_rests[n] = (struct block_rest){ .block = old->blocks[i],
			                                .version = store->version + 1,
			                                .granted_version = old->grants[i].version };
		memcpy(ret_rests[n++].tenant, old->tenant, sizeof old->tenant);
	}
	return n;
}

uint32_t network_rules_count_resting(const struct network_facts *f)
{
	return f->store->block_rests.n - addr_index_size(f->idle_blocks);
}

const struct block_rest *network_rules_find_oldest_idle(const struct network_facts *f, bool is_v4)
{
	const uint32_t n = addr_index_size(f->idle_blocks);
	if (n == 0)
		return nullptr;
	const struct ip_addr *first = &addr_index_pair(f->idle_blocks, is_v4 ? 0 : n - 1)->addr;
	const struct object_key key = object_key_of_addr(OBJECT_BLOCK_REST, first);
	return ip_addr_is_v4(first) == is_v4 ? store_lookup(f->store, &key) : nullptr;
}

bool held_versions_may_be_between(const struct held_versions *nodes, uint32_t n, uint64_t first, uint64_t end)
{
	for (uint32_t i = 0; i < n; i++)
		if (nodes[i].acknowledged < end && nodes[i].latest >= first)
			return true;
	return false;
}

int network_rules_list_rested(const struct store *store, const struct held_versions *nodes, uint32_t n,
                              struct change_list *changes)
{
	for (uint32_t i = 0; i < store->block_rests.n && changes->n < RESTS_ENDED_PER_COMMAND; i++) {
		const struct block_rest *rest = store_at(&store->block_rests, i);
		struct change end = { .key = object_key_of(OBJECT_BLOCK_REST, rest), .is_delete = true };
		if (block_rest_is_idle(rest) || held_versions_may_be_between(nodes, n, rest->granted_version, rest->version))
			continue;
		if (change_list_append(changes, &end) != 0)
			return ERR_NO_MEMORY;
	}
	return 0;
}

// ---- quotas ----

struct network_usage {
	uint64_t n_objects;
	uint64_t n_addresses; // of IPv4
};

static uint64_t count_addresses(const struct ip_prefix *prefixes, uint32_t n)
{
	uint64_t sum = 0;
	for (uint32_t i = 0; i < n; i++)
		if (ip_addr_is_v4(&prefixes[i].addr) && prefixes[i].bits <= 32)
			sum += 1ull << (32 - prefixes[i].bits);
	return sum;
}

// Sums up the tenant's networks, or its resting blocks, depending on `kind`.
static struct network_usage sum_usage(const struct network_facts *f, enum object_kind kind, const char *tenant)
{
	const bool is_network = kind == OBJECT_NETWORK;
	const struct addr_index *index = is_network ? f->networks : f->block_rests;
	const uint64_t key = addr_index_key_of_name(tenant);
	struct network_usage usage = {};
	const struct ip_addr *addr;
	for (uint32_t i = 0; (addr = addr_index_at(index, key, i)) != nullptr; i++) {
		const void *object = store_lookup(f->store, &(struct object_key){ .kind = kind, .addr = *addr });
		const struct network *network = object;
		const struct block_rest *rest = object;
		if (strcmp(is_network ? network->tenant : rest->tenant, tenant) != 0)
			continue;
		usage.n_objects++;
		usage.n_addresses +=
			is_network ? count_addresses(network->subnets, network->n_subnets) : count_addresses(&rest->block, 1);
	}
	return usage;
}

// Checks the quota for a network that gets a new block. Only growth is refused. A tenant's resting blocks have a bound
// of the same size, because the tenant could otherwise use up networks.prefixes while one host is away.
static int check_quota(const struct network_facts *f, const struct network *old, const struct network *network,
                       bool is_by_tenant, struct error *err)
{
	const char *tenant = network->tenant;
	const struct quota *quota = store_lookup_quota(f->store, tenant);
	uint64_t max_networks = is_by_tenant ? QUOTA_NETWORKS_DEFAULT : UINT32_MAX;
	uint64_t max_addresses = is_by_tenant ? QUOTA_ADDRESSES_DEFAULT : UINT32_MAX;
	if (quota != nullptr && quota->max_networks != 0)
		max_networks = quota->max_networks;
	if (quota != nullptr && quota->max_addresses != 0)
		max_addresses = quota->max_addresses;
	if (max_networks == UINT32_MAX && max_addresses == UINT32_MAX)
		return 0;
	const struct network_usage used = sum_usage(f, OBJECT_NETWORK, tenant);
	if (old == nullptr && used.n_objects >= max_networks)
		return error_set(
			err, ERR_LIMIT,
			"network: tenant \"%s\" would have %llu networks, and its quota is %llu; an operator raises it "
			"with `anantactl tenant set --max-networks`",
			tenant, (unsigned long long)used.n_objects + 1, (unsigned long long)max_networks);
	const uint64_t n_addresses = used.n_addresses + count_addresses(network->subnets, network->n_subnets) -
	                             (old != nullptr ? count_addresses(old->subnets, old->n_subnets) : 0);
	if (n_addresses > used.n_addresses && n_addresses > max_addresses)
		return error_set(err, ERR_LIMIT,
		                 "subnets: tenant \"%s\" would have %llu IPv4 addresses, and its quota is %llu; an operator "
		                 "raises it with `anantactl tenant set --max-addresses`",
		                 tenant, (unsigned long long)n_addresses, (unsigned long long)max_addresses);
	if (!is_by_tenant)
		return 0;
	const struct network_usage resting = sum_usage(f, OBJECT_BLOCK_REST, tenant);
	if (resting.n_addresses <= max_addresses && resting.n_objects <= max_networks * LIMIT_SUBNETS)
		return 0;
	return error_set(
		err, ERR_LIMIT,
		"subnets: tenant \"%s\" has removed %llu subnets, and not every host and mux has heard of that yet; "
		"try again later",
		tenant, (unsigned long long)resting.n_objects);
}

// ---- added subnets ----

static void set_grant(struct network *network, uint32_t i, uint64_t version)
{
	network->grants[i].version = version;
	if (version != 0)
		network->n_grants = network->n_blocks;
}

// Replaces the blocks that the command brought. New subnets are left with a block that has no length.
static int keep_blocks(const struct network *old, struct network *network, struct error *err)
{
	memset(network->blocks, 0, sizeof network->blocks);
	network->n_blocks = network->n_subnets;
	memset(network->grants, 0, sizeof network->grants);
	network->n_grants = 0;
	for (uint32_t i = 0; old != nullptr && i < network->n_subnets; i++) {
		for (uint32_t k = 0; k < old->n_blocks; k++) {
			if (ip_prefix_compare(&network->subnets[i], &old->subnets[k]) == 0) {
				network->blocks[i] = old->blocks[k];
				set_grant(network, i, old->grants[k].version);
			} else if (ip_prefix_overlaps(&network->subnets[i], &old->subnets[k])) {
				return error_set(err, ERR_CONFLICT,
				                 "subnets[%u]: the subnet %s cannot be resized; add another one, or remove it first", i,
				                 IP_PREFIX_TEXT(&old->subnets[k]));
			}
		}
	}
	return 0;
}

static int refuse_block(const struct network_facts *f, const struct ip_prefix *subnet, uint32_t i, struct error *err)
{
	const struct store *store = f->store;
	const int family = ip_addr_is_v4(&subnet->addr) ? 4 : 6;
	bool has_family = false;
	for (uint32_t k = 0; k < store->settings.n_network_prefixes; k++)
		has_family |= ip_addr_is_same_family(&store->settings.network_prefixes[k].addr, &subnet->addr);
	if (!has_family)
		return error_set(err, ERR_CONFLICT,
		                 "subnets[%u]: the site has no IPv%d addresses for networks yet; an operator sets some aside "
		                 "with `anantactl settings set networks.prefixes=198.18.0.0/15,fd00:a::/40`",
		                 i, family);
	return error_set(
		err, ERR_LIMIT, "subnets[%u]: networks.prefixes has no room for another IPv%d /%u; %s", i, family, subnet->bits,
		network_rules_count_resting(f) > 0
			? "removed subnets make room when every host and mux has heard of their removal, or was removed"
			: "an operator adds a prefix with `anantactl settings set`");
}

int network_rules_allocate(const struct network_facts *f, struct network *network, uint32_t i, struct error *err)
{
	if (!block_index_find_free(f->blocks, &f->store->settings, network, i, &network->blocks[i]))
		return refuse_block(f, &network->subnets[i], i, err);
	if (!replays_before(f->store, SCHEMA_SEAMS))
		set_grant(network, i, f->store->version + 1);
	return 0;
}

// Returns true if members of this family could not reach each other, because no host has such an address. The
// members of a single host need none.
static bool do_hosts_lack_family(const struct store *store, const struct ip_addr *family)
{
	for (uint32_t i = 0; i < store->hosts.n; i++) {
		const struct node_info *host = store_host(store, i);
		if (ip_addr_is_same_family(&host->addr, family))
			return false;
		if (!ip_addr_is_v4(family) && !ip_addr_is_unspecified(&host->addr6))
			return false;
	}
	return store->hosts.n > 1;
}

static int check_families(const struct store *store, const struct network *network, struct error *err)
{
	for (uint32_t i = 0; store->schema >= SCHEMA_EXPLICIT && i < network->n_subnets; i++) {
		const struct ip_addr *addr = &network->subnets[i].addr;
		if (network->blocks[i].bits == 0 && do_hosts_lack_family(store, addr))
			return error_set(err, ERR_CONFLICT,
			                 "subnets[%u]: no host has an IPv%d address, so its VMs could not reach each other; "
			                 "leave it out, or have an operator add that family: docs/guides/maintenance.md",
			                 i, ip_addr_is_v4(addr) ? 4 : 6);
	}
	return 0;
}

static int check_rests(const struct network_facts *f, struct error *err)
{
	if (store_lookup(f->store, &(struct object_key){ .kind = OBJECT_BLOCK_REST }) != nullptr)
		return error_set(err, ERR_CONFLICT,
		                 "subnets: the site was restored, and new subnets must wait until each host and mux is back; "
		                 "an operator removes those that are lost");
	if (network_rules_count_resting(f) >= LIMIT_RESTING_BLOCKS)
		return error_set(
			err, ERR_LIMIT,
			"subnets: %u removed subnets wait for a host or mux that is away, which is the limit; bring it "
			"back, or remove it",
			network_rules_count_resting(f));
	return 0;
}

static int check_put(const struct network_facts *f, struct change *c, const struct network *old, bool is_by_tenant,
                     struct error *err)
{
	struct network *network = c->network;
	TRY(network_validate(network, err));
	if (old != nullptr && (strcmp(old->name, network->name) != 0 || strcmp(old->tenant, network->tenant) != 0))
		return error_set(err, ERR_CONFLICT, "network: \"%s\" has the same hash as another network; choose another name",
		                 network->name);
	if (old == nullptr && f->store->networks.n >= LIMIT_NETWORKS)
		return error_set(err, ERR_LIMIT, "the site holds %d networks already, which is the limit", LIMIT_NETWORKS);
	TRY(prefix_rules_check_routes(&f->store->settings, f->store->schema, network, err));
	TRY(keep_blocks(old, network, err));
	if (old != nullptr)
		TRY(check_freed_blocks(f, c, old, err));
	if (find_equal(network->blocks, network->n_blocks, &(struct ip_prefix){}) < 0) // no subnet needs a new block
		return 0;
	TRY(check_families(f->store, network, err));
	TRY(check_quota(f, old, network, is_by_tenant, err));
	return check_rests(f, err);
}

int network_rules_check(const struct network_facts *f, struct change *c, bool is_by_tenant, struct error *err)
{
	const struct network *old = store_lookup_network(f->store, &c->key.addr);
	if (!c->is_delete)
		return check_put(f, c, old, is_by_tenant, err);
	if (old == nullptr)
		return error_set(err, ERR_NOT_FOUND, "network: there is no such network; `anantactl network list` shows them");
	return check_freed_blocks(f, c, old, err);
}
