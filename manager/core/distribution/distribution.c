#include "manager/core/distribution/distribution.h"

#include <string.h>

#include "common/base/memory.h"
#include "manager/core/distribution/distribution_parts.h"
#include "manager/core/distribution/host_tenants.h"
#include "manager/core/state/addr_list.h"

void distribution_init(struct distribution *d, enum audience audience, const char *node, uint64_t cluster_id,
                       uint64_t have_version, uint64_t have_lease_version, const struct cluster_state *s)
{
	memset(d, 0, sizeof *d);
	d->audience = audience;
	d->schema = SCHEMA_KNOWN;
	d->first_lease_version = s->snat.version;
	(void)text_copy(d->node, sizeof d->node, node);
	bool is_ours = s->store.has_cluster && cluster_id == s->store.cluster.cluster_id;
	if (is_ours && have_version > 0 && have_version <= s->store.version) {
		d->has_base = true;
		d->sent_version = have_version;
		d->acked_version = have_version;
	}
	if (is_ours && have_lease_version > 0 && have_lease_version <= s->snat.version) {
		d->has_lease_base = audience == AUDIENCE_MUX; // which of its leases an agent still has is never sure
		d->lease_base = have_lease_version;
		d->sent_lease_version = have_lease_version;
		d->acked_lease_version = have_lease_version;
	}
}

bool distribution_is_due(const struct distribution *d, const struct cluster_state *s, uint64_t lease_floor)
{
	if (d->is_in_flight)
		return false;
	return !d->is_greeted || d->sent_version != s->store.version || distribution_leases_are_due(d, s, lease_floor);
}

void distribution_update_fini(struct distribution_update *u)
{
	change_list_fini(&u->changes);
	lease_list_fini(&u->leases);
}

static int append_current(const struct cluster_state *s, const struct object_key *key, struct change_list *list)
{
	struct change c;
	if (store_get_change(&s->store, key, &c) != 0)
		return ERR_NO_MEMORY;
	return change_list_append(list, &c);
}

static int append_delete(const struct object_key *key, struct change_list *list)
{
	struct change c = { .key = *key, .is_delete = true };
	return change_list_append(list, &c);
}

// All that an agent learns of a DIP that only counts as inside there.
static int append_address(const struct ip_addr *dip, struct change_list *list)
{
	struct change c = { .key = object_key_of_addr(OBJECT_DIP, dip), .dip.dip = *dip };
	return change_list_append(list, &c);
}

static bool needs_only_address(const struct store *store, const struct host_tenants *tenants,
                               const struct dip_info *dip)
{
	return host_tenants_need_address(tenants, store, dip) && !dip_info_involves(dip, tenants->host) &&
	       !dip_info_has_via(dip);
}

// Does the agent of this host need the VIP: has a DIP that is attached there connections of it, or may have?
static bool host_needs_vip(const struct cluster_state *s, const char *host, const struct ip_addr *addr)
{
	const struct vip_config *vip = store_lookup_vip(&s->store, addr);
	uint32_t i = 0;
	if (vip == NULL)
		return false;
	for (const struct dip_info *dip; (dip = cluster_state_next_involved(s, host, &i)) != NULL;)
		if ((vip_config_has_dip(vip, &dip->dip) || cluster_state_history_has(s, addr, &dip->dip)) &&
		    !store_is_disowned(&s->store, addr, &dip->dip))
			return true;
	return false;
}

static bool is_fastpath_peer(const struct store *store, const struct host_tenants *tenants,
                             const struct vip_config *vip)
{
	return tenants->needs_vms && vip != NULL && vip_config_is_fastpath_vm(vip) &&
	       !store_is_disowned(store, &vip->vip, &vip->vm.dip);
}

static bool is_dip_of_host(const struct cluster_state *s, const char *host, const struct object_key *key)
{
	const struct dip_info *dip = key->kind == OBJECT_DIP ? store_lookup_dip(&s->store, &key->addr) : NULL;
	return dip != NULL && dip_info_involves(dip, host);
}

