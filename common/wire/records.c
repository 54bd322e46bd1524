#include "common/wire/records.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/base/reason.h"
#include "common/base/scope.h"
#include "common/base/unicode.h"
#include "common/model/field_rows.h"
#include "common/model/limits.h"
#include "common/wire/message.h"
#include "common/wire/pb_model.h"

#define TEXT(...) .type = FIELD_TEXT, AT(__VA_ARGS__)
#define FLAG(...) .type = FIELD_FLAG, AT(__VA_ARGS__)
#define ADDR(...) .type = FIELD_ADDR, AT(__VA_ARGS__), .is_required = true
#define ADDR_OR_NONE(...) .type = FIELD_ADDR, AT(__VA_ARGS__)
#define BLOCK(record_name, ...) .type = FIELD_BLOCK, AT(__VA_ARGS__), .record = &record_name##_record
#define OWN(codec_name, name, ...) \
	.type = FIELD_OWN, AS(name, __VA_ARGS__), .codec = &codec_name##_codec, .release = release_##codec_name
#define OBJECT(kind, owner, member) \
	.type = FIELD_OWN, AT(owner, member), .standard = (kind), .codec = &object_codec, .release = release_##member
#define ROWS(name) static const struct field name##_fields[]
#define RECORD_OF(name, text) static const struct record name##_record = { text, RECORD(name##_fields) }

// ---- members that are not plain values ----

static bool put_changes(struct arena *a, const struct field *f, const void *member, ProtobufCMessage *pb,
                        const ProtobufCFieldDescriptor *d)
{
	const struct change_list *changes = member;
	*pb_count(pb, d) = changes->n;
	*(Ananta__Change ***)pb_slot(pb, d) = pb_from_changes(a, changes);
	return *(Ananta__Change ***)pb_slot(pb, d) != nullptr;
}

static int take_changes(const struct field *f, const ProtobufCMessage *pb, const ProtobufCFieldDescriptor *d,
                        void *member, struct error *err)
{
	return pb_to_changes(*(Ananta__Change ***)pb_slot(pb, d), *pb_count(pb, d), member, err);
}
static const struct pb_codec changes_codec = { put_changes, take_changes };

static void release_changes(void *member)
{
	change_list_fini(member);
}

static bool put_leases(struct arena *a, const struct field *f, const void *member, ProtobufCMessage *pb,
                       const ProtobufCFieldDescriptor *d)
{
	const struct lease_list *leases = member;
	if (leases->n == 0 && !f->is_required)
		return true;
	*(Ananta__Leases **)pb_slot(pb, d) = pb_from_leases(a, leases);
	return *(Ananta__Leases **)pb_slot(pb, d) != nullptr;
}

static int take_leases(const struct field *f, const ProtobufCMessage *pb, const ProtobufCFieldDescriptor *d,
                       void *member, struct error *err)
{
	return pb_to_leases(*(Ananta__Leases **)pb_slot(pb, d), member, err);
}
static const struct pb_codec leases_codec = { put_leases, take_leases };

static void release_leases(void *member)
{
	lease_list_fini(member);
}

static bool put_vip(struct arena *a, const struct field *f, const void *member, ProtobufCMessage *pb,
                    const ProtobufCFieldDescriptor *d)
{
	const struct vip_config *vip = *(struct vip_config *const *)member;
	if (vip == nullptr)
		return true;
	*(Ananta__VipConfig **)pb_slot(pb, d) = pb_from_vip(a, vip);
	return *(Ananta__VipConfig **)pb_slot(pb, d) != nullptr;
}

static int take_vip(const struct field *f, const ProtobufCMessage *pb, const ProtobufCFieldDescriptor *d, void *member,
                    struct error *err)
{
	const Ananta__VipConfig *vip = *(Ananta__VipConfig **)pb_slot(pb, d);
	return vip != nullptr ? pb_to_vip(vip, member, err) : 0;
}
static const struct pb_codec vip_codec = { put_vip, take_vip };

static void release_vip(void *member)
{
	vip_config_destroy(*(struct vip_config **)member);
	*(struct vip_config **)member = nullptr;
}

// put_object and take_object handle a pointer to an object whose kind has a record. The row's `standard` holds that
// kind.
static bool put_object(struct arena *a, const struct field *f, const void *member, ProtobufCMessage *pb,
                       const ProtobufCFieldDescriptor *d)
{
	const void *object = *(void *const *)member;
	if (object == nullptr)
		return true;
	*(ProtobufCMessage **)pb_slot(pb, d) =
		pb_from_fields(a, object_type_of(f->standard)->record, object, d->descriptor);
	return *(ProtobufCMessage **)pb_slot(pb, d) != nullptr;
}

static int take_object(const struct field *f, const ProtobufCMessage *pb, const ProtobufCFieldDescriptor *d,
                       void *member, struct error *err)
{
	const ProtobufCMessage *from = *(ProtobufCMessage **)pb_slot(pb, d);
	return from != nullptr ? pb_to_owned(from, f->standard, member, err) : 0;
}
static const struct pb_codec object_codec = { put_object, take_object };

static void release_object(enum object_kind kind, void **object)
{
	object_destroy(kind, *object);
	*object = nullptr;
}

static void release_group(void *member)
{
	release_object(OBJECT_GROUP, member);
}

static void release_network(void *member)
{
	release_object(OBJECT_NETWORK, member);
}

static void release_pool(void *member)
{
	release_object(OBJECT_POOL, member);
}

static bool put_settings(struct arena *a, const struct field *f, const void *member, ProtobufCMessage *pb,
                         const ProtobufCFieldDescriptor *d)
{
	const struct cluster_settings *settings = *(struct cluster_settings *const *)member;
	if (settings == nullptr)
		return true;
	*(Ananta__ClusterSettings **)pb_slot(pb, d) = pb_from_settings(a, settings);
	return *(Ananta__ClusterSettings **)pb_slot(pb, d) != nullptr;
}

static int take_settings(const struct field *f, const ProtobufCMessage *pb, const ProtobufCFieldDescriptor *d,
                         void *member, struct error *err)
{
	const Ananta__ClusterSettings *from = *(Ananta__ClusterSettings **)pb_slot(pb, d);
	struct cluster_settings **to = member;
	if (from == nullptr)
		return 0;
	*to = memory_array(1, sizeof **to);
	return *to != nullptr ? pb_to_settings(from, *to, err) : error_set(err, ERR_NO_MEMORY, "out of memory");
}
static const struct pb_codec settings_codec = { put_settings, take_settings };

static void release_settings(void *member)
{
	memory_free(*(struct cluster_settings **)member);
	*(struct cluster_settings **)member = nullptr;
}

// Encodes a text of any length, with its line ends.
static bool put_lines(struct arena *a, const struct field *f, const void *member, ProtobufCMessage *pb,
                      const ProtobufCFieldDescriptor *d)
{
	char *text = *(char *const *)member;
	*(ProtobufCBinaryData *)pb_slot(pb, d) =
		(ProtobufCBinaryData){ .len = text != nullptr ? strlen(text) : 0, .data = (uint8_t *)text };
	return true;
}

static int take_lines(const struct field *f, const ProtobufCMessage *pb, const ProtobufCFieldDescriptor *d,
                      void *member, struct error *err)
{
	const ProtobufCBinaryData *data = pb_slot(pb, d);
	char *text = data->len > 0 ? memory_array(data->len + 1, 1) : nullptr;
	if (text != nullptr)
		memcpy(text, data->data, data->len);
	*(char **)member = text;
	return text != nullptr || data->len == 0 ? 0 : error_set(err, ERR_NO_MEMORY, "out of memory");
}
const struct pb_codec lines_codec = { put_lines, take_lines };

void release_lines(void *member)
{
	memory_free(*(char **)member);
	*(char **)member = nullptr;
}

// Encodes the bytes of a part of the state.
static bool put_data(struct arena *a, const struct field *f, const void *member, ProtobufCMessage *pb,
                     const ProtobufCFieldDescriptor *d)
{
	const struct state_part *part = (const void *)((const char *)member - offsetof(struct state_part, bytes));
	*(ProtobufCBinaryData *)pb_slot(pb, d) = (ProtobufCBinaryData){ .len = part->n_bytes, .data = part->bytes };
	return true;
}

static int take_data(const struct field *f, const ProtobufCMessage *pb, const ProtobufCFieldDescriptor *d, void *member,
                     struct error *err)
{
	struct state_part *part = (void *)((char *)member - offsetof(struct state_part, bytes));
	const ProtobufCBinaryData *data = pb_slot(pb, d);
	if (data->len == 0)
		return 0;
	part->bytes = memory_copy(data->data, data->len);
	part->n_bytes = part->bytes != nullptr ? data->len : 0;
	return part->bytes != nullptr ? 0 : error_set(err, ERR_NO_MEMORY, "out of memory");
}
static const struct pb_codec data_codec = { put_data, take_data };

static void release_data(void *member)
{
	state_part_fini((void *)((char *)member - offsetof(struct state_part, bytes)));
}

static bool put_counter_text(struct arena *a, const struct field *f, const void *member, ProtobufCMessage *pb,
                             const ProtobufCFieldDescriptor *d)
{
	const struct counter *c = member; // its name is first
	Ananta__Counter *to = (Ananta__Counter *)pb;
	to->name = (char *)(uintptr_t)c->name;
	if (c->label[0] == '\0')
		return true;
	to->name = arena_array(a, COUNTER_TEXT_BYTES, 1);
	if (to->name != nullptr)
		counter_format(c, to->name);
	return to->name != nullptr;
}

static int take_counter_text(const struct field *f, const ProtobufCMessage *pb, const ProtobufCFieldDescriptor *d,
                             void *member, struct error *err)
{
	char text[COUNTER_TEXT_BYTES];
	struct counter *c = member;
	const Ananta__Counter *from = (const Ananta__Counter *)pb;
	bool is_long = from->long_name[0] != '\0'; // 0.7.0 then cuts `name`
	TRY(pb_to_text(is_long ? from->long_name : from->name, text, sizeof text, "counter", err));
	counter_parse(text, c);
	return 0;
}
static const struct pb_codec counter_codec = { put_counter_text, take_counter_text };
#define release_counter nullptr

// Encodes an error's code and text. Programs of a later version may have further codes and longer texts. If the row is
// required, `pb` is the message Error, which also carries the other members of struct error.
static bool put_error(struct arena *a, const struct field *f, const void *member, ProtobufCMessage *pb,
                      const ProtobufCFieldDescriptor *d)
{
	const struct error *e = member;
	*(int32_t *)pb_slot(pb, d) = e->code;
	*(const char **)pb_slot(pb, protobuf_c_message_descriptor_get_field_by_name(pb->descriptor, "text")) = e->text;
	if (!f->is_required)
		return true;
	Ananta__Error *whole = (Ananta__Error *)pb;
	whole->reason = (char *)error_row(e)->word;
	whole->field = (char *)e->field;
	whole->option = (char *)error_option_word(e->option);
	whole->change_idx = e->change_idx;
	whole->n_changes = e->n_changes;
	return true;
}

