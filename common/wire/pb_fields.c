#include "common/wire/pb_fields.h"

#include <string.h>

#include "common/base/check.h"
#include "common/base/scope.h"
#include "common/base/yield.h"
#include "common/model/limits.h"
#include "common/model/vip.h"
#include "common/wire/pb_model.h"
#include "common/wire/pb_unknown.h"

// Returns the descriptor of the field in a message of this type. Rows and messages mostly list their fields in the same
// order, so `hint` keeps the index after the last field found.
static const ProtobufCFieldDescriptor *find_descriptor(const ProtobufCMessageDescriptor *type, const struct field *f,
                                                       unsigned *hint)
{
	const ProtobufCFieldDescriptor *d = &type->fields[*hint];
	if (*hint >= type->n_fields || strcmp(d->name, f->member) != 0)
		d = protobuf_c_message_descriptor_get_field_by_name(type, f->member);
	CHECK(d != nullptr);
	*hint = (unsigned)(d - type->fields) + 1;
	return d;
}

static bool is_wide(const ProtobufCFieldDescriptor *d)
{
	return d->type == PROTOBUF_C_TYPE_UINT64 || d->type == PROTOBUF_C_TYPE_FIXED64;
}

// ---- to a message ----

static bool fill_message(struct arena *a, const struct record *record, const void *from,
                         const ProtobufCMessageDescriptor *type, ProtobufCMessage *pb);

static bool put_addrs(struct arena *a, const struct field *f, const void *from, const ProtobufCFieldDescriptor *d,
                      ProtobufCMessage *pb)
{
	uint32_t n;
	const struct ip_addr *items = (const void *)field_items(f, from, &n);
	ProtobufCBinaryData *addrs = arena_array(a, n, sizeof *addrs);
	for (uint32_t i = 0; addrs != nullptr && i < n; i++)
		addrs[i] = pb_from_addr(&items[i]);
	*pb_count(pb, d) = n;
	*(ProtobufCBinaryData **)pb_slot(pb, d) = addrs;
	return addrs != nullptr;
}

// Adds the elements of the field's list to `pb`, each as a message.
static bool put_list(struct arena *a, const struct field *f, const void *from, const ProtobufCFieldDescriptor *d,
                     ProtobufCMessage *pb)
{
	uint32_t n;
	size_t n_made = 0;
	const ProtobufCMessageDescriptor *type = d->descriptor;
	const char *items = field_items(f, from, &n);
	ProtobufCMessage **messages = arena_array(a, n, sizeof *messages);
	char *room = arena_array(a, n, type->sizeof_message);
	if (messages == nullptr || room == nullptr)
		return false;
	for (uint32_t i = 0; i < n; i++) {
		const char *item = items + (size_t)i * f->size;
		bool is_rule = f->type == FIELD_ALLOW || f->type == FIELD_DENY;
		if (is_rule && ((const struct access_rule *)item)->allows != (f->type == FIELD_ALLOW))
			continue;
		void *message = room + n_made * type->sizeof_message;
		if (!fill_message(a, f->record, item, type, message))
			return false;
		messages[n_made++] = message;
	}
	*pb_count(pb, d) = n_made;
	*(ProtobufCMessage ***)pb_slot(pb, d) = messages;
	return true;
}

static bool put_field(struct arena *a, const struct field *f, const char *from, ProtobufCMessage *pb, unsigned *hint)
{
	if (f->type == FIELD_UNKNOWN)
		return pb_restore_fields(a, (const struct unknown_fields *)(from + f->offset), pb) == 0;
	if (f->member == nullptr)
		return true;
	const ProtobufCFieldDescriptor *d = find_descriptor(pb->descriptor, f, hint);
	const char *at = from + f->offset;
	void *to = pb_slot(pb, d);
	switch (f->type) {
	case FIELD_NUMBER:
	case FIELD_WORD:
	case FIELD_FLAG:
	case FIELD_NOT:
	case FIELD_RANGE:
		if (is_wide(d))
			*(uint64_t *)to = field_number(f, from);
		else
			*(uint32_t *)to = (uint32_t)field_number(f, from);
		return true;
	case FIELD_NAME:
	case FIELD_TEXT: *(const char **)to = at; return true;
	case FIELD_ADDR:
		if (f->is_required || !ip_addr_is_unspecified((const struct ip_addr *)at))
			*(ProtobufCBinaryData *)to = pb_from_addr((const struct ip_addr *)at);
		return true;
	case FIELD_PREFIX:
		if (!((const struct optional_prefix *)at)->is_set)
			return true;
		*(ProtobufCMessage **)to = pb_from_fields(a, &prefix_record, at, d->descriptor);
		return *(ProtobufCMessage **)to != nullptr;
	case FIELD_BYTES:
		*(ProtobufCBinaryData *)to = (ProtobufCBinaryData){ f->size, (uint8_t *)(uintptr_t)at };
		return true;
	case FIELD_BLOCK:
		if (!f->is_required && !fields_are_set(f->record, at))
			return true;
		*(ProtobufCMessage **)to = pb_from_fields(a, f->record, at, d->descriptor);
		return *(ProtobufCMessage **)to != nullptr;
	case FIELD_ADDRS: return put_addrs(a, f, from, d, pb);
	case FIELD_LIST:
	case FIELD_ALLOW:
	case FIELD_DENY:
	case FIELD_ARRAY: return put_list(a, f, from, d, pb);
	case FIELD_OWN: return f->codec->to_message(a, f, at, pb, d);
	case FIELD_UNKNOWN: break;
	}
	return false;
}

