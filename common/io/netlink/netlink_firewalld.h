// Reads firewalld's rules from nftables, which needs CAP_NET_ADMIN.
// Threads: one for each socket.
#pragma once

#include "common/io/netlink/netlink.h"

// For netlink_close. ERR_IO, ERR_NO_MEMORY.
NODISCARD int netlink_firewalld_open(struct netlink **ret_netlink, struct error *err);

// Does it accept an IPv6 packet only on the interface that leads back to its source? That is the default of
// IPv6_rpfilter. False on a kernel without nftables. It reads only two short chains.
bool netlink_firewalld_has_strict_rp_filter(struct netlink *nl);
