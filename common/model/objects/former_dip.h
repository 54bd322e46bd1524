// The record of a VM that has lost its DIP. It names the holder of an old lease, and keeps an address that documents
// still name from going to another VM (docs/internals/network-state.md). Only the managers write it.
#pragma once

#include "common/base/text.h"
#include "common/model/ip_addr.h"
#include "common/model/unknown.h"

#define FORMER_DIPS_MAX 50000 // a further one displaces the oldest

struct former_dip {
	struct ip_addr id; // counts up, so the store has the oldest record first
	struct ip_addr dip;
	uint64_t until_ms;
	uint64_t version; // of the state in which it lost the DIP
	uint64_t mac; // as a number; 0: it was never known
	char vm[NAME_BYTES];
	char host[NAME_BYTES]; // its last one
	char interface[NAME_BYTES]; // on that host; "": it was stopped
	char tenant[NAME_BYTES];
	char network[NAME_BYTES]; // "": the VM was not a member
	struct ip_addr address; // in that network
	struct unknown_fields unknown;
};