static bool fill_message(struct arena *a, const struct record *record, const void *from,
                         const ProtobufCMessageDescriptor *type, ProtobufCMessage *pb)
{
	unsigned hint = 0;
	yield_point();
	protobuf_c_message_init(type, pb);
	for (uint32_t i = 0; i < record->n_fields; i++)
		if (!put_field(a, &record->fields[i], from, pb, &hint))
			return false;
	return true;
}

ProtobufCMessage *pb_from_fields(struct arena *a, const struct record *record, const void *from,
                                 const ProtobufCMessageDescriptor *type)
{
	ProtobufCMessage *pb = arena_array(a, 1, type->sizeof_message);
	return pb != nullptr && fill_message(a, record, from, type, pb) ? pb : nullptr;
}

// ---- an upper bound of the message's size ----

static size_t list_bound(const struct field *f, const void *from)
{
	uint32_t n;
	size_t n_bytes = 0;
	const char *items = field_items(f, from, &n);
	if (f->type == FIELD_ADDRS)
		return n * (size_t)PB_ADDR_BYTES;
	for (uint32_t i = 0; i < n; i++)
		n_bytes += PB_MESSAGE_BYTES + pb_fields_bound(f->record, items + (size_t)i * f->size);
	return n_bytes;
}

static size_t field_bound(const struct field *f, const void *from)
{
	const void *at = (const char *)from + f->offset;
	switch (f->type) {
	case FIELD_NUMBER:
	case FIELD_WORD:
	case FIELD_FLAG:
	case FIELD_NOT:
	case FIELD_RANGE: return PB_TAG_BYTES + (f->size * 8u + 6) / 7; // 7 bits a byte
	case FIELD_NAME:
	case FIELD_TEXT: return PB_TAG_BYTES + 2 + strlen(at);
	case FIELD_ADDR: return PB_ADDR_BYTES;
	case FIELD_PREFIX: return PB_MESSAGE_BYTES + pb_fields_bound(&prefix_record, at);
	case FIELD_BYTES: return PB_TAG_BYTES + 2 + f->size;
	case FIELD_BLOCK: return PB_MESSAGE_BYTES + pb_fields_bound(f->record, at);
	case FIELD_LIST:
	case FIELD_ADDRS:
	case FIELD_ALLOW:
	case FIELD_ARRAY: return list_bound(f, from);
	case FIELD_DENY: return 0; // counted with those that allow
	case FIELD_UNKNOWN: return ((const struct unknown_fields *)at)->n;
	case FIELD_OWN: break;
	}
	CHECK(false); // is never asked
	return 0;
}

size_t pb_fields_bound(const struct record *record, const void *from)
{
	size_t n = 0;
	for (uint32_t i = 0; i < record->n_fields; i++)
		n += field_bound(&record->fields[i], from);
	return n;
}

// ---- from a message ----

static int take_number(const char *record, const struct field *f, uint64_t value, void *to, struct error *err)
{
	bool fits = f->size == 8 || value >> 8 * f->size == 0;
	if (!fits || (f->is_closed && (value < f->least || value > f->most)))
		return error_set(err, ERR_MALFORMED, "%s that cannot be: %s %llu", record, f->member,
		                 (unsigned long long)value);
	bool is_beyond = f->name == nullptr && f->most != 0 && value > f->most;
	field_set_number(f, to, is_beyond ? f->standard : value);
	return 0;
}

