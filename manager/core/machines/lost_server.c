#include "manager/core/machines/lost_server.h"

#include <stdcountof.h>
#include <string.h>

#include "common/base/hash.h"
#include "common/base/scope.h"
#include "common/model/objects/machine.h"
#include "common/model/typed_addr.h"

// ---- finding ----

static bool has_address(const struct lost_server *lost, const struct ip_addr *addr)
{
	if (ip_addr_is_unspecified(addr))
		return false;
	return ip_addr_equal(addr, &lost->addrs[0]) || ip_addr_equal(addr, &lost->addrs[1]);
}

static struct lost_server describe_server(const char *name, const struct ip_addr *addr, const struct ip_addr *addr6)
{
	struct lost_server lost = { .addrs = { *addr, *addr6 } };
	text_copy(lost.name, sizeof lost.name, name);
	return lost;
}

static bool is_meant(const struct lost_server *lost, const char *text)
{
	struct ip_addr addr;
	if (typed_addr_parse(text, &addr, nullptr) == 0 && has_address(lost, &addr))
		return true;
	return lost->name[0] != '\0' && strcmp(lost->name, text) == 0;
}

static const struct node_info *find_by_address(const struct paged_array *nodes, const struct ip_addr *addr)
{
	for (uint32_t i = 0; i < nodes->n; i++)
		if (node_info_has_addr(store_at(nodes, i), addr))
			return store_at(nodes, i);
	return nullptr;
}

const struct node_info *server_find_node(const struct store *s, const char *name_or_address, enum object_kind preferred)
{
	struct ip_addr addr;
	const struct node_info *host = store_lookup_host(s, name_or_address);
	const struct node_info *mux = store_lookup_mux(s, name_or_address);
	if (host == nullptr && mux == nullptr && typed_addr_parse(name_or_address, &addr, nullptr) == 0) {
		host = find_by_address(&s->hosts, &addr);
		mux = find_by_address(&s->muxes, &addr);
	}
	return host == nullptr || (mux != nullptr && preferred == OBJECT_MUX) ? mux : host;
}

static uint64_t find_manager(const struct store *s, const struct lost_server *lost)
{
	for (uint32_t i = 0; i < s->managers.n; i++) {
		struct ip_addr addr;
		uint16_t port;
		if (ip_endpoint_parse(store_manager(s, i)->api, &addr, &port, nullptr) == 0 && has_address(lost, &addr))
			return store_manager(s, i)->id;
	}
	return 0;
}

uint64_t lost_server_manager_of(const struct store *s, const struct node_info *node)
{
	const struct lost_server server = describe_server(node->name, &node->addr, &node->addr6);
	return find_manager(s, &server);
}

static bool find_in_tokens(const struct store *s, const char *text, struct lost_server *ret_server)
{
	const struct token *latest = nullptr;
	for (uint32_t i = 0; i < s->tokens.n; i++) {
		const struct token *t = store_at(&s->tokens, i);
		const struct lost_server lost = describe_server(t->replaces, &t->replaced_addr, &t->replaced_addr6);
		if (is_meant(&lost, text) && (latest == nullptr || t->created_ms > latest->created_ms)) {
			latest = t;
			*ret_server = lost;
			ret_server->token_roles = t->roles;
		}
	}
	return latest != nullptr;
}

bool lost_server_find(const struct store *s, const char *name_or_address, struct lost_server *ret_server)
{
	struct lost_server lost;
	const struct node_info *node = server_find_node(s, name_or_address, OBJECT_HOST);
	if (node != nullptr) {
		lost = describe_server(node->name, &node->addr, &node->addr6);
		lost.has_mux = store_lookup_mux(s, lost.name) != nullptr;
		lost.has_host = store_lookup_host(s, lost.name) != nullptr;
	} else {
		lost = (struct lost_server){};
		(void)!typed_addr_parse(name_or_address, &lost.addrs[0], nullptr);
	}
	lost.manager_id = find_manager(s, &lost);
	if (lost.name[0] == '\0' && lost.manager_id == 0)
		return find_in_tokens(s, name_or_address, ret_server);
	*ret_server = lost;
	return true;
}

