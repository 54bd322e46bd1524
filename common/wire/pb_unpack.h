// Unpacking into an arena, which tells bytes that cannot be read from memory that is short. Private to common/wire.
#pragma once

#include "ananta.pb-c.h"
#include "common/base/arena.h"
#include "common/base/error.h"

// Unpacks a protobuf message of this kind, which lives as long as the arena. On failure it returns NULL, and sets `err`
// to ERR_NO_MEMORY, or to ERR_MALFORMED with `name` in the text.
void *pb_unpack(struct arena *a, const ProtobufCMessageDescriptor *kind, const char *name, const uint8_t *bytes,
                size_t n, struct error *err);
