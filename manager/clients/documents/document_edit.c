#include "manager/clients/documents/document_edit.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/list_reader.h"
#include "common/base/memory.h"
#include "common/base/prose.h"
#include "common/base/quantity.h"
#include "common/base/scope.h"
#include "common/base/text.h"
#include "common/base/unicode.h"
#include "common/io/json/fields_json.h"
#include "common/model/pools/addr_range.h"
#include "common/model/typed_addr.h"
#include "common/model/typed_port.h"
#include "common/model/value_text.h"
#include "manager/clients/documents/document_diff.h"
#include "manager/clients/documents/json_values.h"
#include "manager/clients/documents/yaml_tree.h"

#define PATH_BYTES 512
#define ITEMS_MAX 4096 // in one assignment
#define LAST_PREFIX "without its last prefix, the list would admit every source; if that is intended, use allow=-"

constexpr size_t STEPS_MAX = 1 << 20; // of one editor. A step takes about a microsecond
constexpr size_t BYTES_PER_STEP = 16; // of a text that is parsed or printed

struct assignment {
	struct document_editor *editor;
	char path[PATH_BYTES];
	char sign; // '=', '+' or '-'
	const char *text;
	bool is_for_several; // items of a list
	json_t *removals; // maps the key of each item of `-=` to that item, or to null once a list has had it
	struct error *err;
};

#define refuse(a, format, ...) error_set((a)->err, ERR_INVALID, "%.120s: " format, (a)->path __VA_OPT__(, ) __VA_ARGS__)

// Counts work, because a short request can multiply assignments, endpoints and items. Returns the code of any error.
static int spend_steps(const struct assignment *a, size_t n)
{
	a->editor->n_steps += n;
	if (a->editor->n_steps > STEPS_MAX && a->err->code == 0)
		refuse(a, "the assignments touch too many values; split them, or apply a document");
	return a->err->code;
}

// ---- The schema ----

static bool has_type(const json_t *schema, const char *type)
{
	return strcmp(json_get_text(schema, "type"), type) == 0;
}

static json_t *schema_of_field(const json_t *schema, const char *field)
{
	return json_object_get(json_object_get(schema, "properties"), field);
}

static bool is_map(const json_t *schema)
{
	return json_object_get(schema, "additionalProperties") != nullptr;
}

static bool has_word(const json_t *schema, const char *word)
{
	const json_t *words = json_object_get(schema, "enum");
	for (size_t i = 0; i < json_array_size(words); i++)
		if (strcmp(json_string_value(json_array_get(words, i)), word) == 0)
			return true;
	return false;
}

// Returns true for a block that the type "none" turns off, such as a probe.
static bool may_be_declined(const json_t *schema)
{
	return has_word(schema_of_field(schema, "type"), "none");
}

static bool is_declined(const json_t *block)
{
	return strcmp(json_get_text(block, "type"), "none") == 0;
}

static void decline_block(json_t *object, const char *field)
{
	json_object_set_new(object, field, json_pack("{s:s}", "type", "none"));
}

// Returns the name of the only list of objects whose items have this field, or NULL.
static const char *find_list_with(const json_t *schema, const char *field)
{
	const char *found = nullptr;
	json_t *fields = json_object_get(schema, "properties");
	for (void *at = json_object_iter(fields); at != nullptr; at = json_object_iter_next(fields, at)) {
		if (schema_of_field(json_object_get(json_object_iter_value(at), "items"), field) == nullptr)
			continue;
		if (found != nullptr)
			return nullptr;
		found = json_object_iter_key(at);
	}
	return found;
}

// Returns the first field of the object whose name is the typed one, or else is like it. Returns NULL if none is.
static const char *find_like_field(const json_t *schema, const char *typed)
{
	json_t *fields = json_object_get(schema, "properties");
	if (json_object_get(fields, typed) != nullptr)
		return typed;
	for (void *at = json_object_iter(fields); at != nullptr; at = json_object_iter_next(fields, at))
		if (text_is_like(typed, json_object_iter_key(at)))
			return json_object_iter_key(at);
	return nullptr;
}