// Must everybody who sends to the DIP know where its packets go?
static bool has_via(const struct cluster_state *s, const struct object_key *key)
{
	const struct dip_info *dip = store_lookup_dip(&s->store, &key->addr);
	return dip != NULL && dip_info_has_via(dip);
}

static bool agent_needs(const struct cluster_state *s, const struct host_tenants *tenants, const struct object_key *key)
{
	const char *host = tenants->host;
	switch (key->kind) {
	case OBJECT_CLUSTER:
	case OBJECT_KEYS:
	case OBJECT_SETTINGS:
	case OBJECT_MANAGER:
	case OBJECT_MUX:
	case OBJECT_HOST: return true;
	case OBJECT_VIP:
		return is_fastpath_peer(&s->store, tenants, store_lookup_vip(&s->store, &key->addr)) ||
		       host_needs_vip(s, host, &key->addr);
	case OBJECT_HISTORY: return host_needs_vip(s, host, &key->addr);
	case OBJECT_DIP: return is_dip_of_host(s, host, key) || has_via(s, key);
	case OBJECT_GROUP: return host_tenants_need_group(tenants, store_lookup_group(&s->store, &key->addr));
	case OBJECT_DIP_POLICY:
		return host_tenants_need_policy(tenants, &s->store, store_lookup_policy(&s->store, &key->addr));
	case OBJECT_MUX_DRAIN:
	case OBJECT_VIP_DIVERT:
	case OBJECT_VIP_BLACKHOLE:
	case OBJECT_DRAIN:
	case OBJECT_BINDING:
	case OBJECT_UNHEALTHY:
	case OBJECT_HOST_GONE: // the present generation says it
	case OBJECT_GRANT:
	case OBJECT_STANDING:
	case OBJECT_QUOTA: break;
	}
	return false;
}

static bool needs_all_dips(const struct distribution *d, const struct store *store)
{
	return d->audience == AUDIENCE_MUX && d->schema >= SCHEMA_TRUST && cluster_keys_have_node_keys(&store->keys);
}

// A node must not take a manager whose certificate was revoked for a leader.
static bool needs_standing(const struct distribution *d, const struct object_key *key)
{
	return key->kind == OBJECT_STANDING && d->schema >= SCHEMA_TRUST &&
	       identity_id_role(&key->addr) == IDENTITY_MANAGER;
}

static int append_touched(const struct distribution *d, const struct cluster_state *s,
                          const struct host_tenants *tenants, const struct touched_key *t, struct change_list *list)
{
	if (object_is_of_trust(t->key.kind))
		return needs_standing(d, &t->key) ? append_current(s, &t->key, list) : 0;
	if (t->key.kind == OBJECT_DIP && needs_all_dips(d, &s->store))
		return store_lookup_dip(&s->store, &t->key.addr) != NULL ? append_current(s, &t->key, list)
		                                                         : append_delete(&t->key, list);
	if (object_is_of_tenant(t->key.kind) && tenants->n == 0)
		return 0;
	if (object_is_mark(t->key.kind) && (!object_is_for_muxes(t->key.kind) || d->audience != AUDIENCE_MUX))
		return 0;
	if (t->key.kind == OBJECT_DIP && needs_only_address(&s->store, tenants, store_lookup_dip(&s->store, &t->key.addr)))
		return append_address(&t->key.addr, list);
	if (d->audience == AUDIENCE_AGENT)
		return agent_needs(s, tenants, &t->key) ? append_current(s, &t->key, list) : append_delete(&t->key, list);
	if (t->is_audience_only)
		return 0;
	bool is_gone = t->key.kind == OBJECT_DIP && !has_via(s, &t->key);
	return is_gone ? append_delete(&t->key, list) : append_current(s, &t->key, list);
}

