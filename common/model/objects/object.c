#include "common/model/objects/object.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/model/field_rows.h"

struct object_key object_key_of_addr(enum object_kind kind, const struct ip_addr *addr)
{
	return (struct object_key){ .kind = kind, .addr = *addr };
}

struct object_key object_key_of_name(enum object_kind kind, const char *name)
{
	struct object_key key = { .kind = kind };
	(void)text_copy(key.name, sizeof key.name, name);
	return key;
}

struct object_key object_key_of_manager(uint64_t id)
{
	struct object_key key = { .kind = OBJECT_MANAGER };
	(void)text_format(key.name, sizeof key.name, "%llu", (unsigned long long)id);
	return key;
}

struct object_key object_key_of_binding(const struct ip_addr *vip, const struct ip_addr *dip)
{
	struct object_key key = object_key_of_addr(OBJECT_BINDING, vip);
	ip_addr_format(dip, key.name);
	return key;
}

struct object_key object_key_of_identity(enum object_kind kind, const struct identity *who)
{
	return (struct object_key){ .kind = kind, .addr = identity_id(who) };
}

int object_key_compare(const struct object_key *a, const struct object_key *b)
{
	if (a->kind != b->kind)
		return a->kind < b->kind ? -1 : 1;
	int order = ip_addr_compare(&a->addr, &b->addr);
	return order != 0 ? order : strcmp(a->name, b->name);
}

bool object_key_equal(const struct object_key *a, const struct object_key *b)
{
	return object_key_compare(a, b) == 0;
}

static const struct field outside_fields[] = {
	{ .type = FIELD_ADDR, AS("address", outside, addrs[0]) },
	{ .type = FIELD_ADDR, AS("address6", outside, addrs[1]) },
	{ NUMBER(outside, n_ports), .most = OUTSIDE_PORTS_MAX },
};
static const struct record outside_record = { "outside addresses", RECORD(outside_fields) };

static const struct field node_fields[] = {
	{ .type = FIELD_TEXT, AT(node_info, name) },
	{ .type = FIELD_ADDR, AS("address", node_info, addr), .is_required = true },
	{ .type = FIELD_ADDR, AS("address6", node_info, addr6) },
	{ .type = FIELD_FLAG, AT(node_info, answers_probes) },
	{ .type = FIELD_FLAG, AT(node_info, knows_search) },
	{ .type = FIELD_FLAG, AT(node_info, routes_follow) },
	{ .type = FIELD_FLAG, AT(node_info, is_revoked) },
	{ .type = FIELD_FLAG, AT(node_info, awaits_agent) },
	{ .type = FIELD_FLAG, AT(node_info, is_shared) },
	{ NUMBER(node_info, drain), .most = HOST_DRAINED },
	{ NUMBER(node_info, drained_since_ms) },
	{ LIST(FIELD_ARRAY, node_info, encap_sources), .most = ENCAP_PREFIXES_MAX, .record = &prefix_record },
	{ .type = FIELD_BLOCK, AT(node_info, outside), .record = &outside_record },
	{ UNKNOWN(node_info) },
};
const struct record node_record = { "a node", RECORD(node_fields) };

static const struct field move_fields[] = {
	{ NUMBER(dip_move, number) },
	{ .type = FIELD_TEXT, AT(dip_move, other_host) },
	{ .type = FIELD_TEXT, AT(dip_move, other_interface) },
	{ .type = FIELD_TEXT, AT(dip_move, first_host) },
	{ NUMBER(dip_move, wait), .most = MOVE_WAIT_EARLY },
	{ .type = FIELD_FLAG, AT(dip_move, is_incoming) },
	{ NUMBER(dip_move, step), .most = MOVE_STOP },
	{ .type = FIELD_FLAG, AT(dip_move, takes_interface) },
	{ .type = FIELD_FLAG, AT(dip_move, may_defer) },
};
static const struct record move_record = { "a move", RECORD(move_fields) };

