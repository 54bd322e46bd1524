// A realistic cloud of any size, as changes that an operator could send to the managers.
//
// VM i runs on host i % n_hosts, belongs to tenant i / vms_per_tenant and serves VIP i / vms_per_vip, which also does its SNAT. So a host has
// as many tenants as VMs, and what one host or one VIP is concerned with is the same at every size. Each tenant has one security group.
//
//            IPv4            IPv6
//   muxes    10.0.0.0/16     fd00::/64
//   hosts    10.1.0.0/16     fd00:1::/64
//   DIPs     10.64.0.0/10    fd00:2::/64, with vias in 10.128.0.0/10
//   VIPs     198.18.0.0/15   2001:db8::/64
//
// Numbers beyond the cloud's size give further hosts, VMs and VIPs. All functions abort when memory runs out.
#pragma once

#include "common/model/objects/object.h"

struct cloud {
	uint32_t n_hosts;
	uint32_t n_muxes;
	uint32_t vms_per_host;
	uint32_t vms_per_tenant; // a multiple of vms_per_vip
	uint32_t vms_per_vip;
	bool has_ip6; // each DIP and each VIP has a twin of IPv6
	bool has_vias; // with has_ip6: muxes and hosts have IPv4 only
	bool has_groups; // false: DIPs have no tenants either
	bool has_snat;
	bool
		has_networks; // with has_groups: the VMs are members of their tenant's network, whose blocks lie among the DIPs
	bool has_locators; // with has_networks: each host has a prefix of 128 addresses for them
	bool has_prefixes; // the settings name the prefixes of hosts and DIPs
};

// 8 muxes, 25 VMs a host, 50 a tenant and 10 a VIP; IPv4 only, with groups, SNAT and prefixes.
struct cloud cloud_default(uint32_t n_hosts);

uint32_t cloud_n_vms(const struct cloud *c);
uint32_t cloud_n_tenants(const struct cloud *c);
uint32_t cloud_n_vips(const struct cloud *c); // of one family

uint32_t cloud_host_number(const char *name);
struct ip_addr cloud_dip(uint32_t vm, bool is_ip6); // without networks
struct ip_addr cloud_vip(uint32_t vip, bool is_ip6);

struct change cloud_put_settings(const struct cloud *c);
struct change cloud_put_mux(const struct cloud *c, uint32_t mux); // "mux000"
struct change cloud_put_host(const struct cloud *c, uint32_t host); // "host00000"
struct change cloud_put_group(uint32_t tenant); // "tenant00000/servers"
// `weight`: of its first DIP; it is 1 in the cloud as cloud_next makes it.
struct change cloud_put_vip(const struct cloud *c, uint32_t vip, bool is_ip6, uint16_t weight);

struct cloud_vm {
	uint32_t number;
	uint32_t host;
	uint32_t tenant;
};

// From cloud_n_vms on, a VM is in no VIP, and its tenant is new to its host if there are at least 2 * vms_per_tenant hosts.
struct cloud_vm cloud_vm(const struct cloud *c, uint32_t number);

enum cloud_event { CLOUD_ATTACH, CLOUD_DETACH, CLOUD_START, CLOUD_STOP }; // `host attach|detach` and `vm start|stop`

// Appends the changes of one command.
void cloud_add_event(const struct cloud *c, struct cloud_vm vm, enum cloud_event event, struct change_list *list);

// Appends a step of a move, which the VM's `host` takes.
void cloud_add_move_step(const struct cloud *c, struct cloud_vm vm, enum move_step step, struct change_list *list);

// Appends the next part of the whole cloud, until the list has at least `n_changes`. *cursor is 0 at first. False: nothing was left.
// Each part is a valid command after those before it. The cluster's own object and its keys are left to the managers.
bool cloud_next(const struct cloud *c, uint32_t *cursor, uint32_t n_changes, struct change_list *list);
