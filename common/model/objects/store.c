#include "common/model/objects/store.h"

#include <string.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/base/yield.h"
#include "common/model/fields.h"
#include "common/model/stored_causes.h"
#include "common/model/replay/old_schemas.h"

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
	{ OBJECT_NETWORK, offsetof(struct store, networks) },
	{ OBJECT_BLOCK_REST, offsetof(struct store, block_rests) },
	{ OBJECT_LOCATOR_REST, offsetof(struct store, locator_rests) },
	{ OBJECT_FREED_POLICY, offsetof(struct store, freed_policies) },
	{ OBJECT_FORMER_DIP, offsetof(struct store, former_dips) },
	{ OBJECT_GRANT, offsetof(struct store, grants) },
	{ OBJECT_STANDING, offsetof(struct store, standings) },
	{ OBJECT_QUOTA, offsetof(struct store, quotas) },
	{ OBJECT_POOL, offsetof(struct store, pools) },
	{ OBJECT_REST, offsetof(struct store, rests) },
	{ OBJECT_TOKEN, offsetof(struct store, tokens) },
	{ OBJECT_JOIN, offsetof(struct store, joins) },
	{ OBJECT_ACCESS, offsetof(struct store, access) },
	{ OBJECT_GATEWAY, offsetof(struct store, gateways) },
};
enum { N_KINDS = sizeof kinds / sizeof *kinds };

static struct paged_array *array_at(const struct store *s, const struct kind *k)
{
	return (struct paged_array *)((char *)(uintptr_t)s + k->array);
}

static struct paged_array *array_of(const struct store *s, enum object_kind kind)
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

// Where objects have their key, and its value.
struct key_part {
	size_t offset;
	const void *value;
};

static inline int compare_addr(const void *key, const void *item)
{
	const struct key_part *part = key;
	return ip_addr_compare(part->value, (const void *)(*(const char *const *)item + part->offset));
}

static inline int compare_name(const void *key, const void *item)
{
	const struct key_part *part = key;
	return strcmp(part->value, *(const char *const *)item + part->offset);
}

static int compare_key(const void *of_key, const void *item)
{
	const struct object_key *key = of_key;
	if (object_is_mark(key->kind))
		return object_key_compare(key, &(*(const struct store_mark *const *)item)->key);
	return strcmp(key->name, key_of(key->kind, *(const void *const *)item).name);
}

static void destroy_object(enum object_kind kind, void *object)
{
	if (object_type_of(kind)->size == 0)
		object_destroy(kind, object);
	else
		memory_free(object);
}

size_t store_object_bytes(const struct store *s, enum object_kind kind)
{
	return kind == OBJECT_DIP && s->has_brief_dips ? DIP_BRIEF_BYTES : object_type_of(kind)->size;
}

static bool brief_dips_equal(const struct dip_info *a, const struct dip_info *b)
{
	if (!ip_addr_equal(&a->locator, &b->locator) || a->locator_stage != b->locator_stage)
		return false;
	return ip_addr_equal(&a->dip, &b->dip) && strcmp(a->host, b->host) == 0 && ip_addr_equal(&a->via, &b->via);
}

static bool objects_equal(enum object_kind kind, const void *a, const void *b, bool is_brief)
{
	if (kind == OBJECT_DIP && is_brief)
		return brief_dips_equal(a, b);
	if (kind == OBJECT_VIP)
		return vip_config_equal(a, b) && vip_is_announced_alike(a, b);
	if (kind == OBJECT_HISTORY)
		return vip_history_equal(a, b);
	if (!object_is_mark(kind))
		return fields_equal(object_type_of(kind)->record, a, b);
	const struct store_mark *x = a;
	const struct store_mark *y = b;
	return object_key_equal(&x->key, &y->key) && fields_equal(&mark_record, &x->info, &y->info);
}

// ---- views ----

struct retired {
	enum object_kind kind;
	void *object;
};