static int refuse_field(const struct assignment *a, const json_t *schema, const char *field, const char *rest)
{
	char known[ERROR_TEXT_BYTES] = "";
	json_t *fields = json_object_get(schema, "properties");
	for (void *at = json_object_iter(fields); at != nullptr; at = json_object_iter_next(fields, at)) {
		const char *name = json_object_iter_key(at);
		if (schema_of_field(json_object_iter_value(at), field) != nullptr)
			return refuse(a, "there is no field \"%.60s\" here; did you mean %s.%s?", field, name, field);
		prose_append(known, sizeof known, "%s%s", known[0] != '\0' ? ", " : "", name);
	}
	const char *like = find_like_field(schema, field);
	const char *inner = like != nullptr ? find_like_field(schema_of_field(schema, like), rest) : nullptr;
	if (like != nullptr)
		return refuse(a, "there is no field \"%.60s\"; did you mean %s%s%s?", field, like, inner != nullptr ? "." : "",
		              inner != nullptr ? inner : "");
	refuse(a, "there is no field \"%.60s\"; the fields here are ", field);
	prose_append(a->err->text, sizeof a->err->text, "%s", known);
	return ERR_INVALID;
}

// Returns the row from which a field's schema was made, or NULL. Several rows may have one name.
static const struct field *find_row(const struct record *record, const char *field, const json_t *schema)
{
	const struct field *found = nullptr;
	for (uint32_t i = 0; found == nullptr && record != nullptr && i < record->n_fields; i++) {
		const struct field *f = &record->fields[i];
		const bool has_name = f->name != nullptr && f->text != nullptr && strcmp(f->name, field) == 0;
		found = has_name && strcmp(f->text, json_get_text(schema, "description")) == 0
		            ? f
		            : find_row(f->record, field, schema);
	}
	return found;
}

// ---- Values ----

static bool means_removal(const struct assignment *a, const json_t *schema)
{
	const bool takes_any_text = has_type(schema, "string") && json_object_get(schema, "enum") == nullptr;
	if (a->sign != '=')
		return false;
	return strcmp(a->text, "-") == 0 || (strcmp(a->text, "default") == 0 && !takes_any_text);
}

// A word that is not valid JSON stays a string, so that the document's reader can report the type that it expects.
static json_t *parse_scalar(const json_t *schema, const char *text)
{
	json_t *value = json_loads(text, JSON_DECODE_ANY, nullptr);
	if (value != nullptr && !json_is_null(value) && (json_is_string(value) || !has_type(schema, "string")))
		return value;
	json_decref(value);
	return json_string(text);
}

// Returns a word of the field as the document spells it, or NULL with an error.
static json_t *respell_word(const struct assignment *a, const char *field, const char *word)
{
	const struct document_editor *e = a->editor;
	json_t *spelt = e->respell != nullptr ? e->respell(e->user, field, word, a->err) : json_string(word);
	if (a->err->code != 0)
		error_prefix(a->err, "%.120s: ", a->path);
	else if (spelt == nullptr)
		refuse(a, "must be valid UTF-8");
	return spelt;
}

// Respells the backends within a value, which is that of `field` or an item of it.
static int respell_backends(const struct assignment *a, const char *field, json_t *value)
{
	TRY(spend_steps(a, 1));
	for (size_t i = 0; i < json_array_size(value); i++)
		TRY(respell_backends(a, field, json_array_get(value, i)));
	for (void *at = json_object_iter(value); at != nullptr; at = json_object_iter_next(value, at))
		if (strcmp(json_object_iter_key(at), "labels") != 0)
			TRY(respell_backends(a, json_object_iter_key(at), json_object_iter_value(at)));
	if (!json_is_string(value) || (strcmp(field, "dip") != 0 && strcmp(field, "dips") != 0))
		return 0;
	json_auto_t *spelt = respell_word(a, field, json_string_value(value));
	if (spelt != nullptr)
		json_string_set(value, json_string_value(spelt));
	return a->err->code;
}

static json_t *parse_structure(const struct assignment *a, const char *text)
{
	json_auto_t *value = nullptr;
	if (yaml_tree_read(text, strlen(text), &value, a->err) != 0)
		error_prefix(a->err, "%.120s: ", a->path);
	else if (strcmp(a->path, "labels") != 0 && respell_backends(a, "", value) != 0)
		return nullptr;
	return TAKE(value);
}

