// Keeps the objects of Kubernetes, and wakes the groups that a change concerns.
#include "common/base/scope.h"
#include "manager/clients/kubernetes/core/sync/claims.h"

struct stored {
	struct kube_meta *meta; // the object begins with it
	uint32_t list; // the number of the last list that contained the object
};

struct key {
	const char *namespace;
	const char *name;
};

static int compare_key(const struct key *key, const char *namespace, const char *name)
{
	const int order = strcmp(key->namespace, namespace);
	return order != 0 ? order : strcmp(key->name, name);
}

static int compare_stored(const void *key, const void *item)
{
	const struct kube_meta *meta = (*(const struct stored *const *)item)->meta;
	return compare_key(key, meta->namespace, meta->name);
}

static int compare_entry(const void *key, const void *item)
{
	const struct sync_entry *e = *(const struct sync_entry *const *)item;
	return compare_key(key, e->namespace, e->name);
}

// ---- entries ----

// Returns NULL for a name that no Service can have.
static struct sync_entry *insert_entry(struct kube_sync *s, const char *namespace, const char *name)
{
	void *found;
	const uint32_t i = paged_array_find(&s->entries, &(struct key){ namespace, name }, compare_entry, &found);
	if (found != nullptr || name[0] == '\0' || strlen(name) >= NAME_BYTES)
		return found;
	struct sync_entry *e = memory_array(1, sizeof *e);
	if (!sync_has_memory(s, e != nullptr && paged_array_insert(&s->entries, i, e) == 0)) {
		memory_free(e);
		return nullptr;
	}
	text_copy(e->namespace, sizeof e->namespace, namespace);
	text_copy(e->name, sizeof e->name, name);
	return e;
}

static void destroy_entry(struct sync_entry *e)
{
	memory_free(e->slices);
	memory_free(e);
}

void sync_entry_drop_if_unused(struct kube_sync *s, struct sync_entry *e)
{
	void *found;
	if (e->service != nullptr || e->n_slices > 0 || e->is_being_written)
		return;
	paged_array_remove(&s->entries,
	                   paged_array_find(&s->entries, &(struct key){ e->namespace, e->name }, compare_entry, &found));
	destroy_entry(e);
}

// Wakes the groups that may serve the Service.
static void wake_entry(struct kube_sync *s, const struct sync_entry *e)
{
	sync_group_wake(s, e->group, true);
	for (enum kube_family f = 0; e->group != nullptr && f < KUBE_FAMILIES; f++)
		sync_group_wake(s, sync_holder(s, sync_status_addr(e->service, f)), true);
}

// ---- Services ----

static bool has_our_class(const struct kube_sync *s, const struct kube_service *service)
{
	struct kube_service alive = *service;
	alive.is_deleting = false;
	return kube_service_is_wanted(&alive, s->config.class, s->config.is_default_class);
}

// A Service that one of our VIPs serves stays ours, so that a mistyped or forgotten class in the configuration deletes
// nothing.
static bool is_wanted(const struct kube_sync *s, const struct kube_service *service)
{
	if (service == nullptr || service->is_deleting)
		return false;
	if (has_our_class(s, service))
		return true;
	for (enum kube_family f = 0; service->is_load_balancer && service->has_finalizer && f < KUBE_FAMILIES; f++) {
		const struct sync_group *holder = sync_holder(s, sync_status_addr(service, f));
		if (holder != nullptr && sync_is_related(s, holder, service))
			return true;
	}
	return false;
}

static struct sync_group *choose_group(struct kube_sync *s, const struct sync_entry *e)
{
	char name[VIP_NAME_BYTES];
	const struct kube_service *service = e->service;
	if (service == nullptr || !(e->is_wanted || service->has_finalizer || service->condition.is_present))
		return nullptr;
	if (!e->is_wanted && e->group != nullptr)
		return e->group;
	// A mistyped share key must not move a Service.
	const bool is_unclear = service->is_unreadable || service->options.is_unclear[KUBE_OPTION_SHARE];
	for (enum kube_family f = 0; is_unclear && f < KUBE_FAMILIES; f++) {
		struct sync_group *holder = sync_holder(s, sync_status_addr(service, f));
		if (holder != nullptr && sync_is_related(s, holder, service))
			return holder;
	}
	if (service->options.is_share_optional)
		sync_sharing_name(s, e, name);
	else
		kube_vip_name(s->config.mapping->cluster, service, name);
	if (e->is_wanted || !service->is_load_balancer || has_our_class(s, service))
		return sync_group_insert(s, name);
	// A controller of another class uses the same finalizer. Only a VIP without other Services shows that this
	// Service is ours.
	struct sync_group *g = sync_group_lookup(s, name);
	return g != nullptr && !sync_group_is_wanted(g) && sync_group_has_vip(g) ? g : nullptr;
}