static void take_error_values(const Ananta__Error *pb, struct error *e)
{
	e->reason = (uint8_t)reason_parse(pb->reason);
	e->option = (uint8_t)error_option_parse(pb->option);
	unicode_escape(pb->field, e->field, sizeof e->field);
	if (pb->change_idx < pb->n_changes) {
		e->change_idx = pb->change_idx;
		e->n_changes = pb->n_changes;
	}
}

static int take_error(const struct field *f, const ProtobufCMessage *pb, const ProtobufCFieldDescriptor *d,
                      void *member, struct error *err)
{
	struct error *e = member;
	const int32_t code = *(int32_t *)pb_slot(pb, d);
	const ProtobufCFieldDescriptor *text = protobuf_c_message_descriptor_get_field_by_name(pb->descriptor, "text");
	const bool is_known = (code < 0 && code >= ERR_UNAUTHENTICATED) || (code == 0 && !f->is_required);
	error_set(e, is_known ? (enum error_code)code : ERR_INVALID, "%s", *(char **)pb_slot(pb, text));
	if (f->is_required)
		take_error_values((const Ananta__Error *)pb, e);
	return 0;
}
static const struct pb_codec error_codec = { put_error, take_error };
#define release_error nullptr

// Encodes an array of uint64_t without its trailing zeros. take_counts ignores the further elements of a later version.
static bool put_counts(struct arena *a, const struct field *f, const void *member, ProtobufCMessage *pb,
                       const ProtobufCFieldDescriptor *d)
{
	const uint64_t *counts = member;
	size_t n = f->size / sizeof *counts;
	while (n > 0 && counts[n - 1] == 0)
		n--;
	*pb_count(pb, d) = n;
	*(const uint64_t **)pb_slot(pb, d) = counts;
	return true;
}

static int take_counts(const struct field *f, const ProtobufCMessage *pb, const ProtobufCFieldDescriptor *d,
                       void *member, struct error *err)
{
	uint64_t *counts = member;
	for (size_t i = 0; i < *pb_count(pb, d) && i < f->size / sizeof *counts; i++)
		counts[i] = (*(uint64_t **)pb_slot(pb, d))[i];
	return 0;
}
const struct pb_codec counts_codec = { put_counts, take_counts };
#define release_counts nullptr

static bool put_buckets(struct arena *a, const struct field *f, const void *member, ProtobufCMessage *pb,
                        const ProtobufCFieldDescriptor *d)
{
	*(Ananta__BucketSet **)pb_slot(pb, d) = pb_from_bucket_set(a, member);
	return *(Ananta__BucketSet **)pb_slot(pb, d) != nullptr;
}

static int take_buckets(const struct field *f, const ProtobufCMessage *pb, const ProtobufCFieldDescriptor *d,
                        void *member, struct error *err)
{
	return pb_to_bucket_set(*(Ananta__BucketSet **)pb_slot(pb, d), member, err);
}
static const struct pb_codec buckets_codec = { put_buckets, take_buckets };

static void release_buckets(void *member)
{
	memory_free(((struct bucket_set *)member)->items);
	*(struct bucket_set *)member = (struct bucket_set){};
}

// ---- the records of the replicated state ----

ROWS(owner_report) = {
	{ ADDR(owner_report, vip) },           { ADDR(owner_report, dip) },
	{ NUMBER(owner_report, port) },        { NUMBER(owner_report, protocol) },
	{ FLAG(owner_report, has_forgotten) }, { OWN(buckets, "buckets", owner_report, buckets) },
};
RECORD_OF(owner_report, "a report of moved flows");

ROWS(event) = {
	{ NUMBER(cluster_event, seq) },  { NUMBER(cluster_event, time_ms) }, { TEXT(cluster_event, what) },
	{ TEXT(cluster_event, object) }, { TEXT(cluster_event, cause) },     { TEXT(cluster_event, tenant) },
};
RECORD_OF(event, "an event");

ROWS(snat_op) = {
	{ NUMBER(snat_op, kind), SNAT_REQUEST, SNAT_REVOKE, .is_closed = true },
	{ ADDR_OR_NONE(snat_op, dip) },
	{ ADDR_OR_NONE(snat_op, vip) },
	{ NUMBER(snat_op, seq) },
	{ NUMBER(snat_op, n_ports), 0, 65536, .is_closed = true },
	{ NUMBER(snat_op, first_port) },
	{ NUMBER(snat_op, epoch) },
};
RECORD_OF(snat_op, "an operation on leases");

ROWS(expect) = { { ADDR(vip_expect, vip) }, { NUMBER(vip_expect, version) } };
RECORD_OF(expect, "an expected version");

ROWS(stage) = { { NUMBER(stage_ref, id) }, { NUMBER(stage_ref, part) }, { FLAG(stage_ref, is_commit) } };
RECORD_OF(stage, "a stage of a transaction");

ROWS(selector_term) = {
	{ .type = FIELD_TEXT, AS("key", selector_term, label.key) },
	{ .type = FIELD_TEXT, AS("value", selector_term, label.value) },
	{ FLAG(selector_term, has_value) },
	{ FLAG(selector_term, is_negated) },
};
RECORD_OF(selector_term, "a term of a selector");

ROWS(read_set) = {
	{ NUMBER(read_set, extent), 0, READ_VISIBLE, READ_EVERYTHING },
	{ TEXT(read_set, tenant) },
	{ TEXT(read_set, owner) },
	{ LIST(FIELD_LIST, read_set, selector), .most = LIMIT_LABELS, .record = &selector_term_record },
	{ LIST(FIELD_ADDRS, read_set, ids), .most = READ_SET_IDS_MAX, .is_closed = true },
	{ LIST(FIELD_ADDRS, read_set, free_names), .most = READ_SET_IDS_MAX, .is_closed = true },
};
RECORD_OF(read_set, "what a command has read");

ROWS(state_part) = {
	{ NUMBER(state_part, id) },
	{ NUMBER(state_part, part) },
	{ FLAG(state_part, is_last) },
	{ OWN(data, "data", state_part, bytes) },
};
RECORD_OF(state_part, "a part of the state");

ROWS(command) = {
	{ OWN(changes, "changes", state_command, changes) },
	{ GROWING("snat", state_command, ops), .record = &snat_op_record },
	{ NUMBER(state_command, time_ms) },
	{ NUMBER(state_command, clock_error_ms) },
	{ GROWING("events", state_command, events), .record = &event_record },
	{ GROWING("owner_reports", state_command, owner_reports), .record = &owner_report_record },
	{ GROWING("usage", state_command, usage), .record = &usage_row_record },
	{ TEXT(state_command, author) },
	{ .type = FIELD_NUMBER, AS("since_version", state_command, terms.since_version) },
	{ GROWING("expects", state_command, terms.expects), .record = &expect_record },
	{ .type = FIELD_BLOCK, AS("stage", state_command, terms.stage), .record = &stage_record },
	{ .type = FIELD_NUMBER, AS("schema", state_command, terms.schema) },
	{ .type = FIELD_FLAG, AS("takes_over", state_command, terms.takes_over) },
	{ BLOCK(state_part, state_command, restore) },
	{ TEXT(state_command, from) },
	{ BLOCK(caller, state_command, caller) },
	{ LIST_AT("reserved_addrs", FIELD_ADDRS, state_command, terms.n_reserved, terms.reserved),
	  .most = COMMAND_RESERVED_MAX, .is_closed = true },
	{ .type = FIELD_BLOCK, AS("reads", state_command, terms.reads), .record = &read_set_record },
};
const struct record command_record = { "a command", RECORD(command_fields) };

ROWS(demand) = {
	{ ADDR(snat_demand, dip) },
	{ NUMBER(snat_demand, seq) },
	{ NUMBER(snat_demand, asked_ms) },
	{ NUMBER(snat_demand, n_ports) },
};
RECORD_OF(demand, "a demand for ports");

ROWS(snat_image) = {
	{ NUMBER(snat_image, version) },
	{ NUMBER(snat_image, clock_ms) },
	{ NUMBER(snat_image, next_epoch) },
	{ OWN(leases, "held", snat_image, held), .is_required = true },
	{ OWN(leases, "freed", snat_image, freed), .is_required = true },
	{ OWN(leases, "log", snat_image, log), .is_required = true },
	{ GROWING("demands", snat_image, demands), .record = &demand_record },
};
RECORD_OF(snat_image, "the state of SNAT");

ROWS(vip_version) = {
	{ ADDR(vip_version, vip) },
	{ NUMBER(vip_version, version) },
	{ NUMBER(vip_version, time_ms) },
	{ TEXT(vip_version, author) },
	{ FLAG(vip_version, is_delete) },
	{ OWN(vip, "config", vip_version, config) },
	{ OBJECT(OBJECT_GROUP, vip_version, group) },
	{ OBJECT(OBJECT_NETWORK, vip_version, network) },
	{ OBJECT(OBJECT_POOL, vip_version, pool) },
	{ OWN(settings, "settings", vip_version, settings) },
};
RECORD_OF(vip_version, "a version of a VIP");

ROWS(staged) = {
	{ NUMBER(staged, id) },
	{ NUMBER(staged, begun_ms) },
	{ NUMBER(staged, n_parts) },
	{ OWN(changes, "changes", staged, changes) },
};
RECORD_OF(staged, "a transaction");

ROWS(stamp_list) = {
	{ LIST_AT("items", FIELD_LIST, stamp_list, n, items), .grows = true, .record = &stamp_record },
	{ NUMBER(stamp_list, horizon) },
};
RECORD_OF(stamp_list, "a list of stamps");

ROWS(log_stamps) = { { BLOCK(stamp_list, log_stamps, commands), .is_required = true },
	                 { BLOCK(stamp_list, log_stamps, changes) } };
RECORD_OF(log_stamps, "the stamps of a log");

ROWS(time_span) = { { NUMBER(time_span, since_ms) }, { NUMBER(time_span, until_ms) } };
RECORD_OF(time_span, "a span of time");

ROWS(time_spans) = {
	{ LIST_AT("items", FIELD_ARRAY, time_spans, n, items), .most = TIME_SPANS_MAX, .record = &time_span_record },
};
const struct record time_spans_record = { "spans of time", RECORD(time_spans_fields) };

ROWS(clock_record) = {
	{ BLOCK(time_spans, clock_record, uncertain), .is_required = true },
	{ BLOCK(time_spans, clock_record, gaps) },
	{ NUMBER(clock_record, last_ms) },
};
RECORD_OF(clock_record, "the record of the clock");

