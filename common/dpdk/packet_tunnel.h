// Large frames with an outer header, sent by a packet socket: the kernel takes them whole, and cuts them where a device does not, with both headers in
// each packet.
//
// PACKET_VNET_HDR has no words for a tunnel, and what is described as TCP although an outer header is in front of it the kernel refuses to cut. So
// a program at the interface's egress (clsact, cls_bpf) takes the outer header off and puts it on again as one: then the kernel knows. It
// looks at nothing but large frames of sockets with its mark.
// IPv4 in IPv4 and IPv6 in IPv6, without VLAN tags. The kernel counts the outer header's Identification up from packet to packet when it cuts
// (ENCAP_COUNTED of encap.h).
// Threads: the control thread.
#pragma once

#include <stdint.h>

#include "common/base/error.h"
#include "common/io/netlink/netlink.h"

// Loads the program, puts it at the interface, and marks what the socket sends. ERR_IO: this kernel does not do it, or does not let us; then such
// frames must not be sent. What is there of a process before is replaced.
NODISCARD int packet_tunnel_add(struct netlink *nl, uint32_t link_index, int fd, struct error *err);

// Takes it away again; what is not there is fine.
void packet_tunnel_remove(struct netlink *nl, uint32_t link_index);