static void join_group(struct kube_sync *s, struct sync_entry *e, struct sync_group *g)
{
	if (e->group == g)
		return;
	sync_queue_remove(&e->member);
	sync_queue_remove(&e->unwritten);
	sync_timer_stop(&s->pauses, &e->pause);
	e->n_writes = 0;
	e->health = (struct sync_health){};
	// A controller without the managers' list never reconciles, and would collect the names of all Services that
	// ever existed.
	const struct sync_group *old = e->group;
	if (!s->sources[KUBE_SOURCE_MANAGERS].is_complete && old != nullptr && old->members.n == 0 &&
	    !sync_group_has_vip(old) && s->stages[STAGE_SENT].n == 0)
		sync_group_remove(s, e->group);
	e->group = g;
	if (g == nullptr)
		return;
	sync_queue_append(&g->members, &e->member);
	for (enum kube_family f = 0; f < KUBE_FAMILIES; f++)
		g->slots[f].serving = SERVING_UNKNOWN;
}

static void link_address(struct kube_sync *s, struct object_index *index, const struct ip_addr *addr,
                         const struct sync_entry *e, int sign)
{
	if (ip_addr_is_unspecified(addr))
		return;
	sync_has_memory(s, object_index_link(index, addr, e, sign) == 0);
	sync_address_wake(s, addr);
}

static void link_claims(struct kube_sync *s, const struct sync_entry *e, int sign)
{
	wake_entry(s, e);
	for (uint32_t i = 0; e->service != nullptr && i < e->service->n_ingress; i++)
		link_address(s, &s->claims, &e->service->ingress[i].addr, e, sign);
	for (enum kube_family f = 0; e->service != nullptr && f < KUBE_FAMILIES; f++)
		link_address(s, &s->requests, &e->service->options.addresses[f], e, sign);
}

static bool adds_port(const struct kube_service *old, const struct kube_service *service)
{
	for (uint32_t i = 0; old != nullptr && service != nullptr && i < service->n_ports; i++)
		if (!kube_service_has_port(old, &service->ports[i]))
			return true;
	return false;
}

static void await_proxy(struct kube_sync *s, struct sync_entry *e)
{
	e->is_delay_new = true;
	if (s->config.proxy_delay_us != 0)
		sync_has_memory(s, sync_timer_start(&s->proxy_delays, &e->proxy_delay, s->now) == 0);
}

static void replace_service(struct kube_sync *s, const struct kube_meta *meta, const struct kube_service *service)
{
	struct sync_entry *e = insert_entry(s, meta->namespace, meta->name);
	if (e == nullptr)
		return;
	link_claims(s, e, -1);
	if (e->service != nullptr && strcmp(e->service->meta.uid, meta->uid) != 0)
		join_group(s, e, nullptr);
	// A list may repeat the version that a write is still about to replace.
	if (e->service == nullptr || strcmp(e->service->meta.version, meta->version) != 0)
		memset(e->unconfirmed, 0, sizeof e->unconfirmed);
	if (adds_port(e->service, service))
		e->port_edit = ++s->n_port_edits;
	const bool was_pending = e->is_wanted && e->service->n_ingress == 0;
	e->service = service;
	e->is_wanted = is_wanted(s, service);
	if (!e->is_wanted)
		sync_timer_stop(&s->proxy_delays, &e->proxy_delay);
	else if (was_pending != (service->n_ingress == 0))
		await_proxy(s, e);
	e->has_changed = true;
	if (e->n_writes < SYNC_PROMPT_WRITES)
		sync_timer_stop(&s->pauses, &e->pause);
	join_group(s, e, choose_group(s, e));
	link_claims(s, e, 1);
	sync_notice_update(s, e);
	sync_entry_drop_if_unused(s, e);
}

