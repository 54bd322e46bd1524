#include "manager/core/distribution/visibility.h"

#include <stdcountof.h>
#include <string.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/model/conditions/conditions.h"
#include "common/model/event_object.h"
#include "common/model/objects/inherited.h"
#include "common/model/qualified_name.h"
#include "common/model/stored_causes.h"
#include "common/model/objects/announced.h"
#include "manager/core/trust/rights.h"

struct sight sight_of(const struct cluster_state *state, const struct identity *who)
{
	return (struct sight){ .state = state, .role = who->role, .grant = store_lookup_grant(&state->store, who) };
}

bool visibility_has_verb(const struct sight *s, uint32_t verbs)
{
	return s->role != IDENTITY_TENANT || (s->grant != nullptr && (s->grant->verbs & (verbs | GRANT_READ)) != 0);
}

static bool has_tenant(const struct sight *s, const char *tenant)
{
	return sight_is_whole(s) || (s->role == IDENTITY_TENANT && tenant != nullptr && grant_has_tenant(s->grant, tenant));
}

bool sight_has_vip(const struct sight *s, const struct ip_addr *vip)
{
	return has_tenant(s, store_document_tenant(&s->state->store, vip));
}

bool visibility_has_dip(const struct sight *s, const struct ip_addr *dip)
{
	const struct grant *g = s->grant;
	const char *owner = store_owner(&s->state->store, dip);
	if (s->role == IDENTITY_PLACER && network_prefixes_contain(&s->state->store.settings, dip))
		return rights_grant_has_network(s->role, g, owner);
	if (s->role == IDENTITY_PLACER)
		return g == nullptr || ((g->n_dips == 0 || grant_has_dip(g, dip)) &&
		                        (g->n_tenants == 0 || owner[0] == '\0' || grant_has_tenant(g, owner)));
	if (sight_is_whole(s) || rights_has_dip(&s->state->store, g, dip))
		return true;
	uint32_t i = 0;
	for (const struct vip_config *vip; (vip = cluster_state_next_holder(s->state, dip, &i)) != nullptr;)
		if (has_tenant(s, vip->tenant) && !store_is_disowned(&s->state->store, &vip->vip, dip))
			return true;
	return false;
}

// Returns the oldest kept version of the VIP after which the address never belonged to another tenant, or NULL.
static const struct vip_version *find_tenure(const struct sight *s, const struct vip_trail *t)
{
	const struct vip_version *first = nullptr;
	for (uint32_t i = t->n; i-- > 0;) {
		const struct vip_version *v = &t->nodes[i]->v;
		const char *tenant = i + 1 == t->n ? store_document_tenant(&s->state->store, &v->vip) : vip_version_tenant(v);
		if (v->is_delete)
			continue;
		if (!has_tenant(s, tenant))
			break;
		first = v;
	}
	return first;
}

static bool is_in_tenure(const struct sight *s, const struct ip_addr *id, uint64_t version, uint64_t time_ms)
{
	const struct vip_trail *t = vip_versions_lookup(&s->state->versions, id);
	if (t == nullptr || sight_is_whole(s))
		return sight_has_vip(s, id);
	const struct vip_version *first = find_tenure(s, t);
	return first != nullptr && version >= first->version && time_ms >= first->time_ms;
}

bool sight_has_version(const struct sight *s, const struct ip_addr *id, uint64_t version)
{
	uint32_t verb = ip_addr_is_usable(id) ? GRANT_APPLY : GRANT_GROUPS;
	if (network_is_id(id))
		verb = GRANT_NETWORKS;
	return visibility_has_verb(s, verb) && is_in_tenure(s, id, version, UINT64_MAX);
}

bool visibility_has_vip_at(const struct sight *s, const struct ip_addr *vip, uint64_t time_ms)
{
	return is_in_tenure(s, vip, UINT64_MAX, time_ms);
}

static bool is_renamed_to_second_meaning(const struct store *store, const struct vip_config *then)
{
	struct qualified_name second;
	const struct vip_config *now = store_lookup_vip(store, &then->vip);
	if (now == nullptr || !qualified_name_parse(then->name, &second))
		return false;
	return strcmp(now->tenant, second.tenant) == 0 && strcmp(now->name, second.name) == 0;
}

