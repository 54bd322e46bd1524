// Documents outlive the VMs that they name. A VM that is given any free address must not inherit the floating IP, the
// place in a VIP, the route or the rule that was meant for a deleted one (docs/internals/network-state.md).
//
// A document that was written before any VM had the address still waits for the next VM.
// Cost: the VIPs that list the address. If it had another VM, also the network's routes and the rules of its tenant.
#pragma once

#include "common/model/networks/vm_identity.h"
#include "manager/core/networks/network_facts.h"

// Does an endpoint or `vm` of the VIP list the address?
bool vip_is_served_by(const struct vip_config *vip, const struct ip_addr *addr);

// The value of dip_info.last_mac for when the VM stops.
uint64_t leftovers_last_mac(const struct dip_info *dip);

// Does the request have this VM's name and, as far as both are known, this MAC?
bool request_is_of_nic(const char *vm, uint64_t mac, const struct dip_info *request);

// Would the VM of this request inherit something with this free DIP of the network? NULL stands for any new VM.
bool leftovers_exist(const struct network_facts *f, const struct network *network, const struct dip_info *request,
                     const struct ip_addr *dip);

struct vm_identity leftovers_vm_of(const struct former_dip *record);

#define LEFTOVERS_OWN_RECORDS 256 // leftovers_find_own reads this many of a VM's records, the newest first

struct former_address {
	const struct former_dip *record; // NULL: the VM had no address
	bool is_vacant; // it is free, and no other VM has had it since
	bool is_awaited; // it is vacant, and a document still names it
};

// The address of this family that the request's NIC had before its VM was deleted.
struct former_address leftovers_find_own(const struct network_facts *f, const struct network *network,
                                         const struct dip_info *request, bool is_v4);

// Was the member's own VM the last one to lose its address?
bool leftovers_were_own(const struct network_facts *f, const struct network *network, const struct dip_info *member);
