#include "manager/core/queries/query_keys.h"

#include <string.h>

#include "common/base/scope.h"
#include "common/base/sorted.h"
#include "manager/core/networks/dependencies.h"
#include "manager/core/state/dirty_vips.h"
#include "manager/core/trust/rights.h"

#define BY(selector) (1u << QUERY_##selector)

// The selectors that a kind has beside QUERY_ALL and QUERY_KEY.
static const uint32_t further_selectors[OBJECT_KINDS_END] = {
	[OBJECT_VIP] = BY(PREFIX) | BY(TENANT) | BY(DIP) | BY(TROUBLE) | BY(NAMED) | BY(OWNER) | BY(POOL) | BY(NETWORK),
	[OBJECT_REST] = BY(NAMED) | BY(POOL),
	[OBJECT_DIP] = BY(PREFIX) | BY(TENANT) | BY(HOST) | BY(VM) | BY(MOVING) | BY(GROUP) | BY(NETWORK),
	[OBJECT_NETWORK] = BY(TENANT) | BY(NAMED) | BY(TROUBLE) | BY(CHANGED),
	[OBJECT_GROUP] = BY(TENANT),
	[OBJECT_FORMER_DIP] = BY(DIP),
	[OBJECT_HOST] = BY(PREFIX) | BY(OUTSIDE),
	[OBJECT_MUX] = BY(PREFIX),
};

static int check_query(const struct query *q, struct error *err)
{
	uint32_t selectors = 0;
	if (object_type_of(q->kind)->has_queries)
		selectors = further_selectors[q->kind] | BY(ALL) | BY(KEY);
	if (q->by > QUERY_CHANGED || (selectors >> q->by & 1) == 0)
		return error_set(err, ERR_INVALID, "query: objects of kind %u have no selector %u", q->kind, q->by);
	if (q->by == QUERY_DIP && (q->n_addrs == 0 || q->n_addrs > QUERY_DIPS_MAX))
		return error_set(err, ERR_INVALID, "query: selector %u needs 1 to %d addresses, got %u", q->by, QUERY_DIPS_MAX,
		                 q->n_addrs);
	if ((q->by == QUERY_GROUP || q->by == QUERY_OUTSIDE || q->by == QUERY_NETWORK) && q->n_addrs != 1)
		return error_set(err, ERR_INVALID, "query: selector %u needs one address, got %u", q->by, q->n_addrs);
	return 0;
}

static bool has_addr_key(enum object_kind kind)
{
	return object_type_of(kind)->addr != NO_PART;
}

// ---- a tenant's own objects ----

static bool add_own(struct addr_list *list, const struct ip_addr *addr)
{
	return list->n < QUERY_OWN_MAX && addr_list_append(list, addr) == 0;
}

static const struct addr_index *index_of_tenants(const struct cluster_state *s, enum object_kind kind)
{
	if (kind == OBJECT_DIP)
		return &s->index.policies;
	if (kind == OBJECT_NETWORK)
		return &s->index.networks;
	return kind == OBJECT_VIP ? &s->index.vips : &s->index.groups;
}

static bool add_of_tenant(const struct cluster_state *s, enum object_kind kind, const char *tenant,
                          struct addr_list *list)
{
	const struct addr_index *index = index_of_tenants(s, kind);
	const uint64_t key = addr_index_key_of_name(tenant);
	const uint32_t n = addr_index_count(index, key);
	if (n > QUERY_OWN_MAX)
		return false;
	for (uint32_t i = 0; i < n; i++)
		if (!add_own(list, addr_index_at(index, key, i)))
			return false;
	if (kind != OBJECT_DIP)
		return true;
	uint32_t at = 0;
	for (const struct vip_config *vip; (vip = cluster_state_next_vip_of(s, tenant, &at)) != nullptr;) {
		SCOPED(addr_list_fini) struct addr_list dips = {};
		if (at > QUERY_OWN_MAX || addr_list_of_dips(vip, &dips) != 0)
			return false;
		for (uint32_t i = 0; i < dips.n; i++)
			if (!add_own(list, &dips.items[i]))
				return false;
	}
	return true;
}

