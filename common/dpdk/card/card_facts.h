// Reads the facts that card_check() evaluates, from sysfs, netlink and ethtool. It changes nothing on the machine, and
// loads no driver.
#pragma once

#include "common/dpdk/card/card.h"

// Reads the facts about a NIC and the machine. `what` is an interface of this network namespace, or a PCI address
// ("0000:3b:00.0", "3b:00.0"). `root` is a prefix for the paths of files, and is "" except in tests.
void card_facts_read(const char *root, const char *what, struct card_facts *ret_facts);

// Reads only the facts that card_choose() needs, and so does not search DPDK's drivers for the NIC.
void card_facts_read_interface(const char *interface, struct card_facts *ret_facts);

// Returns the number with which a file of sysfs begins, or 0.
uint64_t card_read_number(const char *path);
