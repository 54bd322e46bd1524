#include "manager/clients/api/facts/role_view.h"

#include "manager/core/state/addr_list.h"
#include "manager/clients/documents/json_values.h"

const struct vip_role *role_view_lookup(const struct node_status *mux, const struct ip_addr *vip)
{
	for (uint32_t i = 0; mux->role == ROLE_MUX && i < mux->announce.n_roles; i++)
		if (ip_addr_equal(&mux->announce.roles[i].vip, vip))
			return &mux->announce.roles[i];
	return NULL;
}

const char *role_view_blocker(const struct vip_role *role)
{
	switch ((enum role_blocker)role->blocker) {
	case BLOCKER_OUT_OF_SERVICE: return "its mux is drained or out of service";
	case BLOCKER_NO_BACKEND: return "it has no healthy, undrained backend";
	case BLOCKER_BARRED: return "the pool is not announced from it, or it lacks the pool's interface";
	case BLOCKER_SOME_BACKENDS: return "it lacks a healthy, undrained backend for a port or address of the service";
	case BLOCKER_NONE: break;
	}
	return NULL;
}

json_t *role_view_servers(const struct node_list *nodes, const struct ip_addr *vip)
{
	json_t *list = json_array();
	for (uint32_t i = 0; i < nodes->n && nodes->items[i].role == ROLE_MUX; i++) {
		const struct vip_role *role = role_view_lookup(&nodes->items[i], vip);
		if (role == NULL)
			continue;
		json_t *server = json_pack("{s:s, s:s, s:b, s:s?}", "name", nodes->items[i].name, "role",
		                           role->is_active ? "active" : "standby", "preferred", role->is_preferred, "blocker",
		                           role_view_blocker(role));
		json_array_insert_new(list, role->is_active ? 0 : json_array_size(list), server);
	}
	return list;
}

json_t *role_view_all(const struct node_list *nodes)
{
	struct addr_list vips = { 0 };
	json_t *list = json_array();
	int code = 0;
	for (uint32_t i = 0; i < nodes->n && nodes->items[i].role == ROLE_MUX; i++)
		for (uint32_t k = 0; code == 0 && k < nodes->items[i].announce.n_roles; k++)
			code = addr_list_append(&vips, &nodes->items[i].announce.roles[k].vip);
	addr_list_make_set(&vips);
	for (uint32_t i = 0; i < vips.n; i++)
		json_array_append_new(list, json_pack("{s:o, s:o}", "vip", json_from_addr(&vips.items[i]), "servers",
		                                      role_view_servers(nodes, &vips.items[i])));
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
		if (role == NULL && muxes->items[i].arrivals.is_held)
			return "its subnet has more than 1,024 such VIPs, or a program is too old";
		if (role != NULL && !role->is_movable)
			return "a server has the address on an interface, or a mux is too old";
	}
	return NULL;
}

bool role_view_has_unelected(const struct node_list *nodes)
{
	for (uint32_t i = 0; i < nodes->n; i++)
		if (nodes->items[i].announce.unelected_vips > 0)
			return true;
	return false;
}
