#include "manager/core/state/events.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/base/prose.h"
#include "common/model/conditions/conditions.h"
#include "common/model/event_object.h"
#include "common/model/fields.h"
#include "common/model/objects/feature.h"
#include "common/model/objects/machine.h"
#include "common/model/stored_causes.h"
#include "common/model/objects/behaviours.h"
#include "common/model/replay/old_schemas.h"
#include "manager/core/state/event_storm.h"
#include "manager/core/state/protections.h"
#include "manager/core/state/sharing_rules.h"
#include "manager/core/state/vip_health.h"
#include "manager/core/trust/share.h"

// The events that one event may stand for.
struct transaction {
	bool is_counting; // no event is appended yet
	uint32_t n_applied;
	uint32_t n_deleted;
	uint32_t n_absent; // endpoints that have got or lost their last attached backend
	char tenant[NAME_BYTES]; // "": they are not all of one tenant
};

// An object before and after a command.
struct turn {
	const struct store *store; // after
	const struct change *old; // NULL: the event is of no change
	const struct identity *author;
	struct event_ring *ring;
	struct event_list *omitted; // NULL: the ring takes every event
	uint64_t now_ms;
	struct transaction *transaction; // NULL: the command is a small one
};

// ---- whose an event is ----

// Of a VIP or DIP; "": none.
static const char *tenant_of_address(const struct store *store, const struct ip_addr *addr)
{
	const struct vip_config *vip = store_lookup_vip(store, addr);
	const struct dip_policy *policy = store_lookup_policy(store, addr);
	if (vip != NULL)
		return vip->tenant;
	return policy != NULL ? policy->tenant : "";
}

// The event of a VIP that changes hands describes its earlier document, so it is the earlier tenant's.
static const char *tenant_of_change(const struct store *store, const struct change *old)
{
	if (old->key.kind == OBJECT_VIP && !old->is_delete)
		return old->vip->tenant;
	if (old->key.kind == OBJECT_GROUP)
		return (old->is_delete ? store_lookup_group(store, &old->key.addr) : old->group)->tenant;
	if (old->key.kind == OBJECT_NETWORK)
		return (old->is_delete ? store_lookup_network(store, &old->key.addr) : old->network)->tenant;
	struct ip_addr vip;
	const bool may_name_vip = old->key.kind == OBJECT_UNHEALTHY || old->key.kind == OBJECT_DRAIN;
	return may_name_vip && cause_read_leading_addr(old->key.name, &vip) ? tenant_of_address(store, &vip) : "";
}

// Returns the count of the transaction that this event belongs to, or NULL if the event stands by itself.
static uint32_t *find_count(struct transaction *sum, const struct cluster_event *e)
{
	if (event_is(e, EVENT_VIP_APPLIED) || event_is(e, EVENT_GROUP_APPLIED) || event_is(e, EVENT_NETWORK_APPLIED) ||
	    event_is(e, EVENT_DIP_POLICY_SET))
		return &sum->n_applied;
	if (event_is(e, EVENT_VIP_DELETED) || event_is(e, EVENT_GROUP_DELETED) || event_is(e, EVENT_NETWORK_DELETED))
		return &sum->n_deleted;
	return event_is(e, EVENT_ALL_ABSENT) || event_is(e, EVENT_ALL_ABSENT_OVER) ? &sum->n_absent : NULL;
}

static void count_event(struct transaction *sum, uint32_t *count, const char *tenant)
{
	if (sum->n_applied + sum->n_deleted + sum->n_absent == 0)
		text_copy(sum->tenant, sizeof sum->tenant, tenant);
	else if (strcmp(sum->tenant, tenant) != 0)
		sum->tenant[0] = '\0';
	++*count;
}

static void append(const struct turn *t, struct cluster_event e)
{
	uint32_t *count = t->transaction != NULL ? find_count(t->transaction, &e) : NULL;
	if (t->transaction != NULL && t->transaction->is_counting != (count != NULL))
		return;
	if (count == NULL && t->omitted != NULL && event_storm_omits(t->ring, t->store, &e, t->now_ms)) {
		const int code = event_list_append(t->omitted, &e);
		(void)code; // the summary then counts one less
		return;
	}
	const struct identity owner = share_owner(t->store, t->author);
	const char *tenant = t->old != NULL ? tenant_of_change(t->store, t->old) : "";
	const struct event_object object = event_object_of_replicated(&e, t->store->schema);
	if (tenant[0] == '\0' && object.kind == EVENT_OBJECT_ADDRESS)
		tenant = tenant_of_address(t->store, &object.addr);
	if (tenant[0] == '\0' && owner.role == IDENTITY_TENANT)
		tenant = owner.name;
	if (!replays_before(t->store, SCHEMA_OWNERS))
		(void)text_copy(e.tenant, sizeof e.tenant, tenant);
	if (count != NULL)
		count_event(t->transaction, count, tenant);
	else if (!replay_has(t->store, BEHAVIOUR_FAIR_EVENTS))
		event_ring_append_without_gap(t->ring, &e, t->now_ms);
	else
		event_ring_append(t->ring, &e, t->now_ms);
}

