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

// Resolves a port's name to its present interface and VLAN. Fails with ERR_NOT_FOUND if there is no such interface,
// with or without a VLAN.
NODISCARD int packet_vlan_find(struct netlink *nl, const char *name, struct packet_vlan *ret_vlan, struct error *err);

// Makes a packet socket receive only this VLAN. Returns 0, or returns -1 and sets errno.
NODISCARD int packet_vlan_select(int fd, uint16_t id);

// Returns true if two ports may be on the same interface, because their names are equal up to the first dot.
bool packet_vlan_is_near(const char *a, const char *b);
