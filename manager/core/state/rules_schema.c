// Of rules.h: which schema a command needs, and what the leader refuses before it proposes one.
#include "common/model/limits.h"
#include "common/model/schema.h"
#include "manager/core/state/rules.h"

static bool has_protocol_number(const struct change *c)
{
	return !c->is_delete && (c->key.kind == OBJECT_GROUP ? security_group_has_numbers(c->group)
	                                                     : c->key.kind == OBJECT_SETTINGS &&
	                                                           cluster_settings_schema(&c->settings) == SCHEMA_OWNERS);
}

int rules_check_protocols(const struct change *c, uint32_t schema, struct error *err)
{
	if (schema >= SCHEMA_OWNERS || !has_protocol_number(c))
		return 0;
	return error_set(
		err, ERR_VERSION,
		"protocol: all programs must support numbers; upgrade them, and then run `anantactl cluster finalize`");
}

// A deletion, too: earlier managers could not read it.
static bool needs_walls(const struct change *c)
{
	return object_is_of_tenant(c->key.kind) ||
	       (c->key.kind == OBJECT_SETTINGS && !c->is_delete && cluster_settings_schema(&c->settings) == SCHEMA_WALLS);
}

static bool sets_ownership(const struct change *c)
{
	return c->key.kind == OBJECT_SETTINGS && !c->is_delete && c->settings.ownership != OWNERSHIP_DEFAULT;
}

static bool sets_outside(const struct change *c)
{
	return c->key.kind == OBJECT_HOST && !c->is_delete &&
	       !(ip_addr_is_unspecified(&c->node.outside.addrs[0]) && ip_addr_is_unspecified(&c->node.outside.addrs[1]));
}

static bool is_move(const struct change *c)
{
	if (c->key.kind == OBJECT_DRAIN) // of an evacuation
		return !c->is_delete && c->mark.cause[0] != '\0';
	return c->key.kind == OBJECT_DIP && !c->is_delete && c->dip.move.step != MOVE_NONE &&
	       !move_is_start_or_stop(&c->dip.move);
}

static bool needs_owners(const struct change *c)
{
	if (c->is_delete || c->key.kind != OBJECT_DIP)
		return c->key.kind == OBJECT_BINDING;
	return move_is_start_or_stop(&c->dip.move) || c->dip.is_stopped;
}

static bool closes_link_local(const struct change *c)
{
	return c->key.kind == OBJECT_SETTINGS && !c->is_delete && c->settings.link_local == WALL_CLOSED;
}

// Earlier muxes would announce a route instead.
static bool uses_segment(const struct change *c)
{
	return !c->is_delete &&
	       (c->key.kind == OBJECT_VIP ? c->vip->announce == ANNOUNCE_SEGMENT
	                                  : c->key.kind == OBJECT_SETTINGS && c->settings.announces_on_segment);
}

// Earlier managers refuse it. Agents send the name from SCHEMA_SERVICES on.
static bool names_http_site(const struct change *c)
{
	for (uint32_t i = 0; c->key.kind == OBJECT_VIP && !c->is_delete && i < c->vip->n_endpoints; i++)
		if (c->vip->endpoints[i].probe.type == PROBE_HTTP && c->vip->endpoints[i].probe.name[0] != '\0')
			return true;
	return false;
}

// Earlier managers would not mark such a DIP. Earlier agents report none, and need not know the field.
static bool ejects_dips(const struct change *c)
{
	for (uint32_t i = 0; c->key.kind == OBJECT_VIP && !c->is_delete && i < c->vip->n_endpoints; i++)
		if (c->vip->endpoints[i].eject_after != 0)
			return true;
	return false;
}

int rules_check_probes(const struct change *c, uint32_t schema, struct error *err)
{
	if (schema < SCHEMA_SERVED && ejects_dips(c))
		return error_set(
			err, ERR_INVALID,
			"eject_after: all managers must support it; upgrade them, and then run `anantactl cluster finalize`");
	if (schema >= SCHEMA_SERVERS || !names_http_site(c))
		return 0;
	return error_set(err, ERR_INVALID,
	                 "probe.name: all managers must support it for type \"http\"; upgrade them, and then run "
	                 "`anantactl cluster finalize`");
}

