// A state from a backup.
#include <string.h>

#include "manager/core/state/cluster_state_parts.h"

// More than happens between a backup and the end of a cluster: one for each millisecond, and some for clocks that differ.
#define VERSIONS_SKIPPED (1u << 20)

static uint64_t later(uint64_t a, uint64_t b, uint64_t elapsed_ms)
{
	return (a > b ? a : b) + VERSIONS_SKIPPED + elapsed_ms;
}

static bool has_cluster(const struct change_list *objects)
{
	for (uint32_t i = 0; i < objects->n; i++)
		if (objects->items[i].key.kind == OBJECT_CLUSTER && !objects->items[i].is_delete)
			return true;
	return false;
}

// A snapshot of our own is taken as it is. This one comes from outside, and all managers would end by what one cannot bear.
static int check_objects(const struct change_list *objects, struct error *err)
{
	int code = 0;
	for (uint32_t i = 0; code == 0 && i < objects->n; i++) {
		struct change *c = &objects->items[i];
		if (c->is_delete)
			code = error_set(err, ERR_INVALID, "it holds an object that is none");
		else if (c->key.kind == OBJECT_VIP)
			code = vip_config_validate(c->vip, err);
		else if (c->key.kind == OBJECT_SETTINGS)
			code = cluster_settings_validate(&c->settings, err);
		else if (c->key.kind == OBJECT_GRANT)
			code = grant_validate(c->grant, err);
	}
	return code == 0 ? 0 : error_prefix(err, "the backup cannot be used: ");
}

static int take_managers_of(const struct store *store, struct change_list *objects)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < objects->n; i++)
		if (objects->items[i].key.kind != OBJECT_MANAGER)
			objects->items[n++] = objects->items[i];
	objects->n = n;
	for (uint32_t i = 0; i < store->managers.n; i++) {
		const struct manager_info *m = store_manager(store, i);
		struct change put = { .key = object_key_of_manager(m->id), .manager = *m };
		if (change_list_append(objects, &put) != 0)
			return ERR_NO_MEMORY;
	}
	return 0;
}

int cluster_state_check_adopts(const struct cluster_state *s, struct error *err)
{
	if (s->store.vips.n == 0)
		return 0;
	return error_set(err, ERR_CONFLICT,
	                 "the cluster holds %u VIPs; a backup is restored into a new cluster, or into one without any",
	                 s->store.vips.n);
}

// The backup may be of an earlier schema than the cluster is at.
static int raise_schema(struct cluster_state *s, uint64_t now_ms)
{
	struct progress p = { .now_ms = now_ms, .schema = s->store.schema, .raises_schema = true };
	int code = cluster_state_follow(s, false, &p);
	change_list_fini(&p.undo);
	touched_list_fini(&p.touched);
	event_list_fini(&p.events);
	return code;
}

int cluster_state_adopt(struct cluster_state *s, struct state_snapshot *backup, uint64_t now_ms, struct error *err)
{
	uint64_t old_version = backup->version;
	uint64_t elapsed_ms = now_ms > backup->snat.clock_ms ? now_ms - backup->snat.clock_ms : 0;
	int code = cluster_state_check_adopts(s, err);
	if (code != 0)
		return code;
	if (!has_cluster(&backup->objects))
		return error_set(err, ERR_INVALID, "the backup is that of no cluster");
	if (backup->schema > s->store.schema)
		return error_set(
			err, ERR_CONFLICT,
			"the backup is of schema %u, and this cluster at %u; raise it first: anantactl cluster finalize",
			backup->schema, s->store.schema);
	code = check_objects(&backup->objects, err);
	if (code != 0)
		return code;
	const bool is_raised = backup->schema < s->store.schema;
	backup->schema = s->store.schema;
	staged_list_fini(&backup->staged);
	backup->version = later(backup->version, s->store.version, elapsed_ms);
	backup->snat.version = later(backup->snat.version, s->snat.version, elapsed_ms);
	backup->snat.next_epoch += VERSIONS_SKIPPED;
	if (backup->last_manager < s->last_manager)
		backup->last_manager = s->last_manager;
	if (take_managers_of(&s->store, &backup->objects) != 0 || cluster_state_restore(s, backup) != 0 ||
	    (is_raised && raise_schema(s, now_ms) != 0))
		return error_set(err, ERR_NO_MEMORY, "memory is short");
	struct cluster_event e = event_make("cluster-restored", "cluster", "from a backup of version %llu, with %u VIPs",
	                                    (unsigned long long)old_version, s->store.vips.n);
	event_ring_append(&s->events, &e, now_ms);
	return 0;
}
