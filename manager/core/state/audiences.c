#include "manager/core/state/audiences.h"

#include <stdcountof.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/model/objects/covered.h"
#include "manager/core/state/cluster_state.h"
#include "manager/core/state/sharing_rules.h"

static void keep_code(struct audiences *a, int code)
{
	if (code != 0)
		a->topics.code = code;
}

// Iterates over the hosts that have a part in an attached DIP, starting with *i = 0. Returns NULL after the last host.
static const char *next_host(const struct dip_info *dip, uint32_t *i)
{
	if (dip == nullptr)
		return nullptr;
	const char *const hosts[] = { dip->host, dip->move.other_host, dip->move.first_host };
	while (*i < countof(hosts))
		if (hosts[(*i)++][0] != '\0')
			return hosts[*i - 1];
	return nullptr;
}

bool audiences_has_via(const struct topic *vip, const struct ip_addr *dip)
{
	return vip != nullptr && addr_list_has(&vip->vias, dip);
}

static void publish_key(struct audiences *a, struct topic *t, struct object_key key)
{
	if (t != a->single[TOPIC_FASTPATH_VMS] || audiences_have_fastpath(&a->settings))
		topics_append(&a->topics, t, ENTRY_OBJECT, &key);
}

// Returns whether the address was in the set.
static bool set_member(struct audiences *a, enum audiences_set set, const struct ip_addr *addr, bool is_member)
{
	const bool was_member = addr_index_has(&a->sets, set, addr);
	if (is_member && !was_member)
		keep_code(a, addr_index_insert(&a->sets, set, addr));
	else if (was_member && !is_member)
		addr_index_remove(&a->sets, set, addr);
	return was_member;
}

// ---- the topics that hosts follow ----

static void follow_topic(struct audiences *a, struct topic *cause, struct topic *host, struct topic_id id)
{
	struct topic *t = topics_ref(&a->topics, id);
	topics_follow(&a->topics, host, t, &cause->causes);
	topics_unref(&a->topics, t);
}

static void refresh_host(struct cluster_state *s, struct topic *host)
{
	struct audiences *a = &s->audiences;
	const char *name = host->id.name;
	const struct node_info *node = store_lookup_host(&s->store, name);
	uint32_t i = 0;
	if (node != nullptr)
		follow_topic(a, host, host, topic_id_of_name(TOPIC_NODE, name));
	for (const struct dip_info *dip; (dip = cluster_state_next_involved(s, name, &i)) != nullptr;) {
		const struct dip_policy *policy = store_lookup_policy(&s->store, &dip->dip);
		uint32_t k = 0;
		if (policy != nullptr && policy->tenant[0] != '\0')
			follow_topic(a, host, host, topic_id_of_name(TOPIC_TENANT, policy->tenant));
		if (node != nullptr && outside_addr_for(&node->outside, &dip->dip) != nullptr)
			topics_follow(&a->topics, host, audiences_addresses(a, &dip->dip), &host->causes);
		for (const char *peer; (peer = next_host(dip, &k)) != nullptr;)
			if (strcmp(peer, name) != 0)
				follow_topic(a, host, host, topic_id_of_name(TOPIC_NODE, peer));
	}
}

struct vip_refresh {
	struct cluster_state *state;
	struct topic *topic;
	const struct vip_config *vip;
	bool has_access_lists; // the tenant's own VMs are exempt from them, so its servers must know these
	struct addr_list held; // the DIPs of its document
	struct addr_list in_history;
};

static bool is_server(const struct vip_refresh *r, const struct ip_addr *dip)
{
	for (uint32_t i = 0; i < r->vip->n_endpoints; i++)
		if (endpoint_lookup_dip(&r->vip->endpoints[i], dip) != nullptr)
			return true;
	return ip_addr_equal(&r->vip->vm.dip, dip) || addr_list_has(&r->in_history, dip);
}

// Returns true if the hosts that send to this DIP for the VIP need the DIP itself. A tenant's own hosts have a member's
// locator from its policy, but Fastpath brings a whole VIP to the hosts of other tenants.
static bool needs_tunnel_dst(const struct vip_refresh *r, const struct dip_info *dip)
{
	if (vip_config_is_fastpath_vm(r->vip))
		return dip_info_is_reached_elsewhere(dip);
	return dip_info_has_via(dip);
}

