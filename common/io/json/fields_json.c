#include "common/io/json/fields_json.h"

#include <netinet/in.h>
#include <string.h>

#include "common/base/quantity.h"
#include "common/base/scope.h"
#include "common/base/text.h"
#include "common/model/typed_addr.h"
#include "common/model/typed_port.h"
#include "common/model/value_text.h"
#include "common/model/vip.h"

#define TYPED_BYTES 256 // a user may have typed a name in the place of an address

// ---- reading ----

static void read_number(struct json_reader *r, const struct field *f, void *to)
{
	uint64_t value = field_number(f, to);
	const json_t *given = json_object_get(r->object, f->name);
	bool is_zero = f->zero != nullptr && json_is_zero(given);
	json_reader_u64_or(r, f->name, is_zero ? 0 : f->least, f->most, &value);
	field_set_number(f, to, value);
}

static void read_text(struct json_reader *r, const struct field *f, char *buf, size_t size)
{
	if (f->is_required)
		json_reader_string(r, f->name, buf, size);
	else
		json_reader_string_or(r, f->name, buf, size);
}

// Refuses an empty text, which would be stored like an omitted field.
static void read_name(struct json_reader *r, const struct field *f, char *to)
{
	read_text(r, f, to, f->size);
	if (to[0] == '\0' && !f->is_required && !f->is_lenient && json_reader_has(r, f->name))
		json_reader_fail(r, f->name, "is empty; give a value, or omit the field");
	if (f->type == FIELD_NAME && json_reader_has(r, f->name) && !text_is_name(to))
		json_reader_fail(
			r, f->name,
			"must be 1 to 63 characters from A-Z a-z 0-9 . _ - and begin with a letter or digit, got \"%s\"", to);
}

static void read_word(struct json_reader *r, const struct field *f, void *to)
{
	char text[NAME_BYTES] = "";
	uint64_t number = field_number(f, to);
	if (f->unit != nullptr && json_is_number(json_object_get(r->object, f->name))) {
		json_reader_u64_or(r, f->name, f->least, f->most, &number);
		field_set_number(f, to, number);
		return;
	}
	read_text(r, f, text, sizeof text);
	if (!json_reader_has(r, f->name))
		return;
	const struct field_word *word = field_word_parse(f->words, text);
	if (word != nullptr)
		field_set_number(f, to, word->value);
	else if (f->unit == nullptr)
		json_reader_fail(r, f->name, "must be %s, got \"%s\"%s", FIELD_WORDS_TEXT(f->words), text,
		                 field_word_advise(f->name, text));
	else if (text_parse_u64(text, f->least, f->most, &number))
		field_set_number(f, to, number);
	else
		json_reader_fail(r, f->name, "must be %s, or a number from %u to %u, got \"%s\"", FIELD_WORDS_TEXT(f->words),
		                 (unsigned)f->least, (unsigned)f->most, text);
}

static void read_flag(struct json_reader *r, const struct field *f, void *to)
{
	bool *flag = to;
	bool value = *flag != (f->type == FIELD_NOT);
	json_reader_bool_or(r, f->name, &value);
	*flag = value != (f->type == FIELD_NOT);
}

static void read_addr(struct json_reader *r, const struct field *f, struct ip_addr *ret_addr)
{
	char text[TYPED_BYTES] = "";
	struct error err = {};
	read_text(r, f, text, sizeof text);
	if (r->err->code == 0 && typed_addr_parse(text, ret_addr, &err) != 0)
		json_reader_fail(r, f->name, "%s", err.text);
}

static void read_prefix(struct json_reader *r, const struct field *f, struct optional_prefix *to)
{
	char text[TYPED_BYTES] = "";
	struct error err = {};
	read_text(r, f, text, sizeof text);
	to->is_set = json_reader_has(r, f->name);
	if (r->err->code == 0 && to->is_set && typed_prefix_parse(text, &to->prefix, &err) != 0)
		json_reader_fail(r, f->name, "%s", err.text);
}

