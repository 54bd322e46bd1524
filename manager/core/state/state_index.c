#include "manager/core/state/state_index.h"

#include <stdcountof.h>
#include <stdlib.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "manager/core/networks/dependencies.h"
#include "manager/core/networks/leftovers.h"
#include "manager/core/state/generations.h"
#include "manager/core/trust/share.h"

// ---- sets of addresses ----

// The keys under which an object's address is listed.
struct keys {
	uint32_t n;
	uint32_t capacity;
	uint64_t *items;
	int code;
};

static void keys_fini(struct keys *keys)
{
	memory_free(keys->items);
}

static void add_key(struct keys *keys, uint64_t key)
{
	uint64_t *items = memory_grow(keys->items, keys->n, &keys->capacity, sizeof *items);
	if (items == nullptr) {
		keys->code = ERR_NO_MEMORY;
		return;
	}
	keys->items = items;
	items[keys->n++] = key;
}

static void add_addr(struct keys *keys, const struct ip_addr *addr)
{
	add_key(keys, addr_index_key_of_addr(addr));
}

static void add_name(struct keys *keys, const char *name)
{
	if (name[0] != '\0')
		add_key(keys, addr_index_key_of_name(name));
}

static void list_dips_of_vip(const void *object, struct keys *keys)
{
	const struct vip_config *vip = object;
	for (uint32_t i = 0; i < vip->n_endpoints; i++)
		for (uint32_t k = 0; k < vip->endpoints[i].n_dips; k++)
			add_addr(keys, &vip->endpoints[i].dips[k].dip);
	for (uint32_t i = 0; i < vip->n_snat_dips; i++)
		add_addr(keys, &vip->snat_dips[i]);
	if (vip_config_has_vm(vip))
		add_addr(keys, &vip->vm.dip);
}

static void list_dips_of_history(const void *object, struct keys *keys)
{
	struct ip_addr *dips;
	uint32_t n;
	if (vip_history_list_dips(object, &dips, &n) != 0) {
		keys->code = ERR_NO_MEMORY;
		return;
	}
	for (uint32_t i = 0; i < n; i++)
		add_addr(keys, &dips[i]);
	memory_free(dips);
}

static void list_hosts_of_dip(const void *object, struct keys *keys)
{
	const struct dip_info *dip = object;
	add_name(keys, dip->host);
	add_name(keys, dip->move.other_host);
	add_name(keys, dip->move.first_host);
}

static void list_vm_of_dip(const void *object, struct keys *keys)
{
	add_name(keys, ((const struct dip_info *)object)->vm);
}

static void list_origin_of_dip(const void *object, struct keys *keys)
{
	add_name(keys, ((const struct dip_info *)object)->origin.id);
}

static void list_sharers_of_dip(const void *object, struct keys *keys)
{
	const struct dip_sharing *sharing = &((const struct dip_info *)object)->sharing;
	for (uint32_t i = 0; i < sharing->n_sharers; i++)
		add_addr(keys, &sharing->sharers[i]);
}

static void list_move_of_dip(const void *object, struct keys *keys)
{
	const struct dip_info *dip = object;
	if (dip_info_moves_with(dip, dip->host))
		add_name(keys, STATE_INDEX_MOVING);
}

static void list_tenant_of_vip(const void *object, struct keys *keys)
{
	add_name(keys, tenant_of_document(OBJECT_VIP, object));
}

static void list_owner_of_vip(const void *object, struct keys *keys)
{
	add_name(keys, ((const struct vip_config *)object)->owner);
}

static void list_pool_of_vip(const void *object, struct keys *keys)
{
	add_name(keys, ((const struct vip_config *)object)->pool);
}

static void list_pool_of_rest(const void *object, struct keys *keys)
{
	add_name(keys, ((const struct pool_rest *)object)->pool);
}

static void list_tenant_of_group(const void *object, struct keys *keys)
{
	add_name(keys, tenant_of_document(OBJECT_GROUP, object));
}

static void list_tenant_of_policy(const void *object, struct keys *keys)
{
	add_name(keys, ((const struct dip_policy *)object)->tenant);
}

static void list_groups_of_policy(const void *object, struct keys *keys)
{
	const struct dip_policy *policy = object;
	for (uint32_t i = 0; i < policy->n_groups; i++)
		add_addr(keys, &policy->groups[i]);
}

static void list_tenant_of_network(const void *object, struct keys *keys)
{
	add_name(keys, ((const struct network *)object)->tenant);
}

static void list_tenant_of_block(const void *object, struct keys *keys)
{
	add_name(keys, ((const struct block_rest *)object)->tenant);
}