// The time from one store_freeze to the next. Objects that leave the store in it live until its view and all earlier ones have ended.
struct store_epoch {
	uint32_t n_users; // its view, the epoch before it, and the store while this is its last
	struct store_epoch *next;
	uint32_t n_retired;
	uint32_t capacity;
	struct retired *retired;
	struct store remains; // of a store that has ended in it
};

static void free_arrays(struct store *s)
{
	for (int k = 0; k < N_KINDS; k++) {
		struct paged_array *a = array_at(s, &kinds[k]);
		for (uint32_t i = 0; !s->is_view && i < a->n; i++)
			destroy_object(kinds[k].kind, paged_array_at(a, i));
		paged_array_fini(a);
	}
}

static void release(struct store_epoch *e)
{
	while (e != NULL && --e->n_users == 0) {
		struct store_epoch *next = e->next;
		for (uint32_t i = 0; i < e->n_retired; i++)
			destroy_object(e->retired[i].kind, e->retired[i].object);
		free_arrays(&e->remains);
		memory_free(e->retired);
		memory_free(e);
		e = next;
	}
}

void store_fini(struct store *s)
{
	if (s->is_view || s->epoch == NULL)
		free_arrays(s);
	else
		s->epoch->remains = *s;
	release(s->epoch);
	store_init(s);
}

int store_freeze(const struct store *s, struct store *ret_view)
{
	CHECK(!s->is_view);
	struct store view = *s;
	view.is_view = true;
	view.epoch = memory_array(1, sizeof *view.epoch);
	int code = view.epoch == NULL ? ERR_NO_MEMORY : 0;
	for (int k = 0; k < N_KINDS; k++) {
		*array_at(&view, &kinds[k]) = (struct paged_array){ 0 };
		if (code == 0)
			code = paged_array_copy(array_at(s, &kinds[k]), array_at(&view, &kinds[k]));
	}
	if (code != 0) {
		free_arrays(&view);
		memory_free(view.epoch);
		return code;
	}
	view.epoch->n_users = 2 + (s->epoch != NULL);
	if (s->epoch != NULL)
		s->epoch->next = view.epoch;
	release(s->epoch);
	((struct store *)(uintptr_t)s)->epoch = view.epoch; // no object changes
	*ret_view = view;
	return 0;
}

// Makes room for the one object that a change may retire.
static int prepare_retirement(struct store *s)
{
	struct store_epoch *e = s->epoch;
	if (e == NULL || e->n_users == 1) {
		release(e);
		s->epoch = NULL;
		return 0;
	}
	struct retired *retired = memory_grow(e->retired, e->n_retired, &e->capacity, sizeof *retired);
	if (retired == NULL)
		return ERR_NO_MEMORY;
	e->retired = retired;
	return 0;
}

static void retire(struct store *s, enum object_kind kind, void *object)
{
	if (s->epoch == NULL)
		destroy_object(kind, object);
	else
		s->epoch->retired[s->epoch->n_retired++] = (struct retired){ kind, object };
}

// ---- changes and lookups ----

// The index of the key, or where it would be put.
static uint32_t array_find(const struct paged_array *a, const struct object_key *key, void **ret_object)
{
	const struct object_type *type = object_type_of(key->kind);
	yield_point(); // all long work on a store searches it
	if (type->addr != NO_PART)
		return paged_array_find(a, &(struct key_part){ type->addr, &key->addr }, compare_addr, ret_object);
	if (type->key_name != NO_PART)
		return paged_array_find(a, &(struct key_part){ type->key_name, key->name }, compare_name, ret_object);
	return paged_array_find(a, key, compare_key, ret_object);
}

const struct paged_array *store_objects(const struct store *s, enum object_kind kind)
{
	return array_of(s, kind);
}

uint32_t store_seek(const struct paged_array *objects, const struct object_key *key)
{
	void *ignored;
	return array_find(objects, key, &ignored);
}

