// The address of a PCI device, as sysfs and DPDK write it.
#pragma once

#include <stdio.h>

#include "common/base/text.h"

#define PCI_ADDRESS_BYTES sizeof "0000:3b:00.0"

// Writes the full form of an address, in which "3b:00.0" has domain 0. Returns false if `text` is no PCI address.
static inline bool pci_address_parse(const char *text, char ret_address[PCI_ADDRESS_BYTES])
{
	unsigned domain = 0, bus, slot, function;
	int n = 0;
	if (sscanf(text, "%4x:%2x:%2x.%1x%n", &domain, &bus, &slot, &function, &n) != 4 || text[n] != '\0') {
		domain = 0;
		n = 0;
		if (sscanf(text, "%2x:%2x.%1x%n", &bus, &slot, &function, &n) != 3 || text[n] != '\0')
			return false;
	}
	return text_format(ret_address, PCI_ADDRESS_BYTES, "%04x:%02x:%02x.%x", domain, bus, slot, function);
}