// Reads a range like "200-399", or "200" alone. A single value may be a JSON number. In a field without a unit, the
// values are HTTP statuses.
static void read_range(struct json_reader *r, const struct field *f, uint16_t ends[2])
{
	char text[NAME_BYTES] = "";
	uint64_t least = 0;
	uint64_t most = 0;
	if (json_is_number(json_object_get(r->object, f->name))) {
		json_reader_u64_or(r, f->name, f->least, f->most, &least);
		ends[0] = ends[1] = (uint16_t)least;
		return;
	}
	read_text(r, f, text, sizeof text);
	if (!json_reader_has(r, f->name))
		return;
	if (f->words != nullptr && field_word_parse(f->words, text) != nullptr)
		text_format(text, sizeof text, "%u-%u", (unsigned)f->least, (unsigned)f->most);
	char *end = strchr(text, '-');
	if (end != nullptr)
		*end++ = '\0';
	if (quantity_parse(text, UNIT_PLAIN, f->least, f->most, &least, nullptr) != 0 ||
	    quantity_parse(end != nullptr ? end : text, UNIT_PLAIN, least, f->most, &most, nullptr) != 0)
		json_reader_fail(r, f->name, "must be a %s, or a range of them like \"200-399\", from %u to %u, got \"%s\"",
		                 f->unit != nullptr ? f->unit : "status", (unsigned)f->least, (unsigned)f->most,
		                 json_string_value(json_object_get(r->object, f->name)));
	ends[0] = (uint16_t)least;
	ends[1] = (uint16_t)most;
}

static int parse_element(const struct field *f, const char *text, void *to, struct error *err)
{
	if (f->type == FIELD_ADDRS)
		return typed_addr_parse(text, to, err);
	return f->is_lenient ? typed_prefix_parse_any(text, to, err) : typed_prefix_parse(text, to, err);
}

// Reads one address or prefix of a list.
static void read_element(struct json_reader *r, const struct field *f, uint32_t i, json_t *element, void *to)
{
	char name[32];
	char got[JSON_DESCRIPTION_BYTES];
	struct error err = {};
	bool is_addr = f->type == FIELD_ADDRS;
	const char *text = json_string_value(element);
	if (text == nullptr || strlen(text) != json_string_length(element))
		error_set(&err, ERR_INVALID, "must be a string like \"%s\", got %s", is_addr ? "10.1.1.11" : "198.51.100.0/24",
		          json_describe(element, got));
	else if (parse_element(f, text, to, &err) == 0)
		return;
	text_format(name, sizeof name, "%s[%u]", f->name, i);
	json_reader_fail(r, name, "%s", err.text);
}

static void read_listed_name(struct json_reader *r, const struct field *f, const json_t *list, uint32_t i, char *to)
{
	const char *text = json_reader_element(r, f->name, list, i);
	if (text != nullptr && !text_copy(to, f->size, text))
		json_reader_fail(r, f->name, "a name has at most %d characters", f->size - 1);
}

// Reads a block that the document gives as a word, such as "none", which leaves it unset. Returns false for any other
// value.
static bool read_declined_block(struct json_reader *r, const struct field *f)
{
	char word[NAME_BYTES];
	const char *text = f->record != nullptr ? json_string_value(json_object_get(r->object, f->name)) : nullptr;
	if (text == nullptr || f->words == nullptr || field_word_parse(f->words, text) == nullptr)
		return false;
	json_reader_string(r, f->name, word, sizeof word);
	return true;
}

static void read_own_probe(struct json_reader *r, const struct field *f, struct endpoint *e, struct endpoint_dip *d)
{
	struct probe probe = {};
	if (!read_declined_block(r, f)) {
		json_t *object = json_reader_object(r, f->name, false);
		if (object == nullptr)
			return;
		struct json_reader block;
		char path[JSON_PATH_BYTES];
		json_reader_init(&block, object, json_reader_path(r, f->name, -1, path), r->err);
		fields_json_read(&block, &probe_record, &probe);
		(void)!json_reader_finish(&block); // `r` shares the error
	}
	if (r->err->code == 0 && endpoint_set_own_probe(e, d, &probe, r->err) != 0)
		error_prefix(r->err, "%s", r->path);
}

