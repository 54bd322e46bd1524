// A VM's port on a tap or veth, by AF_PACKET with the kernel's metadata (PACKET_VNET_HDR): the VM's card keeps all its offloads. For VMs without
// shared memory, and containers. Works on a tap that nobody has opened yet, and on one that QEMU opens again.
//
// Opening sets the link up, and has the kernel drop what it receives there (netlink_drop_received): it does not answer or forward what the VM
// sends. That stays when the port closes, so that nothing of the VM passes by while the program starts again; packet_port_give_back ends it.
//
// A port may be one VLAN of the interface (packet_vlan.h): "vnet0.100".
//
// Large frames of TCP come and go whole. Those of UDP (UDP_SEGMENT, as QUIC uses it) are cut here, since nothing behind this port takes them; a
// kernel before 6.2 cannot describe them, and those of SCTP never: such frames are lost and counted as rx_refused (`ethtool -K IF
// tx-udp-segmentation off tx-sctp-segmentation off` in the container).
// An agent's uplink by AF_PACKET is such a port, too (node_ports.h). There the kernel also merges what comes in tunnels: large frames with an outer
// header are received, but not sent.
// Threads: see frame_port.h. One system call for up to 32 frames each way, one copy.
#pragma once

#include "common/base/error.h"
#include "common/dpdk/frame_port.h"
#include "common/io/netlink/netlink.h"

// Buffers that lie ready for what the ports of one worker receive next: some 256 of the pool, however many ports there are.
struct packet_buffers;

// Creates the receive buffers for one worker's ports. Each buffer of the pool must hold FRAME_ORDINARY_BYTES. Returns
// NULL if out of memory.
struct packet_buffers *packet_buffers_create(struct rte_mempool *pool);
// Frees the receive buffers, after all their ports are closed. Accepts NULL.
void packet_buffers_destroy(struct packet_buffers *b);

// Opens a VM's port on an interface. Fails with ERR_NOT_FOUND if there is no such interface, or with ERR_IO or
// ERR_NO_MEMORY.
NODISCARD int packet_port_open(struct packet_buffers *b, struct netlink *nl, const char *interface,
                               struct frame_port **ret_port, struct error *err);

// Opens an uplink's port like packet_port_open, but with a receive ring (sockets/packet_ring.h). On such a port, frames
// that the kernel cannot describe count as rx_missed.
NODISCARD int packet_port_open_uplink(struct packet_buffers *b, struct netlink *nl, const char *interface,
                                      struct frame_port **ret_port, struct error *err);

// Makes the port fragment datagrams that are longer than `mtu` (common/packet/offload/refragment.h).
void packet_port_cut_datagrams(struct frame_port *port, uint32_t mtu);

// Makes the port also send large frames with an outer header (packet_tunnel.h). After a failure, the port is unchanged.
NODISCARD int packet_port_take_tunnels(struct frame_port *port, struct netlink *nl, struct error *err);

// Returns the interface to the kernel, after its port was closed. Does nothing if the interface is gone.
void packet_port_give_back(struct netlink *nl, const char *interface);