static void add_member(const struct vip_refresh *r, const struct ip_addr *addr, bool is_held)
{
	struct audiences *a = &r->state->audiences;
	struct topic *t = r->topic;
	const struct dip_info *dip = store_lookup_dip(&r->state->store, addr);
	uint32_t i = 0;
	if (dip == nullptr)
		return;
	if (needs_tunnel_dst(r, dip) && is_server(r, addr))
		keep_code(a, addr_list_append(&t->vias, addr));
	const bool is_owned = !store_is_disowned(&r->state->store, &r->vip->vip, addr);
	for (const char *name; (name = next_host(dip, &i)) != nullptr;) {
		struct topic *host = topics_ref(&a->topics, topic_id_of_name(TOPIC_HOST, name));
		if (is_owned)
			topics_follow(&a->topics, host, t, &t->causes);
		if (is_held && ((r->vip->n_snat_dips > 0 && !r->vip->snat.as_is) || vip_config_has_vm(r->vip)))
			topics_follow(&a->topics, host, audiences_addresses(a, addr), &t->causes);
		if (is_held && is_owned && vip_config_is_fastpath_vm(r->vip))
			topics_follow(&a->topics, host, a->single[TOPIC_FASTPATH_VMS], &t->causes);
		if (is_held && is_owned && r->has_access_lists)
			follow_topic(a, t, host, topic_id_of_name(TOPIC_TENANT, r->vip->tenant));
		topics_unref(&a->topics, host);
	}
}

static void add_members(struct cluster_state *s, struct topic *t, const struct vip_config *vip)
{
	const struct vip_history *history = store_lookup_history(&s->store, &vip->vip);
	struct vip_refresh r = { .state = s, .topic = t, .vip = vip, .has_access_lists = vip_config_has_access_lists(vip) };
	keep_code(&s->audiences, addr_list_of_dips(vip, &r.held));
	if (history != nullptr)
		keep_code(&s->audiences, vip_history_list_dips(history, &r.in_history.items, &r.in_history.n));
	for (uint32_t i = 0; i < r.held.n; i++)
		add_member(&r, &r.held.items[i], true);
	for (uint32_t i = 0; i < r.in_history.n; i++)
		if (!addr_list_has(&r.held, &r.in_history.items[i]))
			add_member(&r, &r.in_history.items[i], false);
	addr_list_make_set(&t->vias);
	addr_list_fini(&r.held);
	addr_list_fini(&r.in_history);
}

static void publish_difference(struct audiences *a, struct topic *t, const struct addr_list *old,
                               const struct addr_list *new)
{
	for (uint32_t i = 0; i < old->n; i++)
		if (!addr_list_has(new, &old->items[i]))
			publish_key(a, t, object_key_of_addr(OBJECT_DIP, &old->items[i]));
	for (uint32_t i = 0; i < new->n; i++)
		if (!addr_list_has(old, &new->items[i]))
			publish_key(a, t, object_key_of_addr(OBJECT_DIP, &new->items[i]));
}

static void refresh_vip(struct cluster_state *s, struct topic *t)
{
	struct audiences *a = &s->audiences;
	const struct vip_config *vip = store_lookup_vip(&s->store, &t->id.vip);
	const struct addr_list none = {};
	SCOPED(addr_list_fini) struct addr_list old_vias = TAKE(t->vias);
	if (vip != nullptr)
		add_members(s, t, vip);
	publish_difference(a, t, &old_vias, &t->vias);
	const bool is_peer =
		vip != nullptr && vip_config_is_fastpath_vm(vip) && !store_is_disowned(&s->store, &vip->vip, &vip->vm.dip);
	struct topic *peers = a->single[TOPIC_FASTPATH_VMS];
	publish_difference(a, peers, t->is_fastpath_peer ? &old_vias : &none, is_peer ? &t->vias : &none);
	if (is_peer != t->is_fastpath_peer) {
		(void)set_member(a, SET_FASTPATH_VMS, &t->id.vip, is_peer);
		publish_key(a, peers, object_key_of_addr(OBJECT_VIP, &t->id.vip));
	}
	t->is_fastpath_peer = is_peer;
}