// Reads an element of a list of `owner` into `to`.
static void read_object(struct json_reader *parent, const struct field *f, uint32_t i, void *owner, void *to)
{
	struct json_reader r;
	char path[JSON_PATH_BYTES];
	json_t *object = json_array_get(json_object_get(parent->object, f->name), i);
	json_reader_init(&r, object, json_reader_path(parent, f->name, (int)i, path), parent->err);
	fields_json_read(&r, f->record, to);
	for (uint32_t k = 0; k < f->record->n_fields; k++)
		if (field_is_own_probe(&f->record->fields[k]))
			read_own_probe(&r, &f->record->fields[k], owner, to);
	(void)!json_reader_finish(&r); // the parent shares the error
}

static void read_list(struct json_reader *r, const struct field *f, void *to)
{
	json_t *list = json_reader_array(r, f->name, f->is_required);
	size_t n = json_array_size(list); // 0 if the list is NULL
	if (f->type == FIELD_ALLOW &&
	    json_is_null(json_object_get(r->object, f->name))) // Go writes an empty list like this
		json_reader_fail(
			r, f->name,
			"is null, which may mean all sources or none; write [] to admit all, or deny \"0.0.0.0/0\" (\"::/0\")");
	if (list == nullptr)
		return;
	if (n < f->least)
		json_reader_fail(r, f->name, "must contain at least one %s, got an empty list", f->unit);
	if (n > f->most)
		json_reader_fail(r, f->name, "at most %llu %s%s, got %zu", (unsigned long long)f->most, f->unit,
		                 field_plural(f), n);
	if (r->err->code != 0 || (n == 0 && f->type != FIELD_ARRAY))
		return;
	char *items = field_extend(f, to, (uint32_t)n);
	if (items == nullptr) {
		error_set(r->err, ERR_NO_MEMORY, "out of memory");
		return;
	}
	for (uint32_t i = 0; i < n && r->err->code == 0; i++) {
		char *item = items + (size_t)i * f->size;
		if (field_lists_objects(f))
			read_object(r, f, i, to, item);
		else if (f->record == &name_record)
			read_listed_name(r, f, list, i, item);
		else
			read_element(r, f, i, json_array_get(list, i), item);
		if (f->type == FIELD_ALLOW)
			((struct access_rule *)item)->allows = true;
	}
}

static void read_labels(struct json_reader *r, const struct field *f, void *to)
{
	char got[JSON_DESCRIPTION_BYTES];
	json_t *object = json_reader_object(r, f->name, false);
	const size_t n = json_object_size(object);
	if (n > f->most)
		json_reader_fail(r, f->name, "at most %llu labels, got %zu", (unsigned long long)f->most, n);
	if (n == 0 || r->err->code != 0)
		return;
	struct label *label = (struct label *)field_extend(f, to, (uint32_t)n);
	if (label == nullptr) {
		error_set(r->err, ERR_NO_MEMORY, "out of memory");
		return;
	}
	for (void *at = json_object_iter(object); at != nullptr; at = json_object_iter_next(object, at), label++) {
		json_t *value = json_object_iter_value(at);
		const char *text = json_string_value(value);
		if (!text_copy(label->key, sizeof label->key, json_object_iter_key(at)))
			json_reader_fail(r, f->name, "a key has at most %d characters", LABEL_KEY_BYTES - 1);
		else if (text == nullptr || strlen(text) != json_string_length(value) ||
		         !text_copy(label->value, sizeof label->value, text))
			json_reader_fail(r, f->name, "\"%s\" must be a string of at most %d characters, got %s", label->key,
			                 LABEL_VALUE_BYTES - 1, json_describe(value, got));
	}
}

