#include "common/wire/pb_model.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/base/unicode.h"
#include "common/model/field_rows.h"
#include "common/model/objects/behaviours.h"
#include "common/wire/pb_fields.h"
#include "common/wire/pb_unknown.h"

ProtobufCBinaryData pb_from_addr(const struct ip_addr *addr)
{
	uint8_t *bytes = (uint8_t *)addr->bytes;
	if (ip_addr_is_v4(addr))
		return (ProtobufCBinaryData){ .len = 4, .data = bytes + 12 };
	return (ProtobufCBinaryData){ .len = 16, .data = bytes };
}

int pb_to_addr(const ProtobufCBinaryData *pb, struct ip_addr *ret_addr, struct error *err)
{
	if (pb->len == 4) {
		*ret_addr = ip_addr_from_v4(load32(pb->data));
		return 0;
	}
	if (pb->len == 16) {
		memcpy(ret_addr->bytes, pb->data, 16);
		return 0;
	}
	return error_set(err, ERR_MALFORMED, "an address of %zu bytes", pb->len);
}

int pb_to_addr_or_none(const ProtobufCBinaryData *pb, struct ip_addr *ret_addr, struct error *err)
{
	if (pb->len == 0) {
		*ret_addr = (struct ip_addr){ { 0 } };
		return 0;
	}
	return pb_to_addr(pb, ret_addr, err);
}

int pb_to_text(const char *pb, char *buf, size_t size, const char *what, struct error *err)
{
	if (!text_copy(buf, size, pb))
		return error_set(err, ERR_MALFORMED, "%s: longer than %zu bytes", what, size - 1);
	for (char *c = buf; *c != '\0'; c++)
		if ((unsigned char)*c < ' ' || *c == 0x7f)
			*c = ' ';
	unicode_repair(buf); // a cause may quote a VM's answer, or be cut inside a character
	return 0;
}

// ---- objects ----

static enum release began_with_by_flags(const Ananta__ClusterInfo *pb)
{
	if (pb->began_with_0_6_0)
		return RELEASE_0_6_0;
	return pb->keeps_0_4_0 ? RELEASE_0_4_0 : RELEASE_NONE;
}

static enum release behaves_as_by_flags(const Ananta__ClusterInfo *pb)
{
	if (pb->is_compatible)
		return RELEASE_0_2_0;
	if (pb->keeps_0_3_0)
		return RELEASE_0_3_0;
	return pb->keeps_0_4_0 ? RELEASE_0_4_0 : RELEASE_NONE;
}

// The stored form has flags for the first releases, and leaves out a release that they imply. The replicas' digests
// cover these bytes.
static void *from_cluster(struct arena *a, const struct cluster_info *c)
{
	void *message = pb_from_fields(a, &cluster_record, c, &ananta__cluster_info__descriptor);
	Ananta__ClusterInfo *pb = message;
	if (pb == NULL)
		return NULL;
	pb->is_compatible = c->behaves_as == RELEASE_0_1_0 || c->behaves_as == RELEASE_0_2_0;
	pb->keeps_0_3_0 = c->behaves_as == RELEASE_0_3_0;
	pb->keeps_0_4_0 = c->began_with != RELEASE_NONE && c->began_with <= RELEASE_0_4_0;
	pb->began_with_0_6_0 = c->began_with >= RELEASE_0_6_0;
	if (c->began_with == began_with_by_flags(pb))
		pb->began_with = RELEASE_NONE;
	if (c->behaves_as == behaves_as_by_flags(pb))
		pb->behaves_as = RELEASE_NONE;
	return pb;
}

static int to_cluster(const Ananta__ClusterInfo *pb, struct cluster_info *c, struct error *err)
{
	const int code = pb_to_fields(&pb->base, &cluster_record, c, err);
	if (c->began_with == RELEASE_NONE)
		c->began_with = began_with_by_flags(pb);
	if (c->behaves_as == RELEASE_NONE)
		c->behaves_as = behaves_as_by_flags(pb);
	return code;
}

void *pb_from_settings(struct arena *a, const struct cluster_settings *s)
{
	void *message = pb_from_fields(a, &settings_record, s, &ananta__cluster_settings__descriptor);
	Ananta__ClusterSettings *pb = message;
	if (pb == NULL)
		return NULL;
	pb->fastpath_is_off = !s->fastpath_is_on;
	pb->has_keys = true;
	pb->has_health = true;
	pb->hosts_never_die = s->host_dead_s == 0;
	if (s->host_dead_s == cluster_settings_default().host_dead_s)
		pb->host_dead_s = 0; // the default is stored as 0
	return pb;
}

