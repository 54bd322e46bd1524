#include "hostagent/core/config/config.h"

#include <string.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/model/objects/machine.h"
#include "hostagent/core/config/config_build.h"
#include "hostagent/core/walls/wall_peers.h"

bool agent_config_dip_is_local(const struct store *store, const char *host, const struct ip_addr *dip)
{
	const struct dip_info *info = store_lookup_dip(store, dip);
	return info != NULL && strcmp(info->host, host) == 0;
}

// ---- Maps ----

void config_note(struct config_build *b, int code)
{
	b->code = b->code != 0 ? b->code : code;
}

struct addr_ref config_handle(struct config_build *b, const struct ip_addr *addr)
{
	struct addr_ref handle = addr_handles_give(b->handles, addr->bytes);
	if (addr_ref_is_none(handle) && !ip_addr_is_unspecified(addr))
		config_note(b, ERR_NO_MEMORY);
	return handle;
}

void config_map_insert(struct config_build *b, struct addr_map *m, struct addr_ref addr, uint16_t value)
{
	const struct addr_slot slot = { .addr = addr, .value = value, .is_used = true };
	struct addr_slot *old = (struct addr_slot *)addr_map_lookup(m, addr);
	if (old != NULL)
		*old = slot;
	else
		config_note(b, map_insert(MAP_OF(&config_addrs, m), &slot));
}

void config_map_remove(struct addr_map *m, struct addr_ref addr)
{
	map_remove(MAP_OF(&config_addrs, m), (uint32_t)(addr_map_lookup(m, addr) - m->slots));
}

void config_add_pair(struct config_build *b, struct addr_pair_map *m, struct addr_ref key, struct addr_ref value)
{
	if (!addr_ref_is_none(key) && addr_ref_is_none(addr_pair_lookup(m, key)))
		config_note(b, map_insert(MAP_OF(&config_pairs, m), &(struct addr_pair_slot){ .key = key, .value = value }));
}

// ---- Ports ----

static uint16_t port_lookup(const struct agent_config *c, const char *interface)
{
	for (uint16_t i = 0; i < c->n_ports; i++)
		if (strcmp(c->ports[i].interface, interface) == 0)
			return i;
	return AGENT_NO_PORT;
}

// Interfaces that stay keep their slots, so that a running VM is not touched by what happens to others.
static void keep_ports(const struct config_build *b)
{
	struct agent_config *c = b->config;
	const struct agent_config *previous = b->previous;
	for (uint32_t i = 0; i < c->own.n; i++) {
		const char *interface = dip_info_interface_on(config_own_dip(b, i), b->host);
		if (interface[0] == '\0')
			continue;
		uint16_t slot = port_lookup(previous, interface);
		if (slot != AGENT_NO_PORT && slot < c->n_ports)
			memcpy(c->ports[slot].interface, previous->ports[slot].interface, INTERFACE_BYTES);
	}
}

static bool mac_is_set(const struct mac *mac)
{
	static const struct mac zero;
	return memcmp(mac, &zero, sizeof zero) != 0;
}

static enum dip_problem assign_port(struct config_build *b, const struct dip_info *info, uint16_t *ret_port)
{
	struct agent_config *c = b->config;
	size_t name_bytes = strlen(info->interface);
	if (name_bytes == 0 || name_bytes >= (dip_info_is_vhost_user(info) ? INTERFACE_BYTES : KERNEL_INTERFACE_BYTES))
		return DIP_BAD_INTERFACE;
	uint16_t slot = port_lookup(c, info->interface);
	if (slot == AGENT_NO_PORT)
		slot = port_lookup(c, "");
	if (slot == AGENT_NO_PORT)
		return DIP_NO_PORT_LEFT;
	struct agent_vm_port *port = &c->ports[slot];
	const bool has_mac = dip_info_has_mac(info);
	if (mac_is_set(&port->mac) && has_mac && memcmp(&port->mac, info->mac, MAC_BYTES) != 0)
		return DIP_MAC_CONFLICT;
	const enum dip_problem problem = config_join_network(b, &info->dip, slot, !port->has_dip);
	if (problem != DIP_OK)
		return problem;
	port->has_dip = true;
	memcpy(port->interface, info->interface, name_bytes + 1);
	if (has_mac)
		memcpy(&port->mac, info->mac, MAC_BYTES);
	*ret_port = slot;
	return DIP_OK;
}

// The machine gets its port before new VMs can take the last one.
static void add_machine_port(struct config_build *b)
{
	struct agent_config *c = b->config;
	c->machine_port = AGENT_NO_PORT;
	for (uint32_t i = 0; i < c->own.n; i++)
		if (dip_info_is_machine(config_own_dip(b, i)))
			(void)assign_port(b, config_own_dip(b, i), &c->machine_port);
}