// Of an agent that has just subscribed, only the changes since its version tell.
static bool may_hold_other_tenants(const struct distribution *d, const struct store *store,
                                   const struct host_tenants *tenants, const struct touched_list *touched)
{
	if (d->audience != AUDIENCE_AGENT || d->is_greeted)
		return d->tenants_hash != tenants->hash;
	if (tenants->needs_dips[0] || tenants->needs_dips[1]) // leaders up to 0.2.0 send no addresses
		return true;
	for (uint32_t i = 0; i < touched->n; i++) {
		const enum object_kind kind = touched->items[i].key.kind;
		if (object_is_of_tenant(kind) || (kind == OBJECT_VIP && store->policies.n > 0))
			return true;
		if (tenants->needs_vms && (kind == OBJECT_VIP || kind == OBJECT_SETTINGS))
			return true;
	}
	return false;
}

// The keys may be the first ones that need them.
static bool may_lack_dips(const struct distribution *d, const struct store *store, const struct touched_list *touched)
{
	for (uint32_t i = 0; !d->has_all_dips && needs_all_dips(d, store) && i < touched->n; i++)
		if (touched->items[i].key.kind == OBJECT_KEYS)
			return true;
	return false;
}

// ERR_NOT_FOUND: it takes a snapshot.
static int collect_delta(const struct distribution *d, const struct cluster_state *s,
                         const struct host_tenants *tenants, struct change_list *list, bool *ret_has_own_dip)
{
	struct touched_list touched;
	int code = change_log_since(&s->log, d->sent_version, &touched);
	if (code != 0)
		return code;
	if (may_hold_other_tenants(d, &s->store, tenants, &touched) || may_lack_dips(d, &s->store, &touched))
		code = ERR_NOT_FOUND;
	else
		*ret_has_own_dip = false;
	for (uint32_t i = 0; code == 0 && i < touched.n; i++) {
		const struct object_key *key = &touched.items[i].key;
		*ret_has_own_dip = *ret_has_own_dip || is_dip_of_host(s, d->node, key);
		code = append_touched(d, s, tenants, &touched.items[i], list);
	}
	touched_list_fini(&touched);
	return code;
}

static int append_nodes(const struct cluster_state *s, enum object_kind kind, struct change_list *list)
{
	const struct paged_array *nodes = kind == OBJECT_MUX ? &s->store.muxes : &s->store.hosts;
	for (uint32_t i = 0; i < nodes->n; i++) {
		struct object_key key = object_key_of_name(kind, ((const struct node_info *)store_at(nodes, i))->name);
		if (append_current(s, &key, list) != 0)
			return ERR_NO_MEMORY;
	}
	return 0;
}

static int append_marks(const struct cluster_state *s, const struct paged_array *marks, struct change_list *list)
{
	for (uint32_t i = 0; i < marks->n; i++)
		if (append_current(s, &store_mark_at(marks, i)->key, list) != 0)
			return ERR_NO_MEMORY;
	return 0;
}

static int append_managers(const struct cluster_state *s, struct change_list *list)
{
	for (uint32_t i = 0; i < s->store.managers.n; i++) {
		struct object_key key = object_key_of_manager(store_manager(&s->store, i)->id);
		if (append_current(s, &key, list) != 0)
			return ERR_NO_MEMORY;
	}
	return 0;
}

static int append_all_vips(const struct cluster_state *s, struct change_list *list)
{
	for (uint32_t i = 0; i < s->store.vips.n; i++) {
		struct object_key key = object_key_of_addr(OBJECT_VIP, &store_vip(&s->store, i)->vip);
		if (append_current(s, &key, list) != 0)
			return ERR_NO_MEMORY;
	}
	if (append_marks(s, &s->store.mux_drains, list) != 0 || append_marks(s, &s->store.diverted_vips, list) != 0 ||
	    append_marks(s, &s->store.blackholed_vips, list) != 0)
		return ERR_NO_MEMORY;
	for (uint32_t i = 0; i < s->store.histories.n; i++) {
		struct object_key key = object_key_of_addr(OBJECT_HISTORY, &store_history(&s->store, i)->vip);
		if (append_current(s, &key, list) != 0)
			return ERR_NO_MEMORY;
	}
	return 0;
}

