#include "hostagent/io/announcer.h"

#include "common/base/memory.h"
#include "common/io/log.h"
#include "common/io/long_work.h"
#include "common/model/conditions/conditions.h"

enum { HALF_OF_SLOTS = LIMIT_VIPS / 2 };

static void on_sessions(void *user)
{
}

int announcer_init(struct announcer *a, uv_loop_t *loop, const struct agent_file_config *config,
                   struct node_troubles *troubles, struct error *err)
{
	*a = (struct announcer){ .troubles = troubles, .routes.tun_fd = -1, .has_only_members = config->proxies_members };
	if (config->proxy_arp || config->proxies_members) {
		a->groups = memory_array(1, sizeof *a->groups);
		if (a->groups == NULL)
			return error_set(err, ERR_NO_MEMORY, "out of memory");
		node_groups_init(a->groups, config->node.uplink_is_shared ? config->node.uplink_interface : config->node.tap);
	}
	if (config->bgp.mode == BGP_UNMANAGED)
		return 0;
	const struct session_watch_parts parts = { .bgp = &config->bgp, .troubles = troubles, .on_change = on_sessions };
	int code = bgp_config_use(&config->bgp, &config->node, &config->routes, err);
	if (code == 0)
		code = netlink_open(&a->netlink, err);
	if (code == 0)
		code = routes_init(&a->routes, a->netlink, &config->routes, err);
	if (code == 0 && session_watch_create(loop, &parts, &a->sessions) != 0)
		code = error_set(err, ERR_NO_MEMORY, "out of memory");
	return code;
}

void announcer_fini(struct announcer *a)
{
	if (a->groups != NULL)
		node_groups_fini(a->groups);
	memory_free(a->groups);
	a->groups = NULL;
	if (a->netlink == NULL)
		return;
	session_watch_destroy(a->sessions);
	routes_fini(&a->routes);
	netlink_close(a->netlink);
	a->netlink = NULL;
}

static bool is_forwarded(const struct data_plane *dp, uint16_t port)
{
	return port != AGENT_NO_PORT && data_plane_port_state(dp, port) == VM_PORT_OPEN;
}

static struct routed_vip route_of(const struct agent_config *c, struct addr_ref addr, uint8_t bits)
{
	struct routed_vip route = { .bits = bits };
	addr_handles_expand(c->handles, addr, route.vip.bytes);
	return route;
}

static uint32_t list_routes(const struct data_plane *dp, const struct agent_config *c, struct routed_vip *routes)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < c->n_dips; i++)
		if (is_forwarded(dp, c->dips[i].port) && c->dips[i].port != c->machine_port &&
		    !agent_config_is_yielded(c, c->dips[i].ref))
			routes[n++] = (struct routed_vip){ .vip = c->dips[i].dip };
	for (uint32_t i = 0; i <= c->local_vias.mask; i++) {
		const struct addr_pair_slot *via = &c->local_vias.slots[i];
		if (!addr_ref_is_none(via->key) && is_forwarded(dp, agent_config_lookup_dip(c, via->value)))
			routes[n++] = route_of(c, via->key, 0);
	}
	for (uint32_t i = 0; i <= c->wholes.mask; i++)
		if (whole_direct_method(&c->wholes.slots[i], c->handles, data_plane_direct_means(dp)) == DIRECT_BY_BGP &&
		    is_forwarded(dp, c->wholes.slots[i].port) && !agent_config_is_yielded(c, c->wholes.slots[i].dip))
			routes[n++] = route_of(c, c->wholes.slots[i].vip, c->wholes.slots[i].prefix_bits);
	for (int i = 0; i < 2; i++)
		if (!addr_ref_is_none(c->outside[i].addr))
			routes[n++] = route_of(c, c->outside[i].addr, 0);
	return n;
}

static uint32_t keep_members(const struct agent_config *c, struct routed_vip *routes, uint32_t n)
{
	uint32_t n_kept = 0;
	for (uint32_t i = 0; i < n; i++)
		if (agent_config_is_member(c, &routes[i].vip))
			routes[n_kept++] = routes[i];
	return n_kept;
}

// Successive lists use the two halves of the slots, so that a group which both need is never left.
static void join_groups(struct announcer *a, const struct routed_vip *routes, uint32_t n, uint64_t hash)
{
	const uint32_t old_slot = a->first_slot;
	bool has_all = n <= HALF_OF_SLOTS;
	a->first_slot = HALF_OF_SLOTS - old_slot;
	long_work_begin(); // a join waits for the kernel's routing lock
	for (uint32_t i = 0; i < n && i < HALF_OF_SLOTS; i++)
		if (!ip_addr_is_v4(&routes[i].vip))
			has_all &= node_groups_join(a->groups, a->first_slot + i, &routes[i].vip);
	for (uint32_t i = 0; i < HALF_OF_SLOTS; i++)
		node_groups_leave(a->groups, old_slot + i);
	long_work_end();
	if (has_all) {
		a->joined = hash;
		node_trouble_end(a->troubles, TROUBLE_MLD_FAILED, "uplink");
	} else {
		a->joined = ~hash; // so that the next call tries again
		node_trouble_begin(a->troubles, TROUBLE_MLD_FAILED, "uplink",
		                   "the IPv6 DIPs need more than %d multicast groups, or the kernel refuses one",
		                   NODE_GROUPS_MAX);
	}
}

static int announce(struct announcer *a, const struct data_plane *dp, bool asks_kernel, struct error *err)
{
	const struct agent_config *c = data_plane_get_config(dp);
	if (c == NULL || (a->has_only_members && c->n_networks == 0 && a->joined == 0))
		return 0;
	struct routed_vip *routes = memory_array(c->n_dips + c->local_vias.n + c->wholes.n + 2, sizeof *routes);
	if (routes == NULL)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	uint32_t n = list_routes(dp, c, routes);
	if (a->has_only_members)
		n = keep_members(c, routes, n);
	uint64_t hash = 0;
	for (uint32_t i = 0; i < n; i++)
		hash += hash_bytes(&routes[i].vip, sizeof routes[i].vip, routes[i].bits);
	if (a->groups != NULL && hash != a->joined)
		join_groups(a, routes, n, hash);
	const bool sets_routes = a->netlink != NULL && (asks_kernel || hash != a->announced);
	const int code = sets_routes ? routes_set(&a->routes, routes, n, ROUTES_PROTOCOL_SERVING, err) : 0;
	if (code == 0)
		a->announced = hash;
	memory_free(routes);
	return code;
}

void announcer_tend(struct announcer *a, const struct data_plane *dp)
{
	struct error err = { 0 };
	if ((a->netlink != NULL || a->groups != NULL) && announce(a, dp, false, &err) != 0)
		log_error("routes-failed", "text=\"%s\"", err.text);
}

int announcer_restore(struct announcer *a, const struct data_plane *dp, struct error *err)
{
	return announce(a, dp, true, err);
}

void announcer_fill(const struct announcer *a, struct node_status *status)
{
	if (a->sessions != NULL)
		session_watch_fill(a->sessions, status);
}
