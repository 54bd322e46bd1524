// A DPDK port, made and removed while the program runs: AF_XDP or AF_PACKET on a kernel interface, a tap, or any device that
// DPDK knows (net_memif, a PCI address).
//
// With AF_XDP the program takes every packet of the interface, which gets as many receive queues as the program reads (ethtool.h); with AF_PACKET the kernel sees them too, so opening such a
// port silences the kernel on it (no ARP, no IPv6, strict rp_filter): the interface must be the program's own. Opening sets
// the link up, and its MTU where `mtu` asks for more than it has; frames to all groups are received. AF_XDP lowers an MTU above
// MTU_XDP_MAX until the port closes.
// Workers receive and send by port_io.h. An interface has no offloads: checksums of what the
// kernel's peer of a veth sends must be complete (`ethtool -K IF tx off` there).
//
// Removing a port under a running worker, in this order (control thread):
//   1. publish a set of ports without it (an atomic pointer that the worker loads in each turn)
//   2. dpdk_rcu_synchronize()  -- after it no worker holds the old set
//   3. dpdk_poller_remove_port()
//   4. dpdk_port_close()
// Adding is: dpdk_port_open(), dpdk_poller_add_port(), publish. Frames in flight need no care: buffers belong to the pool.
// Threads: open and close on the main thread; 40 to 100 ms each for AF_XDP (it loads a BPF program).
#pragma once

#include <rte_mempool.h>
#include <stdbool.h>
#include <stdint.h>

#include "common/base/error.h"
#include "common/dpdk/jumbo.h"
#include "common/io/node/node_config.h"
#include "common/packet/headers.h"

#define DPDK_PORT_FDS_MAX 32
#define DPDK_PORT_BPF_FDS_MAX 16
#define DPDK_PORT_NAME_BYTES 64
#define DPDK_DEVICE_DESCRIPTORS 1024 // of each receive and transmit queue

enum dpdk_driver {
	DPDK_AF_XDP, // interface
	DPDK_AF_PACKET, // interface
	DPDK_TAP, // interface: the kernel's name for it, made here and gone when the port closes or the process ends
	DPDK_DEVICE, // device
};

struct dpdk_port_config {
	enum dpdk_driver driver;
	const char *interface;
	const char *device; // "net_memif0,role=client,id=0" or "0000:3b:00.0"
	const struct mac *mac; // of a tap; NULL: a random one
	uint32_t
		mtu; // bytes after the Ethernet header, which the pool's buffers must hold; 0: as the interface has it, without jumbo frames
	uint16_t n_queues; // receive and transmit queues, one of each for a worker; 0 means 1
	uint16_t vlan; // whose tags the port removes and writes (vlan_port.h); 0: it is untagged
	struct rte_mempool *pool;
	bool sends_other_pools; // buffers that are sent come from other pools, too
	bool accepts_fewer_queues; // n_queues is an upper bound
	bool wants_offloads; // of a device, which may then deliver large frames (offload.h)
	bool wants_zero_copy; // of AF_XDP, with a pool of dpdk_pool_create_in_pages
	bool may_fall_back; // the driver was chosen by "auto"
};

struct dpdk_bpf_fd {
	int fd;
	uint32_t id; // the kernel's id of the program or map behind it
};

struct dpdk_port {
	bool is_open;
	enum dpdk_driver driver;
	uint16_t id; // DPDK's
	uint16_t mtu;
	uint16_t n_queues;
	struct mac mac; // the kernel interface's for AF_XDP and AF_PACKET
	char name[DPDK_PORT_NAME_BYTES]; // of the DPDK device
	char interface[16]; // "" for DPDK_DEVICE
	uint32_t n_fds; // what wakes a sleeping worker; 0: only polling tells (net_memif, a NIC)
	int fds[DPDK_PORT_FDS_MAX]; // borrowed from the driver: never closed here
	bool fd_is_tun[DPDK_PORT_FDS_MAX];
	uint32_t n_bpf_fds; // programs and maps of AF_XDP, which the driver does not close
	struct dpdk_bpf_fd bpf_fds[DPDK_PORT_BPF_FDS_MAX];
	struct rte_mempool *pool;
	struct dpdk_port_config config; // for a reset, which uses none of its texts
	struct xsk_state *xsk; // of AF_XDP ports
	struct vlan_port *vlan; // NULL: untagged
	struct jumbo_callbacks jumbo;
	uint32_t link_mtu_before; // 0: the port has not lowered the interface's MTU
};

// "af_xdp", "af_packet". ERR_INVALID for other names.
NODISCARD int dpdk_driver_parse(const char *name, enum dpdk_driver *ret_driver, struct error *err);

// What the node's "uplink" asks for. ERR_INVALID when the driver is unknown.
NODISCARD int dpdk_port_config_of_uplink(const struct node_config *node, uint16_t n_queues, struct rte_mempool *pool,
                                         struct dpdk_port_config *ret_config, struct error *err);

// Makes the device, configures n_queues receive and transmit queues, starts it. ERR_NOT_FOUND: no such interface; ERR_IO with
// the driver's reason; nothing is left behind on failure.
NODISCARD int dpdk_port_open(struct dpdk_port *port, const struct dpdk_port_config *config, struct error *err);

// To be called when dpdk_port_open has failed with `err`. True: `config` now names AF_PACKET, which is worth a try, and the log says why.
bool dpdk_port_fall_back(struct dpdk_port_config *config, const struct error *err);

// Raises the interface's MTU to `mtu` if it is lower. ERR_INVALID names the most that the interface takes. ERR_NOT_FOUND, ERR_IO.
NODISCARD int dpdk_port_raise_mtu(const char *interface, uint32_t mtu, struct error *err);

// How many bytes the main pool's buffers must hold for the node's uplink.
uint16_t dpdk_port_buffer_bytes(const struct node_config *node, bool has_frame_pool);

// Resets a card and starts it again as it was, with the same MAC address. The port must be paused (port_io.h). Any thread; it can take seconds.
// After ERR_IO it can be tried again.
NODISCARD int dpdk_port_reset(struct dpdk_port *port, struct error *err);

// No worker may use the port any more. Closing a closed port is fine.
void dpdk_port_close(struct dpdk_port *port);
