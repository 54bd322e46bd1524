#include "manager/core/state/vip_versions.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/model/pools/vip_name.h"
#include "manager/core/trust/share.h"

void vip_versions_init(struct vip_versions *v)
{
	*v = (struct vip_versions){ .limit_bytes = VERSIONS_BYTES };
}

static struct vip_trail *trail_at(const struct vip_versions *v, uint32_t i)
{
	return paged_array_at(&v->trails, i);
}

static void node_destroy(struct version_node *node)
{
	if (node->n_more_owners-- > 0)
		return;
	vip_version_fini(&node->v);
	memory_free(node);
}

void vip_versions_fini(struct vip_versions *v)
{
	for (uint32_t i = 0; i < v->trails.n; i++) {
		for (uint32_t k = 0; k < trail_at(v, i)->n; k++)
			node_destroy(trail_at(v, i)->nodes[k]);
		memory_free(trail_at(v, i));
	}
	paged_array_fini(&v->trails);
	addr_index_fini(&v->deletions);
	addr_index_fini(&v->past_names);
	name_table_fini(&v->shares);
	vip_versions_init(v);
}

uint32_t vip_config_weight(const struct vip_config *vip)
{
	uint32_t n = 256 + 16 * vip->n_snat_dips + (uint32_t)sizeof(struct label) * vip->n_labels;
	for (uint32_t i = 0; i < vip->n_endpoints; i++)
		n += 256 + 24 * vip->endpoints[i].n_dips + 640 * vip->endpoints[i].n_own_probes;
	return n;
}

// ---- the trails ----

// The index of the VIP, or where it would be put.
static uint32_t find(const struct vip_versions *v, const struct ip_addr *vip)
{
	void *found;
	return paged_array_find(&v->trails, vip, ip_addr_compare_pointed, &found);
}

const struct vip_trail *vip_versions_lookup(const struct vip_versions *v, const struct ip_addr *vip)
{
	return paged_array_lookup(&v->trails, vip, ip_addr_compare_pointed);
}

// NULL when memory is short.
static struct vip_trail *make_trail(struct vip_versions *v, const struct ip_addr *vip)
{
	void *t;
	const uint32_t i = paged_array_find(&v->trails, vip, ip_addr_compare_pointed, &t);
	if (t != NULL)
		return t;
	t = memory_copy(&(struct vip_trail){ .vip = *vip }, sizeof(struct vip_trail));
	if (t != NULL && paged_array_insert(&v->trails, i, t) == 0)
		return t;
	memory_free(t);
	return NULL;
}

// Of a trail that has nothing but its deletion.
static void remove_trail(struct vip_versions *v, uint32_t i)
{
	struct vip_trail *t = trail_at(v, i);
	addr_index_remove(&v->deletions, t->nodes[0]->v.time_ms, &t->vip);
	paged_array_remove(&v->trails, i);
	node_destroy(t->nodes[0]);
	memory_free(t);
}

// ---- past names ----

// Only a name with a slash has a second meaning, TENANT/NAME, so nobody asks for the others. 0: it is not indexed.
static uint64_t name_key_of(const struct version_node *node)
{
	if (node->v.config == NULL || strchr(node->v.config->name, '/') == NULL)
		return 0;
	const struct ip_addr id = vip_name_id("", node->v.config->name);
	return addr_index_key_of_addr(&id);
}

// The place of the last past version with this name, or -1.
static int find_last_named(const struct vip_trail *t, uint64_t key)
{
	int i = (int)t->n - 1;
	while (i >= 0 && name_key_of(t->nodes[i]) != key)
		i--;
	return i;
}

static int index_name(struct vip_versions *v, const struct version_node *node)
{
	const uint64_t key = name_key_of(node);
	return key != 0 ? addr_index_insert(&v->past_names, key, &node->v.vip) : 0;
}

