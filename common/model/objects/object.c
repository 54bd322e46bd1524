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

static const struct field former_fields[] = {
	{ .type = FIELD_ADDR, AT(former_dip, id), .is_required = true },
	{ .type = FIELD_ADDR, AT(former_dip, dip), .is_required = true },
	{ NUMBER(former_dip, until_ms) },
	{ NUMBER(former_dip, version) },
	{ NUMBER(former_dip, mac) },
	{ .type = FIELD_TEXT, AT(former_dip, vm) },
	{ .type = FIELD_TEXT, AT(former_dip, host) },
	{ .type = FIELD_TEXT, AT(former_dip, tenant) },
	{ .type = FIELD_TEXT, AT(former_dip, network) },
	{ .type = FIELD_ADDR, AT(former_dip, address) },
	{ .type = FIELD_TEXT, AT(former_dip, interface) },
	{ UNKNOWN(former_dip) },
};
static const struct record former_dip_record = { "a former DIP", RECORD(former_fields) };

static const struct field node_fields[] = {
	{ .type = FIELD_TEXT, AT(node_info, name) },
	{ .type = FIELD_ADDR, AS("address", node_info, addr), .is_required = true },
	{ .type = FIELD_ADDR, AS("address6", node_info, addr6) },
	{ .type = FIELD_FLAG, AT(node_info, answers_probes) },
	{ .type = FIELD_FLAG, AT(node_info, knows_search) },
	{ .type = FIELD_FLAG, AT(node_info, knows_stand_ins) },
	{ .type = FIELD_FLAG, AT(node_info, guards_private_vips) },
	{ .type = FIELD_FLAG, AT(node_info, sends_max_ttl) },
	{ NUMBER(node_info, segment_mac) },
	{ NUMBER(node_info, forwarding_mac), .feature = FEATURE_IGNORABLE },
	{ NUMBER(node_info, unproven_family) },
	{ .type = FIELD_FLAG, AT(node_info, routes_follow) },
	{ .type = FIELD_FLAG, AT(node_info, is_revoked) },
	{ .type = FIELD_FLAG, AT(node_info, awaits_agent) },
	{ .type = FIELD_FLAG, AT(node_info, is_shared) },
	{ NUMBER(node_info, drain), .most = HOST_DRAINED },
	{ NUMBER(node_info, drained_since_ms) },
	{ LIST(FIELD_ARRAY, node_info, encap_sources), .most = ENCAP_PREFIXES_MAX, .record = &prefix_record },
	{ .type = FIELD_BLOCK, AT(node_info, outside), .record = &outside_record },
	{ LIST(FIELD_ARRAY, node_info, added_prefixes), .most = LIMIT_VM_PREFIXES, .record = &prefix_record },
	{ LIST(FIELD_ARRAY, node_info, prefixes), .most = LIMIT_LOCATOR_PREFIXES, .record = &prefix_record },
	{ LIST(FIELD_ARRAY, node_info, other_addresses), .most = LIMIT_OTHER_ADDRESSES, .record = &prefix_record,
	  .feature = FEATURE_IGNORABLE },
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
	{ NUMBER(dip_move, step), .most = MOVE_LOCATE },
	{ .type = FIELD_FLAG, AT(dip_move, takes_interface) },
	{ .type = FIELD_FLAG, AT(dip_move, may_defer) },
	{ NUMBER(dip_move, other_slot), .most = OUTSIDE_SLOTS_MAX },
	{ NUMBER(dip_move, first_slot), .most = OUTSIDE_SLOTS_MAX },
	{ .type = FIELD_FLAG, AT(dip_move, clears_omitted) },
	{ .type = FIELD_FLAG, AT(dip_move, frees_address) },
	{ .type = FIELD_FLAG, AT(dip_move, may_return), .feature = FEATURE_IGNORABLE },
	{ .type = FIELD_FLAG, AT(dip_move, adopts), .feature = FEATURE_IGNORABLE },
	{ .type = FIELD_ADDR, AT(dip_move, network) },
	{ .type = FIELD_ADDR, AT(dip_move, other_locator) },
	{ .type = FIELD_ADDR, AT(dip_move, first_locator) },
};
static const struct record move_record = { "a move", RECORD(move_fields) };

