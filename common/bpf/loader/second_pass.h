// Decides which delivered packets must enter the machine a second time (docs/internals/shared-uplinks.md).
// Threads: the control thread.
#pragma once

#include <stdio.h>

#include "common/bpf/loader/filter_set.h"
#include "common/io/netlink/netlink.h"

struct second_pass {
	// Something on the machine handles a packet before the filters do: a bridge, whose firewall keeps its verdict with
	// the packet, or another tc filter.
	bool has_earlier_hook;
	bool is_promiscuous; // the uplink is
};

// Reads the uplink's state from the kernel, and then calls second_pass_poll.
void second_pass_read(struct second_pass *p, struct filter_set *s, struct netlink *nl, uint32_t uplink);

// Looks for a capture, which begins and ends without a notification, and tells the filters the result.
void second_pass_poll(const struct second_pass *p, struct filter_set *s, uint32_t uplink);

// Returns true if this list of packet sockets, in the format of /proc/net/packet, shows a capture on the uplink. DHCP
// clients and lldpd listen there for good, so a socket of that one interface counts only while it `is_promiscuous`.
bool second_pass_lists_capture(FILE *sockets, uint32_t uplink, bool is_promiscuous);
