// What a command is bound to, and the versions of VIPs that it makes.
#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/base/reason.h"
#include "common/base/sorted.h"
#include "common/model/replay/old_schemas.h"
#include "manager/core/state/cluster_state_parts.h"
#include "manager/core/state/read_set.h"
#include "manager/core/tags/object_tag.h"
#include "manager/core/trust/rights.h"

// ---- terms ----

static int refuse_version(const struct cluster_state *s, const struct ip_addr *vip, uint64_t present, uint64_t expected,
                          struct error *err)
{
	char text[IP_ADDR_TEXT_BYTES];
	const struct vip_trail *t = vip_versions_lookup(&s->versions, vip);
	const char *author = t != NULL ? vip_trail_present(t)->author : "";
	ip_addr_format(vip, text);
	if (present == 0)
		return error_because(err, REASON_OBJECT_CHANGED,
		                     "vip: %s is not configured, and not at version %llu; its version is 0", text,
		                     (unsigned long long)expected);
	return error_because(err, REASON_OBJECT_CHANGED,
	                     "vip: %s is at version %llu%s%s, not at %llu; see `anantactl vip history %s`, and redo your "
	                     "change on the current version",
	                     text, (unsigned long long)present, author[0] != '\0' ? " by " : "", author,
	                     (unsigned long long)expected, text);
}

static int check_since(const struct command_terms *terms, uint64_t changed_version, struct error *err)
{
	if (terms->since_version == 0 || changed_version <= terms->since_version)
		return 0;
	return error_because(
		err, REASON_CONFIG_CHANGED,
		"the configuration was changed at version %llu, after version %llu; redo your change on the current version",
		(unsigned long long)changed_version, (unsigned long long)terms->since_version);
}

int cluster_state_check_since(const struct cluster_state *s, const struct progress *p, const struct object_key *key,
                              struct error *err)
{
	const int code = check_since(p->terms, p->read_version, err);
	return code == 0 && key != NULL ? check_since(p->terms, read_set_last_change_of(s, p->terms, key), err) : code;
}

static int check_settings_since(const struct cluster_state *s, const struct vip_expect_list *expects, struct error *err)
{
	const uint64_t present = vip_versions_present(&s->versions, &vip_version_settings_id, false);
	for (uint32_t i = 0; i < expects->n; i++)
		if (ip_addr_equal(&expects->items[i].vip, &vip_version_settings_id) && present > expects->items[i].version)
			return error_because(
				err, REASON_OBJECT_CHANGED,
				"the settings were changed at version %llu, after version %llu; see `anantactl settings history`",
				(unsigned long long)present, (unsigned long long)expects->items[i].version);
	return 0;
}

static int check_expect(const struct cluster_state *s, enum object_kind kind, bool is_hidden,
                        const struct vip_expect *e, struct error *err)
{
	char name[GROUP_TEXT_BYTES];
	const struct object_key key = object_key_of_addr(kind, &e->vip);
	const void *object = is_hidden ? NULL : store_lookup(&s->store, &key);
	const uint64_t present = is_hidden ? 0 : vip_versions_present(&s->versions, &e->vip, object != NULL);
	if (present == e->version)
		return 0;
	if (kind == OBJECT_VIP)
		return refuse_version(s, &e->vip, present, e->version, err);
	if (object == NULL)
		return error_because(err, REASON_OBJECT_CHANGED, "%s: is absent, and not at version %llu",
		                     object_type_of(kind)->name, (unsigned long long)e->version);
	if (kind == OBJECT_NETWORK)
		return error_because(err, REASON_OBJECT_CHANGED, "network: %s is at version %llu, not at %llu",
		                     ((const struct network *)object)->name, (unsigned long long)present,
		                     (unsigned long long)e->version);
	return error_because(err, REASON_OBJECT_CHANGED, "group: %s is at version %llu, not at %llu",
	                     security_group_format(object, name), (unsigned long long)present,
	                     (unsigned long long)e->version);
}

