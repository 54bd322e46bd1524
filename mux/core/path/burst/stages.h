// The stages of the burst path, in their order. Until burst_send, a frame that the gate admits is unchanged and uncounted,
// and can still take the scalar path.
#pragma once

#include "mux/core/path/burst/lanes.h"
#include "mux/core/path/gate.h"

// Parses 1 to BURST_FRAMES frames, makes their keys, and begins to load their lines. The caller sets only b->lanes.
void burst_parse(struct burst *b, const struct mux_worker *w, const struct mux_tables *t, struct mux_frame *frames,
                 uint32_t n);

// Gives each plain frame an entry: its endpoint's, else its VIP's, else one without traits whose slot is VIP_SLOTS_MAX.
void burst_classify(struct burst *b, const struct mux_worker *w, const struct mux_tables *t);

// Divides the plain frames into those to buckets, to leases and to VMs, and finishes their hashes.
void burst_divide(struct burst *b, const struct mux_worker *w, const struct mux_tables *t);

// Begins to find the DIP of each plain frame that has one. It locates the buckets, sets the DIPs of floating IPs, and
// prefetches for burst_read_buckets.
void burst_locate(struct burst *b, const struct mux_tables *t);
// Reads the buckets, locates the pins and the pages of leases, and prefetches for burst_read_dips.
void burst_read_buckets(struct burst *b, const struct mux_worker *w);
// Reads the DIPs that the buckets and leases name, which completes the search of burst_locate.
void burst_read_dips(struct burst *b, const struct mux_worker *w, const struct mux_tables *t);

// Fills source_hashes, which choose each frame's outer source address. They are 0 if the worker does not spread.
void burst_choose_sources(struct burst *b, const struct mux_worker *w);

// Applies the gate to each frame, as gate_ask does. `denied` is the set that the access lists have denied. Returns the
// refused frames, and gives them their verdicts.
uint32_t burst_admit(struct gate *g, struct mux_worker *w, const struct mux_tables *t, struct burst *b,
                     uint32_t denied);

// Applies pins and vias to the frames' tunnel destinations, and chooses their marks.
void burst_resolve(struct burst *b, const struct mux_worker *w, const struct mux_tables *t);

// Encapsulates and counts the frames that have a tunnel destination and a gateway, and that fit the MTU. Returns their
// set.
uint32_t burst_send(struct burst *b, struct mux_worker *w);
