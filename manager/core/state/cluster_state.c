#include "common/model/objects/inherited.h"
#include "common/model/replay/old_schemas.h"
#include "manager/core/state/cluster_state.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/model/objects/feature.h"
#include "common/model/objects/site_size.h"
#include "common/model/schema.h"
#include "manager/core/access/access_rules.h"
#include "manager/core/index/owned_array.h"
#include "manager/core/joining/dormant.h"
#include "manager/core/state/addr_list.h"
#include "manager/core/state/address_rules.h"
#include "manager/core/state/cluster_state_parts.h"
#include "manager/core/state/lease_digests.h"
#include "manager/core/state/move_rules.h"
#include "manager/core/state/nic_rules.h"
#include "manager/core/state/read_set.h"
#include "manager/core/state/marks.h"
#include "manager/core/state/rules.h"
#include "manager/core/state/dirty_vips.h"
#include "manager/core/tags/object_tag.h"
#include "manager/core/trust/rights.h"

static void set_schema(struct cluster_state *s, uint32_t schema)
{
	s->store.schema = schema;
	s->snat.max_runs = site_size_limit(SITE_LEASE_RUNS, schema);
}

int cluster_state_init(struct cluster_state *s)
{
	memset(s, 0, sizeof *s);
	store_init(&s->store);
	s->store.schema = SCHEMA_FIRST;
	vip_versions_init(&s->versions);
	if (change_log_init(&s->log, 0) == 0 && event_ring_init(&s->events) == 0 && snat_state_init(&s->snat) == 0 &&
	    audiences_build(s) == 0) {
		set_schema(s, SCHEMA_FIRST);
		return 0;
	}
	cluster_state_fini(s);
	return ERR_NO_MEMORY;
}

void cluster_state_fini(struct cluster_state *s)
{
	store_fini(&s->store);
	state_index_fini(&s->index);
	addr_index_fini(&s->doubted);
	owned_array_fini(&s->graded);
	endpoint_states_fini(&s->endpoint_states);
	change_log_fini(&s->log);
	audiences_fini(&s->audiences);
	snat_state_fini(&s->snat);
	name_table_fini(&s->lease_digests);
	event_ring_fini(&s->events);
	vip_versions_fini(&s->versions);
	staged_list_fini(&s->staged);
}

void apply_result_fini(struct apply_result *r)
{
	memory_free(r->outcomes.items);
	r->outcomes = (struct snat_outcome_list){ 0 };
	event_list_fini(&r->events);
	memory_free(TAKE(r->port_uses).items);
	event_list_fini(&r->omitted_events);
	touched_list_fini(&r->unprobed);
	change_list_fini(&r->before);
	change_list_fini(&r->after);
}

// Adds (sign 1) or subtracts (sign -1) what the object of this key needs of muxes and agents.
static void count_needs(struct cluster_state *s, const struct object_key *key, int sign)
{
	const uint32_t step = (uint32_t)sign;
	const void *object = store_lookup(&s->store, key);
	if (key->kind == OBJECT_DIP || key->kind == OBJECT_DIP_POLICY)
		s->n_open_vms += (uint32_t)(sign * nic_rules_count_open(s, &key->addr));
	if (object == NULL)
		return;
	if (key->kind == OBJECT_HOST) {
		s->n_drained_hosts += step * (cluster_state_host_drain(s, key->name) == HOST_DRAINED);
	} else if (key->kind == OBJECT_SETTINGS || object_type_of(key->kind)->size == 0) {
		struct change put = { .key = *key, .owned = (void *)(uintptr_t)object };
		if (key->kind == OBJECT_SETTINGS)
			put.settings = s->store.settings;
		for (enum feature f = 0; f < N_FEATURES; f++)
			if (features[f].node_schema != 0 && features[f].gate == FEATURE_RAISES)
				s->n_using[f] += step * feature_is_used(f, &put);
		s->n_vips6 += step * (key->kind == OBJECT_VIP && !ip_addr_is_v4(&key->addr));
	}
}

