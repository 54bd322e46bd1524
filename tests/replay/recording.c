#include "tests/replay/recording.h"

#include "ananta.pb-c.h"
#include "common/base/check.h"
#include "common/base/hash.h"
#include "common/base/memory.h"
#include "common/model/schema.h"

// ---- digests ----
//
// A digest covers the fields of the encoded snapshot, so it knows nothing of the structs. It omits each optional field
// that holds only zeros, so a new field with its default value does not change it.

struct cursor {
	const uint8_t *at;
	const uint8_t *end;
};

static uint64_t read_varint(struct cursor *c)
{
	uint64_t value = 0;
	for (unsigned shift = 0;; shift += 7) {
		const uint8_t byte = *c->at++;
		value |= (uint64_t)(byte & 0x7f) << shift;
		if (byte < 0x80)
			return value;
	}
}

static bool is_zero(struct cursor c)
{
	while (c.at < c.end && *c.at == 0)
		c.at++;
	return c.at == c.end;
}

static struct cursor read_value(struct cursor *c, ProtobufCWireType type)
{
	const uint8_t *first = c->at;
	if (type == PROTOBUF_C_WIRE_TYPE_VARINT) {
		read_varint(c);
	} else if (type == PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED) {
		const uint64_t n = read_varint(c);
		first = c->at;
		c->at += n;
	} else {
		c->at += type == PROTOBUF_C_WIRE_TYPE_64BIT ? 8 : 4;
	}
	return (struct cursor){ first, c->at };
}

// Folds the next field of a message into *digest, which stays 0 as long as all fields have their defaults.
static void digest_field(const ProtobufCMessageDescriptor *message, struct cursor *c, uint64_t *digest)
{
	const uint64_t tag = read_varint(c);
	const ProtobufCFieldDescriptor *field = protobuf_c_message_descriptor_get_field(message, (unsigned)(tag >> 3));
	struct cursor value = read_value(c, (ProtobufCWireType)(tag & 7));
	uint64_t hash = 0;
	if (field != nullptr && field->type == PROTOBUF_C_TYPE_MESSAGE) {
		while (value.at < value.end)
			digest_field(field->descriptor, &value, &hash);
	} else if (!is_zero(value) || (field != nullptr && field->label == PROTOBUF_C_LABEL_REPEATED)) {
		hash = hash_bytes(value.at, (size_t)(value.end - value.at), 0);
	}
	const bool is_optional = field == nullptr || (field->label != PROTOBUF_C_LABEL_REPEATED &&
	                                              (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) == 0);
	if (hash != 0 || !is_optional)
		*digest = hash_mix64(*digest + tag) ^ hash;
}

// Returns the section of the next field of a Snapshot (proto/ananta.proto).
static enum state_section peek_section(struct cursor c)
{
	switch (read_varint(&c) >> 3) {
	case 3: return SECTION_OBJECTS;
	case 4: return SECTION_LEASES;
	case 5: return SECTION_EVENTS;
	case 121: return SECTION_VERSIONS;
	default: return SECTION_OTHER;
	}
}

static void digest_state(struct machine *m, uint32_t ret_digests[N_SECTIONS])
{
	uint64_t digests[N_SECTIONS] = {};
	size_t n;
	uint8_t *snapshot = take_snapshot(m, &n);
	for (struct cursor c = { snapshot, snapshot + n }; c.at < c.end;)
		digest_field(&ananta__snapshot__descriptor, &c, &digests[peek_section(c)]);
	for (int i = 0; i < N_SECTIONS; i++)
		ret_digests[i] = (uint32_t)digests[i];
	memory_free(snapshot);
}

// ---- steps ----

uint8_t *take_snapshot(struct machine *m, size_t *ret_n)
{
	uint8_t *bytes;
	CHECK(machine_callbacks(m).snapshot(&bytes, ret_n, m) == 0);
	return bytes;
}

static int restart_from(const uint8_t *snapshot, size_t n, struct machine *m, struct error *err)
{
	machine_fini(m);
	CHECK(machine_init(m, SCHEMA_KNOWN) == 0);
	return machine_callbacks(m).restore(snapshot, n, err, m);
}

struct step_outcome step_run(const struct step *step, uint64_t index, struct machine *m, struct error *err)
{
	struct step_outcome outcome = {};
	*err = (struct error){};
	if (step->kind == STEP_RESTART) {
		size_t n;
		uint8_t *snapshot = take_snapshot(m, &n);
		outcome.code = restart_from(snapshot, n, m, err);
		memory_free(snapshot);
	} else if (step->kind == STEP_INSTALL) {
		outcome.code = restart_from(step->bytes, step->n_bytes, m, err);
	} else {
		const struct replica_entry entry = {
			.bytes = step->bytes, .n = step->n_bytes, .index = index, .is_checked = step->kind == STEP_ENTRY
		};
		outcome.code = machine_callbacks(m).apply(&entry, &outcome.result, err, m);
	}
	if (outcome.code != 0)
		outcome.result = 0;
	if (step->has_digests)
		digest_state(m, outcome.digests);
	return outcome;
}

// ---- the file ----

// Precedes the bytes of each step. All supported CPUs are little-endian.
struct [[gnu::packed]] step_header {
	uint8_t kind;
	uint8_t has_digests;
	int8_t code;
	uint32_t n_bytes;
	uint64_t result;
	uint32_t digests[N_SECTIONS];
};

void step_write(const struct step *step, FILE *log)
{
	struct step_header h = { step->kind,    step->has_digests,    (int8_t)step->outcome.code,
		                     step->n_bytes, step->outcome.result, {} };
	memcpy(h.digests, step->outcome.digests, sizeof h.digests);
	CHECK(fwrite(&h, sizeof h, 1, log) == 1);
	CHECK(step->n_bytes == 0 || fwrite(step->bytes, step->n_bytes, 1, log) == 1);
}

bool step_read(FILE *log, struct step *ret_step)
{
	struct step_header h;
	const size_t n_read = fread(&h, 1, sizeof h, log);
	if (n_read == 0)
		return false;
	CHECK(n_read == sizeof h);
	*ret_step = (struct step){ .kind = h.kind,
		                       .has_digests = h.has_digests != 0,
		                       .n_bytes = h.n_bytes,
		                       .bytes = memory_array(h.n_bytes, 1),
		                       .outcome = { .code = (int)h.code, .result = h.result } };
	memcpy(ret_step->outcome.digests, h.digests, sizeof h.digests);
	CHECK(fread(ret_step->bytes, 1, h.n_bytes, log) == h.n_bytes);
	return true;
}