static void unindex_first_name(struct vip_versions *v, const struct vip_trail *t)
{
	const uint64_t key = name_key_of(t->nodes[0]);
	if (key != 0 && find_last_named(t, key) == 0)
		addr_index_remove(&v->past_names, key, &t->vip);
}

const struct vip_version *vip_versions_next_named(const struct vip_versions *v, const struct ip_addr *name_id,
                                                  uint64_t now_ms, uint32_t *cursor)
{
	const uint64_t key = addr_index_key_of_addr(name_id);
	for (const struct ip_addr *vip; (vip = addr_index_at(&v->past_names, key, (*cursor)++)) != NULL;) {
		const struct vip_trail *t = vip_versions_lookup(v, vip);
		const int i = find_last_named(t, key);
		if (i >= 0 && i + 1 < (int)t->n && now_ms < t->nodes[i + 1]->v.time_ms + VERSIONS_DELETED_MS)
			return &t->nodes[i]->v;
	}
	return NULL;
}

// ---- what is past ----

static bool is_counted(const struct version_node *node)
{
	return !ip_addr_equal(&node->v.vip, &vip_version_settings_id);
}

static void list_push(struct version_list *list, enum version_list_kind k, struct version_node *node)
{
	node->older[k] = list->newest;
	*(list->newest != NULL ? &list->newest->newer[k] : &list->oldest) = node;
	list->newest = node;
}

static void list_remove(struct version_list *list, enum version_list_kind k, struct version_node *node)
{
	*(node->older[k] != NULL ? &node->older[k]->newer[k] : &list->oldest) = node->newer[k];
	*(node->newer[k] != NULL ? &node->newer[k]->older[k] : &list->newest) = node->older[k];
}

static void resize_share(struct vip_versions *v, struct version_share *share, uint64_t n_bytes)
{
	share->n_bytes = n_bytes;
	if (share->is_large == (n_bytes > v->limit_bytes / VERSIONS_SHARE))
		return;
	share->is_large = !share->is_large;
	struct version_share **at = &v->large;
	while (*at != NULL && *at != share)
		at = &(*at)->next_large;
	*at = share->is_large ? share : share->next_large;
	share->next_large = NULL;
}

// Returns the bytes that a network or a pool counts.
static uint32_t weigh_other_kinds(const struct vip_version *v)
{
	if (v->network != NULL)
		return 1024 + 48 * v->network->n_routes;
	if (v->pool == NULL)
		return 0;
	uint32_t n_names = v->pool->n_tenants;
	for (uint32_t i = 0; i < v->pool->n_advertisements; i++) {
		const struct advertisement *a = &v->pool->advertisements[i];
		n_names += 8 + a->n_muxes + a->n_interfaces + a->n_peers + a->n_communities;
	}
	return 256 + 32 * v->pool->n_ranges + 64 * n_names;
}

// Of a past one that link_past has counted.
static int join_share(struct vip_versions *v, struct version_node *node)
{
	const char *tenant = vip_version_tenant(&node->v);
	node->share = name_table_insert(&v->shares, tenant != NULL ? tenant : "", sizeof *node->share);
	if (node->share == NULL)
		return ERR_NO_MEMORY;
	v->n_bytes -= node->n_bytes;
	node->n_bytes = 128 + share_document_bytes(node->v.config, node->v.group) + weigh_other_kinds(&node->v);
	v->n_bytes += node->n_bytes;
	list_push(&node->share->past, VERSIONS_OF_TENANT, node);
	resize_share(v, node->share, node->share->n_bytes + node->n_bytes);
	return 0;
}

int vip_versions_begin_shares(struct vip_versions *v)
{
	if (v->has_shares)
		return 0;
	v->has_shares = true;
	for (struct version_node *node = v->past.oldest; node != NULL; node = node->newer[VERSIONS_OF_ALL])
		if (join_share(v, node) != 0)
			return ERR_NO_MEMORY;
	return 0;
}

