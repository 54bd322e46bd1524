#include "common/model/objects/feature.h"

#define ROW(id, schema, node_schema, gate, name, refusal) \
	[FEATURE_##id] = { schema, node_schema, FEATURE_##gate, name, refusal },
const struct feature_row features[N_FEATURES] = { [FEATURE_NONE] = { .schema = SCHEMA_OLDEST }, FEATURES(ROW) };

static bool has_connection_rules(const struct vip_config *vip)
{
	for (uint32_t i = 0; i < vip->n_endpoints; i++) {
		const struct endpoint *e = &vip->endpoints[i];
		if (e->affinity_timeout_s != 0 || e->max_connections != 0 || e->max_client_connections != 0)
			return true;
	}
	return vip->closes_after_drain;
}

static bool uses_priorities(const struct vip_config *vip)
{
	for (const struct endpoint *e = vip->endpoints; e < vip->endpoints + vip->n_endpoints; e++) {
		if (e->n_own_probes > 0)
			return true;
		for (const struct endpoint_dip *d = e->dips; d < e->dips + e->n_dips; d++)
			if (d->priority != 0 || d->own_probe != 0 || endpoint_dip_is_instance(e, d))
				return true;
	}
	return vip->has_manual_failback;
}

// A step that adopts relies on the VM's name alone, as the previous release does.
static bool uses_vm_lists(const struct dip_info *dip)
{
	const bool attaches = dip->move.step == MOVE_START || dip->move.step == MOVE_PREPARE;
	return dip_info_asks_for_plain(dip) || (attaches && vm_origin_is_set(&dip->origin) && !dip->move.adopts);
}

bool feature_is_used(enum feature f, const struct change *c)
{
	// The previous release cannot even read the deletion of an object of a new kind.
	if (f != FEATURE_NONE && f == object_type_of(c->key.kind)->feature)
		return true;
	if (c->is_delete)
		return false;
	if (f == FEATURE_CLOSED_VMS && c->key.kind == OBJECT_DIP_POLICY)
		return dip_policy_is_closed(c->policy);
	if (f == FEATURE_CLOSED_VMS)
		return c->key.kind == OBJECT_VIP && c->vip->vm.n_open > 0;
	if (f == FEATURE_CONNECTION_RULES)
		return c->key.kind == OBJECT_VIP && has_connection_rules(c->vip);
	if (f == FEATURE_PRIORITIES)
		return c->key.kind == OBJECT_VIP && uses_priorities(c->vip);
	if (f == FEATURE_VM_LISTS)
		return c->key.kind == OBJECT_DIP && uses_vm_lists(&c->dip);
	if (f == FEATURE_CONNECTION_LOG && c->key.kind == OBJECT_QUOTA)
		return c->quota.logs_connections;
	if (f == FEATURE_CONNECTION_LOG)
		return c->key.kind == OBJECT_VIP && c->vip->logs_connections;
	if (c->key.kind == OBJECT_QUOTA)
		return f == FEATURE_OPERATOR_RULES && c->quota.n_exempt > 0;
	if (c->key.kind != OBJECT_SETTINGS)
		return false;
	const struct cluster_settings *s = &c->settings;
	if (f == FEATURE_OPERATOR_RULES)
		return s->n_blocked > 0 || s->n_exempt > 0 || s->other_addresses == WALL_CLOSED;
	if (f == FEATURE_HOST_TENANTS)
		return s->host_tenants != HOST_TENANTS_GRANTED;
	if (f == FEATURE_OTHER_ADDRESSES)
		return s->other_addresses != WALL_DEFAULT;
	return f == FEATURE_GRACEFUL_RESTART && s->graceful_restart != RESTART_DEFAULT;
}

int feature_check(enum feature f, const struct change *c, uint32_t schema, struct error *err)
{
	if (feature_is_enabled(f, schema) || !feature_is_used(f, c))
		return 0;
	return error_set(err, ERR_VERSION, "%s; upgrade them, and then run `anantactl cluster finalize`",
	                 features[f].refusal);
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
	uint32_t schema = SCHEMA_OLDEST;
	for (enum feature f = 0; f < N_FEATURES; f++)
		if (features[f].node_schema > schema && changes_use(f, changes))
			schema = features[f].node_schema;
	return schema;
}
