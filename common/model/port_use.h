// A change in who holds outbound ports: those of a lease, or a block of a host's outside address. It names the VM as it
// was at the time, so it stays true when the addresses get new owners.
#pragma once

#include "common/base/text.h"
#include "common/model/lease.h"

struct port_holder {
	char vm[NAME_BYTES];
	char host[NAME_BYTES]; // of a block, the host that has the outside address
	char tenant[NAME_BYTES]; // of a lease, the VIP's tenant
	char network[NAME_BYTES]; // "": the VM is not a member
	struct ip_addr address; // in that network
};

struct port_use {
	struct lease ports; // a block has neither an epoch nor times
	struct port_holder holder;
	bool is_released; // else the ports are assigned
};

struct port_use_list {
	uint32_t n;
	uint32_t capacity;
	struct port_use *items;
	bool is_incomplete; // the command has changed more leases than the state remembers
};