static bool add_in_prefix(const struct paged_array *dips, const struct ip_prefix *prefix, struct addr_list *list)
{
	const struct ip_addr lowest = object_index_first_of(prefix);
	const struct object_key first = object_key_of_addr(OBJECT_DIP, &lowest);
	for (uint32_t i = store_seek(dips, &first); i < dips->n; i++) {
		const struct dip_info *dip = store_at(dips, i);
		// IPv4 addresses sort inside ::/0, which does not contain them.
		if (!ip_prefix_contains(prefix, &dip->dip) && (ip_addr_is_v4(&prefix->addr) || !ip_addr_is_v4(&dip->dip)))
			break;
		if (!add_own(list, &dip->dip))
			return false;
	}
	return true;
}

bool query_keys_list_own(const struct sight *sight, enum object_kind kind, struct addr_list *ret_list)
{
	const struct store *store = &sight->state->store;
	const struct grant *g = sight->grant;
	SCOPED(addr_list_fini) struct addr_list list = {};
	bool fits = sight->role == IDENTITY_TENANT && (vip_versions_cover(kind) || kind == OBJECT_DIP);
	for (uint32_t i = 0; fits && g != nullptr && i < g->n_tenants; i++)
		fits = add_of_tenant(sight->state, kind, g->tenants[i].name, &list);
	for (uint32_t i = 0; fits && g != nullptr && kind == OBJECT_DIP && i < g->n_dips; i++)
		fits = add_in_prefix(&store->dips, &g->dips[i], &list) && add_in_prefix(&store->stopped, &g->dips[i], &list);
	if (!fits)
		return false;
	addr_list_make_set(&list);
	*ret_list = TAKE(list);
	return true;
}

// ---- sources ----

static int list_keys(struct query_keys *k)
{
	const struct cluster_state *s = k->sight->state;
	const struct query *q = k->query;
	k->has_list = true;
	for (uint32_t i = 0; i < q->n_addrs; i++) {
		const struct ip_addr *addr = &q->addrs[i];
		const struct network *network =
			q->kind == OBJECT_NETWORK ? block_index_lookup(&s->index.blocks, addr) : nullptr;
		if (network != nullptr && rights_grant_has_network(k->sight->role, k->sight->grant, network->tenant))
			addr = &network->id;
		const struct vip_config *vip = q->kind == OBJECT_VIP ? store_match_vip(&s->store, addr) : nullptr;
		const struct dip_info *dip = q->kind == OBJECT_DIP ? cluster_state_lookup_via(s, addr) : nullptr;
		TRY(addr_list_append(&k->list, vip != nullptr && sight_has_vip(k->sight, &vip->vip) ? &vip->vip : addr));
		if (dip != nullptr && visibility_has_dip(k->sight, &dip->dip))
			TRY(addr_list_append(&k->list, &dip->dip));
	}
	addr_list_make_set(&k->list);
	return 0;
}

// A tenant reads only its own networks, however many others have the name.
static int list_named_networks(struct query_keys *k, const struct addr_list *names)
{
	const struct addr_index *index = &k->sight->state->index.named_networks;
	const struct ip_addr *id;
	if (query_keys_list_own(k->sight, OBJECT_NETWORK, &k->list))
		return 0;
	for (uint32_t i = 0; i < names->n; i++)
		for (uint32_t at = 0; (id = addr_index_at(index, addr_index_key_of_addr(&names->items[i]), at)) != nullptr;
		     at++)
			if (addr_list_append(&k->list, id) != 0)
				return ERR_NO_MEMORY;
	return 0;
}

