#include "manager/clients/documents/document_edit.h"

#include <string.h>

#include "common/base/list_reader.h"
#include "common/base/prose.h"
#include "common/base/quantity.h"
#include "common/base/scope.h"
#include "common/base/text.h"
#include "common/model/pools/addr_range.h"
#include "common/model/typed_addr.h"
#include "manager/clients/documents/document_diff.h"
#include "manager/clients/documents/json_values.h"
#include "manager/clients/documents/yaml_tree.h"

#define PATH_BYTES 512
#define ITEMS_MAX 4096 // in one assignment
#define LAST_PREFIX "without its last prefix, the list would admit every source; if that is intended, use allow=-"

struct assignment {
	const struct document_editor *editor;
	char path[PATH_BYTES];
	char sign; // '=', '+' or '-'
	const char *text;
	struct error *err;
};

#define refuse(a, format, ...) error_set((a)->err, ERR_INVALID, "%.120s: " format, (a)->path __VA_OPT__(, ) __VA_ARGS__)

// ---- The schema ----

static bool has_type(const json_t *schema, const char *type)
{
	return strcmp(json_get_text(schema, "type"), type) == 0;
}

static json_t *schema_of_field(const json_t *schema, const char *field)
{
	return json_object_get(json_object_get(schema, "properties"), field);
}

static bool lists_objects(const json_t *schema)
{
	return has_type(json_object_get(schema, "items"), "object");
}

static bool is_map(const json_t *schema)
{
	return json_object_get(schema, "additionalProperties") != nullptr;
}

