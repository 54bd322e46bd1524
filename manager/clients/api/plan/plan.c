#include "manager/clients/api/plan/plan.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/model/fields.h"
#include "common/io/json/fields_json.h"
#include "common/model/objects/announced.h"
#include "manager/clients/documents/group_json.h"
#include "manager/clients/documents/network_json.h"
#include "manager/clients/api/plan/plan_parts.h"
#include "manager/clients/documents/settings_json.h"
#include "manager/clients/documents/vip_json.h"
#include "manager/clients/documents/vip_network.h"
#include "manager/clients/rpc/client.h"
#include "manager/clients/documents/json_values.h"
#include "manager/core/state/bucket_moves.h"
#include "manager/core/state/cluster_state.h"
#include "manager/core/state/manager_addresses.h"

// ---- a copy of the state makes the change ----

int plan_copy_changes(const struct change_list *from, struct change_list *to)
{
	int code = 0;
	for (uint32_t i = 0; code == 0 && i < from->n; i++) {
		struct change c;
		code = change_copy(&from->items[i], &c);
		if (code == 0)
			code = change_list_append(to, &c);
	}
	return code;
}

int plan_copy_objects(const struct store *from, struct cluster_state *to)
{
	struct change object;
	int code = 0;
	to->store.version = from->version;
	to->store.schema = from->schema;
	for (struct store_cursor at = { 0 }; code == 0 && store_walk(from, &at, &object);) {
		struct change copy;
		if (change_copy(&object, &copy) != 0)
			return ERR_NO_MEMORY;
		if (copy.key.kind == OBJECT_VIP)
			announced_forget(copy.vip);
		code = cluster_state_replace(to, &copy);
		change_fini(&copy);
	}
	return code != 0 ? code : audiences_build(to);
}

// Applies the n changes from the first on as one command.
static int apply_range(struct cluster_state *s, const struct change_list *changes, uint32_t first, uint32_t n,
                       struct state_command command, struct error *err)
{
	struct apply_result result;
	int code = plan_copy_changes(&(struct change_list){ n, n, changes->items + first }, &command.changes);
	*err = (struct error){ 0 };
	if (code != 0)
		error_set(err, ERR_NO_MEMORY, "out of memory");
	else
		code = cluster_state_apply(s, &command, &result, err);
	if (code == 0)
		apply_result_fini(&result);
	else if (err->n_changes != 0)
		error_set_change(err, first + err->change_idx, changes->n);
	for (uint32_t i = 0; code == 0 && i < n; i++)
		changes->items[first + i].key = command.changes.items[i].key;
	state_command_fini(&command);
	return code;
}

// Tenants are not sent the settings. The blocks that a plan predicts for them come from the ranges for benchmarks.
static void assume_network_prefixes(const struct change_list *changes, struct store *s)
{
	static const struct ip_prefix v4 = { { { [10] = 0xff, 0xff, 198, 18 } }, 15 };
	static const struct ip_prefix v6 = { { { 0x20, 0x01, 0, 2 } }, 48 };
	for (uint32_t i = 0; !s->has_settings && i < changes->n; i++) {
		if (changes->items[i].key.kind != OBJECT_NETWORK)
			continue;
		s->settings.n_network_prefixes = 2;
		s->settings.network_prefixes[0] = v4;
		s->settings.network_prefixes[1] = v6;
	}
}

// A command holds two copies of each change, so a long list is applied in parts. Some rules concern only the end of a
// command. If a part breaks one of those, it is tried again together with the rest.
static int apply_to(struct cluster_state *s, const struct store *before, const struct change_list *changes,
                    struct state_command command, struct error *err)
{
	struct error why = { 0 };
	uint32_t first = 0;
	int code = plan_copy_objects(before, s) == 0 ? 0 : error_set(&why, ERR_NO_MEMORY, "out of memory");
	assume_network_prefixes(changes, &s->store);
	while (code == 0 && changes->n - first >= 2 * PLAN_PART_CHANGES) {
		code = apply_range(s, changes, first, PLAN_PART_CHANGES, command, &why);
		first += code == 0 ? PLAN_PART_CHANGES : 0;
	}
	if (code == 0 || (code != ERR_NO_MEMORY && why.n_changes == 0))
		code = apply_range(s, changes, first, changes->n - first, command, &why);
	return code == 0 ? 0 : error_copy(err, &why);
}