bool lost_server_find_removed(const struct store *s, const char *name, struct lost_server *ret_server)
{
	struct identity identities[LOST_SERVER_IDENTITIES];
	*ret_server = (struct lost_server){};
	if (!text_is_name(name) || !text_copy(ret_server->name, sizeof ret_server->name, name))
		return false;
	const uint32_t n = lost_server_identities(ret_server, identities);
	for (uint32_t i = 0; i < n; i++)
		if (store_lookup_standing(s, &identities[i]) != nullptr)
			return true;
	return false;
}

bool lost_server_find_former(const struct store *s, const struct lineage *l, const char *name_or_address,
                             struct lost_server *lost)
{
	struct lost_server found = *lost;
	const bool is_unknown = ip_addr_is_unspecified(&found.addrs[0]);
	if (found.manager_id != 0 || (is_unknown && typed_addr_parse(name_or_address, &found.addrs[0], nullptr) != 0))
		return false;
	for (const struct lineage_manager *m = l->managers; m < l->managers + l->n_managers; m++) {
		struct ip_addr addr;
		uint16_t port;
		if (ip_endpoint_parse(m->api, &addr, &port, nullptr) != 0 || !has_address(&found, &addr))
			continue;
		// Another history may have had a manager with the number of one of ours.
		found.former_manager_id = store_lookup_manager(s, m->id) == nullptr ? m->id : 0;
		if (is_unknown)
			found.token_roles = 1u << JOIN_MANAGER;
		*lost = found;
		return true;
	}
	return false;
}

uint32_t server_root_identities(const char *server, struct identity ret_identities[SERVER_ROOT_IDENTITIES])
{
	const size_t suffix_bytes = sizeof "-01234567";
	struct identity *root = &ret_identities[0];
	*root = (struct identity){ .role = IDENTITY_OPERATOR };
	if (text_format(root->name, NAME_BYTES, "root.%s", server))
		return 1;
	ret_identities[1] = *root;
	const uint32_t hash = (uint32_t)hash_bytes(server, strlen(server), 0);
	text_format(root->name + NAME_BYTES - suffix_bytes, suffix_bytes, "-%08x", hash);
	return 2;
}

uint32_t lost_server_identities(const struct lost_server *lost, struct identity ret_identities[LOST_SERVER_IDENTITIES])
{
	static const enum identity_role roles[] = { IDENTITY_MUX, IDENTITY_AGENT, IDENTITY_GATEWAY };
	uint32_t n = 0;
	memset(ret_identities, 0, LOST_SERVER_IDENTITIES * sizeof *ret_identities);
	const uint64_t manager_id = lost->manager_id != 0 ? lost->manager_id : lost->former_manager_id;
	if (manager_id != 0) {
		ret_identities[n].role = IDENTITY_MANAGER;
		text_format(ret_identities[n++].name, NAME_BYTES, "%llu", (unsigned long long)manager_id);
	}
	if (lost->name[0] == '\0')
		return n;
	for (size_t i = 0; i < countof(roles); i++) {
		ret_identities[n].role = roles[i];
		text_copy(ret_identities[n++].name, NAME_BYTES, lost->name);
	}
	return n + server_root_identities(lost->name, ret_identities + n);
}

// ---- changes ----

static int append_deletion(struct object_key key, struct change_list *changes)
{
	return change_list_append(changes, &(struct change){ .key = key, .is_delete = true });
}

int lost_server_remove(const struct lost_server *lost, struct change_list *changes)
{
	if (lost->has_mux)
		TRY(append_deletion(object_key_of_name(OBJECT_MUX, lost->name), changes));
	if (lost->has_host)
		TRY(append_deletion(object_key_of_name(OBJECT_HOST, lost->name), changes));
	if (lost->manager_id != 0)
		TRY(append_deletion(object_key_of_manager(lost->manager_id), changes));
	return 0;
}

// Replaces an address in a list whose items begin with their address. If the new address is listed already, the old one
// is only removed.
static void replace_in_list(void *items, uint32_t *n, size_t size, const struct ip_addr *old, const struct ip_addr *new)
{
	char *first = items;
	bool has_new = false;
	for (uint32_t i = 0; i < *n; i++)
		has_new |= memcmp(first + i * size, new, sizeof *new) == 0;
	for (uint32_t i = *n; i-- > 0;) {
		char *item = first + i * size;
		if (memcmp(item, old, sizeof *old) != 0)
			continue;
		if (has_new)
			memmove(item, first + --*n * size, size);
		else
			memcpy(item, new, sizeof *new);
	}
}