void events_append_list(struct event_ring *r, const struct store *store, const struct identity *author,
                        const struct event_list *events, uint64_t now_ms, struct event_list *omitted)
{
	const struct turn t = { .store = store, .author = author, .ring = r, .omitted = omitted, .now_ms = now_ms };
	for (uint32_t i = 0; i < events->n; i++)
		append(&t, events->items[i]);
}

// ---- what changes come to ----

static uint32_t n_dips_of(const struct vip_config *vip)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < vip->n_endpoints; i++)
		n += vip->endpoints[i].n_dips;
	return n;
}

static void vip_sizes(const struct vip_config *vip, char *buf, size_t size)
{
	char dip[IP_ADDR_TEXT_BYTES];
	if (vip_config_has_vm(vip))
		(void)text_format(buf, size, "VM %s, endpoints %u", ip_addr_format(&vip->vm.dip, dip), vip->n_endpoints);
	else
		(void)text_format(buf, size, "endpoints %u, their DIPs %u, SNAT DIPs %u", vip->n_endpoints, n_dips_of(vip),
		                  vip->n_snat_dips);
}

// The texts before SCHEMA_EVENT_TEXTS.
static void append_released_vip(const struct turn *t, const char *text, const struct vip_config *old,
                                const struct vip_config *vip)
{
	char old_sizes[EVENT_CAUSE_BYTES] = "";
	char sizes[EVENT_CAUSE_BYTES] = "";
	if (old != NULL)
		vip_sizes(old, old_sizes, sizeof old_sizes);
	if (vip != NULL)
		vip_sizes(vip, sizes, sizeof sizes);
	if (vip == NULL)
		append(t, event_make(EVENT_VIP_DELETED, text, "of tenant %s; it had %s", old->tenant, old_sizes));
	else if (old == NULL)
		append(t, event_make(EVENT_VIP_APPLIED, text, "new, of tenant %s: %s", vip->tenant, sizes));
	else
		append(t, event_make(EVENT_VIP_APPLIED, text, "%s; before: %s", sizes,
		                     strcmp(sizes, old_sizes) == 0 ? "as many" : old_sizes));
}

static void list_count(char list[EVENT_CAUSE_BYTES], uint32_t n, const char *noun)
{
	const size_t used = strlen(list);
	if (n > 0)
		(void)text_format(list + used, EVENT_CAUSE_BYTES - used, "%s%u %s%s", used > 0 ? ", " : "", n, noun,
		                  n > 1 ? "s" : "");
}

// "1 endpoint, 2 DIPs". The list is empty before, and stays so for NULL.
static void list_parts(char list[EVENT_CAUSE_BYTES], const struct vip_config *vip)
{
	char dip[IP_ADDR_TEXT_BYTES];
	if (vip == NULL)
		return;
	if (vip_config_has_vm(vip))
		(void)text_format(list, EVENT_CAUSE_BYTES, "VM %s", ip_addr_format(&vip->vm.dip, dip));
	list_count(list, vip->n_endpoints, "endpoint");
	list_count(list, n_dips_of(vip), "DIP");
	list_count(list, vip->n_snat_dips, "SNAT DIP");
	if (list[0] == '\0')
		(void)text_copy(list, EVENT_CAUSE_BYTES, "only a reservation");
}

static void append_vip(const struct turn *t)
{
	char text[IP_ADDR_TEXT_BYTES];
	char had[EVENT_CAUSE_BYTES] = "";
	char has[EVENT_CAUSE_BYTES] = "";
	const struct vip_config *old = t->old->is_delete ? NULL : t->old->vip;
	const struct vip_config *vip = store_lookup_vip(t->store, &t->old->key.addr);
	if (old == vip || (old != NULL && vip != NULL && vip_config_equal(old, vip)))
		return;
	ip_addr_format(&t->old->key.addr, text);
	list_parts(had, old);
	list_parts(has, vip);
	if (replays_before(t->store, SCHEMA_EVENT_TEXTS))
		append_released_vip(t, text, old, vip);
	else if (vip == NULL)
		append(t, event_make(EVENT_VIP_DELETED, text, "it belonged to tenant %s, and had %s", old->tenant, had));
	else if (old == NULL)
		append(t, event_make(EVENT_VIP_APPLIED, text, "created for tenant %s with %s", vip->tenant, has));
	else if (strcmp(had, has) == 0)
		append(t, event_make(EVENT_VIP_APPLIED, text, "changed, and still has %s", has));
	else
		append(t, event_make(EVENT_VIP_APPLIED, text, "now has %s (it had %s)", has, had));
}