// The VIPs that hold a DIP of this host, or held one, each once, ascending.
static int list_vips_of_host(const struct cluster_state *s, const char *host, struct addr_list *vips)
{
	uint32_t i = 0;
	for (const struct dip_info *dip; (dip = cluster_state_next_involved(s, host, &i)) != NULL;) {
		uint32_t k = 0;
		for (const struct vip_config *vip; (vip = cluster_state_next_holder(s, &dip->dip, &k)) != NULL;)
			if (!store_is_disowned(&s->store, &vip->vip, &dip->dip) && addr_list_append(vips, &vip->vip) != 0)
				return ERR_NO_MEMORY;
		k = 0;
		for (const struct vip_history *h; (h = cluster_state_next_history(s, &dip->dip, &k)) != NULL;)
			if (!store_is_disowned(&s->store, &h->vip, &dip->dip) && addr_list_append(vips, &h->vip) != 0)
				return ERR_NO_MEMORY;
	}
	addr_list_make_set(vips);
	return 0;
}

static int append_vips_of_host(const struct cluster_state *s, const char *host, struct change_list *list)
{
	struct addr_list vips = { 0 };
	int code = list_vips_of_host(s, host, &vips);
	for (uint32_t i = 0; code == 0 && i < vips.n; i++) {
		struct object_key key = object_key_of_addr(OBJECT_VIP, &vips.items[i]);
		code = append_current(s, &key, list);
		key.kind = OBJECT_HISTORY;
		if (code == 0 && store_lookup_history(&s->store, &key.addr) != NULL)
			code = append_current(s, &key, list);
	}
	addr_list_fini(&vips);
	return code;
}

static int append_dips_of_host(const struct cluster_state *s, const char *host, struct change_list *list)
{
	uint32_t i = 0;
	for (const struct dip_info *dip; (dip = cluster_state_next_involved(s, host, &i)) != NULL;) {
		struct object_key key = object_key_of_addr(OBJECT_DIP, &dip->dip);
		if (append_current(s, &key, list) != 0)
			return ERR_NO_MEMORY;
	}
	return 0;
}

static int append_dips_elsewhere(const struct distribution *d, const struct cluster_state *s, struct change_list *list)
{
	const char *host = d->audience == AUDIENCE_AGENT ? d->node : "";
	const bool takes_all = needs_all_dips(d, &s->store);
	for (uint32_t i = 0; i < s->store.dips.n; i++) {
		const struct dip_info *dip = store_dip(&s->store, i);
		struct object_key key = object_key_of_addr(OBJECT_DIP, &dip->dip);
		if ((takes_all || dip_info_has_via(dip)) && !dip_info_involves(dip, host) && append_current(s, &key, list) != 0)
			return ERR_NO_MEMORY;
	}
	return 0;
}

static int append_addresses(const struct store *store, const struct host_tenants *tenants, struct change_list *list)
{
	for (uint32_t i = 0; i < store->dips.n; i++)
		if (needs_only_address(store, tenants, store_dip(store, i)) &&
		    append_address(&store_dip(store, i)->dip, list) != 0)
			return ERR_NO_MEMORY;
	return 0;
}

static int append_of_tenants(const struct cluster_state *s, const struct host_tenants *tenants,
                             struct change_list *list)
{
	const struct store *store = &s->store;
	for (uint32_t i = 0; i < store->groups.n; i++) {
		const struct object_key key = object_key_of_addr(OBJECT_GROUP, &store_group(store, i)->id);
		if (host_tenants_need_group(tenants, store_group(store, i)) && append_current(s, &key, list) != 0)
			return ERR_NO_MEMORY;
	}
	for (uint32_t i = 0; i < store->policies.n; i++) {
		const struct object_key key = object_key_of_addr(OBJECT_DIP_POLICY, &store_policy(store, i)->dip);
		if (host_tenants_need_policy(tenants, store, store_policy(store, i)) && append_current(s, &key, list) != 0)
			return ERR_NO_MEMORY;
	}
	return 0;
}