static void link_past(struct vip_versions *v, struct version_node *node)
{
	if (!is_counted(node))
		return;
	node->n_bytes = 128 + (node->v.config != NULL ? vip_config_weight(node->v.config) : 0) +
	                (node->v.group != NULL ? security_group_weight(node->v.group) : 0) + weigh_other_kinds(&node->v);
	v->n_bytes += node->n_bytes;
	list_push(&v->past, VERSIONS_OF_ALL, node);
}

static void unlink_past(struct vip_versions *v, struct version_node *node)
{
	struct version_share *share = node->share;
	if (!is_counted(node))
		return;
	v->n_bytes -= node->n_bytes;
	list_remove(&v->past, VERSIONS_OF_ALL, node);
	if (share == NULL)
		return;
	list_remove(&share->past, VERSIONS_OF_TENANT, node);
	resize_share(v, share, share->n_bytes - node->n_bytes);
	if (share->n_bytes == 0)
		name_table_remove(&v->shares, share);
}

// Names break ties, since the order of the list differs on a replica that began with a snapshot.
static const struct version_node *next_to_go(const struct vip_versions *v)
{
	const struct version_share *largest = v->large;
	for (const struct version_share *s = largest; s != NULL; s = s->next_large)
		if (s->n_bytes > largest->n_bytes || (s->n_bytes == largest->n_bytes && strcmp(s->tenant, largest->tenant) < 0))
			largest = s;
	return largest != NULL ? largest->past.oldest : v->past.oldest;
}

// The oldest of a trail is always one that became past before the others of it.
static void drop_first(struct vip_versions *v, struct vip_trail *t)
{
	unindex_first_name(v, t);
	unlink_past(v, t->nodes[0]);
	node_destroy(t->nodes[0]);
	t->n--;
	memmove(t->nodes, t->nodes + 1, t->n * sizeof *t->nodes);
}

// A deletion of which nothing is known any more is nothing to keep.
static void drop_oldest(struct vip_versions *v)
{
	uint32_t i = find(v, &next_to_go(v)->v.vip);
	struct vip_trail *t = trail_at(v, i);
	drop_first(v, t);
	if (t->n > 1 || !t->nodes[0]->v.is_delete)
		return;
	remove_trail(v, i);
}

// ---- appending ----

static struct version_node *make_node(const struct vip_version *from)
{
	struct version_node *node = memory_array(1, sizeof *node);
	if (node == NULL)
		return NULL;
	node->v = vip_version_bare(from);
	return node;
}

// The one that was present becomes past, with what it was. It gets a new node, since a view may read the old one.
static int retire(struct vip_versions *v, struct vip_trail *t, struct vip_version *before)
{
	struct version_node *present = make_node(vip_trail_present(t));
	if (present == NULL) {
		vip_version_fini(before);
		return ERR_NO_MEMORY;
	}
	node_destroy(t->nodes[t->n - 1]);
	t->nodes[t->n - 1] = present;
	present->v.config = before->config;
	present->v.group = before->group;
	present->v.network = before->network;
	present->v.pool = before->pool;
	present->v.settings = before->settings;
	addr_index_remove(&v->deletions, present->v.time_ms, &t->vip);
	link_past(v, present);
	if (index_name(v, present) != 0)
		return ERR_NO_MEMORY;
	return v->has_shares && is_counted(present) ? join_share(v, present) : 0;
}

static int note_deletion(struct vip_versions *v, const struct vip_version *present)
{
	return present->is_delete ? addr_index_insert(&v->deletions, present->time_ms, &present->vip) : 0;
}

// A version before the first one that was noted.
static int begin_trail(struct vip_trail *t)
{
	struct vip_version unknown = { .vip = t->vip, .version = VERSION_UNKNOWN };
	t->nodes[0] = make_node(&unknown);
	if (t->nodes[0] == NULL)
		return ERR_NO_MEMORY;
	t->n = 1;
	return 0;
}

