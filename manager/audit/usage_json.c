#include "manager/audit/usage_json.h"

#include "common/io/os/utc_text.h"

// In the order of struct usage_counts.
static const char *const count_names[USAGE_COUNTS] = {
	"internet_packets_in", "internet_bytes_in", "internet_packets_out", "internet_bytes_out",
	"site_packets_in",     "site_bytes_in",     "site_packets_out",     "site_bytes_out",
};

json_t *usage_json_put_counts(json_t *object, const struct usage_counts *counts)
{
	for (uint32_t i = 0; i < USAGE_COUNTS; i++)
		json_object_set_new(object, count_names[i], json_integer((json_int_t)(counts->all[i] & INT64_MAX)));
	return object;
}

json_t *usage_json_make(const struct usage_row *row)
{
	const struct usage_subject *s = &row->subject;
	json_t *line = json_pack("{s:s, s:s, s:I, s:s, s:s, s:s, s:s, s:s}", "what", "usage", "host", row->host, "id",
	                         (json_int_t)row->id, "since", UTC_TEXT(row->since_ms), "until", UTC_TEXT(row->until_ms),
	                         "tenant", s->tenant, "vm", s->vm, "address", s->address);
	return line != nullptr ? usage_json_put_counts(line, &row->counts) : nullptr;
}

static bool read_text(const json_t *line, const char *key, char *buf, size_t size)
{
	const char *text = json_string_value(json_object_get(line, key));
	return text != nullptr && text_copy(buf, size, text);
}

static bool read_number(const json_t *line, const char *key, uint64_t *ret_number)
{
	const json_t *number = json_object_get(line, key);
	*ret_number = (uint64_t)json_integer_value(number);
	return json_is_integer(number) && json_integer_value(number) >= 0;
}

bool usage_json_read(const json_t *line, struct usage_row *ret_row)
{
	struct usage_row row = {};
	struct usage_subject *s = &row.subject;
	char time[UTC_TEXT_BYTES];
	if (!read_text(line, "since", time, sizeof time) || utc_parse(time, &row.since_ms, nullptr) != 0)
		return false;
	if (!read_number(line, "id", &row.id) || !read_text(line, "host", row.host, sizeof row.host))
		return false;
	if (!read_text(line, "tenant", s->tenant, sizeof s->tenant) || !read_text(line, "vm", s->vm, sizeof s->vm) ||
	    !read_text(line, "address", s->address, sizeof s->address))
		return false;
	for (uint32_t i = 0; i < USAGE_COUNTS; i++)
		if (!read_number(line, count_names[i], &row.counts.all[i]))
			return false;
	*ret_row = row;
	return true;
}
