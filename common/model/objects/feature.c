#include "common/model/objects/feature.h"

#include "common/model/release.h"

#define ROW(id, schema, node_schema, gate, name, refusal) \
	[FEATURE_##id] = { schema, node_schema, FEATURE_##gate, name, refusal },
const struct feature_row features[N_FEATURES] = { [FEATURE_NONE] = { .schema = SCHEMA_FIRST }, FEATURES(ROW) };

static bool endpoint_uses(enum feature f, const struct endpoint *e)
{
	switch ((int)f) {
	case FEATURE_AFFINITY: return e->affinity != AFFINITY_NONE;
	case FEATURE_BALANCE_LOAD: return e->balance == BALANCE_LOAD;
	case FEATURE_BACKUP: return e->min_backends != 0 || endpoint_count_backups(e) > 0;
	case FEATURE_PORT_RANGES: return e->last_port != 0;
	case FEATURE_SLOW_START: return e->slow_start_s != 0;
	case FEATURE_PROBE_TYPES: return e->probe.type > PROBE_HTTP;
	case FEATURE_HTTP_PROBE_NAME: return e->probe.type == PROBE_HTTP && e->probe.name[0] != '\0';
	case FEATURE_NO_DIPS: return e->n_dips == 0;
	case FEATURE_ENDPOINT_AS_IS: return e->as_is;
	case FEATURE_EJECT_AFTER: return e->eject_after != 0;
	default: return false;
	}
}

static const struct endpoint *find_endpoint(enum feature f, const struct vip_config *vip)
{
	for (uint32_t i = 0; i < vip->n_endpoints; i++)
		if (endpoint_uses(f, &vip->endpoints[i]))
			return &vip->endpoints[i];
	return NULL;
}

static bool vip_uses(enum feature f, const struct vip_config *vip)
{
	switch ((int)f) {
	case FEATURE_NETWORKS: return vip->network[0] != '\0' || vip->is_private;
	case FEATURE_SNAT_AS_IS: return vip->snat.as_is;
	case FEATURE_WITHDRAW: return vip->when_all_down == ALL_DOWN_WITHDRAW;
	case FEATURE_HOLDER: return vip->stays_at_holder;
	case FEATURE_PREFER: return vip->preferred[0] != '\0';
	case FEATURE_SYNC_GROUP: return vip->sync_group[0] != '\0';
	case FEATURE_ON_FAILOVER: return vip->closes_on_failover;
	case FEATURE_SELF_SOURCE: return vip->calls_itself_as_vip;
	case FEATURE_ASSIGN_ADDRESS: return vip->assigns_address;
	case FEATURE_RESERVED: return vip->is_reserved;
	case FEATURE_VM: return vip_config_has_vm(vip);
	case FEATURE_VM_DHCP: return vip->vm.by_dhcp;
	case FEATURE_DIRECT_SEGMENT: return vip->vm.is_direct && vip->announce == ANNOUNCE_SEGMENT;
	case FEATURE_POOLS: return vip_has_naming(vip);
	case FEATURE_SEGMENT: return vip->announce == ANNOUNCE_SEGMENT;
	default: return find_endpoint(f, vip) != NULL;
	}
}

static bool settings_use(enum feature f, const struct cluster_settings *s)
{
	switch ((int)f) {
	case FEATURE_NETWORKS: return s->n_network_prefixes > 0;
	case FEATURE_RESOLVERS: return s->n_resolvers > 0;
	case FEATURE_SPREAD: return s->spread != SPREAD_DEFAULT;
	case FEATURE_GRACEFUL_RESTART: return s->graceful_restart != RESTART_DEFAULT;
	case FEATURE_AGENT_PING: return s->agent_ping_ms != 0;
	case FEATURE_EVENT_SUMMARIES: return s->event_summaries != SUMMARIES_DEFAULT;
	case FEATURE_LOCATORS: return s->has_locators;
	case FEATURE_DHCP_RENEWAL: return s->dhcp_renew_s != 0;
	case FEATURE_COMPATIBILITY: return s->compatibility != COMPATIBILITY_DEFAULT;
	case FEATURE_RELEASE_0_3_0: return s->compatibility == COMPATIBILITY_0_3_0;
	case FEATURE_RELEASE_0_4_0: return s->compatibility == COMPATIBILITY_0_4_0;
	case FEATURE_ALL_RELEASES: return releases[release_of_setting(s->compatibility)].setting_schema == SCHEMA_RELEASES;
	case FEATURE_HOST_PREFIXES: return s->n_host_prefixes > 0;
	case FEATURE_SEGMENT: return s->announces_on_segment;
	case FEATURE_LINK_LOCAL: return s->link_local == WALL_CLOSED;
	case FEATURE_TRUST: return s->ownership != OWNERSHIP_DEFAULT || s->ip6_hash != HASH6_DEFAULT;
	case FEATURE_OWNERSHIP: return s->ownership == OWNERSHIP_ENFORCED;
	case FEATURE_WALLS:
		return s->infrastructure != WALL_DEFAULT || s->dip_access != WALL_DEFAULT || s->n_closed > 0 || s->n_open > 0 ||
		       s->egress_pps != 0 || s->egress_bps != 0;
	case FEATURE_PROTOCOL_NUMBERS:
		for (uint32_t i = 0; i < s->n_open; i++)
			if (traffic_is_by_number(&s->open[i].traffic))
				return true;
		return false;
	default: return false;
	}
}

static bool object_uses(enum feature f, const struct change *c)
{
	const enum object_kind kind = c->key.kind;
	switch ((int)f) {
	case FEATURE_OUTSIDE:
		return kind == OBJECT_HOST && !(ip_addr_is_unspecified(&c->node.outside.addrs[0]) &&
		                                ip_addr_is_unspecified(&c->node.outside.addrs[1]));
	case FEATURE_ADDED_PREFIXES: return kind == OBJECT_HOST && c->node.n_added_prefixes > 0;
	case FEATURE_NETWORKS: return change_names_network(c);
	case FEATURE_ADVERTISEMENTS: return kind == OBJECT_POOL && c->pool->n_advertisements > 0;
	case FEATURE_WIDE_ROUTES: return kind == OBJECT_NETWORK && network_has_wide_route(c->network);
	case FEATURE_NETWORK_QUOTAS:
		return kind == OBJECT_QUOTA && (c->quota.max_networks != 0 || c->quota.max_addresses != 0);
	case FEATURE_STARTS: return kind == OBJECT_DIP && (move_is_start_or_stop(&c->dip.move) || c->dip.is_stopped);
	case FEATURE_LOCATORS: return kind == OBJECT_DIP && c->dip.move.step == MOVE_LOCATE;
	case FEATURE_SHARING: return kind == OBJECT_DIP && dip_info_is_shared(&c->dip);
	case FEATURE_MOVES:
		if (kind == OBJECT_DRAIN) // of an evacuation
			return c->mark.cause[0] != '\0';
		return kind == OBJECT_DIP && c->dip.move.step != MOVE_NONE && !move_is_start_or_stop(&c->dip.move);
	case FEATURE_GATEWAYS:
		return change_needs_callers(c) || (kind == OBJECT_TOKEN && join_roles_have(c->token->roles, JOIN_GATEWAY));
	case FEATURE_TENANT_TOKENS:
		if (kind == OBJECT_TOKEN)
			return c->token->tenant[0] != '\0';
		return kind == OBJECT_GRANT && c->grant->verbs > GRANT_ALL_VERBS;
	case FEATURE_PROTOCOL_NUMBERS: return kind == OBJECT_GROUP && security_group_has_numbers(c->group);
	default: return false;
	}
}

// Older managers cannot even read the deletion of such an object.
static bool kind_uses(enum feature f, enum object_kind kind)
{
	if (f == FEATURE_TRUST)
		return object_is_of_trust(kind);
	return f != FEATURE_NONE && f == object_type_of(kind)->feature;
}

bool feature_is_used(enum feature f, const struct change *c)
{
	if (kind_uses(f, c->key.kind))
		return true;
	if (c->is_delete)
		return false;
	if (c->key.kind == OBJECT_VIP)
		return vip_uses(f, c->vip);
	return c->key.kind == OBJECT_SETTINGS ? settings_use(f, &c->settings) : object_uses(f, c);
}

int feature_require(enum feature f, uint32_t schema, struct error *err)
{
	if (feature_is_enabled(f, schema))
		return 0;
	// Released replicas refuse these two as invalid.
	const bool is_invalid = f == FEATURE_EJECT_AFTER || f == FEATURE_HTTP_PROBE_NAME;
	return error_set(err, is_invalid ? ERR_INVALID : ERR_VERSION,
	                 "%s; upgrade them, and then run `anantactl cluster finalize`", features[f].refusal);
}

int feature_check(enum feature f, const struct change *c, uint32_t schema, struct error *err)
{
	if (feature_is_enabled(f, schema) || !feature_is_used(f, c))
		return 0;
	const int code = feature_require(f, schema, err);
	// The released refusals of later features do not name the endpoint.
	if (c->key.kind == OBJECT_VIP && features[f].schema <= SCHEMA_SERVICES && find_endpoint(f, c->vip) != NULL)
		error_prefix(err, "endpoint \"%s\": ", find_endpoint(f, c->vip)->name);
	return code;
}

static bool changes_use(enum feature f, const struct change_list *changes)
{
	for (uint32_t i = 0; i < changes->n; i++)
		if (feature_is_used(f, &changes->items[i]))
			return true;
	return false;
}

const struct feature_row *feature_newest(const struct change_list *changes)
{
	const struct feature_row *newest = &features[FEATURE_NONE];
	for (enum feature f = 0; f < N_FEATURES; f++)
		if (features[f].schema > newest->schema && changes_use(f, changes))
			newest = &features[f];
	return newest;
}

uint32_t feature_node_schema(const struct change_list *changes)
{
	uint32_t schema = SCHEMA_FIRST;
	for (enum feature f = 0; f < N_FEATURES; f++)
		if (features[f].node_schema > schema && changes_use(f, changes))
			schema = features[f].node_schema;
	return schema;
}
