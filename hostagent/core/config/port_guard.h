// May an interface of the host become a VM's port? The agent takes all that such an interface receives away from the kernel, so it must be none by
// which the host itself is reached: whoever attaches the uplink cuts off the host, all of its VMs, and the way to undo it.
//
// Asked when a VM is to be attached (local_socket.c, and managers for an operator), and before a port is opened, whoever has attached it: then without
// addresses and bridges, so that an attached VM keeps its port.
// Pure: the caller gives what the kernel says.
#pragma once

#include "common/model/ip_addr.h"
#include "common/model/objects/object.h"

struct port_facts {
	const char *name; // as it is attached: "vnet0", "vnet0.100"
	const char *interface; // of the kernel: without the VLAN that the agent picks itself
	const char *master; // the bridge or bond that it belongs to; "": none, or not known
	bool is_loopback;
	bool is_bridge;
	struct ip_addr addr; // by which others reach the host there; unspecified: none
};

// What the agent's configuration names.
struct host_interfaces {
	const char *uplink; // "": a device without an interface
	const char *second_link; // of two routed ones; "" or NULL: none
	const char *tap;
};

// Checks whether the interface may become a VM's port, and returns NULL if it may. Otherwise it writes the reason for
// people into `buf`, which has CAUSE_BYTES, and returns `buf`.
const char *port_guard_judge(const struct host_interfaces *host, const struct port_facts *f, char *buf);