static json_t *parse_object(const struct assignment *a, const json_t *schema)
{
	if (a->text[0] == '{')
		return parse_structure(a, a->text);
	const char *field = json_object_iter_key(json_object_iter(json_object_get(schema, "properties")));
	refuse(a, "has fields of its own; set one, like %.120s.%s=VALUE, or give a JSON object in quotes", a->path,
	       field != nullptr ? field : "KEY");
	return nullptr;
}

// ---- The keys of items ----
//
// All spellings of a value have one key. An item has a key for each way to name it, so one pass over a list finds any
// number of items.

struct list {
	const char *field;
	const json_t *of_item; // the items' schema
	const struct field *row; // may be NULL
	json_t *items; // may be NULL
	bool has_ports; // its items are endpoints, so a number is a port
	bool has_backends;
	bool compares_objects; // some item was given as an object
};

static struct list describe_list(const struct assignment *a, const json_t *object, const json_t *schema,
                                 const char *field)
{
	const json_t *of_item = json_object_get(schema, "items");
	return (struct list){ field,
		                  of_item,
		                  find_row(a->editor->record, field, schema),
		                  json_object_get(object, field),
		                  .has_ports = schema_of_field(of_item, "dips") != nullptr,
		                  .has_backends = schema_of_field(of_item, "dip") != nullptr };
}

static const char *format_ports(struct typed_ports p, char key[PATH_BYTES])
{
	text_format(key, PATH_BYTES, "ports %u-%u:%u/%u", p.first, p.last, p.target, p.protocol);
	return key;
}

// Returns the key of an address, a prefix, a range, a backend or ports. Returns `word` itself for any other text.
static const char *key_of_word(const struct list *l, const char *word, char key[PATH_BYTES])
{
	struct addr_range range;
	struct ip_prefix prefix;
	struct typed_host host;
	struct typed_ports ports;
	if (strcmp(l->field, "addresses") == 0)
		return addr_range_parse(word, &range, &(struct error){}) == 0 ? addr_range_format(&range, key) : word;
	if (l->has_ports)
		return typed_ports_parse(word, &ports, nullptr) == 0 ? format_ports(ports, key) : word;
	if (l->has_backends && typed_host_parse(word, &host, nullptr) == 0 && host.has_addr)
		return ip_endpoint_format(&host.addr, typed_host_port(&host), key);
	if (!l->has_backends && typed_prefix_parse_any(word, &prefix, nullptr) == 0 && ip_prefix_is_clean(&prefix))
		return ip_prefix_format(&prefix, key);
	return word;
}

// Returns an object's text as it would be stored, so that `ports: 22` equals `ports: "22"`. If the object is faulty,
// this sets *err, and returns the text as it is.
static json_t *key_of_object(const struct assignment *a, const struct list *l, json_t *object, struct error *err)
{
	struct json_reader r;
	json_auto_t *stored = json_object();
	SCOPED_MEMORY void *value = l->row != nullptr ? memory_array(1, l->row->size) : nullptr;
	if (value != nullptr) {
		json_reader_init(&r, object, "", err);
		fields_json_read(&r, l->row->record, value);
		if (json_reader_finish(&r) == 0)
			fields_json_put(stored, l->row->record, value);
		fields_release(l->row->record, value);
	}
	char *text = json_dumps(json_object_size(stored) > 0 ? stored : object, JSON_SORT_KEYS | JSON_ENCODE_ANY);
	json_t *key = json_string(text);
	free(text);
	(void)spend_steps(a, 4 * json_string_length(key) / BYTES_PER_STEP);
	return key;
}

struct search {
	const json_t *wanted; // maps keys to the items that were given
	json_t *absent; // the same, without those that were found. May be NULL
	json_t *found; // the given item that names the list's item at hand
};

static void try_key(struct search *s, const char *key)
{
	json_t *given = json_object_get(s->wanted, key);
	s->found = given != nullptr ? given : s->found;
	if (given != nullptr)
		json_object_del(s->absent, key);
}

// Returns an endpoint's ports and protocol, with its first backend's port as the target.
static struct typed_ports read_ports(const json_t *endpoint)
{
	struct typed_ports p = { .first = (uint16_t)json_get_number(endpoint, "port") };
	if (p.first == 0 && typed_ports_parse(json_get_text(endpoint, "ports"), &p, nullptr) != 0)
		return p;
	p.target = (uint16_t)json_get_number(json_array_get(json_object_get(endpoint, "dips"), 0), "port");
	(void)!typed_protocol_parse(json_get_text(endpoint, "protocol"), &p.protocol, nullptr);
	return p;
}

