// The netlink requests that XDP on a shared uplink needs (common/bpf/loader/xdp.h).
// Threads: any, each with its own struct netlink.
#pragma once

#include "common/io/netlink/netlink.h"

enum { NETLINK_ALIAS_BYTES = 64 };

// Attaches in the driver's mode. Unless `replaces`, it fails if the link has a program. ERR_IO has the driver's own
// explanation.
NODISCARD int netlink_attach_xdp(uint32_t link_index, int program_fd, bool replaces, struct error *err);

// Can the link send XDP frames? A veth can only while its peer polls for them. False before Linux 6.3, which does not
// say.
bool netlink_sends_xdp(uint32_t link_index);

// Does this namespace have a VLAN interface on top of the link?
bool netlink_has_vlans(struct netlink *nl, uint32_t link_index);

// A link's description. It is empty if it cannot be read.
void netlink_get_alias(struct netlink *nl, uint32_t link_index, char ret_alias[NETLINK_ALIAS_BYTES]);
NODISCARD int netlink_set_alias(struct netlink *nl, uint32_t link_index, const char *alias, struct error *err);
