#include "common/model/objects/store.h"

#include <string.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/base/sorted.h"
#include "common/model/fields.h"
#include "common/model/schema.h"

void store_init(struct store *s)
{
	memset(s, 0, sizeof *s);
	s->settings = cluster_settings_default();
}

// ---- kinds of which there is one ----

struct single {
	enum object_kind kind;
	size_t has; // where struct store says that there is one,
	size_t value; // and where it is
};

static const struct single singles[] = {
	{ OBJECT_CLUSTER, offsetof(struct store, has_cluster), offsetof(struct store, cluster) },
	{ OBJECT_SETTINGS, offsetof(struct store, has_settings), offsetof(struct store, settings) },
	{ OBJECT_KEYS, offsetof(struct store, has_keys), offsetof(struct store, keys) },
};
enum { N_SINGLES = sizeof singles / sizeof *singles };

static const struct single *single_of(enum object_kind kind)
{
	for (int i = 0; i < N_SINGLES; i++)
		if (singles[i].kind == kind)
			return &singles[i];
	return NULL;
}

static void apply_single(struct store *s, const struct single *single, const struct change *c)
{
	struct store empty;
	store_init(&empty);
	*((bool *)s + single->has) = !c->is_delete;
	memcpy((char *)s + single->value, c->is_delete ? (char *)&empty + single->value : change_object(c),
	       object_type_of(c->key.kind)->size);
}

// ---- kinds of which there are many ----

struct kind {
	enum object_kind kind;
	size_t array; // where struct store has its objects
};

// In the order of store_get_all.
static const struct kind kinds[] = {
	{ OBJECT_VIP, offsetof(struct store, vips) },
	{ OBJECT_MUX, offsetof(struct store, muxes) },
	{ OBJECT_HOST, offsetof(struct store, hosts) },
	{ OBJECT_DIP, offsetof(struct store, dips) },
	{ OBJECT_DIP, offsetof(struct store, stopped) },
	{ OBJECT_HISTORY, offsetof(struct store, histories) },
	{ OBJECT_DRAIN, offsetof(struct store, drains) },
	{ OBJECT_UNHEALTHY, offsetof(struct store, unhealthy) },
	{ OBJECT_HOST_GONE, offsetof(struct store, gone_hosts) },
	{ OBJECT_MUX_DRAIN, offsetof(struct store, mux_drains) },
	{ OBJECT_VIP_DIVERT, offsetof(struct store, diverted_vips) },
	{ OBJECT_VIP_BLACKHOLE, offsetof(struct store, blackholed_vips) },
	{ OBJECT_BINDING, offsetof(struct store, bindings) },
	{ OBJECT_MANAGER, offsetof(struct store, managers) },
	{ OBJECT_GROUP, offsetof(struct store, groups) },
	{ OBJECT_DIP_POLICY, offsetof(struct store, policies) },
	{ OBJECT_GRANT, offsetof(struct store, grants) },
	{ OBJECT_STANDING, offsetof(struct store, standings) },
	{ OBJECT_QUOTA, offsetof(struct store, quotas) },
};
enum { N_KINDS = sizeof kinds / sizeof *kinds };

static struct store_array *array_at(const struct store *s, const struct kind *k)
{
	return (struct store_array *)((char *)(uintptr_t)s + k->array);
}

static struct store_array *array_of(const struct store *s, enum object_kind kind)
{
	const struct kind *k = kinds;
	while (k->kind != kind)
		CHECK(++k < kinds + N_KINDS);
	return array_at(s, k);
}

static struct object_key key_of(enum object_kind kind, const void *object)
{
	return object_is_mark(kind) ? ((const struct store_mark *)object)->key : object_key_of(kind, object);
}

