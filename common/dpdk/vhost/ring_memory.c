#include "common/dpdk/vhost/ring_memory.h"

#include <stddef.h>

// Of DPDK 22.11 and 24.11, rounded up.
enum {
	DEVICE_BYTES = 32 << 10,
	RING_BYTES = 2 << 10, // with its cache for the log of a migration
	DESC_BYTES = 44, // 40 in a split ring
};

static uint32_t beyond_share(uint32_t n_bytes)
{
	const uint32_t share = RING_MEMORY_SHARE_BYTES - DEVICE_BYTES;
	return n_bytes > share ? n_bytes - share : 0;
}

uint32_t ring_memory_heap_mb(uint32_t n_ports)
{
	const uint64_t n = n_ports < VHOST_PORTS_MAX ? n_ports : VHOST_PORTS_MAX;
	const uint64_t shared = n * RING_MEMORY_SHARE_BYTES + RING_MEMORY_RESERVE_BYTES;
	const uint64_t largest = n * RING_MEMORY_CARD_BYTES;
	return (uint32_t)((shared < largest ? shared : largest) >> 20);
}

const char *ring_memory_resize(struct ring_memory *m, uint32_t ring_idx, uint32_t n_descs)
{
	const uint64_t ring_bytes = RING_BYTES + (uint64_t)n_descs * DESC_BYTES;
	if (ring_idx >= 2 * VHOST_PAIRS_MAX ||
	    m->n_bytes - m->ring_bytes[ring_idx] + ring_bytes > RING_MEMORY_CARD_BYTES - DEVICE_BYTES)
		return "the NIC is too large: the maximum is 128 queue pairs with rings of 1,024";
	const uint32_t n_bytes = m->n_bytes - m->ring_bytes[ring_idx] + (uint32_t)ring_bytes;
	const uint32_t change = beyond_share(n_bytes) - beyond_share(m->n_bytes); // wraps when the ring shrinks
	uint32_t used = atomic_load(m->reserve_used_bytes);
	do {
		if (used + change > RING_MEMORY_RESERVE_BYTES)
			return "the host's memory for large NICs is used up: give the VM fewer queues or smaller rings";
	} while (!atomic_compare_exchange_weak(m->reserve_used_bytes, &used, used + change));
	m->n_bytes = n_bytes;
	m->ring_bytes[ring_idx] = (uint32_t)ring_bytes;
	return nullptr;
}

void ring_memory_release(struct ring_memory *m)
{
	atomic_fetch_sub(m->reserve_used_bytes, beyond_share(m->n_bytes));
	*m = (struct ring_memory){ .reserve_used_bytes = m->reserve_used_bytes };
}