static void read_field(struct json_reader *r, const struct field *f, void *object)
{
	char *to = (char *)object + f->offset;
	switch (f->type) {
	case FIELD_NUMBER: read_number(r, f, object); break;
	case FIELD_WORD: read_word(r, f, object); break;
	case FIELD_FLAG:
	case FIELD_NOT: read_flag(r, f, to); break;
	case FIELD_NAME:
	case FIELD_TEXT: read_name(r, f, to); break;
	case FIELD_ADDR: read_addr(r, f, (struct ip_addr *)to); break;
	case FIELD_PREFIX: read_prefix(r, f, (struct optional_prefix *)to); break;
	case FIELD_RANGE: read_range(r, f, (uint16_t *)to); break;
	case FIELD_BLOCK: fields_json_read(r, f->record, to); break; // `r` already reads the block
	case FIELD_LIST:
	case FIELD_ADDRS:
	case FIELD_ALLOW:
	case FIELD_DENY:
	case FIELD_ARRAY: (f->record == &label_record ? read_labels : read_list)(r, f, object); break;
	case FIELD_BYTES:
	case FIELD_OWN:
	case FIELD_UNKNOWN: break; // no document has these fields
	}
}

// The object within the document that neighbouring fields share.
struct group {
	const char *name; // NULL: none
	bool is_there;
	struct json_reader reader;
};

static void enter_group(struct json_reader *r, struct group *g, const char *name)
{
	char path[JSON_PATH_BYTES];
	if (g->name == name || (g->name != nullptr && name != nullptr && strcmp(g->name, name) == 0))
		return;
	if (g->is_there)
		(void)!json_reader_finish(&g->reader); // `r` shares the error
	json_t *object = name != nullptr ? json_reader_object(r, name, false) : nullptr;
	g->name = name;
	g->is_there = object != nullptr;
	if (g->is_there)
		json_reader_init(&g->reader, object, json_reader_path(r, name, -1, path), r->err);
}

void fields_json_read(struct json_reader *r, const struct record *record, void *to)
{
	struct group g = {};
	uint64_t given = 0;
	fields_set_defaults(record, to);
	for (uint32_t i = 0; i < record->n_fields; i++) {
		const struct field *f = &record->fields[i];
		if (f->name == nullptr || field_is_own_probe(f) || read_declined_block(r, f))
			continue;
		enter_group(r, &g, f->type == FIELD_BLOCK ? f->name : f->group);
		if (g.name != nullptr && !g.is_there)
			continue;
		struct json_reader *in = g.name != nullptr ? &g.reader : r;
		if (f->type == FIELD_BLOCK || json_reader_has(in, f->name))
			given |= 1ull << i;
		read_field(in, f, to);
	}
	enter_group(r, &g, nullptr);
	if (r->err->code == 0 && record->complete != nullptr && record->complete(to, given, r->err) != 0)
		error_prefix(r->err, "%s", r->path);
}

// ---- warnings ----

static void add_warning(json_t *warnings, const char *text)
{
	if (json_array_size(warnings) < FIELDS_WARNINGS_MAX)
		json_array_append_new(warnings, json_string_nocheck(text));
	if (json_array_size(warnings) == FIELDS_WARNINGS_MAX)
		json_array_append_new(warnings, json_string("further warnings are not shown"));
}

static bool has_ports(const json_t *protocol)
{
	uint8_t n = 0;
	if (json_is_string(protocol))
		return typed_protocol_parse(json_string_value(protocol), &n, nullptr) == 0 &&
		       (n == IPPROTO_TCP || n == IPPROTO_UDP);
	return json_number_value(protocol) == IPPROTO_TCP || json_number_value(protocol) == IPPROTO_UDP;
}

// Describes how a null in this field widens a rule, or returns NULL if it admits nothing more. Terraform writes null
// for an unset attribute, but so does a template for a misspelt variable.
static const char *effect_of_null(const struct field *f, const json_t *object)
{
	if (f->if_null != nullptr)
		return f->if_null;
	if (strcmp(f->name, "protocol") == 0)
		return "all protocols are allowed; if that is intended, omit it or write \"any\"";
	if (strcmp(f->name, "ports") == 0 && !f->is_alternative && has_ports(json_object_get(object, "protocol")))
		return "all ports are allowed; if that is intended, omit it or write \"1-65535\"";
	return nullptr;
}

