// Reads, compares, copies and checks the values that the rows of fields.h describe.
#include <string.h>

#include "common/base/memory.h"
#include "common/base/text.h"
#include "common/model/fields.h"
#include "common/model/unknown.h"
#include "common/model/vip_policy.h"

uint64_t field_number(const struct field *f, const void *object)
{
	const char *at = (const char *)object + f->offset;
	switch (f->size) {
	case 1: return *(const uint8_t *)at;
	case 2: return *(const uint16_t *)at;
	case 4: return *(const uint32_t *)at;
	default: return *(const uint64_t *)at;
	}
}

void field_set_number(const struct field *f, void *object, uint64_t value)
{
	char *at = (char *)object + f->offset;
	switch (f->size) {
	case 1: *(uint8_t *)at = (uint8_t)value; break;
	case 2: *(uint16_t *)at = (uint16_t)value; break;
	case 4: *(uint32_t *)at = (uint32_t)value; break;
	default: *(uint64_t *)at = value; break;
	}
}

const struct field_word *field_word_of(const struct field_word *words, uint64_t value)
{
	while (words->text != nullptr && words->value != value)
		words++;
	return words->text != nullptr ? words : nullptr;
}

const struct field_word *field_word_parse(const struct field_word *words, const char *text)
{
	while (words->text != nullptr && strcasecmp(words->text, text) != 0)
		words++;
	return words->text != nullptr ? words : nullptr;
}

const char *field_word_advise(const char *field, const char *text)
{
	static const char *const rows[][3] = {
		{ "balance", " leastconn least_conn least-conn least_connections least-connections lc wlc sed nq ",
		  "; `load` prefers the backends with fewer connections" },
		{ "balance", " roundrobin round_robin round-robin static-rr rr wrr random mh maglev ",
		  "; `hash` spreads connections by the backends' weights" },
		{ "balance", " source source_ip ip_hash sh ",
		  "; to keep a client at one backend, use `hash`, and set the field affinity=client" },
		{ "balance", " first fo ", "; to use a backend only while others are down, make it a backup" },
	};
	char word[NAME_BYTES];
	const bool fits = text_format(word, sizeof word, " %s ", text);
	for (size_t i = 0; fits && i < sizeof rows / sizeof *rows; i++)
		if (strcmp(rows[i][0], field) == 0 && strcasestr(rows[i][1], word) != nullptr)
			return rows[i][2];
	return "";
}

const char *field_words_format(const struct field_word *words, char *buf)
{
	size_t n = 0;
	for (const struct field_word *w = words; w->text != nullptr; w++) {
		const char *before = w == words ? "" : w[1].text != nullptr ? ", " : " or ";
		text_format(buf + n, FIELD_WORDS_BYTES - n, "%s\"%s\"", before, w->text);
		n += strlen(buf + n);
	}
	return buf;
}

const char *field_plural(const struct field *f)
{
	return f->unit[strlen(f->unit) - 1] == 'x' ? "es" : "s";
}

const char *field_items(const struct field *f, const void *object, uint32_t *ret_n)
{
	const char *items = (const char *)object + f->offset;
	memcpy(ret_n, (const char *)object + f->count, sizeof *ret_n);
	if (f->type != FIELD_ARRAY)
		items = *(const char *const *)items;
	return items;
}

char *field_extend(const struct field *f, void *object, uint32_t n)
{
	uint32_t n_old;
	char *items = (char *)(uintptr_t)field_items(f, object, &n_old);
	if (f->type == FIELD_ARRAY) {
		memset(items, 0, f->most * f->size);
		memcpy((char *)object + f->count, &n, sizeof n);
		return items;
	}
	uint32_t n_new = n_old + n;
	items = memory_resize(items, n_new, f->size);
	if (items == nullptr)
		return nullptr;
	memcpy((char *)object + f->offset, &items, sizeof items);
	memcpy((char *)object + f->count, &n_new, sizeof n_new);
	if (f->grows)
		memcpy((char *)object + f->count + sizeof n_new, &n_new, sizeof n_new);
	return memset(items + (size_t)n_old * f->size, 0, (size_t)n * f->size);
}

static bool is_number(const struct field *f)
{
	return f->type <= FIELD_NOT || f->type == FIELD_RANGE;
}

// ---- operations on all fields of a struct ----

void fields_set_defaults(const struct record *record, void *object)
{
	for (uint32_t i = 0; i < record->n_fields; i++)
		if (is_number(&record->fields[i]))
			field_set_number(&record->fields[i], object, record->fields[i].standard);
}

