// What follows from the changes of a command: which VIPs they concern, and the histories of those.
#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/model/conditions/conditions.h"
#include "common/model/limits.h"
#include "common/model/objects/behaviours.h"
#include "manager/core/state/too_early.h"
#include "common/model/objects/site_size.h"
#include "common/model/objects/spreading.h"
#include "common/model/replay/old_schemas.h"
#include "manager/core/state/addr_list.h"
#include "manager/core/state/address_rules.h"
#include "manager/core/state/cluster_state_parts.h"
#include "manager/core/state/drains.h"
#include "manager/core/state/generations.h"
#include "manager/core/state/marks.h"
#include "manager/core/state/move_rules.h"
#include "manager/core/state/presence.h"
#include "manager/core/trust/trust_rules.h"

int cluster_state_touch(struct cluster_state *s, struct change *c, struct progress *p)
{
	if (c->key.kind == OBJECT_DIP && cluster_state_touch_locators(s, c, p) != 0)
		return ERR_NO_MEMORY;
	if (touched_list_append(&p->touched, &c->key, false) == 0 && cluster_state_replace(s, c) == 0)
		return 0;
	change_fini(c);
	return ERR_NO_MEMORY;
}

// ---- which VIPs ----

static int list_histories_of_dip(const struct cluster_state *s, const struct ip_addr *dip, struct addr_list *vips)
{
	uint32_t i = 0;
	for (const struct vip_history *h; (h = cluster_state_next_history(s, dip, &i)) != NULL;)
		if (addr_list_append(vips, &h->vip) != 0)
			return ERR_NO_MEMORY;
	return 0;
}

// Does it make a difference to who is eligible whether a DIP is attached, and where? Before SCHEMA_ATTACHED only when hosts are gone, or were
// before the command.
static bool attaching_matters(const struct cluster_state *s, const struct touched_list *touched)
{
	if (!replays_before(&s->store, SCHEMA_ATTACHED))
		return true;
	for (uint32_t i = 0; i < touched->n; i++)
		if (touched->items[i].key.kind == OBJECT_HOST_GONE)
			return true;
	return s->store.gone_hosts.n > 0;
}

// A DIP that came or went: it may be marked as gone in a history, and it may be eligible now, or not any more.
static int list_vips_of_dip(const struct cluster_state *s, const struct ip_addr *dip, bool matters,
                            struct addr_list *vips)
{
	struct object_key of_all = object_key_of_addr(OBJECT_DRAIN, dip);
	int code = list_histories_of_dip(s, dip, vips);
	return code != 0 || !matters ? code : drains_list_vips(s, &of_all, vips);
}

// Histories say which DIPs are on a host that nobody reaches, also those of VIPs that do not hold the DIP any more. Managers of earlier
// versions leave these histories alone.
static int list_histories_of_host(const struct cluster_state *s, const char *host, struct addr_list *vips)
{
	uint32_t i = 0;
	int code = 0;
	if (replays_before(&s->store, SCHEMA_ATTACHED))
		return 0;
	for (const struct dip_info *dip; code == 0 && (dip = marks_next_dip_of_host(s, host, &i)) != NULL;)
		code = list_histories_of_dip(s, &dip->dip, vips);
	return code;
}

static int list_touched_vips(const struct cluster_state *s, const struct touched_list *touched, struct addr_list *vips)
{
	int code = 0;
	bool matters = attaching_matters(s, touched);
	for (uint32_t i = 0; code == 0 && i < touched->n; i++) {
		const struct object_key *key = &touched->items[i].key;
		if (key->kind == OBJECT_VIP || key->kind == OBJECT_BINDING)
			code = addr_list_append(vips, &key->addr);
		else if (key->kind == OBJECT_DRAIN)
			code = drains_list_vips(s, key, vips);
		else if (key->kind == OBJECT_UNHEALTHY || key->kind == OBJECT_HOST_GONE)
			code = marks_list_vips(s, key, vips);
		else if (key->kind == OBJECT_DIP)
			code = list_vips_of_dip(s, &key->addr, matters, vips);
		if (code == 0 && key->kind == OBJECT_HOST_GONE)
			code = list_histories_of_host(s, key->name, vips);
		if (code == 0)
			code = presence_list_vips(s, key, vips);
	}
	return code;
}

