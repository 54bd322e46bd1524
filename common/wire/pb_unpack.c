#include "common/wire/pb_unpack.h"

struct unpacking {
	struct arena *arena;
	bool is_short; // of memory
};

static void *allocate(void *user, size_t size)
{
	struct unpacking *u = user;
	void *p = arena_array(u->arena, size, 1);
	u->is_short = u->is_short || p == nullptr;
	return p;
}

static void leave_to_arena(void *user, void *p)
{
	(void)user;
	(void)p;
}

void *pb_unpack(struct arena *a, const ProtobufCMessageDescriptor *kind, const char *name, const uint8_t *bytes,
                size_t n, struct error *err)
{
	struct unpacking u = { .arena = a };
	ProtobufCAllocator allocator = { .alloc = allocate, .free = leave_to_arena, .allocator_data = &u };
	void *pb = protobuf_c_message_unpack(kind, &allocator, n, bytes);
	if (pb != nullptr)
		return pb;
	if (u.is_short)
		error_set(err, ERR_NO_MEMORY, "out of memory");
	else
		error_set(err, ERR_MALFORMED, "%s that cannot be read", name);
	return nullptr;
}
