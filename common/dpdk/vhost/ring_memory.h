// Accounts for the tables that librte_vhost takes from DPDK's heap for a card's rings.
//
// Each port has a share that no other can take. Larger cards draw the rest from a common reserve, first come, first served.
// Threads: one at a time for an account; any for the reserve.
#pragma once

#include <stdatomic.h>
#include <stdint.h>

#define VHOST_PORTS_MAX 1000 // of a process; librte_vhost's tables have 1,024 places
#define VHOST_PAIRS_MAX 128 // of a card, as librte_vhost offers them

#define RING_MEMORY_SHARE_BYTES (512u << 10) // 8 pairs with rings of 1,024 and 256
#define RING_MEMORY_CARD_BYTES (12u << 20) // the most for one card: 128 pairs with rings of 1,024
#define RING_MEMORY_RESERVE_BYTES (256u << 20)

struct ring_memory {
	atomic_uint *reserve_used_bytes; // of all accounts
	uint32_t n_bytes;
	uint32_t ring_bytes[2 * VHOST_PAIRS_MAX];
};

// Returns the most heap, in MB, that this many ports can use.
uint32_t ring_memory_heap_mb(uint32_t n_ports);

// Charges the account for a ring's new size, and returns NULL. If a limit forbids that size, it changes nothing and
// returns the reason, in words for operators.
const char *ring_memory_resize(struct ring_memory *m, uint32_t ring_idx, uint32_t n_descs);

void ring_memory_release(struct ring_memory *m);
