// How a snapshot (config.h) is built by several files; internal to the core.
#pragma once

#include "hostagent/core/config/config_maps.h"

struct config_build {
	struct agent_config *config;
	struct addr_handles *handles;
	const struct store *store;
	const char *host;
	const struct agent_config *previous; // has owners to share; NULL: none
	bool is_new; // it is built from scratch, and sorted at the end
	bool has_snat_change;
	int code; // of the first thing that failed; what is built is thrown away then
};

// The address in 32 bits: IPv4 as it is, the handle of IPv6, 0 for the unspecified one.
struct addr_ref config_handle(struct config_build *b, const struct ip_addr *addr);

void config_note(struct config_build *b, int code); // ERR_NO_MEMORY, or 0
void config_map_insert(struct config_build *b, struct addr_map *m, struct addr_ref addr,
                       uint16_t value); // or replaces the value
void config_map_remove(struct addr_map *m, struct addr_ref addr);

void config_add_pair(struct config_build *b, struct addr_pair_map *m, struct addr_ref key, struct addr_ref value);
void config_remove_pair(struct addr_pair_map *m, struct addr_ref key); // if it is there

// The tables that grow with the cluster: `known`, the sources of encapsulated packets, `vias`; and `own`. config_addresses.c
void config_add_addresses(struct config_build *b);
void config_change_addresses(struct config_build *b, const struct config_change *change);
void config_move_addresses(struct agent_config *to, struct agent_config *from);
void config_fini_addresses(struct agent_config *c);

// `locators` and `located`, which config_add_addresses and its siblings keep with their own tables; and
// `local_locators`. config_locators.c
void config_add_locators(struct config_build *b);
void config_change_locators(struct config_build *b, const struct config_change *change);
void config_add_local_locators(struct config_build *b);

static inline const struct dip_info *config_own_dip(const struct config_build *b, uint32_t i)
{
	return store_lookup_dip(b->store, &b->config->own.list[i]);
}

// All that a VIP means here, with its history (either may be NULL): added, or taken away (-1) as it was when it was added.
void config_count_vip(struct config_build *b, const struct vip_config *vip, const struct vip_history *history,
                      int by); // config_vips.c
void config_end_vips(struct config_build *b);
int config_init_vips(struct agent_config *c); // ERR_NO_MEMORY
void config_fini_vips(struct agent_config *c);

// A part of an endpoint, if that is without connections or has a range of ports; it gets a reference of its own to the list. config_services.c
void config_count_service(struct config_build *b, const struct agent_service *service, int by);
void config_count_range(struct config_build *b, const struct ip_addr *vip, const struct endpoint *e, int by);
void config_end_services(struct config_build *b);
void config_fini_services(struct agent_config *c);

void config_set_snats(struct config_build *b); // config_snat.c: of the VIPs in snat_sources
bool config_snat_is_served(const struct config_build *b, const struct ip_addr *vip, const struct ip_addr *dip);
void config_count_sources(struct config_build *b, const struct vip_config *vip, int by); // of a VIP with snat.as_is
int config_init_sources(struct agent_config *c); // ERR_NO_MEMORY
void config_add_prefixes(struct agent_prefixes *to, const struct ip_prefix *list, uint32_t n);
void config_add_settings(struct config_build *b);
void config_count_fastpath(struct config_build *b, const struct vip_config *vip, int by);

void config_add_owners(struct config_build *b, const struct vip_config *vip,
                       const struct vip_history *history); // config_owners.c
void config_remove_owners(struct config_build *b, const struct vip_config *vip, const struct vip_history *history);
int config_init_owners(struct agent_config *c); // ERR_NO_MEMORY
void config_fini_owners(struct agent_config *c);

// Those of DIPs before those of VIPs, and again when policies change. config_authorizations.c
void config_set_dip_grounds(struct config_build *b);
void config_count_grounds(struct config_build *b, const struct vip_config *vip, const struct vip_history *history,
                          int by);
void config_divide_reserves(struct config_build *b); // after each change of VIPs or policies
int config_init_grounds(struct agent_config *c); // ERR_NO_MEMORY

// After config_count_fastpath. config_wholes.c
void config_count_whole(struct config_build *b, const struct vip_config *vip, int by);
int config_init_wholes(struct agent_config *c); // ERR_NO_MEMORY
void config_fini_wholes(struct agent_config *c);

// config_networks.c. This one comes before any port is assigned.
void config_begin_networks(struct config_build *b);

// Puts the port into the DIP's network, unless the result is a problem. `is_first`: the port has no other DIP yet.
enum dip_problem config_join_network(struct config_build *b, const struct ip_addr *dip, uint16_t port, bool is_first);

// False: the DIP is a member, and its network does not use the outside addresses of hosts.
bool config_may_use_outside(const struct config_build *b, const struct ip_addr *dip);

void config_add_move(struct config_build *b, const struct dip_info *info); // config_moves.c

void config_add_shares(struct config_build *b); // config_shares.c
void config_fini_shares(struct agent_config *c);

// ---- config_dhcp.c ----

void config_add_lease(struct config_build *b, const struct dip_info *info, uint16_t port); // of the last one in `dips`
void config_group_nics(struct config_build *b); // once all leases and shares are there
void config_choose_default_nics(struct config_build *b); // after each change of VIPs
void config_choose_floating_leases(struct config_build *b); // likewise
