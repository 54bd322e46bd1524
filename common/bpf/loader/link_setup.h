// Link setup: the veth pairs and tc filters of a shared uplink, under the names of common/model/shared_names.h. They
// outlive the process.
// Threads: the control thread.
#pragma once

#include "common/io/netlink/netlink.h"
#include "common/model/shared_names.h"

struct veth {
	uint32_t port; // the index of the program's end; 0: there is no such pair
	uint32_t peer; // the index of the kernel's end
};

struct filter_place {
	uint32_t link_index;
	uint32_t priority;
	bool is_egress;
};

// Creates a veth pair unless it exists. `has_routes` says that the kernel routes to its end, and so needs IPv6 there.
// Returns 0, ERR_CONFLICT or ERR_IO.
NODISCARD int link_setup_make_veth(struct netlink *nl, const char *name, bool has_routes, struct veth *ret_veth,
                                   struct error *err);

// Brings both ends of a veth pair up with these MTUs, and sets *is_changed if that changes anything.
// Returns 0, ERR_IO, or ERR_NOT_FOUND if the pair is gone.
NODISCARD int link_setup_restore_veth(struct netlink *nl, struct veth veth, uint32_t port_mtu, uint32_t peer_mtu,
                                      bool *is_changed, struct error *err);

// Removes the veth pair with this name, if it exists. Returns 0 or ERR_IO.
NODISCARD int link_setup_remove_veth(struct netlink *nl, const char *name, struct error *err);

// Turns large receive offload off, and sets *is_changed if it was on. Returns 0 or ERR_IO.
NODISCARD int link_setup_disable_lro(struct netlink *nl, const char *interface, bool *is_changed, struct error *err);

// Returns the id of the program in our tc filter at this place, or 0 if there is no such filter.
uint32_t link_setup_find_filter(struct filter_place at);

// Attaches a program as our tc filter at this place, and replaces an earlier program without a gap.
// Returns 0, ERR_CONFLICT or ERR_IO.
NODISCARD int link_setup_put_filter(struct filter_place at, int program_fd, struct error *err);

// Removes the role's tc filters of both directions from an interface, and leaves all others. Returns 0 or ERR_IO.
NODISCARD int link_setup_remove_filters(struct netlink *nl, uint32_t link_index, enum shared_role role,
                                        struct error *err);