ROWS(snapshot) = {
	{ NUMBER(state_snapshot, version) },
	{ OWN(changes, "objects", state_snapshot, objects) },
	{ BLOCK(snat_image, state_snapshot, snat), .is_required = true },
	{ GROWING("events", state_snapshot, events), .record = &event_record },
	{ NUMBER(state_snapshot, config_version) },
	{ GROWING("versions", state_snapshot, versions), .record = &vip_version_record },
	{ GROWING("staged", state_snapshot, staged), .record = &staged_record },
	{ NUMBER(state_snapshot, schema) },
	{ NUMBER(state_snapshot, last_manager) },
	{ BLOCK(state_part, state_snapshot, restore) },
	{ BLOCK(log_stamps, state_snapshot, stamps) },
	{ BLOCK(clock_record, state_snapshot, clock) },
};
const struct record snapshot_record = { "a snapshot", RECORD(snapshot_fields) };

// ---- from muxes and agents ----

#define ROLE(struct_name) NUMBER(struct_name, role), 0, ROLE_AGENT, ROLE_NONE

ROWS(gateway_info) = { { .type = FIELD_ADDR, AS("address", gateway_info, addr), .is_required = true } };
RECORD_OF(gateway_info, "a gateway");

ROWS(subscribe) = {
	{ ROLE(subscribe) },
	{ BLOCK(node, subscribe, node), .is_required = true, .is_closed = true },
	{ NUMBER(subscribe, cluster_id) },
	{ NUMBER(subscribe, have_version) },
	{ TEXT(subscribe, program_version) },
	{ NUMBER(subscribe, have_lease_version) },
	{ NUMBER(subscribe, lease_digest) },
	{ .type = FIELD_FLAG, AT(subscribe, sends_max_ttl) },
	{ LIST(FIELD_ARRAY, subscribe, prefixes), .most = LIMIT_LOCATOR_PREFIXES, .record = &prefix_record },
	{ BLOCK(log_position, subscribe, position) },
	{ LIST(FIELD_ARRAY, subscribe, gateways), .most = SUBSCRIBE_GATEWAYS_MAX, .record = &gateway_info_record },
};
RECORD_OF(subscribe, "a subscription");

ROWS(source_load) = { { .type = FIELD_ADDR, AS("address", source_load, addr), .is_required = true },
	                  { NUMBER(source_load, pps) } };
RECORD_OF(source_load, "the load of a source");

ROWS(vip_load) = {
	{ ADDR(vip_load, vip) },
	{ NUMBER(vip_load, offered_pps) },
	{ NUMBER(vip_load, offered_bps) },
	{ NUMBER(vip_load, long_pps) },
	{ NUMBER(vip_load, long_bps) },
	{ NUMBER(vip_load, over_share_pps) },
	{ NUMBER(vip_load, over_limit_pps) },
	{ NUMBER(vip_load, denied_pps) },
	{ NUMBER(vip_load, share_pps) },
	{ LIST(FIELD_ARRAY, vip_load, sources), .most = LOAD_SOURCES_MAX, .record = &source_load_record },
};
RECORD_OF(vip_load, "the load of a VIP");

ROWS(overload) = {
	{ FLAG(overload_report, is_overloaded) },
	{ NUMBER(overload_report, lasted_ms) },
	{ NUMBER(overload_report, capacity_pps) },
	{ NUMBER(overload_report, offered_pps) },
	{ NUMBER(overload_report, missed_pps) },
	{ LIST(FIELD_ARRAY, overload_report, talkers), .most = OVERLOAD_TALKERS_MAX, .record = &vip_load_record },
};
RECORD_OF(overload, "a report of overload");

ROWS(destination) = {
	{ .type = FIELD_ADDR, AS("address", snat_destination, addr), .is_required = true },
	{ NUMBER(snat_destination, port) },
	{ NUMBER(snat_destination, protocol) },
	{ .type = FIELD_NUMBER, AS("ports", snat_destination, n_ports) },
};
RECORD_OF(destination, "a destination");

ROWS(dip_snat) = {
	{ NUMBER(dip_snat, leased_ports) },
	{ NUMBER(dip_snat, used_ports) },
	{ NUMBER(dip_snat, flows) },
	{ NUMBER(dip_snat, held_packets) },
	{ NUMBER(dip_snat, refused) },
	{ LIST(FIELD_ARRAY, dip_snat, busiest), .most = SNAT_BUSIEST, .record = &destination_record },
};
RECORD_OF(dip_snat, "the SNAT of a DIP");

ROWS(dip_status) = {
	{ ADDR(dip_status, dip) },
	{ TEXT(dip_status, state) },
	{ BLOCK(dip_snat, dip_status, snat) },
	{ NUMBER(dip_status, flows) },
};
RECORD_OF(dip_status, "the status of a DIP");

ROWS(host_path) = {
	{ TEXT(host_path, host) },
	{ NUMBER(host_path, ip4), 0, PATH_HOST_ONLY, PATH_UNKNOWN },
	{ NUMBER(host_path, ip6), 0, PATH_HOST_ONLY, PATH_UNKNOWN },
	{ NUMBER(host_path, full_bytes) },
};
RECORD_OF(host_path, "a path");

ROWS(counter) = { { OWN(counter, "name", counter, name) }, { NUMBER(counter, value) } };
RECORD_OF(counter, "a counter");

ROWS(path_sum) = { { NUMBER(path_sum, n_reaching) },
	               { NUMBER(path_sum, n_small_only) },
	               { NUMBER(path_sum, n_failing) } };
RECORD_OF(path_sum, "the muxes' reports about a host");

ROWS(trouble) = {
	{ TEXT(trouble, what) },
	{ TEXT(trouble, object) },
	{ TEXT(trouble, cause) },
	{ NUMBER(trouble, since_ms) },
};
RECORD_OF(trouble, "a trouble");

ROWS(session) = {
	{ ADDR(bgp_session, router) },     { TEXT(bgp_session, state) },
	{ TEXT(bgp_session, error) },      { NUMBER(bgp_session, bfd), 0, BFD_UP, BFD_NONE },
	{ NUMBER(bgp_session, since_ms) }, { FLAG(bgp_session, is_up) },
	{ TEXT(bgp_session, interface) },  { TEXT(bgp_session, notification) },
	{ TEXT(bgp_session, name) },       { FLAG(bgp_session, lacks_ip4) },
	{ FLAG(bgp_session, lacks_ip6) },  { FLAG(bgp_session, suspects_ttl) },
};
RECORD_OF(session, "a BGP session");

ROWS(gateway_status) = {
	{ ADDR_OR_NONE(gateway_status, address) }, { TEXT(gateway_status, link) },    { TEXT(gateway_status, state) },
	{ TEXT(gateway_status, cause) },           { FLAG(gateway_status, is_used) }, { FLAG(gateway_status, is_ip6) },
};
RECORD_OF(gateway_status, "a gateway's state");

ROWS(uplink_status) = {
	{ TEXT(uplink_status, name) },
	{ TEXT(uplink_status, driver) },
	{ NUMBER(uplink_status, mode), 0, UPLINK_SHARED, UPLINK_UNKNOWN },
	{ FLAG(uplink_status, has_link) },
	{ NUMBER(uplink_status, speed_mbps) },
	{ NUMBER(uplink_status, mtu) },
	{ NUMBER(uplink_status, ip4), 0, PROOF_LOST_INBOUND, PROOF_UNPROVED },
	{ NUMBER(uplink_status, ip6), 0, PROOF_LOST_INBOUND, PROOF_UNPROVED },
	{ NUMBER(uplink_status, rx_missed) },
	{ NUMBER(uplink_status, rx_dropped) },
	{ NUMBER(uplink_status, rx_errors) },
	{ NUMBER(uplink_status, tx_errors) },
};
RECORD_OF(uplink_status, "an uplink");

ROWS(group_refusals) = { { ADDR(group_refusals, id) },
	                     { NUMBER(group_refusals, n_in) },
	                     { NUMBER(group_refusals, n_out) } };
RECORD_OF(group_refusals, "the refusals of a group");

ROWS(refusal) = {
	{ ADDR(refusal, dip) },
	{ ADDR(refusal, remote) },
	{ NUMBER(refusal, port) },
	{ NUMBER(refusal, protocol) },
	{ NUMBER(refusal, direction), 0, RULE_OUT, RULE_IN },
	{ TEXT(refusal, reason) },
	{ NUMBER(refusal, n_packets) },
	{ NUMBER(refusal, age_ms) },
};
RECORD_OF(refusal, "a refusal");

ROWS(node_name) = { { ROLE(node_name) }, { TEXT(node_name, name) } };
RECORD_OF(node_name, "a node");

ROWS(vip_arrivals) = {
	{ FLAG(vip_arrivals, is_known) },
	{ FLAG(vip_arrivals, has_more_unused) },
	{ NUMBER(vip_arrivals, counted_s) },
	{ ADDR_OR_NONE(vip_arrivals, vip) },
	{ NUMBER(vip_arrivals, n_packets) },
	{ NUMBER(vip_arrivals, n_over_limits) },
	{ NUMBER(vip_arrivals, limited_ago_s) },
	{ NUMBER(vip_arrivals, n_denied) },
	{ FLAG(vip_arrivals, is_on_segment) },
	{ FLAG(vip_arrivals, is_held) },
	{ FLAG(vip_arrivals, is_probing) },
	{ FLAG(vip_arrivals, is_undelivered) },
	{ FLAG(vip_arrivals, counts_punts) },
	{ OWN(counts, "punts", vip_arrivals, punts.packets) },
	{ FLAG(vip_arrivals, is_testing) },
	{ NUMBER(vip_arrivals, n_mac_servers) },
	{ NUMBER(vip_arrivals, n_unanswered_servers) },
};
RECORD_OF(vip_arrivals, "a mux's arrivals");

ROWS(vip_run) = {
	{ ADDR(vip_run, first) },         { ADDR(vip_run, last) },        { FLAG(vip_run, is_on_segment) },
	{ NUMBER(vip_run, segment_gap) }, { NUMBER(vip_run, route_gap) },
};
RECORD_OF(vip_run, "a run of VIPs");

ROWS(mux_interface) = {
	{ TEXT(mux_interface, name) },
	{ .type = FIELD_PREFIX, AT(mux_interface, subnet), .record = &prefix_record },
};
RECORD_OF(mux_interface, "an interface");

ROWS(listener) = { { ADDR(listener, addr) }, { NUMBER(listener, port) }, { NUMBER(listener, protocol) } };
RECORD_OF(listener, "a listening socket");

ROWS(aggregate) = {
	{ .type = FIELD_PREFIX, AT(aggregate, route), .record = &prefix_record },
	{ FLAG(aggregate, is_announced) },
};
RECORD_OF(aggregate, "an aggregate route");

ROWS(vip_role) = {
	{ ADDR(vip_role, vip) },
	{ FLAG(vip_role, is_active) },
	{ FLAG(vip_role, is_preferred) },
	{ FLAG(vip_role, is_movable) },
	{ NUMBER(vip_role, blocker), 0, BLOCKER_BARRED, BLOCKER_OUT_OF_SERVICE },
};
RECORD_OF(vip_role, "a mux's role");