int plan_apply(const struct store *before, const struct change_list *changes, uint64_t now_ms, struct store *ret_after,
               struct error *err)
{
	return plan_apply_as(before, changes, (struct state_command){ .time_ms = now_ms }, ret_after, err);
}

int plan_apply_as(const struct store *before, const struct change_list *changes, struct state_command command,
                  struct store *ret_after, struct error *err)
{
	struct cluster_state *s = memory_array(1, sizeof *s);
	if (s == NULL || cluster_state_init(s) != 0) {
		memory_free(s);
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	}
	s->is_prediction = true;
	int code = 0;
	for (uint32_t i = 0; code == 0 && i < changes->n; i++)
		code = manager_addresses_check(before, &changes->items[i], err);
	if (code == 0)
		code = apply_to(s, before, changes, command, err);
	if (code == 0) {
		*ret_after = s->store;
		store_init(&s->store);
	}
	cluster_state_fini(s);
	memory_free(s);
	return code;
}

// ---- fields ----

json_t *plan_field(const char *name, json_t *from, json_t *to)
{
	return json_pack("{s:s, s:o, s:o}", "field", name, "from", from != NULL ? from : json_null(), "to",
	                 to != NULL ? to : json_null());
}

// What differs in two documents, one level deep per name: "snat.range_size".
static void add_differences(json_t *fields, const char *prefix, json_t *from, json_t *to)
{
	const char *key;
	json_t *value;
	char name[2 * LABEL_KEY_BYTES];
	json_object_foreach(to, key, value)
	{
		json_t *old = json_object_get(from, key);
		(void)text_format(name, sizeof name, "%s%s", prefix, key);
		if (json_is_object(value) && (old == NULL || json_is_object(old))) {
			char deeper[sizeof name + 1];
			(void)text_format(deeper, sizeof deeper, "%s.", name);
			add_differences(fields, deeper, old, value);
		} else if (!json_equal(old, value)) {
			json_array_append_new(fields, plan_field(name, json_incref(old), json_incref(value)));
		}
	}
	json_object_foreach(from, key, value)
	{
		if (json_object_get(to, key) != NULL)
			continue;
		(void)text_format(name, sizeof name, "%s%s", prefix, key);
		json_array_append_new(fields, plan_field(name, json_incref(value), NULL));
	}
}

// The document of a VIP without its lists; NULL stands for none.
static json_t *make_plain(const struct vip_config *vip)
{
	json_t *document = vip != NULL ? vip_json_make(vip) : json_object();
	json_object_del(document, "vip");
	json_object_del(document, "endpoints");
	json_t *snat = json_object_get(document, "snat");
	if (snat != NULL)
		json_object_del(snat, "dips");
	return document;
}

static json_t *make_fields(const struct vip_config *old, const struct vip_config *new)
{
	json_t *fields = json_array();
	json_t *from = make_plain(old);
	json_t *to = make_plain(new);
	if (old != NULL && new != NULL)
		add_differences(fields, "", from, to);
	json_decref(from);
	json_decref(to);
	return fields;
}

// ---- DIPs of an endpoint ----

// One side of a plan. `backend` is NULL if that side lacks it.
struct planned_backend {
	const struct endpoint *endpoint;
	const struct endpoint_dip *backend;
};

static json_t *make_own_probe(struct planned_backend b)
{
	if (b.backend == nullptr || b.backend->own_probe == 0)
		return nullptr;
	return vip_json_make_probe(endpoint_probe_of(b.endpoint, b.backend));
}

