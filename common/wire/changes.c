#include "common/wire/changes.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/model/replay/old_schemas.h"
#include "common/wire/pb_model.h"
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
enum { CHECK_BYTES = 4096 };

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

// ---- a few objects at a time ----

enum { OBJECTS_FIELD = 3, BATCH_OBJECTS = 64 };

struct output {
	uint8_t *bytes;
	size_t n;
	size_t capacity;
};

// Returns the place of n more bytes. NULL: out of memory.
static uint8_t *extend(struct output *out, size_t n)
{
	if (out->n + n >= out->capacity) {
		const size_t capacity = 2 * (out->n + n) + 1;
		uint8_t *bytes = memory_resize(out->bytes, capacity, 1);
		if (bytes == NULL)
			return NULL;
		out->bytes = bytes;
		out->capacity = capacity;
	}
	out->n += n;
	return out->bytes + out->n - n;
}

static int append_bytes(struct output *out, const uint8_t *bytes, size_t n)
{
	uint8_t *at = extend(out, n);
	if (at == NULL)
		return ERR_NO_MEMORY;
	memcpy(at, bytes, n);
	return 0;
}

// The number of the field that the bytes begin with, and its length. What is no field counts as number 0, up to the end.
static uint64_t next_field(const uint8_t *bytes, size_t n, size_t *ret_n)
{
	const size_t n_field = pb_field_bytes(bytes, n);
	uint64_t key = 0;
	for (size_t i = 0; i < n_field && (i == 0 || bytes[i - 1] >= 0x80); i++)
		key |= (uint64_t)(bytes[i] & 0x7f) << 7 * i;
	*ret_n = n_field != 0 ? n_field : n;
	return key >> 3;
}

static int append_batch(struct output *out, const struct change_list *batch)
{
	struct arena a;
	Ananta__Snapshot pb = ANANTA__SNAPSHOT__INIT;
	arena_init(&a);
	pb.n_objects = batch->n;
	pb.objects = pb_from_changes(&a, batch);
	uint8_t *at = pb.objects != NULL ? extend(out, ananta__snapshot__get_packed_size(&pb)) : NULL;
	if (at != NULL)
		ananta__snapshot__pack(&pb, at);
	arena_fini(&a);
	return at != NULL ? 0 : ERR_NO_MEMORY;
}

static int append_objects(struct output *out, const struct store *store)
{
	struct store_cursor cursor = { 0 };
	struct change_list batch = { .n = BATCH_OBJECTS, .items = memory_array(BATCH_OBJECTS, sizeof *batch.items) };
	int code = batch.items != NULL ? 0 : ERR_NO_MEMORY;
	while (code == 0 && batch.n == BATCH_OBJECTS) {
		batch.n = 0;
		while (batch.n < BATCH_OBJECTS && store_walk(store, &cursor, &batch.items[batch.n]))
			batch.n++;
		code = append_batch(out, &batch);
	}
	memory_free(batch.items);
	return code;
}

// Fields stand in the order of their numbers, since replicas of different versions compare digests of these bytes.
int snapshot_encode_store(const struct store *objects, const struct state_snapshot *rest, uint8_t **ret_bytes,
                          size_t *ret_n)
{
	struct state_snapshot others = *rest;
	struct output out = { 0 };
	uint8_t *bytes;
	size_t n;
	size_t n_head = 0;
	others.objects = (struct change_list){ 0 };
	if (snapshot_encode(&others, &bytes, &n) != 0)
		return ERR_NO_MEMORY;
	for (size_t n_field; n_head < n && next_field(bytes + n_head, n - n_head, &n_field) < OBJECTS_FIELD;)
		n_head += n_field;
	const bool ok = append_bytes(&out, bytes, n_head) == 0 && append_objects(&out, objects) == 0 &&
	                append_bytes(&out, bytes + n_head, n - n_head) == 0;
	memory_free(bytes);
	if (!ok) {
		memory_free(out.bytes);
		return ERR_NO_MEMORY;
	}
	*ret_bytes = out.bytes;
	*ret_n = out.n;
	return 0;
}