int cluster_state_replace(struct cluster_state *s, struct change *c)
{
	const bool is_dip = c->key.kind == OBJECT_DIP;
	TRY(port_tracker_note(s, c));
	if (audiences_note(s, c) != 0 || (is_dip && lease_digests_count_dip(s, &c->key.addr, -1) != 0))
		return ERR_NO_MEMORY;
	count_needs(s, &c->key, -1);
	int code = state_index_apply(&s->index, &s->store, c);
	count_needs(s, &c->key, 1);
	if (code == 0 && is_dip)
		code = lease_digests_count_dip(s, &c->key.addr, 1);
	return code != 0 ? code : vip_doubts_note(s, &c->key);
}

// Would this change, which the rules allow, leave everything as it is?
static bool is_noop(const struct cluster_state *s, const struct change *c)
{
	const struct store_mark *mark;
	if (c->is_delete && c->key.kind == OBJECT_QUOTA)
		return store_lookup_quota(&s->store, c->key.name) == NULL;
	if (c->is_delete && c->key.kind == OBJECT_DIP_POLICY)
		return store_lookup_policy(&s->store, &c->key.addr) == NULL;
	if (c->is_delete) // the rules refuse to delete what is not there, unless it is one of these
		return (c->key.kind == OBJECT_UNHEALTHY || c->key.kind == OBJECT_HOST_GONE ||
		        object_is_vip_mark(c->key.kind)) &&
		       store_lookup_mark(&s->store, &c->key) == NULL;
	switch ((int)c->key.kind) {
	case OBJECT_CLUSTER: return s->store.has_cluster;
	case OBJECT_KEYS: return s->store.has_keys && cluster_keys_equal(&s->store.keys, &c->keys);
	case OBJECT_MANAGER: return store_lookup_manager(&s->store, c->manager.id) != NULL; // it cannot change
	case OBJECT_SETTINGS: return s->store.has_settings && cluster_settings_equal(&s->store.settings, &c->settings);
	case OBJECT_DRAIN:
		mark = store_lookup_mark(&s->store, &c->key);
		return mark != NULL && (mark->info.is_of_operator || !c->mark.is_of_operator || c->mark.cause[0] != '\0');
	case OBJECT_UNHEALTHY: return marks_has_unhealthy(&s->store, &c->key, c->mark.cause);
	case OBJECT_MUX_DRAIN:
	case OBJECT_VIP_DIVERT:
	case OBJECT_VIP_BLACKHOLE: return store_lookup_mark(&s->store, &c->key) != NULL;
	case OBJECT_HOST_GONE:
		mark = store_lookup_mark(&s->store, &c->key);
		return mark != NULL && mark->info.silence == c->mark.silence && mark->info.family == c->mark.family &&
		       mark_is_dormant(&mark->info) == mark_is_dormant(&c->mark);
	case OBJECT_BINDING:
	case OBJECT_HISTORY: return false;
	default: return store_holds(&s->store, c);
	}
}

// Returns true for a DIP that has neither a via nor a locator, and had none. It concerns only its host's agent.
static bool is_of_one_host(const struct cluster_state *s, const struct change *c)
{
	if (c->key.kind != OBJECT_DIP)
		return false;
	const struct dip_info *old = store_lookup_address(&s->store, &c->key.addr);
	return (old == NULL || !dip_info_is_reached_elsewhere(old)) &&
	       (c->is_delete || !dip_info_is_reached_elsewhere(&c->dip));
}

// A mark that changes has been there since it was made.
static uint64_t mark_since_ms(const struct cluster_state *s, const struct object_key *key, uint64_t now_ms)
{
	const struct store_mark *old = store_lookup_mark(&s->store, key);
	return old != NULL ? old->info.since_ms : now_ms;
}

void cluster_state_keep_outside(const struct cluster_state *s, struct node_info *host)
{
	const struct node_info *old = store_lookup_host(&s->store, host->name);
	host->outside = old != NULL ? old->outside : (struct outside){ 0 };
	host->n_added_prefixes = old != NULL ? old->n_added_prefixes : 0;
	if (old != NULL)
		memcpy(host->added_prefixes, old->added_prefixes, sizeof host->added_prefixes);
	host->unproven_family = old != NULL ? old->unproven_family : 0;
	if (replays_before(&s->store, SCHEMA_SERVED))
		return;
	host->drain = old != NULL ? old->drain : HOST_IN_SERVICE;
	host->drained_since_ms = old != NULL ? old->drained_since_ms : 0;
}

