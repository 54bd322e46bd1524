#include "manager/clients/documents/config_diff.h"

#include <string.h>

#include "common/base/memory.h"
#include "manager/core/state/staging.h"
#include "manager/core/state/vip_versions.h"
#include "common/base/reason.h"
#include "common/base/sorted.h"
#include "common/model/objects/vip_version.h"
#include "manager/clients/documents/config_kinds.h"
#include "manager/clients/documents/network_json.h"

void config_diff_fini(struct config_diff *d)
{
	for (uint32_t i = 0; d->borrows && i < d->changes.n; i++)
		if (d->changes.items[i].key.kind == OBJECT_VIP)
			d->changes.items[i].vip = NULL;
	change_list_fini(&d->changes);
	addr_list_fini(&d->unchanged);
	*d = (struct config_diff){ 0 };
}

// "env!=$KEEP" with an unset variable matches nearly every VIP.
static int check_pruning(const struct selector *s, struct error *err)
{
	for (const struct selector_term *t = s->terms; t < s->terms + s->n; t++)
		if (t->is_negated && t->has_value && t->label.value[0] == '\0')
			return error_set(err, ERR_INVALID,
			                 "selector: \"%s!=\" has no value, so it would prune VIPs whatever this label says",
			                 t->label.key);
	return 0;
}

int config_scope_complete(struct config_scope *scope, const char *selector, struct error *err)
{
	if (scope->tenant != NULL && !text_is_name(scope->tenant))
		return error_set(err, ERR_INVALID, "tenant: a name is 1 to 63 characters from A-Z a-z 0-9 . _ -");
	if (scope->owner != NULL && (!label_is_word(scope->owner) || strlen(scope->owner) >= NAME_BYTES))
		return error_set(err, ERR_INVALID, "owner: " LABEL_WORD_RULE " (at most 63)");
	if (selector != NULL && selector_parse(selector, &scope->selector, err) != 0)
		return error_prefix(err, "selector: ");
	return scope->prunes ? check_pruning(&scope->selector, err) : 0;
}

static bool has(const struct addr_list *set, const struct ip_addr *addr)
{
	return set->items != NULL && sorted_lookup(addr, set->items, set->n, sizeof *addr, ip_addr_compare_items) != NULL;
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
		error_set(err, ERR_INVALID, "belongs to tenant \"%s\", not to \"%.63s\"", vip->tenant, scope->tenant);
	else if (!fits(scope->owner, vip->owner))
		error_set(err, ERR_INVALID, "has the owner \"%s\", not \"%.63s\"", vip->owner, scope->owner);
	else
		error_advise(err, ERR_INVALID, ERROR_OPTION_SELECTOR, "does not match --selector");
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
		if (!is_ours || has(&scope->deleted_vips, &vip->vip) || config_set_lookup(set, &vip->vip) != NULL)
			continue;
		struct change delete = { .key = object_key_of_addr(OBJECT_VIP, &vip->vip), .is_delete = true };
		code = change_list_append(changes, &delete);
	}
	return code;
}

static int append_put(const struct store *state, struct vip_config *vip, struct config_diff *d)
{
	const struct vip_config *old = store_lookup_vip(state, &vip->vip);
	if (old != NULL && vip_config_equal(old, vip)) {
		d->n_unchanged++;
		return addr_list_append(&d->unchanged, &vip->vip);
	}
	d->n_private_bytes += vip->network[0] != '\0' ? vip_config_weight(vip) : 0;
	if (d->n_private_bytes > STAGED_BYTES_AT_SCALE)
		return ERR_LIMIT;
	struct change put = { .key = object_key_of_addr(OBJECT_VIP, &vip->vip) };
	if (change_list_append(&d->changes, &put) != 0)
		return ERR_NO_MEMORY;
	struct change *added = &d->changes.items[d->changes.n - 1];
	added->vip = d->borrows ? vip : vip_config_clone(vip);
	return added->vip == NULL ? ERR_NO_MEMORY : 0;
}

static bool is_in_scope(const struct security_group *g, const struct config_scope *scope)
{
	return scope->tenant == NULL || strcmp(g->tenant, scope->tenant) == 0;
}

static bool prunes_beyond_vips(const struct config_scope *scope)
{
	return scope->prunes && scope->owner == NULL && scope->selector.n == 0;
}

static bool prunes_groups(const struct config_set *set, const struct config_scope *scope)
{
	return prunes_beyond_vips(scope) && set->has_groups;
}