int snapshot_decode_rest(const uint8_t *bytes, size_t n, struct state_snapshot *ret_rest, struct error *err)
{
	struct output rest = { 0 };
	int code = 0;
	for (size_t at = 0, n_field; code == 0 && at < n; at += n_field)
		if (next_field(bytes + at, n - at, &n_field) != OBJECTS_FIELD)
			code = append_bytes(&rest, bytes + at, n_field);
	code =
		code == 0 ? snapshot_decode(rest.bytes, rest.n, ret_rest, err) : error_set(err, ERR_NO_MEMORY, "out of memory");
	memory_free(rest.bytes);
	return code;
}

static int take_batch(const uint8_t *bytes, size_t n, snapshot_take_fn take, void *user, struct error *err)
{
	struct arena a;
	struct change_list batch = { 0 };
	arena_init(&a);
	const Ananta__Snapshot *pb = pb_unpack(&a, &ananta__snapshot__descriptor, "a snapshot", bytes, n, err);
	int code = pb == NULL ? err->code : pb_to_changes(pb->objects, pb->n_objects, &batch, err);
	arena_fini(&a);
	for (uint32_t i = 0; code == 0 && take != NULL && i < batch.n; i++)
		if (take(&batch.items[i], user) != 0)
			code = error_set(err, ERR_NO_MEMORY, "out of memory");
	change_list_fini(&batch);
	return code;
}

int snapshot_decode_objects(const uint8_t *bytes, size_t n, snapshot_take_fn take, void *user, struct error *err)
{
	struct error why = { 0 };
	int code = 0;
	for (size_t at = 0, n_field = 0; code == 0 && at < n;) {
		const size_t first = at;
		for (int i = 0; i < BATCH_OBJECTS && at < n && next_field(bytes + at, n - at, &n_field) == OBJECTS_FIELD; i++)
			at += n_field;
		if (at == first)
			at += n_field;
		else
			code = take_batch(bytes + first, at - first, take, user, &why);
	}
	if (code != 0 && err != NULL)
		*err = why;
	return code;
}

static int put_object(struct change *c, void *store)
{
	return store_apply(store, c);
}

int snapshot_decode_store(const uint8_t *bytes, size_t n, struct store *store, struct state_snapshot *ret_rest,
                          struct error *err)
{
	struct state_snapshot rest = { 0 };
	int code = snapshot_decode_rest(bytes, n, &rest, err);
	if (code == 0)
		code = snapshot_decode_objects(bytes, n, put_object, store, err);
	if (code != 0) {
		state_snapshot_fini(&rest);
		store_fini(store);
		return code;
	}
	store->version = rest.version;
	*ret_rest = rest;
	return 0;
}

// ---- sizes ----

static size_t history_bytes(const struct vip_history *h)
{
	enum { NUMBERS_BYTES = 2 * (PB_TAG_BYTES + 10), MEMBER_BYTES = PB_ADDR_BYTES + 2 * 5 };
	size_t n = h->n_gone + h->n_silent + PB_MESSAGE_BYTES + PB_ADDR_BYTES;
	if (h->n_keepers > 0 || h->weight != 0) // the bits of keepers fit into what MEMBER_BYTES has to spare
		n += NUMBERS_BYTES;
	if (h->n_wanted > 0) // they need not be members
		n += NUMBERS_BYTES + h->n_wanted * (size_t)MEMBER_BYTES;
	for (uint32_t i = 0; i < h->n_endpoints; i++) {
		n += PB_MESSAGE_BYTES + 2 * NUMBERS_BYTES;
		if (h->endpoints[i].n_merged > 0)
			n += 3 * PB_MESSAGE_BYTES + h->endpoints[i].n_merged * (size_t)MEMBER_BYTES;
		for (uint32_t k = 0; k < h->endpoints[i].n_merged; k++)
			n += bucket_set_size(&h->endpoints[i].merged[k].buckets) * (size_t)MEMBER_BYTES;
		if (h->endpoints[i].n_idle_instances > 0)
			n += 2 * PB_MESSAGE_BYTES + h->endpoints[i].n_idle_instances * (size_t)(2 * 3);
		if (h->endpoints[i].n_starts > 0)
			n += 4 * PB_MESSAGE_BYTES + h->endpoints[i].n_starts * (size_t)(MEMBER_BYTES + 10);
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
	if (c->key.kind == OBJECT_VIP && c->vip->announced.is_by_pool)
		n += PB_MESSAGE_BYTES + pb_fields_bound(&vip_announcement_record, &c->vip->announced);
	return n + pb_fields_bound(type->record, object);
}
