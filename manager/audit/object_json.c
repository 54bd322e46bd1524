#include "manager/audit/object_json.h"

#include "common/io/json/fields_json.h"
#include "common/io/os/utc.h"
#include "common/io/os/utc_text.h"
#include "common/model/value_text.h"
#include "common/tls/person.h"

json_t *object_json_of_prefixes(const struct ip_prefix *prefixes, uint32_t n)
{
	json_t *list = json_array();
	for (uint32_t i = 0; i < n; i++)
		json_array_append_new(list, json_string(IP_PREFIX_TEXT(&prefixes[i])));
	return list;
}

json_t *object_json_of_grant(const struct grant *g)
{
	json_t *tenants = json_array();
	json_t *verbs = json_array();
	for (uint32_t i = 0; i < g->n_tenants; i++)
		json_array_append_new(tenants, json_string(g->tenants[i].name));
	for (const struct field_word *verb = grant_verbs; verb->text != nullptr; verb++)
		if ((g->verbs & verb->value) != 0)
			json_array_append_new(verbs, json_string(verb->text));
	return json_pack("{s:s, s:o, s:o, s:o, s:o, s:o}", "who", IDENTITY_TEXT(&g->who), "tenants", tenants, "prefixes",
	                 object_json_of_prefixes(g->dips, g->n_dips), "vip_prefixes",
	                 object_json_of_prefixes(g->vips, g->n_vips), "verbs", verbs, "max_dips",
	                 g->max_dips != 0 ? json_integer(g->max_dips) : json_null());
}

// Returns the ports as `tenant set --exempt` takes them.
static json_t *make_ports(const struct traffic *t)
{
	const struct field_word *word = field_word_of(traffic_protocols, t->protocol);
	if (word == nullptr || t->first_port == 0)
		return json_string(TRAFFIC_SERVICE_TEXT(t));
	if (t->first_port == t->last_port)
		return json_sprintf("%u/%s", t->first_port, word->text);
	return json_sprintf("%u-%u/%s", t->first_port, t->last_port, word->text);
}

json_t *object_json_of_quota(const struct quota *q)
{
	json_t *document = json_pack("{s:s}", "tenant", q->tenant);
	for (enum quota_kind k = 0; k < QUOTA_KINDS; k++) {
		char name[32];
		text_format(name, sizeof name, "max_%s", quota_kind_name(k));
		json_object_set_new(document, name, q->most[k] != 0 ? json_integer(q->most[k]) : json_null());
	}
	json_object_set_new(document, "max_mb", q->max_mb != 0 ? json_integer(q->max_mb) : json_null());
	json_object_set_new(document, "max_networks", q->max_networks != 0 ? json_integer(q->max_networks) : json_null());
	json_object_set_new(document, "max_addresses",
	                    q->max_addresses != 0 ? json_integer(q->max_addresses) : json_null());
	json_auto_t *exempt = json_array();
	for (uint32_t i = 0; i < q->n_exempt; i++)
		json_array_append_new(exempt, make_ports(&q->exempt[i].traffic));
	if (q->n_exempt > 0)
		json_object_set(document, "exempt", exempt);
	if (q->logs_connections)
		json_object_set_new(document, "connection_log", json_string("all"));
	return document;
}

json_t *object_json_of_pool(const struct pool *pool)
{
	json_t *ranges = json_array();
	json_t *tenants = json_array();
	for (uint32_t i = 0; i < pool->n_ranges; i++)
		json_array_append_new(ranges, json_string(ADDR_RANGE_TEXT(&pool->ranges[i])));
	for (uint32_t i = 0; i < pool->n_tenants; i++)
		json_array_append_new(tenants, json_string(pool->tenants[i].name));
	json_t *document = json_pack("{s:s, s:o, s:o, s:I}", "pool", pool->name, "addresses", ranges, "tenants", tenants,
	                             "rest_s", (json_int_t)pool->rest_s);
	fields_json_put(document, &pool_announce_record, pool);
	return document;
}

static json_t *make_rest(const struct pool_rest *rest)
{
	return json_pack("{s:s, s:s, s:s, s:s}", "pool", rest->pool, "tenant", rest->tenant, "name", rest->name, "until",
	                 UTC_TEXT(rest->until_ms));
}

static json_t *make_addr(const struct ip_addr *addr)
{
	return ip_addr_is_unspecified(addr) ? nullptr : json_string(IP_ADDR_TEXT(addr));
}

static json_t *make_document(const struct record *record, const void *object)
{
	json_t *document = json_object();
	fields_json_put(document, record, object);
	return document;
}