static json_t *make_later_priority(const struct endpoint_dip *d)
{
	return d != nullptr && d->priority != 0 ? json_integer(d->priority) : nullptr;
}

// Takes over both values, which may be NULL.
static void add_if_changed(json_t *fields, const char *name, json_t *from, json_t *to)
{
	if (from != to && !json_equal(from, to))
		json_array_append_new(fields, plan_field(name, json_incref(from), json_incref(to)));
	json_decref(from);
	json_decref(to);
}

static void add_dip(json_t *list, struct planned_backend before, struct planned_backend after)
{
	const struct endpoint_dip *old = before.backend;
	const struct endpoint_dip *new = after.backend;
	json_t *fields = json_array();
	const struct endpoint_dip *d = new != NULL ? new : old;
	const char *action = old == NULL ? "add" : new == NULL ? "remove" : "change";
	if (old == NULL || new == NULL || old->port != new->port)
		json_array_append_new(fields, plan_field("port", old != NULL ? json_integer(old->port) : NULL,
		                                         new != NULL ? json_integer(new->port) : NULL));
	if (old == NULL || new == NULL || old->weight != new->weight)
		json_array_append_new(fields, plan_field("weight", old != NULL ? json_integer(old->weight) : NULL,
		                                         new != NULL ? json_integer(new->weight) : NULL));
	const bool was_backup = old != NULL && old->is_backup;
	const bool is_backup = new != NULL ? new->is_backup : false;
	if (was_backup != is_backup)
		json_array_append_new(fields, plan_field("backup", old != NULL ? json_boolean(old->is_backup) : NULL,
		                                         new != NULL ? json_boolean(new->is_backup) : NULL));
	add_if_changed(fields, "priority", make_later_priority(old), make_later_priority(new));
	add_if_changed(fields, "probe", make_own_probe(before), make_own_probe(after));
	if (json_array_size(fields) == 0) {
		json_decref(fields);
		return;
	}
	json_array_append_new(
		list, json_pack("{s:o, s:s, s:o}", "dip", json_from_addr(&d->dip), "action", action, "fields", fields));
}

// Both lists are sorted.
static json_t *make_dips(const struct endpoint *old, const struct endpoint *new)
{
	json_t *list = json_array();
	uint32_t i = 0;
	uint32_t k = 0;
	uint32_t n_old = old != NULL ? old->n_dips : 0;
	uint32_t n_new = new != NULL ? new->n_dips : 0;
	while (i < n_old || k < n_new) {
		int order = i == n_old ? 1 : k == n_new ? -1 : ip_addr_compare(&old->dips[i].dip, &new->dips[k].dip);
		if (order == 0 && endpoint_lookup_counterpart(old, new, &new->dips[k]) != &old->dips[i])
			order = (int)old->dips[i].port - (int)new->dips[k].port;
		add_dip(list, (struct planned_backend){ old, order <= 0 ? &old->dips[i] : nullptr },
		        (struct planned_backend){ new, order >= 0 ? &new->dips[k] : nullptr });
		i += order <= 0;
		k += order >= 0;
	}
	return list;
}

// ---- endpoints ----

static json_t *make_probe(const struct endpoint *e)
{
	if (e->probe.type == PROBE_NONE)
		return NULL;
	json_t *probe = json_object();
	fields_json_put(probe, &probe_record, &e->probe);
	return probe;
}

// "3 allowed, 10 denied"; "all" of an endpoint without lists.
static json_t *make_access(const struct endpoint *e)
{
	char text[48] = "all";
	uint32_t n_allowed = 0;
	for (uint32_t i = 0; i < e->n_access; i++)
		n_allowed += e->access[i].allows;
	if (e->n_access > 0)
		(void)text_format(text, sizeof text, "%u allowed, %u denied", n_allowed, e->n_access - n_allowed);
	return json_string(text);
}