static int compare(const void *of_key, const void *item)
{
	const struct object_key *key = of_key;
	const char *object = *(const char *const *)item;
	const struct object_type *type = object_type_of(key->kind);
	if (type->addr != NO_PART)
		return ip_addr_compare(&key->addr, (const void *)(object + type->addr));
	if (type->key_name != NO_PART)
		return strcmp(key->name, object + type->key_name);
	if (object_is_mark(key->kind))
		return object_key_compare(key, &((const struct store_mark *)object)->key);
	return strcmp(key->name, key_of(key->kind, object).name);
}

static void destroy_object(enum object_kind kind, void *object)
{
	if (object_type_of(kind)->size == 0)
		object_destroy(kind, object);
	else
		memory_free(object);
}

static bool objects_equal(enum object_kind kind, const void *a, const void *b)
{
	if (kind == OBJECT_VIP)
		return vip_config_equal(a, b);
	if (kind == OBJECT_HISTORY)
		return vip_history_equal(a, b);
	if (!object_is_mark(kind))
		return fields_equal(object_type_of(kind)->record, a, b);
	const struct store_mark *x = a;
	const struct store_mark *y = b;
	return object_key_equal(&x->key, &y->key) && fields_equal(&mark_record, &x->info, &y->info);
}

void store_fini(struct store *s)
{
	for (int k = 0; k < N_KINDS; k++) {
		struct store_array *a = array_at(s, &kinds[k]);
		for (uint32_t i = 0; i < a->n; i++)
			destroy_object(kinds[k].kind, a->items[i]);
		memory_free(a->items);
	}
	store_init(s);
}

// The index of the key, or where it would be put.
static uint32_t array_find(const struct store_array *a, const struct object_key *key, bool *ret_found)
{
	return sorted_find(key, a->items, a->n, sizeof *a->items, compare, ret_found);
}

static int array_put(struct store_array *a, const struct object_key *key, void *object)
{
	bool found;
	uint32_t i = array_find(a, key, &found);
	if (found) {
		destroy_object(key->kind, a->items[i]);
		a->items[i] = object;
		return 0;
	}
	void **items = memory_grow(a->items, a->n, &a->capacity, sizeof *items);
	if (items == NULL)
		return ERR_NO_MEMORY;
	a->items = items;
	memmove(a->items + i + 1, a->items + i, (a->n - i) * sizeof *a->items);
	a->items[i] = object;
	a->n++;
	return 0;
}

static void array_remove(struct store_array *a, const struct object_key *key)
{
	bool found;
	uint32_t i = array_find(a, key, &found);
	if (!found)
		return;
	destroy_object(key->kind, a->items[i]);
	memmove(a->items + i, a->items + i + 1, (a->n - i - 1) * sizeof *a->items);
	a->n--;
}

int store_apply(struct store *s, struct change *c)
{
	const struct single *single = single_of(c->key.kind);
	if (single != NULL) {
		apply_single(s, single, c);
		return 0;
	}
	const bool is_dip = c->key.kind == OBJECT_DIP;
	struct store_array *a = is_dip && !c->is_delete && c->dip.is_stopped ? &s->stopped : array_of(s, c->key.kind);
	if (c->is_delete) {
		array_remove(a, &c->key);
		if (is_dip)
			array_remove(&s->stopped, &c->key);
		return 0;
	}
	const size_t size = object_type_of(c->key.kind)->size;
	struct store_mark mark = { .key = c->key };
	void *object = c->owned;
	if (object_is_mark(c->key.kind)) {
		mark.info = c->mark;
		object = memory_copy(&mark, sizeof mark);
	} else if (size > 0) {
		object = memory_copy(change_object(c), size);
	}
	int code = object == NULL ? ERR_NO_MEMORY : array_put(a, &c->key, object);
	if (is_dip && code == 0)
		array_remove(a == &s->dips ? &s->stopped : &s->dips, &c->key);
	if (size == 0 && code == 0)
		c->owned = NULL;
	else if (size > 0 && code != 0)
		memory_free(object);
	return code;
}

