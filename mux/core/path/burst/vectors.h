// Chooses the instruction set of the burst path. All choices give the same bytes, so the muxes of a pool may differ.
#pragma once

#include "common/base/error.h"
#include "mux/core/path/burst/lanes.h"

// "avx2", "avx512" or "off".
const char *vectors_name(enum mux_vectors vectors);

// Also accepts "auto", which is vectors_best. Returns false for an unknown name.
bool vectors_parse(const char *name, enum mux_vectors *ret_vectors);

bool vectors_can_run(enum mux_vectors vectors);
enum mux_vectors vectors_best(void);

// Compares each stage with the scalar functions on some thousand frames. ERR_INVALID: they differ. ERR_NO_MEMORY.
NODISCARD int vectors_check(const struct lanes *lanes);

// `wanted` if this CPU can run it and it passes vectors_check, or else the next slower choice that does.
enum mux_vectors vectors_choose(enum mux_vectors wanted);
