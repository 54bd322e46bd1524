// The addresses of VMs, and private networks (--networks).
//
// VIP v and its VMs belong to network v % N, which has a tenant of its own. All networks have the subnet 10.32.0.0/16,
// in which the hosts have their addresses, too. Each VIP has a private twin with the same endpoints.
#pragma once

#include "tests/sim/sim.h"

#define NETWORKS_MAX 64 // their blocks fill 10.64.0.0/10
#define NETWORK_VIPS_MAX 4000

static inline bool sim_has_networks(const struct sim *s)
{
	return s->options.n_networks > 0;
}

static inline uint32_t network_of_vip(const struct sim *s, uint32_t vip)
{
	return sim_has_networks(s) ? vip % s->options.n_networks : 0;
}

// The next VIP of the same network. The first one follows the last.
uint32_t networks_next_vip(const struct sim *s, uint32_t vip);

// One of the VIPs of the VM's network.
uint32_t networks_draw_vip(const struct sim *s, uint32_t vm, uint64_t random);

be32 dip_address(const struct sim *s, uint32_t vm); // in the fabric
be32 vm_address(const struct sim *s, uint32_t vm); // as the VM itself knows it
uint32_t dip_number(const struct sim *s, be32 dip); // NONE: no VM has it

be32 private_vip_dip(const struct sim *s, uint32_t vip);
be32 private_vip_address(const struct sim *s, uint32_t vip);
bool is_private_vip_dip(const struct sim *s, be32 dip);

void networks_name_tenant(const struct sim *s, uint32_t vip, char ret_name[NAME_BYTES]);
void networks_add_prefixes(struct cluster_settings *settings);
struct change networks_put(const struct sim *s, uint32_t network);

// Makes a VIP's configuration one of its network.
void networks_fill_vip(const struct sim *s, uint32_t vip, struct vip_config *v);

// A VM gets a packet. Counts a violation if the packet is for another address, or comes from another network.
void networks_on_arrival(struct sim *s, uint32_t vm, struct sim_packet *p);