// "10.0.0.31", "10.0.0.31 and 2001:db8::31".
#define ADDRESSES_TEXT_BYTES (2 * IP_ADDR_TEXT_BYTES + 8)
static const char *format_addresses(const struct node_info *node, char *buf)
{
	char addr[IP_ADDR_TEXT_BYTES];
	char addr6[IP_ADDR_TEXT_BYTES];
	bool has_both = !ip_addr_is_unspecified(&node->addr6);
	(void)text_format(buf, ADDRESSES_TEXT_BYTES, "%s%s%s", ip_addr_format(&node->addr, addr), has_both ? " and " : "",
	                  has_both ? ip_addr_format(&node->addr6, addr6) : "");
	return buf;
}

static void append_node(const struct turn *t, const struct node_info *node, enum event_type joined,
                        enum event_type removed)
{
	char now[ADDRESSES_TEXT_BYTES];
	char before[ADDRESSES_TEXT_BYTES];
	const struct node_info *old = t->old->is_delete ? NULL : &t->old->node;
	const char *name = t->old->key.name;
	if (node != NULL && old == NULL)
		append(t, event_make(joined, name, "address %s", format_addresses(node, now)));
	else if (node == NULL && old != NULL)
		append(t, event_make(removed, name, "it had address %s", format_addresses(old, before)));
	else if (node != NULL && node->drain != old->drain && !replays_before(t->store, SCHEMA_SERVED))
		append(t, node->drain != HOST_IN_SERVICE
		              ? event_make(EVENT_HOST_DRAINED, name, "an operator has %s it", host_drain_name(node->drain))
		              : event_make(EVENT_HOST_UNDRAINED, name, "an operator has put it back in service"));
	else if (node != NULL && !node_info_equal(node, old) && !replays_before(t->store, SCHEMA_EVENT_TEXTS) &&
	         strcmp(format_addresses(node, now), format_addresses(old, before)) == 0)
		append(t, event_make(joined, name, "its configuration has changed, and it keeps the address %s", now));
	else if (node != NULL && !node_info_equal(node, old))
		append(t, event_make(joined, name, "address %s, before %s", format_addresses(node, now),
		                     format_addresses(old, before)));
}

// ", via 2001:db8::5", or nothing.
#define VIA_TEXT_BYTES (IP_ADDR_TEXT_BYTES + 8)
static const char *format_via(const struct dip_info *dip, char *buf)
{
	char via[IP_ADDR_TEXT_BYTES];
	buf[0] = '\0';
	if (dip_info_has_via(dip))
		(void)text_format(buf, VIA_TEXT_BYTES, ", via %s", ip_addr_format(&dip->via, via));
	return buf;
}

// False: nothing of its move has changed.
static bool append_move(const struct turn *t, const char *text, const struct dip_info *old, const struct dip_info *dip)
{
	const struct dip_move *was = &old->move;
	const struct dip_move *is = &dip->move;
	if (strcmp(old->host, dip->host) != 0 && is->number != 0)
		append(t, event_make(EVENT_DIP_MOVED, text, "VM %s is on host %s, interface %s; it was on host %s", dip->vm,
		                     dip->host, dip->interface, old->host));
	else if (is->is_incoming && (is->number != was->number || strcmp(is->other_interface, was->other_interface) != 0))
		append(t, event_make(EVENT_DIP_INCOMING, text, "VM %s of host %s is expected on host %s, interface %s", dip->vm,
		                     dip->host, is->other_host, is->other_interface));
	else if (was->is_incoming && !is->is_incoming)
		append(t, event_make(EVENT_DIP_MOVE_CALLED_OFF, text, "VM %s stays on host %s", dip->vm, dip->host));
	else
		return is->number != was->number || strcmp(is->other_host, was->other_host) != 0 ||
		       strcmp(is->other_interface, was->other_interface) != 0 || strcmp(is->first_host, was->first_host) != 0;
	return true;
}