// Deletes the stored objects of a kind that have no document, unless the request deletes them by name.
static int append_pruned(const struct store *state, const struct store *documents, enum object_kind kind,
                         const struct config_scope *scope, const struct addr_list *named, struct change_list *changes)
{
	const struct paged_array *stored = store_objects(state, kind);
	int code = 0;
	for (uint32_t i = 0; code == 0 && i < stored->n; i++) {
		const char *tenant = config_kind_tenant(kind, store_at(stored, i));
		struct change delete = { .key = object_key_of(kind, store_at(stored, i)), .is_delete = true };
		if (fits(scope->tenant, tenant != NULL ? tenant : "") && !has(named, &delete.key.addr) &&
		    store_lookup(documents, &delete.key) == NULL)
			code = change_list_append(changes, &delete);
	}
	return code;
}

// A read set cannot list a pool, so an unchanged pool is only counted.
static int append_changed(const struct store *state, const struct store *documents, enum object_kind kind,
                          struct config_diff *d)
{
	const struct paged_array *objects = store_objects(documents, kind);
	int code = 0;
	for (uint32_t i = 0; code == 0 && i < objects->n; i++) {
		const struct object_key key = object_key_of(kind, store_at(objects, i));
		if (!config_kind_of(kind)->is_stored(store_at(objects, i), store_lookup(state, &key))) {
			code = change_list_append_copy(&d->changes, kind, store_at(objects, i));
			continue;
		}
		d->n_unchanged++;
		code = kind != OBJECT_POOL ? addr_list_append(&d->unchanged, &key.addr) : 0;
	}
	return code;
}

static int append_settings(const struct store *state, const struct config_set *set, struct config_diff *d)
{
	struct change put = { .key = { .kind = OBJECT_SETTINGS }, .settings = state->settings };
	if (!set->has_settings)
		return 0;
	settings_patch_apply(&set->settings, &put.settings);
	if (cluster_settings_equal(&state->settings, &put.settings))
		return addr_list_append(&d->unchanged, &vip_version_settings_id);
	return change_list_append(&d->changes, &put);
}

// The settings come first, since the blocks are taken from their prefixes.
static int append_settings_and_networks(const struct store *state, const struct config_set *set, struct config_diff *d)
{
	const int code = append_settings(state, set, d);
	return code != 0 ? code : append_changed(state, &set->networks, OBJECT_NETWORK, d);
}

static int check_networks(const struct store *state, const struct config_set *set, const struct config_scope *scope,
                          struct error *err)
{
	char text[NETWORK_TEXT_BYTES];
	for (uint32_t i = 0; i < set->networks.networks.n; i++) {
		const struct network *n = store_at(&set->networks.networks, i);
		if (!fits(scope->tenant, n->tenant))
			return error_set(err, ERR_INVALID, "network %s belongs to tenant \"%s\", not to \"%.63s\"", n->name,
			                 n->tenant, scope->tenant);
		if (has(&scope->deleted_networks, &n->id))
			return error_set(err, ERR_INVALID, "delete.networks: %s also has a document",
			                 network_json_format_name(n, text));
	}
	for (uint32_t i = 0; i < scope->deleted_networks.n; i++) {
		const struct network *old = store_lookup_network(state, &scope->deleted_networks.items[i]);
		if (old != NULL && !fits(scope->tenant, old->tenant))
			return error_set(err, ERR_INVALID, "delete.networks: %s does not match the tenant",
			                 network_json_format_name(old, text));
	}
	return 0;
}

static int check_named_deletes(const struct store *state, const struct config_set *set,
                               const struct config_scope *scope, struct error *err)
{
	char text[GROUP_TEXT_BYTES];
	for (uint32_t i = 0; i < scope->deleted_vips.n; i++) {
		const struct ip_addr *addr = &scope->deleted_vips.items[i];
		const struct vip_config *old = store_lookup_vip(state, addr);
		if (config_set_lookup(set, addr) != NULL)
			return error_set(err, ERR_INVALID, "delete.vips: %s also has a document", ip_addr_format(addr, text));
		if (old != NULL && !config_scope_has(scope, old))
			return error_set(err, ERR_INVALID, "delete.vips: %s does not match the tenant, owner or selector",
			                 ip_addr_format(addr, text));
	}
	for (uint32_t i = 0; i < scope->deleted_groups.n; i++) {
		const struct security_group *put = store_lookup_group(&set->groups, &scope->deleted_groups.items[i]);
		const struct security_group *old = store_lookup_group(state, &scope->deleted_groups.items[i]);
		if (put != NULL)
			return error_set(err, ERR_INVALID, "delete.groups: %s also has a document",
			                 security_group_format(put, text));
		if (old != NULL && !is_in_scope(old, scope))
			return error_set(err, ERR_INVALID, "delete.groups: %s does not match the tenant",
			                 security_group_format(old, text));
	}
	return 0;
}

static int append_named_deletes(enum object_kind kind, const struct addr_list *ids, struct change_list *changes)
{
	int code = 0;
	for (uint32_t i = 0; code == 0 && i < ids->n; i++)
		code = change_list_append(
			changes, &(struct change){ .key = object_key_of_addr(kind, &ids->items[i]), .is_delete = true });
	return code;
}