// Returns true for a block that the type "none" turns off, such as a probe.
static bool may_be_declined(const json_t *schema)
{
	const json_t *types = json_object_get(schema_of_field(schema, "type"), "enum");
	for (size_t i = 0; i < json_array_size(types); i++)
		if (strcmp(json_string_value(json_array_get(types, i)), "none") == 0)
			return true;
	return false;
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

static int refuse_field(const struct assignment *a, const json_t *schema, const char *field)
{
	char known[ERROR_TEXT_BYTES] = "";
	json_t *fields = json_object_get(schema, "properties");
	for (void *at = json_object_iter(fields); at != nullptr; at = json_object_iter_next(fields, at)) {
		const char *name = json_object_iter_key(at);
		if (text_is_like(field, name))
			return refuse(a, "there is no field \"%.60s\"; did you mean %s?", field, name);
		if (schema_of_field(json_object_iter_value(at), field) != nullptr)
			return refuse(a, "there is no field \"%.60s\" here; did you mean %s.%s?", field, name, field);
		prose_append(known, sizeof known, "%s%s", known[0] != '\0' ? ", " : "", name);
	}
	error_set(a->err, ERR_INVALID, "%.120s: there is no field \"%.60s\"; the fields here are ", a->path, field);
	prose_append(a->err->text, sizeof a->err->text, "%s", known);
	return ERR_INVALID;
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

static json_t *parse_structure(const struct assignment *a)
{
	json_t *value = nullptr;
	if (yaml_tree_read(a->text, strlen(a->text), &value, a->err) != 0)
		error_prefix(a->err, "%.120s: ", a->path);
	return value;
}

static json_t *parse_object(const struct assignment *a, const json_t *schema)
{
	if (a->text[0] == '{')
		return parse_structure(a);
	const char *field = json_object_iter_key(json_object_iter(json_object_get(schema, "properties")));
	refuse(a, "has fields of its own; set one, like %.120s.%s=VALUE, or give a JSON object in quotes", a->path,
	       field != nullptr ? field : "KEY");
	return nullptr;
}

// Returns the items that the assignment gives for a list. `-=` takes labels, which stay strings.
static json_t *parse_items(const struct assignment *a, const json_t *schema, const char *field, const json_t *present)
{
	if (list_is_none(a->text))
		return json_array();
	if (lists_objects(schema) && (a->text[0] == '{' || a->text[0] == '[')) {
		json_t *value = parse_structure(a);
		return value == nullptr || json_is_array(value) ? value : json_pack("[o]", value);
	}
	if (list_check_complete(a->text, a->err) != 0) {
		error_prefix(a->err, "%.120s: ", a->path);
		return nullptr;
	}
	json_auto_t *items = json_array();
	for (struct list_reader l = { .rest = a->text, .has_ranges = true }; a->err->code == 0 && list_next(&l);) {
		json_t *item = nullptr;
		if (!lists_objects(schema) && a->editor->respell != nullptr)
			item = a->editor->respell(a->editor->user, field, l.item, a->err);
		else if (!lists_objects(schema) || a->sign == '-')
			item = json_string(l.item);
		else if (a->editor->make_item != nullptr)
			item = a->editor->make_item(field, present, l.item, a->err);
		if (a->err->code != 0)
			error_prefix(a->err, "%.120s: ", a->path);
		else if (json_array_append_new(items, item) != 0)
			refuse(a, "takes JSON objects in quotes, as `show -o json` prints them; got \"%.60s\"", l.item);
	}
	return a->err->code == 0 ? TAKE(items) : nullptr;
}

// ---- Lists ----

// Compares addresses, prefixes and ranges by their meaning.
static bool is_same_word(const char *a, const char *b)
{
	struct ip_prefix x;
	struct ip_prefix y;
	if (typed_prefix_parse_any(a, &x, nullptr) == 0 && typed_prefix_parse_any(b, &y, nullptr) == 0)
		return ip_prefix_compare(&x, &y) == 0;
	struct addr_range ranges[2];
	struct error ignored = {};
	if (addr_range_parse(a, &ranges[0], &ignored) == 0 && addr_range_parse(b, &ranges[1], &ignored) == 0)
		return memcmp(&ranges[0], &ranges[1], sizeof *ranges) == 0;
	return strcmp(a, b) == 0;
}

// Returns true if the item is an endpoint, and `choice` is "53" or "53/udp" for it.
static bool has_port(const json_t *item, const char *choice)
{
	char port[32];
	if (json_given(item, "port") == nullptr || json_given(item, "protocol") == nullptr)
		return false;
	text_format(port, sizeof port, "%u/%s", (unsigned)json_get_number(item, "port"), json_get_text(item, "protocol"));
	const size_t n = strlen(choice);
	return strncmp(port, choice, n) == 0 && (port[n] == '\0' || port[n] == '/');
}

static bool is_chosen(const json_t *list, size_t i, const char *choice)
{
	uint64_t index;
	const json_t *item = json_array_get(list, i);
	const char *label = document_item_label(item);
	if (label != nullptr && is_same_word(label, choice))
		return true;
	if (json_is_object(item) && quantity_parse(choice, UNIT_PLAIN, 0, json_array_size(list) - 1, &index, nullptr) == 0)
		return i == index;
	return has_port(item, choice);
}

static bool is_meant(const json_t *list, size_t i, const json_t *given)
{
	if (json_is_string(given))
		return is_chosen(list, i, json_string_value(given));
	return json_equal(json_array_get(list, i), given);
}

static void add_items(json_t *list, const json_t *items)
{
	for (size_t k = 0; k < json_array_size(items); k++) {
		bool is_there = false;
		for (size_t i = 0; !is_there && i < json_array_size(list); i++)
			is_there = is_meant(list, i, json_array_get(items, k));
		if (!is_there)
			json_array_append(list, json_array_get(items, k));
	}
}

// An index refers to the list before the edit, so all items are marked before any is removed.
static void remove_items(const struct assignment *a, json_t *list, const json_t *items)
{
	json_auto_t *before = json_copy(list);
	for (size_t k = 0; k < json_array_size(items); k++) {
		const json_t *given = json_array_get(items, k);
		bool is_there = false;
		for (size_t i = 0; i < json_array_size(before); i++)
			if (is_meant(before, i, given))
				is_there = json_array_set_new(list, i, json_null()) == 0;
		if (!is_there)
			json_array_append_new(a->editor->warnings,
			                      json_sprintf("%s: %s is not in the list", a->path,
			                                   json_is_string(given) ? json_string_value(given) : "that item"));
	}
	for (size_t i = json_array_size(list); i-- > 0;)
		if (json_is_null(json_array_get(list, i)))
			json_array_remove(list, i);
}

static int assign_list(const struct assignment *a, json_t *object, const json_t *schema, const char *field)
{
	json_t *present = json_object_get(object, field);
	json_auto_t *items = parse_items(a, schema, field, present);
	if (items == nullptr)
		return ERR_INVALID;
	if (json_array_size(items) > ITEMS_MAX)
		return refuse(a, "an assignment has at most %d items", ITEMS_MAX);
	json_auto_t *list = a->sign != '=' && json_is_array(present) ? json_copy(present) : json_array();
	if (a->sign == '-')
		remove_items(a, list, items);
	else
		add_items(list, items);
	if (a->sign == '-' && strcmp(field, "allow") == 0 && json_array_size(present) > 0 && json_array_size(list) == 0)
		return refuse(a, LAST_PREFIX);
	if (present != nullptr || json_array_size(list) > 0)
		json_object_set(object, field, list);
	return 0;
}

// ---- Paths ----

static int assign_field(const struct assignment *a, json_t *object, const json_t *schema, const char *field)
{
	// Such a block would stay as it is stored if it were merely omitted.
	if (may_be_declined(schema) && (means_removal(a, schema) || (a->sign == '=' && strcmp(a->text, "none") == 0))) {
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
			json_array_append_new(a->editor->warnings, json_sprintf("%s: there is no %s", a->path, a->text));
		return 0;
	}
	if (a->sign != '=')
		return refuse(a, "is not a list; use %.120s%s=VALUE", a->path, is_map(schema) ? ".KEY" : "");
	json_t *value = has_type(schema, "object") ? parse_object(a, schema) : parse_scalar(schema, a->text);
	if (json_object_set_new(object, field, value) != 0 && a->err->code == 0)
		return refuse(a, "must be valid UTF-8");
	return a->err->code;
}

// Copies the path's first segment, and returns the rest, without its dot. Returns NULL if the segment is malformed.
static const char *split_path(const char *path, char segment[PATH_BYTES])
{
	const bool is_bracketed = path[0] == '[';
	const size_t n = strcspn(path + is_bracketed, is_bracketed ? "]" : ".[");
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

static bool has_choice(const json_t *list, const char *choice)
{
	for (size_t i = 0; i < json_array_size(list); i++)
		if (is_chosen(list, i, choice))
			return true;
	return false;
}

// Returns true if the item has the block or the inner item that the path goes through, or the item that `-=` removes.
static bool has_target(const struct assignment *a, const json_t *item, const char *path)
{
	char segment[PATH_BYTES];
	const char *rest = split_path(path, segment);
	const json_t *value = json_given(item, segment);
	if (rest[0] == '[' && split_path(rest, segment) != nullptr)
		return has_choice(value, segment);
	if (rest[0] == '\0')
		return a->sign == '-' && has_choice(value, a->text);
	return value != nullptr && !is_declined(value);
}

// A path like "probe.up" or "dips[10.1.1.11].weight" skips the items without its target, unless no item has it.
static int edit_all_items(const struct assignment *a, json_t *list, const json_t *schema, const char *path)
{
	bool is_in_some = false;
	for (size_t i = 0; i < json_array_size(list); i++)
		is_in_some |= has_target(a, json_array_get(list, i), path);
	for (size_t i = 0; i < json_array_size(list); i++) {
		json_t *item = json_array_get(list, i);
		if ((!is_in_some || has_target(a, item, path)) && edit_object(a, item, schema, path) != 0)
			return ERR_INVALID;
	}
	return 0;
}

static int replace_item(const struct assignment *a, const char *field, json_t *list, size_t i, const json_t *schema)
{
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
	json_t *list = json_object_get(object, field);
	const json_t *of_item = json_object_get(schema, "items");
	const char *rest = split_path(path, choice);
	if (rest == nullptr)
		return refuse(a, "is not a path, like endpoints[http].probe.port");
	if (json_array_size(list) > 0 && path[0] != '[' && schema_of_field(of_item, choice) != nullptr)
		return edit_all_items(a, list, of_item, path);
	json_auto_t *before = json_copy(list);
	size_t n_chosen = 0;
	for (size_t i = json_array_size(before); i-- > 0;) {
		if (!is_chosen(before, i, choice))
			continue;
		n_chosen++;
		if (*rest == '\0')
			TRY(replace_item(a, field, list, i, of_item));
		else
			TRY(edit_object(a, json_array_get(list, i), of_item, rest));
	}
	return n_chosen > 0 ? 0 : refuse_choice(a, list, field, choice);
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
		return refuse_field(a, schema, field);
	if (*rest == '\0')
		return assign_field(a, object, inner, field);
	if (has_type(inner, "array"))
		return edit_items(a, object, inner, field, rest);
	return edit_block(a, object, inner, field, rest);
}

int document_edit_apply(const struct document_editor *editor, json_t *document, const char *assignment,
                        struct error *err)
{
	const char *equals = strchr(assignment, '=');
	struct assignment a = { .editor = editor, .sign = '=', .err = err };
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
	return edit_object(&a, document, editor->schema, a.path);
}
