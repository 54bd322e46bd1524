// Documents outlive the VMs that they name. A VM that is given any free address must not inherit the floating IP, the
// place in a VIP, the route or the rule that was meant for a deleted one (docs/internals/network-state.md).
//
// A document that was written before any VM had the address still waits for the next VM.
// Cost: the VIPs that list the address. If it had another VM, also the network's routes and the rules of its tenant.
#pragma once

#include "common/model/networks/vm_identity.h"
#include "manager/core/networks/network_facts.h"

// Returns true if an endpoint or the `vm` of the VIP lists this address.
bool vip_is_served_by(const struct vip_config *vip, const struct ip_addr *addr);

// Returns the value that dip_info.last_mac must have once this DIP's VM has stopped.
uint64_t leftovers_last_mac(const struct dip_info *dip);

// Returns true if the request has this VM name and, if both MAC addresses are known, this MAC address.
bool request_is_of_nic(const char *vm, uint64_t mac, const struct dip_info *request);

// Returns true if the request's VM would inherit something with this free DIP of the network. A NULL request stands for
// any new VM.
bool leftovers_exist(const struct network_facts *f, const struct network *network, const struct dip_info *request,
                     const struct ip_addr *dip);

// Returns the identity of the VM that had the address of this record.
struct vm_identity leftovers_vm_of(const struct former_dip *record);

#define LEFTOVERS_OWN_RECORDS 256 // leftovers_find_own reads this many of a VM's records, the newest first

struct former_address {
	const struct former_dip *record; // NULL: the VM had no address
	bool is_vacant; // it is free, and no other VM has had it since
	bool is_awaited; // it is vacant, and a document still names it
};

// Returns the address of this family that the request's NIC had before its VM was deleted.
struct former_address leftovers_find_own(const struct network_facts *f, const struct network *network,
                                         const struct dip_info *request, bool is_v4);

// Returns true if the last VM that lost the member's address was the member's own VM.
bool leftovers_were_own(const struct network_facts *f, const struct network *network, const struct dip_info *member);