void agent_config_set_machine_mac(struct agent_config *c, const struct mac *mac)
{
	if (c->machine_port != AGENT_NO_PORT)
		c->ports[c->machine_port].mac = *mac;
}

static void add_local_dips(struct config_build *b)
{
	struct agent_config *c = b->config;
	for (uint32_t i = 0; i < c->own.n; i++) {
		const struct dip_info *info = config_own_dip(b, i);
		if (strcmp(info->host, b->host) != 0)
			continue;
		struct agent_dip *dip = &c->dips[c->n_dips++];
		dip->dip = info->dip;
		dip->port = AGENT_NO_PORT;
		dip->problem = assign_port(b, info, &dip->port);
		if (dip->problem != DIP_OK)
			continue;
		c->ports[dip->port].has_ip6 |= !ip_addr_is_v4(&info->dip);
		config_add_lease(b, info, dip->port);
		uint32_t *list = &c->dips_of_port[dip->port][!ip_addr_is_v4(&info->dip)];
		dip->ref = config_handle(b, &info->dip);
		dip->next_of_port = *list;
		*list = c->n_dips;
		config_map_insert(b, &c->local_dips, dip->ref, dip->port);
		config_add_pair(b, &c->local_vias, config_handle(b, &info->via), config_handle(b, &info->dip));
	}
}

// Behind the DIPs that are here, which have the first right to a port.
static void add_moves(struct config_build *b)
{
	struct agent_config *c = b->config;
	for (uint32_t i = 0; i < c->own.n; i++) {
		const struct dip_info *info = config_own_dip(b, i);
		uint16_t port;
		if (!dip_info_moves_with(info, b->host))
			continue;
		config_add_move(b, info);
		struct dip_info here = *info;
		memcpy(here.interface, info->move.other_interface, sizeof here.interface);
		if (strcmp(info->move.other_host, b->host) != 0 || assign_port(b, &here, &port) != DIP_OK)
			continue;
		c->is_standby[port] = true;
		c->moves[c->n_moves - 1].port = port;
		c->ports[port].has_ip6 |= !ip_addr_is_v4(&info->dip);
	}
}

// ---- Building ----

static void add_muxes(struct config_build *b)
{
	struct agent_config *c = b->config;
	for (uint32_t i = 0; i < b->store->muxes.n; i++) {
		const struct node_info *mux = store_mux(b->store, i);
		if (!mux->is_revoked)
			c->muxes[c->n_muxes++] =
				(struct agent_mux){ .addr = config_handle(b, &mux->addr), .addr6 = config_handle(b, &mux->addr6) };
	}
}

static void add_all_vips(struct config_build *b)
{
	const struct store *store = b->store;
	for (uint32_t i = 0; b->code == 0 && i < store->vips.n; i++)
		config_count_vip(b, store_vip(store, i), store_lookup_history(store, &store_vip(store, i)->vip), 1);
	for (uint32_t i = 0; b->code == 0 && i < store->histories.n; i++) {
		const struct vip_history *history = store_history(store, i);
		if (store_lookup_vip(store, &history->vip) == NULL)
			config_count_vip(b, NULL, history, 1);
	}
	config_end_vips(b);
}

static void set_walls(struct config_build *b)
{
	struct agent_config *c = b->config;
	const struct walls_source source = { .store = b->store,
		                                 .host = b->host,
		                                 .dips = c->own.list,
		                                 .n_dips = c->own.n,
		                                 .has_members = c->n_networks > 0,
		                                 .handles = b->handles,
		                                 .previous = b->previous != NULL ? b->previous->walls : NULL };
	config_note(b, walls_build(&source, &c->walls));
	c->has_egress_limits = c->walls != NULL && c->walls->has_limits;
	memset(c->has_walls, 0, sizeof c->has_walls);
	memset(c->has_egress_limit, 0, sizeof c->has_egress_limit);
	for (uint32_t i = 0; c->walls != NULL && i < c->n_dips; i++) {
		struct dip_wall *d = walls_find_dip(c->walls, config_handle(b, &c->dips[i].dip));
		const uint16_t port = c->dips[i].port;
		if (port == AGENT_NO_PORT)
			continue;
		if (c->network_of_port[port] != NULL)
			d->to_vm = &c->network_of_port[port]->to_vm;
		c->has_walls[port] |= d->has_lists || d->rules[RULE_IN] != NULL || d->blocked != nullptr || d->is_logged;
		c->has_egress_limit[port] |= d->packet_price != 0 || d->bits_price != 0;
	}
}

// ---- All of it ----