// Some choices of a group depend on VIPs, which may have been listed after the Services.
void sync_objects_regroup(struct kube_sync *s)
{
	for (uint32_t i = 0; i < s->entries.n; i++) {
		struct sync_entry *e = paged_array_at(&s->entries, i);
		e->is_wanted = is_wanted(s, e->service);
		join_group(s, e, choose_group(s, e));
		sync_notice_update(s, e);
	}
}

// ---- namespaces ----

// `namespace` is NULL after a deletion.
static void replace_namespace(struct kube_sync *s, const struct kube_meta *meta, const struct kube_namespace *namespace)
{
	void *found;
	const struct paged_array *services = &s->sources[KUBE_SOURCE_SERVICES].objects;
	for (uint32_t i = paged_array_find(services, &(struct key){ meta->name, "" }, compare_stored, &found);
	     i < services->n; i++) {
		struct kube_service *service = (void *)((struct stored *)paged_array_at(services, i))->meta;
		if (strcmp(service->meta.namespace, meta->name) != 0)
			break;
		service->namespace = namespace;
		replace_service(s, &service->meta, service);
	}
}

// ---- slices and Nodes ----

static void add_slice(struct kube_sync *s, const struct kube_slice *slice)
{
	struct sync_entry *e = slice != nullptr ? insert_entry(s, slice->meta.namespace, slice->service) : nullptr;
	if (e == nullptr)
		return;
	const struct kube_slice **slices = memory_grow(e->slices, e->n_slices, &e->slices_capacity, sizeof(void *));
	if (!sync_has_memory(s, slices != nullptr))
		return;
	e->slices = slices;
	e->slices[e->n_slices++] = slice;
	wake_entry(s, e);
}

static void remove_slice(struct kube_sync *s, const struct kube_slice *slice)
{
	struct sync_entry *e = slice != nullptr ? insert_entry(s, slice->meta.namespace, slice->service) : nullptr;
	if (e == nullptr)
		return;
	for (uint32_t i = 0; i < e->n_slices; i++)
		if (e->slices[i] == slice)
			e->slices[i] = e->slices[--e->n_slices];
	wake_entry(s, e);
	sync_entry_drop_if_unused(s, e);
}

static bool is_unknown(const struct kube_node_set *set, const struct kube_node *node)
{
	const struct kube_backend *b = kube_node_set_lookup(set, node->meta.name);
	for (uint32_t i = 0; !b->is_excluded && i < node->n_addresses; i++)
		if (ip_addr_is_unspecified(&b->dips[kube_family_of(&node->addresses[i])]))
			return true;
	return false;
}

void sync_objects_index_nodes(struct kube_sync *s)
{
	const struct paged_array *objects = &s->sources[KUBE_SOURCE_NODES].objects;
	s->n_unknown_nodes = 0;
	SCOPED_MEMORY const struct kube_node **nodes = memory_array(objects->n, sizeof(void *));
	if (!sync_has_memory(s, nodes != nullptr))
		return;
	for (uint32_t i = 0; i < objects->n; i++)
		nodes[i] = (const void *)((const struct stored *)paged_array_at(objects, i))->meta;
	struct kube_node_set *set = kube_node_set_create(nodes, objects->n, s->dips, s->n_dips);
	if (!sync_has_memory(s, set != nullptr))
		return;
	for (uint32_t i = 0; i < objects->n; i++)
		s->n_unknown_nodes += is_unknown(set, nodes[i]);
	if (s->nodes == nullptr || !kube_node_set_equal(s->nodes, set))
		sync_groups_wake(s);
	kube_node_set_destroy(s->nodes);
	s->nodes = set;
	s->are_nodes_stale = false;
}

// ---- all kinds ----

static void destroy_object(enum kube_source source, void *object)
{
	if (source == KUBE_SOURCE_SERVICES)
		kube_service_destroy(object);
	else if (source == KUBE_SOURCE_SLICES)
		kube_slice_destroy(object);
	else if (source == KUBE_SOURCE_NAMESPACES)
		kube_namespace_destroy(object);
	else
		kube_node_destroy(object);
}

