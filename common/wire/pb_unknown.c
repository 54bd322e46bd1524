#include "common/wire/pb_unknown.h"

#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/wire/pb_model.h"

enum place { IN_VIP, IN_SNAT, IN_ENDPOINT, IN_PROBE, IN_DIP };

// One field; its `n` bytes follow. No padding: it is compared as bytes.
struct unknown_field {
	uint32_t place;
	uint32_t protocol; // of the endpoint
	uint32_t port;
	struct ip_addr dip;
	uint32_t order; // in its message
	uint32_t tag;
	uint32_t wire_type;
	uint32_t n;
};

_Static_assert(sizeof(struct unknown_field) == 7 * 4 + 16, "no padding");

struct found {
	struct unknown_field field;
	const uint8_t *bytes;
};

// ---- keeping ----

static int refuse_number_0(struct error *err)
{
	return error_set(err, ERR_MALFORMED, "a field with the invalid number 0");
}

struct collection {
	struct found *items; // NULL: they are only counted
	uint32_t n;
	size_t n_bytes;
	bool has_number_0;
};

static void collect(struct collection *c, const ProtobufCMessage *pb, const struct unknown_field *where)
{
	for (unsigned i = 0; i < pb->n_unknown_fields; i++) {
		const ProtobufCMessageUnknownField *f = &pb->unknown_fields[i];
		if (c->items != NULL) {
			struct found *item = &c->items[c->n];
			*item = (struct found){ .field = *where, .bytes = f->data };
			item->field.order = i;
			item->field.tag = f->tag;
			item->field.wire_type = f->wire_type;
			item->field.n = (uint32_t)f->len;
		}
		c->has_number_0 = c->has_number_0 || f->tag == 0;
		c->n++;
		c->n_bytes += sizeof(struct unknown_field) + f->len;
	}
}

static void collect_endpoint(struct collection *c, const Ananta__Endpoint *e)
{
	struct unknown_field where = { .place = IN_ENDPOINT, .protocol = e->protocol, .port = e->port };
	collect(c, &e->base, &where);
	where.place = IN_PROBE;
	if (e->probe != NULL)
		collect(c, &e->probe->base, &where);
	where.place = IN_DIP;
	for (size_t i = 0; i < e->n_dips; i++)
		if (e->dips[i]->base.n_unknown_fields > 0 &&
		    pb_to_addr(&e->dips[i]->dip, &where.dip, &(struct error){ 0 }) == 0)
			collect(c, &e->dips[i]->base, &where);
}

static void collect_all(struct collection *c, const Ananta__VipConfig *pb)
{
	c->n = 0;
	c->n_bytes = 0;
	collect(c, &pb->base, &(struct unknown_field){ .place = IN_VIP });
	if (pb->snat != NULL)
		collect(c, &pb->snat->base, &(struct unknown_field){ .place = IN_SNAT });
	for (size_t i = 0; i < pb->n_endpoints; i++)
		collect_endpoint(c, pb->endpoints[i]);
}

// Message by message, in any order that is always the same; within one as they came.
static int compare_found(const void *a, const void *b)
{
	const struct unknown_field *x = &((const struct found *)a)->field;
	const struct unknown_field *y = &((const struct found *)b)->field;
	int order = memcmp(x, y, offsetof(struct unknown_field, order));
	if (order != 0)
		return order;
	return x->order < y->order ? -1 : x->order > y->order;
}

int pb_keep_unknown(const Ananta__VipConfig *pb, struct vip_config *vip, struct error *err)
{
	struct collection c = { 0 };
	collect_all(&c, pb);
	if (c.n == 0)
		return 0;
	if (c.has_number_0)
		return refuse_number_0(err);
	c.items = memory_array(c.n, sizeof *c.items);
	uint8_t *bytes = memory_array(c.n_bytes, 1);
	if (c.items == NULL || bytes == NULL) {
		memory_free(c.items);
		memory_free(bytes);
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	}
	collect_all(&c, pb);
	qsort(c.items, c.n, sizeof *c.items, compare_found);
	vip->unknown = bytes;
	vip->n_unknown = (uint32_t)c.n_bytes;
	for (uint32_t i = 0; i < c.n; i++) {
		memcpy(bytes, &c.items[i].field, sizeof c.items[i].field);
		bytes += sizeof c.items[i].field;
		if (c.items[i].field.n > 0)
			memcpy(bytes, c.items[i].bytes, c.items[i].field.n);
		bytes += c.items[i].field.n;
	}
	memory_free(c.items);
	return 0;
}

// ---- restoring ----

static ProtobufCMessage *find_in_endpoint(const Ananta__Endpoint *e, const struct unknown_field *f)
{
	if (f->place == IN_ENDPOINT)
		return (ProtobufCMessage *)&e->base;
	if (f->place == IN_PROBE)
		return e->probe != NULL ? &e->probe->base : NULL;
	ProtobufCBinaryData dip = pb_from_addr(&f->dip);
	for (size_t i = 0; i < e->n_dips; i++)
		if (e->dips[i]->dip.len == dip.len && memcmp(e->dips[i]->dip.data, dip.data, dip.len) == 0)
			return &e->dips[i]->base;
	return NULL;
}

