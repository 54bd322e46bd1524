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

// Loads the program, attaches it to the interface's egress, and marks the frames that the socket sends. It replaces the
// program of an earlier process. Fails with ERR_IO if the kernel does not support or permit this; the caller must then
// send no large frames with an outer header.
NODISCARD int packet_tunnel_add(struct netlink *nl, uint32_t link_index, int fd, struct error *err);

// Detaches the program from the interface's egress, if it is there.
void packet_tunnel_remove(struct netlink *nl, uint32_t link_index);
