// An agent's ledger of usage as bytes, for its files. Fuzz target: tests/fuzz/usage_ledger.
// Threads: any.
#pragma once

#include <stddef.h>

#include "common/base/error.h"
#include "common/model/usage.h"

// Encodes the ledger into memory that the caller frees with memory_free. Returns ERR_NO_MEMORY if out of memory.
NODISCARD int usage_ledger_encode(const struct usage_ledger *ledger, uint8_t **ret_bytes, size_t *ret_n);

// Decodes a ledger, whose lists the caller frees. Returns ERR_MALFORMED or ERR_NO_MEMORY.
NODISCARD int usage_ledger_decode(const uint8_t *bytes, size_t n, struct usage_ledger *ret_ledger, struct error *err);