// A word also where it is the default, which documents leave out.
static json_t *make_value(const struct field *f, const struct endpoint *e)
{
	const struct field_word *word = f->type == FIELD_WORD ? field_word_of(f->words, field_number(f, e)) : NULL;
	return word != NULL ? json_string(word->text) : field_json_make(f, e);
}

static json_t *make_endpoint_fields(const struct endpoint *old, const struct endpoint *new)
{
	json_t *fields = json_array();
	if (old == NULL || new == NULL)
		return fields;
	for (uint32_t i = 0; i < endpoint_record.n_fields; i++) {
		const struct field *f = &endpoint_record.fields[i];
		if (f->name == NULL || f->type >= FIELD_BLOCK) // blocks and lists have lines of their own
			continue;
		json_t *change = plan_field(f->name, make_value(f, old), make_value(f, new));
		if (json_equal(json_object_get(change, "from"), json_object_get(change, "to")))
			json_decref(change);
		else
			json_array_append_new(fields, change);
	}
	if (!fields_equal(&probe_record, &old->probe, &new->probe))
		json_array_append_new(fields, plan_field("probe", make_probe(old), make_probe(new)));
	if (!access_rules_equal(old->access, old->n_access, new->access, new->n_access))
		json_array_append_new(fields, plan_field("access", make_access(old), make_access(new)));
	return fields;
}

// Who gets new connections, as the caller's; of an endpoint that is not there: nobody. ERR_NO_MEMORY.
static int get_present(const struct store *s, const struct ip_addr *vip, const struct endpoint *e,
                       struct plan_members *ret_members)
{
	struct plan_members m = { 0 };
	const struct endpoint_history *h =
		e == NULL ? NULL : vip_history_lookup(store_lookup_history(s, vip), e->protocol, e->port);
	const struct generation *g = h != NULL ? endpoint_history_present(h) : NULL;
	m.n = e == NULL ? 0 : g != NULL ? g->n_members : e->n_dips;
	m.is_by_client = g != NULL && g->is_by_client;
	m.items = memory_array(m.n, sizeof *m.items);
	if (m.items == NULL)
		return ERR_NO_MEMORY;
	for (uint32_t i = 0; i < m.n; i++)
		m.items[i] = g != NULL ? g->members[i] : (struct maglev_member){ e->dips[i].dip, e->dips[i].weight };
	*ret_members = m;
	return 0;
}

static void put_buckets(json_t *document, uint32_t n, uint32_t n_moved)
{
	json_object_set_new(document, "buckets", json_integer(n));
	json_object_set_new(document, "buckets_moved", json_integer(n_moved));
	json_object_set_new(document, "moved_percent", json_real(n == 0 ? 0 : (double)(n_moved * 1000ull / n) / 10));
}

// Another hash spreads all flows anew: of each DIP's, that part stays which it has of all buckets. Both lists are sorted.
static int count_spread(const struct plan_members *old, const struct plan_members *new, struct bucket_moves *m)
{
	struct bucket_moves back;
	uint32_t k = 0;
	if (bucket_moves_count(new->items, new->n, old->items, old->n, &back) != 0)
		return ERR_NO_MEMORY;
	m->n_moved = 0;
	for (uint32_t i = 0; i < old->n; i++) {
		while (k < new->n && ip_addr_compare(&new->items[k].dip, &old->items[i].dip) < 0)
			k++;
		uint64_t n_staying = 0;
		if (k < new->n && ip_addr_equal(&new->items[k].dip, &old->items[i].dip))
			n_staying = (uint64_t)m->owned[i] * back.owned[k] / back.n_buckets;
		m->lost[i] = m->owned[i] - (uint32_t)n_staying;
		m->n_moved += m->lost[i];
	}
	bucket_moves_fini(&back);
	return 0;
}