ROWS(vip_move) = {
	{ ADDR(vip_move, vip) },       { TEXT(vip_move, from) },  { TEXT(vip_move, to) },
	{ NUMBER(vip_move, time_ms) }, { TEXT(vip_move, cause) },
};
RECORD_OF(vip_move, "a move of a VIP");

ROWS(unreached_vip) = {
	{ ADDR(unreached_vip, vip) },
	{ NUMBER(unreached_vip, n_dips) },
	{ NUMBER(unreached_vip, n_unreached) },
	{ ADDR(unreached_vip, dip) },
	{ ADDR(unreached_vip, tunnel_dst) },
	{ TEXT(unreached_vip, host) },
	{ NUMBER(unreached_vip, cause), 0, UNREACHED_FAMILY, UNREACHED_ROUTE },
};
RECORD_OF(unreached_vip, "a VIP with unreached DIPs");

ROWS(announce_status) = {
	{ NUMBER(announce_status, routing), 0, ROUTING_BGP, ROUTING_UNKNOWN },
	{ .type = FIELD_PREFIX, AT(announce_status, subnet), .record = &prefix_record },
	{ .type = FIELD_PREFIX, AT(announce_status, subnet6), .record = &prefix_record },
	{ LIST(FIELD_ARRAY, announce_status, network_prefixes), .most = LIMIT_NETWORK_PREFIXES, .is_closed = true,
	  .record = &prefix_record },
	{ NUMBER(announce_status, segment_vips) },
	{ NUMBER(announce_status, holder_vips) },
	{ ADDR_OR_NONE(announce_status, tunnelled_vip) },
	{ NUMBER(announce_status, held_vips) },
	{ LIST(FIELD_ADDRS, announce_status, held), .most = ANNOUNCE_HELD_MAX },
	{ LIST(FIELD_ADDRS, announce_status, unheard), .most = ANNOUNCE_UNHEARD_MAX },
	{ LIST(FIELD_LIST, announce_status, unannounced), .most = ANNOUNCE_RUNS_MAX, .record = &vip_run_record },
	{ LIST(FIELD_ADDRS, announce_status, uplink_addrs), .most = ANNOUNCE_ADDRS_MAX },
	{ LIST(FIELD_ADDRS, announce_status, other_addrs), .most = ANNOUNCE_ADDRS_MAX },
	{ LIST(FIELD_LIST, announce_status, bound_services), .most = ANNOUNCE_ADDRS_MAX, .record = &listener_record },
	{ NUMBER(announce_status, undelivered_vips) },
	{ LIST(FIELD_ADDRS, announce_status, undelivered), .most = ANNOUNCE_UNDELIVERED_MAX },
	{ LIST(FIELD_LIST, announce_status, aggregates), .most = ANNOUNCE_AGGREGATES_MAX, .record = &aggregate_record },
	{ LIST(FIELD_LIST, announce_status, roles), .most = 2 * VIP_ROLES_MAX, .record = &vip_role_record },
	{ NUMBER(announce_status, unelected_vips) },
	{ LIST(FIELD_LIST, announce_status, moves), .most = VIP_MOVES_MAX, .record = &vip_move_record },
	{ LIST(FIELD_LIST, announce_status, impaired), .most = ANNOUNCE_RUNS_MAX, .record = &vip_run_record },
	{ LIST(FIELD_LIST, announce_status, interfaces), .most = ANNOUNCE_INTERFACES_MAX, .record = &mux_interface_record },
	{ LIST(FIELD_LIST, announce_status, unreached), .most = ANNOUNCE_UNREACHED_MAX, .record = &unreached_vip_record },
	{ FLAG(announce_status, is_cut_off) },
};
RECORD_OF(announce_status, "a mux's announcements");

ROWS(host_census) = {
	{ FLAG(host_census, is_known) },       { NUMBER(host_census, n_attached) },
	{ NUMBER(host_census, n_with_block) }, { NUMBER(host_census, n_without_block) },
	{ NUMBER(host_census, drain) },
};
RECORD_OF(host_census, "a census");

ROWS(traffic_key) = {
	{ ADDR_OR_NONE(traffic_key, vip) }, { ADDR_OR_NONE(traffic_key, dip) }, { NUMBER(traffic_key, port) },
	{ NUMBER(traffic_key, protocol) },  { NUMBER(traffic_key, kind) },
};
RECORD_OF(traffic_key, "a key of traffic");

#define COUNT(name) .type = FIELD_NUMBER, AS(#name, traffic_row, counts.name)
ROWS(traffic_row) = {
	{ BLOCK(traffic_key, traffic_row, key) },
	{ COUNT(begun) },
	{ OWN(counts, "outcomes", traffic_row, counts.outcomes) },
	{ COUNT(open) },
	{ COUNT(passed) },
	{ COUNT(taken) },
	{ COUNT(packets_in) },
	{ COUNT(packets_out) },
	{ COUNT(bytes_in) },
	{ COUNT(bytes_out) },
	{ OWN(counts, "handshakes", traffic_row, counts.handshakes) },
	{ COUNT(handshake_us) },
	{ NUMBER(traffic_row, n_cached) },
	{ NUMBER(traffic_row, n_punted) },
	{ TEXT(traffic_row, tenant) },
	{ .type = FIELD_NUMBER, AS("leased_ports", traffic_row, n_leased_ports) },
};
RECORD_OF(traffic_row, "the traffic of a DIP");

ROWS(traffic_ask) = {
	{ NUMBER(traffic_ask, page) },
	{ LIST(FIELD_ADDRS, traffic_ask, vips), .most = TRAFFIC_ASK_VIPS_MAX, .is_closed = true },
	{ ADDR_OR_NONE(traffic_ask, below) },
	{ FLAG(traffic_ask, wants_usage) },
};
RECORD_OF(traffic_ask, "a request for traffic");

ROWS(traffic_page) = {
	{ FLAG(traffic_page, is_known) },
	{ FLAG(traffic_page, has_more) },
	{ LIST(FIELD_LIST, traffic_page, rows), .most = TRAFFIC_PAGE_ROWS, .record = &traffic_row_record },
	{ LIST(FIELD_LIST, traffic_page, usage), .most = USAGE_PAGE_ROWS, .record = &usage_row_record },
};
RECORD_OF(traffic_page, "a page of traffic");

ROWS(traffic_failure) = {
	{ BLOCK(traffic_key, traffic_failure, key) }, { NUMBER(traffic_failure, cause) },
	{ NUMBER(traffic_failure, n_failed) },        { NUMBER(traffic_failure, n_served) },
	{ NUMBER(traffic_failure, age_s) },           { FLAG(traffic_failure, hits_served_client) },
	{ FLAG(traffic_failure, has_ever_served) },   { FLAG(traffic_failure, is_early) },
};
RECORD_OF(traffic_failure, "a failure of clients");

ROWS(dip_sample) = {
	{ BLOCK(traffic_key, dip_sample, key) }, { NUMBER(dip_sample, window_s) }, { NUMBER(dip_sample, n_served) },
	{ NUMBER(dip_sample, n_clients) },       { NUMBER(dip_sample, n_failed) }, { NUMBER(dip_sample, age_s) },
	{ NUMBER(dip_sample, unserved_s) },      { FLAG(dip_sample, is_failing) }, { FLAG(dip_sample, is_verdict) },
	{ NUMBER(dip_sample, ejection_s) },
};
RECORD_OF(dip_sample, "a sample of traffic");

ROWS(traffic_failures) = {
	{ FLAG(traffic_failures, is_known) },
	{ LIST_AT("items", FIELD_LIST, traffic_failures, n, items), .most = TRAFFIC_FAILURES_MAX,
	  .record = &traffic_failure_record },
};
RECORD_OF(traffic_failures, "a list of failures");

ROWS(live_row) = {
	{ ADDR_OR_NONE(live_row, vip) }, { ADDR_OR_NONE(live_row, dip) }, { NUMBER(live_row, port) },
	{ NUMBER(live_row, protocol) },  { FLAG(live_row, is_used) },     { FLAG(live_row, is_refused) },
	{ FLAG(live_row, is_lost) },     { FLAG(live_row, is_failing) },  { TEXT(live_row, cause) },
};
RECORD_OF(live_row, "a row of a live report");

ROWS(live_report) = {
	{ FLAG(live_report, is_known) },
	{ LIST_AT("rows", FIELD_LIST, live_report, n, rows), .most = LIVE_ROWS_MAX, .record = &live_row_record },
};
RECORD_OF(live_report, "a live report");

ROWS(status) = {
	{ TEXT(node_status, name) },
	{ ROLE(node_status) },
	{ TEXT(node_status, state) },
	{ NUMBER(node_status, version) },
	{ TEXT(node_status, program_version) },
	{ LIST(FIELD_LIST, node_status, counters), .record = &counter_record },
	{ LIST(FIELD_LIST, node_status, dips), .record = &dip_status_record },
	{ LIST(FIELD_LIST, node_status, talkers), .most = LOAD_TALKERS_MAX, .record = &vip_load_record },
	{ BLOCK(vip_arrivals, node_status, arrivals) },
	{ BLOCK(announce_status, node_status, announce) },
	{ LIST(FIELD_ADDRS, node_status, unused), .most = UNUSED_VIPS_MAX },
	{ BLOCK(path_sum, node_status, reach) },
	{ LIST(FIELD_LIST, node_status, paths), .most = PATHS_SHOWN_MAX, .record = &host_path_record },
	{ LIST(FIELD_LIST, node_status, troubles), .most = TROUBLES_MAX, .record = &trouble_record },
	{ LIST(FIELD_LIST, node_status, sessions), .most = BGP_SESSIONS_MAX, .record = &session_record },
	{ LIST(FIELD_LIST, node_status, uplinks), .most = UPLINKS_MAX, .record = &uplink_status_record },
	{ LIST(FIELD_LIST, node_status, gateways), .most = UPLINK_GATEWAYS_MAX, .record = &gateway_status_record },
	{ TEXT(node_status, refusal) },
	{ TEXT(node_status, move_obstacle) },
	{ TEXT(node_status, spreading) },
	{ TEXT(node_status, spreading_host) },
	{ LIST(FIELD_LIST, node_status, groups), .most = GROUPS_REPORTED_MAX, .record = &group_refusals_record },
	{ LIST(FIELD_LIST, node_status, refused), .most = REFUSALS_KEPT, .record = &refusal_record },
	{ FLAG(node_status, is_report) },
	{ NUMBER(node_status, n_alike) },
	{ NUMBER(node_status, n_vip_pages) },
	{ BLOCK(host_census, node_status, census) },
	{ BLOCK(live_report, node_status, live) },
	{ BLOCK(traffic_failures, node_status, failures) },
	{ BLOCK(traffic_page, node_status, traffic) },
};
RECORD_OF(status, "the status of a node");

ROWS(probe_result) = {
	{ ADDR(probe_result, dip) },        { ADDR(probe_result, vip) },
	{ NUMBER(probe_result, protocol) }, { NUMBER(probe_result, port) },
	{ FLAG(probe_result, is_healthy) }, { TEXT(probe_result, cause) },
	{ FLAG(probe_result, is_passive) }, { NUMBER(probe_result, instance_port) },
};
RECORD_OF(probe_result, "a probe result");