int pb_to_settings(const Ananta__ClusterSettings *pb, struct cluster_settings *s, struct error *err)
{
	const struct cluster_settings defaults = cluster_settings_default();
	int code = pb_to_fields(&pb->base, &settings_record, s, err);
	s->fastpath_is_on = !pb->fastpath_is_off;
	if (!pb->has_health) {
		s->host_gone_ms = defaults.host_gone_ms;
		s->fail_static_percent = defaults.fail_static_percent;
		s->mux_withdraw_percent = defaults.mux_withdraw_percent;
	}
	if (s->host_dead_s == 0 && !pb->hosts_never_die)
		s->host_dead_s = defaults.host_dead_s;
	if (!pb->has_keys)
		s->keys_rotate_s = defaults.keys_rotate_s;
	if (s->overload_restore_s == 0)
		s->overload_restore_s = defaults.overload_restore_s;
	return code;
}

// There are both, or there is none.
static int to_keys(const Ananta__ClusterKeys *pb, struct cluster_keys *keys, struct error *err)
{
	int code = pb_to_fields(&pb->base, &keys_record, keys, err);
	bool has_keys = pb->signing != NULL || pb->other != NULL;
	if (code == 0 && has_keys && (keys->signing.id == 0 || keys->other.id == 0))
		code = error_set(err, ERR_MALFORMED, "an invalid cluster key");
	return code;
}

// Agents compile what they get, so their objects are validated wherever they are read.
int pb_to_owned(const ProtobufCMessage *pb, enum object_kind kind, void **ret_object, struct error *err)
{
	struct error why = { 0 };
	const struct object_type *type = object_type_of(kind);
	const struct record *record = type->record;
	void *object = memory_array(1, type->owned_size);
	int code = object != NULL ? pb_to_fields(pb, record, object, err) : error_set(err, ERR_NO_MEMORY, "out of memory");
	if (code == 0 && object_is_for_agents(kind) && type->validate(object, &why) != 0)
		code = error_set(err, ERR_MALFORMED, "%s that cannot be: %s", record->name, why.text);
	if (code == 0)
		*ret_object = object;
	else
		object_destroy(kind, object);
	return code;
}

// ---- marks: their messages hold the key, too; of one that goes they hold nothing else ----

enum { DRAIN_KEY_FIELDS = 2, MARK_KEY_FIELDS = 2 };

static const struct field drain_fields[] = {
	{ .type = FIELD_ADDR, AS("dip", change, key.addr), .is_required = true },
	{ .type = FIELD_TEXT, AS("vip", change, key.name) },
	{ .type = FIELD_NUMBER, AS("since_ms", change, mark.since_ms) },
	{ .type = FIELD_UNKNOWN, AS(NULL, change, mark.unknown) },
	{ .type = FIELD_TEXT, AS("cause", change, mark.cause) },
	{ .type = FIELD_FLAG, AS("is_of_operator", change, mark.is_of_operator) },
};

static const struct field mark_fields[] = {
	{ .type = FIELD_ADDR, AS("address", change, key.addr) },
	{ .type = FIELD_TEXT, AS("name", change, key.name) },
	{ .type = FIELD_NUMBER, AS("since_ms", change, mark.since_ms) },
	{ .type = FIELD_NUMBER, AS("until_ms", change, mark.until_ms) },
	{ .type = FIELD_NUMBER, AS("silence", change, mark.silence) },
	{ .type = FIELD_NUMBER, AS("family", change, mark.family) },
	{ .type = FIELD_TEXT, AS("cause", change, mark.cause) },
	{ .type = FIELD_TEXT, AS("mux", change, mark.mux) },
	{ .type = FIELD_TEXT, AS("tenant", change, mark.tenant) },
	{ .type = FIELD_FLAG, AS("is_disowned", change, mark.is_disowned) },
	{ .type = FIELD_UNKNOWN, AS(NULL, change, mark.unknown) },
};