static bool is_set(const struct field *f, const void *object)
{
	uint32_t n = 0;
	if (f->type >= FIELD_LIST && f->type <= FIELD_ARRAY)
		(void)field_items(f, object, &n);
	if (f->type == FIELD_ADDR)
		return !ip_addr_is_unspecified((const struct ip_addr *)((const char *)object + f->offset));
	if (f->type == FIELD_BLOCK)
		return f->is_required && fields_are_set(f->record, (const char *)object + f->offset);
	if (f->type == FIELD_TEXT) // an optional text alone does not make its block present
		return f->is_required && ((const char *)object)[f->offset] != '\0';
	return n > 0 || (is_number(f) && field_number(f, object) != 0);
}

bool fields_are_set(const struct record *record, const void *object)
{
	for (uint32_t i = 0; i < record->n_fields; i++)
		if (is_set(&record->fields[i], object))
			return true;
	return false;
}

static bool field_equal(const struct field *f, const void *a, const void *b)
{
	const char *x = (const char *)a + f->offset;
	const char *y = (const char *)b + f->offset;
	switch (f->type) {
	case FIELD_NAME:
	case FIELD_TEXT: return strcmp(x, y) == 0;
	case FIELD_BLOCK: return fields_equal(f->record, x, y);
	case FIELD_LIST:
	case FIELD_ADDRS:
	case FIELD_ALLOW:
	case FIELD_DENY:
	case FIELD_ARRAY: break;
	case FIELD_NUMBER:
	case FIELD_WORD:
	case FIELD_FLAG:
	case FIELD_NOT:
	case FIELD_ADDR:
	case FIELD_PREFIX:
	case FIELD_BYTES:
	case FIELD_RANGE: return memcmp(x, y, f->size) == 0;
	case FIELD_UNKNOWN: return unknown_fields_equal((const struct unknown_fields *)x, (const struct unknown_fields *)y);
	case FIELD_OWN: return false; // is never asked
	}
	uint32_t n;
	uint32_t n_other;
	x = field_items(f, a, &n);
	y = field_items(f, b, &n_other);
	if (n != n_other)
		return false;
	if (n == 0 || memcmp(x, y, (size_t)n * f->size) == 0)
		return true;
	if (!field_lists_objects(f)) // bytes without padding
		return false;
	for (uint32_t i = 0; i < n; i++)
		if (!fields_equal(f->record, x + (size_t)i * f->size, y + (size_t)i * f->size))
			return false;
	return true;
}

static_assert(sizeof(struct access_rule) == 18 && sizeof(struct ip_prefix) == 17, "no padding");
static_assert(offsetof(struct access_rule, prefix) == 0, "is read and written as a prefix");

bool fields_equal(const struct record *record, const void *a, const void *b)
{
	for (uint32_t i = 0; i < record->n_fields; i++)
		if (!field_equal(&record->fields[i], a, b))
			return false;
	return true;
}

// Returns true if the field owns allocated memory. If two rows describe the same list, the first row owns it.
static bool owns_list(const struct field *f)
{
	return f->type == FIELD_LIST || f->type == FIELD_ADDRS || f->type == FIELD_ALLOW;
}

static bool owns_lists(const struct record *record)
{
	for (uint32_t i = 0; i < record->n_fields; i++)
		if (owns_list(&record->fields[i]) || record->fields[i].type == FIELD_BLOCK ||
		    record->fields[i].release != nullptr)
			return true;
	return false;
}

void fields_release(const struct record *record, void *object)
{
	for (uint32_t i = 0; i < record->n_fields; i++) {
		const struct field *f = &record->fields[i];
		char *at = (char *)object + f->offset;
		if (f->type == FIELD_BLOCK)
			fields_release(f->record, at);
		if (f->release != nullptr)
			f->release(at);
		if (!owns_list(f))
			continue;
		uint32_t n;
		char *items = (char *)(uintptr_t)field_items(f, object, &n);
		bool has_more = f->type == FIELD_LIST && items != nullptr && owns_lists(f->record);
		for (uint32_t k = 0; has_more && k < n; k++)
			fields_release(f->record, items + (size_t)k * f->size);
		memory_free(items);
		memset(at, 0, sizeof(void *));
		memset((char *)object + f->count, 0, f->grows ? 2 * sizeof n : sizeof n);
	}
}