static bool has_detached_dip(const struct cluster_state *s, const struct vip_config *vip)
{
	for (uint32_t i = 0; i < vip->n_endpoints; i++)
		for (uint32_t k = 0; k < vip->endpoints[i].n_dips; k++)
			if (store_lookup_dip(&s->store, &vip->endpoints[i].dips[k].dip) == NULL)
				return true;
	return false;
}

// Those that are judged in another way than while the cluster was at an earlier schema.
static int list_vips_of_schema(const struct cluster_state *s, struct addr_list *vips)
{
	for (uint32_t i = 0; i < s->store.vips.n; i++) {
		const struct vip_config *vip = store_vip(&s->store, i);
		if ((!replays_before(&s->store, SCHEMA_OWNERS) || replay_vip_concerns_nodes(vip) || has_detached_dip(s, vip)) &&
		    addr_list_append(vips, &vip->vip) != 0)
			return ERR_NO_MEMORY;
	}
	return 0;
}

static int list_expired_vips(const struct cluster_state *s, uint64_t now_ms, struct addr_list *vips)
{
	const uint32_t most = replays_before(&s->store, SCHEMA_SCALE) ? UINT32_MAX : EXPIRIES_PER_COMMAND;
	const struct addr_pair *due;
	for (uint32_t i = 0; i < most && (due = addr_index_pair(&s->index.expiries, i)) != NULL && due->key <= now_ms; i++)
		if (addr_list_append(vips, &due->addr) != 0)
			return ERR_NO_MEMORY;
	return 0;
}

// ---- what they were before ----

static int compare_old_vips(const void *a, const void *b)
{
	const struct change *x = *(const struct change *const *)a;
	const struct change *y = *(const struct change *const *)b;
	int order = ip_addr_compare(&x->key.addr, &y->key.addr);
	return order != 0 ? order : (x > y) - (x < y); // of one array
}

int cluster_state_collect_old_vips(const struct change_list *undo, struct old_vips *old)
{
	old->items = memory_array(undo->n, sizeof *old->items);
	if (old->items == NULL)
		return ERR_NO_MEMORY;
	for (uint32_t i = 0; i < undo->n; i++)
		if (vip_versions_cover(undo->items[i].key.kind))
			old->items[old->n++] = &undo->items[i];
	if (old->n > 0)
		qsort(old->items, old->n, sizeof *old->items, compare_old_vips);
	return 0;
}

// VIPs are asked for in ascending order; *at is where the last answer ended.
static struct generations_before before_of(const struct cluster_state *s, const struct old_vips *old, uint32_t *at,
                                           const struct ip_addr *vip)
{
	while (*at < old->n && ip_addr_compare(&old->items[*at]->key.addr, vip) < 0)
		(*at)++;
	uint32_t first = *at;
	bool was_there = true;
	for (; *at < old->n && ip_addr_equal(&old->items[*at]->key.addr, vip); (*at)++)
		was_there = was_there && !old->items[*at]->is_delete;
	if (!was_there)
		return (struct generations_before){ 0 };
	return (struct generations_before){
		.config = *at > first ? old->items[first]->vip : store_lookup_vip(&s->store, vip),
		.history = store_lookup_history(&s->store, vip),
	};
}

// ---- states of endpoints ----

// Events are replicated: each schema keeps its own words.
static int append_event(struct progress *p, const struct ip_addr *vip, const struct endpoint *e, enum event_type type,
                        const struct endpoint_verdict *v)
{
	char key[NAME_BYTES];
	char absent[64] = "";
	const char *then = "";
	const bool is_plain = !schema_replays_before(p->schema, SCHEMA_EVENT_TEXTS);
	if (v->state == ENDPOINT_STATIC && (!v->is_refusing || schema_replays_before(p->schema, SCHEMA_ATTACHED)))
		then = is_plain ? ": new connections use the previous DIPs" : ": new connections go where they went";
	else if (v->is_refusing)
		then = ": new connections are refused";
	else if (v->state == ENDPOINT_ABSENT)
		then = is_plain ? ": new connections get no answer" : ": nobody answers new connections";
	else if (v->state == ENDPOINT_ALL_DOWN)
		then = is_plain ? ": new connections use all DIPs on live hosts"
		                : ": new connections go to all whose host is there";
	if (v->n_detached + v->n_closed > 0)
		(void)text_format(absent, sizeof absent, ", %u detached, %u with their port closed", v->n_detached,
		                  v->n_closed);
	endpoint_key_format(vip, e->protocol, e->port, key);
	struct cluster_event event =
		event_make(type, key, "of %u DIPs %u are unhealthy, %u on hosts that are gone, %u drained%s%s", v->n_dips,
	               v->n_unhealthy, v->n_gone, v->n_drained, absent, then);
	return event_list_append(&p->events, &event);
}