void fields_json_warn(const struct record *record, const json_t *object, const char *path, json_t *warnings)
{
	char inner[ERROR_TEXT_BYTES];
	char text[2 * ERROR_TEXT_BYTES];
	const char *warned_group = "";
	for (uint32_t i = 0; i < record->n_fields; i++) {
		const struct field *f = &record->fields[i];
		const json_t *group = f->group != nullptr ? json_object_get(object, f->group) : object;
		const json_t *value = f->name != nullptr ? json_object_get(group, f->name) : nullptr;
		if (f->group != nullptr && json_is_null(group) && f->if_null != nullptr &&
		    strcmp(warned_group, f->group) != 0) {
			text_format(text, sizeof text, "%s%s: is null, so %s", path, f->group, f->if_null);
			add_warning(warnings, text);
			warned_group = f->group;
		}
		if (json_is_null(value) && effect_of_null(f, object) != nullptr) {
			text_format(text, sizeof text, "%s%s%s%s: is null, so %s", path, f->group != nullptr ? f->group : "",
			            f->group != nullptr ? "." : "", f->name, effect_of_null(f, object));
			add_warning(warnings, text);
		}
		if (f->type == FIELD_BLOCK && json_is_object(value)) {
			text_format(inner, sizeof inner, "%s%s.", path, f->name);
			fields_json_warn(f->record, value, inner, warnings);
		}
		for (size_t k = 0; k < json_array_size(value) && json_array_size(warnings) < FIELDS_WARNINGS_MAX; k++) {
			const json_t *element = json_array_get(value, k);
			const char *typed = json_string_value(element);
			if (!field_lists_objects(f) && !(typed != nullptr && f->is_lenient && typed_prefix_lacks_length(typed)))
				continue;
			text_format(inner, sizeof inner, "%s%s%s%s[%zu]%s", path, f->group != nullptr ? f->group : "",
			            f->group != nullptr ? "." : "", f->name, k, typed == nullptr ? "." : "");
			if (typed == nullptr) {
				fields_json_warn(f->record, element, inner, warnings);
				continue;
			}
			text_format(text, sizeof text,
			            "%s: \"%s\" looks like a network, but is read as a single address (/%d); add its length", inner,
			            typed, strchr(typed, ':') != nullptr ? 128 : 32);
			add_warning(warnings, text);
		}
	}
}

// ---- printing ----

static json_t *make_element(const struct field *f, const char *item)
{
	if (f->type == FIELD_ADDRS)
		return json_string(IP_ADDR_TEXT((const struct ip_addr *)item));
	if (f->record == &name_record)
		return json_string(item);
	if (!field_lists_objects(f))
		return json_string(IP_PREFIX_TEXT((const struct ip_prefix *)item));
	json_t *object = json_object();
	fields_json_put(object, f->record, item);
	return object;
}

static void put_own_probe(json_t *backend, const struct endpoint *e, const struct endpoint_dip *d)
{
	if (d->own_probe == 0)
		return;
	json_t *probe = json_pack("{s:s}", "type", probe_type_name(endpoint_probe_of(e, d)->type));
	if (endpoint_is_probed(e, d))
		fields_json_put(probe, &probe_record, endpoint_probe_of(e, d));
	json_object_set_new(backend, "probe", probe);
}

static json_t *make_list(const struct field *f, const void *from)
{
	uint32_t n;
	const char *items = field_items(f, from, &n);
	json_auto_t *list = json_array();
	for (uint32_t i = 0; i < n; i++) {
		const char *item = items + (size_t)i * f->size;
		bool is_rule = f->type == FIELD_ALLOW || f->type == FIELD_DENY;
		if (!is_rule || ((const struct access_rule *)item)->allows == (f->type == FIELD_ALLOW))
			json_array_append_new(list, make_element(f, item));
		if (f->record == &endpoint_dip_record)
			put_own_probe(json_array_get(list, i), from, (const struct endpoint_dip *)item);
	}
	if (json_array_size(list) > 0 || f->is_shown || (f->is_required && f->least == 0))
		return TAKE(list);
	return nullptr;
}

