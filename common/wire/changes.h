// Raft entries and snapshots of the replicated state as bytes (proto/ananta.proto: Command, Snapshot).
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "common/base/error.h"
#include "common/model/objects/command.h"
#include "common/model/objects/store.h"

#define SNAPSHOT_FORMAT 1

// Memory of the caller's to free with memory_free. ERR_NO_MEMORY.
NODISCARD int command_encode(const struct state_command *command, uint8_t **ret_bytes, size_t *ret_n);

// ERR_MALFORMED, ERR_NO_MEMORY; *ret_command is the caller's to finish on success only.
NODISCARD int command_decode(const uint8_t *bytes, size_t n, struct state_command *ret_command, struct error *err);

NODISCARD int snapshot_encode(const struct state_snapshot *snapshot, uint8_t **ret_bytes, size_t *ret_n);

// ERR_VERSION for a format of a newer program.
NODISCARD int snapshot_decode(const uint8_t *bytes, size_t n, struct state_snapshot *ret_snapshot, struct error *err);

// The following make and read the same bytes without a list of all objects, which takes several times the memory of a store.

// `objects` may be a view. rest->objects is ignored.
NODISCARD int snapshot_encode_store(const struct store *objects, const struct state_snapshot *rest, uint8_t **ret_bytes,
                                    size_t *ret_n);

// Decodes everything but the objects.
NODISCARD int snapshot_decode_rest(const uint8_t *bytes, size_t n, struct state_snapshot *ret_rest, struct error *err);

// Decodes the objects, in their order. `take` may move out what a change owns, and fails only for want of memory; NULL drops them.
typedef int (*snapshot_take_fn)(struct change *c, void *user);
NODISCARD int snapshot_decode_objects(const uint8_t *bytes, size_t n, snapshot_take_fn take, void *user,
                                      struct error *err);

// Does both, and puts the objects and their version into an empty store, which may keep its DIPs brief. A failure leaves it empty.
NODISCARD int snapshot_decode_store(const uint8_t *bytes, size_t n, struct store *store,
                                    struct state_snapshot *ret_rest, struct error *err);

// Could snapshot_decode read it? Of bytes that snapshot_encode has made, here or in another program: in a third of the time, and next to no
// memory. *ret_schema: that which it says, also when objects of it cannot be read. ERR_MALFORMED, ERR_VERSION, ERR_NO_MEMORY.
NODISCARD int snapshot_check(const uint8_t *bytes, size_t n, uint32_t *ret_schema, struct error *err);

// About how many bytes a change takes in a message: for cutting updates into parts. Never less than it does.
size_t change_encoded_bytes(const struct change *c);

// The same for a lease.
#define LEASE_ENCODED_BYTES 88