static int apply_all(struct store *s, struct change_list *changes, uint64_t version)
{
	for (uint32_t i = 0; i < changes->n; i++)
		if (store_apply(s, &changes->items[i]) != 0)
			return ERR_NO_MEMORY;
	s->version = version;
	return 0;
}

int store_apply_update(struct store *s, struct change_list *changes, bool is_snapshot, uint64_t version)
{
	if (!is_snapshot)
		return apply_all(s, changes, version);
	struct store fresh;
	store_init(&fresh);
	int code = apply_all(&fresh, changes, version);
	if (code != 0) {
		store_fini(&fresh);
		return code;
	}
	store_fini(s);
	*s = fresh;
	return 0;
}

static const void *array_lookup(const struct store_array *a, const struct object_key *key)
{
	bool found;
	uint32_t i = array_find(a, key, &found);
	return found ? a->items[i] : NULL;
}

static const void *lookup(const struct store *s, const struct object_key *key)
{
	const void *object = array_lookup(array_of(s, key->kind), key);
	return object == NULL && key->kind == OBJECT_DIP ? array_lookup(&s->stopped, key) : object;
}

const struct vip_config *store_lookup_vip(const struct store *s, const struct ip_addr *vip)
{
	struct object_key key = object_key_of_addr(OBJECT_VIP, vip);
	return lookup(s, &key);
}

// No VIP lies inside the prefix of another, so only the last one that is not above the address can contain it.
const struct vip_config *store_match_vip(const struct store *s, const struct ip_addr *addr)
{
	const struct object_key key = object_key_of_addr(OBJECT_VIP, addr);
	bool found;
	const uint32_t i = array_find(&s->vips, &key, &found);
	if (found || i == 0)
		return found ? store_vip(s, i) : NULL;
	const struct ip_prefix prefix = vip_config_prefix(store_vip(s, i - 1));
	return ip_prefix_contains(&prefix, addr) ? store_vip(s, i - 1) : NULL;
}

const struct node_info *store_find_outside(const struct store *s, const struct ip_addr *addr)
{
	for (uint32_t i = 0; i < s->hosts.n; i++)
		if (outside_has_addr(&store_host(s, i)->outside, addr))
			return store_host(s, i);
	return NULL;
}

const struct node_info *store_lookup_mux(const struct store *s, const char *name)
{
	struct object_key key = object_key_of_name(OBJECT_MUX, name);
	return lookup(s, &key);
}

const struct node_info *store_lookup_host(const struct store *s, const char *name)
{
	struct object_key key = object_key_of_name(OBJECT_HOST, name);
	return lookup(s, &key);
}

void store_complete_mac(const struct store *s, struct dip_info *dip)
{
	for (uint32_t i = 0; i < s->dips.n && !dip_info_has_mac(dip); i++) {
		const struct dip_info *other = store_dip(s, i);
		if (strcmp(other->host, dip->host) == 0 && strcmp(other->interface, dip->interface) == 0 &&
		    strcmp(other->vm, dip->vm) == 0)
			memcpy(dip->mac, other->mac, sizeof dip->mac);
	}
}

const struct dip_info *store_lookup_dip(const struct store *s, const struct ip_addr *dip)
{
	struct object_key key = object_key_of_addr(OBJECT_DIP, dip);
	return array_lookup(&s->dips, &key);
}

const struct dip_info *store_lookup_address(const struct store *s, const struct ip_addr *dip)
{
	struct object_key key = object_key_of_addr(OBJECT_DIP, dip);
	return lookup(s, &key);
}

const char *store_owner(const struct store *s, const struct ip_addr *dip)
{
	const struct dip_policy *p = store_lookup_policy(s, dip);
	return p != NULL ? p->tenant : "";
}

const struct store_mark *store_binding_of(const struct store *s, const struct ip_addr *vip, uint32_t i)
{
	const struct object_key first = object_key_of_addr(OBJECT_BINDING, vip);
	bool found;
	const uint32_t at = array_find(&s->bindings, &first, &found) + i;
	const struct store_mark *mark = at < s->bindings.n ? store_mark_at(&s->bindings, at) : NULL;
	return mark != NULL && ip_addr_equal(&mark->key.addr, vip) ? mark : NULL;
}