// Marks the topic of a host or VIP for a refresh, and keeps it alive at least until then. Returns the topic, or NULL if
// out of memory.
static struct topic *make_stale(struct audiences *a, struct topic_id id)
{
	struct topic *t = topics_lookup(&a->topics, id);
	if (t != nullptr && t->is_stale)
		return t;
	t = topics_ref(&a->topics, id);
	if (t == nullptr)
		return nullptr;
	t->is_stale = true;
	t->next_stale = a->stale;
	a->stale = t;
	return t;
}

// The new interests come before the old ones go, so those that stay are not interrupted.
static void refresh_stale(struct cluster_state *s)
{
	struct audiences *a = &s->audiences;
	for (struct topic *t; (t = a->stale) != nullptr;) {
		struct interest_list old = t->causes;
		a->stale = t->next_stale;
		t->is_stale = false;
		t->causes = (struct interest_list){};
		if (t->id.kind == TOPIC_HOST)
			refresh_host(s, t);
		else
			refresh_vip(s, t);
		topics_release(&a->topics, &old);
		topics_unref(&a->topics, t);
	}
}

// ---- the objects that the prefixes cover ----

struct uncovered {
	bool was;
	bool is;
};

static struct uncovered index_host(struct cluster_state *s, const char *name)
{
	struct audiences *a = &s->audiences;
	const struct node_info *host = store_lookup_host(&s->store, name);
	void *item = name_table_lookup(&a->uncovered_hosts, name);
	const struct uncovered u = {
		.was = item != nullptr,
		.is = host != nullptr && !store_covers_host(&s->store, host),
	};
	if (u.was && !u.is)
		name_table_remove(&a->uncovered_hosts, item);
	else if (u.is && name_table_insert(&a->uncovered_hosts, name, NAME_BYTES) == nullptr)
		keep_code(a, ERR_NO_MEMORY);
	return u;
}

static struct uncovered index_via(struct cluster_state *s, struct ip_addr addr)
{
	const struct dip_info *dip = store_lookup_dip(&s->store, &addr);
	const bool has_via = dip != nullptr && dip_info_has_via(dip);
	const bool is = has_via && !settings_cover_via(&s->store.settings, dip);
	(void)set_member(&s->audiences, SET_VIAS, &addr, has_via);
	return (struct uncovered){ .was = set_member(&s->audiences, SET_UNCOVERED_VIAS, &addr, is), .is = is };
}

// The DIPs up to `first`, and those of the prefix that follow it.
struct dip_run {
	const struct ip_addr *first;
	const struct ip_prefix *prefix;
};

// IPv4 addresses lie amid those of IPv6, so a run that begins before them ends there.
static int compare_end(const void *key, const void *item)
{
	const struct dip_run *run = key;
	const struct ip_addr *dip = &(*(const struct dip_info *const *)item)->dip;
	const struct ip_addr ip4 = ip_addr_from_v4(0);
	if (ip_addr_compare(run->first, &ip4) < 0 && ip_addr_compare(dip, &ip4) >= 0)
		return -1;
	return ip_addr_compare(dip, run->first) <= 0 || ip_prefix_contains(run->prefix, dip) ? 1 : -1;
}

const struct ip_prefix *audiences_find_cover(const struct cluster_settings *settings, const struct ip_addr *dip)
{
	for (uint32_t i = 0; i < settings->n_no_snat; i++)
		if (ip_prefix_contains(&settings->no_snat[i], dip))
			return &settings->no_snat[i];
	return cluster_settings_network_prefix(settings, dip);
}

