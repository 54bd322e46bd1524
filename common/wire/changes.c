#include "common/wire/changes.h"

#include "common/base/memory.h"
#include "common/model/schema.h"
#include "common/wire/pb_unknown.h"
#include "common/wire/pb_unpack.h"
#include "common/wire/records.h"

static int pack(const ProtobufCMessage *pb, uint8_t **ret_bytes, size_t *ret_n)
{
	size_t n = protobuf_c_message_get_packed_size(pb);
	uint8_t *bytes = memory_array(n, 1);
	if (bytes == NULL)
		return ERR_NO_MEMORY;
	protobuf_c_message_pack(pb, bytes);
	*ret_bytes = bytes;
	*ret_n = n;
	return 0;
}

int command_encode(const struct state_command *command, uint8_t **ret_bytes, size_t *ret_n)
{
	struct arena a;
	arena_init(&a);
	const ProtobufCMessage *pb = pb_from_fields(&a, &command_record, command, &ananta__command__descriptor);
	int code = pb != NULL ? pack(pb, ret_bytes, ret_n) : ERR_NO_MEMORY;
	arena_fini(&a);
	return code;
}

int command_decode(const uint8_t *bytes, size_t n, struct state_command *ret_command, struct error *err)
{
	struct arena a;
	struct state_command command = { 0 };
	struct error why = { 0 };
	arena_init(&a);
	const ProtobufCMessage *pb = pb_unpack(&a, &ananta__command__descriptor, "a command", bytes, n, &why);
	int code = pb == NULL ? why.code : pb_to_fields(pb, &command_record, &command, &why);
	arena_fini(&a);
	if (code != 0 && err != NULL)
		*err = why;
	if (code != 0) {
		state_command_fini(&command);
		return code;
	}
	*ret_command = command;
	return 0;
}

int snapshot_encode(const struct state_snapshot *snapshot, uint8_t **ret_bytes, size_t *ret_n)
{
	struct arena a;
	arena_init(&a);
	void *pb = pb_from_fields(&a, &snapshot_record, snapshot, &ananta__snapshot__descriptor);
	if (pb != NULL)
		((Ananta__Snapshot *)pb)->format = SNAPSHOT_FORMAT;
	int code = pb != NULL ? pack(pb, ret_bytes, ret_n) : ERR_NO_MEMORY;
	arena_fini(&a);
	return code;
}

static int decode_snapshot(const Ananta__Snapshot *pb, struct state_snapshot *snapshot, struct error *err)
{
	if (pb->format != SNAPSHOT_FORMAT)
		return error_set(err, ERR_VERSION, "a snapshot of format %u; this program reads format %u", pb->format,
		                 SNAPSHOT_FORMAT);
	int code = pb_to_fields(&pb->base, &snapshot_record, snapshot, err);
	if (snapshot->schema == 0)
		snapshot->schema = SCHEMA_FIRST;
	return code;
}

// ---- checking ----

// A message cut between its fields is several messages: so the structs of a large state are never in memory all at once, which is what takes
// the time.
enum { CHECK_BYTES = 65536 };

static size_t piece_bytes(const uint8_t *bytes, size_t n)
{
	size_t end = 0;
	while (end < n && end < CHECK_BYTES) {
		size_t field = pb_field_bytes(bytes + end, n - end);
		if (field == 0)
			return n; // for the decoder to refuse
		end += field;
	}
	return end;
}

static int check_piece(const uint8_t *bytes, size_t n, bool is_first, uint32_t *schema, struct error *err)
{
	struct arena a;
	struct state_snapshot piece = { 0 };
	arena_init(&a);
	Ananta__Snapshot *pb = pb_unpack(&a, &ananta__snapshot__descriptor, "a snapshot", bytes, n, err);
	int code = pb == NULL ? err->code : 0;
	if (pb != NULL && pb->schema != 0)
		*schema = pb->schema;
	if (pb != NULL && !is_first) // it stands in front
		pb->format = SNAPSHOT_FORMAT;
	if (code == 0)
		code = decode_snapshot(pb, &piece, err);
	state_snapshot_fini(&piece);
	arena_fini(&a);
	return code;
}

int snapshot_check(const uint8_t *bytes, size_t n, uint32_t *ret_schema, struct error *err)
{
	struct error first = { 0 };
	*ret_schema = SCHEMA_FIRST;
	size_t at = 0;
	do {
		struct error why = { 0 };
		size_t n_piece = piece_bytes(bytes + at, n - at);
		if (check_piece(bytes + at, n_piece, at == 0, ret_schema, &why) != 0 && first.code == 0)
			first = why;
		at += n_piece;
	} while (at < n && first.code != ERR_NO_MEMORY);
	if (first.code != 0 && err != NULL)
		*err = first;
	return first.code;
}

int snapshot_decode(const uint8_t *bytes, size_t n, struct state_snapshot *ret_snapshot, struct error *err)
{
	struct arena a;
	struct state_snapshot snapshot = { 0 };
	struct error why = { 0 };
	arena_init(&a);
	const Ananta__Snapshot *pb = pb_unpack(&a, &ananta__snapshot__descriptor, "a snapshot", bytes, n, &why);
	int code = pb == NULL ? why.code : decode_snapshot(pb, &snapshot, &why);
	arena_fini(&a);
	if (code != 0 && err != NULL)
		*err = why;
	if (code != 0) {
		state_snapshot_fini(&snapshot);
		return code;
	}
	*ret_snapshot = snapshot;
	return 0;
}

static size_t history_bytes(const struct vip_history *h)
{
	enum { NUMBERS_BYTES = 2 * (PB_TAG_BYTES + 10), MEMBER_BYTES = PB_ADDR_BYTES + 2 * 5 };
	size_t n = h->n_gone + h->n_silent + PB_MESSAGE_BYTES + PB_ADDR_BYTES;
	if (h->n_keepers > 0 || h->weight != 0) // the bits of keepers fit into what MEMBER_BYTES has to spare
		n += NUMBERS_BYTES;
	for (uint32_t i = 0; i < h->n_endpoints; i++) {
		n += PB_MESSAGE_BYTES + 2 * NUMBERS_BYTES;
		if (h->endpoints[i].n_starts > 0)
			n += 3 * PB_MESSAGE_BYTES + h->endpoints[i].n_starts * (size_t)(MEMBER_BYTES + 10);
		for (uint32_t g = 0; g < h->endpoints[i].n_generations; g++)
			n += 3 * PB_MESSAGE_BYTES + NUMBERS_BYTES + h->endpoints[i].generations[g].n_members * (size_t)MEMBER_BYTES;
	}
	return n;
}

size_t change_encoded_bytes(const struct change *c)
{
	const struct object_type *type = object_type_of(c->key.kind);
	const void *object = type->size == 0 ? c->owned : change_object(c);
	size_t n = 3 * PB_MESSAGE_BYTES + PB_ADDR_BYTES + NAME_BYTES; // with the key
	if (c->is_delete)
		return n;
	if (c->key.kind == OBJECT_HISTORY)
		return n + history_bytes(c->history);
	if (c->key.kind == OBJECT_VIP)
		n += c->vip->n_unknown; // no less than they take
	return n + pb_fields_bound(type->record, object);
}
