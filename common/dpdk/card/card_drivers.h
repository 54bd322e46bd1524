// Which driver of DPDK knows a PCI card, from the drivers' own files: each of them holds a line of JSON with the cards that it knows and the
// kernel modules that it needs ("PMD_INFO_STRING", what dpdk-pmdinfo.py prints), and the paths of the firmware that it loads.
//
// Reads some 100 files (30 ms); nothing is loaded, no card is touched.
#pragma once

#include "common/dpdk/card/card.h"

// Finds the DPDK driver for a PCI NIC, and fills in dpdk_driver, module and firmware. They stay "" if no driver knows
// the NIC. `root` is a prefix for every path, and is "" except in tests.
void card_drivers_find(const char *root, struct card_pci *pci);

// Returns true if the DPDK driver with this name, such as "net_af_xdp", is installed.
bool card_drivers_has(const char *root, const char *name);