ROWS(health) = {
	{ FLAG(health_report, is_whole) },
	{ LIST_AT("results", FIELD_LIST, health_report, n, items), .grows = true, .record = &probe_result_record },
};
RECORD_OF(health, "a report of probes");

ROWS(owner_reports) = {
	{ NUMBER(owner_reports, version) },
	{ NUMBER(owner_reports, age_ms) },
	{ GROWING("items", owner_reports, list), .most = OWNER_REPORTS_MAX, .is_closed = true,
	  .record = &owner_report_record },
};
RECORD_OF(owner_reports, "reports of moved flows");

// ---- between managers and operators ----

#define MESSAGE(name, field) .type = FIELD_NUMBER, AS(name, message, field)

// Always sent: a name alone does not make a block count as set.
ROWS(query_cursor) = { { ADDR_OR_NONE(query_cursor, addr) }, { TEXT(query_cursor, name) } };
RECORD_OF(query_cursor, "a cursor");

ROWS(query) = {
	{ NUMBER(query, kind) },
	{ NUMBER(query, by) },
	{ NUMBER(query, with) },
	{ NUMBER(query, limit) },
	{ LIST(FIELD_ADDRS, query, addrs), .most = QUERY_ADDRS_MAX, .is_closed = true },
	{ TEXT(query, name) },
	{ BLOCK(query_cursor, query, from), .is_required = true },
	{ .type = FIELD_TEXT, AS("text", query, filter.text) },
	{ .type = FIELD_TEXT, AS("tenant", query, filter.tenant) },
	{ .type = FIELD_TEXT, AS("owner", query, filter.owner) },
	{ .type = FIELD_TEXT, AS("pool", query, filter.pool) },
	{ .type = FIELD_TEXT, AS("labels", query, filter.labels) },
	{ .type = FIELD_FLAG, AS("is_impaired", query, filter.is_impaired) },
	{ .type = FIELD_FLAG, AS("has_block", query, filter.has_block) },
	{ NUMBER(query, since_version) },
};
RECORD_OF(query, "a query");

ROWS(query_totals) = {
	{ FLAG(query_totals, is_known) },    { NUMBER(query_totals, n_vips) },       { NUMBER(query_totals, n_attached) },
	{ NUMBER(query_totals, n_stopped) }, { FLAG(query_totals, judges_traffic) },
};
RECORD_OF(query_totals, "the totals");

ROWS(prefix_usage) = {
	{ TEXT(prefix_usage, host) },
	{ BLOCK(prefix, prefix_usage, prefix), .is_required = true },
	{ NUMBER(prefix_usage, n_addrs) },
	{ NUMBER(prefix_usage, n_used) },
};
RECORD_OF(prefix_usage, "the usage of a prefix");

ROWS(query_page) = {
	{ FLAG(query_page, is_selected) },
	{ FLAG(query_page, has_next) },
	{ BLOCK(query_cursor, query_page, next), .is_required = true },
	{ NUMBER(query_page, n_found) },
	{ BLOCK(query_totals, query_page, totals) },
	{ NUMBER(query_page, found_version) },
	{ NUMBER(query_page, silent_resolvers) },
	{ ADDR_OR_NONE(query_page, former_vip) },
	{ LIST(FIELD_ARRAY, query_page, prefixes), .most = QUERY_PREFIXES_MAX, .record = &prefix_usage_record },
};
RECORD_OF(query_page, "a page");

ROWS(update) = {
	{ NUMBER(update, from_version) },
	{ NUMBER(update, to_version) },
	{ FLAG(update, more) },
	{ OWN(changes, "changes", update, changes) },
	{ NUMBER(update, lease_version) },
	{ FLAG(update, replaces_leases) },
	{ OWN(leases, "leases", update, leases) },
	{ BLOCK(query_page, update, page) },
	{ BLOCK(log_position, update, position) },
};
RECORD_OF(update, "a update");

ROWS(listed_nic) = {
	{ BLOCK(dip, listed_nic, start), .is_required = true },
	{ BLOCK(dip_policy, listed_nic, policy), .is_required = true },
};
RECORD_OF(listed_nic, "a listed NIC");

ROWS(listed_vm) = {
	{ TEXT(listed_vm, id) },
	{ TEXT(listed_vm, name) },
	{ NUMBER(listed_vm, state), 0, LISTED_DELETED, LISTED_UNKNOWN },
	{ FLAG(listed_vm, is_transient) },
	{ FLAG(listed_vm, has_all_nics) },
	{ LIST(FIELD_LIST, listed_vm, nics), .most = VM_LIST_NICS_MAX, .is_closed = true, .record = &listed_nic_record },
	{ TEXT(listed_vm, text) },
	{ NUMBER(listed_vm, result), 0, LISTED_REFUSED, LISTED_REFUSED },
	{ LIST(FIELD_ADDRS, listed_vm, addresses), .most = 2 * VM_LIST_NICS_MAX },
};
RECORD_OF(listed_vm, "a listed VM");

ROWS(vm_list) = {
	{ TEXT(vm_list, orchestrator) },
	{ FLAG(vm_list, is_complete) },
	{ FLAG(vm_list, adopts) },
	{ LIST(FIELD_LIST, vm_list, vms), .most = VM_LIST_MAX, .is_closed = true, .record = &listed_vm_record },
	{ NUMBER(vm_list, version) },
	{ NUMBER(vm_list, schema) },
	{ LIST(FIELD_LIST, vm_list, absent), .most = VM_LIST_MAX, .record = &listed_vm_record },
};
RECORD_OF(vm_list, "a list of VMs");

ROWS(command_request) = {
	{ OWN(changes, "changes", message, changes) },
	{ GROWING("snat", message, ops), .record = &snat_op_record },
	{ MESSAGE("since_version", terms.since_version) },
	{ GROWING("expects", message, terms.expects), .record = &expect_record },
	{ .type = FIELD_BLOCK, AS("stage", message, terms.stage), .record = &stage_record },
	{ MESSAGE("schema", terms.schema) },
	{ .type = FIELD_FLAG, AS("takes_over", message, terms.takes_over) },
	{ LIST_AT("reserved_addrs", FIELD_ADDRS, message, terms.n_reserved, terms.reserved), .most = COMMAND_RESERVED_MAX,
	  .is_closed = true },
	{ .type = FIELD_BLOCK, AS("reads", message, terms.reads), .record = &read_set_record },
};
RECORD_OF(command_request, "a command request");

ROWS(replica) = {
	{ NUMBER(replica_info, id) },
	{ TEXT(replica_info, api) },
	{ TEXT(replica_info, raft) },
	{ NUMBER(replica_info, state), 0, MEMBER_STANDS_BY, MEMBER_JOINS },
};
RECORD_OF(replica, "a replica");

ROWS(lineage_manager) = { { NUMBER(lineage_manager, id) }, { TEXT(lineage_manager, api) } };
RECORD_OF(lineage_manager, "a manager of a lineage");

ROWS(lineage) = {
	{ NUMBER(lineage, began_term) },
	{ NUMBER(lineage, recovered_by) },
	{ NUMBER(lineage, restored_version) },
	{ NUMBER(lineage, reset_term) },
	{ FLAG(lineage, may_be_copy) },
	{ LIST(FIELD_ARRAY, lineage, managers), .most = LINEAGE_MANAGERS_MAX, .record = &lineage_manager_record },
};
RECORD_OF(lineage, "a lineage");

ROWS(rival) = {
	{ NUMBER(rival, id) },
	{ TEXT(rival, api) },
	{ NUMBER(rival, kind), 0, RIVAL_UNTRUSTED, RIVAL_HISTORY },
	{ FLAG(rival, leads) },
};
RECORD_OF(rival, "a rival");

ROWS(log_check) = {
	{ NUMBER(log_check, id) },
	{ BLOCK(log_position, log_check, position) },
	{ NUMBER(log_check, match), 0, LOG_LACKS_CHANGES, LOG_NOT_COMPARED },
};
RECORD_OF(log_check, "a check of a log");

ROWS(log_report) = {
	{ BLOCK(log_position, log_report, position) },
	{ NUMBER(log_report, last_index) },
	{ FLAG(log_report, is_applied) },
	{ NUMBER(log_report, lone_voter) },
	{ LIST(FIELD_ARRAY, log_report, checks), .most = REPLICAS_MAX, .record = &log_check_record },
};
RECORD_OF(log_report, "a report of a log");

ROWS(cluster_reply) = {
	{ NUMBER(cluster_reply, id) },
	{ FLAG(cluster_reply, is_leader) },
	{ NUMBER(cluster_reply, leader_id) },
	{ NUMBER(cluster_reply, term) },
	{ NUMBER(cluster_reply, applied_index) },
	{ NUMBER(cluster_reply, version) },
	{ NUMBER(cluster_reply, cluster_id) },
	{ TEXT(cluster_reply, program_version) },
	{ LIST(FIELD_ARRAY, cluster_reply, replicas), .most = REPLICAS_MAX, .is_closed = true, .record = &replica_record },
	{ NUMBER(cluster_reply, n_subscribers) },
	{ LIST(FIELD_ARRAY, cluster_reply, counters), .most = CLUSTER_COUNTERS_MAX, .record = &counter_record },
	{ NUMBER(cluster_reply, stage), 0, STAGE_READY, .is_closed = true },
	{ NUMBER(cluster_reply, last_manager) },
	{ NUMBER(cluster_reply, digest) },
	{ BLOCK(lineage, cluster_reply, lineage) },
	{ FLAG(cluster_reply, is_yielding) },
	{ TEXT(cluster_reply, backups_dir) },
	{ LIST(FIELD_ARRAY, cluster_reply, rivals), .most = RIVALS_MAX, .record = &rival_record },
	{ BLOCK(log_report, cluster_reply, log) },
};
RECORD_OF(cluster_reply, "a cluster reply");

ROWS(saved_state) = {
	{ NUMBER(saved_state, cluster_id) }, { NUMBER(saved_state, node_idx) },
	{ NUMBER(saved_state, n_nodes) },    { NUMBER(saved_state, role), 0, ROLE_AGENT, .is_closed = true },
	{ TEXT(saved_state, name) },         { BLOCK(state_part, saved_state, part) },
};
RECORD_OF(saved_state, "a node's saved state");

ROWS(repair_request) = {
	{ NUMBER(repair_request, step), .most = REPAIR_FORGET, .is_closed = true },
	{ TEXT(repair_request, address) },
};
RECORD_OF(repair_request, "a repair");

ROWS(laggard) = {
	{ NUMBER(laggard, role), 0, ROLE_AGENT, ROLE_AGENT },
	{ TEXT(laggard, name) },
	{ NUMBER(laggard, version) },
	{ FLAG(laggard, is_connected) },
};
RECORD_OF(laggard, "a node that lags");