bool store_is_disowned(const struct store *s, const struct ip_addr *vip, const struct ip_addr *dip)
{
	if (s->bindings.n == 0 || store_binding_of(s, vip, 0) == NULL)
		return false;
	const struct object_key key = object_key_of_binding(vip, dip);
	const struct store_mark *mark = lookup(s, &key);
	return mark != NULL && mark->info.is_disowned;
}

const struct dip_info *store_lookup_member(const struct store *s, const struct ip_addr *vip, const struct ip_addr *dip)
{
	return store_is_disowned(s, vip, dip) ? NULL : store_lookup_dip(s, dip);
}

const struct manager_info *store_lookup_manager(const struct store *s, uint64_t id)
{
	struct object_key key = object_key_of_manager(id);
	return lookup(s, &key);
}

const struct security_group *store_lookup_group(const struct store *s, const struct ip_addr *id)
{
	struct object_key key = object_key_of_addr(OBJECT_GROUP, id);
	return lookup(s, &key);
}

const struct dip_policy *store_lookup_policy(const struct store *s, const struct ip_addr *dip)
{
	struct object_key key = object_key_of_addr(OBJECT_DIP_POLICY, dip);
	return lookup(s, &key);
}

const struct grant *store_lookup_grant(const struct store *s, const struct identity *who)
{
	struct object_key key = object_key_of_identity(OBJECT_GRANT, who);
	return lookup(s, &key);
}

const struct standing *store_lookup_standing(const struct store *s, const struct identity *who)
{
	struct object_key key = object_key_of_identity(OBJECT_STANDING, who);
	return lookup(s, &key);
}

const struct quota *store_lookup_quota(const struct store *s, const char *tenant)
{
	struct object_key key = object_key_of_name(OBJECT_QUOTA, tenant);
	return lookup(s, &key);
}

const struct vip_history *store_lookup_history(const struct store *s, const struct ip_addr *vip)
{
	struct object_key key = object_key_of_addr(OBJECT_HISTORY, vip);
	return lookup(s, &key);
}

const struct store_mark *store_lookup_drain(const struct store *s, const struct ip_addr *dip, const struct ip_addr *vip)
{
	char text[IP_ADDR_TEXT_BYTES];
	struct object_key key = object_key_of_addr(OBJECT_DRAIN, dip);
	const struct store_mark *of_all = lookup(s, &key);
	if (of_all != NULL || s->drains.n == 0)
		return of_all;
	(void)text_copy(key.name, sizeof key.name, ip_addr_format(vip, text));
	return lookup(s, &key);
}

const struct store_mark *store_lookup_unhealthy(const struct store *s, const struct ip_addr *dip,
                                                const struct ip_addr *vip, const struct endpoint *e)
{
	if (s->unhealthy.n == 0)
		return NULL;
	struct object_key key = object_key_of_addr(OBJECT_UNHEALTHY, dip);
	endpoint_key_format(vip, e->protocol, e->port, key.name);
	return lookup(s, &key);
}

const struct store_mark *store_lookup_closed_port(const struct store *s, const struct ip_addr *dip)
{
	if (s->unhealthy.n == 0)
		return NULL;
	struct object_key key = object_key_of_addr(OBJECT_UNHEALTHY, dip);
	return lookup(s, &key);
}

static const struct store_mark *lookup_gone(const struct store *s, const char *host, const struct dip_info *dip)
{
	struct object_key key = object_key_of_name(OBJECT_HOST_GONE, host);
	const struct store_mark *mark = lookup(s, &key);
	const struct ip_addr *way = dip_info_has_via(dip) ? &dip->via : &dip->dip;
	bool is_meant = mark != NULL && (mark->info.family == 0 || (mark->info.family == 4) == ip_addr_is_v4(way));
	return is_meant ? mark : NULL;
}

