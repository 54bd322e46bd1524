// The veth pairs and tc filters of a shared uplink, under the names of common/model/shared_names.h. They outlive the process.
// Threads: the control thread.
#pragma once

#include "common/io/netlink/netlink.h"
#include "common/model/shared_names.h"

struct veth {
	uint32_t port; // the index of the program's end; 0: there is no such pair
	uint32_t peer; // and of the kernel's end
};

struct filter_place {
	uint32_t link_index;
	uint32_t priority;
	bool is_egress;
};

// Makes the pair unless it exists. `has_routes`: the kernel routes to its end, and so needs IPv6 there. ERR_CONFLICT, ERR_IO.
NODISCARD int plumbing_make_veth(struct netlink *nl, const char *name, bool has_routes, struct veth *ret_veth,
                                 struct error *err);

// Sets both ends up, with these MTUs, and sets *is_changed if that changes anything. ERR_NOT_FOUND: the pair is gone.
// ERR_IO.
NODISCARD int plumbing_restore_veth(struct netlink *nl, struct veth veth, uint32_t port_mtu, uint32_t peer_mtu,
                                    bool *is_changed, struct error *err);

// A pair that is not there is fine. ERR_IO.
NODISCARD int plumbing_remove_veth(struct netlink *nl, const char *name, struct error *err);

// Turns large receive offload off, and sets *is_changed if it was on. ERR_IO.
NODISCARD int plumbing_disable_lro(struct netlink *nl, const char *interface, bool *is_changed, struct error *err);

// The id of the program in our filter; 0: there is no such filter.
uint32_t plumbing_find_filter(struct filter_place at);

// Replaces an earlier program without a gap. ERR_CONFLICT, ERR_IO.
NODISCARD int plumbing_put_filter(struct filter_place at, int program_fd, struct error *err);

// Removes our filters of both directions, and leaves those of others. ERR_IO.
NODISCARD int plumbing_remove_filters(struct netlink *nl, uint32_t link_index, enum shared_role role,
                                      struct error *err);
