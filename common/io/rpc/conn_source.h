// For a command that runs on a node with a dedicated NIC. Only packets from the node's address are sure to use that NIC.
#pragma once

#include "common/model/ip_addr.h"

// Sets the source addresses for this process's later connections that name none. For an unspecified address, the kernel
// chooses.
// Threads: no other thread may connect during the call.
void conn_set_default_sources(const struct ip_addr *ip4, const struct ip_addr *ip6);