// False: the VM has neither stopped nor started.
static bool append_run(const struct turn *t, const char *text, const struct dip_info *old, const struct dip_info *dip)
{
	if (dip->is_stopped)
		append(t, event_make(EVENT_DIP_STOPPED, text, "VM %s has stopped on host %s, and keeps its address", dip->vm,
		                     dip->host));
	else if (old->is_stopped)
		append(t, event_make(EVENT_DIP_STARTED, text, "VM %s on host %s, interface %s", dip->vm, dip->host,
		                     dip->interface));
	return dip->is_stopped || old->is_stopped;
}

static bool is_same_for_operators(const struct dip_info *old, const struct dip_info *dip)
{
	struct dip_info relocated = *old;
	dip_info_copy_locators(&relocated, dip);
	relocated.origin = dip->origin;
	return dip_info_equal(&relocated, dip);
}

static void append_dip(const struct turn *t)
{
	char text[IP_ADDR_TEXT_BYTES];
	char via[VIA_TEXT_BYTES];
	const struct dip_info *old = t->old->is_delete ? NULL : &t->old->dip;
	const struct dip_info *dip = store_lookup_address(t->store, &t->old->key.addr);
	ip_addr_format(&t->old->key.addr, text);
	if (dip != NULL && dip_info_is_shared(dip)) {
		struct cluster_event event;
		if (sharing_make_event(old, dip, &event))
			append(t, event);
		return;
	}
	if (dip != NULL && old != NULL &&
	    (is_same_for_operators(old, dip) || append_run(t, text, old, dip) || append_move(t, text, old, dip)))
		return;
	if (!replays_before(t->store, SCHEMA_SITES) && dip == NULL && dip_info_is_machine(old))
		append(t, event_make(EVENT_DIP_DETACHED, text, "it was the own address of host %s", old->host));
	else if (!replays_before(t->store, SCHEMA_SITES) && dip_info_is_machine(dip))
		append(t, event_make(EVENT_DIP_ATTACHED, text, "the own address of host %s", dip->host));
	else if (dip == NULL && old != NULL)
		append(t, event_make(EVENT_DIP_DETACHED, text, "it was VM %s on host %s", old->vm, old->host));
	else if (dip != NULL && old == NULL)
		append(t, event_make(EVENT_DIP_ATTACHED, text, "VM %s on host %s, interface %s%s", dip->vm, dip->host,
		                     dip->interface, format_via(dip, via)));
	else if (dip != NULL)
		append(t, event_make(EVENT_DIP_ATTACHED, text, "VM %s on host %s, interface %s%s; before VM %s on host %s",
		                     dip->vm, dip->host, dip->interface, format_via(dip, via), old->vm, old->host));
}

static void append_drain(const struct turn *t, bool is_there)
{
	char text[IP_ADDR_TEXT_BYTES];
	const struct object_key *key = &t->old->key;
	append(t, event_make(is_there ? EVENT_DIP_DRAINED : EVENT_DIP_UNDRAINED, ip_addr_format(&key->addr, text),
	                     "of %s%s", key->name[0] == '\0' ? "all its VIPs" : "VIP ", key->name));
}

// "was so for 12.3 s", as a number of seconds.
static double seconds_since(const struct turn *t)
{
	uint64_t since_ms = t->old->mark.since_ms;
	return since_ms > t->now_ms ? 0 : (double)(t->now_ms - since_ms) / 1000;
}

static void append_unhealthy(const struct turn *t, const struct store_mark *mark)
{
	char text[IP_ADDR_TEXT_BYTES];
	const struct object_key *key = &t->old->key;
	const bool is_standby = !replays_before(t->store, SCHEMA_RELEASES) && vip_health_marks_standby(t->store, key);
	ip_addr_format(&key->addr, text);
	if (key->name[0] == '\0' && mark != NULL)
		append(t, event_make(EVENT_PORT_CLOSED, text, "%s", mark->info.cause));
	else if (key->name[0] == '\0')
		append(t, event_make(EVENT_PORT_OPEN, text, "it was closed for %.1f s (%s)", seconds_since(t),
		                     t->old->mark.cause));
	else if (mark != NULL)
		append(t, event_make(EVENT_DIP_UNHEALTHY, text, "%s: %s%s", key->name, mark->info.cause,
		                     is_standby ? "; it is a declared standby" : ""));
	else
		append(t, event_make(EVENT_DIP_HEALTHY, text, "%s: it was unhealthy for %.1f s (%s)", key->name,
		                     seconds_since(t), t->old->mark.cause));
}

