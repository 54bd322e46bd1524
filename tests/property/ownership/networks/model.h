// The oracle of the test of private networks. It knows private addresses only, and nothing of blocks or the product.
//
// Addresses are the numbers of world.h. Every network has the hosts' subnet, and may have that of the plain DIPs, too.
// So one number can mean a host, and a different member in each network.
#pragma once

#include "tests/property/ownership/world.h"

enum { N_NETWORKS = 3, N_VMS = 10, N_PRIVATE_VIPS = 3, N_ALL_VIPS = N_VIPS + N_PRIVATE_VIPS };

// The addresses that VMs and private VIPs get, as bits.
enum {
	FIRST_SUBNET = 7 << FIRST_LOW | 1 << FIRST_HOST | 1 << MUX,
	SECOND_SUBNET = 3, // plain VMs have these, too
};

struct model_network {
	unsigned number; // 0: it does not exist. No number is used twice
	bool has_second_subnet;
	int via; // the next hop of its one route, or NONE
	bool is_default; // the route leads everywhere, and not only to ROUTED
	unsigned n_changes; // of its VIPs, subnets and routes
	unsigned former; // the addresses of its deleted VMs, as bits
	unsigned public_users[N_VIPS]; // the addresses that each public VIP has ever listed, as bits
	unsigned private_users[N_ADDRESSES]; // the same for a private VIP at each address
};

enum vm_state {
	VM_DELETED,
	VM_RUNNING,
	VM_STOPPED,
	VM_FORGOTTEN, // the managers have deleted it, but it runs on a host that is cut off
};

enum vm_group { NO_GROUP, GROUP_OPEN, GROUP_STRICT, N_VM_GROUPS };

// A shared address counts as a VM of its own, with the place and the number of its holder.
struct model_vm {
	enum vm_state state;
	unsigned number; // of the VM and its MAC address
	unsigned run;
	int network; // NONE: a plain VM
	unsigned network_number;
	int address;
	struct place place;
	enum vm_group group;
	unsigned sharers; // of a shared address: their addresses, as bits
	unsigned stale_addresses; // shared ones that it had when its host was cut off
};

// The first N_VIPS are public.
struct model_vip {
	int network; // NONE: the VIP does not exist
	int address;
	unsigned backends; // addresses, as bits
	unsigned sources; // of SNAT
	bool is_whole; // its one backend is also its one source
	bool is_open; // of a whole VIP: it opens all ports of a VM without groups
	unsigned left; // the addresses that it has listed since their VMs were deleted
};

enum { ANY_PEER = -1, OPEN_PEER = -2 }; // OPEN_PEER: a VM of GROUP_OPEN

struct model_rule {
	bool is_in;
	int peer; // an address, or one of the two above
};

#define N_RULES 9
extern const struct model_rule model_rules[N_RULES];

struct model {
	struct model_network networks[N_NETWORKS];
	struct model_vm vms[N_VMS];
	struct model_vip vips[N_ALL_VIPS];
	bool is_cut_off[N_HOSTS]; // from the managers; its packets still pass
	unsigned rules[N_TENANTS]; // of GROUP_STRICT, as bits
	unsigned last_number;
	uint32_t now_s;
};

// The first two networks belong to one tenant.
static inline int model_tenant_of(int network)
{
	return network / 2;
}

void model_init(struct model *m);
void model_put_vip(struct model *m, int vip, const struct model_vip *next);

// The addresses of the network that VMs and VIPs may get, and those that they have or list, as bits.
unsigned model_addresses(const struct model *m, int network);
unsigned model_taken(const struct model *m, int network);
unsigned model_listed(const struct model *m, int network);

// The addresses at which a new VM would get something that was meant for a deleted one.
unsigned model_inheritances(const struct model *m, int network);
bool model_is_in_subnets(const struct model *m, int network, int address);

// NULL: there is none. A forgotten VM has no address. `network` is NONE for a plain VM, and for a public VIP.
const struct model_vm *model_vm_with(const struct model *m, int network, int address);
const struct model_vip *model_vip_with(const struct model *m, int network, int address);

// The VM at the place. If it holds shared addresses, the one that has or routes this address.
const struct model_vm *model_vm_at(const struct model *m, struct place place, int address);

// The interfaces that exist on the host, as bits.
unsigned model_interfaces(const struct model *m, int host);

// Does the VM run on a host that has the present configuration?
bool model_is_current(const struct model *m, const struct model_vm *vm);
bool model_has_cut_off_host(const struct model *m);

// Does a host that is cut off still draw the packets for this address, which it has lost?
bool model_is_contested(const struct model *m, int network, int address);

bool model_has_way_out(const struct model *m, const struct model_vm *vm);

// Does the network's route cover this address?
bool model_is_routed(const struct model *m, int network, int address);

// Do the VM's groups let a connection with this remote address begin?
bool model_allows(const struct model *m, const struct model_vm *vm, int remote, bool is_in);
