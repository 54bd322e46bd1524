// Chooses the instruction set of the burst path. All choices give the same bytes, so the muxes of a pool may differ.
#pragma once

#include "common/base/error.h"
#include "mux/core/path/burst/burst_path.h"

// "avx2", "avx512" or "off".
const char *vectors_name(enum mux_vectors vectors);

// Also accepts "auto", which is vectors_best. Returns false for an unknown name.
bool vectors_parse(const char *name, enum mux_vectors *ret_vectors);

bool vectors_can_run(enum mux_vectors vectors);
enum mux_vectors vectors_best(void);

// `wanted` if this CPU can run it, or else the next slower choice that it can.
enum mux_vectors vectors_at_most(enum mux_vectors wanted);

// The same, but the choice must also pass its self-test.
enum mux_vectors vectors_choose(enum mux_vectors wanted);

// lanes_check of a variant that this CPU can run. Only x86-64 has it.
NODISCARD int lanes_check_variant(enum mux_vectors vectors);
