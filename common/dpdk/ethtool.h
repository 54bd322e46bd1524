// What a kernel interface must do differently when a program takes its packets, by the requests that ethtool(8) makes.
//
// Queues: a socket of AF_XDP gets the packets of one receive queue. What the card spreads over the others goes into the kernel, unseen by the
// program. So an interface is given as many receive queues as the program reads.
// Merging: AF_PACKET sees packets behind the kernel's GRO, which makes one of up to 64 KB of several TCP segments. The program's buffers hold one packet.
// Tags of VLANs: a card takes them off, and AF_XDP has no place for them beside the frame, so that a frame of any VLAN would look like an untagged one.
// Threads: any.
#pragma once

#include <stdint.h>

#include "common/base/error.h"

// Reduces the interface's receive queues to n. An interface whose driver does not know channels has one queue. One with
// fewer than n stays unchanged, and the caller's driver reports that.
// Fails with ERR_IO, or with ERR_CONFLICT if the surplus cannot be removed. That error gives the number of queues and
// the command that an operator might try.
NODISCARD int ethtool_reduce_queues(const char *interface, uint32_t n, struct error *err);

// Adds to `err` the likely reason why AF_XDP failed to open the interface, and returns the error's code. `refusal` is
// the kernel's own reason, or "".
// Many drivers have no native XDP, and libxdp does not try the kernel's generic one. One end of a veth accepts an XDP
// program only if the other end has no more transmit queues than this end has receive queues.
int ethtool_explain_xdp(const char *interface, uint32_t n, const char *refusal, struct error *err);

// Turns off the kernel's GRO, the NIC's own GRO and LRO. Logs a warning if the kernel's GRO stays on.
void ethtool_stop_merging(const char *interface);

// Makes the NIC leave VLAN tags in the frames. Returns false and logs a warning if the NIC refuses.
bool ethtool_keep_tags(const char *interface);

struct ethtool_facts {
	char driver[32]; // of the kernel: "ixgbe", "veth"; "" when it does not say
	char bus[32]; // a card's PCI address
	uint32_t n_queues; // for receiving, now; 1 where the driver does not know channels
	uint32_t n_combined_max; // that AF_XDP can have; 1 likewise
};

// Reads the interface's driver, bus address and queue counts. It changes nothing.
void ethtool_read(const char *interface, struct ethtool_facts *ret_facts);

// Returns the link's speed in Mbit/s, or 0 if the driver does not know it.
uint32_t ethtool_read_speed(const char *interface);