ROWS(wait_reply) = {
	{ FLAG(wait_reply, is_done) },
	{ NUMBER(wait_reply, n_acked) },
	{ NUMBER(wait_reply, n_late) },
	{ NUMBER(wait_reply, n_away) },
	{ LIST(FIELD_ARRAY, wait_reply, laggards), .most = LAGGARDS_MAX, .is_closed = true, .record = &laggard_record },
};
RECORD_OF(wait_reply, "a wait reply");

ROWS(snat_pool) = {
	{ ADDR(snat_pool_status, vip) },
	{ NUMBER(snat_pool_status, n_ports) },
	{ NUMBER(snat_pool_status, n_held) },
	{ NUMBER(snat_pool_status, n_quarantined) },
};
RECORD_OF(snat_pool, "a pool of ports");

ROWS(leases_reply) = {
	{ OWN(leases, "leases", leases_reply, leases), .is_required = true },
	{ LIST(FIELD_LIST, leases_reply, pools), .most = LIMIT_VIPS, .is_closed = true, .record = &snat_pool_record },
	{ NUMBER(leases_reply, log_since_ms) },
	{ FLAG(leases_reply, has_archive) },
	{ FLAG(leases_reply, more) },
};
RECORD_OF(leases_reply, "a leases reply");

ROWS(nodes_reply) = {
	{ LIST_AT("nodes", FIELD_LIST, message, nodes.n, nodes.items), .most = 20000, .is_closed = true,
	  .record = &status_record },
	{ MESSAGE("more", nodes.more) },
	{ .type = FIELD_BLOCK, AS("next", message, nodes.next), .record = &node_name_record },
};
RECORD_OF(nodes_reply, "a nodes reply");

ROWS(snat_reply) = {
	{ .type = FIELD_ADDR, AS("dip", message, snat_reply.dip), .is_required = true },
	{ MESSAGE("seq", snat_reply.seq) },
	{ OWN(error, "code", message, snat_reply.err) },
	{ MESSAGE("n_ports", snat_reply.n_ports) },
};
RECORD_OF(snat_reply, "a snat reply");

ROWS(leases_request) = {
	{ .type = FIELD_ADDR, AS("vip", message, leases_request.vip) },
	{ MESSAGE("port", leases_request.port) },
	{ MESSAGE("at_ms", leases_request.at_ms) },
	{ .type = FIELD_ADDR, AS("dip", message, leases_request.dip) },
	{ .type = FIELD_FLAG, AS("takes_runs", message, leases_request.takes_runs) },
	{ .type = FIELD_ADDR, AS("from_vip", message, leases_request.from_vip) },
	{ MESSAGE("enough", leases_request.enough) },
};
RECORD_OF(leases_request, "a leases request");

ROWS(versions_request) = {
	{ .type = FIELD_ADDR, AS("vip", message, versions_request.vip), .is_required = true },
	{ MESSAGE("version", versions_request.version) },
};
RECORD_OF(versions_request, "a versions request");

ROWS(vip_edit) = {
	{ ADDR(vip_edit, vip) },
	{ NUMBER(vip_edit, kind) },
	{ FLAG(vip_edit, is_dry_run) },
	{ FLAG(vip_edit, has_expect) },
	{ NUMBER(vip_edit, expect) },
	{ NUMBER(vip_edit, to_version) },
	{ NUMBER(vip_edit, on_overload) },
	{ .type = FIELD_ADDR, AS("dip", vip_edit, dip) },
	{ TEXT(vip_edit, tenant) },
	{ NUMBER(vip_edit, prefix_bits) },
	{ FLAG(vip_edit, as_is) },
	{ FLAG(vip_edit, is_direct) },
	{ FLAG(vip_edit, by_dhcp) },
	{ TEXT(vip_edit, endpoint) },
	{ NUMBER(vip_edit, port) },
	{ NUMBER(vip_edit, weight) },
	{ FLAG(vip_edit, reserves) },
	{ FLAG(vip_edit, stays_at_holder) },
	{ NUMBER(vip_edit, priority) },
	{ FLAG(vip_edit, sets_probe) },
	{ BLOCK(probe, vip_edit, probe) },
	{ FLAG(vip_edit, sets_open) },
	{ LIST(FIELD_ARRAY, vip_edit, open), .most = LIMIT_OPEN_PORTS, .record = &open_port_record },
};
RECORD_OF(vip_edit, "an edit of a VIP");

ROWS(nodes_request) = {
	{ MESSAGE("role", nodes_request.role), 0, ROLE_AGENT, ROLE_NONE },
	{ .type = FIELD_TEXT, AS("name", message, nodes_request.name) },
	{ .type = FIELD_ADDR, AS("arrivals_of", message, nodes_request.arrivals_of) },
	{ .type = FIELD_TEXT, AS("interface", message, nodes_request.interface) },
	{ MESSAGE("detail", nodes_request.detail), 0, DETAIL_LIVE, DETAIL_FULL },
	{ LIST_AT("only", FIELD_LIST, message, nodes_request.n_only, nodes_request.only), .most = LIMIT_HOSTS,
	  .is_closed = true, .record = &node_name_record },
	{ MESSAGE("vip_page", nodes_request.vip_page) },
	{ MESSAGE("is_paged", nodes_request.is_paged) },
	{ .type = FIELD_BLOCK, AS("traffic", message, nodes_request.traffic), .record = &traffic_ask_record },
	{ .type = FIELD_BLOCK, AS("from", message, nodes_request.from), .record = &node_name_record },
	{ MESSAGE("limit", nodes_request.limit) },
	{ .type = FIELD_TEXT, AS("prefix", message, nodes_request.prefix) },
	{ .type = FIELD_TEXT, AS("text", message, nodes_request.text) },
	{ .type = FIELD_TEXT, AS("state", message, nodes_request.state) },
};
RECORD_OF(nodes_request, "a nodes request");

ROWS(state_request) = {
	{ .type = FIELD_ADDR, AS("vip", message, state_request.vip) },
	{ LIST_AT("dips", FIELD_ADDRS, message, state_request.n_dips, state_request.dips), .most = LIMIT_DIPS_PER_VIP },
	{ MESSAGE("wants_trust", state_request.wants_trust) },
	{ MESSAGE("wants_owners", state_request.wants_owners) },
	{ .type = FIELD_BLOCK, AS("query", message, state_request.query), .record = &query_record },
};
RECORD_OF(state_request, "a state request");

ROWS(status_request) = { { .type = FIELD_TEXT, AS("interface", message, interface) },
	                     { ADDR_OR_NONE(message, arrivals_of) },
	                     { MESSAGE("vip_page", vip_page) },
	                     { BLOCK(traffic_ask, message, traffic) },
	                     { MESSAGE("detail", detail), 0, DETAIL_LIVE, DETAIL_FULL } };
RECORD_OF(status_request, "a status request");

ROWS(ack) = { { MESSAGE("version", ack.version) }, { MESSAGE("lease_version", ack.lease_version) } };
RECORD_OF(ack, "an ack");
ROWS(wait_request) = { { MESSAGE("version", wait_request.version) },
	                   { MESSAGE("timeout_ms", wait_request.timeout_ms) } };
RECORD_OF(wait_request, "a wait request");
ROWS(command_reply) = {
	{ MESSAGE("version", version) },
	{ MESSAGE("is_unchanged", is_unchanged) },
	{ .type = FIELD_ADDR, AS("member_dip", message, members[0].dip) },
	{ .type = FIELD_ADDR, AS("member_address", message, members[0].address) },
	{ .type = FIELD_ADDR, AS("member_dip6", message, members[1].dip) },
	{ .type = FIELD_ADDR, AS("member_address6", message, members[1].address) },
	{ .type = FIELD_TEXT, AS("member_warning", message, members[0].warning) },
	{ .type = FIELD_TEXT, AS("member_warning6", message, members[1].warning) },
};
RECORD_OF(command_reply, "a command reply");
ROWS(error) = { { OWN(error, "code", message, error), .is_required = true } };
RECORD_OF(error, "an error");
ROWS(redirect) = { { TEXT(message, leader) } };
RECORD_OF(redirect, "a redirect");
ROWS(fence) = { { MESSAGE("is_fenced", is_fenced) } };
RECORD_OF(fence, "a fence");
ROWS(cluster_request) = { { MESSAGE("wants_digest", wants_digest) }, { BLOCK(cluster_reply, message, sender) } };
RECORD_OF(cluster_request, "a cluster request");
ROWS(transfer) = { { MESSAGE("to", transfer_to) } };
RECORD_OF(transfer, "a transfer");
ROWS(events_request) = { { MESSAGE("after_seq", after_seq) } };
RECORD_OF(events_request, "an events request");
ROWS(events_reply) = {
	{ GROWING("events", message, events), .record = &event_record },
	{ MESSAGE("last_seq", last_seq) },
	{ MESSAGE("n_lost", n_lost) },
	{ .type = FIELD_FLAG, AS("has_archive", message, has_archive) },
};
RECORD_OF(events_reply, "an events reply");
ROWS(snat_ask) = { { GROWING("ops", message, ops), .record = &snat_op_record } };
RECORD_OF(snat_ask, "a snat ask");
ROWS(versions_reply) = { { GROWING("versions", message, versions), .record = &vip_version_record } };
RECORD_OF(versions_reply, "a versions reply");

#define HOSTS GROWING("hosts", message, paths), .most = LIMIT_HOSTS, .is_closed = true, .record = &host_path_record
ROWS(path_ask) = { { HOSTS }, { FLAG(message, takes_ranges) } };
RECORD_OF(path_ask, "a path ask");
ROWS(path_range) = { { NUMBER(path_range, families), 0, PATH_FAMILY_SETS - 1, 0 }, { TEXT(path_range, end) } };
RECORD_OF(path_range, "a range of hosts");
ROWS(path_report) = { { FLAG(message, is_whole) }, { HOSTS }, { BLOCK(path_range, message, path_range) } };
RECORD_OF(path_report, "a path report");

#define PACKET(struct_name, part)                                                                                     \
	{ .type = FIELD_NUMBER, AS("n_packet", struct_name, part.n_packet), 0, EXPLAIN_PACKET_BYTES, .is_closed = true }, \
	{                                                                                                                 \
		.type = FIELD_BYTES, AS("packet", struct_name, part.packet)                                                   \
	}
ROWS(explain_query) = {
	{ ROLE(explain_query) },
	{ TEXT(explain_query, name) },
	{ ADDR_OR_NONE(explain_query, src) },
	{ ADDR_OR_NONE(explain_query, dst) },
	{ NUMBER(explain_query, src_port) },
	{ NUMBER(explain_query, dst_port) },
	{ NUMBER(explain_query, protocol) },
	{ FLAG(explain_query, is_first) },
	{ FLAG(explain_query, is_from_vm) },
	{ ADDR_OR_NONE(explain_query, source) },
	{ FLAG(explain_query, wants_shares) },
	PACKET(explain_query, inner),
};
RECORD_OF(explain_query, "a question about a packet");