static const struct {
	enum object_kind kind;
	Ananta__MarkKind number;
} mark_kinds[] = {
	{ OBJECT_UNHEALTHY, ANANTA__MARK_KIND__MARK_UNHEALTHY },
	{ OBJECT_HOST_GONE, ANANTA__MARK_KIND__MARK_HOST_GONE },
	{ OBJECT_MUX_DRAIN, ANANTA__MARK_KIND__MARK_MUX_DRAIN },
	{ OBJECT_VIP_DIVERT, ANANTA__MARK_KIND__MARK_VIP_DIVERT },
	{ OBJECT_VIP_BLACKHOLE, ANANTA__MARK_KIND__MARK_VIP_BLACKHOLE },
	{ OBJECT_BINDING, ANANTA__MARK_KIND__MARK_BINDING },
};
enum { N_MARK_KINDS = sizeof mark_kinds / sizeof *mark_kinds };

static void *from_mark(struct arena *a, const struct change *c)
{
	struct record record = { "a mark", RECORD(mark_fields) };
	if (c->is_delete)
		record.n_fields = MARK_KEY_FIELDS;
	void *message = pb_from_fields(a, &record, c, &ananta__mark__descriptor);
	Ananta__Mark *pb = message;
	for (int i = 0; pb != NULL && i < N_MARK_KINDS; i++)
		if (mark_kinds[i].kind == c->key.kind)
			pb->kind = mark_kinds[i].number;
	return pb;
}

static int to_mark(const Ananta__Mark *pb, struct change *c, struct error *err)
{
	const struct record record = { "a mark", RECORD(mark_fields) };
	int i = 0;
	while (i < N_MARK_KINDS && mark_kinds[i].number != pb->kind)
		i++;
	if (i == N_MARK_KINDS)
		return error_set(err, ERR_MALFORMED, "a mark of a kind that this version does not know");
	c->key.kind = mark_kinds[i].kind;
	int code = pb_to_fields(&pb->base, &record, c, err);
	bool has_addr = c->key.kind == OBJECT_UNHEALTHY || c->key.kind == OBJECT_BINDING || object_is_vip_mark(c->key.kind);
	if (code == 0 && has_addr == ip_addr_is_unspecified(&c->key.addr))
		code = error_set(err, ERR_MALFORMED, "a mark with an invalid address");
	return code;
}

static void *from_drain(struct arena *a, const struct change *c)
{
	struct record record = { "a drain", RECORD(drain_fields) };
	if (c->is_delete)
		record.n_fields = DRAIN_KEY_FIELDS;
	return pb_from_fields(a, &record, c, &ananta__drain__descriptor);
}

// ---- changes ----

// The kind that this field of Change puts or deletes; 0: none. OBJECT_UNHEALTHY stands for all marks but drains.
static enum object_kind kind_of_field(uint32_t number)
{
	for (enum object_kind kind = OBJECT_CLUSTER; number != 0 && kind < OBJECT_KINDS_END; kind++) {
		const struct object_type *type = object_type_of(kind);
		if (number == type->put_field || number == type->delete_field)
			return kind;
	}
	return 0;
}

// All messages of the union stand in the same place, so that `vip` is each of them.
static bool fill_put(struct arena *a, const struct change *c, const ProtobufCMessageDescriptor *type,
                     Ananta__Change *pb)
{
	void *message;
	if (c->key.kind == OBJECT_VIP)
		message = pb_from_vip(a, c->vip);
	else if (c->key.kind == OBJECT_HISTORY)
		message = pb_from_history(a, c->history);
	else if (c->key.kind == OBJECT_SETTINGS)
		message = pb_from_settings(a, &c->settings);
	else if (c->key.kind == OBJECT_CLUSTER)
		message = from_cluster(a, &c->cluster);
	else if (object_type_of(c->key.kind)->owned_size > 0)
		message = pb_from_fields(a, object_type_of(c->key.kind)->record, c->owned, type);
	else
		message = pb_from_fields(a, object_type_of(c->key.kind)->record, change_object(c), type);
	pb->vip = message;
	return message != NULL;
}