static int array_put(struct store *s, struct paged_array *a, const struct object_key *key, void *object)
{
	void *old;
	const uint32_t i = array_find(a, key, &old);
	if (old == NULL)
		return paged_array_insert(a, i, object);
	retire(s, key->kind, old);
	paged_array_set(a, i, object);
	return 0;
}

static void array_remove(struct store *s, struct paged_array *a, const struct object_key *key)
{
	void *old;
	const uint32_t i = array_find(a, key, &old);
	if (old == NULL)
		return;
	retire(s, key->kind, old);
	paged_array_remove(a, i);
}

int store_apply(struct store *s, struct change *c)
{
	const struct single *single = single_of(c->key.kind);
	if (single != NULL) {
		apply_single(s, single, c);
		return 0;
	}
	CHECK(!s->is_view);
	if (prepare_retirement(s) != 0)
		return ERR_NO_MEMORY;
	const bool is_dip = c->key.kind == OBJECT_DIP;
	struct paged_array *a = is_dip && !c->is_delete && c->dip.is_stopped ? &s->stopped : array_of(s, c->key.kind);
	if (c->is_delete) {
		array_remove(s, a, &c->key);
		if (is_dip)
			array_remove(s, &s->stopped, &c->key);
		return 0;
	}
	const size_t size = store_object_bytes(s, c->key.kind);
	struct store_mark mark = { .key = c->key };
	void *object = c->owned;
	if (object_is_mark(c->key.kind)) {
		mark.info = c->mark;
		object = memory_copy(&mark, sizeof mark);
	} else if (size > 0) {
		object = memory_copy(change_object(c), size);
	}
	int code = object == NULL ? ERR_NO_MEMORY : array_put(s, a, &c->key, object);
	if (is_dip && code == 0)
		array_remove(s, a == &s->dips ? &s->stopped : &s->dips, &c->key);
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
	fresh.has_brief_dips = s->has_brief_dips;
	int code = apply_all(&fresh, changes, version);
	if (code != 0) {
		store_fini(&fresh);
		return code;
	}
	store_fini(s);
	*s = fresh;
	return 0;
}

static const void *array_lookup(const struct paged_array *a, const struct object_key *key)
{
	void *object;
	(void)array_find(a, key, &object);
	return object;
}

static const void *lookup(const struct store *s, const struct object_key *key)
{
	const void *object = array_lookup(array_of(s, key->kind), key);
	return object == NULL && key->kind == OBJECT_DIP ? array_lookup(&s->stopped, key) : object;
}