static void append_gone_host(const struct turn *t, const struct store_mark *mark)
{
	static const enum event_type of_silence[] = { EVENT_HOST_REACHED, EVENT_HOST_SILENT, EVENT_HOST_DEAD };
	if (mark != NULL && t->old->is_delete)
		append(t, event_make(EVENT_HOST_GONE, t->old->key.name, "%s", mark->info.cause));
	else if (mark != NULL)
		append(t, event_make(of_silence[mark->info.silence < HOST_DEAD ? mark->info.silence : HOST_DEAD],
		                     t->old->key.name, "%s", mark->info.cause));
	else if (!replays_before(t->store, SCHEMA_RELEASES) && cause_read_mark(t->old->mark.cause) == MARK_CAUSE_AWAITED)
		append(t, event_make(EVENT_HOST_BACK, t->old->key.name, "its agent has connected for the first time"));
	else
		append(t, event_make(EVENT_HOST_BACK, t->old->key.name, "it was gone for %.1f s", seconds_since(t)));
}

static void append_mux_drain(const struct turn *t, const struct store_mark *mark)
{
	if (mark != NULL)
		append(t, event_make(EVENT_MUX_DRAINING, t->old->key.name, "%s",
		                     mark->info.cause[0] == '\0' ? "an operator asked for it" : mark->info.cause));
	else
		append(t, event_make(EVENT_MUX_UNDRAINED, t->old->key.name, "it was drained for %.1f s", seconds_since(t)));
}

static void append_vip_mark(const struct turn *t, const struct store_mark *mark)
{
	char text[IP_ADDR_TEXT_BYTES];
	bool is_divert = t->old->key.kind == OBJECT_VIP_DIVERT;
	ip_addr_format(&t->old->key.addr, text);
	if (mark != NULL)
		append(t, event_make(is_divert ? EVENT_VIP_DIVERTED : EVENT_VIP_BLACKHOLED, text, "%s",
		                     mark->info.cause[0] == '\0' ? "an operator asked for it" : mark->info.cause));
	else
		append(t, event_make(EVENT_VIP_RESTORED, text, "it was %s for %.1f s", is_divert ? "diverted" : "withdrawn",
		                     seconds_since(t)));
}

static void append_mark(const struct turn *t)
{
	const struct store_mark *mark = store_lookup_mark(t->store, &t->old->key);
	const bool may_be_awaited = t->old->key.kind == OBJECT_UNHEALTHY; // waiting for a first probe is no event
	const bool was_there = !t->old->is_delete && !(may_be_awaited && cause_probe_is_awaited(t->old->mark.cause));
	if (mark != NULL && may_be_awaited && cause_probe_is_awaited(mark->info.cause))
		mark = NULL;
	bool is_same = !was_there ? mark == NULL
	                          : mark != NULL && mark->info.silence == t->old->mark.silence &&
	                                strcmp(mark->info.mux, t->old->mark.mux) == 0;
	if (is_same)
		return;
	if (t->old->key.kind == OBJECT_DRAIN)
		append_drain(t, mark != NULL);
	else if (t->old->key.kind == OBJECT_UNHEALTHY)
		append_unhealthy(t, mark);
	else if (t->old->key.kind == OBJECT_HOST_GONE)
		append_gone_host(t, mark);
	else if (object_is_vip_mark(t->old->key.kind))
		append_vip_mark(t, mark);
	else
		append_mux_drain(t, mark);
}

// The first schemas' events name only the settings that 0.1.0 had.
static bool is_of_first_schema(const struct field *f)
{
	static const char *const names[] = { "quarantine_s",       "log_s",        "gone_s",
		                                 "dip_requests_per_s", "host_gone_ms", "withdraw_percent",
		                                 "restore_s",          "rotate_s",     "fail_static_percent" };
	for (size_t i = 0; i < sizeof names / sizeof *names; i++)
		if (strcmp(f->name, names[i]) == 0)
			return true;
	return strcmp(f->group, "fastpath") == 0;
}

// Returns true if the event of a change names this setting. A replica of the previous release cannot name a new one.
static bool is_named_in_event(const struct store *store, const struct field *f)
{
	if (f->name == NULL || (f->type != FIELD_NUMBER && f->type != FIELD_FLAG && f->type != FIELD_WORD))
		return false;
	if (f->feature == FEATURE_GRACEFUL_RESTART)
		return feature_is_enabled(f->feature, store->schema);
	return !replays_before(store, SCHEMA_ATTACHED) || is_of_first_schema(f);
}