int cluster_state_put(struct cluster_state *s, struct change *c, struct progress *p, struct error *err)
{
	if (c->key.kind == OBJECT_DIP)
		return cluster_state_put_dip(s, c, p, err);
	if (c->key.kind == OBJECT_DIP_POLICY && !c->is_delete)
		nic_rules_settle_firewall(&s->store, c->policy);
	return cluster_state_put_as_is(s, c, p, err);
}

int cluster_state_put_as_is(struct cluster_state *s, struct change *c, struct progress *p, struct error *err)
{
	if (is_noop(s, c))
		return 0;
	if (object_tag_check(&s->store, p->terms, &p->undo, c, err) != 0 ||
	    cluster_state_check_since(s, p, &c->key, err) != 0)
		return ERR_CONFLICT;
	const int code = cluster_state_check_terms(s, p->terms, &c->key, err);
	if (code != 0)
		return code;
	struct change inverse;
	struct object_key key = c->key;
	if (object_is_mark(key.kind) && !c->is_delete)
		c->mark.since_ms = mark_since_ms(s, &key, p->now_ms);
	if (key.kind == OBJECT_KEYS)
		c->keys.since_ms = p->now_ms;
	if (store_get_change(&s->store, &key, &inverse) != 0 || change_list_append(&p->undo, &inverse) != 0 ||
	    touched_list_append(&p->touched, &key, is_of_one_host(s, c)) != 0 || cluster_state_replace(s, c) != 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	return 0;
}

static int roll_back(struct cluster_state *s, struct change_list *undo)
{
	for (uint32_t i = undo->n; i > 0; i--)
		if (cluster_state_replace(s, &undo->items[i - 1]) != 0)
			return ERR_NO_MEMORY;
	return 0;
}

static void log_touched(struct cluster_state *s, const struct touched_list *touched)
{
	change_log_reserve(&s->log, s->store.vips.n);
	for (uint32_t i = 0; i < touched->n; i++) {
		const struct object_key *key = &touched->items[i].key;
		if (object_is_for_muxes(key->kind))
			change_log_append(&s->log, s->store.version, key, touched->items[i].is_audience_only);
	}
}

// Usage before and after a command is held against the same quotas.
static int check_quotas_stand_alone(const struct change_list *changes, struct error *err)
{
	for (uint32_t i = 1; i < changes->n; i++)
		if ((changes->items[i].key.kind == OBJECT_QUOTA) != (changes->items[0].key.kind == OBJECT_QUOTA))
			return error_set(err, ERR_INVALID, "quota: a command that changes quotas cannot change other objects");
	return 0;
}

// The VIPs whose leases may not be in line with the store any more.
static int list_snat_vips(const struct cluster_state *s, const struct touched_list *touched, struct addr_list *vips)
{
	for (uint32_t i = 0; i < touched->n; i++) {
		const struct object_key *key = &touched->items[i].key;
		if ((key->kind == OBJECT_VIP || key->kind == OBJECT_BINDING) && addr_list_append(vips, &key->addr) != 0)
			return ERR_NO_MEMORY;
		if (key->kind != OBJECT_DIP)
			continue;
		uint32_t k = 0;
		for (const struct vip_config *vip; (vip = cluster_state_next_holder(s, &key->addr, &k)) != NULL;)
			if (vip->n_snat_dips > 0 && addr_list_append(vips, &vip->vip) != 0)
				return ERR_NO_MEMORY;
	}
	addr_list_make_set(vips);
	return 0;
}

static int check_lease_room(const struct cluster_state *s, const struct touched_list *touched, struct error *err)
{
	struct addr_list vips = { 0 };
	const int code = list_snat_vips(s, touched, &vips) != 0
	                     ? error_set(err, ERR_NO_MEMORY, "out of memory")
	                     : snat_state_check_room(&s->snat, &s->store, vips.items, vips.n, err);
	addr_list_fini(&vips);
	return code;
}

static int apply_changes(struct cluster_state *s, struct change_list *changes, struct progress *p, struct error *err)
{
	int code = check_quotas_stand_alone(changes, err);
	for (uint32_t i = 0; code == 0 && i < changes->n; i++) {
		const uint32_t first_undo = p->undo.n;
		code = cluster_state_take_change(s, changes, i, p, err);
		if (code == 0)
			code = cluster_state_follow_sharers(s, first_undo, p, err);
		if (code != 0)
			error_set_change(err, i, changes->n);
	}
	for (uint32_t i = 0; code == 0 && i < p->touched.n; i++)
		if (p->touched.items[i].key.kind == OBJECT_VIP)
			code = address_rules_check_translated(s, &p->touched.items[i].key.addr, err);
	if (code == 0)
		code = move_rules_check_removed_hosts(s, &p->undo, err);
	if (code == 0 && p->touched.n > 0)
		code = cluster_state_check_untouched(s, changes, p, err);
	if (code == 0)
		code = cluster_state_check_sizes(s, p, err);
	if (code == 0)
		code = cluster_state_check_guarantees(s, p, err);
	if (code == 0)
		code = check_lease_room(s, &p->touched, err);
	if (code != 0)
		cluster_state_name_members(s, &p->author, err);
	if (code != 0 && code != ERR_NO_MEMORY && roll_back(s, &p->undo) != 0)
		code = error_set(err, ERR_NO_MEMORY, "out of memory");
	return code;
}

bool cluster_state_is_founding(const struct progress *p)
{
	for (uint32_t i = 0; i < p->undo.n; i++)
		if (p->undo.items[i].key.kind == OBJECT_CLUSTER && p->undo.items[i].is_delete)
			return true;
	return false;
}

static int reconcile_leases(struct cluster_state *s, const struct progress *p)
{
	const struct touched_list *touched = &p->touched;
	struct addr_list vips = { 0 };
	int code = cluster_state_is_founding(p) ? snat_state_reseed(&s->snat, &s->store) : 0;
	if (code == 0)
		code = list_snat_vips(s, touched, &vips);
	for (uint32_t i = 0; code == 0 && i < vips.n; i++)
		code = snat_state_reconcile(&s->snat, &s->store, &vips.items[i]);
	if (code == 0 && touched->n > 0)
		snat_state_sweep(&s->snat, &s->store.settings);
	addr_list_fini(&vips);
	return code;
}

static void apply_ops(struct cluster_state *s, const struct snat_op_list *ops, struct snat_outcome_list *outcomes)
{
	for (uint32_t i = 0; i < ops->n; i++)
		outcomes->items[outcomes->n++] = snat_state_apply(&s->snat, &ops->items[i], &s->store);
}

static int append_events(struct cluster_state *s, const struct event_list *of_leader, const struct progress *p,
                         struct event_list *omitted)
{
	if (events_append_changes(&s->events, &s->store, &p->author, &p->undo, &p->events, p->now_ms, omitted) != 0)
		return ERR_NO_MEMORY;
	events_append_list(&s->events, &s->store, &p->author, of_leader, p->now_ms, NULL);
	return 0;
}

static void note_managers(struct cluster_state *s, const struct touched_list *touched)
{
	uint64_t id;
	for (uint32_t i = 0; i < touched->n; i++)
		if (touched->items[i].key.kind == OBJECT_MANAGER &&
		    text_parse_u64(touched->items[i].key.name, 1, UINT64_MAX, &id) && id > s->last_manager)
			s->last_manager = id;
}

static int note_differences(const struct cluster_state *s, const struct change_list *undo, struct apply_result *r)
{
	for (uint32_t i = 0; i < undo->n; i++) {
		struct change c;
		if (change_copy(&undo->items[i], &c) != 0 || change_list_append(&r->before, &c) != 0 ||
		    store_get_change(&s->store, &undo->items[i].key, &c) != 0 || change_list_append(&r->after, &c) != 0)
			return ERR_NO_MEMORY;
	}
	return 0;
}

// What follows when the changes were accepted.
static int apply_rest(struct cluster_state *s, const struct state_command *command, struct progress *p,
                      struct apply_result *r)
{
	const struct touched_list *touched = &p->touched;
	r->outcomes.capacity = command->ops.n;
	if (command->ops.n > 0) {
		r->outcomes.items = memory_array(command->ops.n, sizeof *r->outcomes.items);
		if (r->outcomes.items == NULL)
			return ERR_NO_MEMORY;
	}
	snat_state_begin(&s->snat, command->time_ms);
	if (command->author[0] != '\0' && note_differences(s, &p->undo, r) != 0)
		return ERR_NO_MEMORY;
	const struct command_terms *terms = &command->terms;
	bool is_empty = command->changes.n + command->ops.n + command->events.n == 0 && terms->stage.id == 0 &&
	                terms->since_version == 0 && terms->schema == 0;
	p->owner_reports = &command->owner_reports;
	if (cluster_state_follow(s, is_empty, p) != 0 || append_events(s, &command->events, p, &r->omitted_events) != 0)
		return ERR_NO_MEMORY;
	if (cluster_state_name_former_members(s, p) != 0)
		return ERR_NO_MEMORY;
	r->unprobed = TAKE(p->unprobed);
	r->event_seq = s->events.last_seq;
	// Agents learn the schema with a version, and until then they take a stop for a deletion.
	r->is_changed = touched->n > 0 ||
	                (p->raises_schema && !schema_replays_before(p->schema, SCHEMA_OWNERS) && s->store.hosts.n > 0);
	s->store.version += r->is_changed;
	r->version = s->store.version;
	log_touched(s, touched);
	if (r->is_changed && audiences_commit(s, touched) != 0)
		return ERR_NO_MEMORY;
	note_managers(s, touched);
	if (reconcile_leases(s, p) != 0 || cluster_state_note_versions(s, command, p) != 0)
		return ERR_NO_MEMORY;
	apply_ops(s, &command->ops, &r->outcomes);
	r->leases_changed = snat_state_end(&s->snat, &s->store);
	r->lease_version = s->snat.version;
	if (s->snat.is_broken)
		return ERR_NO_MEMORY;
	TRY(port_tracker_collect(s, r->leases_changed, &r->port_uses));
	return r->leases_changed ? lease_digests_follow(s, s->snat.version - 1) : 0;
}

// A part waits, and brings no changes now; a commit brings those of all parts.
static int take_stage(struct cluster_state *s, struct state_command *command, const struct progress *p,
                      struct error *err)
{
	const struct stage_ref *stage = &command->terms.stage;
	if (stage->id == 0)
		return 0;
	if (stage->is_commit)
		return staging_commit(&s->staged, stage, &command->changes, err);
	return staging_take(&s->staged, stage, &command->changes, p->now_ms, s->store.schema, err);
}

// Before the changes, which may need it. Of a transaction the commit does it.
static void raise_schema(struct cluster_state *s, const struct command_terms *terms, struct progress *p)
{
	const bool is_part = terms->stage.id != 0 && !terms->stage.is_commit;
	p->raises_schema = terms->schema > s->store.schema && !is_part;
	p->old_schema = s->store.schema;
	if (p->raises_schema)
		set_schema(s, terms->schema);
	p->schema = s->store.schema;
}

// Managers of earlier schemas check no rights here, and replicas must not differ.
static int take_author(const struct cluster_state *s, const char *author, struct progress *p, struct error *err)
{
	if (replays_before(&s->store, SCHEMA_TRUST) || identity_parse(author, &p->author, NULL) != 0)
		return 0;
	const struct standing *standing = store_lookup_standing(&s->store, &p->author);
	return standing == NULL || standing->state == STANDING_ADMITTED ? 0 : standing_check(standing, 0, "", err);
}

// Everything that may refuse a command's changes. After a success the store holds them.
static int decide(struct cluster_state *s, struct state_command *command, struct progress *p, struct error *err)
{
	p->read_version = read_set_last_change(s, p->terms, &p->author);
	if (command->changes.n == 0 && cluster_state_check_since(s, p, NULL, err) != 0)
		return ERR_CONFLICT;
	raise_schema(s, &command->terms, p);
	cluster_state_sort_terms(&command->terms);
	s->hides_names = rights_is_confined(&s->store, &p->author);
	const int code = apply_changes(s, &command->changes, p, err);
	s->hides_names = false;
	return code;
}

static void progress_fini(struct progress *p)
{
	change_list_fini(&p->undo);
	touched_list_fini(&p->touched);
	touched_list_fini(&p->unprobed);
	event_list_fini(&p->events);
	change_list_fini(&p->members);
}

int cluster_state_try(struct cluster_state *s, struct state_command *command, bool *ret_is_changed, struct error *err)
{
	const uint32_t schema = s->store.schema;
	struct progress p = { .now_ms = snat_state_clock(&s->snat, command->time_ms), .terms = &command->terms };
	const bool is_staged = command->terms.stage.id != 0;
	int code = take_author(s, command->author, &p, err);
	if (is_staged)
		p.read_version = read_set_last_change(s, p.terms, &p.author);
	if (code == 0)
		code = is_staged ? cluster_state_check_since(s, &p, NULL, err) : decide(s, command, &p, err);
	if (code == 0 && is_staged)
		code = cluster_state_check_untouched(s, &command->changes, &p, err);
	if (code == 0 && roll_back(s, &p.undo) != 0)
		code = error_set(err, ERR_NO_MEMORY, "out of memory");
	if (p.raises_schema)
		set_schema(s, schema);
	*ret_is_changed = is_staged || p.touched.n > 0 || command->ops.n > 0;
	progress_fini(&p);
	return code;
}

int cluster_state_apply(struct cluster_state *s, struct state_command *command, struct apply_result *ret_result,
                        struct error *err)
{
	const uint32_t schema = s->store.schema;
	struct progress p = { .now_ms = snat_state_clock(&s->snat, command->time_ms), .terms = &command->terms };
	struct apply_result result = { 0 };
	audiences_begin(&s->audiences);
	s->ports.is_on = s->is_archived;
	s->events.copies = s->is_archived ? &result.events : nullptr;
	staging_expire(&s->staged, p.now_ms);
	vip_versions_expire(&s->versions, p.now_ms);
	topics_expire(&s->audiences.topics, p.now_ms);
	int code = take_author(s, command->author, &p, err);
	if (code == 0 && command->caller.token[0] != '\0')
		code = access_check_caller(&s->store, &command->caller, &p.author, p.now_ms, err);
	if (code == 0)
		code = take_stage(s, command, &p, err);
	if (code == 0)
		code = decide(s, command, &p, err);
	if (code != 0 && p.raises_schema)
		set_schema(s, schema);
	if (code == 0 && apply_rest(s, command, &p, &result) != 0)
		code = error_set(err, ERR_NO_MEMORY, "out of memory");
	if (code == 0 && change_list_append_all(&command->changes, &p.members) != 0)
		code = error_set(err, ERR_NO_MEMORY, "out of memory");
	if (code == 0)
		*ret_result = result;
	else
		apply_result_fini(&result);
	audiences_end(&s->audiences);
	port_tracker_fini(&s->ports);
	s->events.copies = nullptr;
	progress_fini(&p);
	return code;
}

int cluster_state_get_snapshot(const struct cluster_state *s, struct state_snapshot *ret_snapshot)
{
	struct state_snapshot snapshot = { .version = s->store.version,
		                               .schema = s->store.schema,
		                               .config_version = s->versions.config_version,
		                               .last_manager = s->last_manager };
	if (store_get_all(&s->store, &snapshot.objects) != 0 || snat_state_get_image(&s->snat, &snapshot.snat) != 0 ||
	    event_ring_get_all(&s->events, &snapshot.events) != 0 ||
	    vip_versions_get_all(&s->versions, &snapshot.versions) != 0 ||
	    staging_copy(&s->staged, &snapshot.staged) != 0) {
		state_snapshot_fini(&snapshot);
		return ERR_NO_MEMORY;
	}
	*ret_snapshot = snapshot;
	return 0;
}

int cluster_state_restore_begin(struct cluster_state *fresh, uint32_t schema)
{
	*fresh = (struct cluster_state){ 0 };
	store_init(&fresh->store);
	vip_versions_init(&fresh->versions);
	if (change_log_init(&fresh->log, 0) != 0 || snat_state_init(&fresh->snat) != 0)
		return ERR_NO_MEMORY;
	set_schema(fresh, schema);
	return event_ring_init(&fresh->events);
}

int cluster_state_restore_object(struct cluster_state *fresh, struct change *object)
{
	return cluster_state_replace(fresh, object);
}

int cluster_state_restore_end(struct cluster_state *fresh, struct state_snapshot *snapshot)
{
	change_log_reset(&fresh->log, snapshot->version);
	fresh->store.version = snapshot->version;
	fresh->last_manager = snapshot->last_manager;
	event_ring_restore(&fresh->events, &snapshot->events);
	fresh->staged = snapshot->staged;
	snapshot->staged = (struct staged_list){ 0 };
	if (vip_versions_restore(&fresh->versions, &snapshot->versions, snapshot->config_version) != 0)
		return ERR_NO_MEMORY;
	if (!replays_before(&fresh->store, SCHEMA_OWNERS) && vip_versions_begin_shares(&fresh->versions) != 0)
		return ERR_NO_MEMORY;
	if (cluster_state_judge_all(fresh) != 0 || audiences_build(fresh) != 0)
		return ERR_NO_MEMORY;
	if (snat_state_restore(&fresh->snat, &fresh->store, &snapshot->snat) != 0)
		return ERR_NO_MEMORY;
	return lease_digests_build(fresh);
}

int cluster_state_restore(struct cluster_state *s, struct state_snapshot *snapshot)
{
	struct cluster_state fresh;
	int code = cluster_state_restore_begin(&fresh, snapshot->schema);
	fresh.versions.limit_bytes = s->versions.limit_bytes;
	for (uint32_t i = 0; code == 0 && i < snapshot->objects.n; i++)
		code = cluster_state_restore_object(&fresh, &snapshot->objects.items[i]);
	if (code != 0 || cluster_state_restore_end(&fresh, snapshot) != 0) {
		cluster_state_fini(&fresh);
		return ERR_NO_MEMORY;
	}
	cluster_state_fini(s);
	*s = fresh;
	return 0;
}

uint32_t cluster_state_node_schema(const struct cluster_state *s, uint32_t schema)
{
	uint32_t needed = SCHEMA_OLDEST;
	for (enum feature f = 0; f < N_FEATURES; f++)
		if (s->n_using[f] > 0 && feature_is_enabled(f, schema) && features[f].node_schema > needed)
			needed = features[f].node_schema;
	return needed;
}

uint32_t cluster_state_node_schema_after_raise(const struct cluster_state *s, uint32_t schema)
{
	const uint32_t needed = cluster_state_node_schema(s, schema);
	if (schema < SCHEMA_EXPLICIT)
		return needed;
	if (s->store.policies.n > 0) // the tenants' next VMs will be closed
		return features[FEATURE_CLOSED_VMS].node_schema;
	struct change put = { .key.kind = OBJECT_SETTINGS, .settings = s->store.settings };
	inherited_apply(inherited_of(&s->store), &put.settings);
	const uint32_t written = feature_node_schema(&(struct change_list){ 1, 1, &put });
	return written > needed ? written : needed;
}

const struct vip_config *cluster_state_next_holder(const struct cluster_state *s, const struct ip_addr *dip,
                                                   uint32_t *i)
{
	const uint64_t key = addr_index_key_of_addr(dip);
	for (const struct ip_addr *addr; (addr = addr_index_at(&s->index.holders, key, (*i)++)) != NULL;) {
		const struct vip_config *vip = store_lookup_vip(&s->store, addr);
		if (vip_config_has_dip(vip, dip))
			return vip;
	}
	return NULL;
}

bool cluster_state_history_has(const struct cluster_state *s, const struct ip_addr *vip, const struct ip_addr *dip)
{
	return addr_index_has(&s->index.in_history, addr_index_key_of_addr(dip), vip) &&
	       vip_history_has_dip(store_lookup_history(&s->store, vip), dip);
}

const struct vip_history *cluster_state_next_history(const struct cluster_state *s, const struct ip_addr *dip,
                                                     uint32_t *i)
{
	const uint64_t key = addr_index_key_of_addr(dip);
	for (const struct ip_addr *addr; (addr = addr_index_at(&s->index.in_history, key, (*i)++)) != NULL;) {
		const struct vip_history *h = store_lookup_history(&s->store, addr);
		if (vip_history_has_dip(h, dip))
			return h;
	}
	return NULL;
}

const struct dip_info *cluster_state_next_address(const struct cluster_state *s, const char *host, uint32_t *i)
{
	const uint64_t key = addr_index_key_of_name(host);
	for (const struct ip_addr *addr; (addr = addr_index_at(&s->index.attached, key, (*i)++)) != NULL;) {
		const struct dip_info *dip = store_lookup_address(&s->store, addr);
		if (dip_info_involves(dip, host))
			return dip;
	}
	return NULL;
}

const struct dip_info *cluster_state_next_involved(const struct cluster_state *s, const char *host, uint32_t *i)
{
	const struct dip_info *dip;
	do
		dip = cluster_state_next_address(s, host, i);
	while (dip != NULL && dip->is_stopped);
	return dip;
}

const struct dip_info *cluster_state_next_attached(const struct cluster_state *s, const char *host, uint32_t *i)
{
	const struct dip_info *dip;
	do
		dip = cluster_state_next_involved(s, host, i);
	while (dip != NULL && strcmp(dip->host, host) != 0);
	return dip;
}

const struct vip_config *cluster_state_next_vip_of(const struct cluster_state *s, const char *tenant, uint32_t *i)
{
	const uint64_t key = addr_index_key_of_name(tenant);
	for (const struct ip_addr *addr; (addr = addr_index_at(&s->index.vips, key, (*i)++)) != NULL;) {
		const struct vip_config *vip = store_lookup_vip(&s->store, addr);
		if (strcmp(vip->tenant, tenant) == 0)
			return vip;
	}
	return NULL;
}

const struct security_group *cluster_state_next_group_of(const struct cluster_state *s, const char *tenant, uint32_t *i)
{
	const uint64_t key = addr_index_key_of_name(tenant);
	for (const struct ip_addr *addr; (addr = addr_index_at(&s->index.groups, key, (*i)++)) != NULL;) {
		const struct security_group *group = store_lookup_group(&s->store, addr);
		if (strcmp(group->tenant, tenant) == 0)
			return group;
	}
	return NULL;
}

const struct dip_policy *cluster_state_next_policy_of(const struct cluster_state *s, const char *tenant, uint32_t *i)
{
	const uint64_t key = addr_index_key_of_name(tenant);
	for (const struct ip_addr *addr; (addr = addr_index_at(&s->index.policies, key, (*i)++)) != NULL;) {
		const struct dip_policy *policy = store_lookup_policy(&s->store, addr);
		if (strcmp(policy->tenant, tenant) == 0)
			return policy;
	}
	return NULL;
}

const struct dip_policy *cluster_state_next_member(const struct cluster_state *s, const struct ip_addr *group,
                                                   uint32_t *i)
{
	const uint64_t key = addr_index_key_of_addr(group);
	for (const struct ip_addr *addr; (addr = addr_index_at(&s->index.members, key, (*i)++)) != NULL;) {
		const struct dip_policy *policy = store_lookup_policy(&s->store, addr);
		if (dip_policy_has_group(policy, group))
			return policy;
	}
	return NULL;
}

uint64_t cluster_state_next_expire_ms(const struct cluster_state *s)
{
	const struct addr_pair *first = addr_index_pair(&s->index.expiries, 0);
	return first != NULL ? first->key : UINT64_MAX;
}

const struct dip_info *cluster_state_lookup_via(const struct cluster_state *s, const struct ip_addr *via)
{
	return object_index_lookup(&s->index.vias, via);
}

const struct vip_config *cluster_state_snat_vip(const struct cluster_state *s, const struct ip_addr *dip)
{
	const struct ip_addr *vip = snat_state_next_vip(&s->snat, dip, &s->store.settings);
	return vip == NULL ? NULL : store_lookup_vip(&s->store, vip);
}
