// Reads what decides whether packets reach the tc filters of a shared uplink. `doctor`, `init` and `join` use it.
#pragma once

#include <linux/netlink.h>
#include <stdint.h>

// The place of one role's filter in one direction.
struct filter_slot {
	uint32_t program_id; // 0: the role has no filter there
	bool is_taken; // another kind of filter has its priority
	bool has_earlier; // a filter of other software runs before it
};

struct hooks {
	struct filter_slot slots[2][2]; // by is_egress and is_mux
	bool has_ingress_qdisc; // which takes no egress filter
	bool has_xdp; // of other software
	bool has_mux_xdp;
	bool has_lro;
};

// Reads the interface's tc filters, ingress qdisc, XDP program and LRO setting. The result is all 0 if there is no such
// interface.
struct hooks hooks_read(const char *interface);
