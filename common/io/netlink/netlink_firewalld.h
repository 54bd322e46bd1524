// Reads firewalld's rules from nftables, which needs CAP_NET_ADMIN.
// Threads: one for each socket.
#pragma once

#include "common/io/netlink/netlink.h"

// Opens a netfilter socket, which the caller closes with netlink_close. Fails with ERR_IO or ERR_NO_MEMORY.
NODISCARD int netlink_firewalld_open(struct netlink **ret_netlink, struct error *err);

// Returns true if firewalld accepts an IPv6 packet only on the interface that leads back to its source, which is the
// default of IPv6_rpfilter. Returns false on a kernel without nftables. It reads only two short chains.
bool netlink_firewalld_has_strict_rp_filter(struct netlink *nl);
