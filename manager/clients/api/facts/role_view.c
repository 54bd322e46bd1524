#include "manager/clients/api/facts/role_view.h"

#include <string.h>

#include "manager/clients/api/facts/dip_health.h"
#include "manager/core/state/addr_list.h"
#include "manager/clients/documents/json_values.h"

const struct vip_role *role_view_lookup(const struct node_status *mux, const struct ip_addr *vip)
{
	for (uint32_t i = 0; mux->role == ROLE_MUX && i < mux->announce.n_roles; i++)
		if (ip_addr_equal(&mux->announce.roles[i].vip, vip))
			return &mux->announce.roles[i];
	return nullptr;
}

// The endpoints that a server cannot serve.
struct shortfall {
	uint32_t n_on_standby; // it has a declared standby for them
	uint32_t n_others;
};

static void count_shortfall(const struct store *state, const struct vip_config *vip, const char *server,
                            struct shortfall *s)
{
	for (const struct endpoint *e = vip->endpoints; e < vip->endpoints + vip->n_endpoints; e++) {
		bool can_serve = false;
		bool has_standby = false;
		for (const struct endpoint_dip *d = e->dips; d < e->dips + e->n_dips; d++) {
			const struct dip_info *dip = store_lookup_dip(state, &d->dip);
			if (dip == nullptr || strcmp(dip->host, server) != 0 ||
			    store_lookup_drain(state, &d->dip, &vip->vip) != nullptr)
				continue;
			const struct dip_health h = dip_health_of_endpoint(state, &vip->vip, e, &d->dip);
			has_standby |= h.is_standby;
			can_serve |= !h.is_standby && !dip_health_is_faulty(&h);
		}
		s->n_on_standby += !can_serve && has_standby;
		s->n_others += !can_serve && !has_standby;
	}
}

// Returns true if the server stands by, and would be able to serve once its declared standbys are promoted.
static bool is_declared(const struct store *state, const char *server, const struct vip_role *role)
{
	const struct vip_config *vip = store_lookup_vip(state, &role->vip);
	struct shortfall s = {};
	if (role->is_active || (role->blocker != BLOCKER_NO_BACKEND && role->blocker != BLOCKER_SOME_BACKENDS))
		return false;
	if (vip != nullptr)
		count_shortfall(state, vip, server, &s);
	// If the VIP lacks nothing itself, the blocker comes from another VIP of its sync group.
	const bool is_by_group = s.n_on_standby + s.n_others == 0;
	for (uint32_t i = 0; is_by_group && i < state->vips.n; i++)
		if (store_vip(state, i)->stays_at_holder)
			count_shortfall(state, store_vip(state, i), server, &s);
	return s.n_on_standby > 0 && s.n_others == 0;
}

const char *role_view_blocker(const struct store *state, const char *server, const struct vip_role *role)
{
	if (is_declared(state, server, role))
		return "it is a declared standby, and serves once its probe passes";
	switch ((enum role_blocker)role->blocker) {
	case BLOCKER_OUT_OF_SERVICE: return "its mux is drained or out of service";
	case BLOCKER_NO_BACKEND: return "it has no healthy, undrained backend";
	case BLOCKER_BARRED: return "the pool is not announced from it, or it lacks the pool's interface";
	case BLOCKER_SOME_BACKENDS: return "it lacks a healthy, undrained backend for a port or address of the service";
	case BLOCKER_NONE: break;
	}
	return nullptr;
}

json_t *role_view_servers(const struct node_list *nodes, const struct store *state, const struct ip_addr *vip)
{
	json_t *list = json_array();
	for (uint32_t i = 0; i < nodes->n && nodes->items[i].role == ROLE_MUX; i++) {
		const struct vip_role *role = role_view_lookup(&nodes->items[i], vip);
		if (role == nullptr)
			continue;
		const char *name = nodes->items[i].name;
		json_t *server =
			json_pack("{s:s, s:s, s:b, s:s?}", "name", name, "role", role->is_active ? "active" : "standby",
		              "preferred", role->is_preferred, "blocker", role_view_blocker(state, name, role));
		if (is_declared(state, name, role))
			json_object_set_new(server, "declared", json_true());
		json_array_insert_new(list, role->is_active ? 0 : json_array_size(list), server);
	}
	return list;
}

json_t *role_view_all(const struct node_list *nodes, const struct store *state)
{
	struct addr_list vips = {};
	json_t *list = json_array();
	int code = 0;
	for (uint32_t i = 0; i < nodes->n && nodes->items[i].role == ROLE_MUX; i++)
		for (uint32_t k = 0; code == 0 && k < nodes->items[i].announce.n_roles; k++)
			code = addr_list_append(&vips, &nodes->items[i].announce.roles[k].vip);
	addr_list_make_set(&vips);
	for (uint32_t i = 0; i < vips.n; i++)
		json_array_append_new(list, json_pack("{s:o, s:o}", "vip", json_from_addr(&vips.items[i]), "servers",
		                                      role_view_servers(nodes, state, &vips.items[i])));
	addr_list_fini(&vips);
	return list;
}

const char *role_view_explain(const struct node_list *muxes, const struct store *state, const struct vip_config *vip)
{
	if (vip->announced.by_bgp)
		return "each server that has a backend announces it by BGP, and is active";
	if (store_is_routed(state, vip))
		return "BGP brings its traffic to every mux, so all their servers are active";
	for (uint32_t i = 0; i < muxes->n; i++) {
		const struct vip_role *role = role_view_lookup(&muxes->items[i], &vip->vip);
		if (role == nullptr && muxes->items[i].arrivals.is_held)
			return "its subnet has more than 1,024 such VIPs";
		if (role != nullptr && !role->is_movable)
			return "a server has the address on an interface";
	}
	return nullptr;
}

bool role_view_has_unelected(const struct node_list *nodes)
{
	for (uint32_t i = 0; i < nodes->n; i++)
		if (nodes->items[i].announce.unelected_vips > 0)
			return true;
	return false;
}
