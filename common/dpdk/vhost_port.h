// The port of a VM whose card is vhost-user (QEMU, libvirt): frames are copied to and from the VM's memory, which it shares, with no system call
// for most of them. By librte_vhost.
//
//   QEMU listens on the socket (server=on) <--- connects when it is opened, and at a look while it has no connection
//
// The VM has all offloads of a card with default settings; a frame is up to 64 KB. All queue pairs that the guest switches on are served, and what
// the VM gets is spread over them by flow. During a bulk stream a timer replaces the guest's kicks (common/packet/offload/moderation.h).
// has_carrier: the guest's driver runs. `trouble` says what is wrong before that.
// Threads: those of frame_port.h. librte_vhost has one of its own, which hears that a device goes and waits for the worker by `rcu`.
// Limits: those of vhost/ring_memory.h. No IOMMU, for which librte_vhost 22.11 would take over 100 KB more for each ring of every card.
#pragma once

#include "common/base/error.h"
#include "common/dpdk/frame_port.h"
#include "common/dpdk/rcu.h"
#include "common/dpdk/vhost/ring_memory.h"

#define VHOST_PATH_BYTES 108 // as the kernel has it, with its terminator

struct vhost_port_config {
	const char *path; // of the socket, absolute
	struct rte_mempool
		*pool; // FRAME_ORDINARY_BYTES fit into a buffer: longer frames of the VM are refused, but for large ones
	struct dpdk_rcu *rcu; // in which the worker is online while it calls receive, send and sleep
	int events_fd; // an eventfd that is written to when a look would see something new; -1: none
};

// Opens a vhost-user port, and tries to connect to its socket, which need not exist yet. Fails with ERR_INVALID if the
// path cannot be that of a socket, with ERR_CONFLICT if another port has it, or with ERR_LIMIT, ERR_NO_MEMORY or
// ERR_IO.
NODISCARD int vhost_port_open(const struct vhost_port_config *config, struct frame_port **ret_port, struct error *err);