struct ip_addr former_vip_find(const struct sight *s, const struct ip_addr *name_id, uint64_t now_ms)
{
	const struct vip_version *v;
	for (uint32_t cursor = 0;
	     (v = vip_versions_next_named(&s->state->versions, name_id, now_ms, &cursor)) != nullptr;) {
		if (has_tenant(s, v->config->tenant) && !is_renamed_to_second_meaning(&s->state->store, v->config))
			return v->vip;
	}
	return (struct ip_addr){};
}

// Returns true if the DIP was in the VIP, and the VIP belonged to the reader, both before that time and ever since. The
// events of a command that ends either condition have the command's time.
static bool has_used_since(const struct sight *s, const struct vip_config *vip, const struct ip_addr *dip,
                           uint64_t time_ms)
{
	const struct vip_trail *t = vip_versions_lookup(&s->state->versions, &vip->vip);
	if (!has_tenant(s, vip->tenant) || store_is_disowned(&s->state->store, &vip->vip, dip))
		return false;
	for (uint32_t i = t != nullptr ? t->n : 0; i-- > 0;) {
		const struct vip_version *v = &t->nodes[i]->v;
		const struct vip_config *then = i + 1 == t->n ? vip : v->config;
		if (then == nullptr || !has_tenant(s, then->tenant) || !vip_config_has_dip(then, dip))
			return false;
		if (v->time_ms < time_ms)
			return true;
	}
	return t == nullptr;
}

// Returns true for the events that report that a DIP has lost or regained its traffic. Other events of a DIP may speak
// of its earlier owner.
static bool is_about_service(const struct cluster_event *e)
{
	static const enum event_type types[] = { EVENT_DIP_UNHEALTHY, EVENT_DIP_HEALTHY, EVENT_DIP_DRAINED,
		                                     EVENT_DIP_UNDRAINED, EVENT_PORT_CLOSED, EVENT_PORT_OPEN,
		                                     EVENT_DIP_STOPPED,   EVENT_DIP_STARTED, EVENT_DIP_DETACHED,
		                                     EVENT_DIP_SHARED,    EVENT_DIP_CLAIMED, EVENT_DIP_UNCLAIMED };
	for (size_t i = 0; i < countof(types); i++)
		if (event_is(e, types[i]))
			return true;
	return false;
}

// An event that names a VIP is only for that VIP's tenant, whoever owns the DIP or shares it.
static bool has_event_of_dip(const struct sight *s, const struct cluster_event *e, const struct ip_addr *dip)
{
	struct ip_addr named;
	if (cause_read_vip_of_dip_event(e->cause, &named))
		return visibility_has_vip_at(s, &named, e->time_ms - 1);
	if (e->tenant[0] != '\0' && strcmp(e->tenant, store_owner(&s->state->store, dip)) == 0)
		return true;
	uint32_t i = 0;
	for (const struct vip_config *vip; (vip = cluster_state_next_holder(s->state, dip, &i)) != nullptr;)
		if (has_used_since(s, vip, dip, e->time_ms))
			return true;
	return false;
}

bool sight_has_event(const struct sight *s, const struct cluster_event *e)
{
	if (sight_is_whole(s))
		return true;
	if (e->tenant[0] != '\0' && !has_tenant(s, e->tenant))
		return false;
	if (event_is(e, EVENT_TRANSACTION_APPLIED))
		return e->tenant[0] != '\0';
	const struct event_object o = event_object_of(e);
	if (o.kind == EVENT_OBJECT_QUALIFIED)
		return has_tenant(s, o.tenant);
	if (o.kind == EVENT_OBJECT_NODE && (event_is(e, EVENT_HOST_GONE) || event_is(e, EVENT_HOST_BACK)))
		return s->role == IDENTITY_TENANT && visibility_has_dip_on(s, o.name);
	if (o.kind != EVENT_OBJECT_ADDRESS)
		return false;
	return is_about_service(e) ? has_event_of_dip(s, e, &o.addr) : visibility_has_vip_at(s, &o.addr, e->time_ms);
}

// An address loses its owner when it is detached, so the event does not show whose VM it names.
void event_redact_for(const struct sight *s, struct cluster_event *e)
{
	if (!sight_is_whole(s) && event_is(e, EVENT_DIP_DETACHED))
		text_format(e->cause, sizeof e->cause, "no host has it any more");
}