int config_diff_make(const struct store *state, const struct config_set *set, const struct config_scope *scope,
                     struct config_diff *ret_diff, struct error *err)
{
	struct config_diff d = { .borrows = scope->borrows };
	int code = check_named_deletes(state, set, scope, err);
	if (code == 0)
		code = check_networks(state, set, scope, err);
	for (uint32_t i = 0; code == 0 && i < set->n_vips; i++)
		code = check_scope(set, i, scope, err);
	for (uint32_t i = 0; code == 0 && i < set->groups.groups.n; i++) {
		const struct security_group *g = store_group(&set->groups, i);
		if (!is_in_scope(g, scope))
			code = error_set(err, ERR_INVALID, "group %s belongs to tenant \"%s\", not to \"%.63s\"", g->name,
			                 g->tenant, scope->tenant);
	}
	if (code != 0)
		return code;
	code = append_named_deletes(OBJECT_VIP, &scope->deleted_vips, &d.changes);
	if (code == 0 && scope->prunes)
		code = append_deletes(state, set, scope, &d.changes);
	// The VIPs may need the pools.
	if (code == 0 && prunes_beyond_vips(scope) && set->has_pools)
		code = append_pruned(state, &set->pools, OBJECT_POOL, scope, &(struct addr_list){ 0 }, &d.changes);
	if (code == 0)
		code = append_changed(state, &set->pools, OBJECT_POOL, &d);
	if (code == 0 && scope->puts_networks_first)
		code = append_settings_and_networks(state, set, &d);
	// Pools choose last, so that they take no address that a document names.
	for (int unplaced = 0; unplaced < 2; unplaced++)
		for (uint32_t i = 0; code == 0 && i < set->n_vips; i++)
			if (vip_is_unplaced(set->vips[i].config) == unplaced)
				code = append_put(state, set->vips[i].config, &d);
	if (code == 0)
		code = append_named_deletes(OBJECT_GROUP, &scope->deleted_groups, &d.changes);
	if (code == 0 && prunes_groups(set, scope))
		code = append_pruned(state, &set->groups, OBJECT_GROUP, scope, &scope->deleted_groups, &d.changes);
	if (code == 0)
		code = append_changed(state, &set->groups, OBJECT_GROUP, &d);
	if (code == 0)
		code = append_named_deletes(OBJECT_NETWORK, &scope->deleted_networks, &d.changes);
	if (code == 0 && prunes_beyond_vips(scope) && set->has_networks)
		code = append_pruned(state, &set->networks, OBJECT_NETWORK, scope, &scope->deleted_networks, &d.changes);
	if (code == 0 && !scope->puts_networks_first)
		code = append_settings_and_networks(state, set, &d);
	if (code != 0) {
		config_diff_fini(&d);
		if (code == ERR_LIMIT)
			return error_set(
				err, ERR_LIMIT,
				"the new and changed VIPs exceed the %u MiB of a transaction, because a prefix in snat.dips "
				"counts with all its addresses; take fewer at a time",
				STAGED_BYTES_AT_SCALE >> 20);
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	}
	*ret_diff = d;
	return 0;
}

// A read set cannot carry a set of values. With fewer terms it covers more VIPs, which is safe.
static uint32_t count_before_set(const struct selector *s)
{
	for (uint32_t i = 1; i < s->n; i++)
		if (s->terms[i].continues_set)
			return i - 1;
	return s->n;
}

int config_diff_list_reads(const struct config_diff *d, const struct config_set *set, const struct config_scope *scope,
                           struct read_set *ret_reads)
{
	struct read_set *r = ret_reads;
	*r = (struct read_set){ .extent = READ_VISIBLE };
	if (d->unchanged.n > READ_SET_IDS_MAX || (prunes_beyond_vips(scope) && set->has_networks))
		return 0;
	r->extent = READ_LISTED;
	if (scope->prunes)
		r->extent = prunes_groups(set, scope) ? READ_VIPS_AND_GROUPS : READ_VIPS;
	(void)text_copy(r->tenant, sizeof r->tenant, scope->tenant != NULL ? scope->tenant : "");
	(void)text_copy(r->owner, sizeof r->owner, scope->owner != NULL ? scope->owner : "");
	r->selector = memory_copy(scope->selector.terms, scope->selector.n * sizeof *r->selector);
	r->ids = memory_copy(d->unchanged.items, d->unchanged.n * sizeof *r->ids);
	if (r->selector == NULL || r->ids == NULL)
		return ERR_NO_MEMORY;
	r->n_selector = count_before_set(&scope->selector);
	r->n_ids = d->unchanged.n;
	return 0;
}