static void list_age_of_block(const void *object, struct keys *keys)
{
	const struct block_rest *rest = object;
	if (block_rest_is_idle(rest))
		add_key(keys, idle_block_key(rest));
}

static void list_dip_of_former(const void *object, struct keys *keys)
{
	add_addr(keys, &((const struct former_dip *)object)->dip);
}

static void list_vm_of_former(const void *object, struct keys *keys)
{
	const struct former_dip *record = object;
	if (record->network[0] != '\0')
		add_key(keys, vm_identity_hash(leftovers_vm_of(record)));
}

static void list_name_of_network(const void *object, struct keys *keys)
{
	const struct ip_addr id = network_id("", ((const struct network *)object)->name);
	add_addr(keys, &id);
}

static void list_dependence_of_network(const void *object, struct keys *keys)
{
	if (dependencies_next(object, &(uint32_t){ 0 }, &(struct dependency){}))
		add_key(keys, 0);
}

static void list_network_of_vip(const void *object, struct keys *keys)
{
	const struct vip_config *vip = object;
	if (vip->network[0] == '\0')
		return;
	const struct ip_addr id = network_id(vip->tenant, vip->network);
	add_addr(keys, &id);
}

static const struct set_kind {
	enum object_kind kind;
	size_t offset;
	void (*list)(const void *object, struct keys *keys);
} set_kinds[] = {
	{ OBJECT_VIP, offsetof(struct state_index, holders), list_dips_of_vip },
	{ OBJECT_VIP, offsetof(struct state_index, vips), list_tenant_of_vip },
	{ OBJECT_VIP, offsetof(struct state_index, owned), list_owner_of_vip },
	{ OBJECT_VIP, offsetof(struct state_index, pooled), list_pool_of_vip },
	{ OBJECT_REST, offsetof(struct state_index, rested), list_pool_of_rest },
	{ OBJECT_HISTORY, offsetof(struct state_index, in_history), list_dips_of_history },
	{ OBJECT_DIP, offsetof(struct state_index, attached), list_hosts_of_dip },
	{ OBJECT_DIP, offsetof(struct state_index, vms), list_vm_of_dip },
	{ OBJECT_DIP, offsetof(struct state_index, origins), list_origin_of_dip },
	{ OBJECT_DIP, offsetof(struct state_index, shared), list_sharers_of_dip },
	{ OBJECT_DIP, offsetof(struct state_index, moving), list_move_of_dip },
	{ OBJECT_GROUP, offsetof(struct state_index, groups), list_tenant_of_group },
	{ OBJECT_DIP_POLICY, offsetof(struct state_index, policies), list_tenant_of_policy },
	{ OBJECT_DIP_POLICY, offsetof(struct state_index, members), list_groups_of_policy },
	{ OBJECT_NETWORK, offsetof(struct state_index, networks), list_tenant_of_network },
	{ OBJECT_NETWORK, offsetof(struct state_index, named_networks), list_name_of_network },
	{ OBJECT_NETWORK, offsetof(struct state_index, dependent_networks), list_dependence_of_network },
	{ OBJECT_BLOCK_REST, offsetof(struct state_index, block_rests), list_tenant_of_block },
	{ OBJECT_BLOCK_REST, offsetof(struct state_index, idle_blocks), list_age_of_block },
	{ OBJECT_FORMER_DIP, offsetof(struct state_index, former_dips), list_dip_of_former },
	{ OBJECT_FORMER_DIP, offsetof(struct state_index, former_vms), list_vm_of_former },
	{ OBJECT_VIP, offsetof(struct state_index, network_vips), list_network_of_vip },
};
enum { N_SET_KINDS = countof(set_kinds) };

static struct addr_index *sets_of(struct state_index *x, const struct set_kind *kind)
{
	return (struct addr_index *)((char *)x + kind->offset);
}

static int compare_keys(const void *a, const void *b)
{
	return (*(const uint64_t *)a > *(const uint64_t *)b) - (*(const uint64_t *)a < *(const uint64_t *)b);
}

static struct keys sorted_keys(const struct set_kind *kind, const void *object)
{
	struct keys keys = {};
	if (object != nullptr)
		kind->list(object, &keys);
	if (keys.n > 1)
		qsort(keys.items, keys.n, sizeof *keys.items, compare_keys);
	return keys;
}

// Moves *i past the key. Returns false if the list does not have the key at *i.
static bool pass_key(const struct keys *keys, uint32_t *i, uint64_t key)
{
	const uint32_t first = *i;
	while (*i < keys->n && keys->items[*i] == key)
		++*i;
	return *i > first;
}

