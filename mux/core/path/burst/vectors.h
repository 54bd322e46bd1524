// Chooses the instruction set of the burst path. All choices give the same bytes, so the muxes of a pool may differ.
#pragma once

#include "common/base/error.h"
#include "mux/core/path/burst/burst_path.h"

// Returns "avx2", "avx512" or "off".
const char *vectors_name(enum mux_vectors vectors);

// Parses a name that vectors_name returns, or "auto", which stands for vectors_best. Returns false for any other.
bool vectors_parse(const char *name, enum mux_vectors *ret_vectors);

bool vectors_can_run(enum mux_vectors vectors);
enum mux_vectors vectors_best(void);

// Returns `wanted` if this CPU can run it, or else the next slower choice that it can run.
enum mux_vectors vectors_at_most(enum mux_vectors wanted);

// Returns the fastest choice, up to `wanted`, that this CPU can run and that passes its self-test.
enum mux_vectors vectors_choose(enum mux_vectors wanted);

// Runs lanes_check on a variant that this CPU can run. It exists only on x86-64.
NODISCARD int lanes_check_variant(enum mux_vectors vectors);