static int allocate(struct agent_config *c, const struct store *store)
{
	struct addr_map *maps[] = { &c->local_dips, &c->snat_dips, &c->fastpath_vips, &c->vip_options, &c->move_ways };
	const uint32_t n_dips = c->own.n;
	int code = 0;
	c->ports = memory_array(c->n_ports, sizeof *c->ports);
	c->dips = memory_array(n_dips, sizeof *c->dips);
	c->dhcp = memory_array(n_dips, sizeof *c->dhcp);
	c->snats = memory_array(n_dips, sizeof *c->snats);
	c->moves = memory_array(n_dips, sizeof *c->moves);
	c->muxes = memory_array(store->muxes.n, sizeof *c->muxes);
	c->networks = memory_array(n_dips < store->networks.n ? n_dips : store->networks.n, sizeof *c->networks);
	if (c->ports == NULL || c->dips == NULL || c->dhcp == NULL || c->snats == NULL || c->moves == NULL ||
	    c->muxes == NULL || c->networks == NULL)
		return ERR_NO_MEMORY;
	for (size_t i = 0; code == 0 && i < sizeof maps / sizeof *maps; i++)
		code = map_init(MAP_OF(&config_addrs, maps[i]));
	if (code == 0)
		code = map_init(MAP_OF(&config_pairs, &c->local_vias));
	if (code == 0)
		code = map_init(MAP_OF(&config_pairs, &c->local_locators));
	if (code == 0)
		code = config_init_vips(c);
	if (code == 0)
		code = config_init_grounds(c);
	return code != 0 ? code : config_init_owners(c);
}

static void follow_previous(const struct config_build *b)
{
	struct agent_config *c = b->config;
	const struct agent_config *previous = b->previous;
	c->serial = (previous != NULL ? previous->serial : b->store->version) + 1;
	c->grounds.last_handover = previous != NULL ? previous->grounds.last_handover : 0;
	c->grounds.seed = previous != NULL ? previous->grounds.seed : b->store->cluster.hash_seed;
}

// All but the tables of config_add_addresses.
static void fill(struct config_build *b)
{
	struct agent_config *c = b->config;
	const struct store *store = b->store;
	config_note(b, allocate(c, store));
	if (b->code != 0)
		return;
	b->is_new = true;
	c->handles = b->handles;
	c->version = store->version;
	c->keys = store->keys;
	if (store->has_cluster) {
		c->cluster_id = store->cluster.cluster_id;
		c->hash = flow_hash_key_of(store->cluster.hash_seed, store_has_keyed_hash6(store));
	}
	if (b->previous != NULL)
		keep_ports(b);
	config_begin_networks(b);
	add_machine_port(b);
	add_local_dips(b);
	add_moves(b);
	config_add_local_locators(b);
	add_muxes(b);
	config_add_shares(b);
	config_group_nics(b);
	config_add_settings(b);
	follow_previous(b);
	config_set_dip_grounds(b);
	add_all_vips(b);
	config_choose_default_nics(b);
	config_choose_floating_leases(b);
	set_walls(b);
}

int agent_config_create(const struct store *store, const char *host, uint16_t max_ports, struct addr_handles *handles,
                        const struct agent_config *previous, struct agent_config **ret_config, struct error *err)
{
	if (max_ports == 0 || max_ports > AGENT_PORTS_MAX)
		return error_set(err, ERR_LIMIT, "max_vms: must be 1 to %d, got %d", AGENT_PORTS_MAX, max_ports);
	struct config_build b = { .config = memory_array(1, sizeof *b.config),
		                      .handles = handles,
		                      .store = store,
		                      .host = host,
		                      .previous = previous };
	if (b.config != NULL) {
		b.config->n_ports = max_ports;
		config_add_addresses(&b);
		fill(&b);
	}
	if (b.config == NULL || b.code != 0) {
		agent_config_destroy(b.config);
		return error_set(err, ERR_NO_MEMORY, "out of memory for a configuration of %u VIPs", store->vips.n);
	}
	*ret_config = b.config;
	return 0;
}

static bool is_host_of_moves(const struct agent_config *c, const struct store *store, const char *name)
{
	for (uint32_t i = 0; c->n_moves > 0 && i < c->own.n; i++) {
		const struct dip_info *info = store_lookup_dip(store, &c->own.list[i]);
		if (info != NULL && dip_info_involves(info, name))
			return true;
	}
	return false;
}

