// The header of a node's saved state. It detects a torn file, which could otherwise decode with some objects missing.
//
//   0 tag and length | 3 checksum | 11 bytes of the snapshot | 19 owner | 27 boot | 35 booted_ms | 43 the snapshot
//
// It is field 2000 of the message Snapshot. Numbers are little-endian. The checksum
// covers the rest of the header and the snapshot. Bytes behind the snapshot are spare room.
// Pure. Fuzz target: tests/fuzz/hostagent/fuzz_state_header.c.
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "common/base/error.h"

#define STATE_HEADER_BYTES 43

struct state_header {
	uint64_t n_bytes; // of the snapshot
	uint64_t owner; // a hash of the node that may use the file; 0: any
	uint64_t boot; // a hash of the kernel's boot ID
	uint64_t booted_ms; // the wall clock minus the uptime, which changes when the wall clock is set
};

void state_header_encode(const struct state_header *h, const uint8_t *snapshot, uint8_t out[STATE_HEADER_BYTES]);

// Reads the header, and checks the whole file against it. Returns ERR_NOT_FOUND if the file has no header, and
// ERR_MALFORMED if it is cut short or damaged.
NODISCARD int state_header_decode(const uint8_t *file, size_t n, struct state_header *ret_header);