// Returns the item of `wanted` that names the list's item, or NULL. Deletes all such items from `absent`.
static json_t *match_item(const struct assignment *a, const struct list *l, size_t i, const json_t *wanted,
                          json_t *absent)
{
	char key[PATH_BYTES];
	struct search s = { wanted, absent, nullptr };
	json_t *item = json_array_get(l->items, i);
	if (document_item_label(item) != nullptr)
		try_key(&s, key_of_word(l, document_item_label(item), key));
	if (spend_steps(a, 1) != 0 || !json_is_object(item))
		return s.found;
	if (l->has_backends) {
		const struct ip_addr dip = json_get_addr(item, "dip");
		try_key(&s, ip_endpoint_format(&dip, (uint16_t)json_get_number(item, "port"), key));
	}
	const struct typed_ports p = l->has_ports ? read_ports(item) : (struct typed_ports){};
	for (int k = 0; p.first != 0 && k < 4; k++) // with and without the target and the protocol
		try_key(&s, format_ports((struct typed_ports){ p.first, p.last, k / 2 * p.target, k % 2 * p.protocol }, key));
	if (!l->has_ports && text_format(key, sizeof key, "%zu", i))
		try_key(&s, key);
	json_auto_t *whole = l->compares_objects ? key_of_object(a, l, item, &(struct error){}) : nullptr;
	if (whole != nullptr)
		try_key(&s, json_string_value(whole));
	return s.found;
}

// Returns true if the list could have an item that this word names.
static bool has_meaning(const struct list *l, const char *word)
{
	char text[PATH_BYTES];
	const bool is_value = key_of_word(l, word, text) != word;
	if (!has_type(l->of_item, "object")) {
		const bool has_addresses =
			l->row != nullptr ? l->row->record != &name_record : strcmp(l->field, "addresses") == 0;
		return has_addresses ? is_value : strcmp(unicode_escape(word, text, sizeof text), word) == 0;
	}
	if (word[strspn(word, "0123456789")] == '\0')
		return is_value || !l->has_ports;
	if (l->has_ports)
		return is_value || text_is_name(word);
	if (schema_of_field(l->of_item, "by") != nullptr)
		return has_word(schema_of_field(l->of_item, "by"), word);
	const bool has_prefixes =
		schema_of_field(l->of_item, "prefix") != nullptr && schema_of_field(l->of_item, "direction") == nullptr;
	return is_value && (l->has_backends || has_prefixes);
}

// ---- Lists ----

// Returns the port that all backends have, or NULL.
static json_t *find_shared_port(const json_t *backends)
{
	json_t *port = json_object_get(json_array_get(backends, 0), "port");
	for (size_t i = 1; port != nullptr && i < json_array_size(backends); i++)
		if (!json_equal(port, json_object_get(json_array_get(backends, i), "port")))
			return nullptr;
	return port;
}

static json_t *make_backend(const struct assignment *a, const char *word)
{
	struct typed_host host;
	if (typed_host_parse(word, &host, nullptr) != 0 || !host.has_addr) {
		refuse(a, "a backend is a name or an address, with or without :PORT, got \"%.60s\"", word);
		return nullptr;
	}
	const uint16_t port = typed_host_port(&host);
	return json_pack("{s:o, s:o*}", "dip", json_from_addr(&host.addr), "port",
	                 port != 0 ? json_integer(port) : nullptr);
}

// Returns the item that a word stands for, or NULL with an error. For `-=`, the word names an item, and stays a word.
static json_t *make_item(const struct assignment *a, const struct list *l, const char *typed)
{
	json_auto_t *word = respell_word(a, l->field, typed);
	json_t *fields = json_object_get(l->of_item, "properties");
	if (json_object_size(fields) == 1 && word != nullptr) // its only field stands for an object
		return json_pack("{s:O}", json_object_iter_key(json_object_iter(fields)), word);
	if (fields == nullptr || a->sign == '-' || word == nullptr)
		return TAKE(word);
	if (l->has_backends)
		return make_backend(a, json_string_value(word));
	json_t *item = a->editor->make_item != nullptr ? a->editor->make_item(l->field, l->items, typed, a->err) : nullptr;
	if (a->err->code != 0)
		error_prefix(a->err, "%.120s: ", a->path);
	else if (item == nullptr)
		refuse(a, "takes JSON objects in quotes, as `show -o json` prints them; got \"%.60s\"", typed);
	return item;
}

