// Two addresses belong to the same VM if tenant, network and name are equal. A MAC only tells the VM's NICs apart,
// because a VM that is rebuilt gets new ones (docs/internals/network-state.md).
//
// Outside a network, each request names its DIP, so the name only confirms the holder of that address.
#pragma once

#include <string.h>

#include "common/base/hash.h"
#include "common/model/networks/network.h"

struct vm_identity {
	struct ip_addr network; // a network_id, which includes the tenant; unspecified: the VM is not a member
	const char *name; // borrowed
};

// Returns the identity of the VM with this name. `network` is NULL for a VM outside any network.
static inline struct vm_identity vm_identity_of(const struct network *network, const char *name)
{
	struct vm_identity vm = { .name = name };
	if (network != nullptr)
		vm.network = network->id;
	return vm;
}

static inline bool vm_identity_equal(struct vm_identity a, struct vm_identity b)
{
	return ip_addr_equal(&a.network, &b.network) && strcmp(a.name, b.name) == 0;
}

static inline uint64_t vm_identity_hash(struct vm_identity vm)
{
	return hash_bytes(vm.name, strlen(vm.name), hash_bytes(&vm.network, sizeof vm.network, 0));
}