// `before`: has the configuration only.
static int append(struct vip_versions *v, const struct vip_version *next, struct vip_version *before)
{
	const bool is_new = !vip_version_has_document(before);
	struct vip_trail *t = make_trail(v, &next->vip);
	struct version_node *node = make_node(next);
	bool ok = t != NULL && node != NULL && (is_new || t->n > 0 || begin_trail(t) == 0);
	if (!ok) {
		memory_free(node);
		vip_version_fini(before);
		return ERR_NO_MEMORY;
	}
	if (t->n > 0 && retire(v, t, before) != 0) {
		memory_free(node);
		return ERR_NO_MEMORY;
	}
	if (t->n == VERSIONS_KEPT + 1)
		drop_first(v, t);
	t->nodes[t->n++] = node;
	if (note_deletion(v, next) != 0)
		return ERR_NO_MEMORY;
	while (v->n_bytes > v->limit_bytes && v->past.oldest != NULL)
		drop_oldest(v);
	return 0;
}

int vip_versions_append(struct vip_versions *v, const struct vip_version *next, enum object_kind kind, void *before)
{
	struct vip_version past = { 0 };
	vip_version_set_document(&past, kind, before);
	return append(v, next, &past);
}

// Each version gets a new node, since a view may read the old one. The settings are in no list of past versions.
int vip_versions_write_inherited(struct vip_versions *v, struct inherited inherited)
{
	struct vip_trail *t = paged_array_lookup(&v->trails, &vip_version_settings_id, ip_addr_compare_pointed);
	for (uint32_t i = 0; t != NULL && i + 1 < t->n; i++) {
		const struct vip_version *past = &t->nodes[i]->v;
		if (past->settings == NULL)
			continue;
		struct version_node *node = make_node(past);
		if (node != NULL)
			node->v.settings = memory_copy(past->settings, sizeof *past->settings);
		if (node == NULL || node->v.settings == NULL) {
			memory_free(node);
			return ERR_NO_MEMORY;
		}
		inherited_apply(inherited, node->v.settings);
		node_destroy(t->nodes[i]);
		t->nodes[i] = node;
	}
	return 0;
}

void vip_versions_expire(struct vip_versions *v, uint64_t now_ms)
{
	const struct addr_pair *first;
	while ((first = addr_index_pair(&v->deletions, 0)) != NULL && now_ms >= first->key + VERSIONS_DELETED_MS) {
		const uint32_t i = find(v, &first->addr);
		struct vip_trail *t = trail_at(v, i);
		while (t->n > 1)
			drop_first(v, t);
		remove_trail(v, i);
	}
}

// ---- asking ----

const struct vip_version *vip_versions_find(const struct vip_versions *v, const struct ip_addr *vip, uint64_t version)
{
	const struct vip_trail *t = vip_versions_lookup(v, vip);
	for (uint32_t i = 0; t != NULL && i < t->n; i++)
		if (t->nodes[i]->v.version == version)
			return &t->nodes[i]->v;
	return NULL;
}

uint64_t vip_versions_present(const struct vip_versions *v, const struct ip_addr *vip, bool is_there)
{
	const struct vip_trail *t = vip_versions_lookup(v, vip);
	if (t == NULL)
		return is_there ? VERSION_UNKNOWN : 0;
	return vip_trail_present(t)->is_delete ? 0 : vip_trail_present(t)->version;
}

// ---- snapshots ----

int vip_versions_freeze(const struct vip_versions *v, struct vip_versions_view *ret_view)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < v->trails.n; i++)
		n += trail_at(v, i)->n;
	struct vip_versions_view view = { .nodes = memory_array(n, sizeof *view.nodes) };
	if (view.nodes == NULL)
		return ERR_NO_MEMORY;
	for (uint32_t i = 0; i < v->trails.n; i++)
		for (uint32_t k = 0; k < trail_at(v, i)->n; k++)
			view.nodes[view.n++] = trail_at(v, i)->nodes[k];
	for (uint32_t i = 0; i < view.n; i++)
		view.nodes[i]->n_more_owners++;
	*ret_view = view;
	return 0;
}