bool agent_config_concerns_vms(const struct agent_config *c, const struct store *store, const char *host,
                               const struct config_change *change)
{
	if (change->is_all || c == NULL)
		return !config_change_is_empty(change);
	for (uint32_t i = 0; i < change->n_dips; i++) {
		const struct dip_info *before = &change->dips[i].before;
		const struct dip_info *now = store_lookup_dip(store, &before->dip);
		if (dip_info_involves(before, host) || (now != NULL && dip_info_involves(now, host)))
			return true;
		if (dip_info_is_shared(before) || (now != NULL && dip_info_is_shared(now)))
			return true;
	}
	for (uint32_t i = 0; i < change->n_hosts; i++)
		if (strcmp(change->hosts[i].name, host) == 0 || is_host_of_moves(c, store, change->hosts[i].name))
			return true;
	return false;
}

// Leaves only the tables that change in place.
static int strip(struct agent_config *c)
{
	struct agent_config *rest = memory_copy(c, sizeof *c);
	if (rest == NULL)
		return ERR_NO_MEMORY;
	*c = (struct agent_config){ .n_ports = rest->n_ports, .walls = rest->walls };
	rest->walls = NULL;
	config_move_addresses(c, rest);
	agent_config_destroy(rest);
	return 0;
}

// Tells the walls of other hosts and DIPs. True: that is not enough, and they must be built.
static bool change_peers(struct config_build *b, const struct config_change *change)
{
	struct walls *w = b->config->walls;
	bool needs_build = false;
	if (w == NULL)
		return change->n_policies > 0;
	for (uint32_t i = 0; i < change->n_hosts; i++) {
		config_note(b, wall_peers_count_node(w, &change->hosts[i], -1));
		config_note(b, wall_peers_count_node(w, store_lookup_host(b->store, change->hosts[i].name), 1));
	}
	for (uint32_t i = 0; i < change->n_policies; i++) {
		const struct ip_addr *dip = &change->policies[i];
		const struct dip_info *info = store_lookup_dip(b->store, dip);
		config_note(b, wall_peers_set_policy(w, dip, store_lookup_policy(b->store, dip)));
		needs_build |= b->store->policies.n == 0 || (info != NULL && dip_info_involves(info, b->host));
	}
	return needs_build || w->lacks_rows;
}

int agent_config_update(struct agent_config *c, const struct store *store, const char *host,
                        struct addr_handles *handles, const struct config_change *change,
                        const struct agent_config *previous)
{
	struct config_build b = { .config = c, .handles = handles, .store = store, .host = host, .previous = previous };
	config_change_addresses(&b, change);
	const bool has_walls = change_peers(&b, change) || change->has_walls;
	if (b.code == 0 && agent_config_concerns_vms(c, store, host, change)) {
		b.code = strip(c);
		if (b.code == 0)
			fill(&b);
		return b.code;
	}
	c->version = store->version;
	c->keys = store->keys;
	follow_previous(&b);
	for (uint32_t i = 0; b.code == 0 && i < change->n_vips; i++) {
		const struct changed_vip *v = &change->vips[i];
		config_count_vip(&b, v->config, v->history, -1);
		config_count_vip(&b, store_lookup_vip(store, &v->addr), store_lookup_history(store, &v->addr), 1);
	}
	config_end_vips(&b);
	config_choose_default_nics(&b);
	config_choose_floating_leases(&b);
	if (b.code == 0 && has_walls) {
		config_set_dip_grounds(&b);
		set_walls(&b);
	}
	return b.code;
}

void agent_config_destroy(struct agent_config *c)
{
	if (c == NULL)
		return;
	void *const parts[] = { c->ports,
		                    c->dips,
		                    c->dhcp,
		                    c->snats,
		                    c->moves,
		                    c->move_ways.slots,
		                    c->muxes,
		                    c->networks,
		                    c->snat_vips,
		                    c->local_dips.slots,
		                    c->snat_dips.slots,
		                    c->fastpath_vips.slots,
		                    c->vip_options.slots,
		                    c->local_vias.slots,
		                    c->local_locators.slots,
		                    c->grounds.slots };
	for (uint32_t i = 0; i < c->n_networks; i++)
		route_table_destroy(c->networks[i].routes);
	walls_destroy(c->walls);
	config_fini_addresses(c);
	config_fini_owners(c);
	config_fini_shares(c);
	config_fini_vips(c);
	for (size_t i = 0; i < sizeof parts / sizeof *parts; i++)
		memory_free(parts[i]);
	memory_free(c);
}

const char *dip_problem_name(enum dip_problem problem)
{
	static const char *const handles[] = {
		[DIP_OK] = "ok",
		[DIP_NO_PORT_LEFT] = "too-many-interfaces",
		[DIP_MAC_CONFLICT] = "mac-conflict",
		[DIP_BAD_INTERFACE] = "bad-interface",
		[DIP_UNKNOWN_NETWORK] = "unknown-network",
		[DIP_NETWORK_CONFLICT] = "network-conflict",
	};
	CHECK(problem <= DIP_NETWORK_CONFLICT);
	return handles[problem];
}