// Lists the objects that have the query's names. The structs of VIPs and of rests both begin with their address.
static int list_named(struct query_keys *k)
{
	const struct pool_index *x = &k->sight->state->index.pools;
	const struct query *q = k->query;
	SCOPED(addr_list_fini) struct addr_list ids = {};
	k->has_list = true;
	for (uint32_t i = 0; i < q->n_addrs; i++)
		TRY(addr_list_append(&ids, &q->addrs[i]));
	addr_list_make_set(&ids);
	if (q->kind == OBJECT_NETWORK)
		TRY(list_named_networks(k, &ids));
	for (uint32_t i = 0; q->kind != OBJECT_NETWORK && i < ids.n; i++) {
		struct object_walk walk =
			object_index_at(q->kind == OBJECT_VIP ? &x->named_vips : &x->named_rests, &ids.items[i]);
		for (const struct ip_addr *addr; (addr = object_walk_next(&walk)) != nullptr;)
			if (visibility_has_key(k->sight, &(struct object_key){ .kind = q->kind, .addr = *addr }))
				TRY(addr_list_append(&k->list, addr));
	}
	addr_list_make_set(&k->list);
	return 0;
}

static int list_changed_networks(struct query_keys *k, struct error *err)
{
	const struct cluster_state *s = k->sight->state;
	const uint64_t since = k->query->since_version;
	struct touched_list touched;
	if (!sight_is_whole(k->sight))
		return error_set(err, ERR_DENIED, "query: following all networks needs the role operator or viewer");
	if (since > s->store.version || change_log_since(&s->log, since, &touched) != 0)
		return error_set(err, ERR_NOT_FOUND, "query: the changes after that version are not known");
	int code = 0;
	for (uint32_t i = 0; code == 0 && i < touched.n; i++) {
		const struct network *network = block_index_lookup(&s->index.blocks, &touched.items[i].key.addr);
		if (network != nullptr)
			code = addr_list_append(&k->list, &network->id);
	}
	touched_list_fini(&touched);
	for (uint32_t i = 0; code == 0 && s->versions.config_version > since && i < s->store.networks.n; i++) {
		const struct network *network = store_at(&s->store.networks, i);
		if (vip_versions_present(&s->versions, &network->id, true) > since)
			code = addr_list_append(&k->list, &network->id);
	}
	k->has_list = true;
	addr_list_make_set(&k->list);
	if (code == 0)
		return 0;
	query_keys_fini(k);
	return error_set(err, ERR_NO_MEMORY, "out of memory");
}

static const struct ip_addr *seek_index(const struct query_keys *k, uint64_t key)
{
	return addr_index_at(k->index, key, addr_index_rank(k->index, key, &k->from.addr));
}

// Merges the holders of all DIPs of the query.
static const struct ip_addr *seek_holders(struct query_keys *k)
{
	const struct ip_addr *least = nullptr;
	for (uint32_t i = 0; i < k->query->n_addrs; i++) {
		if (k->holders[i] != nullptr && ip_addr_compare(k->holders[i], &k->from.addr) < 0)
			k->holders[i] = seek_index(k, addr_index_key_of_addr(&k->query->addrs[i]));
		if (k->holders[i] != nullptr && (least == nullptr || ip_addr_compare(k->holders[i], least) < 0))
			least = k->holders[i];
	}
	return least;
}

static void choose_index(struct query_keys *k)
{
	const struct cluster_state *s = k->sight->state;
	const struct query *q = k->query;
	const bool is_by_id = q->by == QUERY_GROUP || q->by == QUERY_NETWORK;
	k->index_key = is_by_id ? addr_index_key_of_addr(q->addrs) : addr_index_key_of_name(q->name);
	switch ((enum query_selector)q->by) {
	case QUERY_TENANT: k->index = index_of_tenants(s, q->kind); break;
	case QUERY_DIP:
		k->index = q->kind == OBJECT_VIP ? &s->index.holders : &s->index.former_dips;
		for (uint32_t i = 0; i < q->n_addrs; i++)
			k->holders[i] = seek_index(k, addr_index_key_of_addr(&q->addrs[i]));
		break;
	case QUERY_MOVING:
		k->index = &s->index.moving;
		k->index_key = addr_index_key_of_name(STATE_INDEX_MOVING);
		break;
	case QUERY_HOST: k->index = &s->index.attached; break;
	case QUERY_VM: k->index = &s->index.vms; break;
	case QUERY_OWNER: k->index = &s->index.owned; break;
	case QUERY_POOL: k->index = q->kind == OBJECT_VIP ? &s->index.pooled : &s->index.rested; break;
	case QUERY_GROUP: k->index = &s->index.members; break;
	case QUERY_NETWORK: k->index = q->kind == OBJECT_VIP ? &s->index.network_vips : nullptr; break;
	case QUERY_TROUBLE:
		k->index = q->kind == OBJECT_VIP ? &s->doubted : &s->index.dependent_networks;
		k->index_key = DIRTY_VIPS_KEY; // both have only the key 0
		break;
	case QUERY_CHANGED:
	case QUERY_ALL:
	case QUERY_KEY:
	case QUERY_PREFIX:
	case QUERY_NAMED:
	case QUERY_OUTSIDE: break;
	}
}