void vip_versions_view_fini(struct vip_versions_view *view)
{
	for (uint32_t i = 0; i < view->n; i++)
		node_destroy(view->nodes[i]);
	memory_free(view->nodes);
	*view = (struct vip_versions_view){ 0 };
}

int vip_versions_view_get_all(const struct vip_versions_view *view, struct vip_version_list *ret_list)
{
	struct vip_version_list list = { 0 };
	int code = 0;
	for (uint32_t i = 0; code == 0 && i < view->n; i++) {
		struct vip_version copy = view->nodes[i]->v;
		code = vip_version_own(&copy) == 0 ? vip_version_list_append(&list, &copy) : ERR_NO_MEMORY;
	}
	if (code != 0) {
		vip_version_list_fini(&list);
		return code;
	}
	*ret_list = list;
	return 0;
}

int vip_versions_get_all(const struct vip_versions *v, struct vip_version_list *ret_list)
{
	struct vip_versions_view view;
	if (vip_versions_freeze(v, &view) != 0)
		return ERR_NO_MEMORY;
	const int code = vip_versions_view_get_all(&view, ret_list);
	vip_versions_view_fini(&view);
	return code;
}

// A past version, and when it became past.
struct retired {
	uint64_t since; // version
	struct version_node *node;
};

static int compare_retired(const void *a, const void *b)
{
	const struct retired *x = a;
	const struct retired *y = b;
	if (x->since != y->since)
		return x->since < y->since ? -1 : 1;
	return ip_addr_compare(&x->node->v.vip, &y->node->v.vip);
}

static int link_all(struct vip_versions *v, uint32_t n_nodes)
{
	uint32_t n = 0;
	struct retired *all = memory_array(n_nodes, sizeof *all);
	if (all == NULL)
		return ERR_NO_MEMORY;
	for (uint32_t i = 0; i < v->trails.n; i++)
		for (uint32_t k = 0; k + 1 < trail_at(v, i)->n; k++)
			all[n++] = (struct retired){ trail_at(v, i)->nodes[k + 1]->v.version, trail_at(v, i)->nodes[k] };
	if (n > 0)
		qsort(all, n, sizeof *all, compare_retired);
	for (uint32_t i = 0; i < n; i++)
		link_past(v, all[i].node);
	int code = 0;
	for (uint32_t i = 0; code == 0 && i < n; i++)
		code = index_name(v, all[i].node);
	memory_free(all);
	return code;
}

// Of a trail that is not linked yet.
static void forget_first(struct vip_trail *t)
{
	node_destroy(t->nodes[0]);
	t->n--;
	memmove(t->nodes, t->nodes + 1, t->n * sizeof *t->nodes);
}

int vip_versions_restore(struct vip_versions *v, struct vip_version_list *list, uint64_t config_version)
{
	v->config_version = config_version;
	for (uint32_t i = 0; i < list->n; i++) {
		struct vip_version *from = &list->items[i];
		struct vip_trail *t = make_trail(v, &from->vip);
		if (t == NULL)
			return ERR_NO_MEMORY;
		if (t->n > VERSIONS_KEPT) // whoever wrote them keeps more
			forget_first(t);
		struct version_node *node = make_node(from);
		if (node == NULL)
			return ERR_NO_MEMORY;
		node->v = *from;
		*from = vip_version_bare(from);
		t->nodes[t->n++] = node;
	}
	for (uint32_t i = 0; i < v->trails.n; i++)
		if (note_deletion(v, vip_trail_present(trail_at(v, i))) != 0)
			return ERR_NO_MEMORY;
	return link_all(v, list->n);
}