static json_t *make_dip(const struct dip_info *dip)
{
	json_t *between = dip_info_is_shared(dip) ? json_array() : nullptr;
	for (uint32_t i = 0; i < dip->sharing.n_sharers; i++)
		json_array_append_new(between, make_addr(&dip->sharing.sharers[i]));
	return json_pack("{s:s, s:s, s:s, s:s*, s:o*, s:s*, s:o*, s:o*}", "host", dip->host, "vm", dip->vm, "interface",
	                 dip->interface, "mac", dip_info_has_mac(dip) ? MAC_TEXT(dip->mac) : nullptr, "via",
	                 make_addr(&dip->via), "incoming", dip->move.is_incoming ? dip->move.other_host : nullptr,
	                 "stopped", dip->is_stopped ? json_true() : nullptr, "between", between);
}

static json_t *make_policy(const struct dip_policy *p)
{
	const struct field_word *firewall = field_word_of(firewall_words, p->firewall);
	json_t *groups = json_array();
	for (uint32_t i = 0; i < p->n_groups; i++)
		json_array_append_new(groups, make_addr(&p->groups[i]));
	return json_pack("{s:s, s:o, s:I, s:I, s:s*}", "tenant", p->tenant, "group_ids", groups, "egress_pps",
	                 (json_int_t)p->egress_pps, "egress_bps", (json_int_t)p->egress_bps, "firewall",
	                 firewall != nullptr ? firewall->text : nullptr);
}

static json_t *make_group(const struct security_group *g)
{
	json_t *document = make_document(&security_group_record, g);
	json_object_set_new(document, "id", make_addr(&g->id));
	return document;
}

// The record names DIPs, and the blocks say which private addresses those were at the time.
static json_t *make_network(const struct network *network)
{
	json_t *document = make_document(&network_record, network);
	json_object_set_new(document, "blocks", object_json_of_prefixes(network->blocks, network->n_blocks));
	return document;
}

static json_t *make_revocation(const struct standing *s)
{
	return json_pack("{s:s, s:s*, s:s*}", "state", revocation_status_name(s->state), "revoked",
	                 s->revoked_ms != 0 ? UTC_TEXT(s->revoked_ms) : nullptr, "admitted",
	                 s->admitted[0] != '\0' ? s->admitted : nullptr);
}

static json_t *make_roles(uint32_t roles)
{
	json_t *list = roles == JOIN_AS_TENANT ? json_pack("[s]", "tenant") : json_array();
	for (unsigned role = 0; role < JOIN_ROLES; role++)
		if (join_roles_have(roles, role))
			json_array_append_new(list, json_string(join_role_name(role)));
	return list;
}

json_t *object_json_of_token(const struct token *t)
{
	json_t *prefixes = t->n_prefixes > 0 ? object_json_of_prefixes(t->prefixes, t->n_prefixes) : nullptr;
	return json_pack("{s:s, s:o, s:I, s:I, s:s, s:b, s:s+, s:s*, s:s*, s:s*, s:o*}", "id", t->id, "roles",
	                 make_roles(t->roles), "used", (json_int_t)t->n_uses, "uses", (json_int_t)t->max_uses, "expires",
	                 UTC_TEXT(t->expires_ms), "revoked", t->is_revoked, "creator", "operator/", t->creator, "tenant",
	                 t->tenant[0] != '\0' ? t->tenant : nullptr, "replaces",
	                 t->replaces[0] != '\0' ? t->replaces : nullptr, "parent",
	                 t->parent[0] != '\0' ? t->parent : nullptr, "prefixes", prefixes);
}

static json_t *with_person(json_t *object, const char *stored)
{
	if (stored[0] != '\0')
		json_object_update_new(object, json_pack("{s:s, s:s}", "person", stored, "person_name", PERSON_TEXT(stored)));
	return object;
}

json_t *object_json_of_access(const struct access_token *t)
{
	json_t *token =
		json_pack("{s:s, s:s, s:s, s:s, s:s, s:s?, s:s, s:s?, s:s, s:s, s:b, s:s*}", "id", t->id, "name", t->name,
	              "kind", access_kind_name(t->kind), "who", IDENTITY_TEXT(&t->who), "role",
	              identity_role_name(t->who.role), "tenant", t->who.role == IDENTITY_TENANT ? t->who.name : nullptr,
	              "creator", IDENTITY_TEXT(&t->creator), "parent", t->parent[0] != '\0' ? t->parent : nullptr,
	              "created", UTC_TEXT(t->created_ms), "expires", UTC_TEXT(t->expires_ms), "read_only", t->is_read_only,
	              "previous_secret_expires", t->previous_ends_ms != 0 ? UTC_TEXT(t->previous_ends_ms) : nullptr);
	return with_person(token, t->person);
}

json_t *object_json_of_caller(const struct caller *c)
{
	const bool has_token = c->token[0] != '\0';
	json_t *caller = json_pack("{s:s*, s:s*, s:s, s:o*}", "id", has_token ? c->token : nullptr, "name",
	                           has_token ? c->name : nullptr, "gateway", c->gateway, "address", make_addr(&c->client));
	return with_person(caller, c->person);
}