// Returns how many of n elements to read. A result above n means that the list is too long.
static size_t count_admitted(const struct field *f, size_t n)
{
	bool is_document = f->name != nullptr; // its limits are checked elsewhere
	size_t most = is_document && (f->type == FIELD_LIST || f->type == FIELD_ADDRS) ? LIMIT_DIPS_PER_VIP : f->most;
	if (most == 0 || n <= most)
		return n;
	return is_document || f->is_closed ? n + 1 : most;
}

static int take_list(const struct field *f, const ProtobufCMessage *pb, const ProtobufCFieldDescriptor *d, void *to,
                     struct error *err)
{
	const size_t n = count_admitted(f, *pb_count(pb, d));
	const void *from = *(void *const *)pb_slot(pb, d);
	if (n > *pb_count(pb, d))
		return error_set(err, ERR_MALFORMED, "%s: a list of %zu", f->member, n - 1);
	if (n == 0)
		return 0;
	char *items = field_extend(f, to, (uint32_t)n);
	if (items == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	for (size_t i = 0; i < n; i++) {
		char *item = items + i * f->size;
		if (f->type == FIELD_ADDRS)
			TRY(pb_to_addr((const ProtobufCBinaryData *)from + i, (struct ip_addr *)item, err));
		else
			TRY(pb_to_fields(((ProtobufCMessage *const *)from)[i], f->record, item, err));
		if (f->type == FIELD_ALLOW)
			((struct access_rule *)item)->allows = true;
	}
	return 0;
}

static int take_bytes(const struct field *f, const ProtobufCBinaryData *from, char *to, struct error *err)
{
	if (from->len != f->size)
		return error_set(err, ERR_MALFORMED, "%s: %zu bytes", f->member, from->len);
	memcpy(to, from->data, f->size);
	return 0;
}

static int take_field(const char *record, const struct field *f, const ProtobufCMessage *pb, char *to, unsigned *hint,
                      struct error *err)
{
	if (f->type == FIELD_UNKNOWN)
		return pb_keep_fields(pb, (struct unknown_fields *)(to + f->offset), err);
	if (f->member == nullptr)
		return 0;
	const ProtobufCFieldDescriptor *d = find_descriptor(pb->descriptor, f, hint);
	const void *from = pb_slot(pb, d);
	char *at = to + f->offset;
	switch (f->type) {
	case FIELD_NUMBER:
	case FIELD_WORD:
	case FIELD_FLAG:
	case FIELD_NOT:
	case FIELD_RANGE:
		return take_number(record, f, is_wide(d) ? *(const uint64_t *)from : *(const uint32_t *)from, to, err);
	case FIELD_NAME:
	case FIELD_TEXT: return pb_to_text(*(char *const *)from, at, f->size, f->member, err);
	case FIELD_ADDR:
		return f->is_required ? pb_to_addr(from, (struct ip_addr *)at, err)
		                      : pb_to_addr_or_none(from, (struct ip_addr *)at, err);
	case FIELD_PREFIX:
		if (*(ProtobufCMessage *const *)from == nullptr)
			return 0;
		((struct optional_prefix *)at)->is_set = true;
		return pb_to_fields(*(ProtobufCMessage *const *)from, &prefix_record, at, err);
	case FIELD_BYTES: return take_bytes(f, from, at, err);
	case FIELD_BLOCK:
		if (*(ProtobufCMessage *const *)from == nullptr)
			return f->is_closed ? error_set(err, ERR_MALFORMED, "%s: is missing", f->member) : 0;
		return pb_to_fields(*(ProtobufCMessage *const *)from, f->record, at, err);
	case FIELD_LIST:
	case FIELD_ADDRS:
	case FIELD_ALLOW:
	case FIELD_DENY:
	case FIELD_ARRAY: return take_list(f, pb, d, to, err);
	case FIELD_OWN: return f->codec->from_message(f, pb, d, at, err);
	case FIELD_UNKNOWN: break;
	}
	return 0;
}

int pb_to_fields(const ProtobufCMessage *pb, const struct record *record, void *to, struct error *err)
{
	unsigned hint = 0;
	yield_point();
	for (uint32_t i = 0; i < record->n_fields; i++)
		TRY(take_field(record->name, &record->fields[i], pb, to, &hint, err));
	return 0;
}
