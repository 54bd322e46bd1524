#include "manager/core/tags/object_tag.h"

#include <stdcountof.h>
#include <string.h>

#include "common/base/hash.h"
#include "common/base/reason.h"
#include "common/model/replay/old_schemas.h"
#include "common/model/value_text.h"

#define TAG_BITS 53

static void add_addrs(uint64_t *hash, const struct ip_addr *addrs, uint32_t n)
{
	*hash = hash_bytes(addrs, n * sizeof *addrs, *hash);
}

static void add_prefixes(uint64_t *hash, const struct ip_prefix *prefixes, uint32_t n)
{
	hash_add_number(hash, n);
	for (uint32_t i = 0; i < n; i++) {
		add_addrs(hash, &prefixes[i].addr, 1);
		hash_add_number(hash, prefixes[i].bits);
	}
}

static void add_node(uint64_t *hash, const struct node_info *node)
{
	const uint64_t numbers[] = { node->answers_probes, node->knows_search, node->routes_follow, node->is_revoked,
		                         node->awaits_agent,   node->is_shared,    node->drain,         node->outside.n_ports };
	for (size_t i = 0; i < countof(numbers); i++)
		hash_add_number(hash, numbers[i]);
	add_addrs(hash, &node->addr, 1);
	add_addrs(hash, &node->addr6, 1);
	add_addrs(hash, node->outside.addrs, 2);
	add_prefixes(hash, node->encap_sources, node->n_encap_sources);
	if (node->n_added_prefixes > 0) // stored logs hold the tags of hosts without them
		add_prefixes(hash, node->added_prefixes, node->n_added_prefixes);
}

static void add_grant(uint64_t *hash, const struct grant *g)
{
	hash_add_number(hash, g->max_dips);
	add_prefixes(hash, g->dips, g->n_dips);
	for (uint32_t i = 0; i < g->n_tenants; i++)
		hash_add_text(hash, g->tenants[i].name);
	if (g->who.role != IDENTITY_TENANT)
		return;
	hash_add_number(hash, g->verbs);
	add_prefixes(hash, g->vips, g->n_vips);
}

static void add_dip(uint64_t *hash, const struct dip_info *dip)
{
	const char *const texts[] = { dip->host, dip->vm, dip->interface, dip->move.other_host, dip->move.other_interface };
	for (size_t i = 0; i < countof(texts); i++)
		hash_add_text(hash, texts[i]);
	*hash = hash_bytes(dip->mac, sizeof dip->mac, *hash);
	add_addrs(hash, &dip->via, 1);
	add_addrs(hash, dip->dns, 2);
	add_addrs(hash, &dip->gateway, 1);
	hash_add_number(hash, dip->subnet_bits);
	hash_add_number(hash, dip->move.number);
	if (dip_info_is_shared(dip))
		add_addrs(hash, dip->sharing.sharers, dip->sharing.n_sharers);
}

static void add_policy(uint64_t *hash, const struct dip_policy *p)
{
	hash_add_text(hash, p->tenant);
	add_addrs(hash, p->groups, p->n_groups);
	hash_add_number(hash, p->egress_pps);
	hash_add_number(hash, p->egress_bps);
	if (dip_policy_is_closed(p)) // other tags stay those of the previous release
		hash_add_number(hash, p->firewall);
}

struct identity object_tag_identity(const struct object_key *node)
{
	struct identity who = { .role = node->kind == OBJECT_MUX ? IDENTITY_MUX : IDENTITY_AGENT };
	memcpy(who.name, node->name, sizeof who.name);
	return who;
}

// An object and its companion have the same id. Unspecified: the kind has no tags.
static struct ip_addr id_of(const struct object_key *key)
{
	if (key->kind == OBJECT_DIP || key->kind == OBJECT_DIP_POLICY || key->kind == OBJECT_GRANT)
		return key->addr;
	const struct object_type *type = object_type_of(key->kind);
	if (type->hash != nullptr)
		return vip_name_id(type->name, key->name);
	const struct identity who = object_tag_identity(key);
	return key->kind == OBJECT_MUX || key->kind == OBJECT_HOST ? identity_id(&who) : (struct ip_addr){};
}

struct vip_expect object_tag_of(const struct store *s, const struct object_key *key)
{
	const bool is_dip = key->kind == OBJECT_DIP;
	const struct ip_addr id = id_of(key);
	const struct object_key companion_key = object_key_of_addr(is_dip ? OBJECT_DIP_POLICY : OBJECT_GRANT, &id);
	const void *object = key->kind != OBJECT_GRANT ? store_lookup(s, key) : nullptr; // a grant is its own companion
	const void *companion = store_lookup(s, &companion_key);
	uint64_t hash = 0;
	if (object == nullptr && companion == nullptr)
		return (struct vip_expect){ id, 0 };
	if (object != nullptr && is_dip)
		add_dip(&hash, object);
	else if (object != nullptr && object_type_of(key->kind)->hash != nullptr)
		hash = object_type_of(key->kind)->hash(object);
	else if (object != nullptr)
		add_node(&hash, object);
	if (companion != nullptr && is_dip)
		add_policy(&hash, companion);
	else if (companion != nullptr)
		add_grant(&hash, companion);
	return (struct vip_expect){ id, hash_mix64(hash) >> (64 - TAG_BITS) | 1 };
}

int object_tag_refuse(const struct object_key *key, struct error *err)
{
	if (key->kind == OBJECT_DIP)
		return error_because(err, REASON_OBJECT_CHANGED, "DIP %s has changed since it was read",
		                     IP_ADDR_TEXT(&key->addr));
	if (key->kind == OBJECT_GRANT)
		return error_because(err, REASON_OBJECT_CHANGED, "the grant has changed since it was read");
	return error_because(err, REASON_OBJECT_CHANGED, "%s %s has changed since it was read",
	                     object_type_of(key->kind)->name, key->name);
}

static bool has_id(const struct object_key *key, const struct ip_addr *id)
{
	const struct ip_addr own = id_of(key);
	return !ip_addr_is_unspecified(&own) && ip_addr_equal(&own, id);
}

bool object_tag_covers(const struct command_terms *terms, const struct object_key *key)
{
	return terms->expects.n == 1 && has_id(key, &terms->expects.items[0].vip);
}

int object_tag_check(const struct store *s, const struct command_terms *terms, const struct change_list *undo,
                     const struct change *c, struct error *err)
{
	const struct vip_expect *expect = terms->expects.items;
	if (replays_before(s, SCHEMA_CALLERS) || !object_tag_covers(terms, &c->key))
		return 0;
	for (uint32_t i = undo->n; i-- > 0;)
		if (has_id(&undo->items[i].key, &expect->vip)) // the command itself has changed the tag
			return 0;
	struct object_key key = c->key;
	if (key.kind == OBJECT_GRANT &&
	    (replays_before(s, SCHEMA_STAYS) || identity_id_role(&key.addr) == IDENTITY_AGENT)) {
		const struct grant *g = c->is_delete ? store_lookup(s, &key) : c->grant;
		key = object_key_of_name(OBJECT_HOST, g != nullptr ? g->who.name : "");
	} else if (key.kind == OBJECT_DIP_POLICY) {
		key.kind = OBJECT_DIP;
	}
	return object_tag_of(s, &key).version == expect->version ? 0 : object_tag_refuse(&key, err);
}
