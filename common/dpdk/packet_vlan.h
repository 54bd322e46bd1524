// One VLAN of a VM's trunk as a port of its own: "vnet0.100" is what has the tag 100 on the tap vnet0. Each has a packet socket, for which the
// kernel picks the frames. Where the kernel itself has an interface of that name, that is meant.
#pragma once

#include "common/base/error.h"
#include "common/io/netlink/netlink.h"

struct packet_vlan {
	char interface[16]; // of the kernel
	struct netlink_link link;
	uint16_t id; // 0: the port is the whole interface, untagged
};

// What a port's name means now. ERR_NOT_FOUND: no such interface, with or without a VLAN.
NODISCARD int packet_vlan_find(struct netlink *nl, const char *name, struct packet_vlan *ret_vlan, struct error *err);

// Has a packet socket receive this VLAN alone. 0 or -1 with errno.
NODISCARD int packet_vlan_select(int fd, uint16_t id);

// May two ports be on one interface, by their names?
bool packet_vlan_is_near(const char *a, const char *b);