static void replace_in_vip(struct vip_config *vip, const struct ip_addr *old, const struct ip_addr *new)
{
	static_assert(offsetof(struct endpoint_dip, dip) == 0, "replace_in_list relies on it");
	for (struct endpoint *e = vip->endpoints; e < vip->endpoints + vip->n_endpoints; e++)
		replace_in_list(e->dips, &e->n_dips, sizeof *e->dips, old, new);
	if (vip->n_snat_dips > 0)
		replace_in_list(vip->snat_dips, &vip->n_snat_dips, sizeof *vip->snat_dips, old, new);
}

// Returns the new address that takes the old one's place, or NULL if the old address stays.
static const struct ip_addr *find_successor(const struct store *s, const struct ip_addr *old,
                                            const struct ip_addr new[2])
{
	if (ip_addr_is_unspecified(old) || store_lookup_address(s, old) != nullptr)
		return nullptr;
	for (const struct ip_addr *addr = new; addr < new + 2; addr++)
		if (!ip_addr_is_unspecified(addr) && ip_addr_is_same_family(addr, old) && !ip_addr_equal(addr, old))
			return addr;
	return nullptr;
}

int lost_server_move_dips(const struct store *s, const struct ip_addr old[2], const struct ip_addr new[2],
                          struct change_list *changes)
{
	const struct ip_addr *successors[2] = { find_successor(s, &old[0], new), find_successor(s, &old[1], new) };
	if (successors[0] == nullptr && successors[1] == nullptr)
		return 0;
	for (uint32_t i = 0; i < s->vips.n; i++) {
		const struct vip_config *vip = store_vip(s, i);
		struct change put = { .key = object_key_of_addr(OBJECT_VIP, &vip->vip) };
		for (int k = 0; k < 2; k++) {
			if (successors[k] == nullptr || !vip_config_has_dip(vip, &old[k]))
				continue;
			if (put.vip == nullptr && (put.vip = vip_config_clone(vip)) == nullptr)
				return ERR_NO_MEMORY;
			replace_in_vip(put.vip, &old[k], successors[k]);
		}
		if (put.vip != nullptr && change_list_append(changes, &put) != 0)
			return ERR_NO_MEMORY;
	}
	return 0;
}

// Returns the VIP's document in the list of changes, after appending a copy if the list has none. Returns NULL if out
// of memory.
static struct vip_config *edit_vip(const struct vip_config *vip, struct change_list *changes)
{
	for (uint32_t i = 0; i < changes->n; i++)
		if (changes->items[i].key.kind == OBJECT_VIP && ip_addr_equal(&changes->items[i].key.addr, &vip->vip))
			return changes->items[i].vip;
	return change_list_append_copy(changes, OBJECT_VIP, vip) == 0 ? changes->items[changes->n - 1].vip : nullptr;
}

static int rename_in_pool(const struct pool *present, const char *old, const char *new, struct change_list *changes)
{
	struct pool *pool = fields_clone(&pool_record, present, sizeof *present);
	if (pool == nullptr)
		return ERR_NO_MEMORY;
	for (uint32_t i = 0; i < pool->n_advertisements; i++) {
		const struct advertisement *a = &pool->advertisements[i];
		for (uint32_t k = 0; k < a->n_muxes; k++)
			if (strcmp(a->muxes[k].name, old) == 0)
				strncpy(a->muxes[k].name, new, NAME_BYTES - 1);
	}
	pool->revision = 0;
	const bool is_same = fields_equal(&pool_announce_record, present, pool);
	const int code = is_same ? 0 : change_list_append_copy(changes, OBJECT_POOL, pool);
	fields_destroy(&pool_record, pool);
	return code;
}

int lost_server_move_preferences(const struct store *s, const char *old, const char new[NAME_BYTES],
                                 struct change_list *changes)
{
	if (old[0] == '\0' || strcmp(old, new) == 0)
		return 0;
	for (uint32_t i = 0; i < s->vips.n; i++) {
		if (strcmp(store_vip(s, i)->preferred, old) != 0)
			continue;
		struct vip_config *vip = edit_vip(store_vip(s, i), changes);
		if (vip == nullptr)
			return ERR_NO_MEMORY;
		memcpy(vip->preferred, new, sizeof vip->preferred);
	}
	for (uint32_t i = 0; i < s->pools.n; i++)
		if (rename_in_pool(store_at(&s->pools, i), old, new, changes) != 0)
			return ERR_NO_MEMORY;
	return 0;
}