static enum endpoint_state state_of(const struct endpoint_verdict *v)
{
	return v->n_serving_backups > 0 ? ENDPOINT_ON_BACKUPS : v->state;
}

static int append_turn(struct progress *p, const struct ip_addr *vip, const struct endpoint *e,
                       enum endpoint_state before, const struct endpoint_verdict *v)
{
	static const struct {
		enum event_type begin, over;
	} events[] = {
		[ENDPOINT_ALL_DOWN] = { EVENT_ALL_DOWN, EVENT_ALL_DOWN_OVER },
		[ENDPOINT_STATIC] = { EVENT_FAIL_STATIC_ENDPOINT, EVENT_FAIL_STATIC_ENDPOINT_OVER },
		[ENDPOINT_ABSENT] = { EVENT_ALL_ABSENT, EVENT_ALL_ABSENT_OVER },
		[ENDPOINT_ON_BACKUPS] = { EVENT_BACKUPS_SERVE, EVENT_BACKUPS_SERVE_OVER },
	};
	const enum endpoint_state state = state_of(v);
	int code = 0;
	if (before != ENDPOINT_SERVED && before != state)
		code = append_event(p, vip, e, events[before].over, v);
	if (code == 0 && state != ENDPOINT_SERVED && before != state)
		code = append_event(p, vip, e, events[state].begin, v);
	return code;
}

static int update_states(struct cluster_state *s, const struct vip_config *vip, const struct endpoint_verdict *verdicts,
                         struct progress *p)
{
	uint8_t before[LIMIT_ENDPOINTS_PER_VIP];
	int code = 0;
	for (uint32_t i = 0; i < vip->n_endpoints; i++)
		before[i] = (uint8_t)endpoint_states_lookup(&s->endpoint_states, &vip->vip, vip->endpoints[i].protocol,
		                                            vip->endpoints[i].port);
	endpoint_states_drop_vip(&s->endpoint_states, &vip->vip); // also of endpoints that are not there any more
	for (uint32_t i = 0; code == 0 && i < vip->n_endpoints; i++) {
		const struct endpoint *e = &vip->endpoints[i];
		code = endpoint_states_set(&s->endpoint_states, &vip->vip, e->protocol, e->port, state_of(&verdicts[i]));
		if (code == 0)
			code = append_turn(p, &vip->vip, e, (enum endpoint_state)before[i], &verdicts[i]);
	}
	return code;
}

int cluster_state_judge_all(struct cluster_state *s)
{
	int code = 0;
	for (uint32_t i = 0; code == 0 && i < s->store.vips.n; i++) {
		const struct vip_config *vip = store_vip(&s->store, i);
		for (uint32_t k = 0; code == 0 && k < vip->n_endpoints; k++) {
			const struct endpoint *e = &vip->endpoints[k];
			struct endpoint_verdict v = generations_verdict(&s->store, vip, e);
			code = endpoint_states_set(&s->endpoint_states, &vip->vip, e->protocol, e->port, state_of(&v));
		}
	}
	return code;
}

// ---- histories ----

static int put_history(struct cluster_state *s, const struct ip_addr *vip, struct vip_history *next, struct progress *p)
{
	const struct vip_history *present = store_lookup_history(&s->store, vip);
	bool is_same = present == NULL || next == NULL ? present == next : vip_history_equal(present, next);
	if (is_same) {
		vip_history_destroy(next);
		return 0;
	}
	struct change c = { .key = object_key_of_addr(OBJECT_HISTORY, vip), .is_delete = next == NULL, .history = next };
	return cluster_state_touch(s, &c, p);
}

static int append_withdrawal(struct progress *p, const struct vip_config *vip, bool is_withdrawn)
{
	char text[IP_ADDR_TEXT_BYTES];
	const char *why_back = vip->when_all_down == ALL_DOWN_WITHDRAW ? "a DIP is back" : "when_all_down has changed";
	ip_addr_format(&vip->vip, text);
	const struct cluster_event e = is_withdrawn ? event_make(EVENT_VIP_WITHDRAWN, text, "all its DIPs are down")
	                                            : event_make(EVENT_VIP_WITHDRAWN_OVER, text, "%s", why_back);
	return event_list_append(&p->events, &e);
}