// What is now, and in brackets what was before.
static void append_settings(const struct turn *t)
{
	char cause[EVENT_CAUSE_BYTES] = "";
	struct cluster_settings old = t->old->is_delete ? cluster_settings_default() : t->old->settings;
	const struct cluster_settings *new = &t->store->settings;
	if (cluster_settings_equal(&old, new))
		return;
	for (uint32_t i = 0; i < settings_record.n_fields; i++) {
		const struct field *f = &settings_record.fields[i];
		size_t used = strlen(cause);
		if (!is_named_in_event(t->store, f) || field_number(f, &old) == field_number(f, new))
			continue;
		const struct field_word *word = f->type == FIELD_WORD ? field_word_of(f->words, field_number(f, new)) : NULL;
		if (word != NULL)
			(void)text_format(cause + used, sizeof cause - used, "%s%s.%s %s", used == 0 ? "" : ", ", f->group, f->name,
			                  word->text);
		else
			(void)text_format(cause + used, sizeof cause - used, "%s%s.%s %llu (%llu)", used == 0 ? "" : ", ", f->group,
			                  f->name, (unsigned long long)field_number(f, new),
			                  (unsigned long long)field_number(f, &old));
	}
	const size_t used = strlen(cause);
	if (old.compatibility != new->compatibility && !replays_before(t->store, SCHEMA_ATTACHED) &&
	    t->store->schema < SCHEMA_EXPLICIT)
		text_format(cause + used, sizeof cause - used, "%scompatibility.release %s", used == 0 ? "" : ", ",
		            replay_name_setting(new->compatibility));
	append(t, event_make(EVENT_SETTINGS_CHANGED, "cluster", "%s", cause[0] == '\0' ? "lists of prefixes" : cause));
}

static void append_keys(const struct turn *t)
{
	const struct cluster_keys *old = &t->old->keys;
	const struct cluster_keys *new = &t->store->keys;
	if (t->old->is_delete || old->signing.id == new->signing.id)
		return;
	append(t, event_make(EVENT_KEYS_ROTATED, "cluster", "muxes and agents sign with key %u; before: key %u",
	                     new->signing.id, old->signing.id));
}

static void append_manager(const struct turn *t)
{
	char object[NAME_BYTES + 8];
	uint64_t id = 0;
	if (t->store->version == 0)
		return; // they begin with the cluster
	(void)text_parse_u64(t->old->key.name, 1, UINT64_MAX, &id);
	(void)text_format(object, sizeof object, "manager %s", t->old->key.name);
	const struct manager_info *m = store_lookup_manager(t->store, id);
	if (t->old->is_delete && m != NULL)
		append(t, event_make(EVENT_MANAGER_ADDED, object, "at %s", m->api));
	else if (!t->old->is_delete && m == NULL)
		append(t, event_make(EVENT_MANAGER_REMOVED, object, "it was at %s", t->old->manager.api));
}

static void append_group(const struct turn *t)
{
	char name[NAME_BYTES];
	const struct security_group *old = t->old->is_delete ? NULL : t->old->group;
	const struct security_group *g = store_lookup_group(t->store, &t->old->key.addr);
	if (security_group_equal(old, g))
		return;
	const struct security_group *known = g != NULL ? g : old;
	event_object_format_qualified(known->tenant, known->name, name);
	if (g == NULL)
		append(t, event_make(EVENT_GROUP_DELETED, name, "it had %u rules", old->n_rules));
	else if (old == NULL)
		append(t, event_make(EVENT_GROUP_APPLIED, name, "new: rules %u", g->n_rules));
	else
		append(t, event_make(EVENT_GROUP_APPLIED, name, "rules %u; before: %u", g->n_rules, old->n_rules));
}

static void append_network(const struct turn *t)
{
	char name[NAME_BYTES];
	char parts[EVENT_CAUSE_BYTES] = "";
	const struct network *old = t->old->is_delete ? NULL : t->old->network;
	const struct network *now = store_lookup_network(t->store, &t->old->key.addr);
	if (network_equal(old, now))
		return;
	const struct network *known = now != NULL ? now : old;
	event_object_format_qualified(known->tenant, known->name, name);
	list_count(parts, known->n_subnets, "subnet");
	list_count(parts, known->n_routes, "route");
	if (now == NULL)
		append(t, event_make(EVENT_NETWORK_DELETED, name, "it had %s", parts));
	else
		append(t, event_make(EVENT_NETWORK_APPLIED, name, "%s %s", old == NULL ? "created with" : "now has", parts));
}

