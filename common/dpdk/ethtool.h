// What a kernel interface must do differently when a program takes its packets, by the requests that ethtool(8) makes.
//
// Queues: a socket of AF_XDP gets the packets of one receive queue. What the card spreads over the others goes into the kernel, unseen by the
// program. So an interface is given as many receive queues as the program reads.
// Merging: AF_PACKET sees packets behind the kernel's GRO, which makes one of up to 64 KB of several TCP segments. The program's buffers hold one packet.
// Tags of VLANs: a card takes them off, and AF_XDP has no place for them beside the frame, so that a frame of any VLAN would look like an untagged one.
// Threads: any.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "common/base/error.h"

// ERR_CONFLICT: it has more, and they cannot be taken away; the sentence says how many, and by which command an operator might.
// Interfaces whose driver does not know channels have one queue. Fewer than n are not touched: the caller's driver says so.
NODISCARD int ethtool_reduce_queues(const char *interface, uint32_t n, struct error *err);

// Why opening an interface by AF_XDP may have failed, before the error itself. Many drivers have no native XDP, and libxdp does not try the
// kernel's generic one. One end of a veth takes a program of XDP only when the other end sends by no more queues than this one receives by.
// `refusal` is the kernel's own reason, or "".
int ethtool_explain_xdp(const char *interface, uint32_t n, const char *refusal, struct error *err);

// Turns off GRO, the NIC's own GRO and LRO. If the first is refused, the log says so.
void ethtool_stop_merging(const char *interface);

// Has the card leave the tags of VLANs in the frames. False: that is refused, and the log says so.
bool ethtool_keep_tags(const char *interface);

struct ethtool_facts {
	char driver[32]; // of the kernel: "ixgbe", "veth"; "" when it does not say
	char bus[32]; // a card's PCI address
	uint32_t n_queues; // for receiving, now; 1 where the driver does not know channels
	uint32_t n_combined_max; // that AF_XDP can have; 1 likewise
};

// Only asks.
void ethtool_read(const char *interface, struct ethtool_facts *ret_facts);

// In Mbit/s. 0: the driver does not know it.
uint32_t ethtool_read_speed(const char *interface);
