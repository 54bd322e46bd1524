// Messages by the rows of common/model/fields.h: each field of a struct stands in its message under the same name. Types, numbers and order there are
// those of proto/ananta.proto. Private to common/wire.
#pragma once

#include "ananta.pb-c.h"
#include "common/base/arena.h"
#include "common/model/fields.h"

// How a member stands in its message that is no plain value (FIELD_OWN). `d` says where the field is in the message.
struct pb_codec {
	bool (*to_message)(struct arena *a, const struct field *f, const void *member, ProtobufCMessage *pb,
	                   const ProtobufCFieldDescriptor *d); // false: memory is short
	int (*from_message)(const struct field *f, const ProtobufCMessage *pb, const ProtobufCFieldDescriptor *d,
	                    void *member, struct error *err);
};

// Returns the address of a field in a protobuf message.
static inline void *pb_slot(const ProtobufCMessage *pb, const ProtobufCFieldDescriptor *d)
{
	return (char *)(uintptr_t)pb + d->offset;
}

// Returns the address of a repeated field's element count in a protobuf message.
static inline size_t *pb_count(const ProtobufCMessage *pb, const ProtobufCFieldDescriptor *d)
{
	return (size_t *)((char *)(uintptr_t)pb + d->quantifier_offset);
}

// Builds a protobuf message of this type from the fields of `from` that the rows describe. The message borrows from
// `from`. Returns NULL if out of memory.
ProtobufCMessage *pb_from_fields(struct arena *a, const struct record *record, const void *from,
                                 const ProtobufCMessageDescriptor *type);

// Copies a protobuf message into the zeroed struct `to`. Lists are allocated, and must be freed after a failure too.
// Returns ERR_MALFORMED for a value that the struct cannot hold, or ERR_NO_MEMORY. Ranges are not checked, since
// programs of a later version may have wider ones.
NODISCARD int pb_to_fields(const ProtobufCMessage *pb, const struct record *record, void *to, struct error *err);

// Returns an upper bound on the encoded size of the message for `from`, without the message's own tag and length.
size_t pb_fields_bound(const struct record *record, const void *from);

enum {
	PB_TAG_BYTES = 2, // of field numbers below 2048
	PB_MESSAGE_BYTES = PB_TAG_BYTES + 5, // and the length of a message
	PB_ADDR_BYTES = PB_TAG_BYTES + 1 + 16,
};
