// The receive ring of a packet socket (PACKET_RX_RING, version 2). A worker finds frames there, or finds that there are none, without a system call.
//
// Every frame takes a slot, in the order of arrival. A slot holds a frame of a standard MTU. A longer frame waits in the socket's queue, and its
// slot only keeps its place, so that each byte of a large frame is still copied once.
// A ring takes 8 MB, and the kernel waits for an RCU grace period when it creates or frees one. Therefore uplinks have rings, and VM ports do not.
// Threads: one worker, between init and fini.
#pragma once

#include <linux/if_packet.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/error.h"

#define PACKET_RING_SLOTS 4096u
#define PACKET_RING_SLOT_BYTES 2048u

struct packet_ring {
	uint8_t *slots; // NULL: the socket has no ring
	uint32_t n_released;
};

// Gives the socket a receive ring, and maps it. Call it after PACKET_VNET_HDR and before bind. Returns -1 and sets
// errno on failure, after which the socket is of no use.
NODISCARD int packet_ring_init(struct packet_ring *r, int fd);
void packet_ring_fini(struct packet_ring *r);

// Returns the i-th slot after the released ones, whether or not it holds a frame.
static inline struct tpacket2_hdr *packet_ring_slot(const struct packet_ring *r, uint32_t i)
{
	return (struct tpacket2_hdr *)(r->slots +
	                               (size_t)((r->n_released + i) % PACKET_RING_SLOTS) * PACKET_RING_SLOT_BYTES);
}

// Returns the slot of the i-th waiting frame, or NULL if there is none.
static inline const struct tpacket2_hdr *packet_ring_peek(const struct packet_ring *r, uint32_t i)
{
	const struct tpacket2_hdr *slot = packet_ring_slot(r, i);
	return (__atomic_load_n(&slot->tp_status, __ATOMIC_ACQUIRE) & TP_STATUS_USER) != 0 ? slot : nullptr;
}

// Returns how many consecutive frames, of the next n, wait in the socket's queue instead of their slots.
uint16_t packet_ring_count_queued(const struct packet_ring *r, uint16_t n);

// Returns the first n slots to the kernel.
static inline void packet_ring_release(struct packet_ring *r, uint32_t n)
{
	for (uint32_t i = 0; i < n; i++)
		__atomic_store_n(&packet_ring_slot(r, i)->tp_status, TP_STATUS_KERNEL, __ATOMIC_RELEASE);
	r->n_released += n;
}
