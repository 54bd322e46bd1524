#include "common/wire/usage.h"

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/model/field_rows.h"
#include "common/wire/pb_unpack.h"
#include "common/wire/records.h"

enum { METERS_MAX = 1024 }; // the ports of an agent

#define SUBJECT(name) .type = FIELD_TEXT, AS(#name, usage_row, subject.name)
#define COUNTS(owner, name) .type = FIELD_OWN, AS(#name, owner, name.all), .codec = &counts_codec

static const struct field row_fields[] = {
	{ NUMBER(usage_row, id) },
	{ NUMBER(usage_row, since_ms) },
	{ NUMBER(usage_row, until_ms) },
	{ SUBJECT(tenant) },
	{ SUBJECT(vm) },
	{ SUBJECT(address) },
	{ .type = FIELD_TEXT, AT(usage_row, host) },
	{ .type = FIELD_FLAG, AT(usage_row, is_open) },
	{ COUNTS(usage_row, counts) },
	{ COUNTS(usage_row, totals) },
};
const struct record usage_row_record = { "a row of usage", RECORD(row_fields) };

static const struct field report_fields[] = {
	{ LIST_AT("rows", FIELD_LIST, usage_rows, n, items), .most = USAGE_REPORT_ROWS, .is_closed = true, .grows = true,
	  .record = &usage_row_record },
};
const struct record usage_report_record = { "a report of usage", RECORD(report_fields) };

static const struct field meter_fields[] = {
	{ .type = FIELD_BLOCK, AT(usage_meter, row), .record = &usage_row_record },
	{ COUNTS(usage_meter, of_workers) },
	{ COUNTS(usage_meter, of_filters) },
};
static const struct record meter_record = { "a meter", RECORD(meter_fields) };

static const struct field ledger_fields[] = {
	{ .type = FIELD_TEXT, AT(usage_ledger, host) },
	{ NUMBER(usage_ledger, n_saves) },
	{ NUMBER(usage_ledger, workers_id) },
	{ NUMBER(usage_ledger, filters_id) },
	{ LIST(FIELD_LIST, usage_ledger, meters), .most = METERS_MAX, .is_closed = true, .record = &meter_record },
	{ GROWING("closed", usage_ledger, closed), .record = &usage_row_record },
};
static const struct record ledger_record = { "a ledger of usage", RECORD(ledger_fields) };

int usage_ledger_encode(const struct usage_ledger *ledger, uint8_t **ret_bytes, size_t *ret_n)
{
	SCOPED(arena_fini) struct arena a = {};
	arena_init(&a);
	const ProtobufCMessage *pb = pb_from_fields(&a, &ledger_record, ledger, &ananta__usage_ledger__descriptor);
	uint8_t *bytes = pb != nullptr ? memory_array(protobuf_c_message_get_packed_size(pb), 1) : nullptr;
	if (bytes == nullptr)
		return ERR_NO_MEMORY;
	*ret_n = protobuf_c_message_pack(pb, bytes);
	*ret_bytes = bytes;
	return 0;
}

int usage_ledger_decode(const uint8_t *bytes, size_t n, struct usage_ledger *ret_ledger, struct error *err)
{
	SCOPED(arena_fini) struct arena a = {};
	struct usage_ledger ledger = {};
	arena_init(&a);
	const ProtobufCMessage *pb = pb_unpack(&a, &ananta__usage_ledger__descriptor, "a ledger of usage", bytes, n, err);
	const int code = pb != nullptr ? pb_to_fields(pb, &ledger_record, &ledger, err) : err->code;
	if (code == 0)
		*ret_ledger = ledger;
	else
		fields_release(&ledger_record, &ledger);
	return code;
}