const struct dip_info *audiences_next_address(const struct store *store, const struct cluster_settings *settings,
                                              bool is_ip6, uint32_t *i)
{
	const struct ip_prefix families[2] = { { .addr = ip_addr_from_v4(0) }, { .bits = 0 } };
	void *ignored;
	const uint32_t n = store_n_addresses(store);
	while (*i < n) {
		const struct dip_info *dip = store_address(store, (*i)++);
		struct dip_run run = { &dip->dip, ip_addr_is_v4(&dip->dip) == is_ip6 ? &families[!is_ip6] : nullptr };
		if (run.prefix == nullptr)
			run.prefix = audiences_find_cover(settings, &dip->dip);
		if (run.prefix == nullptr)
			return dip;
		if (dip->is_stopped)
			*i = store->dips.n + paged_array_find(&store->stopped, &run, compare_end, &ignored);
		else
			*i = paged_array_find(&store->dips, &run, compare_end, &ignored);
	}
	return nullptr;
}

uint32_t audiences_count_address_followers(const struct cluster_state *s)
{
	uint32_t most = 0;
	for (int is_ip6 = 0; is_ip6 < 2; is_ip6++) {
		const struct dip_info *dip = audiences_next_address(&s->store, &s->store.settings, is_ip6, &(uint32_t){ 0 });
		const uint32_t n = dip != nullptr ? audiences_addresses(&s->audiences, &dip->dip)->followers.n : 0;
		most = n > most ? n : most;
	}
	return most;
}

static bool are_same_prefixes(const struct ip_prefix *a, uint32_t n_a, const struct ip_prefix *b, uint32_t n_b)
{
	for (uint32_t i = 0; n_a == n_b && i < n_a; i++)
		if (ip_prefix_compare(&a[i], &b[i]) != 0)
			return false;
	return n_a == n_b;
}

static void reset_topic(struct audiences *a, enum topic_kind kind)
{
	topics_append(&a->topics, a->single[kind], ENTRY_RESET, nullptr);
}

// Resets the topics that changed settings affect. New prefixes may add or take away most objects of a topic, and a
// snapshot is then no larger than a delta.
static void follow_settings(struct cluster_state *s)
{
	struct audiences *a = &s->audiences;
	const struct cluster_settings *old = &a->settings;
	const struct cluster_settings *new = &s->store.settings;
	const bool is_raised = a->schema != s->store.schema;
	const bool are_dips_other = is_raised ||
	                            !are_same_prefixes(old->no_snat, old->n_no_snat, new->no_snat, new->n_no_snat) ||
	                            !are_same_prefixes(old->network_prefixes, old->n_network_prefixes,
	                                               new->network_prefixes, new->n_network_prefixes);
	const bool are_hosts_other =
		is_raised || old->other_addresses != new->other_addresses ||
		!are_same_prefixes(old->closed, old->n_closed, new->closed, new->n_closed) ||
		!are_same_prefixes(old->host_prefixes, old->n_host_prefixes, new->host_prefixes, new->n_host_prefixes);
	bool is_other = false;
	for (uint32_t i = 0; are_hosts_other && i < s->store.hosts.n; i++) {
		const struct uncovered u = index_host(s, store_host(&s->store, i)->name);
		is_other |= u.was != u.is;
	}
	for (uint32_t i = are_dips_other || are_hosts_other ? addr_index_count(&a->sets, SET_VIAS) : 0; i > 0; i--) {
		const struct uncovered u = index_via(s, *addr_index_at(&a->sets, SET_VIAS, i - 1));
		is_other |= u.was != u.is;
	}
	if (is_other)
		reset_topic(a, TOPIC_UNCOVERED);
	for (int is_ip6 = 0; are_dips_other && is_ip6 < 2; is_ip6++)
		if (audiences_next_address(&s->store, old, is_ip6, &(uint32_t){ 0 }) != nullptr ||
		    audiences_next_address(&s->store, new, is_ip6, &(uint32_t){ 0 }) != nullptr)
			reset_topic(a, is_ip6 ? TOPIC_ADDRESSES6 : TOPIC_ADDRESSES4);
	if (audiences_have_fastpath(old) != audiences_have_fastpath(new))
		reset_topic(a, TOPIC_FASTPATH_VMS);
	if (is_raised) // agents learn the schema with an update
		topics_append(&a->topics, a->single[TOPIC_CLUSTER], ENTRY_VERSION, nullptr);
}

// ---- commands ----