static bool has_outside_address(const struct store *store)
{
	for (uint32_t i = 0; i < store->hosts.n; i++)
		if (store_host(store, i)->outside.n_ports != 0)
			return true;
	return false;
}

// Returns true if the query cannot find anything, which spares the search.
static bool has_none(const struct sight *sight, const struct query *q)
{
	const enum object_kind kind = q->kind;
	if (q->by == QUERY_NETWORK && !visibility_has_key(sight, &(struct object_key){ OBJECT_NETWORK, q->addrs[0], "" }))
		return true;
	if (kind == OBJECT_DIP && q->filter.has_block) // only its host says where a block is
		return sight->role == IDENTITY_TENANT || !has_outside_address(&sight->state->store);
	return kind == OBJECT_CLUSTER || (sight->role == IDENTITY_TENANT && kind == OBJECT_HOST) ||
	       (sight->role == IDENTITY_PLACER && (kind == OBJECT_VIP || kind == OBJECT_GROUP));
}

int query_keys_init(struct query_keys *k, const struct sight *sight, const struct query *q, struct error *err)
{
	TRY(check_query(q, err));
	*k = (struct query_keys){ .sight = sight, .query = q, .is_over = has_none(sight, q) };
	if (query_matcher_init(&k->matcher, &q->filter, err) != 0)
		return error_prefix(err, "selector: ");
	k->matcher.blocks = &sight->state->index.blocks;
	if (!has_addr_key(q->kind)) {
		const struct node_info *host =
			q->by == QUERY_OUTSIDE ? object_index_lookup(&sight->state->index.hosts, q->addrs) : nullptr;
		const char *first = host != nullptr ? host->name : q->by != QUERY_ALL ? q->name : "";
		k->from = object_key_of_name(q->kind, strcmp(first, q->from.name) > 0 ? first : q->from.name);
		return 0;
	}
	k->from = object_key_of_addr(q->kind, &q->from.addr);
	choose_index(k);
	if (q->by == QUERY_CHANGED)
		return list_changed_networks(k, err);
	const bool has_keys = q->by == QUERY_KEY || (q->by == QUERY_TROUBLE && q->n_addrs > 0);
	if (q->by == QUERY_ALL || q->by == QUERY_PREFIX || (q->by == QUERY_TROUBLE && !has_keys))
		k->has_list = query_keys_list_own(sight, q->kind, &k->list);
	if (q->by == QUERY_NAMED ? list_named(k) == 0 : !has_keys || list_keys(k) == 0)
		return 0;
	query_keys_fini(k);
	return error_set(err, ERR_NO_MEMORY, "out of memory");
}

void query_keys_fini(struct query_keys *k)
{
	addr_list_fini(&k->list);
}

static bool seek_array(const struct paged_array *objects, const struct object_key *from, struct object_key *ret_key)
{
	const uint32_t i = store_seek(objects, from);
	if (i < objects->n)
		*ret_key = object_is_mark(from->kind) ? store_mark_at(objects, i)->key
		                                      : object_key_of(from->kind, store_at(objects, i));
	return i < objects->n;
}

// Attached and stopped DIPs are one sequence, so that no page misses a VM that starts or stops meanwhile.
static bool seek_store(const struct store *store, const struct object_key *from, struct object_key *ret_key)
{
	struct object_key stopped;
	const bool is_found = seek_array(store_objects(store, from->kind), from, ret_key);
	if (from->kind != OBJECT_DIP || !seek_array(&store->stopped, from, &stopped))
		return is_found;
	if (!is_found || object_key_compare(&stopped, ret_key) < 0)
		*ret_key = stopped;
	return true;
}

