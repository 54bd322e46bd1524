// Other machines that say, by ARP or Neighbor Discovery on the uplink, that they have an address of this host or of a VM here: packets go to one or the
// other, as switches and gateways heard last.
//
// The worker notes them, the control thread reads them and decides what they mean: a VM that moves to another host may be seen there for a moment,
// while this host's configuration still has it.
// Threads: one writer and any readers; a note that is just being written is read the next time. DUPLICATES_MAX addresses, the longest silent one gives way.
#pragma once

#include <stdint.h>
#include <string.h>

#include "common/base/mono.h"
#include "common/model/ip_addr.h"
#include "common/packet/headers.h"

#define DUPLICATES_MAX 8

struct duplicate {
	struct ip_addr addr;
	struct mac ours;
	struct mac other; // as heard first: a third machine changes nothing
	struct mono_time first; // since which it has been heard, never silent for DUPLICATE_OVER_US
	struct mono_time last;
};

#define DUPLICATE_OVER_US 180000000u // who has an address says so each minute or two, as long as it speaks at all

#define DUPLICATE_WORDS 6

struct duplicates {
	uint32_t versions[DUPLICATES_MAX]; // odd: being written
	uint64_t words[DUPLICATES_MAX][DUPLICATE_WORDS]; // a struct duplicate each
};

// Records that the machine with the MAC address `other` claims `addr`, which has the MAC address `ours` here.
void duplicates_note(struct duplicates *d, const struct ip_addr *addr, const struct mac *ours, const struct mac *other,
                     struct mono_time now);

// Copies the duplicates that were heard in the last DUPLICATE_OVER_US, and returns their number. ret_items must have
// room for DUPLICATES_MAX.
uint32_t duplicates_read(const struct duplicates *d, struct mono_time now, struct duplicate *ret_items);

#define DUPLICATE_MOVE_US 5000000u
// Returns true if a VM's move cannot explain the duplicate. An address of the host never moves. That of a VM (is_dip)
// must be heard again at least DUPLICATE_MOVE_US later.
bool duplicate_is_certain(const struct duplicate *d, bool is_dip);
