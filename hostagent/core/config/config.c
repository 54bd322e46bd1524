#include "hostagent/core/config/config.h"

#include <string.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "hostagent/core/config/config_build.h"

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

static void add_pair(struct config_build *b, struct addr_pair_map *m, struct addr_ref key, struct addr_ref value)
{
	if (!addr_ref_is_none(key) && addr_ref_is_none(addr_pair_lookup(m, key)))
		config_note(b, map_insert(MAP_OF(&config_pairs, m), &(struct addr_pair){ .key = key, .value = value }));
}

void config_count_known(struct config_build *b, const struct ip_addr *addr, int by)
{
	struct addr_pair_map *m = &b->config->known;
	const struct addr_ref handle = config_handle(b, addr);
	uint32_t i = addr_map_start(handle) & m->mask;
	while (!addr_ref_is_none(m->slots[i].key) && !addr_ref_equal(m->slots[i].key, handle))
		i = (i + 1) & m->mask;
	if (addr_ref_is_none(m->slots[i].key)) {
		if (!addr_ref_is_none(handle))
			config_note(b, map_insert(MAP_OF(&config_pairs, m), &(struct addr_pair){ .key = handle, .n_objects = 1 }));
		return;
	}
	m->slots[i].n_objects += (uint32_t)by;
	if (m->slots[i].n_objects == 0)
		map_remove(MAP_OF(&config_pairs, m), i);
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
	const struct store *store = b->store;
	const struct agent_config *previous = b->previous;
	for (uint32_t i = 0; i < store->dips.n; i++) {
		const char *interface = dip_info_interface_on(store_dip(store, i), b->host);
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

static enum dip_problem assign_port(struct agent_config *c, const struct dip_info *info, uint16_t *ret_port)
{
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
	memcpy(port->interface, info->interface, name_bytes + 1);
	if (has_mac)
		memcpy(&port->mac, info->mac, MAC_BYTES);
	*ret_port = slot;
	return DIP_OK;
}

static void add_local_dips(struct config_build *b)
{
	struct agent_config *c = b->config;
	const struct store *store = b->store;
	for (uint32_t i = 0; i < store->dips.n; i++) {
		const struct dip_info *info = store_dip(store, i);
		if (strcmp(info->host, b->host) != 0)
			continue;
		struct agent_dip *dip = &c->dips[c->n_dips++];
		dip->dip = info->dip;
		dip->port = AGENT_NO_PORT;
		dip->problem = assign_port(c, info, &dip->port);
		if (dip->problem != DIP_OK)
			continue;
		c->ports[dip->port].has_ip6 |= !ip_addr_is_v4(&info->dip);
		struct agent_dhcp *dhcp = &c->dhcp[c->n_dips - 1];
		*dhcp = (struct agent_dhcp){ .dip = info->dip,
			                         .dns = { info->dns[0], info->dns[1] },
			                         .gateway = info->gateway,
			                         .subnet_bits = info->subnet_bits };
		memcpy(dhcp->vm, info->vm, sizeof dhcp->vm);
		uint16_t *first = &c->dhcp_of_port[dip->port][!ip_addr_is_v4(&info->dip)];
		if (*first == 0 || info->rank < store_lookup_dip(store, &c->dips[*first - 1].dip)->rank)
			*first = (uint16_t)c->n_dips;
		config_map_insert(b, &c->local_dips, config_handle(b, &info->dip), dip->port);
	}
}

// Behind the DIPs that are here, which have the first right to a port.
static void add_moves(struct config_build *b)
{
	struct agent_config *c = b->config;
	for (uint32_t i = 0; i < b->store->dips.n; i++) {
		const struct dip_info *info = store_dip(b->store, i);
		uint16_t port;
		if (!dip_info_moves_with(info, b->host))
			continue;
		config_add_move(b, info);
		struct dip_info here = *info;
		memcpy(here.interface, info->move.other_interface, sizeof here.interface);
		if (strcmp(info->move.other_host, b->host) != 0 || assign_port(c, &here, &port) != DIP_OK)
			continue;
		c->is_standby[port] = true;
		c->ports[port].has_ip6 |= !ip_addr_is_v4(&info->dip);
	}
}

// ---- Building ----

static void add_known(struct config_build *b, const struct ip_addr *addr)
{
	if (!ip_addr_is_unspecified(addr))
		config_count_known(b, addr, 1);
}

// Who may send what is encapsulated.
static void add_encap_source(struct config_build *b, const struct ip_addr *addr)
{
	struct agent_config *c = b->config;
	if (!ip_addr_is_unspecified(addr))
		config_map_insert(b, ip_addr_is_v4(addr) ? &c->encap_sources : &c->encap_sources6, config_handle(b, addr), 0);
}

static void add_node(struct config_build *b, const struct node_info *node)
{
	if (!node->is_revoked) {
		add_encap_source(b, &node->addr);
		add_encap_source(b, &node->addr6);
	}
	add_known(b, &node->addr);
	add_known(b, &node->addr6);
}

static void add_encap_sources_of_mux(struct config_build *b, const struct node_info *mux)
{
	for (uint32_t i = 0; i < mux->n_encap_sources; i++)
		for (uint32_t k = 0; k < encap_sources_count(&mux->encap_sources[i]); k++) {
			const struct ip_addr addr = encap_source_at(&mux->encap_sources[i], k);
			add_encap_source(b, &addr);
		}
}

static void add_via(struct config_build *b, const struct dip_info *info)
{
	if (ip_addr_is_unspecified(&info->via))
		return;
	struct agent_config *c = b->config;
	struct addr_ref dip = config_handle(b, &info->dip);
	struct addr_ref via = config_handle(b, &info->via);
	add_known(b, &info->via);
	add_pair(b, &c->vias, dip, via);
	if (agent_config_lookup_dip(c, dip) != AGENT_NO_PORT)
		add_pair(b, &c->local_vias, via, dip);
}

static void add_addresses(struct config_build *b)
{
	struct agent_config *c = b->config;
	const struct store *store = b->store;
	for (uint32_t i = 0; i < store->muxes.n; i++) {
		const struct node_info *mux = store_mux(store, i);
		add_node(b, mux);
		if (mux->is_revoked)
			continue;
		c->muxes[c->n_muxes++] =
			(struct agent_mux){ .addr = config_handle(b, &mux->addr), .addr6 = config_handle(b, &mux->addr6) };
		add_encap_sources_of_mux(b, mux);
	}
	for (uint32_t i = 0; i < store->hosts.n; i++)
		add_node(b, store_host(store, i));
	for (uint32_t i = 0; i < store->dips.n; i++) {
		add_known(b, &store_dip(store, i)->dip);
		add_via(b, store_dip(store, i));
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
	struct walls *old = c->walls;
	config_note(
		b, walls_create(b->store, b->host, b->handles, b->previous != NULL ? b->previous->walls : NULL, &c->walls));
	walls_destroy(old);
	c->has_egress_limits = c->walls != NULL && c->walls->has_limits;
	memset(c->is_walled, 0, sizeof c->is_walled);
	for (uint32_t i = 0; c->walls != NULL && i < c->n_dips; i++) {
		const struct dip_wall *d = walls_find_dip(c->walls, config_handle(b, &c->dips[i].dip));
		if (c->dips[i].port != AGENT_NO_PORT && (d->has_lists || d->rules[RULE_IN] != NULL))
			c->is_walled[c->dips[i].port] = true;
	}
}

// ---- All of it ----

static uint32_t count_dips(const struct store *store, const char *host)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < store->dips.n; i++)
		n += dip_info_involves(store_dip(store, i), host);
	return n;
}

static int allocate(struct agent_config *c, const struct store *store, const char *host)
{
	struct addr_map *maps[] = { &c->local_dips, &c->encap_sources, &c->encap_sources6,
		                        &c->snat_dips,  &c->fastpath_vips, &c->move_ways };
	struct addr_pair_map *pairs[] = { &c->vias, &c->local_vias, &c->known };
	const uint32_t n_dips = count_dips(store, host);
	int code = 0;
	c->ports = memory_array(c->n_ports, sizeof *c->ports);
	c->dips = memory_array(n_dips, sizeof *c->dips);
	c->dhcp = memory_array(n_dips, sizeof *c->dhcp);
	c->snats = memory_array(n_dips, sizeof *c->snats);
	c->moves = memory_array(n_dips, sizeof *c->moves);
	c->muxes = memory_array(store->muxes.n, sizeof *c->muxes);
	if (c->ports == NULL || c->dips == NULL || c->dhcp == NULL || c->snats == NULL || c->moves == NULL ||
	    c->muxes == NULL)
		return ERR_NO_MEMORY;
	for (size_t i = 0; code == 0 && i < sizeof maps / sizeof *maps; i++)
		code = map_init(MAP_OF(&config_addrs, maps[i]));
	for (size_t i = 0; code == 0 && i < sizeof pairs / sizeof *pairs; i++)
		code = map_init(MAP_OF(&config_pairs, pairs[i]));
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

static void fill(struct config_build *b)
{
	struct agent_config *c = b->config;
	const struct store *store = b->store;
	c->handles = b->handles;
	c->version = store->version;
	c->keys = store->keys;
	if (store->has_cluster) {
		c->cluster_id = store->cluster.cluster_id;
		c->hash = flow_hash_key_of(store->cluster.hash_seed, store_has_keyed_hash6(store));
	}
	if (b->previous != NULL)
		keep_ports(b);
	add_local_dips(b);
	add_moves(b);
	add_addresses(b);
	config_add_settings(b);
	follow_previous(b);
	config_set_dip_grounds(b);
	add_all_vips(b);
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
		                      .previous = previous,
		                      .is_new = true };
	if (b.config != NULL) {
		b.config->n_ports = max_ports;
		b.code = allocate(b.config, store, host);
		if (b.code == 0)
			fill(&b);
	}
	if (b.config == NULL || b.code != 0) {
		agent_config_destroy(b.config);
		return error_set(err, ERR_NO_MEMORY, "no memory for a configuration of %u VIPs", store->vips.n);
	}
	*ret_config = b.config;
	return 0;
}

int agent_config_update(struct agent_config *c, const struct store *store, const char *host,
                        struct addr_handles *handles, const struct config_change *change,
                        const struct agent_config *previous)
{
	struct config_build b = { .config = c, .handles = handles, .store = store, .host = host, .previous = previous };
	c->version = store->version;
	c->keys = store->keys;
	follow_previous(&b);
	for (uint32_t i = 0; b.code == 0 && i < change->n_vips; i++) {
		const struct changed_vip *v = &change->vips[i];
		config_count_vip(&b, v->config, v->history, -1);
		config_count_vip(&b, store_lookup_vip(store, &v->addr), store_lookup_history(store, &v->addr), 1);
	}
	config_end_vips(&b);
	if (change->has_walls) {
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
		                    c->snat_vips,
		                    c->local_dips.slots,
		                    c->encap_sources.slots,
		                    c->encap_sources6.slots,
		                    c->snat_dips.slots,
		                    c->fastpath_vips.slots,
		                    c->vias.slots,
		                    c->local_vias.slots,
		                    c->grounds.slots,
		                    c->known.slots };
	walls_destroy(c->walls);
	config_fini_owners(c);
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
	};
	CHECK(problem <= DIP_BAD_INTERFACE);
	return handles[problem];
}
