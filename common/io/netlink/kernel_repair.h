// Compares one interface with what the process has claimed of it (kernel_claims.h), and restores the difference.
//
// It writes nothing while all is there, and leaves alone what others have added. A VM's interface costs two requests.
// Threads: the control thread.
#pragma once

#include "common/io/netlink/kernel_claims.h"
#include "common/io/netlink/netlink.h"

enum repaired {
	REPAIRED_LINK = 1,
	REPAIRED_ADDRESSES = 2,
	REPAIRED_ROUTES = 4,
	REPAIRED_FILTERS = 8,
	REPAIRED_XDP = 16
};

bool kernel_has_strict_rp_filter(const char *interface);

// Makes the tap's reverse-path filter loose if it is strict. VMs answer probes on the tap, but the route to them may
// use a shared uplink or a login NIC.
void kernel_repair_loosen_rp_filter(const char *tap);

// Claims the XDP program that the interface has now. That takes CAP_SYS_ADMIN, as libxdp does.
void kernel_repair_keep_xdp(const char *interface);

// Restores the claimed configuration of one interface, and adds the bits of enum repaired for it to *repaired.
// Returns ERR_NOT_FOUND if the interface is gone or renamed. ERR_IO reports the first failure; the other repairs were
// still made.
NODISCARD int kernel_repair_link(struct netlink *nl, struct link_claim *claim, uint32_t *repaired, struct error *err);

// Returns true if the BPF program with this ID has this name. Always returns false without CAP_SYS_ADMIN.
bool kernel_program_has_name(uint32_t id, const char *name);