static const struct field dip_fields[] = {
	{ .type = FIELD_ADDR, AT(dip_info, dip), .is_required = true },
	{ .type = FIELD_TEXT, AT(dip_info, host) },
	{ .type = FIELD_TEXT, AT(dip_info, vm) },
	{ .type = FIELD_TEXT, AT(dip_info, interface) },
	{ .type = FIELD_BYTES, AT(dip_info, mac) },
	{ .type = FIELD_ADDR, AT(dip_info, via) },
	{ .type = FIELD_ADDR, AS("first_dns", dip_info, dns[0]) },
	{ .type = FIELD_ADDR, AS("second_dns", dip_info, dns[1]) },
	{ .type = FIELD_ADDR, AT(dip_info, gateway) },
	{ NUMBER(dip_info, subnet_bits), .most = 32 },
	{ NUMBER(dip_info, outside_slot), .most = OUTSIDE_SLOTS_MAX },
	{ .type = FIELD_BLOCK, AT(dip_info, move), .record = &move_record },
	{ .type = FIELD_FLAG, AT(dip_info, is_stopped) },
	{ NUMBER(dip_info, rank) },
	{ NUMBER(dip_info, declared) },
	{ UNKNOWN(dip_info) },
};
const struct record dip_record = { "a DIP", RECORD(dip_fields) };

static const struct field manager_fields[] = {
	{ NUMBER(manager_info, id) },
	{ .type = FIELD_TEXT, AT(manager_info, api) },
	{ .type = FIELD_TEXT, AT(manager_info, raft) },
	{ .type = FIELD_FLAG, AT(manager_info, stands_by) },
	{ UNKNOWN(manager_info) },
};
const struct record manager_record = { "a manager", RECORD(manager_fields) };

static const struct field mark_fields[] = {
	{ NUMBER(mark_info, since_ms) },
	{ NUMBER(mark_info, until_ms) },
	{ NUMBER(mark_info, silence) },
	{ NUMBER(mark_info, family) },
	{ .type = FIELD_TEXT, AT(mark_info, cause) },
	{ .type = FIELD_TEXT, AT(mark_info, mux) },
	{ .type = FIELD_TEXT, AT(mark_info, tenant) },
	{ .type = FIELD_FLAG, AT(mark_info, is_disowned) },
	{ .type = FIELD_FLAG, AT(mark_info, is_of_operator) },
	{ UNKNOWN(mark_info) },
};
const struct record mark_record = { "a mark", RECORD(mark_fields) };

static const struct field node_key_fields[] = {
	{ .type = FIELD_FLAG, AT(node_key, is_set) },
	{ .type = FIELD_BYTES, AS("key", node_key, bytes) },
};
static const struct record node_key_record = { "a node's key", RECORD(node_key_fields) };

static const struct field key_fields[] = {
	{ NUMBER(cluster_key, id) },
	{ .type = FIELD_BYTES, AS("key", cluster_key, bytes) },
	{ .type = FIELD_BLOCK, AT(cluster_key, node), .record = &node_key_record },
};
static const struct record key_record = { "a key", RECORD(key_fields) };

static const struct field keys_fields[] = {
	{ .type = FIELD_BLOCK, AT(cluster_keys, signing), .record = &key_record },
	{ .type = FIELD_BLOCK, AT(cluster_keys, other), .record = &key_record },
	{ NUMBER(cluster_keys, n_hasty) },
	{ NUMBER(cluster_keys, since_ms) },
};
const struct record keys_record = { "keys", RECORD(keys_fields) };

static const struct field cluster_fields[] = { { NUMBER(cluster_info, cluster_id) },
	                                           { NUMBER(cluster_info, hash_seed) },
	                                           { .type = FIELD_FLAG, AT(cluster_info, began_closed) },
	                                           { .type = FIELD_FLAG, AT(cluster_info, began_owned) } };
const struct record cluster_record = { "a cluster", RECORD(cluster_fields) };

const char *host_drain_name(uint32_t drain)
{
	if (drain == HOST_IN_SERVICE)
		return NULL;
	return drain == HOST_EVACUATED ? "evacuated" : "drained";
}

bool node_info_equal(const struct node_info *a, const struct node_info *b)
{
	return fields_equal(&node_record, a, b);
}

bool dip_info_has_mac(const struct dip_info *dip)
{
	static const uint8_t none[6];
	return memcmp(dip->mac, none, sizeof none) != 0;
}

bool dip_info_equal(const struct dip_info *a, const struct dip_info *b)
{
	return fields_equal(&dip_record, a, b);
}

void dip_info_stop(struct dip_info *dip)
{
	struct dip_move move = { .number = dip->move.number };
	memcpy(move.first_host, dip->move.first_host, sizeof move.first_host);
	memset(dip->interface, 0, sizeof dip->interface);
	memset(dip->mac, 0, sizeof dip->mac);
	dip->outside_slot = 0;
	dip->move = move;
	dip->is_stopped = true;
}