static void append_pool(const struct turn *t)
{
	static const char *const names[][2] = {
		{ "ranges", "addresses" }, { "tenants", "tenants" }, { "rest_s", "rest_s" }, { "advertisements", "announce" }
	};
	char fields[EVENT_CAUSE_BYTES] = "";
	const char *name = t->old->key.name;
	const struct pool *old = t->old->is_delete ? NULL : t->old->pool;
	const struct pool *now = store_lookup_pool(t->store, name);
	if (replays_before(t->store, SCHEMA_RELEASES)) // older replicas raise none
		return;
	if (old == NULL || now == NULL) {
		if (now != NULL)
			append(t, event_make(EVENT_POOL_APPLIED, name, "created"));
		else if (old != NULL)
			append(t, event_make(EVENT_POOL_DELETED, name, "it had %u ranges", old->n_ranges));
		return;
	}
	for (const struct field *f = pool_record.fields; f < pool_record.fields + pool_record.n_fields; f++)
		for (size_t i = 0; f->member != NULL && i < sizeof names / sizeof *names; i++)
			if (strcmp(f->member, names[i][0]) == 0 && !fields_equal(&(struct record){ "", f, 1, NULL }, old, now))
				prose_append(fields, sizeof fields, "%s%s", fields[0] != '\0' ? ", " : "", names[i][1]);
	if (fields[0] != '\0')
		append(t, event_make(EVENT_POOL_APPLIED, name, "changed: %s", fields));
}

static void append_policy(const struct turn *t)
{
	static const struct dip_policy none;
	char text[IP_ADDR_TEXT_BYTES];
	const struct dip_policy *p = store_lookup_policy(t->store, &t->old->key.addr);
	p = p != NULL ? p : &none;
	append(t, event_make(EVENT_DIP_POLICY_SET, ip_addr_format(&t->old->key.addr, text),
	                     "tenant %s, groups %u, egress_pps %llu, egress_bps %llu%s",
	                     p->tenant[0] != '\0' ? p->tenant : "-", p->n_groups, (unsigned long long)p->egress_pps,
	                     (unsigned long long)p->egress_bps, dip_policy_is_closed(p) ? ", closed" : ""));
}

static void append_standing(const struct turn *t)
{
	char who[IDENTITY_TEXT_BYTES];
	struct change now;
	if (store_get_change(t->store, &t->old->key, &now) != 0 || (now.is_delete && t->old->is_delete))
		return;
	identity_format(now.is_delete ? &t->old->standing.who : &now.standing.who, who);
	if (!now.is_delete && now.standing.state == STANDING_REVOKED)
		append(t, event_make(EVENT_CERTIFICATE_REVOKED, who, "no certificate of it is let in"));
	else
		append(t, event_make(EVENT_CERTIFICATE_ADMITTED, who, "it may connect again"));
}

static void append_lost_protections(const struct turn *t)
{
	char object[GROUP_TEXT_BYTES] = "cluster";
	struct lost_protections lost;
	const struct change *old = t->old;
	const struct ip_addr *addr = &old->key.addr;
	if (replays_before(t->store, SCHEMA_SERVED) || (old->is_delete && old->key.kind != OBJECT_SETTINGS))
		return;
	lost.n = 0;
	if (old->key.kind == OBJECT_SETTINGS) {
		const struct cluster_settings before = old->is_delete ? cluster_settings_default() : old->settings;
		protections_compare_settings(t->store, &before, &t->store->settings, &lost);
	} else if (old->key.kind == OBJECT_VIP) {
		ip_addr_format(addr, object);
		protections_compare_vips(old->vip, store_lookup_vip(t->store, addr), &lost);
	} else if (old->key.kind == OBJECT_GROUP) {
		security_group_format(old->group, object);
		protections_compare_groups(old->group, store_lookup_group(t->store, addr), &lost);
	} else if (old->key.kind == OBJECT_DIP_POLICY && store_lookup_address(t->store, addr) != NULL) {
		ip_addr_format(addr, object);
		protections_compare_policies(old->policy, store_lookup_policy(t->store, addr), &lost);
	} else if (old->key.kind == OBJECT_GRANT) {
		identity_format(&old->grant->who, object);
		protections_compare_grants(old->grant, store_lookup_grant(t->store, &old->grant->who), &lost);
	}
	for (uint32_t i = 0; i < lost.n; i++)
		append(t, event_make(EVENT_PROTECTION_REMOVED, object, "%s", lost.items[i]));
}