static int update_history(struct cluster_state *s, const struct ip_addr *addr, const struct generations_before *before,
                          struct progress *p)
{
	struct endpoint_verdict verdicts[LIMIT_ENDPOINTS_PER_VIP];
	const struct vip_config *vip = store_lookup_vip(&s->store, addr);
	struct vip_history *next = NULL;
	if (vip == NULL)
		endpoint_states_drop_vip(&s->endpoint_states, addr);
	else if (generations_next(&s->store, vip, before, p->now_ms, &next, verdicts) != 0 ||
	         presence_complete(&s->store, vip, verdicts, &next) != 0)
		return ERR_NO_MEMORY;
	const bool was_withdrawn = vip_history_is_withdrawn(store_lookup_history(&s->store, addr));
	const bool is_withdrawn = vip_history_is_withdrawn(next);
	if (put_history(s, addr, next, p) != 0 || cluster_state_unbind(s, addr) != 0)
		return ERR_NO_MEMORY;
	if (vip == NULL)
		return 0;
	const int code = update_states(s, vip, verdicts, p);
	return code != 0 || is_withdrawn == was_withdrawn ? code : append_withdrawal(p, vip, is_withdrawn);
}

static int update_histories(struct cluster_state *s, const struct addr_list *vips, struct progress *p)
{
	struct old_vips old = { 0 };
	uint32_t at = 0;
	int code = cluster_state_collect_old_vips(&p->undo, &old);
	for (uint32_t i = 0; code == 0 && i < vips->n; i++) {
		struct generations_before before = before_of(s, &old, &at, &vips->items[i]);
		before.reports = p->owner_reports;
		code = update_history(s, &vips->items[i], &before, p);
	}
	memory_free(old.items);
	return code;
}

// At the limit a node is removed all the same, and may come back.
static int shut_out_removed(struct cluster_state *s, struct progress *p)
{
	for (uint32_t i = 0; !replays_before(&s->store, SCHEMA_TRUST) && i < p->undo.n; i++) {
		const struct object_key *key = &p->undo.items[i].key;
		const bool is_removed = (key->kind == OBJECT_MUX && store_lookup_mux(&s->store, key->name) == NULL) ||
		                        (key->kind == OBJECT_HOST && store_lookup_host(&s->store, key->name) == NULL);
		struct change put;
		const bool has_room = s->store.standings.n < site_size_limit(SITE_REVOCATIONS, s->store.schema);
		if (is_removed && has_room && trust_rules_removal(&s->store, key, &put) && cluster_state_touch(s, &put, p) != 0)
			return ERR_NO_MEMORY;
	}
	return 0;
}

// DIPs of the host without a slot get one, as far as there are any. One that has become too high is given up.
static int give_slots(struct cluster_state *s, const struct node_info *host, struct progress *p)
{
	uint32_t i = 0;
	for (const struct dip_info *dip; (dip = cluster_state_next_attached(s, host->name, &i)) != NULL;) {
		if (outside_first_port(&host->outside, &dip->dip, dip->outside_slot) != 0)
			continue;
		struct change put = { .key = object_key_of_addr(OBJECT_DIP, &dip->dip), .dip = *dip };
		put.dip.outside_slot = address_rules_free_slot(s, dip);
		if (put.dip.outside_slot != dip->outside_slot && cluster_state_touch(s, &put, p) != 0)
			return ERR_NO_MEMORY;
	}
	return 0;
}

// Of hosts whose outside address has changed, or that a DIP has left.
static int follow_outside(struct cluster_state *s, struct progress *p)
{
	for (uint32_t i = 0; i < p->undo.n; i++) {
		const struct change *old = &p->undo.items[i];
		const bool is_host = old->key.kind == OBJECT_HOST;
		if (old->is_delete || (!is_host && (old->key.kind != OBJECT_DIP || old->dip.outside_slot == 0)))
			continue;
		const struct node_info *host = store_lookup_host(&s->store, is_host ? old->key.name : old->dip.host);
		if (host != NULL && give_slots(s, host, p) != 0)
			return ERR_NO_MEMORY;
	}
	return 0;
}

