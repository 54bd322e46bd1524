// A mux's worker behind the filters of a rig. A process has one at a time.
#pragma once

#include "mux/core/path/mux_cache.h"
#include "tests/unit/common/bpf/rig.h"
#include "tests/unit/mux/random_frames.h"

extern struct samples mux_rig_samples;
extern struct gate mux_rig_gate;
extern struct mux_punts mux_rig_punts;

// A mux without VIPs, which keeps its pins in the filters' memory.
struct fixture *mux_rig_create(struct rig *r);
void mux_rig_destroy(struct fixture *f);

// Adds the VIPs of random_frames.h, with histories, access lists, avoided DIPs and several outer sources.
void mux_rig_add_random_site(struct fixture *f, unsigned *seed);

// Adds a VIP that serves port 80 by TCP and UDP.
void mux_rig_add_vip(struct fixture *f, const char *vip, const char *dip);

// Tables that are made from now on avoid this DIP.
void mux_rig_avoid(struct ip_addr dip);

// Gives the mux an empty flow cache.
struct mux_cache *mux_rig_start(struct rig *r, struct fixture *f);

// RANDOM_HOST pins the frame's flow to the DIP.
void mux_rig_pin(struct fixture *f, struct test_frame *frame, struct ip_addr dip);

// A rig_scalar_fn, whose `user` is the fixture.
bool mux_rig_process(struct test_frame *frame, void *user);
