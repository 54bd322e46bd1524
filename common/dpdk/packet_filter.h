// Lets a tc filter carry a VM's packets beside its packet port (docs/internals/vms-in-the-kernel.md).
//
// The port's socket sees each frame before the filter does. So it leaves unicast TCP and UDP to the filter, and takes
// such a frame only when the filter has stamped it and sent it through the interface once more.
// Threads: the control thread, before a worker has the port.
#pragma once

#include "common/base/error.h"
#include "common/io/netlink/netlink.h"

struct frame_port;

struct packet_filter {
	int program_fd; // of ananta_from_vm, which must stay open. 0: there is no filter
	// Returns true if other software may end the way of the interface's frames before the filter has seen them.
	bool (*is_bypassed)(uint32_t link_index);
};

// Puts the filter on the interface of a port that packet_port_open has opened, and sets the port's `filtered_link`.
// After a failure, the port works as before. Returns 0, ERR_INVALID or ERR_IO.
NODISCARD int packet_filter_add(const struct packet_filter *filter, struct netlink *nl, const char *interface,
                                struct frame_port *port, struct error *err);