// Finds the first member of the network that is not below `from`.
static bool seek_member(const struct store *store, const struct network *network, const struct object_key *from,
                        struct object_key *ret_key)
{
	bool is_found = false;
	for (uint32_t i = 0; network != nullptr && i < network->n_blocks; i++) {
		const struct object_key first = object_key_of_addr(OBJECT_DIP, &network->blocks[i].addr);
		struct object_key key;
		if (!seek_store(store, object_key_compare(from, &first) > 0 ? from : &first, &key) ||
		    !ip_prefix_contains(&network->blocks[i], &key.addr))
			continue;
		if (!is_found || object_key_compare(&key, ret_key) < 0)
			*ret_key = key;
		is_found = true;
	}
	return is_found;
}

static bool seek_next_key(struct query_keys *k, struct object_key *ret_key)
{
	const struct store *store = &k->sight->state->store;
	const struct ip_addr *addr;
	if (k->has_list) {
		bool is_found;
		const uint32_t i =
			sorted_find(&k->from.addr, k->list.items, k->list.n, sizeof *addr, ip_addr_compare_items, &is_found);
		addr = i < k->list.n ? &k->list.items[i] : nullptr;
	} else if (k->index != nullptr) {
		addr = k->query->by == QUERY_DIP ? seek_holders(k) : seek_index(k, k->index_key);
	} else if (k->query->by == QUERY_NETWORK) {
		return seek_member(store, store_lookup_network(store, k->query->addrs), &k->from, ret_key);
	} else {
		return seek_store(store, &k->from, ret_key);
	}
	if (addr != nullptr)
		*ret_key = object_key_of_addr(k->from.kind, addr);
	return addr != nullptr;
}

// ---- selectors ----

// Returns how many leading bytes of the address keep its text from beginning with `prefix`, whatever the other bytes
// are. Returns 0 if the text does begin with `prefix`.
static size_t find_mismatch(const struct ip_addr *addr, const char *prefix)
{
	char text[IP_ADDR_TEXT_BYTES];
	size_t n_parts = 1;
	size_t i = 0;
	ip_addr_format(addr, text);
	for (; prefix[i] != '\0' && prefix[i] == text[i]; i++)
		n_parts += text[i] == '.' || text[i] == ':';
	if (prefix[i] == '\0')
		return 0;
	if (ip_addr_is_v4(addr))
		return 12 + n_parts;
	for (size_t part = 0; part < n_parts; part++)
		if (load16(addr->bytes + 2 * part) == 0) // later groups decide whether it is written as "::"
			return sizeof *addr;
	return 2 * n_parts;
}

static bool is_meant_by_policy(const struct query_keys *k, const struct ip_addr *dip)
{
	const struct object_key key = object_key_of_addr(OBJECT_DIP_POLICY, dip);
	const struct dip_policy *p = store_lookup_policy(&k->sight->state->store, dip);
	if (p == nullptr || !visibility_has_key(k->sight, &key))
		return false;
	if (k->query->by == QUERY_TENANT)
		return strcmp(p->tenant, k->query->name) == 0;
	for (uint32_t i = 0; i < p->n_groups; i++)
		if (ip_addr_equal(&p->groups[i], k->query->addrs))
			return true;
	return false;
}

static bool is_holder(const struct query_keys *k, const struct vip_config *vip)
{
	for (uint32_t i = 0; i < k->query->n_addrs; i++)
		if (k->holders[i] != nullptr && ip_addr_equal(k->holders[i], &vip->vip) &&
		    vip_config_has_dip(vip, &k->query->addrs[i]))
			return true;
	return false;
}

static bool is_among(const struct query *q, struct ip_addr id)
{
	for (uint32_t i = 0; i < q->n_addrs; i++)
		if (ip_addr_equal(&q->addrs[i], &id))
			return true;
	return false;
}