static bool fill_change(struct arena *a, const struct change *c, Ananta__Change *pb)
{
	const struct object_type *type = object_type_of(c->key.kind);
	const uint32_t number = c->is_delete ? type->delete_field : type->put_field;
	pb->kind_case = (Ananta__Change__KindCase)number;
	if (number == 0)
		return true;
	const ProtobufCFieldDescriptor *d = protobuf_c_message_descriptor_get_field(&ananta__change__descriptor, number);
	switch ((int)d->type) {
	case PROTOBUF_C_TYPE_BYTES: pb->vip_deleted = pb_from_addr(&c->key.addr); return true;
	case PROTOBUF_C_TYPE_STRING: pb->mux_deleted = (char *)c->key.name; return true;
	case PROTOBUF_C_TYPE_BOOL: pb->settings_deleted = true; return true;
	case PROTOBUF_C_TYPE_UINT64: return text_parse_u64(c->key.name, 1, UINT64_MAX, &pb->manager_deleted);
	default: break;
	}
	if (!object_is_mark(c->key.kind))
		return fill_put(a, c, d->descriptor, pb);
	pb->mark = c->key.kind == OBJECT_DRAIN ? from_drain(a, c) : from_mark(a, c);
	return pb->mark != NULL;
}

Ananta__Change **pb_from_changes(struct arena *a, const struct change_list *changes)
{
	Ananta__Change **pointers = arena_array(a, changes->n, sizeof *pointers);
	Ananta__Change *items = arena_array(a, changes->n, sizeof *items);
	if (pointers == NULL || items == NULL)
		return NULL;
	for (uint32_t i = 0; i < changes->n; i++) {
		pointers[i] = &items[i];
		ananta__change__init(&items[i]);
		if (!fill_change(a, &changes->items[i], &items[i]))
			return NULL;
	}
	return pointers;
}

static int take_put(const Ananta__Change *pb, struct change *c, struct error *err)
{
	const enum object_kind kind = c->key.kind;
	int code;
	if (kind == OBJECT_VIP)
		code = pb_to_vip(pb->vip, &c->vip, err);
	else if (kind == OBJECT_HISTORY)
		code = pb_to_history(pb->history, &c->history, err);
	else if (kind == OBJECT_SETTINGS)
		code = pb_to_settings(pb->settings, &c->settings, err);
	else if (kind == OBJECT_CLUSTER)
		code = to_cluster(pb->cluster, &c->cluster, err);
	else if (kind == OBJECT_KEYS)
		code = to_keys(pb->keys, &c->keys, err);
	else if (object_type_of(kind)->owned_size > 0)
		code = pb_to_owned(&pb->group->base, kind, &c->owned, err);
	else
		code = pb_to_fields(&pb->vip->base, object_type_of(kind)->record, change_object(c), err);
	if (code == 0)
		c->key = object_key_of(kind, object_type_of(kind)->size == 0 ? c->owned : change_object(c));
	return code;
}

static int pb_to_change(const Ananta__Change *pb, struct change *c, struct error *err)
{
	const uint32_t number = pb->kind_case;
	const enum object_kind kind = kind_of_field(number);
	if (kind == 0)
		return error_set(err, ERR_MALFORMED, "a change of a kind that this version does not know");
	c->key.kind = kind;
	c->is_delete = number == object_type_of(kind)->delete_field;
	switch ((int)protobuf_c_message_descriptor_get_field(pb->base.descriptor, number)->type) {
	case PROTOBUF_C_TYPE_BYTES: return pb_to_addr(&pb->vip_deleted, &c->key.addr, err);
	case PROTOBUF_C_TYPE_STRING: return pb_to_text(pb->mux_deleted, c->key.name, sizeof c->key.name, "name", err);
	case PROTOBUF_C_TYPE_BOOL: return 0;
	case PROTOBUF_C_TYPE_UINT64:
		c->key = object_key_of_manager(pb->manager_deleted);
		return pb->manager_deleted != 0 ? 0 : error_set(err, ERR_MALFORMED, "a manager without a number");
	default: break;
	}
	if (kind == OBJECT_UNHEALTHY)
		return to_mark(pb->mark, c, err);
	if (kind == OBJECT_DRAIN)
		return pb_to_fields(&pb->drain->base, &(struct record){ "a drain", RECORD(drain_fields) }, c, err);
	return take_put(pb, c, err);
}

int pb_to_changes(Ananta__Change **pb, size_t n, struct change_list *ret_changes, struct error *err)
{
	struct change_list list = { 0 };
	int code = 0;
	for (size_t i = 0; code == 0 && i < n; i++) {
		struct change c = { 0 };
		code = pb_to_change(pb[i], &c, err);
		if (code == 0 && change_list_append(&list, &c) != 0)
			code = error_set(err, ERR_NO_MEMORY, "out of memory");
	}
	if (code != 0) {
		change_list_fini(&list);
		return code;
	}
	*ret_changes = list;
	return 0;
}