// Adds a given item to `wanted`, under its key. Takes ownership of the item, which is NULL after an error.
static int index_item(const struct assignment *a, struct list *l, json_t *given, json_t *wanted)
{
	char buf[PATH_BYTES];
	char ports[PATH_BYTES];
	struct error fault = {};
	json_auto_t *item = given;
	const char *word = json_string_value(item);
	size_t n_values = 1; // a new endpoint copies the lists of another
	for (void *at = json_object_iter(item); at != nullptr; at = json_object_iter_next(item, at))
		n_values += json_array_size(json_object_iter_value(at));
	if (item == nullptr || spend_steps(a, n_values) != 0)
		return a->err->code;
	if (a->sign == '-' && word != nullptr && !has_meaning(l, word))
		return refuse(a, "\"%.60s\" cannot be an item of this list; `show -o yaml` prints its items", word);
	const struct ip_addr dip = l->has_backends ? json_get_addr(item, "dip") : (struct ip_addr){};
	if (a->sign == '+' && l->has_backends && word == nullptr && json_get_number(item, "port") != 0)
		word = ip_endpoint_format(&dip, (uint16_t)json_get_number(item, "port"), ports); // it changes only that backend
	else if (a->sign == '+' && l->has_backends && word == nullptr)
		word = document_item_label(item); // it changes the backends of that address
	else if (l->has_ports && word == nullptr && strchr(a->text, '{') == nullptr)
		word = format_ports(read_ports(item), ports); // so a short form may be repeated
	json_auto_t *whole = word == nullptr ? key_of_object(a, l, item, &fault) : nullptr;
	if (a->sign == '-' && fault.code != 0)
		return refuse(a, "%s", fault.text);
	l->compares_objects |= whole != nullptr;
	json_object_set(wanted, word != nullptr ? key_of_word(l, word, buf) : json_string_value(whole), item);
	return json_object_size(wanted) > ITEMS_MAX ? refuse(a, "an assignment has at most %d items", ITEMS_MAX) : 0;
}

// Puts the assignment's items into `wanted`, under their keys.
static int parse_items(const struct assignment *a, struct list *l, json_t *wanted)
{
	if (list_is_none(a->text))
		return 0;
	const bool has_objects = has_type(l->of_item, "object");
	if (has_objects && (a->text[0] == '{' || (a->text[0] == '[' && strchr(a->text, '{') != nullptr))) {
		json_auto_t *text = json_sprintf(a->text[0] == '{' ? "[%s]" : "%s", a->text);
		json_auto_t *items = parse_structure(a, text != nullptr ? json_string_value(text) : a->text);
		for (size_t i = 0; i < json_array_size(items); i++)
			TRY(index_item(a, l, json_incref(json_array_get(items, i)), wanted));
		return a->err->code;
	}
	if (list_check_complete(a->text, a->err) != 0)
		return error_prefix(a->err, "%.120s: ", a->path);
	for (struct list_reader r = { .rest = a->text, .has_ranges = true }; list_next(&r);)
		TRY(index_item(a, l, make_item(a, l, r.item), wanted));
	return 0;
}

// Gives new backends the port of the others. A guessed port could send clients to another service, so one typed port
// must not overrule those of several endpoints.
static int settle_ports(const struct assignment *a, const struct list *l, json_t *given, json_t *absent)
{
	json_t *shared = find_shared_port(l->items);
	for (void *at = json_object_iter(given); at != nullptr; at = json_object_iter_next(given, at)) {
		json_t *backend = json_object_iter_value(at);
		const json_t *port = json_object_get(backend, "port");
		if (port == nullptr && json_object_get(absent, json_object_iter_key(at)) != nullptr)
			json_object_set(backend, "port", shared);
		if (port != nullptr && a->is_for_several && a->sign == '+' && shared != nullptr && !json_equal(port, shared) &&
		    strchr(a->text, '{') == nullptr)
			return refuse(a, "the VIP has several endpoints; omit the port, or choose one, like endpoints[80].dips");
	}
	return 0;
}

