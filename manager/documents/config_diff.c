#include "manager/documents/config_diff.h"

#include <string.h>

void config_diff_fini(struct config_diff *d)
{
	change_list_fini(&d->changes);
	*d = (struct config_diff){ 0 };
}

static bool fits(const char *wanted, const char *value)
{
	return wanted == NULL || strcmp(wanted, value) == 0;
}

bool config_scope_has(const struct config_scope *scope, const struct vip_config *vip)
{
	return fits(scope->tenant, vip->tenant) && fits(scope->owner, vip->owner) &&
	       selector_matches(&scope->selector, vip->labels, vip->n_labels);
}

static int check_scope(const struct config_set *set, uint32_t i, const struct config_scope *scope, struct error *err)
{
	char text[VIP_NAME_BYTES];
	const struct vip_config *vip = set->vips[i].config;
	if (config_scope_has(scope, vip))
		return 0;
	if (!fits(scope->tenant, vip->tenant))
		error_set(err, ERR_INVALID, "is of tenant \"%s\", not of \"%.63s\"", vip->tenant, scope->tenant);
	else if (!fits(scope->owner, vip->owner))
		error_set(err, ERR_INVALID, "has the owner \"%s\", not \"%.63s\"", vip->owner, scope->owner);
	else
		error_set(err, ERR_INVALID, "does not match --selector");
	error_prefix(err, "%.200s: vip %s ", set->files[set->vips[i].file], vip_title(vip, text));
	return ERR_INVALID;
}

static int append_deletes(const struct store *state, const struct config_set *set, const struct config_scope *scope,
                          struct change_list *changes)
{
	int code = 0;
	for (uint32_t i = 0; code == 0 && i < state->vips.n; i++) {
		const struct vip_config *vip = store_vip(state, i);
		bool is_ours = config_scope_has(scope, vip) && (scope->owner != NULL || vip->owner[0] == '\0');
		if (!is_ours || config_set_lookup(set, &vip->vip) != NULL)
			continue;
		struct change delete = { .key = object_key_of_addr(OBJECT_VIP, &vip->vip), .is_delete = true };
		code = change_list_append(changes, &delete);
	}
	return code;
}

static int append_put(const struct store *state, const struct vip_config *vip, struct config_diff *d)
{
	const struct vip_config *old = store_lookup_vip(state, &vip->vip);
	if (old != NULL && vip_config_equal(old, vip)) {
		d->n_unchanged++;
		return 0;
	}
	struct change put = { .key = object_key_of_addr(OBJECT_VIP, &vip->vip), .vip = vip_config_clone(vip) };
	return put.vip == NULL ? ERR_NO_MEMORY : change_list_append(&d->changes, &put);
}

static bool is_in_scope(const struct security_group *g, const struct config_scope *scope)
{
	return scope->tenant == NULL || strcmp(g->tenant, scope->tenant) == 0;
}

static int append_groups(const struct store *state, const struct config_set *set, const struct config_scope *scope,
                         struct config_diff *d)
{
	int code = 0;
	const bool prunes = scope->prunes && scope->owner == NULL && scope->selector.n == 0;
	for (uint32_t i = 0; code == 0 && prunes && set->has_groups && i < state->groups.n; i++) {
		const struct security_group *g = store_group(state, i);
		struct change delete = { .key = object_key_of_addr(OBJECT_GROUP, &g->id), .is_delete = true };
		if (is_in_scope(g, scope) && store_lookup_group(&set->groups, &g->id) == NULL)
			code = change_list_append(&d->changes, &delete);
	}
	for (uint32_t i = 0; code == 0 && i < set->groups.groups.n; i++) {
		const struct security_group *g = store_group(&set->groups, i);
		if (security_group_equal(g, store_lookup_group(state, &g->id))) {
			d->n_unchanged++;
			continue;
		}
		struct change put = { .key = object_key_of_addr(OBJECT_GROUP, &g->id), .group = security_group_clone(g) };
		code = put.group == NULL ? ERR_NO_MEMORY : change_list_append(&d->changes, &put);
	}
	return code;
}

static int append_settings(const struct store *state, const struct config_set *set, struct change_list *changes)
{
	struct change put = { .key = { .kind = OBJECT_SETTINGS }, .settings = set->settings };
	if (!set->has_settings || cluster_settings_equal(&state->settings, &set->settings))
		return 0;
	return change_list_append(changes, &put);
}

int config_diff_make(const struct store *state, const struct config_set *set, const struct config_scope *scope,
                     struct config_diff *ret_diff, struct error *err)
{
	struct config_diff d = { 0 };
	int code = 0;
	for (uint32_t i = 0; code == 0 && i < set->n_vips; i++)
		code = check_scope(set, i, scope, err);
	for (uint32_t i = 0; code == 0 && i < set->groups.groups.n; i++) {
		const struct security_group *g = store_group(&set->groups, i);
		if (!is_in_scope(g, scope))
			code = error_set(err, ERR_INVALID, "group %s is of tenant \"%s\", not of \"%.63s\"", g->name, g->tenant,
			                 scope->tenant);
	}
	if (code != 0)
		return code;
	if (scope->prunes)
		code = append_deletes(state, set, scope, &d.changes);
	// Pools choose last, so that they take no address that a document names.
	for (int unplaced = 0; unplaced < 2; unplaced++)
		for (uint32_t i = 0; code == 0 && i < set->n_vips; i++)
			if (vip_is_unplaced(set->vips[i].config) == unplaced)
				code = append_put(state, set->vips[i].config, &d);
	if (code == 0)
		code = append_groups(state, set, scope, &d);
	if (code == 0)
		code = append_settings(state, set, &d.changes);
	if (code != 0) {
		config_diff_fini(&d);
		return error_set(err, ERR_NO_MEMORY, "memory is short");
	}
	*ret_diff = d;
	return 0;
}
