// The real filters with a flow cache, which the kernel runs on single frames. They are attached nowhere, and their MAC
// address is 0.
#pragma once

#include "common/sharing/steering.h"
#include "tests/support/packet_builder.h"

struct rig {
	struct steering steering;
	struct flow_cache *cache; // the test's
	enum cache_action action;
	bool has_denied; // the filters have dropped the last frame
};

enum { RIG_PINS = 600 };

// Puts the frame through the scalar path. False: it does not leave the way that the filters would send it.
typedef bool (*rig_scalar_fn)(struct test_frame *frame, void *user);

struct rig_totals {
	unsigned n_flows; // that the filters have carried
	unsigned n_carried; // frames
	unsigned n_denied;
	unsigned n_left; // frames that they have left to the program
};

void rig_load(struct rig *r, bool is_mux, const char *own, const char *own6);

// Empties the cache's memory, for a new flow_cache.
void rig_clear(struct rig *r);

// Lets the frame's flow reach the filter of r->action, and offers it to the cache.
void rig_warm(struct rig *r, struct test_frame frame);

// True: the filters have carried the frame. *frame is what has left them either way.
bool rig_run(struct rig *r, struct test_frame *frame, uint32_t gso_size);

// The same for a frame that overtakes no other: its ticket counts as done at once.
bool rig_carries(struct rig *r, struct test_frame frame, uint32_t gso_size);

// Passes a frame that the agent's worker delivers to the machine.
void rig_deliver(struct rig *r, struct test_frame frame);

// As the worker does with a frame that the filters have left to it.
void rig_hand_back(struct rig *r, struct test_frame *frame);

// Asserts that both have the same bytes. MAC addresses are the kernel's choice, and padding means nothing.
void rig_assert_equal(struct test_frame *of_scalar, struct test_frame *of_kernel, const char *what);

// Asserts that the filters do what the scalar path does with this frame, or leave it alone. True: they carry it.
bool rig_compare_one(struct rig *r, struct test_frame frame, rig_scalar_fn scalar, void *user,
                     struct rig_totals *totals);

// If they carry the frame, this does the same with many frames that differ from it in one byte or in their length.
void rig_compare(struct rig *r, const struct test_frame *frame, rig_scalar_fn scalar, void *user,
                 struct rig_totals *totals);

// Calls `take` with the bytes of each file in this folder of the fuzz corpus.
void rig_read_corpus(const char *name, void (*take)(const uint8_t *data, size_t n));