static int update_sets(struct state_index *x, const struct set_kind *kind, const struct ip_addr *addr, const void *old,
                       const void *next)
{
	SCOPED(keys_fini) struct keys before = sorted_keys(kind, old);
	SCOPED(keys_fini) struct keys after = sorted_keys(kind, next);
	if (before.code != 0 || after.code != 0)
		return ERR_NO_MEMORY;
	for (uint32_t i = 0, k = 0; i < before.n || k < after.n;) {
		const uint64_t key =
			k >= after.n || (i < before.n && before.items[i] < after.items[k]) ? before.items[i] : after.items[k];
		const bool was_listed = pass_key(&before, &i, key);
		if (!pass_key(&after, &k, key))
			addr_index_remove(sets_of(x, kind), key, addr);
		else if (!was_listed)
			TRY(addr_index_insert(sets_of(x, kind), key, addr));
	}
	return 0;
}

// ---- sums ----

const char *tenant_of_document(enum object_kind kind, const void *document)
{
	return kind == OBJECT_VIP ? ((const struct vip_config *)document)->tenant
	                          : ((const struct security_group *)document)->tenant;
}

void tenant_usage_add(struct tenant_usage *usage, enum object_kind kind, const void *document, int sign)
{
	const uint64_t factor = (uint64_t)sign; // modulo 2^64
	if (kind == OBJECT_GROUP) {
		const struct security_group *group = document;
		usage->counts.n[QUOTA_GROUPS] += factor;
		usage->n_bytes += factor * share_quota_bytes(nullptr, group);
		usage->n_rules += factor * group->n_rules;
	}
	if (kind != OBJECT_VIP) // networks have quotas of their own (network_rules.h)
		return;
	struct quota_usage counts = {};
	quota_usage_add_vip(&counts, document);
	for (int i = 0; i < QUOTA_KINDS; i++)
		usage->counts.n[i] += factor * counts.n[i];
	usage->n_bytes += factor * share_quota_bytes(document, nullptr);
	usage->n_access += factor * share_access_entries(document);
}

static int count_document(struct state_index *x, enum object_kind kind, const void *document, int sign)
{
	if (document == nullptr || (kind != OBJECT_VIP && kind != OBJECT_GROUP))
		return 0;
	struct tenant_usage *usage = name_table_insert(&x->tenants, tenant_of_document(kind, document), sizeof *usage);
	if (usage == nullptr)
		return ERR_NO_MEMORY;
	tenant_usage_add(usage, kind, document, sign);
	tenant_usage_add(&x->total, kind, document, sign);
	if (usage->n_bytes == 0)
		name_table_remove(&x->tenants, usage);
	return 0;
}

const struct tenant_usage *state_index_usage(const struct state_index *x, const char *tenant)
{
	static const struct tenant_usage nothing;
	const struct tenant_usage *usage = name_table_lookup(&x->tenants, tenant);
	return usage != nullptr ? usage : &nothing;
}

// ---- objects of the store: the old object is unlinked (sign -1), and then its successor is linked (sign 1) ----

static int link_node(struct object_index *index, const struct node_info *node, int sign)
{
	const struct ip_addr addrs[] = { node->addr, node->addr6, node->outside.addrs[0], node->outside.addrs[1] };
	for (size_t i = 0; i < countof(addrs); i++)
		if (!ip_addr_is_unspecified(&addrs[i]) && object_index_link(index, &addrs[i], node, sign) != 0)
			return ERR_NO_MEMORY;
	return 0;
}

static int link_dip(struct state_index *x, const struct dip_info *dip, int sign)
{
	struct ip_addr addrs[DIP_LOCATORS + 1] = { [DIP_LOCATORS] = dip->via };
	dip_info_list_locators(dip, addrs);
	if (dip->located_version != 0)
		x->n_located += (uint32_t)sign;
	for (size_t i = 0; i < countof(addrs); i++)
		if (!ip_addr_is_unspecified(&addrs[i]) && object_index_link(&x->vias, &addrs[i], dip, sign) != 0)
			return ERR_NO_MEMORY;
	return 0;
}

static int link_tenant(struct state_index *x, const char *name, int sign)
{
	if (name[0] == '\0' || strcmp(name, GRANT_ALL_TENANTS) == 0)
		return 0;
	struct {
		char name[NAME_BYTES];
		uint32_t n_objects;
	} *tenant = name_table_insert(&x->named_tenants, name, sizeof *tenant);
	if (tenant == nullptr)
		return ERR_NO_MEMORY;
	tenant->n_objects += (uint32_t)sign;
	if (tenant->n_objects == 0)
		name_table_remove(&x->named_tenants, tenant);
	return 0;
}