ROWS(explain_dip) = { { ADDR(explain_dip, dip) }, { NUMBER(explain_dip, n_buckets) } };
RECORD_OF(explain_dip, "a share of the buckets");

ROWS(explain_answer) = {
	{ NUMBER(explain_answer, verdict) },
	{ TEXT(explain_answer, reason) },
	{ TEXT(explain_answer, state) },
	{ ADDR_OR_NONE(explain_answer, from) },
	{ ADDR_OR_NONE(explain_answer, to) },
	{ ADDR_OR_NONE(explain_answer, dip) },
	{ NUMBER(explain_answer, dip_port) },
	{ FLAG(explain_answer, has_endpoint) },
	{ FLAG(explain_answer, is_leased) },
	{ FLAG(explain_answer, had_others) },
	{ FLAG(explain_answer, is_pinned) },
	{ FLAG(explain_answer, passed_pin) },
	{ FLAG(explain_answer, is_overloaded) },
	{ NUMBER(explain_answer, bucket) },
	{ NUMBER(explain_answer, n_buckets) },
	{ ADDR_OR_NONE(explain_answer, owner) },
	{ TEXT(explain_answer, flow) },
	{ FLAG(explain_answer, begins) },
	{ FLAG(explain_answer, is_direct) },
	{ FLAG(explain_answer, is_whole) },
	{ FLAG(explain_answer, is_cached) },
	{ ADDR_OR_NONE(explain_answer, next_hop) },
	{ ADDR_OR_NONE(explain_answer, locator) },
	{ NUMBER(explain_answer, silent_s) },
	{ TEXT(explain_answer, interface) },
	{ NUMBER(explain_answer, shown_port) },
	{ FLAG(explain_answer, as_is) },
	{ ADDR_OR_NONE(explain_answer, vip) },
	{ NUMBER(explain_answer, vip_port) },
	{ NUMBER(explain_answer, back) },
	{ TEXT(explain_answer, back_reason) },
	PACKET(explain_answer, outer),
	{ LIST(FIELD_ARRAY, explain_answer, dips), .most = EXPLAIN_DIPS_MAX, .record = &explain_dip_record },
};
RECORD_OF(explain_answer, "an answer about a packet");

// Encodes the bytes of a captured packet.
static bool put_packet(struct arena *a, const struct field *f, const void *member, ProtobufCMessage *pb,
                       const ProtobufCFieldDescriptor *d)
{
	const struct captured_packet *p = (const void *)((const char *)member - offsetof(struct captured_packet, bytes));
	*(ProtobufCBinaryData *)pb_slot(pb, d) = (ProtobufCBinaryData){ .len = p->n_bytes, .data = p->bytes };
	return true;
}

static int take_packet(const struct field *f, const ProtobufCMessage *pb, const ProtobufCFieldDescriptor *d,
                       void *member, struct error *err)
{
	struct captured_packet *p = (void *)((char *)member - offsetof(struct captured_packet, bytes));
	const ProtobufCBinaryData *data = pb_slot(pb, d);
	p->bytes = memory_copy(data->data, data->len);
	p->n_bytes = p->bytes != nullptr ? data->len : 0;
	return p->bytes != nullptr ? 0 : error_set(err, ERR_NO_MEMORY, "out of memory");
}
static const struct pb_codec packet_codec = { put_packet, take_packet };

static void release_packet(void *member)
{
	struct captured_packet *p = (void *)((char *)member - offsetof(struct captured_packet, bytes));
	memory_free(p->bytes);
	p->bytes = nullptr;
	p->n_bytes = 0;
}

ROWS(capture_request) = {
	{ NUMBER(capture_request, id) },        { NUMBER(capture_request, step), 0, CAPTURE_END, .is_closed = true },
	{ ADDR_OR_NONE(capture_request, vip) }, { ADDR_OR_NONE(capture_request, client) },
	{ ADDR_OR_NONE(capture_request, dip) }, { NUMBER(capture_request, port) },
	{ NUMBER(capture_request, protocol) },  { NUMBER(capture_request, duration_ms) },
	{ NUMBER(capture_request, n_packets) }, { NUMBER(capture_request, snaplen) },
	{ TEXT(capture_request, node) },        { FLAG(capture_request, skips_other_hosts) },
};
RECORD_OF(capture_request, "a capture request");

ROWS(captured) = {
	{ NUMBER(captured_packet, time_us) },
	{ TEXT(captured_packet, port) },
	{ NUMBER(captured_packet, length) },
	{ TEXT(captured_packet, comment) },
	{ OWN(packet, "bytes", captured_packet, bytes) },
};
RECORD_OF(captured, "a captured packet");

ROWS(capture_reply) = {
	{ NUMBER(capture_reply, id) },
	{ TEXT(capture_reply, node) },
	{ LIST(FIELD_LIST, capture_reply, packets), .record = &captured_record },
	{ NUMBER(capture_reply, n_lost) },
	{ TEXT(capture_reply, ended) },
	{ FLAG(capture_reply, is_cut_off) },
	{ FLAG(capture_reply, more) },
};
RECORD_OF(capture_reply, "a capture reply");

ROWS(end_filter) = {
	{ .type = FIELD_PREFIX, AT(end_filter, addrs), .record = &prefix_record },
	{ NUMBER(end_filter, port) },
};
RECORD_OF(end_filter, "a filter of addresses");

ROWS(connections_request) = {
	{ BLOCK(end_filter, connections_request, vip), .is_required = true },
	{ BLOCK(end_filter, connections_request, dip), .is_required = true },
	{ BLOCK(end_filter, connections_request, remote), .is_required = true },
	{ NUMBER(connections_request, protocol) },
	{ NUMBER(connections_request, direction), 0, CONNECTION_OUTBOUND, .is_closed = true },
	{ NUMBER(connections_request, action), 0, CONNECTIONS_CLOSE, .is_closed = true },
	{ NUMBER(connections_request, limit), 0, CONNECTIONS_MAX, .is_closed = true },
	{ TEXT(connections_request, state) },
	{ TEXT(connections_request, after) },
	{ TEXT(connections_request, before) },
	{ NUMBER(connections_request, id) },
	{ FLAG(connections_request, is_restricted) },
	{ LIST(FIELD_LIST, connections_request, tenants), .most = LIMIT_GRANT_TENANTS, .is_closed = true,
	  .record = &grant_tenant_record },
};
RECORD_OF(connections_request, "a request for connections");

ROWS(connection_end) = { { ADDR_OR_NONE(connection_end, addr) }, { NUMBER(connection_end, port) } };
RECORD_OF(connection_end, "an end of a connection");

ROWS(connection) = {
	{ BLOCK(connection_end, listed_connection, vip) },
	{ BLOCK(connection_end, listed_connection, dip) },
	{ BLOCK(connection_end, listed_connection, remote) },
	{ BLOCK(connection_end, listed_connection, remote_at_vm) },
	{ FLAG(listed_connection, as_is) },
	{ NUMBER(listed_connection, protocol) },
	{ NUMBER(listed_connection, direction) },
	{ NUMBER(listed_connection, idle_s) },
	{ NUMBER(listed_connection, age_s) },
	{ FLAG(listed_connection, is_age_exact) },
	{ TEXT(listed_connection, state) },
	{ TEXT(listed_connection, host) },
};
RECORD_OF(connection, "a connection");

ROWS(missing_host) = { { TEXT(missing_host, name) }, { TEXT(missing_host, reason) } };
RECORD_OF(missing_host, "a missing host");

ROWS(connections_reply) = {
	{ NUMBER(connections_reply, id) },
	{ LIST(FIELD_LIST, connections_reply, items), .most = CONNECTIONS_MAX, .is_closed = true,
	  .record = &connection_record },
	{ NUMBER(connections_reply, n_left_out) },
	{ FLAG(connections_reply, is_paged) },
	{ NUMBER(connections_reply, n_kernel_only) },
	{ NUMBER(connections_reply, n_closed) },
	{ NUMBER(connections_reply, action), 0, CONNECTIONS_CLOSE, .is_closed = true },
	{ TEXT(connections_reply, failure) },
	{ NUMBER(connections_reply, n_answered) },
	{ NUMBER(connections_reply, n_unanswered) },
	{ LIST(FIELD_LIST, connections_reply, missing), .most = CONNECTIONS_MISSING_MAX, .record = &missing_host_record },
};
RECORD_OF(connections_reply, "a list of connections");

ROWS(renewal) = { { OWN(lines, "pem", message, pem) }, { OWN(lines, "authorities", message, authorities) } };
RECORD_OF(renewal, "a renewal");

ROWS(issuer_change) = {
	{ NUMBER(issuer_change, step), .most = ISSUER_FINISH, .is_closed = true },
	{ OWN(lines, "authorities", issuer_change, authorities) },
	{ OWN(lines, "certificate", issuer_change, certificate) },
	{ OWN(lines, "key", issuer_change, key) },
	{ .type = FIELD_FLAG, AT(issuer_change, replaces_ca) },
};
RECORD_OF(issuer_change, "a change of the issuer");

ROWS(last_seen) = {
	{ .type = FIELD_NUMBER, AS("role", sighting, who.role), 0, IDENTITY_ROLES - 1, IDENTITY_NONE },
	{ .type = FIELD_TEXT, AS("name", sighting, who.name) },
	{ TEXT(sighting, fingerprint) },
	{ NUMBER(sighting, from_s) },
	{ NUMBER(sighting, until_s) },
	{ ADDR_OR_NONE(sighting, address) },
	{ NUMBER(sighting, n_connections) },
	{ NUMBER(sighting, seen_ms) },
	{ NUMBER(sighting, issuer_generation) },
};
RECORD_OF(last_seen, "a certificate in use");
ROWS(last_seen_request) = { { MESSAGE("skip", skip) } };
RECORD_OF(last_seen_request, "a request for certificates");
ROWS(last_seen_reply) = {
	{ LIST_AT("sightings", FIELD_LIST, message, sightings.n, sightings.items), .most = LAST_SEEN_PER_REPLY,
	  .is_closed = true, .record = &last_seen_record },
	{ MESSAGE("more", sightings.more) },
};
RECORD_OF(last_seen_reply, "a list of certificates");