// Hosts that were removed have no part in moves any more. Each DIP that is put leaves the host's list.
static int follow_moves(struct cluster_state *s, struct progress *p)
{
	for (uint32_t i = 0; i < p->undo.n; i++) {
		const struct object_key *key = &p->undo.items[i].key;
		const bool is_removed = key->kind == OBJECT_HOST && store_lookup_host(&s->store, key->name) == NULL;
		const struct dip_info *dip;
		for (uint32_t k = 0; is_removed && (dip = cluster_state_next_involved(s, key->name, &k)) != NULL; k = 0) {
			struct change put = { .key = object_key_of_addr(OBJECT_DIP, &dip->dip), .dip = *dip };
			move_rules_forget_host(&put.dip.move, key->name);
			if (cluster_state_touch(s, &put, p) != 0)
				return ERR_NO_MEMORY;
		}
	}
	return 0;
}

// ---- nodes that are revoked or lost ----

static int release_dip(struct cluster_state *s, const struct dip_info *dip, struct progress *p)
{
	char text[IP_ADDR_TEXT_BYTES];
	struct change put = { .key = object_key_of_addr(OBJECT_DIP, &dip->dip), .dip = *dip };
	if (!move_rules_forget_lost(&s->store, &put.dip))
		return 0;
	if (dip->move.is_incoming && !put.dip.move.is_incoming) {
		const struct cluster_event e =
			event_make(EVENT_DIP_MOVE_CALLED_OFF, ip_addr_format(&dip->dip, text),
		               "VM %s stays on host %s: host %s is revoked", dip->vm, dip->host, dip->move.other_host);
		if (event_list_append(&p->events, &e) != 0)
			return ERR_NO_MEMORY;
	}
	return cluster_state_touch(s, &put, p);
}

// A revoked host counts as dead. After its admission the mark stays until its agent reports, like that of any host.
static int mark_revoked(struct cluster_state *s, const char *host, bool is_revoked, struct progress *p)
{
	struct change put = { .key = object_key_of_name(OBJECT_HOST_GONE, host), .mark.silence = HOST_DEAD };
	const struct store_mark *old = store_lookup_mark(&s->store, &put.key);
	put.mark.since_ms = old != NULL ? old->info.since_ms : p->now_ms;
	(void)text_copy(put.mark.cause, sizeof put.mark.cause,
	                is_revoked ? "its certificate is revoked" : "agent not connected since its admission");
	return cluster_state_touch(s, &put, p);
}

static int follow_node(struct cluster_state *s, enum identity_role role, const char *name, struct progress *p)
{
	const bool is_host = role == IDENTITY_AGENT;
	const struct node_info *node = (is_host ? store_lookup_host : store_lookup_mux)(&s->store, name);
	if (node == NULL || (!is_host && role != IDENTITY_MUX))
		return 0;
	struct identity who = { .role = role }; // `name` may be the store's, which changes below
	(void)text_copy(who.name, sizeof who.name, name);
	const struct standing *standing = store_lookup_standing(&s->store, &who);
	const bool is_revoked = standing != NULL && standing->state == STANDING_REVOKED;
	const bool was_revoked = node->is_revoked;
	struct change put = { .key = object_key_of_name(is_host ? OBJECT_HOST : OBJECT_MUX, name), .node = *node };
	put.node.is_revoked = is_revoked;
	int code = is_revoked != was_revoked ? cluster_state_touch(s, &put, p) : 0;
	if (code != 0 || !is_host)
		return code;
	if (is_revoked || was_revoked)
		code = mark_revoked(s, who.name, is_revoked, p);
	struct addr_list dips = { 0 };
	uint32_t i = 0;
	for (const struct dip_info *dip; code == 0 && (dip = cluster_state_next_involved(s, who.name, &i)) != NULL;)
		code = addr_list_append(&dips, &dip->dip);
	for (i = 0; code == 0 && i < dips.n; i++)
		code = release_dip(s, store_lookup_dip(&s->store, &dips.items[i]), p);
	addr_list_fini(&dips);
	return code;
}

static int follow_nodes_of(struct cluster_state *s, const struct change *old, struct progress *p)
{
	const struct object_key *key = &old->key;
	if (key->kind == OBJECT_MUX || key->kind == OBJECT_HOST || key->kind == OBJECT_HOST_GONE)
		return follow_node(s, key->kind == OBJECT_MUX ? IDENTITY_MUX : IDENTITY_AGENT, key->name, p);
	struct change now;
	if (key->kind != OBJECT_DIP && key->kind != OBJECT_STANDING)
		return 0;
	if (store_get_change(&s->store, key, &now) != 0)
		return ERR_NO_MEMORY;
	if (key->kind == OBJECT_DIP)
		return now.is_delete ? 0 : release_dip(s, &now.dip, p);
	const struct change *known = now.is_delete ? old : &now;
	return known->is_delete ? 0 : follow_node(s, known->standing.who.role, known->standing.who.name, p);
}