static int append_fastpath_peers(const struct cluster_state *s, const struct host_tenants *tenants,
                                 struct change_list *list)
{
	for (uint32_t i = 0; i < s->store.vips.n; i++) {
		const struct vip_config *vip = store_vip(&s->store, i);
		const struct object_key key = object_key_of_addr(OBJECT_VIP, &vip->vip);
		if (is_fastpath_peer(&s->store, tenants, vip) &&
		    !is_dip_of_host(s, tenants->host, &(struct object_key){ .kind = OBJECT_DIP, .addr = vip->vm.dip }) &&
		    append_current(s, &key, list) != 0)
			return ERR_NO_MEMORY;
	}
	return 0;
}

static int collect_snapshot(const struct distribution *d, const struct cluster_state *s, struct change_list *list)
{
	struct object_key cluster = { .kind = OBJECT_CLUSTER };
	int code = s->store.has_cluster ? append_current(s, &cluster, list) : 0;
	struct object_key settings = { .kind = OBJECT_SETTINGS };
	if (code == 0 && s->store.has_settings)
		code = append_current(s, &settings, list);
	struct object_key keys = { .kind = OBJECT_KEYS };
	if (code == 0 && s->store.has_keys)
		code = append_current(s, &keys, list);
	if (code == 0)
		code = append_managers(s, list);
	if (code == 0)
		code = d->audience == AUDIENCE_MUX ? append_all_vips(s, list) : append_vips_of_host(s, d->node, list);
	if (code == 0)
		code = append_nodes(s, OBJECT_MUX, list);
	if (code == 0)
		code = append_nodes(s, OBJECT_HOST, list); // a mux takes pins from them
	if (code == 0 && d->audience == AUDIENCE_AGENT)
		code = append_dips_of_host(s, d->node, list);
	if (code == 0)
		code = append_dips_elsewhere(d, s, list);
	for (uint32_t i = 0; code == 0 && i < s->store.standings.n; i++) {
		const struct object_key key = object_key_of(OBJECT_STANDING, store_at(&s->store.standings, i));
		code = needs_standing(d, &key) ? append_current(s, &key, list) : 0;
	}
	return code;
}

static struct cluster_keys keys_for(const struct distribution *d, struct cluster_keys keys)
{
	if (d->schema < SCHEMA_TRUST && cluster_keys_have_node_keys(&keys))
		return (struct cluster_keys){ 0 };
	if (d->audience == AUDIENCE_AGENT) {
		keys.signing = cluster_key_for_host(&keys.signing, cluster_keys_host_id(d->node));
		keys.other = cluster_key_for_host(&keys.other, cluster_keys_host_id(d->node));
	}
	return keys;
}

// An agent then opens no flow, sends no probe and applies no access list for them, whatever its version.
static void leave_out_disowned(const struct store *store, struct vip_config *vip)
{
	uint32_t n = 0;
	if (store_binding_of(store, &vip->vip, 0) == NULL)
		return;
	for (uint32_t i = 0; i < vip->n_snat_dips; i++)
		if (!store_is_disowned(store, &vip->vip, &vip->snat_dips[i]))
			vip->snat_dips[n++] = vip->snat_dips[i];
	vip->n_snat_dips = n;
	for (uint32_t i = 0; i < vip->n_endpoints; i++) {
		struct endpoint *e = &vip->endpoints[i];
		n = 0;
		for (uint32_t k = 0; k < e->n_dips; k++)
			if (!store_is_disowned(store, &vip->vip, &e->dips[k].dip))
				e->dips[n++] = e->dips[k];
		e->n_dips = n;
	}
	if (store_is_disowned(store, &vip->vip, &vip->vm.dip)) {
		memory_free(vip->vm.access);
		vip->vm = (struct vip_vm){ 0 };
	}
}