ROWS(tenant_share) = {
	{ TEXT(tenant_share, tenant) },
	{ NUMBER(tenant_share, history_bytes) },
	{ NUMBER(tenant_share, events) },
	{ NUMBER(tenant_share, connections) },
	{ NUMBER(tenant_share, requests) },
	{ NUMBER(tenant_share, delayed) },
	{ .type = FIELD_NUMBER, AS("vips", tenant_share, usage.n[QUOTA_VIPS]) },
	{ .type = FIELD_NUMBER, AS("endpoints", tenant_share, usage.n[QUOTA_ENDPOINTS]) },
	{ .type = FIELD_NUMBER, AS("ports", tenant_share, usage.n[QUOTA_PORTS]) },
	{ .type = FIELD_NUMBER, AS("groups", tenant_share, usage.n[QUOTA_GROUPS]) },
	{ NUMBER(tenant_share, document_bytes) },
};
RECORD_OF(tenant_share, "a tenant's share");
ROWS(shares_request) = {
	{ MESSAGE("skip", shares_request.skip) },
	{ .type = FIELD_TEXT, AS("from", message, shares_request.from) },
	{ .type = FIELD_TEXT, AS("text", message, shares_request.text) },
	{ MESSAGE("limit", shares_request.limit) },
};
RECORD_OF(shares_request, "a request for shares");
ROWS(shares_reply) = {
	{ LIST_AT("shares", FIELD_LIST, message, shares.n, shares.items), .most = SHARES_PER_REPLY, .is_closed = true,
	  .record = &tenant_share_record },
	{ MESSAGE("more", shares.more) },
};
RECORD_OF(shares_reply, "a list of shares");

ROWS(traffic_finding) = {
	{ BLOCK(traffic_key, traffic_finding, key) },
	{ NUMBER(traffic_finding, cause), 0, FINDING_CAUSES - 1, FINDING_OTHER },
	{ NUMBER(traffic_finding, dip_port) },
	{ NUMBER(traffic_finding, n_failing_dips) },
	{ NUMBER(traffic_finding, n_dips) },
	{ NUMBER(traffic_finding, n_failed) },
	{ NUMBER(traffic_finding, n_served) },
	{ NUMBER(traffic_finding, since_ms) },
};
RECORD_OF(traffic_finding, "a finding");

ROWS(findings_request) = {
	{ ADDR_OR_NONE(findings_request, vip) },
	{ BLOCK(traffic_key, findings_request, after) },
	{ FLAG(findings_request, wants_census) },
};
RECORD_OF(findings_request, "a request for findings");

ROWS(vip_grade_counts) = {
	{ FLAG(vip_grade_counts, is_known) },
	{ NUMBER(vip_grade_counts, n_vips) },
	{ NUMBER(vip_grade_counts, n_down) },
	{ NUMBER(vip_grade_counts, n_away) },
	{ NUMBER(vip_grade_counts, n_failing) },
	{ NUMBER(vip_grade_counts, n_reduced) },
	{ NUMBER(vip_grade_counts, n_unlisted) },
	{ LIST(FIELD_ADDRS, vip_grade_counts, worst), .most = VIP_COUNTS_WORST_MAX, .is_closed = true },
};
RECORD_OF(vip_grade_counts, "a census");

ROWS(findings_reply) = {
	{ LIST_AT("items", FIELD_LIST, traffic_findings, n, items), .most = TRAFFIC_FINDINGS_PER_REPLY, .is_closed = true,
	  .record = &traffic_finding_record },
	{ FLAG(traffic_findings, has_more) },
	{ BLOCK(vip_grade_counts, traffic_findings, census) },
};
RECORD_OF(findings_reply, "a list of findings");

ROWS(audit_page) = {
	{ NUMBER(audit_page, since_ms) },     { TEXT(audit_page, who) },
	{ NUMBER(audit_page, series) },       { NUMBER(audit_page, file) },
	{ NUMBER(audit_page, offset) },       { OWN(lines, "lines", audit_page, lines) },
	{ FLAG(audit_page, more) },           { TEXT(audit_page, first) },
	{ TEXT(audit_page, last) },           { NUMBER(audit_page, kind) },
	{ TEXT(audit_page, text) },           { NUMBER(audit_page, port), .most = UINT16_MAX },
	{ NUMBER(audit_page, after_seq) },    { NUMBER(audit_page, last_seq) },
	{ NUMBER(audit_page, enough_seq) },   { NUMBER(audit_page, n_kept) },
	{ NUMBER(audit_page, manager) },      { NUMBER(audit_page, gap_since_ms) },
	{ NUMBER(audit_page, gap_until_ms) },
};
RECORD_OF(audit_page, "a page of the audit record");

ROWS(ping) = { { MESSAGE("pause_ms", pause_ms) } };
RECORD_OF(ping, "a ping");

static const struct record empty_record = { "nothing", nullptr, 0, nullptr };

#define WHOLE(type, number, record)                                          \
	{                                                                        \
		MESSAGE_##type, ANANTA__ENVELOPE__BODY_##number, &record##_record, 0 \
	}
#define PART(type, number, record, field)                                                                  \
	{                                                                                                      \
		MESSAGE_##type, ANANTA__ENVELOPE__BODY_##number, &record##_record, offsetof(struct message, field) \
	}

const struct message_body message_bodies[] = {
	WHOLE(PING, PING, ping),
	WHOLE(ERROR, ERROR, error),
	WHOLE(REDIRECT, REDIRECT, redirect),
	PART(SUBSCRIBE, SUBSCRIBE, subscribe, subscribe),
	PART(UPDATE, UPDATE, update, update),
	WHOLE(ACK, ACK, ack),
	WHOLE(STATUS_REQUEST, STATUS_REQUEST, status_request),
	PART(STATUS_REPLY, STATUS_REPLY, status, status),
	WHOLE(COMMAND_REQUEST, COMMAND_REQUEST, command_request),
	PART(VIP_EDIT_REQUEST, VIP_EDIT_REQUEST, vip_edit, vip_edit),
	WHOLE(COMMAND_REPLY, COMMAND_REPLY, command_reply),
	PART(VM_LIST_REQUEST, VM_LIST_REQUEST, vm_list, vm_list),
	PART(VM_LIST_REPLY, VM_LIST_REPLY, vm_list, vm_list),
	WHOLE(STATE_REQUEST, STATE_REQUEST, state_request),
	WHOLE(NODES_REQUEST, NODES_REQUEST, nodes_request),
	WHOLE(NODES_REPLY, NODES_REPLY, nodes_reply),
	WHOLE(CLUSTER_REQUEST, CLUSTER_REQUEST, cluster_request),
	PART(CLUSTER_REPLY, CLUSTER_REPLY, cluster_reply, cluster),
	WHOLE(FENCE, FENCE, fence),
	WHOLE(SNAT_ASK, SNAT_ASK, snat_ask),
	WHOLE(SNAT_REPLY, SNAT_REPLY, snat_reply),
	WHOLE(LEASES_REQUEST, LEASES_REQUEST, leases_request),
	PART(LEASES_REPLY, LEASES_REPLY, leases_reply, leases),
	PART(HEALTH, HEALTH_REPORT, health, health),
	WHOLE(EVENTS_REQUEST, EVENTS_REQUEST, events_request),
	WHOLE(EVENTS_REPLY, EVENTS_REPLY, events_reply),
	WHOLE(VERSIONS_REQUEST, VIP_VERSIONS_REQUEST, versions_request),
	WHOLE(VERSIONS_REPLY, VIP_VERSIONS_REPLY, versions_reply),
	WHOLE(WAIT_REQUEST, WAIT_REQUEST, wait_request),
	PART(WAIT_REPLY, WAIT_REPLY, wait_reply, wait),
	PART(OVERLOAD, OVERLOAD_REPORT, overload, overload),
	WHOLE(TRANSFER_REQUEST, TRANSFER_REQUEST, transfer),
	WHOLE(BACKUP_REQUEST, BACKUP_REQUEST, empty),
	PART(BACKUP_REPLY, BACKUP_REPLY, state_part, state_part),
	PART(RESTORE_REQUEST, RESTORE_REQUEST, state_part, state_part),
	PART(SAVED_STATE_REQUEST, SAVED_STATE_REQUEST, saved_state, saved_state),
	PART(SAVED_STATE_REPLY, SAVED_STATE_REPLY, saved_state, saved_state),
	WHOLE(STALE, STALE, empty),
	WHOLE(INVITATION, INVITATION, empty),
	WHOLE(PATH_ASK, PATH_ASK, path_ask),
	WHOLE(PATH_REPORT, PATH_REPORT, path_report),
	PART(EXPLAIN_REQUEST, EXPLAIN_REQUEST, explain_query, explain),
	PART(EXPLAIN_REPLY, EXPLAIN_REPLY, explain_answer, explained),
	PART(CAPTURE_REQUEST, CAPTURE_REQUEST, capture_request, capture_request),
	PART(CAPTURE_REPLY, CAPTURE_REPLY, capture_reply, capture),
	PART(CONNECTIONS_REQUEST, CONNECTIONS_REQUEST, connections_request, connections_request),
	PART(CLOSE_REQUEST, CLOSE_REQUEST, connections_request, connections_request),
	PART(CONNECTIONS_REPLY, CONNECTIONS_REPLY, connections_reply, connections),
	WHOLE(RENEW_ASK, RENEW_ASK, empty),
	WHOLE(RENEW_REQUEST, RENEW_REQUEST, renewal),
	WHOLE(RENEW_REPLY, RENEW_REPLY, renewal),
	WHOLE(SIGHTINGS_REQUEST, SIGHTINGS_REQUEST, last_seen_request),
	WHOLE(SIGHTINGS_REPLY, SIGHTINGS_REPLY, last_seen_reply),
	PART(AUDIT_REQUEST, AUDIT_REQUEST, audit_page, audit),
	PART(ARCHIVE_REQUEST, ARCHIVE_REQUEST, audit_page, audit),
	PART(AUDIT_REPLY, AUDIT_REPLY, audit_page, audit),
	WHOLE(SHARES_REQUEST, SHARES_REQUEST, shares_request),
	WHOLE(SHARES_REPLY, SHARES_REPLY, shares_reply),
	PART(FINDINGS_REQUEST, FINDINGS_REQUEST, findings_request, findings_request),
	PART(FINDINGS_REPLY, FINDINGS_REPLY, findings_reply, findings),
	PART(JOIN_REQUEST, JOIN_REQUEST, join_request, join_request),
	PART(JOIN_REPLY, JOIN_REPLY, join_reply, join_reply),
	WHOLE(LEAVE_REQUEST, LEAVE_REQUEST, leave_request),
	PART(ACCESS_REQUEST, ACCESS_REQUEST, access_request, access_request),
	PART(ACCESS_REPLY, ACCESS_REPLY, access_reply, access_reply),
	PART(ISSUER_REQUEST, ISSUER_REQUEST, issuer_change, issuer_change),
	PART(ISSUER_REPLY, ISSUER_REPLY, issuer_change, issuer_change),
	PART(REPAIR_REQUEST, REPAIR_REQUEST, repair_request, repair),
	PART(VIP_MOVE_REQUEST, VIP_MOVE_REQUEST, vip_move, vip_move),
	PART(USAGE_REPORT, USAGE_REPORT, usage_report, usage),
	PART(SAMPLE_REQUEST, SAMPLE_REQUEST, dip_sample, sample),
	PART(SAMPLE_REPORT, SAMPLE_REPORT, dip_sample, sample),
	PART(OWNER_REPORTS, OWNER_REPORTS, owner_reports, owner_reports),
	{ 0 },
};