// When the schema is raised, earlier revocations and marks take their full effect.
static int follow_nodes(struct cluster_state *s, struct progress *p)
{
	int code = 0;
	if (replays_before(&s->store, SCHEMA_OWNERS))
		return 0;
	for (uint32_t i = 0; code == 0 && i < p->undo.n; i++)
		code = follow_nodes_of(s, &p->undo.items[i], p);
	if (!p->raises_schema || !schema_replays_before(p->old_schema, SCHEMA_OWNERS))
		return code;
	for (uint32_t i = 0; code == 0 && i < s->store.muxes.n; i++)
		code = follow_node(s, IDENTITY_MUX, store_mux(&s->store, i)->name, p);
	for (uint32_t i = 0; code == 0 && i < s->store.hosts.n; i++)
		code = follow_node(s, IDENTITY_AGENT, store_host(&s->store, i)->name, p);
	for (uint32_t i = 0; code == 0 && i < s->store.gone_hosts.n; i++)
		code = touched_list_append(&p->touched, &store_mark_at(&s->store.gone_hosts, i)->key, false);
	return code;
}

static int give_sources(struct cluster_state *s, struct progress *p)
{
	bool is_due = p->raises_schema;
	for (uint32_t i = 0; i < p->undo.n; i++)
		is_due |= p->undo.items[i].key.kind == OBJECT_MUX || p->undo.items[i].key.kind == OBJECT_SETTINGS;
	int code = 0;
	for (uint32_t i = 0; is_due && code == 0 && i < s->store.muxes.n; i++) {
		const struct node_info *mux = store_mux(&s->store, i);
		struct change put = { .key = object_key_of_name(OBJECT_MUX, mux->name), .node = *mux };
		if (spreading_assign_sources(&s->store, &put.node))
			code = cluster_state_touch(s, &put, p);
	}
	return code;
}

// A cluster that skips the schemas of the next release keeps behaving as before. The command that founds a cluster also
// skips them, and says for itself what it wants.
static int keep_release(struct cluster_state *s, struct progress *p)
{
	if (!p->raises_schema || !s->store.has_cluster || cluster_state_is_founding(p))
		return 0;
	struct change put = { .key.kind = OBJECT_CLUSTER, .cluster = s->store.cluster };
	if (!replay_keep_release(&put.cluster, p->old_schema, p->schema))
		return 0;
	return cluster_state_touch(s, &put, p);
}

int cluster_state_follow(struct cluster_state *s, bool is_empty, struct progress *p)
{
	struct addr_list vips = { 0 };
	int code = keep_release(s, p);
	if (code == 0)
		code = cluster_state_write_inherited(s, p);
	if (code == 0)
		code = cluster_state_record_former_dips(s, p);
	if (code == 0)
		code = cluster_state_bind(s, p);
	if (code == 0)
		code = cluster_state_drop_marks(s, p);
	if (code == 0)
		code = shut_out_removed(s, p);
	if (code == 0)
		code = follow_outside(s, p);
	if (code == 0)
		code = follow_moves(s, p);
	if (code == 0)
		code = cluster_state_follow_hosts(s, p);
	if (code == 0)
		code = follow_nodes(s, p);
	if (code == 0)
		code = give_sources(s, p);
	if (code == 0)
		code = cluster_state_follow_pools(s, p);
	if (code == 0)
		code = cluster_state_mark_unprobed(s, p);
	if (code == 0)
		code = is_empty ? list_expired_vips(s, p->now_ms, &vips) : list_touched_vips(s, &p->touched, &vips);
	for (uint32_t i = 0; code == 0 && p->owner_reports != NULL && i < p->owner_reports->n; i++)
		code = addr_list_append(&vips, &p->owner_reports->items[i].vip);
	if (code == 0 && p->raises_schema)
		code = list_vips_of_schema(s, &vips);
	addr_list_make_set(&vips);
	if (code == 0)
		code = cluster_state_drain_members(s, &vips, p);
	if (code == 0)
		code = update_histories(s, &vips, p);
	addr_list_fini(&vips);
	return code;
}