uint32_t rules_node_schema_for(const struct change_list *changes)
{
	uint32_t schema = SCHEMA_FIRST;
	for (uint32_t i = 0; i < changes->n; i++) {
		const struct change *c = &changes->items[i];
		if (c->key.kind == OBJECT_VIP && !c->is_delete && vip_config_schema(c->vip) > schema)
			schema = vip_config_schema(c->vip);
		if (uses_segment(c) && schema < SCHEMA_SITES)
			schema = SCHEMA_SITES;
		if (closes_link_local(c) && schema < SCHEMA_SERVERS)
			schema = SCHEMA_SERVERS;
		if (has_protocol_number(c) && schema < SCHEMA_OWNERS)
			schema = SCHEMA_OWNERS;
		if (needs_walls(c) && schema < SCHEMA_WALLS)
			schema = SCHEMA_WALLS;
		if (sets_ownership(c) && c->settings.ownership == OWNERSHIP_ENFORCED && schema < SCHEMA_TRUST)
			schema = SCHEMA_TRUST;
		if ((sets_outside(c) || is_move(c)) && schema < SCHEMA_ADDRESSES)
			schema = SCHEMA_ADDRESSES;
	}
	return schema;
}

bool rules_size_needs_scale(uint32_t n_vips, uint32_t n_dips)
{
	return n_vips > LIMIT_VIPS_BEFORE_SCALE || n_dips > LIMIT_DIPS_BEFORE_SCALE;
}

static void count_after(const struct store *store, const struct change_list *changes, uint32_t *n_vips,
                        uint32_t *n_dips)
{
	for (uint32_t i = 0; i < changes->n; i++) {
		const struct change *c = &changes->items[i];
		if (c->key.kind == OBJECT_VIP)
			*n_vips += (uint32_t)(!c->is_delete - (store_lookup_vip(store, &c->key.addr) != NULL));
		if (c->key.kind == OBJECT_DIP)
			*n_dips += (uint32_t)(!c->is_delete - (store_lookup_address(store, &c->key.addr) != NULL));
	}
}

bool rules_changes_need_scale(const struct cluster_state *s, const struct change_list *changes,
                              const struct stage_ref *stage)
{
	uint32_t n_vips = s->store.vips.n;
	uint32_t n_dips = store_n_addresses(&s->store);
	count_after(&s->store, changes, &n_vips, &n_dips);
	for (uint32_t i = 0; i < s->staged.n; i++)
		if (s->staged.items[i].id == stage->id)
			count_after(&s->store, &s->staged.items[i].changes, &n_vips, &n_dips);
	return rules_size_needs_scale(n_vips, n_dips);
}

static bool needs_pools(const struct change *c)
{
	return object_is_of_pools(c->key.kind) || (c->key.kind == OBJECT_VIP && !c->is_delete && vip_has_naming(c->vip));
}

static bool needs_trust(const struct change *c)
{
	return object_is_of_trust(c->key.kind) || sets_ownership(c) ||
	       (c->key.kind == OBJECT_SETTINGS && !c->is_delete && c->settings.ip6_hash != HASH6_DEFAULT);
}

// Earlier managers would not send an agent the hosts that it lacks for a move. Earlier agents get all hosts, and need not know it.
static bool sets_host_prefixes(const struct change *c)
{
	return c->key.kind == OBJECT_SETTINGS && !c->is_delete && c->settings.n_host_prefixes > 0;
}

static bool needs_clusters(const struct change *c)
{
	return !c->is_delete &&
	       (c->key.kind == OBJECT_TOKEN ? c->token->tenant[0] != '\0'
	                                    : c->key.kind == OBJECT_GRANT && c->grant->verbs > GRANT_ALL_VERBS);
}

static bool needs_callers(const struct change *c)
{
	return change_needs_callers(c) ||
	       (c->key.kind == OBJECT_TOKEN && !c->is_delete && join_roles_have(c->token->roles, JOIN_GATEWAY));
}