const void *store_lookup(const struct store *s, const struct object_key *key)
{
	const struct single *single = single_of(key->kind);
	if (single == NULL)
		return lookup(s, key);
	return *((const bool *)s + single->has) ? (const char *)s + single->value : NULL;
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
	void *exact;
	const uint32_t i = array_find(&s->vips, &key, &exact);
	if (exact != NULL || i == 0)
		return exact;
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

bool store_concerns_sharing(const struct store *s, const struct change *c)
{
	if (c->key.kind != OBJECT_DIP || replays_before(s, SCHEMA_STAYS))
		return false;
	if (!c->is_delete && (dip_info_is_shared(&c->dip) || c->dip.sharing.step != SHARING_NONE))
		return true;
	const struct dip_info *old = store_lookup_address(s, &c->key.addr);
	return old != NULL && dip_info_is_shared(old) && !change_names_network(c);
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

const char *store_document_tenant(const struct store *s, const struct ip_addr *id)
{
	const struct vip_config *vip = store_lookup_vip(s, id);
	if (vip != NULL)
		return vip->tenant;
	const struct security_group *group = store_lookup_group(s, id);
	if (group != NULL)
		return group->tenant;
	const struct network *network = store_lookup_network(s, id);
	return network != NULL ? network->tenant : NULL;
}

const char *store_owner(const struct store *s, const struct ip_addr *dip)
{
	const struct dip_policy *p = store_lookup_policy(s, dip);
	return p != NULL ? p->tenant : "";
}

const struct store_mark *store_binding_of(const struct store *s, const struct ip_addr *vip, uint32_t i)
{
	const struct object_key first = object_key_of_addr(OBJECT_BINDING, vip);
	const uint32_t at = store_seek(&s->bindings, &first) + i;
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
	const struct dip_info *member = store_lookup_dip(s, dip);
	return member != NULL && !store_is_disowned(s, vip, dip) ? member : NULL;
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

const struct network *store_lookup_network(const struct store *s, const struct ip_addr *id)
{
	struct object_key key = object_key_of_addr(OBJECT_NETWORK, id);
	return lookup(s, &key);
}

const struct dip_policy *store_lookup_policy(const struct store *s, const struct ip_addr *dip)
{
	struct object_key key = object_key_of_addr(OBJECT_DIP_POLICY, dip);
	return lookup(s, &key);
}

const struct pool *store_lookup_pool(const struct store *s, const char *name)
{
	struct object_key key = object_key_of_name(OBJECT_POOL, name);
	return lookup(s, &key);
}

const struct pool_rest *store_lookup_rest(const struct store *s, const struct ip_addr *addr)
{
	struct object_key key = object_key_of_addr(OBJECT_REST, addr);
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

// A view without a leader has marks only for whole addresses.
const struct store_mark *store_lookup_backend_health(const struct store *s, const struct ip_addr *vip,
                                                     const struct endpoint *e, const struct endpoint_dip *d)
{
	const struct store_mark *of_address = store_lookup_unhealthy(s, &d->dip, vip, e);
	if (of_address != nullptr || s->unhealthy.n == 0 || !endpoint_dip_is_instance(e, d))
		return of_address;
	struct object_key key = object_key_of_addr(OBJECT_UNHEALTHY, &d->dip);
	health_key_format(vip, e->protocol, e->port, d->port, key.name);
	return lookup(s, &key);
}

static bool rule_admits(const struct group_rule *rule, const struct endpoint *e, const struct endpoint_dip *d)
{
	const struct traffic *t = &rule->traffic;
	if (rule->direction != RULE_IN || (t->peers.is_set && !ip_addr_is_same_family(&t->peers.prefix.addr, &d->dip)))
		return false;
	if (e->protocol != TRAFFIC_TCP && e->protocol != TRAFFIC_UDP)
		return t->protocol != TRAFFIC_TCP && t->protocol != TRAFFIC_UDP && t->protocol != TRAFFIC_ICMP;
	const uint16_t first = e->last_port != 0 ? e->port : d->port;
	const uint16_t last = e->last_port != 0 ? e->last_port : d->port;
	return (t->protocol == TRAFFIC_ANY || t->protocol == e->protocol) &&
	       (t->first_port == 0 || (t->first_port <= last && first <= t->last_port));
}

bool store_groups_block(const struct store *s, const struct endpoint *e, const struct endpoint_dip *d)
{
	const struct dip_policy *p = store_lookup_policy(s, &d->dip);
	if (p == NULL || p->n_groups == 0)
		return false;
	for (uint32_t i = 0; i < p->n_groups; i++) {
		const struct security_group *g = store_lookup_group(s, &p->groups[i]);
		if (g == NULL)
			return false;
		for (uint32_t k = 0; k < g->n_rules; k++)
			if (rule_admits(&g->rules[k], e, d))
				return false;
	}
	return true;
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
	if (replays_before(s, SCHEMA_OWNERS) || info->move.first_host[0] == '\0')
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

// Makes *c a put of the object, or a delete if that is NULL.
static void borrow(const struct store *s, const struct object_key *key, const void *object, struct change *c)
{
	const size_t size = store_object_bytes(s, key->kind);
	*c = (struct change){ .key = *key, .is_delete = object == NULL };
	if (object != NULL && object_is_mark(key->kind))
		c->mark = ((const struct store_mark *)object)->info;
	else if (object != NULL && size > 0)
		memcpy(change_object(c), object, size);
	else
		c->owned = (void *)(uintptr_t)object;
}

static void borrow_single(const struct store *s, const struct single *single, struct change *c)
{
	borrow(s, &(struct object_key){ .kind = single->kind }, (const char *)s + single->value, c);
	c->is_delete = !*((const bool *)s + single->has);
}

int store_get_change(const struct store *s, const struct object_key *key, struct change *ret_change)
{
	struct change c;
	const struct single *single = single_of(key->kind);
	if (single != NULL)
		borrow_single(s, single, &c);
	else
		borrow(s, key, lookup(s, key), &c);
	return change_copy(&c, ret_change);
}

bool store_walk(const struct store *s, struct store_cursor *cursor, struct change *ret_borrowed)
{
	while (cursor->array < N_SINGLES) {
		borrow_single(s, &singles[cursor->array++], ret_borrowed);
		if (!ret_borrowed->is_delete)
			return true;
	}
	for (; cursor->array < N_SINGLES + N_KINDS; cursor->array++, cursor->index = 0) {
		const struct kind *k = &kinds[cursor->array - N_SINGLES];
		if (cursor->index < array_at(s, k)->n) {
			const void *object = store_at(array_at(s, k), cursor->index++);
			const struct object_key key = key_of(k->kind, object);
			borrow(s, &key, object, ret_borrowed);
			return true;
		}
	}
	return false;
}

uint32_t store_rank(const struct store *s, const struct object_key *key)
{
	uint32_t n = 0;
	for (int i = 0; i < N_SINGLES; i++) {
		const bool has = *((const bool *)s + singles[i].has);
		if (has && singles[i].kind == key->kind)
			return n;
		n += has;
	}
	for (int k = 0; k < N_KINDS; k++) {
		const struct paged_array *a = array_at(s, &kinds[k]);
		void *object = NULL;
		const uint32_t i = kinds[k].kind == key->kind ? array_find(a, key, &object) : 0;
		if (object != NULL)
			return n + i;
		n += a->n;
	}
	return UINT32_MAX;
}

bool store_holds(const struct store *s, const struct change *c)
{
	const enum object_kind kind = c->key.kind;
	if (c->is_delete || object_is_mark(kind) || single_of(kind) != NULL)
		return false;
	const void *object = lookup(s, &c->key);
	return object != NULL &&
	       objects_equal(kind, object, object_type_of(kind)->size > 0 ? change_object(c) : c->owned, s->has_brief_dips);
}

int store_get_all(const struct store *s, struct change_list *ret_list)
{
	struct change_list list = { 0 };
	struct store_cursor cursor = { 0 };
	struct change borrowed;
	int code = 0;
	while (code == 0 && store_walk(s, &cursor, &borrowed)) {
		struct change c;
		code = change_copy(&borrowed, &c);
		if (code == 0)
			code = change_list_append(&list, &c);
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
		const struct paged_array *x = array_at(a, &kinds[k]);
		const struct paged_array *y = array_at(b, &kinds[k]);
		if (x->n != y->n)
			return false;
		for (uint32_t i = 0; i < x->n; i++)
			if (!objects_equal(kinds[k].kind, store_at(x, i), store_at(y, i), a->has_brief_dips || b->has_brief_dips))
				return false;
	}
	return true;
}

bool store_mark_is_awaited(const struct store_mark *gone)
{
	return gone != NULL && cause_read_mark(gone->info.cause) == MARK_CAUSE_AWAITED;
}

const struct store_mark *store_lookup_evacuation(const struct store *s, const struct ip_addr *dip)
{
	const struct object_key key = object_key_of_addr(OBJECT_DRAIN, dip);
	const struct store_mark *drain = store_lookup_mark(s, &key);
	return drain != NULL && cause_read_mark(drain->info.cause) == MARK_CAUSE_EVACUATION ? drain : NULL;
}
