#include "manager/core/distribution/distribution.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/model/objects/machine.h"
#include "common/model/objects/announced.h"
#include "manager/core/distribution/distribution_parts.h"
#include "manager/core/distribution/host_view.h"
#include "manager/core/joining/tenant_rules.h"

void distribution_init(struct distribution *d, enum audience audience, const char *node, uint64_t cluster_id,
                       uint64_t have_version, uint64_t have_lease_version, const struct cluster_state *s)
{
	memset(d, 0, sizeof *d);
	d->audience = audience;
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

static bool lacks_objects(const struct distribution *d, const struct cluster_state *s)
{
	if (d->sent_version == s->store.version)
		return false;
	if (d->audience == AUDIENCE_MUX || !d->has_base || d->sent_version < d->asked_version)
		return true;
	if (d->is_resting)
		return false;
	const struct host_view view = host_view_of(s, d->node);
	return host_view_last_version(&view) > d->sent_version;
}

bool distribution_is_due(const struct distribution *d, const struct cluster_state *s, uint64_t lease_floor)
{
	if (d->is_in_flight)
		return false;
	return !d->is_greeted || lacks_objects(d, s) || distribution_leases_are_due(d, s, lease_floor);
}

uint64_t distribution_count_missed(const struct distribution *d, const struct cluster_state *s)
{
	uint64_t n = 0;
	uint64_t at;
	if (d->has_base && d->sent_version >= s->log.floor_version)
		n += change_log_count_since(&s->log, d->sent_version);
	if (d->has_lease_base && snat_state_seek_changes(&s->snat, d->lease_base, &at) == 0)
		n += s->snat.changes.n_appended - at;
	return n;
}

uint64_t distribution_version(const struct distribution *d, const struct cluster_state *s)
{
	if (d->audience == AUDIENCE_MUX || d->acked_version == 0)
		return d->acked_version;
	const struct host_view view = host_view_of(s, d->node);
	return host_view_reach(&view, d->acked_version);
}

void distribution_update_fini(struct distribution_update *u)
{
	touched_list_fini(&u->keys);
	change_list_fini(&u->changes);
	lease_list_fini(&u->leases);
}

// ---- what differs from subscriber to subscriber ----

static struct cluster_keys keys_for(const struct distribution *d, struct cluster_keys keys)
{
	if (d->audience == AUDIENCE_AGENT) {
		keys.signing = cluster_key_for_host(&keys.signing, cluster_keys_host_id(d->node));
		keys.other = cluster_key_for_host(&keys.other, cluster_keys_host_id(d->node));
	}
	return keys;
}

// An agent then opens no flow, sends no probe and applies no access list for them.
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

// Nodes have no use for these, and Fastpath brings a VIP to the hosts of other tenants.
static void leave_out_naming(struct vip_config *vip, bool is_for_mux)
{
	// The addresses of one name have one holder, and the connection log names the VIP.
	if (is_for_mux ? !vip->stays_at_holder : !vip->logs_connections || vip_config_is_fastpath_vm(vip))
		memset(vip->name, 0, sizeof vip->name);
	memset(vip->pool, 0, sizeof vip->pool);
	memset(vip->owner, 0, sizeof vip->owner);
	memory_free(vip->labels);
	vip->labels = NULL;
	vip->n_labels = 0;
}

// The hosts of a tenant get no other host's DIPs, so a member's locator travels with its policy.
static void add_locator(const struct store *store, struct dip_policy *policy)
{
	const struct dip_info *dip = store_lookup_dip(store, &policy->dip);
	policy->locator = dip != NULL ? dip_info_published_locator(dip) : (struct ip_addr){ { 0 } };
}

// Agents get no quotas, so a tenant's exemptions travel with each of its policies.
static int add_exemptions(const struct store *store, struct dip_policy *policy)
{
	const struct quota *quota = store_lookup_quota(store, policy->tenant);
	memory_free(TAKE(policy->exempt));
	policy->n_exempt = 0;
	if (quota == nullptr || quota->n_exempt == 0)
		return 0;
	policy->exempt = memory_array(quota->n_exempt, sizeof *policy->exempt);
	if (policy->exempt == nullptr)
		return ERR_NO_MEMORY;
	policy->n_exempt = quota->n_exempt;
	memcpy(policy->exempt, quota->exempt, quota->n_exempt * sizeof *policy->exempt);
	return 0;
}

// A tenant's request for the connection log likewise travels with each of its policies and VIPs.
static bool tenant_logs_connections(const struct store *store, const char *tenant)
{
	const struct quota *quota = store_lookup_quota(store, tenant);
	return quota != nullptr && quota->logs_connections;
}

int distribution_personalise(const struct distribution *d, const struct store *store, struct change *c)
{
	const char *mux = d->audience == AUDIENCE_MUX ? d->node : NULL;
	if (c->key.kind == OBJECT_VIP && !c->is_delete && announced_derive(store, c->vip, mux) != 0) {
		change_fini(c);
		return ERR_NO_MEMORY;
	}
	if (c->key.kind == OBJECT_DIP_POLICY && !c->is_delete && add_exemptions(store, c->policy) != 0) {
		change_fini(c);
		return ERR_NO_MEMORY;
	}
	if (c->key.kind == OBJECT_DIP_POLICY && !c->is_delete) {
		add_locator(store, c->policy);
		c->policy->logs_connections = tenant_logs_connections(store, c->policy->tenant);
	}
	if (c->key.kind == OBJECT_VIP && !c->is_delete && d->audience == AUDIENCE_AGENT)
		c->vip->logs_connections |= tenant_logs_connections(store, c->vip->tenant);
	if (c->key.kind == OBJECT_KEYS && !c->is_delete)
		c->keys = keys_for(d, c->keys);
	if (c->key.kind == OBJECT_VIP && !c->is_delete)
		leave_out_naming(c->vip, d->audience == AUDIENCE_MUX);
	if (c->key.kind == OBJECT_VIP && !c->is_delete && d->audience == AUDIENCE_AGENT)
		leave_out_disowned(store, c->vip);
	if (c->key.kind == OBJECT_HOST && !c->is_delete && d->audience == AUDIENCE_AGENT &&
	    tenant_rules_hides_address(&c->node, d->node))
		node_info_drop_claim(&c->node);
	return 0;
}

// Appends the object as it is now; or, to a delta, its deletion if it is gone or not needed.
static int append(const struct distribution *d, const struct store *store, const struct object_key *key, bool is_needed,
                  struct distribution_update *u)
{
	struct change c = { .key = *key, .is_delete = true };
	if (is_needed && store_get_change(store, key, &c) != 0)
		return ERR_NO_MEMORY;
	if (distribution_personalise(d, store, &c) != 0)
		return ERR_NO_MEMORY;
	return c.is_delete && u->from_version == 0 ? 0 : change_list_append(&u->changes, &c);
}

// ---- muxes ----

static bool needs_all_dips(const struct distribution *d, const struct store *store)
{
	return d->audience == AUDIENCE_MUX && cluster_keys_have_node_keys(&store->keys);
}

bool distribution_mux_holds(const struct distribution *d, const struct store *store, const struct object_key *key)
{
	if (key->kind == OBJECT_DIP) {
		const struct dip_info *dip = store_lookup_dip(store, &key->addr);
		return dip != NULL && (dip_info_is_reached_elsewhere(dip) || needs_all_dips(d, store));
	}
	if (object_is_vip_mark(key->kind)) {
		const struct store_mark *mark = store_lookup_mark(store, key);
		return mark != NULL && (mark->info.mux[0] == '\0' || strcmp(mark->info.mux, d->node) == 0);
	}
	return object_is_for_muxes(key->kind);
}

// The keys may be the first ones that need them.
static bool may_lack_dips(const struct distribution *d, const struct store *store, const struct touched_list *touched)
{
	for (uint32_t i = 0; !d->has_all_dips && needs_all_dips(d, store) && i < touched->n; i++)
		if (touched->items[i].key.kind == OBJECT_KEYS)
			return true;
	return false;
}

int distribution_copy_changes(const struct distribution *d, const struct store *store, uint32_t first, uint32_t n,
                              struct distribution_update *u)
{
	for (uint32_t i = first; i < u->keys.n && i - first < n; i++) {
		const struct object_key *key = &u->keys.items[i].key;
		if (append(d, store, key, distribution_mux_holds(d, store, key), u) != 0)
			return ERR_NO_MEMORY;
	}
	return 0;
}

// ERR_NOT_FOUND: it takes a snapshot.
static int collect_mux_delta(const struct distribution *d, const struct cluster_state *s, struct distribution_update *u)
{
	const int code = change_log_since(&s->log, d->sent_version, &u->keys);
	if (code != 0)
		return code;
	if (may_lack_dips(d, &s->store, &u->keys)) {
		touched_list_fini(&u->keys);
		return ERR_NOT_FOUND;
	}
	uint32_t n = 0;
	for (const struct touched_key *t = u->keys.items; t < u->keys.items + u->keys.n; t++)
		if (object_is_for_muxes(t->key.kind) && (!t->is_audience_only || needs_all_dips(d, &s->store)))
			u->keys.items[n++] = *t;
	u->keys.n = n;
	return d->defers_changes ? 0 : distribution_copy_changes(d, &s->store, 0, n, u);
}

static int collect_for_mux(const struct distribution *d, const struct cluster_state *s, struct distribution_update *u)
{
	const int code = d->has_base ? collect_mux_delta(d, s, u) : ERR_NOT_FOUND;
	if (code != ERR_NOT_FOUND)
		return code;
	struct store_cursor cursor = { 0 };
	u->from_version = 0;
	for (struct change c; !d->streams_snapshots && store_walk(&s->store, &cursor, &c);)
		if (distribution_mux_holds(d, &s->store, &c.key) && append(d, &s->store, &c.key, true, u) != 0)
			return ERR_NO_MEMORY;
	return 0;
}

// ---- agents ----

static int append_for_agent(const struct distribution *d, const struct host_view *view, const struct object_key *key,
                            struct distribution_update *u)
{
	if (key->kind == OBJECT_STANDING && !audiences_is_manager_standing(key))
		return 0;
	const bool is_needed = host_view_needs(view, key);
	// This is all that it learns of a DIP that only counts as inside there.
	if (!is_needed && key->kind == OBJECT_DIP && host_view_needs_address(view, &key->addr))
		return change_list_append(&u->changes, &(struct change){ .key = *key, .dip.dip = key->addr });
	return append(d, &view->state->store, key, is_needed, u);
}

static int collect_for_agent(const struct distribution *d, const struct cluster_state *s, struct distribution_update *u)
{
	const struct host_view view = host_view_of(s, d->node);
	struct touched_list keys = { 0 };
	int code = ERR_NOT_FOUND;
	if (d->has_base)
		code = host_view_list_missed(&view, d->sent_version, &keys);
	if (code == ERR_NOT_FOUND) {
		u->from_version = 0;
		keys.n = 0;
		code = host_view_list_all(&view, &keys);
	}
	touched_list_make_set(&keys);
	for (uint32_t i = 0; code == 0 && i < keys.n; i++)
		code = append_for_agent(d, &view, &keys.items[i].key, u);
	touched_list_fini(&keys);
	return code;
}

// ---- updates ----

int distribution_take_update(struct distribution *d, const struct cluster_state *s, uint64_t lease_floor,
                             struct distribution_update *ret_update)
{
	struct distribution next = *d;
	struct distribution_update u = { .from_version = d->sent_version, .to_version = s->store.version };
	int code = d->audience == AUDIENCE_MUX ? collect_for_mux(d, s, &u) : collect_for_agent(d, s, &u);
	if (code == 0)
		code = distribution_take_leases(&next, s, lease_floor, &u);
	if (code != 0) {
		distribution_update_fini(&u);
		return ERR_NO_MEMORY;
	}
	next.has_all_dips = needs_all_dips(d, &s->store) && (d->has_all_dips || u.from_version == 0);
	next.has_base = u.to_version > 0; // an update from version 0 would read as a snapshot
	next.is_greeted = true;
	next.is_in_flight = true;
	next.sent_version = u.to_version;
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
