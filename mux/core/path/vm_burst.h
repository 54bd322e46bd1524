// The way of what comes for a VIP's VM, which has the whole address: the VIP's own entry names the DIP.
//
// These packets need no flow hash, no bucket and no template. The burst and one packet at a time do the same. Threads: the worker.
#pragma once

#include "mux/core/path/encapsulate.h"
#include "mux/core/tables/tables.h"

// Any packet or fragment, to the VIP whose own entry this is.
void vm_send(struct mux_worker *w, const struct mux_tables *t, struct mux_frame *f, const struct parsed *p,
             const struct vip_entry *vip);

// Which gateway: the same one for all packets between two addresses, so that fragments do not overtake.
static inline uint64_t vm_hash_ip4(const uint8_t *ip, const struct mux_tables *t)
{
	return flow_hash_v4(load32(ip + 12), load32(ip + 16), 0, 0, 0, t->hash.seed);
}

// ---- in a burst: packets of plain_ip4.h ----

struct vm_burst_packet {
	struct mux_frame *frame;
	const struct vip_line *line; // of the VIP itself
	uint64_t key; // likewise
	uint32_t inner_bytes;
};

// May it be for a VIP without endpoints? False is certain.
static inline bool vm_burst_may_take(const struct mux_tables *t, const uint8_t *frame)
{
	return t->n_all_to_vm[load16(frame + 32)] != 0;
}

// Begins to load the line of the VIP.
static inline void vm_burst_enter(const struct mux_tables *t, struct mux_frame *f, const uint8_t *frame,
                                  uint32_t inner_bytes, struct vm_burst_packet *x)
{
	x->frame = f;
	x->inner_bytes = inner_bytes;
	x->key = vip_own_key_ip4(addr_ref_of_ip4(load32(frame + 30)));
	x->line = &t->lines[vip_line_at(x->key, t->line_shift)];
	__builtin_prefetch(x->line);
}

// Sends those that are for such a VIP, where no DIP has a via. The others are moved to the front; returns where they end.
struct vm_burst_packet *vm_burst_take(struct mux_worker *w, const struct mux_tables *t, const struct gateways *g,
                                      struct vm_burst_packet *packets, const struct vm_burst_packet *end);