const struct store_mark *store_lookup_gone_host(const struct store *s, const struct ip_addr *dip)
{
	const struct dip_info *info = s->gone_hosts.n == 0 ? NULL : store_lookup_dip(s, dip);
	if (info == NULL)
		return NULL;
	const struct store_mark *own = lookup_gone(s, info->host, info);
	if (s->schema < SCHEMA_OWNERS || info->move.first_host[0] == '\0')
		return own;
	const struct store_mark *first = lookup_gone(s, info->move.first_host, info);
	return first != NULL && first->info.silence > (own != NULL ? own->info.silence : HOST_REACHED) ? first : own;
}

const struct store_mark *store_lookup_vip_mark(const struct store *s, enum object_kind kind, const struct ip_addr *vip)
{
	struct object_key key = object_key_of_addr(kind, vip);
	const struct store_mark *of_operator = lookup(s, &key);
	if (of_operator != NULL || array_of(s, kind)->n == 0)
		return of_operator;
	(void)text_copy(key.name, sizeof key.name, VIP_MARK_OF_LEADER);
	return lookup(s, &key);
}

const struct store_mark *store_lookup_mark(const struct store *s, const struct object_key *key)
{
	return lookup(s, key);
}

int store_get_change(const struct store *s, const struct object_key *key, struct change *ret_change)
{
	struct change c = { .key = *key };
	const struct single *single = single_of(key->kind);
	const size_t size = object_type_of(key->kind)->size;
	const void *object = single != NULL ? (const char *)s + single->value : lookup(s, key);
	c.is_delete = single != NULL ? !*((const bool *)s + single->has) : object == NULL;
	if (object != NULL && object_is_mark(key->kind))
		c.mark = ((const struct store_mark *)object)->info;
	else if (object != NULL && size > 0)
		memcpy(change_object(&c), object, size);
	else if (object != NULL)
		c.owned = (void *)(uintptr_t)object;
	if (size == 0)
		return change_copy(&c, ret_change);
	*ret_change = c;
	return 0;
}

static int append_object(const struct store *s, const struct object_key *key, struct change_list *list)
{
	struct change c;
	int code = store_get_change(s, key, &c);
	return code != 0 ? code : change_list_append(list, &c);
}

int store_get_all(const struct store *s, struct change_list *ret_list)
{
	struct change_list list = { 0 };
	int code = 0;
	for (int i = 0; code == 0 && i < N_SINGLES; i++) {
		struct object_key key = { .kind = singles[i].kind };
		if (*((const bool *)s + singles[i].has))
			code = append_object(s, &key, &list);
	}
	for (int k = 0; code == 0 && k < N_KINDS; k++) {
		const struct store_array *a = array_at(s, &kinds[k]);
		for (uint32_t i = 0; code == 0 && i < a->n; i++) {
			struct object_key key = key_of(kinds[k].kind, a->items[i]);
			code = append_object(s, &key, &list);
		}
	}
	if (code != 0) {
		change_list_fini(&list);
		return code;
	}
	*ret_list = list;
	return 0;
}

bool store_equal(const struct store *a, const struct store *b)
{
	if (a->version != b->version || a->has_cluster != b->has_cluster || a->has_settings != b->has_settings ||
	    a->has_keys != b->has_keys)
		return false;
	if (!fields_equal(&cluster_record, &a->cluster, &b->cluster) ||
	    !cluster_settings_equal(&a->settings, &b->settings) || !cluster_keys_equal(&a->keys, &b->keys))
		return false;
	for (int k = 0; k < N_KINDS; k++) {
		const struct store_array *x = array_at(a, &kinds[k]);
		const struct store_array *y = array_at(b, &kinds[k]);
		if (x->n != y->n)
			return false;
		for (uint32_t i = 0; i < x->n; i++)
			if (!objects_equal(kinds[k].kind, x->items[i], y->items[i]))
				return false;
	}
	return true;
}