bool dip_info_is_same_card(const struct dip_info *a, const struct dip_info *b)
{
	return strcmp(a->vm, b->vm) == 0 &&
	       (!dip_info_has_mac(a) || !dip_info_has_mac(b) || memcmp(a->mac, b->mac, sizeof a->mac) == 0);
}

bool manager_info_equal(const struct manager_info *a, const struct manager_info *b)
{
	return fields_equal(&manager_record, a, b);
}

#define VALUE(struct_name, record_name) sizeof(struct struct_name), &record_name##_record
#define ADDR_OF(struct_name, field) .addr = offsetof(struct struct_name, field), .key_name = NO_PART
#define NAME_OF(struct_name, field) .addr = NO_PART, .key_name = offsetof(struct struct_name, field)
#define NO_PARTS .addr = NO_PART, .key_name = NO_PART

const struct object_type *object_type_of(enum object_kind kind)
{
	static const struct object_type types[] = {
		[OBJECT_CLUSTER] = { "cluster", VALUE(cluster_info, cluster), NO_PARTS },
		[OBJECT_SETTINGS] = { "settings", VALUE(cluster_settings, settings), NO_PARTS },
		[OBJECT_KEYS] = { "keys", VALUE(cluster_keys, keys), NO_PARTS },
		[OBJECT_VIP] = { "vip", 0, &vip_record, ADDR_OF(vip_config, vip) },
		[OBJECT_MUX] = { "mux", VALUE(node_info, node), NAME_OF(node_info, name) },
		[OBJECT_HOST] = { "host", VALUE(node_info, node), NAME_OF(node_info, name) },
		[OBJECT_DIP] = { "dip", VALUE(dip_info, dip), ADDR_OF(dip_info, dip) },
		[OBJECT_HISTORY] = { "history", 0, NULL, ADDR_OF(vip_history, vip) },
		[OBJECT_DRAIN] = { "drain", VALUE(mark_info, mark), NO_PARTS },
		[OBJECT_UNHEALTHY] = { "unhealthy", VALUE(mark_info, mark), NO_PARTS },
		[OBJECT_HOST_GONE] = { "host-gone", VALUE(mark_info, mark), NO_PARTS },
		[OBJECT_MUX_DRAIN] = { "mux-drain", VALUE(mark_info, mark), NO_PARTS },
		[OBJECT_BINDING] = { "binding", VALUE(mark_info, mark), NO_PARTS },
		[OBJECT_VIP_DIVERT] = { "vip-divert", VALUE(mark_info, mark), NO_PARTS },
		[OBJECT_VIP_BLACKHOLE] = { "vip-blackhole", VALUE(mark_info, mark), NO_PARTS },
		[OBJECT_MANAGER] = { "manager", VALUE(manager_info, manager), NO_PARTS },
		[OBJECT_POOL] = { "pool", 0, &pool_record, NAME_OF(pool, name), sizeof(struct pool) },
		[OBJECT_REST] = { "rest", VALUE(pool_rest, pool_rest), ADDR_OF(pool_rest, addr) },
		[OBJECT_TOKEN] = { "token", 0, &token_record, NAME_OF(token, id), sizeof(struct token) },
		[OBJECT_JOIN] = { "join", 0, &join_record, NAME_OF(join, machine.name), sizeof(struct join) },
		[OBJECT_ACCESS] = { "access", 0, &access_token_record, NAME_OF(access_token, id), sizeof(struct access_token) },
		[OBJECT_GATEWAY] = { "gateway", 0, &http_gateway_record, NAME_OF(http_gateway, name),
		                     sizeof(struct http_gateway) },
		[OBJECT_GROUP] = { "group", 0, &security_group_record, ADDR_OF(security_group, id),
		                   sizeof(struct security_group) },
		[OBJECT_DIP_POLICY] = { "dip-policy", 0, &dip_policy_record, ADDR_OF(dip_policy, dip),
		                        sizeof(struct dip_policy) },
		[OBJECT_GRANT] = { "grant", 0, &grant_record, ADDR_OF(grant, id), sizeof(struct grant) },
		[OBJECT_STANDING] = { "standing", VALUE(standing, standing), ADDR_OF(standing, id) },
		[OBJECT_QUOTA] = { "quota", VALUE(quota, quota), NAME_OF(quota, tenant) },
	};
	return &types[kind];
}