static void append_turn(const struct turn *t)
{
	const char *name = t->old->key.name;
	switch ((int)t->old->key.kind) {
	case OBJECT_VIP: append_vip(t); break;
	case OBJECT_MUX: append_node(t, store_lookup_mux(t->store, name), EVENT_MUX_JOINED, EVENT_MUX_REMOVED); break;
	case OBJECT_HOST: append_node(t, store_lookup_host(t->store, name), EVENT_HOST_JOINED, EVENT_HOST_REMOVED); break;
	case OBJECT_DIP: append_dip(t); break;
	case OBJECT_SETTINGS: append_settings(t); break;
	case OBJECT_KEYS: append_keys(t); break;
	case OBJECT_DRAIN:
	case OBJECT_UNHEALTHY:
	case OBJECT_HOST_GONE:
	case OBJECT_MUX_DRAIN:
	case OBJECT_VIP_DIVERT:
	case OBJECT_VIP_BLACKHOLE: append_mark(t); break;
	case OBJECT_MANAGER: append_manager(t); break;
	case OBJECT_GROUP: append_group(t); break;
	case OBJECT_NETWORK: append_network(t); break;
	case OBJECT_POOL: append_pool(t); break;
	case OBJECT_DIP_POLICY: append_policy(t); break;
	case OBJECT_STANDING: append_standing(t); break;
	default: break; // the other kinds have no events of their own
	}
	append_lost_protections(t);
}

// ---- each object once ----

static int compare_changes(const void *a, const void *b)
{
	const struct change *x = *(const struct change *const *)a;
	const struct change *y = *(const struct change *const *)b;
	int order = object_key_compare(&x->key, &y->key);
	return order != 0 ? order : (x > y) - (x < y); // of one array
}

static int compare_places(const void *a, const void *b)
{
	const struct change *x = *(const struct change *const *)a;
	const struct change *y = *(const struct change *const *)b;
	return (x > y) - (x < y);
}

// The first change of each object, which has what was before the command; in the order of the command.
static uint32_t list_firsts(const struct change_list *undo, const struct change **firsts)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < undo->n; i++)
		firsts[i] = &undo->items[i];
	qsort(firsts, undo->n, sizeof(*firsts), compare_changes);
	for (uint32_t i = 0; i < undo->n; i++)
		if (n == 0 || object_key_compare(&firsts[n - 1]->key, &firsts[i]->key) != 0)
			firsts[n++] = firsts[i];
	qsort(firsts, n, sizeof(*firsts), compare_places);
	return n;
}

static void append_all(struct turn t, const struct change **firsts, uint32_t n, const struct event_list *derived)
{
	for (uint32_t i = 0; i < n; i++) {
		t.old = firsts[i];
		append_turn(&t);
	}
	t.old = NULL;
	for (uint32_t i = 0; i < derived->n; i++)
		append(&t, derived->items[i]);
}

static void append_transaction(const struct turn *t, const struct transaction *sum)
{
	char object[NAME_BYTES];
	text_format(object, sizeof object, "version %llu", (unsigned long long)t->store->version + 1);
	struct cluster_event e =
		event_make(EVENT_TRANSACTION_APPLIED, object, "%u objects applied, %u deleted", sum->n_applied, sum->n_deleted);
	if (sum->n_absent > 0)
		prose_append(e.cause, sizeof e.cause, "; %u endpoints have entered or left all-absent", sum->n_absent);
	memcpy(e.tenant, sum->tenant, sizeof e.tenant);
	event_ring_append(t->ring, &e, t->now_ms);
}

int events_append_changes(struct event_ring *r, const struct store *store, const struct identity *author,
                          const struct change_list *undo, const struct event_list *derived, uint64_t now_ms,
                          struct event_list *omitted)
{
	const struct change **firsts = undo->n > 0 ? memory_array(undo->n, sizeof(*firsts)) : NULL;
	if (firsts == NULL && undo->n > 0)
		return ERR_NO_MEMORY;
	const uint32_t n = undo->n > 0 ? list_firsts(undo, firsts) : 0;
	struct turn t = { .store = store, .author = author, .ring = r, .omitted = omitted, .now_ms = now_ms };
	struct transaction sum = { .is_counting = true };
	event_storm_begin_if_due(r, store, undo, now_ms);
	t.transaction = &sum;
	if (n > EVENTS_PER_TRANSACTION && store->schema >= SCHEMA_EXPLICIT)
		append_all(t, firsts, n, derived);
	sum.is_counting = false;
	if (sum.n_applied + sum.n_deleted > EVENTS_PER_TRANSACTION)
		append_transaction(&t, &sum);
	else
		t.transaction = NULL;
	append_all(t, firsts, n, derived);
	memory_free(firsts);
	return 0;
}