static const struct field sharer_fields[] = {
	{ .type = FIELD_ADDR, .member = "dip", .size = sizeof(struct ip_addr), .is_required = true },
};
static const struct record sharer_record = { "a sharer", RECORD(sharer_fields) };

static const struct field sharing_fields[] = {
	{ LIST(FIELD_ARRAY, dip_sharing, sharers), .most = LIMIT_SHARERS, .is_closed = true, .record = &sharer_record },
	{ .type = FIELD_ADDR, AT(dip_sharing, holder) },
	{ .type = FIELD_FLAG, AT(dip_sharing, is_claimed) },
	{ NUMBER(dip_sharing, claimed_ms) },
	{ NUMBER(dip_sharing, step), .most = SHARING_ABSENT, .is_closed = true },
};
static const struct record sharing_record = { "a shared address", RECORD(sharing_fields) };

static const struct field origin_fields[] = {
	{ .type = FIELD_TEXT, AT(vm_origin, orchestrator), .is_required = true },
	{ .type = FIELD_TEXT, AT(vm_origin, id) },
	{ NUMBER(vm_origin, options_hash) },
	{ NUMBER(vm_origin, defined_on) },
};
static const struct record origin_record = { "a VM's origin", RECORD(origin_fields) };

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
	{ NUMBER(dip_info, declared_options) },
	{ NUMBER(dip_info, last_mac) },
	{ .type = FIELD_BLOCK, AT(dip_info, sharing), .record = &sharing_record },
	{ .type = FIELD_ADDR, AT(dip_info, locator) },
	{ NUMBER(dip_info, locator_stage), .most = LOCATOR_ALONE },
	{ NUMBER(dip_info, located_version) },
	{ NUMBER(dip_info, stage_version) },
	{ .type = FIELD_BLOCK, AT(dip_info, origin), .record = &origin_record, .feature = FEATURE_IGNORABLE },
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

static const struct field stamp_fields[] = { { NUMBER(stamp, index) }, { NUMBER(stamp, hash) } };
const struct record stamp_record = { "a stamp", RECORD(stamp_fields) };

static const struct field log_position_fields[] = {
	{ NUMBER(log_position, cluster_id) },
	{ .type = FIELD_BLOCK, AT(log_position, command), .record = &stamp_record },
	{ .type = FIELD_BLOCK, AT(log_position, change), .record = &stamp_record },
	{ NUMBER(log_position, reset_term) },
};
const struct record log_position_record = { "a position", RECORD(log_position_fields) };

static const struct field cluster_fields[] = {
	{ NUMBER(cluster_info, cluster_id) },
	{ NUMBER(cluster_info, hash_seed) },
	{ .type = FIELD_FLAG, AT(cluster_info, began_closed) },
	{ .type = FIELD_FLAG, AT(cluster_info, began_owned) },
	{ .type = FIELD_FLAG, AT(cluster_info, began_fully_closed), .feature = FEATURE_IGNORABLE },
	{ NUMBER(cluster_info, began_with) },
	{ NUMBER(cluster_info, behaves_as) },
	{ .type = FIELD_BLOCK, AT(cluster_info, position), .record = &log_position_record },
};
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

struct ip_addr dip_info_tunnel_dst(const struct dip_info *dip)
{
	if (dip_info_has_via(dip))
		return dip->via;
	const struct ip_addr locator = dip_info_published_locator(dip);
	return ip_addr_is_unspecified(&locator) ? dip->dip : locator;
}

bool dip_info_has_mac(const struct dip_info *dip)
{
	static const uint8_t none[6];
	return memcmp(dip->mac, none, sizeof none) != 0;
}