static int link_grant(struct state_index *x, const struct grant *g, int sign)
{
	for (uint32_t i = 0; g->who.role == IDENTITY_TENANT && i < g->n_tenants; i++)
		TRY(link_tenant(x, g->tenants[i].name, sign));
	for (uint32_t i = 0; g->who.role == IDENTITY_TENANT && i < g->n_dips; i++) {
		const struct ip_addr first = object_index_first_of(&g->dips[i]);
		if (object_index_link(&x->tenant_grants, &first, g, sign) != 0)
			return ERR_NO_MEMORY;
	}
	return 0;
}

static int link_binding(struct state_index *x, const struct store_mark *mark, int sign)
{
	struct ip_addr dip;
	x->n_disowned += (uint32_t)sign * mark->info.is_disowned;
	if (mark->info.cause[0] == '\0' || ip_addr_parse(mark->key.name, &dip, nullptr) != 0)
		return 0;
	return object_index_link(&x->tenant_bindings, &dip, mark, sign);
}

static int link_expiry(struct state_index *x, const struct store *store, const struct ip_addr *addr, int sign)
{
	const struct vip_history *h = store_lookup_history(store, addr);
	const struct vip_config *vip = h != nullptr ? store_lookup_vip(store, addr) : nullptr;
	const uint64_t ms = vip != nullptr ? generations_expire_ms(h, vip) : UINT64_MAX;
	if (ms == UINT64_MAX)
		return 0;
	if (sign > 0)
		return addr_index_insert(&x->expiries, ms, addr);
	addr_index_remove(&x->expiries, ms, addr);
	return 0;
}

static int link_object(struct state_index *x, const struct store *store, const struct object_key *key,
                       const void *object, int sign)
{
	if (object == nullptr)
		return 0;
	TRY(pool_index_link(&x->pools, key->kind, object, sign));
	TRY(block_index_link(&x->blocks, key->kind, object, sign));
	if (key->kind == OBJECT_NETWORK)
		return link_tenant(x, ((const struct network *)object)->tenant, sign);
	if (key->kind == OBJECT_DIP_POLICY)
		return link_tenant(x, ((const struct dip_policy *)object)->tenant, sign);
	if (key->kind == OBJECT_VIP)
		TRY(link_tenant(x, ((const struct vip_config *)object)->tenant, sign));
	if (key->kind == OBJECT_VIP || key->kind == OBJECT_HISTORY)
		return link_expiry(x, store, &key->addr, sign);
	if (key->kind == OBJECT_DIP)
		return link_dip(x, object, sign);
	if (key->kind == OBJECT_MUX || key->kind == OBJECT_HOST)
		return link_node(key->kind == OBJECT_MUX ? &x->muxes : &x->hosts, object, sign);
	if (key->kind == OBJECT_GRANT)
		return link_grant(x, object, sign);
	if (key->kind == OBJECT_UNHEALTHY && key->name[0] == '\0')
		x->n_closed_ports += (uint32_t)sign;
	return key->kind == OBJECT_BINDING ? link_binding(x, object, sign) : 0;
}

int state_index_apply(struct state_index *x, struct store *store, struct change *c)
{
	const struct object_key *key = &c->key;
	const bool is_copied = object_type_of(key->kind)->size > 0;
	const void *old = store_lookup(store, key);
	const void *next = nullptr;
	if (!c->is_delete)
		next = is_copied ? change_object(c) : c->owned;
	for (int i = 0; i < N_SET_KINDS; i++)
		if (set_kinds[i].kind == key->kind)
			TRY(update_sets(x, &set_kinds[i], &key->addr, old, next));
	TRY(count_document(x, key->kind, next, 1));
	TRY(count_document(x, key->kind, old, -1));
	TRY(link_object(x, store, key, old, -1));
	TRY(store_apply(store, c));
	return link_object(x, store, key, is_copied ? store_lookup(store, key) : next, 1);
}

void state_index_fini(struct state_index *x)
{
	for (int i = 0; i < N_SET_KINDS; i++)
		addr_index_fini(sets_of(x, &set_kinds[i]));
	addr_index_fini(&x->expiries);
	pool_index_fini(&x->pools);
	block_index_fini(&x->blocks);
	object_index_fini(&x->vias);
	object_index_fini(&x->muxes);
	object_index_fini(&x->hosts);
	object_index_fini(&x->tenant_grants);
	object_index_fini(&x->tenant_bindings);
	name_table_fini(&x->tenants);
	name_table_fini(&x->named_tenants);
	*x = (struct state_index){};
}
