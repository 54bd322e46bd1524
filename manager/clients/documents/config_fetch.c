#include "manager/clients/documents/config_fetch.h"

#include <string.h>

#include "common/base/scope.h"
#include "common/model/limits.h"
#include "manager/core/state/addr_list.h"
#include "manager/core/state/state_index.h"
#include "manager/core/trust/share.h"
#include "manager/clients/documents/vip_network.h"

// A series of queries that fill one store. After the first failure, no further query is sent.
struct fetch {
	struct client *client;
	struct store *state;
	struct addr_list keys; // for the next call of ask_keys
	uint32_t n_keys_to_merge;
	int code;
	struct error *err;
};

int config_fetch_network_of(struct client *c, const struct vip_config *vip, struct store *state, struct error *err)
{
	if (vip == nullptr || vip->network[0] == '\0' || vip_network_lookup(state, vip) != nullptr)
		return 0;
	const struct ip_addr id = network_id(vip->tenant, vip->network);
	return client_query_more(c, query_addr(OBJECT_NETWORK, QUERY_KEY, &id, 0), state, err);
}

static void fetch_query(struct fetch *f, struct query query)
{
	if (f->code == 0)
		f->code = client_query_more(f->client, query, f->state, f->err);
}

static void add_key(struct fetch *f, const struct ip_addr *addr)
{
	if (f->keys.n >= f->n_keys_to_merge) { // thousands of VIPs may list the same DIPs
		addr_list_make_set(&f->keys);
		f->n_keys_to_merge = 2 * f->keys.n + LIMIT_DIPS_PER_VIP;
	}
	if (f->code == 0 && addr_list_append(&f->keys, addr) != 0)
		f->code = error_set(f->err, ERR_NO_MEMORY, "out of memory");
}

static void add_dips(struct fetch *f, const struct vip_config *vip)
{
	SCOPED(addr_list_fini) struct addr_list dips = {};
	if (f->code == 0 && vip != nullptr && addr_list_of_dips(vip, &dips) != 0)
		f->code = error_set(f->err, ERR_NO_MEMORY, "out of memory");
	for (uint32_t i = 0; i < dips.n; i++)
		add_key(f, &dips.items[i]);
}

static void add_network(struct fetch *f, const struct vip_config *vip)
{
	if (vip == nullptr || vip->network[0] == '\0')
		return;
	const struct ip_addr id = network_id(vip->tenant, vip->network);
	add_key(f, &id);
}

static void ask_keys(struct fetch *f, enum object_kind kind, uint32_t with)
{
	addr_list_make_set(&f->keys);
	if (f->keys.n > 0)
		fetch_query(f, (struct query){
						   .kind = kind, .by = QUERY_KEY, .with = with, .n_addrs = f->keys.n, .addrs = f->keys.items });
	addr_list_fini(&f->keys);
}

// Fetches the documents with the collected keys, and those that --prune may delete.
static void ask_documents(struct fetch *f, enum object_kind kind, const struct config_scope *scope)
{
	if (scope->prunes && kind == OBJECT_VIP && scope->owner != nullptr) {
		fetch_query(f, query_name(kind, QUERY_OWNER, scope->owner, WITH_HISTORY));
	} else if (scope->prunes && scope->tenant == nullptr) {
		f->keys.n = 0;
		fetch_query(f, query_all(kind, WITH_HISTORY));
	} else if (scope->prunes) {
		fetch_query(f, query_name(kind, QUERY_TENANT, scope->tenant, WITH_HISTORY));
	}
	ask_keys(f, kind, WITH_HISTORY);
}

int config_fetch_documents(struct client *c, const struct config_set *set, const struct config_scope *scope,
                           struct store *state, struct error *err)
{
	struct fetch f = { .client = c, .state = state, .err = err };
	store_fini(state);
	f.code = client_query(c, query_all(OBJECT_CLUSTER, 0), state, err);
	for (uint32_t i = 0; i < set->n_vips; i++)
		add_key(&f, &set->vips[i].config->vip);
	for (uint32_t i = 0; i < scope->deleted_vips.n; i++)
		add_key(&f, &scope->deleted_vips.items[i]);
	ask_documents(&f, OBJECT_VIP, scope);
	for (uint32_t i = 0; i < set->groups.groups.n; i++)
		add_key(&f, &store_group(&set->groups, i)->id);
	for (uint32_t i = 0; i < scope->deleted_groups.n; i++)
		add_key(&f, &scope->deleted_groups.items[i]);
	if (set->has_groups || scope->deleted_groups.n > 0)
		ask_documents(&f, OBJECT_GROUP, scope);
	for (uint32_t i = 0; i < set->networks.networks.n; i++)
		add_key(&f, &((const struct network *)store_at(&set->networks.networks, i))->id);
	for (uint32_t i = 0; i < scope->deleted_networks.n; i++)
		add_key(&f, &scope->deleted_networks.items[i]);
	for (uint32_t i = 0; i < set->n_vips; i++)
		add_network(&f, set->vips[i].config);
	if (set->has_networks || f.keys.n > 0)
		ask_documents(&f, OBJECT_NETWORK, scope);
	if (set->has_pools)
		fetch_query(&f, query_all(OBJECT_POOL, 0));
	return f.code;
}