static int assign_list(const struct assignment *a, json_t *object, const json_t *schema, const char *field)
{
	struct list l = describe_list(a, object, schema, field);
	json_auto_t *wanted = json_object();
	json_auto_t *after = json_array();
	TRY(parse_items(a, &l, wanted));
	json_auto_t *absent = json_copy(wanted);
	for (size_t i = 0; a->sign != '=' && i < json_array_size(l.items); i++) {
		json_t *given = match_item(a, &l, i, wanted, absent);
		if (given == nullptr || a->sign == '+')
			json_array_append_new(after, json_copy(json_array_get(l.items, i)));
		if (given != nullptr && a->sign == '+' && l.has_backends)
			json_object_update(json_array_get(after, i), given);
	}
	if (l.has_backends && a->sign != '-')
		TRY(settle_ports(a, &l, wanted, absent));
	for (void *at = json_object_iter(wanted); at != nullptr; at = json_object_iter_next(wanted, at)) {
		const char *key = json_object_iter_key(at);
		json_t *item = json_object_get(absent, key);
		if (a->sign != '-')
			json_array_append(after, item);
		else if (item == nullptr || json_object_get(a->removals, key) == nullptr)
			json_object_set(a->removals, key, item != nullptr ? item : json_null());
	}
	if (a->sign == '-' && strcmp(field, "allow") == 0 && json_array_size(l.items) > 0 && json_array_size(after) == 0)
		return refuse(a, LAST_PREFIX);
	if (l.items != nullptr || json_array_size(after) > 0)
		json_object_set(object, field, after);
	return a->err->code;
}

// Returns the indexes of the items that a path's segment chooses, from the last to the first.
static json_t *choose_items(const struct assignment *a, const struct list *l, const char *typed)
{
	char key[PATH_BYTES];
	uint64_t index;
	json_t *chosen = json_array();
	json_auto_t *word = respell_word(a, l->field, typed);
	const size_t n = json_array_size(l->items);
	if (word == nullptr || spend_steps(a, n / 8) != 0)
		return chosen;
	for (size_t i = n; i-- > 0;) {
		const char *label = document_item_label(json_array_get(l->items, i));
		if (label != nullptr && strcmp(label, json_string_value(word)) == 0)
			json_array_append_new(chosen, json_integer((json_int_t)i));
	}
	json_auto_t *wanted = json_pack("{s:O}", key_of_word(l, json_string_value(word), key), word);
	for (size_t i = json_array_size(chosen) == 0 ? n : 0; i-- > 0;)
		if (match_item(a, l, i, wanted, nullptr) != nullptr)
			json_array_append_new(chosen, json_integer((json_int_t)i));
	if (json_array_size(chosen) == 0 && l->has_ports && n > 0 &&
	    quantity_parse(typed, UNIT_PLAIN, 0, n - 1, &index, nullptr) == 0)
		json_array_append_new(chosen, json_integer((json_int_t)index));
	return chosen;
}

// ---- Paths ----

static int assign_field(const struct assignment *a, json_t *object, const json_t *schema, const char *field)
{
	TRY(spend_steps(a, strlen(a->text) / BYTES_PER_STEP));
	// Such a block would stay as it is stored if it were merely omitted. A backend would get its endpoint's.
	const bool removal_declines = means_removal(a, schema) && json_object_get(object, "dip") == nullptr;
	if (may_be_declined(schema) && (removal_declines || (a->sign == '=' && strcmp(a->text, "none") == 0))) {
		decline_block(object, field);
		return 0;
	}
	if (means_removal(a, schema)) {
		json_t *removal = a->editor->make_removal != nullptr ? a->editor->make_removal(field) : nullptr;
		if (removal != nullptr)
			json_object_set_new(object, field, removal);
		else
			json_object_del(object, field);
		return 0;
	}
	if (has_type(schema, "array"))
		return assign_list(a, object, schema, field);
	if (is_map(schema) && a->sign == '-') {
		if (json_object_del(json_object_get(object, field), a->text) != 0)
			json_object_set_new(a->removals, "", json_string(a->text));
		return 0;
	}
	if (a->sign != '=')
		return refuse(a, "is not a list; use %.120s%s=VALUE", a->path, is_map(schema) ? ".KEY" : "");
	json_t *value = has_type(schema, "object") ? parse_object(a, schema) : parse_scalar(schema, a->text);
	if (json_is_string(value) && strcmp(field, "dip") == 0 && json_object_get(schema, "description") != nullptr) {
		json_auto_t *typed = value;
		value = respell_word(a, field, json_string_value(typed));
	}
	if (json_object_set_new(object, field, value) != 0 && a->err->code == 0)
		return refuse(a, "must be valid UTF-8");
	return a->err->code;
}