// An endpoint that comes or goes: all of its buckets are new, or move to nobody.
static int count_moves(const struct plan_members *old, const struct plan_members *new, struct bucket_moves *m)
{
	if (old->n > 0 && new->n > 0) {
		int code = bucket_moves_count(old->items, old->n, new->items, new->n, m);
		return code == 0 && old->is_by_client != new->is_by_client ? count_spread(old, new, m) : code;
	}
	uint32_t n_buckets = old->n + new->n > 0 ? maglev_table_size(old->n + new->n) : 0;
	*m = (struct bucket_moves){ .n_buckets = n_buckets, .n_moved = old->n > 0 ? n_buckets : 0 };
	return 0;
}

static json_t *make_endpoint(const struct plan_sides *sides, const struct endpoint *old, const struct endpoint *new)
{
	const struct endpoint *e = new != NULL ? new : old;
	struct plan_members from = { 0 };
	struct plan_members to = { 0 };
	struct bucket_moves moves = { 0 };
	bool ok = get_present(sides->before, sides->vip, old, &from) == 0 &&
	          get_present(sides->after, sides->vip, new, &to) == 0 && count_moves(&from, &to, &moves) == 0;
	json_t *document = NULL;
	if (ok) {
		json_t *fields = make_endpoint_fields(old, new);
		json_t *dips = make_dips(old, new);
		bool is_same = json_array_size(fields) + json_array_size(dips) + moves.n_moved == 0;
		const char *action = old == NULL ? "add" : new == NULL ? "remove" : is_same ? "none" : "change";
		document = json_pack("{s:s, s:s, s:i, s:s, s:o, s:o}", "name", e->name, "protocol", protocol_name(e->protocol),
		                     "port", (int)e->port, "action", action, "fields", fields, "dips", dips);
		char ports[ENDPOINT_PORTS_BYTES];
		if (e->last_port != 0)
			json_object_set_new(document, "ports", json_string(endpoint_ports_format(e, ports)));
		put_buckets(document, moves.n_buckets, moves.n_moved);
		json_object_set_new(document, "connections", plan_make_connections(sides, &from, &to, &moves));
	}
	memory_free(from.items);
	memory_free(to.items);
	bucket_moves_fini(&moves);
	return document;
}

static int compare_endpoints(const struct endpoint *a, const struct endpoint *b)
{
	return a->protocol != b->protocol ? (int)a->protocol - (int)b->protocol : (int)a->port - (int)b->port;
}

static json_t *make_endpoints(const struct plan_sides *sides)
{
	json_t *list = json_array();
	const struct vip_config *old = sides->old;
	const struct vip_config *new = sides->new;
	uint32_t i = 0;
	uint32_t k = 0;
	uint32_t n_old = old != NULL ? old->n_endpoints : 0;
	uint32_t n_new = new != NULL ? new->n_endpoints : 0;
	while (i < n_old || k < n_new) {
		int order = i == n_old ? 1 : k == n_new ? -1 : compare_endpoints(&old->endpoints[i], &new->endpoints[k]);
		json_t *e =
			make_endpoint(sides, order <= 0 ? &old->endpoints[i] : NULL, order >= 0 ? &new->endpoints[k] : NULL);
		if (e == NULL) {
			json_decref(list);
			return NULL;
		}
		json_array_append_new(list, e);
		i += order <= 0;
		k += order >= 0;
	}
	return list;
}

// ---- SNAT ----

// The SNAT list of a VIP's document, as the keys of an object.
static json_t *make_snat_keys(const struct store *s, const struct vip_config *vip)
{
	json_t *keys = json_object();
	if (vip == NULL || vip->n_snat_dips == 0)
		return keys;
	json_t *document = vip_network_make_document(vip_network_lookup(s, vip), vip);
	const json_t *list = json_object_get(json_object_get(document, "snat"), "dips");
	for (size_t i = 0; i < json_array_size(list); i++) {
		char member[MEMBER_TEXT_BYTES];
		const char *item = json_string_value(json_array_get(list, i));
		(void)text_format(member, sizeof member, "%s%%%s", item, vip->network);
		const bool is_member = vip->network[0] != '\0' && strchr(item, '/') == NULL;
		json_object_set_new(keys, is_member ? member : item, json_true());
	}
	json_decref(document);
	return keys;
}

