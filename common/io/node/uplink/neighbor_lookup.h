// Reads one entry of the kernel's table of neighbors. It does without libmnl, which the static anantactl lacks.
// Threads: any.
#pragma once

#include "common/model/ip_addr.h"

// False: the kernel does not know the neighbor's MAC address. The lookup does not make it ask.
bool neighbor_lookup(uint32_t link_index, const struct ip_addr *addr, uint8_t ret_mac[6]);