// Copies the path's first segment, and returns the rest, without its dot. Returns NULL if the segment is malformed.
static const char *split_path(const char *path, char segment[PATH_BYTES])
{
	const bool is_bracketed = path[0] == '[';
	size_t n = strcspn(path + is_bracketed, is_bracketed ? "]" : ".[");
	if (is_bracketed && path[1] == '[' && path[1 + n] == ']') // as in dips[[2001:db8::1]:8080]
		n += 1 + strcspn(path + 2 + n, "]");
	const char *rest = path + is_bracketed + n;
	text_format(segment, PATH_BYTES, "%.*s", (int)n, path + is_bracketed);
	if (n == 0 || (is_bracketed && *rest++ != ']') || strcmp(rest, ".") == 0)
		return nullptr;
	return rest + (*rest == '.');
}

static int edit_object(const struct assignment *a, json_t *object, const json_t *schema, const char *path);

static int refuse_choice(const struct assignment *a, const json_t *list, const char *field, const char *choice)
{
	if (json_array_size(list) == 0)
		return refuse(a, "the list %s is empty, so it has no item to change; add one first", field);
	refuse(a, "%s has no item or field \"%.60s\"; its items are", field, choice);
	for (size_t i = 0; i < json_array_size(list); i++) {
		const char *label = document_item_label(json_array_get(list, i));
		if (label != nullptr)
			prose_append(a->err->text, sizeof a->err->text, " [%s]", label);
		else
			prose_append(a->err->text, sizeof a->err->text, " [%zu]", i);
	}
	return ERR_INVALID;
}

// Returns true if the item has the block or the inner item that the path goes through.
static bool has_target(const struct assignment *a, const json_t *item, const json_t *schema, const char *path)
{
	char field[PATH_BYTES];
	char choice[PATH_BYTES];
	const char *rest = split_path(path, field);
	const json_t *value = json_given(item, field);
	if (rest[0] != '[' || split_path(rest, choice) == nullptr)
		return rest[0] != '\0' && value != nullptr && !is_declined(value);
	const struct list l = describe_list(a, item, schema_of_field(schema, field), field);
	json_auto_t *chosen = choose_items(a, &l, choice);
	return json_array_size(chosen) > 0;
}

// A path like "probe.up" or "dips[10.1.1.11].weight" skips the items without its target, unless no item has it.
static int edit_all_items(const struct assignment *a, json_t *list, const json_t *schema, const char *path)
{
	struct assignment each = *a;
	json_auto_t *targets = json_array();
	for (size_t i = 0; a->err->code == 0 && i < json_array_size(list); i++)
		if (has_target(a, json_array_get(list, i), schema, path))
			json_array_append(targets, json_array_get(list, i));
	const json_t *items = json_array_size(targets) > 0 ? targets : list;
	each.is_for_several |= json_array_size(items) > 1;
	for (size_t i = 0; i < json_array_size(items); i++)
		TRY(edit_object(&each, json_array_get(items, i), schema, path));
	return 0;
}

static int replace_item(const struct assignment *a, const char *field, json_t *list, size_t i, const json_t *schema)
{
	TRY(spend_steps(a, strlen(a->text) / BYTES_PER_STEP));
	if (means_removal(a, schema) && json_array_size(list) == 1 && strcmp(field, "allow") == 0)
		return refuse(a, LAST_PREFIX);
	if (means_removal(a, schema))
		return json_array_remove(list, i);
	if (a->sign != '=')
		return refuse(a, "is not a list");
	json_t *item = has_type(schema, "object") ? parse_object(a, schema) : json_string(a->text);
	if (json_array_set_new(list, i, item) != 0 && a->err->code == 0)
		return refuse(a, "must be valid UTF-8");
	return a->err->code;
}