int cluster_state_check_terms(const struct cluster_state *s, const struct command_terms *terms,
                              const struct object_key *key, struct error *err)
{
	const bool has_version =
		key->kind == OBJECT_VIP || (vip_versions_cover(key->kind) && !replays_before(&s->store, SCHEMA_CALLERS));
	int code = key->kind == OBJECT_SETTINGS ? check_settings_since(s, &terms->expects, err) : 0;
	if (!has_version)
		return code;
	const struct vip_expect_list *all = &terms->expects;
	bool is_found;
	uint32_t i = sorted_find(&key->addr, all->items, all->n, sizeof *all->items, ip_addr_compare_items, &is_found);
	for (; code == 0 && i < all->n && ip_addr_equal(&all->items[i].vip, &key->addr); i++)
		code = check_expect(s, key->kind, false, &all->items[i], err);
	return code;
}

void cluster_state_sort_terms(struct command_terms *terms)
{
	if (terms->expects.n > 1)
		qsort(terms->expects.items, terms->expects.n, sizeof *terms->expects.items, ip_addr_compare_items);
	if (terms->n_reserved > 1)
		qsort(terms->reserved, terms->n_reserved, sizeof *terms->reserved, ip_addr_compare_items);
}

// Another tenant's object counts as absent, so that terms reveal nothing about it.
static int check_other(const struct cluster_state *s, const struct identity *author, struct vip_expect *e,
                       struct error *err)
{
	const bool is_confined = rights_is_confined(&s->store, author);
	if (ip_addr_equal(&e->vip, &vip_version_settings_id))
		return is_confined ? error_set(err, ERR_DENIED, "settings: reading them needs the role operator or viewer")
		                   : check_settings_since(s, &(struct vip_expect_list){ 1, 1, e }, err);
	const char *tenant = store_document_tenant(&s->store, &e->vip);
	const struct grant *grant = store_lookup_grant(&s->store, author);
	const bool is_hidden = is_confined && !grant_has_tenant(grant, tenant != NULL ? tenant : "");
	enum object_kind kind = network_is_id(&e->vip) ? OBJECT_NETWORK : OBJECT_GROUP;
	if (store_lookup_vip(&s->store, &e->vip) != NULL || ip_addr_is_usable(&e->vip))
		kind = OBJECT_VIP;
	return check_expect(s, kind, is_hidden, e, err);
}

// The terms of other objects are tags (manager/core/tags), not versions.
static bool are_documents(const struct cluster_state *s, const struct change_list *changes,
                          const struct command_terms *terms)
{
	for (uint32_t i = 0; i < changes->n; i++) {
		const struct object_key *key = &changes->items[i].key;
		if (key->kind == OBJECT_POOL && !replays_before(&s->store, SCHEMA_RELEASES) && !object_tag_covers(terms, key))
			continue;
		if (!vip_versions_cover(key->kind) && key->kind != OBJECT_SETTINGS)
			return false;
	}
	return true;
}

int cluster_state_check_untouched(const struct cluster_state *s, const struct change_list *changes,
                                  const struct progress *p, struct error *err)
{
	const struct command_terms *terms = p->terms;
	const struct touched_list *touched = &p->touched;
	struct addr_list changed = { 0 };
	int code = 0;
	if (replays_before(&s->store, SCHEMA_CALLERS) || terms->expects.n == 0 || !are_documents(s, changes, terms))
		return 0;
	for (uint32_t i = 0; code == 0 && i < touched->n; i++) {
		const struct object_key *key = &touched->items[i].key;
		if (vip_versions_cover(key->kind) && addr_list_append(&changed, &key->addr) != 0)
			code = error_set(err, ERR_NO_MEMORY, "out of memory");
	}
	addr_list_make_set(&changed);
	for (uint32_t i = 0; code == 0 && i < terms->expects.n; i++) {
		struct vip_expect *e = &terms->expects.items[i];
		// The term of an unplaced VIP was checked when the VIP got its address.
		const bool is_unplaced = ip_addr_is_v4(&e->vip) ? ip_addr_to_v4(&e->vip) == 0 : ip_addr_is_unspecified(&e->vip);
		if (!is_unplaced &&
		    sorted_lookup(&e->vip, changed.items, changed.n, sizeof e->vip, ip_addr_compare_items) == NULL)
			code = check_other(s, &p->author, e, err);
	}
	addr_list_fini(&changed);
	return code;
}

// ---- versions ----

static bool is_same(enum object_kind kind, const void *before, const void *now)
{
	if (before == NULL || now == NULL)
		return before == now;
	return kind == OBJECT_VIP ? vip_config_equal(before, now) : fields_equal(object_type_of(kind)->record, before, now);
}