void dip_info_keep_options_of_family(struct dip_info *request, const struct ip_addr *addr)
{
	const struct ip_addr dns[2] = { request->dns[0], request->dns[1] };
	memset(request->dns, 0, sizeof request->dns);
	for (uint32_t i = 0, n = 0; i < 2; i++)
		if (!ip_addr_is_unspecified(&dns[i]) && ip_addr_is_same_family(&dns[i], addr))
			request->dns[n++] = dns[i];
	if (ip_addr_is_same_family(&request->via, addr))
		request->via = (struct ip_addr){};
	if (!ip_addr_is_v4(addr)) {
		request->gateway = (struct ip_addr){};
		request->subnet_bits = 0;
	}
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

// Lets a row call a function that takes its own struct.
#define VALIDATOR(name, function)                    \
	static int name(void *object, struct error *err) \
	{                                                \
		return function(object, err);                \
	}
VALIDATOR(validate_settings, cluster_settings_validate)
VALIDATOR(validate_vip, vip_config_validate)
VALIDATOR(validate_group, security_group_validate)
VALIDATOR(validate_policy, dip_policy_validate)
VALIDATOR(validate_network, network_validate)
VALIDATOR(validate_grant, grant_validate)
VALIDATOR(validate_pool, pool_validate)

#define VALUE(struct_name, record_name) .record = &record_name##_record, .size = sizeof(struct struct_name)
#define OWNED(struct_name) .record = &struct_name##_record, .owned_size = sizeof(struct struct_name)
#define ADDR_OF(struct_name, field) .addr = offsetof(struct struct_name, field), .key_name = NO_PART
#define NAME_OF(struct_name, field) .addr = NO_PART, .key_name = offsetof(struct struct_name, field)
#define NO_PARTS .addr = NO_PART, .key_name = NO_PART
#define TENANT_OF(struct_name) .tenant = offsetof(struct struct_name, tenant)
#define MARK(recipients, visibility)  \
	VALUE(mark_info, mark), NO_PARTS, \
		.handling = { recipients, visibility, LISTED_ALWAYS, BEARERS_CHANGE, BACKUP_RESTORED }

// clang-format off
static const struct object_type types[OBJECT_KINDS_END] = {
	[OBJECT_CLUSTER] = { "cluster", 1, 0, VALUE(cluster_info, cluster), NO_PARTS, .has_queries = true,
		.handling = { SENT_TO_BOTH, VISIBLE_TO_ALL, LISTED_ALWAYS, BEARERS_READ, BACKUP_RESTORED } },
	[OBJECT_SETTINGS] = { "settings", 10, 11, VALUE(cluster_settings, settings), NO_PARTS,
		.handling = { SENT_TO_BOTH, VISIBLE_TO_NO_OTHER, LISTED_ALWAYS, BEARERS_CHANGE, BACKUP_RESTORED },
		.validate = validate_settings },
	[OBJECT_KEYS] = { "keys", 130, 0, VALUE(cluster_keys, keys), NO_PARTS,
		.handling = { SENT_TO_BOTH, VISIBLE_TO_NO_OTHER, LISTED_ALWAYS, BEARERS_READ, BACKUP_RESTORED } },
	[OBJECT_VIP] = { "vip", 2, 6, .record = &vip_record, ADDR_OF(vip_config, vip),
		.handling = { SENT_TO_BOTH, VISIBLE_WITH_VIP, LISTED_ALWAYS, BEARERS_CHANGE, BACKUP_RESTORED },
		.has_queries = true, .validate = validate_vip },
	[OBJECT_MUX] = { "mux", 3, 7, VALUE(node_info, node), NAME_OF(node_info, name), .has_queries = true,
		.handling = { SENT_TO_BOTH, VISIBLE_TO_NO_OTHER, LISTED_ALWAYS, BEARERS_CHANGE, BACKUP_RESTORED } },
	[OBJECT_HOST] = { "host", 4, 8, VALUE(node_info, node), NAME_OF(node_info, name), .has_queries = true,
		.handling = { SENT_TO_BOTH, VISIBLE_BY_RULE, LISTED_ALWAYS, BEARERS_CHANGE, BACKUP_RESTORED } },
	[OBJECT_DIP] = { "dip", 5, 9, VALUE(dip_info, dip), ADDR_OF(dip_info, dip), .has_queries = true,
		.handling = { SENT_TO_BOTH, VISIBLE_BY_RULE, LISTED_ALWAYS, BEARERS_CHANGE, BACKUP_RESTORED } },
	[OBJECT_HISTORY] = { "history", 12, 13, ADDR_OF(vip_history, vip),
		.handling = { SENT_TO_BOTH, VISIBLE_WITH_VIP, LISTED_ALWAYS, BEARERS_CHANGE, BACKUP_RESTORED } },
	[OBJECT_DRAIN] = { "drain", 14, 15, MARK(SENT_TO_NO_NODE, VISIBLE_BY_RULE) },
	[OBJECT_UNHEALTHY] = { "unhealthy", 16, 17, MARK(SENT_TO_NO_NODE, VISIBLE_BY_RULE) },
	[OBJECT_HOST_GONE] = { "host-gone", 16, 17, MARK(SENT_TO_NO_NODE, VISIBLE_BY_RULE), .has_queries = true },
	[OBJECT_MUX_DRAIN] = { "mux-drain", 16, 17, MARK(SENT_TO_MUXES, VISIBLE_TO_NO_OTHER) },
	[OBJECT_BINDING] = { "binding", 16, 17, MARK(SENT_TO_NO_NODE, VISIBLE_WITH_VIP) },
	[OBJECT_VIP_DIVERT] = { "vip-divert", 16, 17, MARK(SENT_TO_MUXES, VISIBLE_WITH_VIP) },
	[OBJECT_VIP_BLACKHOLE] = { "vip-blackhole", 16, 17, MARK(SENT_TO_MUXES, VISIBLE_WITH_VIP) },
	[OBJECT_MANAGER] = { "manager", 40, 41, VALUE(manager_info, manager), NO_PARTS, .has_queries = true,
		.handling = { SENT_TO_BOTH, VISIBLE_TO_NO_OTHER, LISTED_ALWAYS, BEARERS_READ, BACKUP_DROPPED } },
	[OBJECT_GROUP] = { "group", 140, 141, OWNED(security_group), ADDR_OF(security_group, id),
		.handling = { SENT_TO_AGENTS, VISIBLE_WITH_VIP, LISTED_ALWAYS, BEARERS_CHANGE, BACKUP_RESTORED }, .has_queries = true, .validate = validate_group },
	[OBJECT_DIP_POLICY] = { "dip-policy", 142, 143, OWNED(dip_policy), ADDR_OF(dip_policy, dip),
		.handling = { SENT_TO_AGENTS, VISIBLE_BY_RULE, LISTED_ALWAYS, BEARERS_CHANGE, BACKUP_RESTORED }, .validate = validate_policy },
	[OBJECT_FREED_POLICY] = { "freed-policy", 700, 701, OWNED(freed_policy), ADDR_OF(freed_policy, id),
		.handling = { SENT_TO_NO_NODE, VISIBLE_TO_NO_OTHER, LISTED_NEVER, BEARERS_BARRED, BACKUP_RESTORED } },
	[OBJECT_FORMER_DIP] = { "former-dip", 740, 741, OWNED(former_dip), ADDR_OF(former_dip, id), TENANT_OF(former_dip),
		.handling = { SENT_TO_NO_NODE, VISIBLE_TO_TENANT, LISTED_NEVER, BEARERS_READ, BACKUP_RESTORED }, .has_queries = true },
	[OBJECT_NETWORK] = { "network", 620, 621, OWNED(network), ADDR_OF(network, id),
		.handling = { SENT_TO_AGENTS, VISIBLE_BY_RULE, LISTED_NEVER, BEARERS_CHANGE, BACKUP_RESTORED }, .has_queries = true, .validate = validate_network },
	[OBJECT_BLOCK_REST] = { "block-rest", 630, 631, VALUE(block_rest, block_rest), ADDR_OF(block_rest, block.addr),
		.handling = { SENT_TO_NO_NODE, VISIBLE_TO_NO_OTHER, LISTED_NEVER, BEARERS_READ, BACKUP_RESTORED }, .has_queries = true },
	[OBJECT_LOCATOR_REST] = { "locator-rest", 840, 841, VALUE(locator_rest, locator_rest), ADDR_OF(locator_rest, locator),
		.handling = { SENT_TO_NO_NODE, VISIBLE_TO_NO_OTHER, LISTED_NEVER, BEARERS_BARRED, BACKUP_RESTORED } },
	[OBJECT_GRANT] = { "grant", 150, 151, OWNED(grant), ADDR_OF(grant, id),
		.handling = { SENT_TO_NO_NODE, VISIBLE_BY_RULE, LISTED_ON_REQUEST, BEARERS_CHANGE, BACKUP_RESTORED }, .has_queries = true, .validate = validate_grant },
	[OBJECT_STANDING] = { "standing", 152, 153, VALUE(standing, standing), ADDR_OF(standing, id),
		.handling = { SENT_TO_BOTH, VISIBLE_TO_NO_OTHER, LISTED_ON_REQUEST, BEARERS_READ, BACKUP_RESTORED }, .has_queries = true },
	[OBJECT_QUOTA] = { "quota", 154, 155, VALUE(quota, quota), NAME_OF(quota, tenant),
		.handling = { SENT_TO_NO_NODE, VISIBLE_TO_TENANT, LISTED_ON_REQUEST, BEARERS_CHANGE, BACKUP_RESTORED }, TENANT_OF(quota), .has_queries = true, .hash = quota_hash },
	[OBJECT_POOL] = { "pool", 330, 331, OWNED(pool), NAME_OF(pool, name),
		.handling = { SENT_TO_NO_NODE, VISIBLE_BY_RULE, LISTED_NEVER, BEARERS_CHANGE, BACKUP_RESTORED }, .has_queries = true, .validate = validate_pool, .hash = pool_hash },
	[OBJECT_REST] = { "rest", 332, 333, VALUE(pool_rest, pool_rest), ADDR_OF(pool_rest, addr),
		.handling = { SENT_TO_NO_NODE, VISIBLE_TO_TENANT, LISTED_NEVER, BEARERS_CHANGE, BACKUP_RESTORED }, TENANT_OF(pool_rest), .has_queries = true },
	// A backup does not restore tokens and joins, which may have been used or revoked since.
	[OBJECT_TOKEN] = { "token", 360, 361, OWNED(token), NAME_OF(token, id),
		.handling = { SENT_TO_NO_NODE, VISIBLE_TO_NO_OTHER, LISTED_NEVER, BEARERS_CHANGE, BACKUP_DROPPED }, .has_queries = true },
	[OBJECT_JOIN] = { "join", 362, 363, OWNED(join), NAME_OF(join, machine.name),
		.handling = { SENT_TO_NO_NODE, VISIBLE_TO_NO_OTHER, LISTED_NEVER, BEARERS_BARRED, BACKUP_DROPPED } },
	[OBJECT_ACCESS] = { "access", 410, 411, OWNED(access_token), NAME_OF(access_token, id),
		.handling = { SENT_TO_NO_NODE, VISIBLE_TO_NO_OTHER, LISTED_NEVER, BEARERS_READ, BACKUP_DROPPED } },
	[OBJECT_GATEWAY] = { "gateway", 412, 413, OWNED(http_gateway), NAME_OF(http_gateway, name),
		.handling = { SENT_TO_NO_NODE, VISIBLE_TO_NO_OTHER, LISTED_NEVER, BEARERS_READ, BACKUP_RESTORED } },
};
// clang-format on

const struct object_type *object_type_of(enum object_kind kind)
{
	return &types[(uint32_t)kind < OBJECT_KINDS_END ? kind : 0];
}

bool object_is_for_muxes(enum object_kind kind)
{
	const enum object_recipients recipients = object_type_of(kind)->handling.recipients;
	return recipients == SENT_TO_MUXES || recipients == SENT_TO_BOTH;
}

bool object_is_for_agents(enum object_kind kind)
{
	const enum object_recipients recipients = object_type_of(kind)->handling.recipients;
	return recipients == SENT_TO_AGENTS || recipients == SENT_TO_BOTH;
}

bool object_is_of_trust(enum object_kind kind)
{
	return object_type_of(kind)->handling.listing > LISTED_ALWAYS;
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