uint32_t rules_schema_for(const struct change_list *changes)
{
	const uint32_t of_nodes = rules_node_schema_for(changes);
	for (uint32_t i = 0; i < changes->n; i++)
		if (needs_callers(&changes->items[i]))
			return SCHEMA_CALLERS;
	for (uint32_t i = 0; i < changes->n; i++)
		if (needs_clusters(&changes->items[i]))
			return SCHEMA_CLUSTERS;
	if (of_nodes >= SCHEMA_SITES)
		return of_nodes;
	for (uint32_t i = 0; i < changes->n; i++)
		if (needs_pools(&changes->items[i]) || object_is_of_tokens(changes->items[i].key.kind))
			return SCHEMA_SITES;
	for (uint32_t i = 0; i < changes->n; i++)
		if (ejects_dips(&changes->items[i]))
			return SCHEMA_SERVED;
	for (uint32_t i = 0; i < changes->n; i++)
		if (closes_link_local(&changes->items[i]) || names_http_site(&changes->items[i]))
			return SCHEMA_SERVERS;
	for (uint32_t i = 0; i < changes->n; i++)
		if (sets_host_prefixes(&changes->items[i]))
			return SCHEMA_SCALE;
	for (uint32_t i = 0; i < changes->n; i++)
		if (needs_owners(&changes->items[i]))
			return SCHEMA_OWNERS;
	for (uint32_t i = 0; of_nodes < SCHEMA_TRUST && i < changes->n; i++)
		if (needs_trust(&changes->items[i]))
			return SCHEMA_TRUST;
	return of_nodes;
}

// Muxes and agents that do not know a field would send connections elsewhere than others.
static int check_schema(uint32_t schema, const struct vip_config *vip, struct error *err)
{
	if (schema < SCHEMA_CLUSTERS && vip->snat.as_is)
		return error_set(
			err, ERR_VERSION,
			"snat.as_is: all programs must support it; upgrade them, and then run `anantactl cluster finalize`");
	if (schema < SCHEMA_SITES && vip_config_sites_field(vip) != NULL)
		return error_set(
			err, ERR_VERSION,
			"%s: all programs must support this value; upgrade them, and then run `anantactl cluster finalize`",
			vip_config_sites_field(vip));
	for (uint32_t i = 0; schema < SCHEMA_AFFINITY && i < vip->n_endpoints; i++)
		if (vip->endpoints[i].affinity != AFFINITY_NONE)
			return error_set(err, ERR_VERSION,
			                 "endpoint \"%s\": affinity: all programs must support it; upgrade them, and then run "
			                 "`anantactl cluster finalize`",
			                 vip->endpoints[i].name);
	for (uint32_t i = 0; schema < SCHEMA_SERVICES && i < vip->n_endpoints; i++)
		if (endpoint_service_field(&vip->endpoints[i]) != NULL)
			return error_set(err, ERR_VERSION,
			                 "endpoint \"%s\": %s: all programs must support it; upgrade them, and then run `anantactl "
			                 "cluster finalize`",
			                 vip->endpoints[i].name, endpoint_service_field(&vip->endpoints[i]));
	return 0;
}