// The first of what undoes the changes of a document holds what it was before the command.
static int append_version(struct cluster_state *s, struct change *undo, const char *author, uint64_t now_ms)
{
	const enum object_kind kind = undo->key.kind;
	void *before = undo->is_delete ? NULL : undo->owned;
	const void *now = store_lookup(&s->store, &undo->key);
	struct vip_version next = {
		.vip = vip_version_id(&undo->key),
		.version = s->store.version,
		.time_ms = now_ms,
		.is_delete = now == NULL,
	};
	if (is_same(kind, before, now))
		return 0;
	(void)text_copy(next.author, sizeof next.author, author);
	if (kind != OBJECT_POOL) // scripts do not expect a pool to break `apply --if-version`
		s->versions.config_version = s->store.version;
	if (kind == OBJECT_NETWORK && replays_before(&s->store, SCHEMA_RELEASES))
		return vip_versions_append(&s->versions, &next, kind, NULL);
	undo->is_delete = true; // it does not own it any more
	return vip_versions_append(&s->versions, &next, kind, before);
}

static int compare_undone(const void *a, const void *b)
{
	const struct change *x = *(const struct change *const *)a;
	const struct change *y = *(const struct change *const *)b;
	const struct ip_addr ids[] = { vip_version_id(&x->key), vip_version_id(&y->key) };
	const int order = ip_addr_compare(&ids[0], &ids[1]);
	return order != 0 ? order : (x > y) - (x < y); // of one array
}

static int note_documents(struct cluster_state *s, const char *author, struct progress *p)
{
	const bool has_pools = !replays_before(&s->store, SCHEMA_RELEASES);
	struct change **all = memory_array(p->undo.n, sizeof *all);
	uint32_t n = 0;
	if (all == NULL)
		return ERR_NO_MEMORY;
	for (struct change *undo = p->undo.items; undo < p->undo.items + p->undo.n; undo++)
		if (vip_versions_cover(undo->key.kind) || (has_pools && undo->key.kind == OBJECT_POOL))
			all[n++] = undo;
	qsort(all, n, sizeof *all, compare_undone);
	int code = 0;
	for (uint32_t i = 0; code == 0 && i < n; i++)
		if (i == 0 || !object_key_equal(&all[i]->key, &all[i - 1]->key))
			code = append_version(s, all[i], author, p->now_ms);
	memory_free(all);
	return code;
}

static int note_settings(struct cluster_state *s, const char *author, const struct progress *p)
{
	uint32_t i = 0;
	while (i < p->undo.n && p->undo.items[i].key.kind != OBJECT_SETTINGS)
		i++;
	if (i == p->undo.n && !p->writes_inherited)
		return 0;
	s->versions.config_version = s->store.version;
	struct cluster_settings before = s->store.settings;
	if (i < p->undo.n)
		before = p->undo.items[i].is_delete ? cluster_settings_default() : p->undo.items[i].settings;
	// The raise makes a version, so that a client that has read the settings before it cannot write `default` back.
	const bool is_changed = p->writes_inherited || !cluster_settings_equal(&before, &s->store.settings);
	if (replays_before(&s->store, SCHEMA_SERVED) || !is_changed)
		return 0;
	struct vip_version next = { .vip = vip_version_settings_id, .version = s->store.version, .time_ms = p->now_ms };
	(void)text_copy(next.author, sizeof next.author, author);
	struct cluster_settings *copy = memory_copy(&before, sizeof before);
	return copy != NULL ? vip_versions_append(&s->versions, &next, OBJECT_SETTINGS, copy) : ERR_NO_MEMORY;
}

int cluster_state_note_versions(struct cluster_state *s, const struct state_command *command, struct progress *p)
{
	char author[AUTHOR_BYTES];
	if (command->caller.person[0] != '\0') // a long name is cut; the audit record has all of it
		(void)text_format(author, sizeof author, "%s (%s)", command->author, command->caller.person);
	else
		memcpy(author, command->author, sizeof author);
	if (!replays_before(&s->store, SCHEMA_OWNERS) && vip_versions_begin_shares(&s->versions) != 0)
		return ERR_NO_MEMORY;
	return note_settings(s, author, p) != 0 ? ERR_NO_MEMORY : note_documents(s, author, p);
}