// The name of a DIP's mark is "" or begins with a VIP.
static bool has_mark_of_dip(const struct sight *s, const struct object_key *key)
{
	struct ip_addr vip;
	return cause_read_leading_addr(key->name, &vip) ? sight_has_vip(s, &vip) : visibility_has_dip(s, &key->addr);
}

bool visibility_has_dip_on(const struct sight *s, const char *host)
{
	uint32_t i = 0;
	for (const struct dip_info *dip; (dip = cluster_state_next_attached(s->state, host, &i)) != nullptr;)
		if (visibility_has_dip(s, &dip->dip))
			return true;
	return false;
}

static bool has_dip_behind(const struct sight *s, const char *host)
{
	uint32_t i = 0;
	for (const struct dip_info *dip; (dip = cluster_state_next_involved(s->state, host, &i)) != nullptr;)
		if (strcmp(dip->move.first_host, host) == 0 && visibility_has_dip(s, &dip->dip))
			return true;
	return false;
}

static bool has_pool(const struct sight *s, const struct pool *pool)
{
	for (uint32_t i = 0;
	     pool != nullptr && s->role == IDENTITY_TENANT && s->grant != nullptr && i < s->grant->n_tenants; i++)
		if (pool_lists_tenant(pool, s->grant->tenants[i].name))
			return true;
	return false;
}

// Returns the object's tenant. Returns NULL if there is no such object and its key does not name the tenant.
static const char *tenant_of(const struct store *store, const struct object_key *key)
{
	const struct object_type *type = object_type_of(key->kind);
	if (type->tenant == type->key_name)
		return key->name;
	const char *object = store_lookup(store, key);
	return object != nullptr ? object + type->tenant : nullptr;
}

static void hide_other_tenants(const struct sight *s, struct pool *pool)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < pool->n_tenants; i++)
		if (strcmp(pool->tenants[i].name, GRANT_ALL_TENANTS) == 0 || has_tenant(s, pool->tenants[i].name))
			memmove(&pool->tenants[n++], &pool->tenants[i], sizeof *pool->tenants);
	pool->n_tenants = n;
}

// Returns true if the reader may see an object whose kind is VISIBLE_BY_RULE. For a policy, `owner` is its tenant.
static bool has_by_rule(const struct sight *s, const struct object_key *key, const char *owner)
{
	const bool is_placer = s->role == IDENTITY_PLACER;
	switch ((int)key->kind) {
	case OBJECT_DIP: return visibility_has_dip(s, &key->addr);
	case OBJECT_DIP_POLICY: return is_placer ? visibility_has_dip(s, &key->addr) : has_tenant(s, owner);
	case OBJECT_DRAIN:
	case OBJECT_UNHEALTHY: return !is_placer && has_mark_of_dip(s, key);
	case OBJECT_NETWORK: {
		const struct network *network = store_lookup_network(&s->state->store, &key->addr);
		return network != nullptr && rights_grant_has_network(s->role, s->grant, network->tenant);
	}
	case OBJECT_HOST: return is_placer;
	case OBJECT_HOST_GONE: return is_placer || visibility_has_dip_on(s, key->name) || has_dip_behind(s, key->name);
	case OBJECT_POOL: return has_pool(s, store_lookup_pool(&s->state->store, key->name));
	case OBJECT_GRANT: return s->grant != nullptr && ip_addr_equal(&key->addr, &s->grant->id);
	default: CHECK(false); // a kind that is VISIBLE_BY_RULE needs a case
	}
	return false;
}

// Returns the verbs that show objects of this kind.
static uint32_t verbs_of(enum object_kind kind)
{
	switch ((int)kind) {
	case OBJECT_GROUP: return GRANT_GROUPS;
	case OBJECT_HISTORY:
	case OBJECT_POOL:
	case OBJECT_QUOTA: return GRANT_APPLY;
	default: return GRANT_STATE_VERBS;
	}
}