int config_fetch_effects(struct client *c, const struct change_list *changes, struct store *state, struct error *err)
{
	struct fetch f = { .client = c, .state = state, .err = err };
	for (uint32_t i = 0; i < changes->n; i++) {
		const struct change *change = &changes->items[i];
		if (change->key.kind != OBJECT_VIP)
			continue;
		const struct vip_history *h = store_lookup_history(state, &change->key.addr);
		struct history_walk walk = {};
		for (const struct ip_addr *dip; h != nullptr && (dip = vip_history_next_dip(h, &walk)) != nullptr;)
			add_key(&f, dip);
		add_dips(&f, store_lookup_vip(state, &change->key.addr));
		add_dips(&f, change->is_delete ? nullptr : change->vip);
	}
	ask_keys(&f, OBJECT_DIP, WITH_POLICY);
	for (uint32_t i = 0; i < changes->n; i++) {
		const struct change *change = &changes->items[i];
		for (uint32_t k = 0; change->key.kind == OBJECT_GROUP && !change->is_delete && k < change->group->n_rules;
		     k++) {
			const char *peer = change->group->rules[k].group;
			const struct ip_addr id = security_group_id(change->group->tenant, peer);
			if (peer[0] != '\0' && store_lookup_group(state, &id) == nullptr)
				add_key(&f, &id);
		}
	}
	ask_keys(&f, OBJECT_GROUP, 0);
	for (const struct change *change = changes->items; change < changes->items + changes->n; change++) {
		if (change->key.kind != OBJECT_VIP)
			continue;
		add_network(&f, store_lookup_vip(state, &change->key.addr));
		add_network(&f, change->is_delete ? nullptr : change->vip);
	}
	ask_keys(&f, OBJECT_NETWORK, 0);
	return f.code;
}

int config_fetch_pools(struct client *c, const struct change_list *changes, struct store *state, struct error *err)
{
	struct fetch f = { .client = c, .state = state, .err = err };
	for (uint32_t i = 0; i < changes->n; i++) {
		const struct change *change = &changes->items[i];
		if (change->key.kind != OBJECT_VIP || change->is_delete)
			continue;
		const struct ip_addr id = vip_name_id(change->vip->tenant, change->vip->name);
		if (change->vip->name[0] != '\0')
			add_key(&f, &id);
		if (store_lookup_vip(state, &change->key.addr) == nullptr)
			add_key(&f, &change->key.addr);
	}
	// No id is an address, so each selector matches only the keys that are meant for it.
	struct query named = { .kind = OBJECT_VIP, .by = QUERY_NAMED, .n_addrs = f.keys.n, .addrs = f.keys.items };
	if (f.keys.n > 0) {
		fetch_query(&f, query_all(OBJECT_POOL, 0));
		fetch_query(&f, named);
		named.kind = OBJECT_REST;
		fetch_query(&f, named);
	}
	ask_keys(&f, OBJECT_REST, 0);
	return f.code;
}

int config_fetch_members(struct client *c, const struct change_list *changes, struct store *state, struct error *err)
{
	struct fetch f = { .client = c, .state = state, .err = err };
	for (uint32_t i = 0; i < changes->n; i++)
		if (changes->items[i].key.kind == OBJECT_GROUP &&
		    store_lookup_group(state, &changes->items[i].key.addr) != nullptr)
			add_key(&f, &changes->items[i].key.addr);
	if (f.keys.n > CONFIG_FETCH_CHANGES_MAX)
		fetch_query(&f, query_all(OBJECT_DIP, WITH_POLICY | WITH_GROUPS));
	for (uint32_t i = 0; f.keys.n <= CONFIG_FETCH_CHANGES_MAX && i < f.keys.n; i++)
		fetch_query(&f, query_addr(OBJECT_DIP, QUERY_GROUP, &f.keys.items[i], WITH_POLICY | WITH_GROUPS));
	addr_list_fini(&f.keys);
	return f.code;
}