static ProtobufCMessage *find_message(Ananta__VipConfig *pb, const struct unknown_field *f)
{
	if (f->place == IN_VIP)
		return &pb->base;
	if (f->place == IN_SNAT)
		return pb->snat != NULL ? &pb->snat->base : NULL;
	for (size_t i = 0; i < pb->n_endpoints; i++)
		if (pb->endpoints[i]->protocol == f->protocol && pb->endpoints[i]->port == f->port)
			return find_in_endpoint(pb->endpoints[i], f);
	return NULL;
}

// The fields of one message lie side by side: `room` is where they are put.
static void restore(ProtobufCMessage *pb, const struct unknown_field *f, const uint8_t *bytes,
                    ProtobufCMessageUnknownField *room)
{
	if (pb->n_unknown_fields == 0)
		pb->unknown_fields = room;
	*room = (ProtobufCMessageUnknownField){ .tag = f->tag, .wire_type = f->wire_type, .len = f->n };
	room->data = (uint8_t *)bytes;
	pb->n_unknown_fields++;
}

int pb_restore_unknown(struct arena *a, const struct vip_config *vip, Ananta__VipConfig *pb)
{
	struct unknown_field f;
	if (vip->n_unknown == 0)
		return 0;
	ProtobufCMessageUnknownField *fields = arena_array(a, vip->n_unknown / sizeof f, sizeof *fields);
	if (fields == NULL)
		return ERR_NO_MEMORY;
	for (size_t at = 0; at < vip->n_unknown; at += sizeof f + f.n) {
		memcpy(&f, vip->unknown + at, sizeof f);
		ProtobufCMessage *message = find_message(pb, &f);
		if (message != NULL)
			restore(message, &f, vip->unknown + at + sizeof f, fields++);
	}
	return 0;
}

// ---- of objects that are plain values ----

// As they stand in a message: a key of field number and type, then the value.
enum { KEY_BYTES_MAX = 5, TYPE_BITS = 3 };

static size_t put_key(uint8_t *at, const ProtobufCMessageUnknownField *f)
{
	uint64_t key = (uint64_t)f->tag << TYPE_BITS | f->wire_type;
	size_t n = 0;
	for (; key >= 0x80; key >>= 7)
		at[n++] = (uint8_t)(key | 0x80);
	at[n++] = (uint8_t)key;
	return n;
}

int pb_keep_fields(const ProtobufCMessage *pb, struct unknown_fields *ret_fields, struct error *err)
{
	struct unknown_fields *u = ret_fields;
	u->n = 0;
	for (unsigned i = 0; i < pb->n_unknown_fields; i++) {
		const ProtobufCMessageUnknownField *f = &pb->unknown_fields[i];
		uint8_t key[KEY_BYTES_MAX];
		if (f->tag == 0)
			return refuse_number_0(err);
		size_t n = put_key(key, f);
		if (f->len > sizeof u->bytes - u->n || n > sizeof u->bytes - u->n - f->len)
			continue;
		memcpy(u->bytes + u->n, key, n);
		if (f->len > 0)
			memcpy(u->bytes + u->n + n, f->data, f->len);
		u->n = (uint8_t)(u->n + n + f->len);
	}
	return 0;
}

// Of a number at the beginning of so many bytes; 0: there is none.
static size_t read_number(const uint8_t *bytes, size_t n, uint64_t *ret_value)
{
	*ret_value = 0;
	for (size_t i = 0; i < n && i < 10; i++) {
		*ret_value |= (uint64_t)(bytes[i] & 0x7f) << 7 * i;
		if (bytes[i] < 0x80)
			return i + 1;
	}
	return 0;
}

static size_t value_bytes(uint32_t type, const uint8_t *bytes, size_t n)
{
	uint64_t value;
	size_t n_number = read_number(bytes, n, &value);
	switch (type) {
	case PROTOBUF_C_WIRE_TYPE_VARINT: return n_number;
	case PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED: return n_number + (size_t)value;
	case PROTOBUF_C_WIRE_TYPE_64BIT: return 8;
	default: return 4;
	}
}

size_t pb_field_bytes(const uint8_t *bytes, size_t n)
{
	uint64_t key;
	size_t n_key = read_number(bytes, n, &key);
	size_t n_value = n_key == 0 ? 0 : value_bytes(key & 7, bytes + n_key, n - n_key);
	return n_value == 0 || n_value > n - n_key ? 0 : n_key + n_value;
}

int pb_restore_fields(struct arena *a, const struct unknown_fields *fields, ProtobufCMessage *pb)
{
	if (fields->n == 0)
		return 0;
	pb->unknown_fields = arena_array(a, fields->n / 2, sizeof *pb->unknown_fields); // none is shorter
	if (pb->unknown_fields == NULL)
		return ERR_NO_MEMORY;
	uint64_t key;
	for (size_t at = 0; at < fields->n;) {
		at += read_number(fields->bytes + at, fields->n - at, &key);
		ProtobufCMessageUnknownField *f = &pb->unknown_fields[pb->n_unknown_fields++];
		*f = (ProtobufCMessageUnknownField){ .tag = (uint32_t)(key >> TYPE_BITS), .wire_type = key & 7 };
		f->data = (uint8_t *)fields->bytes + at;
		f->len = value_bytes(f->wire_type, f->data, fields->n - at);
		at += f->len;
	}
	return 0;
}
