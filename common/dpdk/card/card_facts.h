// Reads what card_check() judges, from sysfs, netlink and ethtool. Only asks: nothing of the machine is changed, no driver is loaded.
#pragma once

#include "common/dpdk/card/card.h"

// `what`: an interface of this network namespace, or a PCI address ("0000:3b:00.0", "3b:00.0"). `root` comes before the paths of files, for
// tests; "" is the machine's own.
void card_facts_read(const char *root, const char *what, struct card_facts *ret_facts);

// Reads only what card_choose() needs, and so searches none of DPDK's drivers for the card.
void card_facts_read_interface(const char *interface, struct card_facts *ret_facts);
