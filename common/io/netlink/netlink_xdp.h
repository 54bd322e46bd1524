// The netlink requests that XDP on a shared uplink needs (common/bpf/loader/xdp.h).
// Threads: any, each with its own struct netlink.
#pragma once

#include "common/io/netlink/netlink.h"

enum { NETLINK_ALIAS_BYTES = 64 };

// Attaches an XDP program to the link in driver mode. Unless `replaces` is set, it fails if the link already has a
// program. The message of ERR_IO is the driver's own explanation.
NODISCARD int netlink_attach_xdp(uint32_t link_index, int program_fd, bool replaces, struct error *err);

// Detaches the program in the link's driver. Before Linux 6.3, virtio refuses even that at a jumbo MTU, so this lowers
// the MTU for a moment if it must. Returns 0 or ERR_IO.
NODISCARD int netlink_detach_xdp(struct netlink *nl, uint32_t link_index, struct error *err);

// Returns true if the link can transmit XDP frames. A veth can do so only while its peer polls for them. Returns false
// before Linux 6.3, which does not report this feature.
bool netlink_sends_xdp(uint32_t link_index);

// Returns true if this network namespace has a VLAN interface on top of the link whose tags have this EtherType.
bool netlink_has_vlans(struct netlink *nl, uint32_t link_index, uint16_t ether_type);

// Reads the link's description into `ret_alias`, which is left empty on failure.
void netlink_get_alias(struct netlink *nl, uint32_t link_index, char ret_alias[NETLINK_ALIAS_BYTES]);
NODISCARD int netlink_set_alias(struct netlink *nl, uint32_t link_index, const char *alias, struct error *err);