static json_t *list_missing_keys(json_t *from, const json_t *in)
{
	json_t *list = json_array();
	for (void *at = json_object_iter(from); at != NULL; at = json_object_iter_next(from, at))
		if (json_object_get(in, json_object_iter_key(at)) == NULL)
			json_array_append_new(list, json_string(json_object_iter_key(at)));
	return list;
}

// It compares the documents, in which a subnet is one item.
static json_t *make_snat(const struct plan_sides *sides)
{
	json_t *from = make_snat_keys(sides->before, sides->old);
	json_t *to = make_snat_keys(sides->after, sides->new);
	json_t *snat = json_pack("{s:o, s:o}", "add", list_missing_keys(to, from), "remove", list_missing_keys(from, to));
	json_decref(from);
	json_decref(to);
	return snat;
}

// ---- the plan ----

json_t *plan_add_lost(json_t *warnings, const struct lost_protections *lost)
{
	for (uint32_t i = 0; i < lost->n; i++)
		json_array_insert_new(warnings, i, json_string(lost->items[i]));
	if (lost->n == LOST_PROTECTIONS_MAX && lost->n_omitted > 0)
		json_array_insert_new(warnings, lost->n, json_sprintf("and %u more like these", lost->n_omitted));
	return warnings;
}

static json_t *add_lost_of(json_t *warnings, const struct store *before, const struct store *after,
                           const struct object_key *key)
{
	struct lost_protections lost;
	if (key->kind == OBJECT_SETTINGS)
		protections_compare_settings(before, &before->settings, &after->settings, &lost);
	else if (key->kind == OBJECT_GROUP)
		protections_compare_groups(store_lookup_group(before, &key->addr), store_lookup_group(after, &key->addr),
		                           &lost);
	else
		protections_compare_vips(store_lookup_vip(before, &key->addr), store_lookup_vip(after, &key->addr), &lost);
	return plan_add_lost(warnings, &lost);
}

static json_t *make_vip(const struct plan_sides *sides)
{
	const struct vip_config *vip = sides->new != NULL ? sides->new : sides->old;
	const char *action = sides->old == NULL ? "create" : sides->new == NULL ? "delete" : "change";
	json_t *endpoints = make_endpoints(sides);
	if (endpoints == NULL)
		return NULL;
	json_t *document = json_pack("{s:o, s:s, s:s, s:o, s:o, s:o}", "vip", json_from_addr(sides->vip), "tenant",
	                             vip->tenant, "action", action, "fields", make_fields(sides->old, sides->new),
	                             "endpoints", endpoints, "snat", make_snat(sides));
	if (vip->name[0] != '\0')
		json_object_set_new(document, "name", json_string(vip->name));
	if (vip_config_has_vm(vip))
		json_object_set_new(document, "vm", json_pack("{s:o}", "dip", json_from_addr(&vip->vm.dip)));
	json_object_set_new(document, "warnings", plan_make_warnings(sides));
	return document;
}

// It says where the address will come from.
static json_t *make_unplaced(const struct vip_config *vip)
{
	if (vip->is_private)
		return json_pack("{s:n, s:s}", "vip", "network", vip->network);
	return json_pack("{s:n, s:s}", "vip", "pool", vip->pool);
}

static json_t *make_settings(const struct store *before, const struct store *after)
{
	json_t *fields = json_array();
	json_t *from = settings_json_make(&before->settings);
	json_t *to = settings_json_make(&after->settings);
	add_differences(fields, "", from, to);
	json_decref(from);
	json_decref(to);
	return fields;
}

static void count_up(json_t *plan, const char *what)
{
	json_object_set_new(plan, what, json_integer(json_integer_value(json_object_get(plan, what)) + 1));
}