int fields_copy_lists(const struct record *record, void *object)
{
	int code = 0;
	for (uint32_t i = 0; i < record->n_fields; i++) {
		const struct field *f = &record->fields[i];
		if (f->type == FIELD_BLOCK && fields_copy_lists(f->record, (char *)object + f->offset) != 0)
			code = ERR_NO_MEMORY;
		if (!owns_list(f))
			continue;
		uint32_t n;
		const char *items = field_items(f, object, &n);
		char *copy = memory_copy(items, (size_t)n * f->size);
		memcpy((char *)object + f->offset, &copy, sizeof copy);
		code = copy == nullptr ? ERR_NO_MEMORY : code;
		bool has_more = f->type == FIELD_LIST && copy != nullptr && owns_lists(f->record);
		for (uint32_t k = 0; has_more && k < n; k++)
			if (fields_copy_lists(f->record, copy + (size_t)k * f->size) != 0)
				code = ERR_NO_MEMORY;
	}
	return code;
}

void *fields_clone(const struct record *record, const void *object, size_t size)
{
	void *copy = memory_copy(object, size);
	if (copy == nullptr || fields_copy_lists(record, copy) == 0)
		return copy;
	fields_destroy(record, copy);
	return nullptr;
}

void fields_destroy(const struct record *record, void *object)
{
	if (object != nullptr)
		fields_release(record, object);
	memory_free(object);
}

static int check_number(const struct field *f, uint64_t value, struct error *err)
{
	if ((value >= f->least && value <= f->most) || (value == 0 && (f->standard == 0 || f->zero != nullptr)))
		return 0;
	return error_set(err, ERR_INVALID, "%s: must be %llu to %llu, got %llu", f->name, (unsigned long long)f->least,
	                 (unsigned long long)f->most, (unsigned long long)value);
}

static int check_items(const struct field *f, const void *object, struct error *err)
{
	uint32_t n;
	const char *items = field_items(f, object, &n);
	if (n > f->most)
		return error_set(err, ERR_LIMIT, "%s: at most %llu %s%s, got %u", f->name != nullptr ? f->name : f->member,
		                 (unsigned long long)f->most, f->unit, field_plural(f), n);
	for (uint32_t i = 0; f->name != nullptr && field_lists_objects(f) && i < n; i++)
		if (fields_check(f->record, items + (size_t)i * f->size, err) != 0)
			return error_prefix(err, "%s[%u].", f->name, i);
	return 0;
}

static int check_field(const struct field *f, const void *object, struct error *err)
{
	const void *at = (const char *)object + f->offset;
	switch (f->type) {
	case FIELD_NUMBER: return f->name == nullptr ? 0 : check_number(f, field_number(f, object), err);
	case FIELD_WORD:
		if (f->otherwise != nullptr && field_number(f, object) == f->standard) // this default needs no word
			return 0;
		if (field_word_of(f->words, field_number(f, object)) != nullptr ||
		    field_takes_number(f, field_number(f, object)))
			return 0;
		return error_set(err, ERR_INVALID, "%s: must be %s", f->name, FIELD_WORDS_TEXT(f->words));
	case FIELD_NAME:
		if (text_is_name(at))
			return 0;
		return error_set(err, ERR_INVALID, "%s: must be 1 to 63 characters from A-Z a-z 0-9 . _ -", f->name);
	case FIELD_BLOCK:
		if (!fields_are_set(f->record, at) || fields_check(f->record, at, err) == 0)
			return 0;
		return error_prefix(err, "%s.", f->name);
	case FIELD_LIST:
	case FIELD_ADDRS:
	case FIELD_ALLOW:
	case FIELD_DENY:
	case FIELD_ARRAY: return check_items(f, object, err);
	case FIELD_FLAG:
	case FIELD_NOT:
	case FIELD_TEXT:
	case FIELD_ADDR:
	case FIELD_PREFIX:
	case FIELD_BYTES:
	case FIELD_UNKNOWN:
	case FIELD_OWN:
	case FIELD_RANGE: return 0; // no range describes their valid values
	}
	return 0;
}

int fields_check(const struct record *record, const void *object, struct error *err)
{
	for (uint32_t i = 0; i < record->n_fields; i++) {
		const struct field *f = &record->fields[i];
		int code = check_field(f, object, err);
		if (code != 0)
			return f->group != nullptr ? error_prefix(err, "%s.", f->group) : code;
	}
	return 0;
}