static void ask_conflicts_of_vip(struct fetch *f, const struct vip_config *vip)
{
	if (store_lookup_vip(f->state, &vip->vip) == nullptr) {
		fetch_query(f, query_addr(OBJECT_DIP, QUERY_KEY, &vip->vip, 0));
		fetch_query(f, query_addr(OBJECT_VIP, QUERY_DIP, &vip->vip, 0));
		fetch_query(f, query_addr(OBJECT_HOST, QUERY_OUTSIDE, &vip->vip, 0));
	}
	if (vip_config_has_vm(vip))
		fetch_query(f, query_addr(OBJECT_VIP, QUERY_DIP, &vip->vm.dip, 0));
	add_dips(f, vip);
}

int config_fetch_conflicts(struct client *c, const struct change_list *changes, struct store *state, struct error *err)
{
	struct fetch f = { .client = c, .state = state, .err = err };
	fetch_query(&f, query_all(OBJECT_MANAGER, 0));
	fetch_query(&f, query_all(OBJECT_MUX, 0));
	for (uint32_t i = 0; i < changes->n; i++) {
		const struct change *change = &changes->items[i];
		if (change->key.kind == OBJECT_VIP && !change->is_delete)
			ask_conflicts_of_vip(&f, change->vip);
		else if (change->key.kind == OBJECT_GROUP && store_lookup_group(state, &change->key.addr) != nullptr)
			fetch_query(&f, query_addr(OBJECT_DIP, QUERY_GROUP, &change->key.addr, WITH_POLICY | WITH_GROUPS));
		else if (change->key.kind == OBJECT_GROUP && !change->is_delete)
			fetch_query(&f, query_name(OBJECT_GROUP, QUERY_TENANT, change->group->tenant, 0));
	}
	ask_keys(&f, OBJECT_VIP, 0); // DIPs that are VIPs
	return f.code;
}

// Returns 0 if the counter is not reported to this reader.
static uint64_t counter_of(const struct cluster_reply *reply, const char *name)
{
	for (uint32_t i = 0; i < reply->n_counters; i++)
		if (strcmp(reply->counters[i].name, name) == 0)
			return reply->counters[i].value;
	return 0;
}

static bool exceeds_limit(const struct cluster_reply *reply, const char *counter, uint64_t growth, uint64_t limit)
{
	return (int64_t)growth > 0 && counter_of(reply, counter) + growth > limit;
}

static bool may_pass_limit(struct client *c, const struct tenant_usage *growth)
{
	struct message m;
	struct error err = {};
	if (client_request(c, &(struct message){ .type = MESSAGE_CLUSTER_REQUEST }, MESSAGE_CLUSTER_REPLY, &m, &err) != 0)
		return true;
	const bool may_pass =
		exceeds_limit(&m.cluster, "used_vips", growth->counts.n[QUOTA_VIPS], LIMIT_VIPS) ||
		exceeds_limit(&m.cluster, "used_groups", growth->counts.n[QUOTA_GROUPS], LIMIT_GROUPS) ||
		exceeds_limit(&m.cluster, "used_access_entries", growth->n_access, LIMIT_ACCESS_ENTRIES) ||
		exceeds_limit(&m.cluster, "used_document_bytes", growth->n_bytes, (uint64_t)LIMIT_DOCUMENTS_MB << 20);
	message_fini(&m);
	return may_pass;
}

bool config_fetch_needs_all(struct client *c, const struct change_list *changes, const struct store *state)
{
	struct tenant_usage growth = {};
	for (uint32_t i = 0; i < changes->n; i++) {
		const struct change *change = &changes->items[i];
		const enum object_kind kind = change->key.kind;
		if ((kind == OBJECT_SETTINGS && change->settings.ip6_hash != state->settings.ip6_hash) ||
		    (kind == OBJECT_VIP && !change->is_delete && change->vip->vm.prefix_bits != 0))
			return true;
		if (kind == OBJECT_SETTINGS || kind == OBJECT_POOL)
			continue;
		const void *old = store_lookup(state, &change->key);
		if (old != nullptr)
			tenant_usage_add(&growth, kind, old, -1);
		if (!change->is_delete)
			tenant_usage_add(&growth, kind, change->owned, 1);
	}
	return changes->n > CONFIG_FETCH_CHANGES_MAX || may_pass_limit(c, &growth);
}