static bool has_object(const struct sight *s, const struct object_key *key, const char *owner)
{
	if (key->kind != OBJECT_CLUSTER && !visibility_has_verb(s, verbs_of(key->kind)))
		return false;
	switch (object_type_of(key->kind)->handling.visibility) {
	case VISIBLE_TO_ALL: return true;
	case VISIBLE_TO_TENANT: return has_tenant(s, tenant_of(&s->state->store, key));
	case VISIBLE_WITH_VIP: return sight_has_vip(s, &key->addr);
	case VISIBLE_BY_RULE: return has_by_rule(s, key, owner);
	case VISIBLE_TO_NO_OTHER: break;
	}
	return false;
}

bool visibility_has_key(const struct sight *s, const struct object_key *key)
{
	return sight_is_whole(s) ||
	       has_object(s, key, key->kind == OBJECT_DIP_POLICY ? store_owner(&s->state->store, &key->addr) : nullptr);
}

static void hide_key(struct cluster_key *key)
{
	memset(key->bytes, 0, sizeof key->bytes);
	memset(key->node.bytes, 0, sizeof key->node.bytes);
}

// This function and reduce_to_outline build on an empty struct, so a field that is added later stays hidden.
static void reduce_endpoint(struct endpoint *e)
{
	struct endpoint bare = { .protocol = e->protocol, .port = e->port, .n_dips = e->n_dips, .dips = e->dips };
	memcpy(bare.name, e->name, sizeof bare.name);
	memory_free(e->access);
	memory_free(e->own_probes);
	for (uint32_t i = 0; i < e->n_dips; i++)
		e->dips[i].own_probe = 0;
	*e = bare;
}

static void reduce_to_outline(struct vip_config *vip, bool keeps_endpoints)
{
	struct vip_config outline = { .vip = vip->vip, .drain_s = vip->drain_s, .is_private = vip->is_private };
	memcpy(outline.network, vip->network, sizeof outline.network);
	memcpy(outline.tenant, vip->tenant, sizeof outline.tenant);
	memcpy(outline.name, vip->name, sizeof outline.name);
	memcpy(outline.pool, vip->pool, sizeof outline.pool);
	memcpy(outline.owner, vip->owner, sizeof outline.owner);
	if (keeps_endpoints) {
		outline.endpoints = vip->endpoints;
		outline.n_endpoints = vip->n_endpoints;
		vip->endpoints = nullptr;
		vip->n_endpoints = 0;
	}
	for (uint32_t i = 0; i < outline.n_endpoints; i++)
		reduce_endpoint(&outline.endpoints[i]);
	fields_release(&vip_record, vip);
	announced_forget(vip);
	memory_free(vip->unknown);
	*vip = outline;
}

// A client of 0.7.0 would follow the release that an old site has recorded, since the client does not see the setting
// that may override that release. So clients are shown the releases of a new site.
static void reduce_cluster(struct cluster_info *cluster)
{
	const struct cluster_info stored = *cluster;
	inherited_begin(cluster);
	cluster->began_closed = stored.began_closed;
	cluster->began_owned = stored.began_owned;
	cluster->began_fully_closed = stored.began_fully_closed;
	cluster->hash_seed = 0;
}

void sight_filter_objects(const struct sight *s, bool wants_trust, struct change_list *objects)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < objects->n; i++) {
		struct change *c = &objects->items[i];
		const char *owner = c->key.kind == OBJECT_DIP_POLICY ? c->policy->tenant : nullptr;
		if ((object_is_of_trust(c->key.kind) && !wants_trust) ||
		    (!sight_is_whole(s) && !has_object(s, &c->key, owner))) {
			change_fini(c);
			continue;
		}
		if (c->key.kind == OBJECT_KEYS) {
			hide_key(&c->keys.signing);
			hide_key(&c->keys.other);
		}
		if (c->key.kind == OBJECT_VIP && !visibility_has_verb(s, GRANT_APPLY))
			reduce_to_outline(c->vip, visibility_has_verb(s, GRANT_DRAIN));
		if (c->key.kind == OBJECT_POOL)
			hide_other_tenants(s, c->pool);
		if (c->key.kind == OBJECT_CLUSTER && !sight_is_whole(s))
			reduce_cluster(&c->cluster);
		if (c->key.kind == OBJECT_BINDING && !sight_is_whole(s))
			c->mark = (struct mark_info){ .since_ms = c->mark.since_ms, .is_disowned = c->mark.is_disowned };
		if (n++ != i)
			objects->items[n - 1] = *c;
	}
	objects->n = n;
}