static int edit_items(const struct assignment *a, json_t *object, const json_t *schema, const char *field,
                      const char *path)
{
	char choice[PATH_BYTES];
	const struct list l = describe_list(a, object, schema, field);
	const char *rest = split_path(path, choice);
	if (rest == nullptr)
		return refuse(a, "is not a path, like endpoints[http].probe.port");
	if (json_array_size(l.items) > 0 && path[0] != '[' && schema_of_field(l.of_item, choice) != nullptr)
		return edit_all_items(a, l.items, l.of_item, path);
	json_auto_t *chosen = choose_items(a, &l, choice);
	TRY(a->err->code);
	for (size_t k = 0; k < json_array_size(chosen); k++) {
		const size_t i = (size_t)json_integer_value(json_array_get(chosen, k));
		if (*rest == '\0')
			TRY(replace_item(a, field, l.items, i, l.of_item));
		else
			TRY(edit_object(a, json_array_get(l.items, i), l.of_item, rest));
	}
	return json_array_size(chosen) > 0 ? 0 : refuse_choice(a, l.items, field, choice);
}

// A block that the edit leaves empty is omitted.
static int edit_block(const struct assignment *a, json_t *object, const json_t *schema, const char *field,
                      const char *path)
{
	if (!json_is_object(json_object_get(object, field)))
		json_object_set_new(object, field, json_object());
	const bool was_declined = is_declined(json_object_get(object, field));
	const int code = edit_object(a, json_object_get(object, field), schema, path);
	const bool is_empty = json_object_size(json_object_get(object, field)) == 0;
	if (may_be_declined(schema) && (is_empty || (!was_declined && is_declined(json_object_get(object, field)))))
		decline_block(object, field);
	if (json_object_size(json_object_get(object, field)) == 0)
		json_object_del(object, field);
	return code;
}

static int edit_object(const struct assignment *a, json_t *object, const json_t *schema, const char *path)
{
	char field[PATH_BYTES];
	TRY(spend_steps(a, 1));
	if (is_map(schema)) // a label's key may have dots
		return assign_field(a, object, json_object_get(schema, "additionalProperties"), path);
	const char *rest = split_path(path, field);
	if (rest == nullptr)
		return refuse(a, "is not a path, like endpoints[http].probe.port");
	if (!has_type(schema, "object"))
		return refuse(a, "goes on behind a value that has no fields");
	const json_t *inner = schema_of_field(schema, field);
	const char *list = inner == nullptr ? find_list_with(schema, field) : nullptr;
	if (list != nullptr)
		return edit_items(a, object, schema_of_field(schema, list), list, path);
	if (inner == nullptr)
		return refuse_field(a, schema, field, rest);
	if (*rest == '\0')
		return assign_field(a, object, inner, field);
	if (has_type(inner, "array"))
		return edit_items(a, object, inner, field, rest);
	return edit_block(a, object, inner, field, rest);
}

static void warn_of_absent(const struct assignment *a)
{
	for (void *at = json_object_iter(a->removals); at != nullptr; at = json_object_iter_next(a->removals, at)) {
		json_t *item = json_object_iter_value(at);
		const char *word =
			json_string_value(json_object_size(item) == 1 ? json_object_iter_value(json_object_iter(item)) : item);
		if (!json_is_null(item))
			json_array_append_new(a->editor->warnings, json_sprintf("%s: %s is not in the list", a->path,
			                                                        word != nullptr ? word : "that item"));
	}
}

int document_edit_apply(struct document_editor *editor, json_t *document, const char *assignment, struct error *err)
{
	const char *equals = strchr(assignment, '=');
	json_auto_t *removals = json_object();
	struct assignment a = { .editor = editor, .sign = '=', .removals = removals, .err = err };
	*err = (struct error){};
	if (equals != nullptr && equals > assignment && (equals[-1] == '+' || equals[-1] == '-'))
		a.sign = equals[-1];
	const int n_path = equals != nullptr ? (int)(equals - assignment) - (a.sign != '=') : 0;
	if (n_path == 0 || !text_format(a.path, sizeof a.path, "%.*s", n_path, assignment))
		return error_set(err, ERR_INVALID, "expected PATH=VALUE, PATH+=VALUE or PATH-=VALUE, got \"%.80s\"",
		                 assignment);
	a.text = equals + 1;
	if (a.text[0] == '\0') // a script's variable may be unset
		return refuse(&a, "the value is missing; %.120s=- removes it", a.path);
	TRY(edit_object(&a, document, editor->schema, a.path));
	warn_of_absent(&a);
	return 0;
}
