// Sends the frames of a port of DPDK's AF_PACKET driver, by a packet socket of its own.
//
// That driver sends through a ring. The kernel stops at a frame that the interface drops and tries it again at each call, so one frame that is
// too long for a veth's peer ends all sending. The driver also blocks in poll() when the ring is full.
// Threads: one worker sends. Any thread may read n_refused.
#pragma once

#include <rte_mbuf.h>

#include "common/base/error.h"

struct packet_sender {
	int fd;
	uint16_t vlan; // 0: untagged
	uint64_t n_refused;
};

// Opens a send-only packet socket on the interface. Fails with ERR_IO.
NODISCARD int packet_sender_init(struct packet_sender *s, const char *interface, uint16_t vlan, struct error *err);
void packet_sender_fini(struct packet_sender *s);

// Sends frames of one buffer each, like rte_eth_tx_burst. It takes, drops and counts those that the kernel refuses.
uint16_t packet_sender_send(struct packet_sender *s, struct rte_mbuf **frames, uint16_t n);

// Returns true if a send on this packet socket failed because of its frame, so that waiting does not help. `cause` is
// the errno.
bool packet_sender_is_refusal(int fd, int cause);