// Notes a key, which is published in the topic if the command is accepted.
static void add_note(struct audiences *a, struct topic_id id, struct object_key key)
{
	struct audiences_note *notes = memory_grow(a->notes, a->n_notes, &a->capacity, sizeof *notes);
	if (notes == nullptr) {
		keep_code(a, ERR_NO_MEMORY);
		return;
	}
	a->notes = notes;
	struct topic *t = topics_ref(&a->topics, id);
	if (t != nullptr)
		notes[a->n_notes++] = (struct audiences_note){ .topic = t, .key = key };
}

static void note_hosts(struct audiences *a, const struct dip_info *dip, struct object_key key)
{
	uint32_t i = 0;
	for (const char *host; (host = next_host(dip, &i)) != nullptr;)
		add_note(a, topic_id_of_name(TOPIC_HOST, host), key);
}

// The hosts of all sharers need a shared address.
static void note_sharing(struct cluster_state *s, const struct dip_info *dip)
{
	uint32_t i = 0;
	for (const struct dip_info *shared;
	     (shared = sharing_next_address(&s->store, &s->index, &dip->dip, &i)) != nullptr;)
		note_hosts(&s->audiences, dip, object_key_of(OBJECT_DIP, shared));
	for (i = 0; i < dip->sharing.n_sharers; i++)
		note_hosts(&s->audiences, store_lookup_dip(&s->store, &dip->sharing.sharers[i]),
		           object_key_of(OBJECT_DIP, dip));
}

// Notes the topics that a DIP, policy, group or network is in now. The topics depend on the object's content, so this
// function runs before and after a change.
static void note_topics(struct cluster_state *s, const struct object_key *key)
{
	struct audiences *a = &s->audiences;
	const struct security_group *group =
		key->kind == OBJECT_GROUP ? store_lookup_group(&s->store, &key->addr) : nullptr;
	if (group != nullptr)
		add_note(a, topic_id_of_name(TOPIC_TENANT, group->tenant), *key);
	const struct network *network = key->kind == OBJECT_NETWORK ? store_lookup_network(&s->store, &key->addr) : nullptr;
	if (network != nullptr)
		add_note(a, topic_id_of_name(TOPIC_TENANT, network->tenant), *key);
	if (key->kind != OBJECT_DIP && key->kind != OBJECT_DIP_POLICY)
		return;
	const struct dip_info *dip = store_lookup_dip(&s->store, &key->addr);
	const struct dip_policy *policy = store_lookup_policy(&s->store, &key->addr);
	uint32_t i = 0;
	if (key->kind == OBJECT_DIP && dip != nullptr)
		note_sharing(s, dip);
	if (key->kind == OBJECT_DIP_POLICY && policy != nullptr && policy->tenant[0] != '\0')
		add_note(a, topic_id_of_name(TOPIC_TENANT, policy->tenant), *key);
	for (const char *host; (host = next_host(dip, &i)) != nullptr;) {
		add_note(a, topic_id_of_name(TOPIC_HOST, host), *key);
		if (key->kind == OBJECT_DIP && policy != nullptr && policy->tenant[0] == '\0')
			add_note(a, topic_id_of_name(TOPIC_HOST, host), object_key_of_addr(OBJECT_DIP_POLICY, &key->addr));
	}
}

// Notes a member's policy if this change of its DIP gives it another locator (distribution_personalise).
static void note_locator(struct cluster_state *s, const struct change *c)
{
	static const struct dip_info none;
	const struct dip_info *old = store_lookup_dip(&s->store, &c->key.addr);
	const struct dip_policy *policy = store_lookup_policy(&s->store, &c->key.addr);
	const struct ip_addr before = dip_info_published_locator(old != nullptr ? old : &none);
	const struct ip_addr after = dip_info_published_locator(c->is_delete ? &none : &c->dip);
	if (policy != nullptr && !ip_addr_equal(&before, &after))
		add_note(&s->audiences, topic_id_of_name(TOPIC_TENANT, policy->tenant),
		         object_key_of(OBJECT_DIP_POLICY, policy));
}