static void add_item(json_t *plan, const char *list, json_t *item)
{
	if (json_object_get(plan, list) == NULL)
		json_object_set_new(plan, list, json_array());
	count_up(plan, json_string_value(json_object_get(item, "action")));
	json_array_append_new(json_object_get(plan, list), item);
}

static json_t *make_network_body(const struct network *n)
{
	json_t *document = n != NULL ? network_json_make(n) : json_object();
	json_object_del(document, "network");
	json_object_del(document, "tenant");
	return document;
}

static void add_network(json_t *plan, const struct cluster_settings *settings, const struct network *old,
                        const struct network *now)
{
	const struct network *n = now != NULL ? now : old;
	const char *action = now != NULL ? "change" : "delete";
	json_t *fields = json_array();
	json_t *from = make_network_body(old);
	json_t *to = make_network_body(now);
	add_differences(fields, "", from, to);
	json_decref(from);
	json_decref(to);
	add_item(plan, "networks",
	         json_pack("{s:s, s:s, s:s, s:o, s:o}", "network", n->name, "tenant", n->tenant, "action",
	                   old == NULL ? "create" : action, "fields", fields, "warnings",
	                   network_json_warnings(settings, now)));
}

// The members of each group, in the order of s->groups; for memory_free. NULL: out of memory.
static uint32_t *count_members(const struct store *s)
{
	uint32_t *counts = memory_array(s->groups.n, sizeof *counts);
	for (uint32_t i = 0; counts != NULL && i < s->policies.n; i++) {
		const struct dip_policy *p = store_policy(s, i);
		for (uint32_t k = 0; k < p->n_groups; k++) {
			void *group;
			const uint32_t at = paged_array_find(&s->groups, &p->groups[k], ip_addr_compare_pointed, &group);
			if (group != NULL)
				counts[at]++;
		}
	}
	return counts;
}

static const char *name_action(const struct store *before, const struct store *after, const struct object_key *key)
{
	if (store_lookup(before, key) == NULL)
		return "create";
	return store_lookup(after, key) != NULL ? "change" : "delete";
}

static bool append_vip(json_t *vip, void *list)
{
	return json_array_append(list, vip) == 0;
}

json_t *plan_make(const struct store *before, const struct store *after, const struct change_list *changes,
                  uint32_t n_unchanged, const struct node_list *hosts)
{
	json_t *vips = json_array();
	json_t *plan = plan_make_by(before, after, changes, n_unchanged, hosts, append_vip, vips);
	json_object_set_new(plan, "vips", vips);
	return plan;
}

json_t *plan_make_by(const struct store *before, const struct store *after, const struct change_list *changes,
                     uint32_t n_unchanged, const struct node_list *hosts, plan_take_fn *take, void *user)
{
	json_t *plan = json_pack("{s:I, s:i, s:i, s:i, s:i}", "version", (json_int_t)before->version, "create", 0, "change",
	                         0, "delete", 0, "unchanged", (int)n_unchanged);
	struct plan_sides sides = { .before = before, .after = after };
	uint32_t *members = count_members(after);
	bool ok = plan_flows_init(&sides.flows, hosts) == 0 && members != NULL;
	for (uint32_t i = 0; ok && i < changes->n; i++) {
		const struct object_key *key = &changes->items[i].key;
		if (key->kind == OBJECT_SETTINGS) {
			json_object_set_new(plan, "settings", make_settings(before, after));
			json_object_set_new(plan, "settings_warnings", add_lost_of(json_array(), before, after, key));
		}
		if (key->kind == OBJECT_GROUP) {
			json_t *group = group_json_plan(before, after, &key->addr,
			                                changes->items[i].is_delete ? 0 : members[store_seek(&after->groups, key)]);
			add_lost_of(json_object_get(group, "warnings"), before, after, key);
			add_item(plan, "groups", group);
		}
		if (key->kind == OBJECT_POOL) // dry_run.c completes it
			add_item(plan, "pools",
			         json_pack("{s:s, s:s}", "pool", key->name, "action", name_action(before, after, key)));
		if (key->kind == OBJECT_NETWORK)
			add_network(plan, &after->settings, store_lookup(before, key), store_lookup(after, key));
		if (key->kind != OBJECT_VIP)
			continue;
		sides.vip = &key->addr;
		sides.old = store_lookup_vip(before, &key->addr);
		sides.new = store_lookup_vip(after, &key->addr);
		json_t *vip = make_vip(&sides);
		ok = vip != NULL;
		if (ok) {
			if (change_is_unplaced(&changes->items[i]))
				json_object_update_new(vip, make_unplaced(changes->items[i].vip));
			add_lost_of(json_object_get(vip, "warnings"), before, after, key);
			count_up(plan, json_string_value(json_object_get(vip, "action")));
			ok = take(vip, user);
			json_decref(vip);
		}
	}
	plan_flows_fini(&sides.flows);
	memory_free(members);
	if (ok)
		return plan;
	json_decref(plan);
	return NULL;
}