static json_t *make_labels(const struct field *f, const void *from)
{
	uint32_t n;
	const struct label *labels = (const struct label *)field_items(f, from, &n);
	json_t *object = n > 0 ? json_object() : nullptr;
	for (uint32_t i = 0; i < n; i++)
		json_object_set_new(object, labels[i].key, json_string(labels[i].value));
	return object;
}

static json_t *make_number(const struct field *f, uint64_t value)
{
	bool says_nothing = value == 0 && f->least > 0 && f->zero == nullptr;
	return says_nothing ? nullptr : json_integer((json_int_t)value);
}

static json_t *make_range(const struct field *f, const uint16_t ends[2])
{
	char text[16];
	text_format(text, sizeof text, "%u-%u", ends[0], ends[1]);
	if (f->unit != nullptr && ends[0] == ends[1])
		text_format(text, sizeof text, "%u", ends[0]);
	if (f->words != nullptr && ends[0] == f->least && ends[1] == f->most)
		return json_string(f->words[0].text);
	return ends[0] != 0 && ends[1] != 0 ? json_string(text) : nullptr;
}

json_t *field_json_make(const struct field *f, const void *from)
{
	const struct field_word *word;
	const char *at = (const char *)from + f->offset;
	if (field_is_own_probe(f) || (f->is_replaced != nullptr && f->is_replaced(from)))
		return nullptr;
	switch (f->type) {
	case FIELD_NUMBER: return make_number(f, field_number(f, from));
	case FIELD_WORD:
		word = field_word_of(f->words, field_number(f, from)); // NULL: the value is from a later version
		if (word == nullptr && field_takes_number(f, field_number(f, from)))
			return json_integer((json_int_t)field_number(f, from));
		return word != nullptr && (word->value != f->standard || f->is_shown) ? json_string(word->text) : nullptr;
	case FIELD_FLAG:
	case FIELD_NOT:
		if (*at == 0 && !f->is_shown)
			return nullptr;
		return json_boolean((*at != 0) == (f->type == FIELD_FLAG));
	case FIELD_NAME:
	case FIELD_TEXT: return *at != '\0' ? json_string(at) : nullptr;
	case FIELD_ADDR: return json_string(IP_ADDR_TEXT((const struct ip_addr *)at));
	case FIELD_PREFIX: return ((const struct optional_prefix *)at)->is_set ? make_element(f, at) : nullptr;
	case FIELD_RANGE: return make_range(f, (const uint16_t *)at);
	case FIELD_BLOCK:
	case FIELD_BYTES:
	case FIELD_OWN:
	case FIELD_UNKNOWN: return nullptr;
	case FIELD_LIST:
	case FIELD_ADDRS:
	case FIELD_ALLOW:
	case FIELD_DENY:
	case FIELD_ARRAY: return (f->record == &label_record ? make_labels : make_list)(f, from);
	}
	return nullptr;
}

// Returns the document's object of this name, and creates the object if it is missing.
static json_t *ensure_object(json_t *document, const char *name)
{
	json_t *object = json_object_get(document, name);
	if (object == nullptr) {
		object = json_object();
		json_object_set_new(document, name, object);
	}
	return object;
}

void fields_json_put(json_t *document, const struct record *record, const void *from)
{
	for (uint32_t i = 0; i < record->n_fields; i++) {
		const struct field *f = &record->fields[i];
		const void *at = (const char *)from + f->offset;
		json_t *value = f->name != nullptr ? field_json_make(f, from) : nullptr;
		if (value != nullptr)
			json_object_set_new(f->group != nullptr ? ensure_object(document, f->group) : document, f->name, value);
		else if (f->type == FIELD_BLOCK && fields_are_set(f->record, at))
			fields_json_put(ensure_object(document, f->name), f->record, at);
	}
}
