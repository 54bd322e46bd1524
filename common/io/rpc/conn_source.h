// For a command that runs on a node with a dedicated NIC. Only packets from the node's address are sure to use that NIC.
#pragma once

#include "common/model/ip_addr.h"

// Sets the sources of this process's later connections that name none. Unspecified: the kernel chooses.
// Threads: no other one may connect meanwhile.
void conn_set_default_sources(const struct ip_addr *ip4, const struct ip_addr *ip6);