void plan_add_warnings(json_t *list, const char *of, json_t *warnings)
{
	for (size_t k = 0; k < json_array_size(warnings); k++)
		json_array_append_new(list, json_sprintf("%s: %s", of, json_string_value(json_array_get(warnings, k))));
	json_decref(warnings);
}

// These come first, and those of the settings before all, because a long list is cut short.
static json_t *list_lost(const struct store *before, const struct store *after, const struct change_list *changes)
{
	char name[GROUP_TEXT_BYTES];
	json_t *list = json_array();
	for (uint32_t i = 0; i < changes->n; i++) {
		const struct change *c = &changes->items[i];
		if (c->key.kind == OBJECT_SETTINGS)
			add_lost_of(list, before, after, &c->key);
		else if (!c->is_delete && (c->key.kind == OBJECT_VIP || c->key.kind == OBJECT_GROUP))
			plan_add_warnings(list,
			                  c->key.kind == OBJECT_GROUP ? security_group_format(c->group, name)
			                                              : ip_addr_format(&c->key.addr, name),
			                  add_lost_of(json_array(), before, after, &c->key));
	}
	return list;
}

json_t *plan_warnings(struct store *before, const struct change_list *changes, uint32_t schema, uint64_t now_ms)
{
	struct store after;
	if (schema != 0)
		before->schema = schema;
	if (plan_apply_as(before, changes, (struct state_command){ .time_ms = now_ms, .terms.takes_over = true }, &after,
	                  NULL) != 0)
		return NULL;
	json_t *list = list_lost(before, &after, changes);
	for (uint32_t i = 0; i < changes->n; i++) {
		const struct object_key *key = &changes->items[i].key;
		const struct plan_sides sides = { .before = before,
			                              .after = &after,
			                              .vip = &key->addr,
			                              .old = store_lookup_vip(before, &key->addr),
			                              .new = store_lookup_vip(&after, &key->addr) };
		char name[GROUP_TEXT_BYTES];
		const struct security_group *group = store_lookup_group(&after, &key->addr);
		if (group != NULL)
			plan_add_warnings(list, security_group_format(group, name), group_json_warnings(&after, group));
		if (key->kind != OBJECT_VIP ||
		    (sides.old != NULL && sides.new != NULL &&vip_config_equal(sides.old, sides.new)))
			continue;
		plan_add_warnings(list,
		                  change_is_unplaced(&changes->items[i]) ? changes->items[i].vip->name
		                                                         : ip_addr_format(sides.vip, name),
		                  plan_make_warnings(&sides));
	}
	store_fini(&after);
	return list;
}

bool plan_has_change(const json_t *plan)
{
	return json_array_size(json_object_get(plan, "vips")) > 0 || json_object_get(plan, "settings") != NULL ||
	       json_object_get(plan, "groups") != NULL || json_object_get(plan, "networks") != NULL ||
	       json_object_get(plan, "pools") != NULL;
}