// Notes a tenant's policies and VIPs if this change of its quota may change what agents get with them
// (distribution_personalise).
static void note_quota(struct cluster_state *s, const struct change *c)
{
	const struct quota *old = store_lookup_quota(&s->store, c->key.name);
	const uint64_t tenant = addr_index_key_of_name(c->key.name);
	const bool switches_log = (old != nullptr && old->logs_connections) != (!c->is_delete && c->quota.logs_connections);
	const struct ip_addr *vip;
	const struct ip_addr *dip;
	for (uint32_t i = 0; switches_log && (vip = addr_index_at(&s->index.vips, tenant, i)) != nullptr; i++) {
		add_note(&s->audiences, topic_id_of_vip(vip), object_key_of_addr(OBJECT_VIP, vip));
		if (vip_config_is_fastpath_vm(store_lookup_vip(&s->store, vip)))
			add_note(&s->audiences, s->audiences.single[TOPIC_FASTPATH_VMS]->id, object_key_of_addr(OBJECT_VIP, vip));
	}
	if (!switches_log && (old == nullptr || old->n_exempt == 0) && (c->is_delete || c->quota.n_exempt == 0))
		return;
	for (uint32_t i = 0; (dip = addr_index_at(&s->index.policies, tenant, i)) != nullptr; i++)
		add_note(&s->audiences, topic_id_of_name(TOPIC_TENANT, c->key.name),
		         object_key_of_addr(OBJECT_DIP_POLICY, dip));
}

void audiences_begin(struct audiences *a)
{
	a->is_open = true;
}

int audiences_note(struct cluster_state *s, const struct change *c)
{
	struct audiences *a = &s->audiences;
	const struct ip_addr *addr = &c->key.addr;
	if (!a->is_open)
		return 0;
	note_topics(s, &c->key);
	if (c->key.kind == OBJECT_DIP)
		note_locator(s, c);
	if (c->key.kind == OBJECT_QUOTA)
		note_quota(s, c);
	if (c->key.kind != OBJECT_DIP || audiences_find_cover(&a->settings, addr) != nullptr)
		return a->topics.code;
	const bool was_listed = store_lookup_address(&s->store, addr) != nullptr;
	const bool is_listed = !c->is_delete;
	if (was_listed != is_listed)
		add_note(a, audiences_addresses(a, addr)->id, c->key);
	return a->topics.code;
}

// Marks a VIP's topic as stale, and publishes `key` in it. The key is that of the VIP, its history, or one of its DIPs.
static void touch_vip(struct audiences *a, const struct ip_addr *vip, struct object_key key)
{
	struct topic *t = make_stale(a, topic_id_of_vip(vip));
	if (t == nullptr || (key.kind == OBJECT_DIP && !audiences_has_via(t, &key.addr)))
		return;
	publish_key(a, t, key);
	if (t->is_fastpath_peer && key.kind != OBJECT_HISTORY)
		publish_key(a, a->single[TOPIC_FASTPATH_VMS], key);
}

static void touch_dip(struct cluster_state *s, const struct object_key *key)
{
	struct audiences *a = &s->audiences;
	const struct uncovered u = index_via(s, key->addr);
	uint32_t i = 0;
	if (u.was || u.is)
		publish_key(a, a->single[TOPIC_UNCOVERED], *key);
	for (const struct vip_config *vip; (vip = cluster_state_next_holder(s, &key->addr, &i)) != nullptr;)
		touch_vip(a, &vip->vip, *key);
	i = 0;
	for (const struct vip_history *h; (h = cluster_state_next_history(s, &key->addr, &i)) != nullptr;)
		touch_vip(a, &h->vip, *key);
}

static void touch_host(struct cluster_state *s, const struct object_key *key)
{
	struct audiences *a = &s->audiences;
	const struct uncovered u = index_host(s, key->name);
	if (u.was || u.is)
		publish_key(a, a->single[TOPIC_UNCOVERED], *key);
	add_note(a, topic_id_of_name(TOPIC_NODE, key->name), *key);
	(void)make_stale(a, topic_id_of_name(TOPIC_HOST, key->name));
}