// What differs from subscriber to subscriber: its keys, disowned DIPs, and the marks of VIPs that hold at one mux.
static void personalise(const struct distribution *d, const struct store *store, struct distribution_update *u)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < u->changes.n; i++) {
		struct change *c = &u->changes.items[i];
		if (c->key.kind == OBJECT_KEYS && !c->is_delete)
			c->keys = keys_for(d, c->keys);
		if (c->key.kind == OBJECT_VIP && !c->is_delete && d->audience == AUDIENCE_AGENT)
			leave_out_disowned(store, c->vip);
		if (object_is_vip_mark(c->key.kind) && !c->is_delete && c->mark.mux[0] != '\0' &&
		    strcmp(c->mark.mux, d->node) != 0) {
			*c = (struct change){ .key = c->key, .is_delete = true };
			if (u->from_version == 0)
				continue;
		}
		if (n++ != i)
			u->changes.items[n - 1] = *c;
	}
	u->changes.n = n;
}

// *ret_has_own_dip: it holds a DIP of the agent's host, which may have been detached and attached again.
static int collect_objects(const struct distribution *d, const struct cluster_state *s,
                           const struct host_tenants *tenants, struct distribution_update *u, bool *ret_has_own_dip)
{
	int code = ERR_NOT_FOUND;
	u->to_version = s->store.version;
	*ret_has_own_dip = true;
	if (d->has_base) {
		u->from_version = d->sent_version;
		code = collect_delta(d, s, tenants, &u->changes, ret_has_own_dip);
	}
	if (code == ERR_NOT_FOUND) {
		u->from_version = 0;
		code = collect_snapshot(d, s, &u->changes);
		if (code == 0)
			code = append_addresses(&s->store, tenants, &u->changes);
		if (code == 0 && tenants->n > 0)
			code = append_of_tenants(s, tenants, &u->changes);
		if (code == 0 && tenants->needs_vms)
			code = append_fastpath_peers(s, tenants, &u->changes);
	}
	return code;
}

int distribution_take_update(struct distribution *d, const struct cluster_state *s, uint64_t lease_floor,
                             struct distribution_update *ret_update)
{
	struct distribution next = *d;
	struct distribution_update u = { 0 };
	bool has_own_dip = false;
	struct host_tenants tenants = { 0 };
	int code = d->audience == AUDIENCE_AGENT ? host_tenants_init(&tenants, s, d->node) : 0;
	if (code == 0)
		code = collect_objects(d, s, &tenants, &u, &has_own_dip);
	next.tenants_hash = tenants.hash;
	host_tenants_fini(&tenants);
	if (code == 0 && d->audience == AUDIENCE_AGENT && has_own_dip)
		distribution_renew_leases(&next, s);
	if (code == 0)
		code = distribution_collect_leases(&next, s, lease_floor, &u);
	if (code != 0) {
		distribution_update_fini(&u);
		return ERR_NO_MEMORY;
	}
	personalise(d, &s->store, &u);
	next.has_all_dips = needs_all_dips(d, &s->store) && (d->has_all_dips || u.from_version == 0);
	next.has_base = u.to_version > 0; // an update from version 0 would read as a snapshot
	next.is_greeted = true;
	next.is_in_flight = true;
	next.sent_version = u.to_version;
	distribution_on_leases_sent(&next, &u);
	*d = next;
	*ret_update = u;
	return 0;
}

int distribution_on_ack(struct distribution *d, uint64_t version, uint64_t lease_version, struct error *err)
{
	if (!d->is_in_flight || version != d->sent_version || lease_version != d->sent_lease_version)
		return error_set(err, ERR_INVALID, "versions %llu and %llu (leases) are acknowledged, but were not sent",
		                 (unsigned long long)version, (unsigned long long)lease_version);
	d->is_in_flight = false;
	d->acked_version = version;
	d->acked_lease_version = lease_version;
	return 0;
}
