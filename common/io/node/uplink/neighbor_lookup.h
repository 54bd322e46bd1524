// Reads one entry of the kernel's table of neighbors. It does without libmnl, which the static anantactl lacks.
// Threads: any.
#pragma once

#include "common/model/ip_addr.h"

// Looks up a neighbor's MAC address, and returns false if the kernel does not know it. The lookup does not make the
// kernel resolve the address.
bool neighbor_lookup(uint32_t link_index, const struct ip_addr *addr, uint8_t ret_mac[6]);