static void touch_object(struct cluster_state *s, const struct object_key *key)
{
	struct audiences *a = &s->audiences;
	note_topics(s, key);
	if (key->kind == OBJECT_DIP)
		touch_dip(s, key);
	else if (key->kind == OBJECT_HOST)
		touch_host(s, key);
	else if (key->kind == OBJECT_VIP || key->kind == OBJECT_HISTORY)
		touch_vip(a, &key->addr, *key);
	else if (key->kind == OBJECT_BINDING) // agents get the VIP without its disowned DIPs
		touch_vip(a, &key->addr, object_key_of_addr(OBJECT_VIP, &key->addr));
	else if (key->kind == OBJECT_CLUSTER || key->kind == OBJECT_SETTINGS || key->kind == OBJECT_KEYS ||
	         key->kind == OBJECT_MUX || key->kind == OBJECT_MANAGER || audiences_is_manager_standing(key))
		publish_key(a, a->single[TOPIC_CLUSTER], *key);
}

static int finish_version(struct cluster_state *s)
{
	struct audiences *a = &s->audiences;
	refresh_stale(s);
	a->settings = s->store.settings;
	a->schema = s->store.schema;
	a->has_policies = s->store.policies.n > 0;
	return a->topics.code;
}

int audiences_commit(struct cluster_state *s, const struct touched_list *touched)
{
	struct audiences *a = &s->audiences;
	a->topics.version = s->store.version;
	for (uint32_t i = 0; i < touched->n; i++)
		touch_object(s, &touched->items[i].key);
	// No host needs a group while the cluster has no policy.
	for (uint32_t i = 0; a->has_policies != (s->store.policies.n > 0) && i < s->store.groups.n; i++) {
		const struct security_group *group = store_group(&s->store, i);
		publish_key(a, topics_lookup(&a->topics, topic_id_of_name(TOPIC_TENANT, group->tenant)),
		            object_key_of_addr(OBJECT_GROUP, &group->id));
	}
	for (uint32_t i = 0; i < a->n_notes; i++) {
		publish_key(a, a->notes[i].topic, a->notes[i].key);
		if (a->notes[i].topic->id.kind == TOPIC_HOST)
			(void)make_stale(a, a->notes[i].topic->id);
	}
	follow_settings(s);
	return finish_version(s);
}

void audiences_end(struct audiences *a)
{
	for (uint32_t i = 0; i < a->n_notes; i++)
		topics_unref(&a->topics, a->notes[i].topic);
	memory_free(a->notes);
	a->notes = nullptr;
	a->n_notes = a->capacity = 0;
	a->is_open = false;
}

// ---- life ----

int audiences_build(struct cluster_state *s)
{
	struct audiences *a = &s->audiences;
	const struct store *store = &s->store;
	audiences_fini(a);
	a->topics.version = a->topics.first_version = a->topics.dropped_version = store->version;
	for (int kind = 0; kind < TOPICS_SINGLE; kind++)
		a->single[kind] = topics_ref(&a->topics, topic_id_of_name((enum topic_kind)kind, ""));
	for (uint32_t i = 0; i < store->hosts.n; i++) {
		(void)index_host(s, store_host(store, i)->name);
		(void)make_stale(a, topic_id_of_name(TOPIC_HOST, store_host(store, i)->name));
	}
	for (uint32_t i = 0; i < store->vips.n; i++)
		(void)make_stale(a, topic_id_of_vip(&store_vip(store, i)->vip));
	for (uint32_t i = 0; i < store->dips.n; i++) {
		const struct dip_info *dip = store_dip(store, i);
		uint32_t k = 1; // the peer of a move may have been removed from the cluster
		for (const char *host; (host = next_host(dip, &k)) != nullptr;)
			(void)make_stale(a, topic_id_of_name(TOPIC_HOST, host));
		if (dip_info_has_via(dip))
			(void)index_via(s, dip->dip);
	}
	return finish_version(s);
}

void audiences_skip_to(struct audiences *a, uint64_t version)
{
	a->single[TOPIC_CLUSTER]->last = (struct entry_ref){ .version = version };
}

void audiences_fini(struct audiences *a)
{
	topics_fini(&a->topics);
	addr_index_fini(&a->sets);
	name_table_fini(&a->uncovered_hosts);
	memset(a, 0, sizeof *a);
}