int rules_check_operators(const struct cluster_state *s, const struct change_list *changes, uint32_t schema,
                          struct error *err)
{
	const uint32_t next = schema > s->store.schema ? schema : s->store.schema;
	for (uint32_t i = 0; i < changes->n; i++) {
		const struct change *c = &changes->items[i];
		enum object_kind kind = c->key.kind;
		if (object_is_vip_mark(kind) && !c->is_delete && c->key.name[0] != '\0')
			return error_set(err, ERR_INVALID, "vip: a mark named \"%s\" is reserved for the managers", c->key.name);
		if (kind == OBJECT_VIP && !c->is_delete && check_schema(next, c->vip, err) != 0)
			return err->code;
		if (next < SCHEMA_ADDRESSES &&
		    (sets_outside(c) || (kind == OBJECT_VIP && !c->is_delete && vip_config_has_vm(c->vip))))
			return error_set(
				err, ERR_VERSION,
				"%s: all programs must support it; upgrade them, and then run `anantactl cluster finalize`",
				kind == OBJECT_VIP ? "vm" : "outside");
		if (next < SCHEMA_OWNERS && needs_owners(c))
			return error_set(err, ERR_VERSION,
			                 "starts and stops: all managers must support them; upgrade them, and then run `anantactl "
			                 "cluster finalize`");
		if (kind == OBJECT_ACCESS)
			return error_set(err, ERR_INVALID, "access: the managers write tokens themselves; ask for one");
		if (next < SCHEMA_CALLERS && needs_callers(c))
			return error_set(err, ERR_VERSION, ACCESS_NEEDS_SCHEMA);
		if (next < SCHEMA_CLUSTERS && needs_clusters(c))
			return error_set(err, ERR_VERSION,
			                 "tokens of tenants, and the verbs limits and renew: all managers must support them; "
			                 "upgrade them, and then run `anantactl cluster finalize`");
		if (next < SCHEMA_SITES && object_is_of_tokens(kind))
			return error_set(
				err, ERR_VERSION,
				"tokens: all managers must support them; upgrade them, and then run `anantactl cluster finalize`");
		if (next < SCHEMA_SITES && needs_pools(c))
			return error_set(err, ERR_VERSION,
			                 "pools, and names, owners and labels of VIPs: all managers must support them; upgrade "
			                 "them, and then run `anantactl cluster finalize`");
		if (next < SCHEMA_SCALE && sets_host_prefixes(c))
			return error_set(err, ERR_VERSION,
			                 "hosts.prefixes: all managers must support them; upgrade them, and then run `anantactl "
			                 "cluster finalize`");
		if (next < SCHEMA_SITES && uses_segment(c))
			return error_set(err, ERR_VERSION,
			                 "announce: all programs must support \"segment\"; upgrade them, and then run `anantactl "
			                 "cluster finalize`");
		if (next < SCHEMA_SERVERS && closes_link_local(c))
			return error_set(err, ERR_VERSION,
			                 "walls.link_local: all programs must support it; upgrade them, and then run `anantactl "
			                 "cluster finalize`");
		if (rules_check_probes(c, next, err) != 0)
			return ERR_INVALID;
		if (next < SCHEMA_MOVES && is_move(c))
			return error_set(
				err, ERR_VERSION,
				"moves: all programs must support them; upgrade them, and then run `anantactl cluster finalize`");
		const struct vip_config *marked = object_is_vip_mark(kind) ? store_lookup_vip(&s->store, &c->key.addr) : NULL;
		if (marked != NULL && marked->vm.is_direct && !c->is_delete)
			return error_set(err, ERR_INVALID,
			                 "vip: its host announces it instead of the muxes; apply it without vm.direct first");
		if (needs_walls(c) && next < SCHEMA_WALLS)
			return error_set(err, ERR_VERSION,
			                 "walls, tenants of DIPs and security groups: all programs must support them; upgrade "
			                 "them, and then run `anantactl cluster finalize`");
		if (rules_check_protocols(c, next, err) != 0)
			return ERR_VERSION;
		if (needs_trust(c) && next < SCHEMA_TRUST)
			return error_set(err, ERR_VERSION,
			                 "security settings, grants, quotas and revocations: all managers must support them; "
			                 "upgrade them, and then run `anantactl cluster finalize`");
		if (object_is_vip_mark(kind) && !c->is_delete && c->mark.mux[0] != '\0')
			return error_set(err, ERR_INVALID, "vip: an operator's mark applies to all muxes");
		if (kind == OBJECT_KEYS && changes->items[i].keys.signing.id != 0)
			return error_set(err, ERR_INVALID, "keys: only the managers create them; ask for new ones");
		if (kind != OBJECT_UNHEALTHY && kind != OBJECT_HOST_GONE)
			continue;
		return error_set(err, ERR_INVALID, "%s: only the managers set it; drain a DIP to take it out of use",
		                 kind == OBJECT_UNHEALTHY ? "unhealthy" : "host gone");
	}
	return 0;
}