// Either `old` or `object` may be NULL. Destroys `old`.
static void replace_object(struct kube_sync *s, enum kube_source source, void *old, void *object)
{
	if (source == KUBE_SOURCE_SERVICES) {
		replace_service(s, object != nullptr ? object : old, object);
	} else if (source == KUBE_SOURCE_SLICES) {
		add_slice(s, object);
		remove_slice(s, old);
	} else if (source == KUBE_SOURCE_NAMESPACES) {
		replace_namespace(s, object != nullptr ? object : old, object);
	} else {
		s->are_nodes_stale |= old == nullptr || object == nullptr || !kube_node_equal(old, object);
	}
	destroy_object(source, old);
}

static void remove_at(struct kube_sync *s, enum kube_source source, uint32_t i)
{
	struct stored *stored = paged_array_at(&s->sources[source].objects, i);
	paged_array_remove(&s->sources[source].objects, i);
	replace_object(s, source, stored->meta, nullptr);
	memory_free(stored);
}

static void take_object(struct kube_sync *s, enum kube_source source, struct kube_meta *meta, bool is_deleted)
{
	void *found;
	struct paged_array *objects = &s->sources[source].objects;
	const uint32_t i = paged_array_find(objects, &(struct key){ meta->namespace, meta->name }, compare_stored, &found);
	if (is_deleted) {
		if (found != nullptr)
			remove_at(s, source, i);
		destroy_object(source, meta);
		return;
	}
	struct stored *stored = found != nullptr ? found : memory_array(1, sizeof *stored);
	if (found == nullptr && !sync_has_memory(s, stored != nullptr && paged_array_insert(objects, i, stored) == 0)) {
		memory_free(stored);
		destroy_object(source, meta);
		return;
	}
	struct kube_meta *old = stored->meta;
	*stored = (struct stored){ meta, s->sources[source].list };
	replace_object(s, source, old, meta);
}

void kube_sync_on_service(struct kube_sync *s, struct kube_service *service, bool is_deleted)
{
	const struct key key = { "", service->meta.namespace };
	const struct stored *namespace =
		paged_array_lookup(&s->sources[KUBE_SOURCE_NAMESPACES].objects, &key, compare_stored);
	service->namespace = namespace != nullptr ? (const void *)namespace->meta : nullptr;
	take_object(s, KUBE_SOURCE_SERVICES, &service->meta, is_deleted);
}

void kube_sync_on_slice(struct kube_sync *s, struct kube_slice *slice, bool is_deleted)
{
	take_object(s, KUBE_SOURCE_SLICES, &slice->meta, is_deleted);
}

void kube_sync_on_node(struct kube_sync *s, struct kube_node *node, bool is_deleted)
{
	take_object(s, KUBE_SOURCE_NODES, &node->meta, is_deleted);
}

void kube_sync_on_namespace(struct kube_sync *s, struct kube_namespace *namespace, bool is_deleted)
{
	take_object(s, KUBE_SOURCE_NAMESPACES, &namespace->meta, is_deleted);
}

void sync_objects_sweep(struct kube_sync *s, enum kube_source source)
{
	const struct sync_source *from = &s->sources[source];
	for (uint32_t i = from->objects.n; i-- > 0;)
		if (((const struct stored *)paged_array_at(&from->objects, i))->list != from->list)
			remove_at(s, source, i);
}

void sync_objects_fini(struct kube_sync *s)
{
	for (enum kube_source source = 0; source < KUBE_SOURCES; source++) {
		struct paged_array *objects = &s->sources[source].objects;
		for (uint32_t i = 0; i < objects->n; i++) {
			struct stored *stored = paged_array_at(objects, i);
			destroy_object(source, stored->meta);
			memory_free(stored);
		}
		paged_array_fini(objects);
	}
	for (uint32_t i = 0; i < s->entries.n; i++)
		destroy_entry(paged_array_at(&s->entries, i));
	paged_array_fini(&s->entries);
	object_index_fini(&s->claims);
	object_index_fini(&s->requests);
	kube_node_set_destroy(s->nodes);
}