static json_t *make_join(const struct join *j)
{
	return json_pack("{s:s, s:o, s:o*, s:o*, s:o*, s:s*}", "token_id", j->token, "roles", make_roles(j->roles),
	                 "address", make_addr(&j->machine.addr), "address6", make_addr(&j->machine.addr6), "manager",
	                 j->manager_id != 0 ? json_integer((json_int_t)j->manager_id) : nullptr, "tenant",
	                 j->tenant[0] != '\0' ? j->tenant : nullptr);
}

static json_t *make_node(const struct node_info *node)
{
	json_t *json =
		json_pack("{s:o*, s:o*, s:o}", "address", make_addr(&node->addr), "address6", make_addr(&node->addr6),
	              "encap_sources", object_json_of_prefixes(node->encap_sources, node->n_encap_sources));
	if (node->n_added_prefixes > 0)
		json_object_set_new(json, "added_prefixes",
		                    object_json_of_prefixes(node->added_prefixes, node->n_added_prefixes));
	return json;
}

#pragma GCC diagnostic error "-Wswitch" // a new kind of object needs a case here
json_t *object_json_make(const struct change *c)
{
	if (c->is_delete)
		return json_null();
	switch (c->key.kind) {
	case OBJECT_VIP: return make_document(&vip_record, c->vip);
	case OBJECT_SETTINGS: return make_document(&settings_record, &c->settings);
	case OBJECT_GROUP: return make_group(c->group);
	case OBJECT_NETWORK: return make_network(c->network);
	case OBJECT_BLOCK_REST: return json_pack("{s:o}", "blocks", object_json_of_prefixes(&c->block_rest.block, 1));
	case OBJECT_DIP: return make_dip(&c->dip);
	case OBJECT_LOCATOR_REST: return json_pack("{s:o}", "locator", make_addr(&c->locator_rest.locator));
	case OBJECT_DIP_POLICY: return make_policy(c->policy);
	case OBJECT_FREED_POLICY: return make_policy(&c->freed_policy->policy);
	case OBJECT_FORMER_DIP: return json_pack("{s:s}", "vm", c->former_dip->vm);
	case OBJECT_POOL: return object_json_of_pool(c->pool);
	case OBJECT_REST: return make_rest(&c->rest);
	case OBJECT_ACCESS: return object_json_of_access(c->access);
	case OBJECT_GATEWAY: return json_pack("{s:s}", "url", c->gateway->url);
	case OBJECT_TOKEN: return object_json_of_token(c->token);
	case OBJECT_JOIN: return make_join(c->join);
	case OBJECT_GRANT: return object_json_of_grant(c->grant);
	case OBJECT_QUOTA: return object_json_of_quota(&c->quota);
	case OBJECT_STANDING: return make_revocation(&c->standing);
	case OBJECT_MANAGER: return json_pack("{s:s, s:s}", "api", c->manager.api, "raft", c->manager.raft);
	case OBJECT_KEYS: return json_pack("{s:i, s:i}", "signing", c->keys.signing.id, "steps_left", (int)c->keys.n_hasty);
	case OBJECT_MUX:
	case OBJECT_HOST: return make_node(&c->node);
	case OBJECT_DRAIN:
	case OBJECT_BINDING:
	case OBJECT_UNHEALTHY:
	case OBJECT_HOST_GONE:
	case OBJECT_MUX_DRAIN:
	case OBJECT_VIP_DIVERT:
	case OBJECT_VIP_BLACKHOLE:
	case OBJECT_CLUSTER:
	case OBJECT_HISTORY: break;
	}
	return json_object();
}

const char *object_format_name(const struct change *c, char *buf)
{
	char addr[IP_ADDR_TEXT_BYTES] = "";
	if (change_is_unplaced(c)) {
		text_format(buf, OBJECT_NAME_BYTES, "%s", c->vip->name);
		return buf;
	}
	if (!c->is_delete && c->key.kind == OBJECT_GROUP)
		return security_group_format(c->group, buf);
	if (!c->is_delete && c->key.kind == OBJECT_NETWORK) {
		text_format(buf, OBJECT_NAME_BYTES, "%s/%s", c->network->tenant, c->network->name);
		return buf;
	}
	if (!c->is_delete && (c->key.kind == OBJECT_GRANT || c->key.kind == OBJECT_STANDING))
		return identity_format(c->key.kind == OBJECT_GRANT ? &c->grant->who : &c->standing.who, buf);
	if (!ip_addr_is_unspecified(&c->key.addr))
		ip_addr_format(&c->key.addr, addr);
	text_format(buf, OBJECT_NAME_BYTES, "%s%s%s", addr, addr[0] != '\0' && c->key.name[0] != '\0' ? " " : "",
	            c->key.name);
	return buf;
}