// The keys of indexes are hashes, so their members are checked, too.
static bool is_meant(const struct query_keys *k, const struct object_key *key, const void *object)
{
	const struct query *q = k->query;
	const struct vip_config *vip = object;
	const struct dip_info *dip = object;
	const struct network *network = object;
	switch ((enum query_selector)q->by) {
	case QUERY_NAMED: return key->kind != OBJECT_NETWORK || is_among(q, network_id("", network->name));
	case QUERY_NETWORK: return key->kind == OBJECT_DIP || is_among(q, network_id(vip->tenant, vip->network));
	case QUERY_MOVING:
	case QUERY_CHANGED:
	case QUERY_ALL: break;
	case QUERY_OWNER: return strcmp(vip->owner, q->name) == 0;
	case QUERY_POOL:
		return strcmp(key->kind == OBJECT_VIP ? vip->pool : ((const struct pool_rest *)object)->pool, q->name) == 0;
	case QUERY_KEY: return has_addr_key(key->kind) || strcmp(key->name, q->name) == 0;
	case QUERY_PREFIX:
		return has_addr_key(key->kind) ? find_mismatch(&key->addr, q->name) == 0
		                               : strncmp(key->name, q->name, strlen(q->name)) == 0;
	case QUERY_TENANT:
		if (key->kind == OBJECT_DIP)
			return is_meant_by_policy(k, &key->addr);
		return strcmp(store_document_tenant(&k->sight->state->store, &key->addr), q->name) == 0;
	case QUERY_DIP:
		return key->kind == OBJECT_VIP ? is_holder(k, vip) : is_among(q, ((const struct former_dip *)object)->dip);
	case QUERY_HOST: return dip_info_involves(dip, q->name);
	case QUERY_VM:
		if (dip->is_stopped && (q->with & WITH_STOPPED) == 0)
			return false;
		return !dip_info_is_shared(dip) && strcmp(dip->vm, q->name) == 0;
	case QUERY_GROUP: return is_meant_by_policy(k, &key->addr);
	case QUERY_OUTSIDE: return object == object_index_lookup(&k->sight->state->index.hosts, q->addrs);
	case QUERY_TROUBLE:
		if (key->kind == OBJECT_NETWORK)
			return dependencies_have_problem(&k->sight->state->store, network);
		return addr_index_has(k->index, k->index_key, &key->addr);
	}
	return true;
}

// Moves *addr past all addresses that have the same first `n_bytes` bytes. Returns false if no address follows them.
static bool skip_addrs(struct ip_addr *addr, size_t n_bytes)
{
	memset(addr->bytes + n_bytes, 0, sizeof *addr - n_bytes);
	while (n_bytes-- > 0)
		if (++addr->bytes[n_bytes] != 0)
			return true;
	return false;
}

void query_keys_skip_name(char name[NAME_BYTES])
{
	const size_t n = strlen(name);
	if (n + 1 < NAME_BYTES)
		memcpy(name + n, "!", 2); // sorts before all characters of names
	else
		name[n - 1]++;
}

bool query_keys_next(struct query_keys *k, struct object_key *ret_key, bool *ret_is_selected)
{
	if (k->is_over || !seek_next_key(k, ret_key))
		return false;
	const void *object = store_lookup(&k->sight->state->store, ret_key);
	const bool is_match = object != nullptr && is_meant(k, ret_key, object);
	*ret_is_selected =
		is_match && query_matcher_passes(&k->matcher, ret_key->kind, object) && visibility_has_key(k->sight, ret_key);
	k->from = *ret_key;
	if (has_addr_key(ret_key->kind)) {
		const size_t n_bytes =
			k->query->by == QUERY_PREFIX && !is_match ? find_mismatch(&ret_key->addr, k->query->name) : 0;
		k->is_over = !skip_addrs(&k->from.addr, n_bytes != 0 ? n_bytes : sizeof k->from.addr) ||
		             (k->has_list && ip_addr_equal(&ret_key->addr, &k->list.items[k->list.n - 1]));
	} else {
		k->is_over = !is_match; // the names that a selector means are adjacent
		query_keys_skip_name(k->from.name);
	}
	return true;
}