struct object_key object_key_of(enum object_kind kind, const void *object)
{
	const struct object_type *type = object_type_of(kind);
	if (kind == OBJECT_MANAGER)
		return object_key_of_manager(((const struct manager_info *)object)->id);
	struct object_key key = { .kind = kind };
	if (type->addr != NO_PART)
		memcpy(&key.addr, (const char *)object + type->addr, sizeof key.addr);
	if (type->key_name != NO_PART)
		(void)text_copy(key.name, sizeof key.name, (const char *)object + type->key_name);
	return key;
}

static bool owns_object(const struct change *c)
{
	return !c->is_delete &&
	       (c->key.kind == OBJECT_VIP || c->key.kind == OBJECT_HISTORY || object_type_of(c->key.kind)->owned_size > 0);
}

void object_destroy(enum object_kind kind, void *object)
{
	if (kind == OBJECT_VIP)
		vip_config_destroy(object);
	else if (kind == OBJECT_HISTORY)
		vip_history_destroy(object);
	else
		fields_destroy(object_type_of(kind)->record, object);
}

static void *clone_owned(const struct change *c)
{
	if (c->key.kind == OBJECT_VIP)
		return vip_config_clone(c->vip);
	if (c->key.kind == OBJECT_HISTORY)
		return vip_history_clone(c->history);
	const struct object_type *type = object_type_of(c->key.kind);
	return fields_clone(type->record, c->owned, type->owned_size);
}

void change_fini(struct change *c)
{
	if (owns_object(c))
		object_destroy(c->key.kind, c->owned);
	memset(c, 0, sizeof *c);
}

int change_copy(const struct change *c, struct change *ret_copy)
{
	struct change copy = *c;
	if (owns_object(c))
		copy.owned = clone_owned(c);
	if (owns_object(c) && copy.owned == NULL)
		return ERR_NO_MEMORY;
	*ret_copy = copy;
	return 0;
}

void change_list_fini(struct change_list *list)
{
	for (uint32_t i = 0; i < list->n; i++)
		change_fini(&list->items[i]);
	memory_free(list->items);
	*list = (struct change_list){ 0 };
}

int change_list_append(struct change_list *list, struct change *c)
{
	struct change *items = memory_grow(list->items, list->n, &list->capacity, sizeof *items);
	if (items == NULL) {
		change_fini(c);
		return ERR_NO_MEMORY;
	}
	list->items = items;
	list->items[list->n++] = *c;
	memset(c, 0, sizeof *c);
	return 0;
}

int change_list_append_copy(struct change_list *list, enum object_kind kind, const void *object)
{
	const struct object_type *type = object_type_of(kind);
	struct change put = { .key = object_key_of(kind, object),
		                  .owned = fields_clone(type->record, object, type->owned_size) };
	return put.owned != NULL ? change_list_append(list, &put) : ERR_NO_MEMORY;
}

int change_list_append_all(struct change_list *list, struct change_list *from)
{
	if (from->n > 0) {
		struct change *items = memory_resize(list->items, list->n + from->n, sizeof *items);
		if (items == NULL)
			return ERR_NO_MEMORY;
		memcpy(items + list->n, from->items, from->n * sizeof *items);
		list->items = items;
		list->n += from->n;
		list->capacity = list->n;
	}
	memory_free(from->items);
	*from = (struct change_list){ 0 };
	return 0;
}

bool change_is_policy_of_attachment(const struct change_list *list, uint32_t i)
{
	const struct change *c = &list->items[i];
	return i > 0 && c->key.kind == OBJECT_DIP_POLICY && c[-1].key.kind == OBJECT_DIP && !c[-1].is_delete &&
	       ip_addr_equal(&c->key.addr, &c[-1].key.addr);
}

struct change change_of_step(const struct dip_info *dip, const char *host, enum move_step step)
{
	struct change c = { .key = object_key_of_addr(OBJECT_DIP, &dip->dip),
		                .dip = { .dip = dip->dip, .move.step = (uint8_t)step } };
	memcpy(c.dip.vm, dip->vm, sizeof c.dip.vm);
	(void)text_copy(c.dip.host, sizeof c.dip.host, host);
	return c;
}
